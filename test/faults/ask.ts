import { createConnection } from 'mysql2/promise';

export type Row = Readonly<Record<string, string>>;

export interface Login {
  /** That of root. */
  readonly user?: string;
  readonly password?: string;
  /** For the connection, and again for the statement. */
  readonly limitMs: number;
  readonly tls?: boolean;
  /** A statement that prepares the session. */
  readonly setUp?: string;
}

/** Returns the rows of the FE on this machine, over a new connection. Throws if it refuses, or does not answer in time. */
export async function query(
  host: string,
  sql: string,
  { user = 'root', password = '', limitMs, tls = false, setUp }: Login,
): Promise<Row[]> {
  const connection = await createConnection({
    host,
    port: 9030,
    user,
    password,
    connectTimeout: limitMs,
    maxPreparedStatements: 1,
    // The tests make their own certificates.
    ...(tls && { ssl: { rejectUnauthorized: false } }),
    // The stand-in gives every column the type of a text.
    typeCast: field => field.string() ?? 'NULL',
  });
  connection.on('error', () => undefined);
  try {
    if (setUp !== undefined) await connection.query({ sql: setUp, timeout: limitMs });
    const [rows] = await connection.query({ sql, timeout: limitMs });
    return Array.isArray(rows) ? (rows as Row[]) : [];
  } finally {
    connection.destroy();
  }
}

/** The same for an observer, which cannot wait: null if the FE does not answer within 4 s. */
export const ask = (host: string, statement: string): Promise<readonly Row[] | null> =>
  query(host, statement, { limitMs: 4000 }).catch(() => null);
