import { createConnection, type FieldPacket } from 'mysql2/promise';
import { classifySqlError } from '#deploy/remote/starrocks/session/sql-failure.ts';
import { becomes, QUERY_PORT } from '../e2e/cluster.ts';
import type { LabCluster } from '../e2e/lab-cluster.ts';
import { CLIENT_DATABASE } from '../e2e/writing-client.ts';
import type { Row } from '../faults/ask.ts';
import { patience } from '../lab/real-images.ts';
import { observations } from './observations.ts';
import { DEPLOYER, QUESTIONS, type Question } from './questions.ts';

/** An answer without what differs between two clusters. */
interface Answer {
  readonly whole: string;
  /** The names of its columns; none if it is no table. */
  readonly columns: readonly string[];
  /** The values and texts in it that the program reads. */
  readonly read: string;
}

export interface Exchange extends Answer {
  readonly question: string;
}

/** The value of each word in braces. */
type Names = Readonly<Record<string, string>>;

/** Asks the whole contract of a cluster that a deploy has founded. The cluster is damaged afterwards. */
export async function askContract(cluster: LabCluster, free: string): Promise<Exchange[]> {
  const leader = await cluster.leader();
  const [follower = leader, other = leader] = cluster.hosts.filter(host => host !== leader);
  const rows = (statement: string) => cluster.sql(leader, statement);
  // StarRocks makes its own tables a minute after its start.
  await becomes(
    async () => (await rows("SHOW PROC '/dbs'")).some(row => row['DbName'] === '_statistics_'),
    true,
  );
  const database =
    (await rows("SHOW PROC '/dbs'")).find(row => row['DbName'] === CLIENT_DATABASE)?.['DbId'] ?? '';
  const orders =
    (await rows(`SHOW PROC '/dbs/${database}'`)).find(row => row['TableName'] === 'orders')?.[
      'TableId'
    ] ?? '';
  const [replica] = await rows(`ADMIN SHOW REPLICA STATUS FROM \`${CLIENT_DATABASE}\`.\`orders\``);
  const tablet = replica?.['TabletId'] ?? '';
  const [place] = await rows(`SHOW TABLET ${tablet}`);
  const ids: Names = {
    database,
    table: orders,
    tablet,
    partition: place?.['PartitionId'] ?? '',
    index: place?.['IndexId'] ?? '',
    be: (await rows('SHOW BACKENDS'))[0]?.['BackendId'] ?? '',
  };
  const addresses: Names = {
    leader: leader.address,
    follower: follower.address,
    other: other.address,
    free,
  };
  const general = (text: string): string =>
    Object.entries(addresses)
      .reduce((all, [name, address]) => all.replaceAll(address, `{${name}}`), text)
      .replace(/_\d{13}\b/g, '_<n>')
      // StarRocks names the first table of a hash map.
      .replace(/\.\w+ requires/, '.<table> requires');
  const exchanges: Exchange[] = [];
  for (const question of QUESTIONS) {
    const sql = question.sql.replace(
      /\{(\w+)\}/g,
      (word, name: string) => ids[name] ?? addresses[name] ?? word,
    );
    exchanges.push({
      question: question.sql,
      ...(await answer(follower.address, { ...question, sql }, general)),
    });
  }
  for await (const [question, seen, read = /.+/g] of observations(cluster, {
    leader,
    follower,
    other,
  })) {
    const whole = general(seen);
    exchanges.push({ question, whole, columns: [], read: (whole.match(read) ?? []).join('\n') });
  }
  return exchanges;
}

async function answer(
  host: string,
  question: Question,
  general: (text: string) => string,
): Promise<Answer> {
  const connection = await createConnection({
    host,
    port: QUERY_PORT,
    ...(question.by === undefined ? { user: 'root' } : DEPLOYER),
    typeCast: field => general(field.string() ?? 'NULL'),
  });
  try {
    // The program asks the leader, or has its statements forwarded.
    await connection.query('SET forward_to_leader = true');
    const [rows, fields] = await connection.query({ sql: question.sql, timeout: patience(10_000) });
    return Array.isArray(rows)
      ? table(question, fields, rows as Row[])
      : { whole: 'OK', columns: [], read: 'OK' };
  } catch (error) {
    const { errno, sqlState, message } = error as {
      errno: number;
      sqlState: string;
      message: string;
    };
    const whole = general(`ERROR ${errno} (${sqlState}): ${message.replace(/\s+/g, ' ').trim()}`);
    // The program acts on the kind of an error. Of the other texts, it reads only that a value is invalid.
    const read = [
      'ERROR',
      classifySqlError(message),
      ...(message.match(/Invalid value of config/) ?? []),
    ].join(' ');
    return { whole, columns: [], read };
  } finally {
    connection.destroy();
  }
}

/** The names of all columns, then each different row once. */
function table(question: Question, fields: FieldPacket[], rows: readonly Row[]): Answer {
  const { values = '', forms = '', where, rowsVary } = question;
  const named = (columns: string): string[] => columns.split(' ').filter(name => name !== '');
  const lines = rows
    .filter(row => where === undefined || where[1].test(row[where[0]] ?? ''))
    .map(row =>
      [
        ...named(values).map(name => `${name}=${row[name]}`),
        ...named(forms).map(name => `${name}=${withoutDigits(row[name] ?? '')}`),
      ].join(' | '),
    );
  const columns = fields.map(({ name }) => name);
  const shown = [...new Set(lines.map(line => line || 'a row'))].sort();
  return {
    whole: [`columns: ${columns.join(' ')}`, ...shown].join('\n'),
    columns,
    read: rowsVary ? '' : shown.join('\n'),
  };
}

const withoutDigits = (value: string): string =>
  value
    .replace(/\d+\.\d+\.\d+-[0-9a-f]{7,10}/, '<release>-<commit>')
    .replace(/\d+\.\d+ [KMGT]?B/, '<size>')
    .replace(/\d+/g, '<n>');
