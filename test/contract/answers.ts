import { createConnection, type FieldPacket } from 'mysql2/promise';
import { becomes, QUERY_PORT } from '../e2e/cluster.ts';
import type { LabCluster } from '../e2e/lab-cluster.ts';
import { CLIENT_DATABASE } from '../e2e/writing-client.ts';
import type { Row } from '../faults/ask.ts';
import { patience } from '../lab/real-images.ts';
import { observations } from './observations.ts';
import { DEPLOYER, QUESTIONS, type Question } from './questions.ts';

/** A question, and its answer without what differs between two clusters. */
export type Exchange = readonly [question: string, answer: string];

/** The value of each word in braces. */
type Names = Readonly<Record<string, string>>;

/** Asks the whole contract of a cluster that a deploy has founded. The cluster is damaged afterwards. */
export async function askContract(cluster: LabCluster, free: string): Promise<Exchange[]> {
  const leader = await cluster.leader();
  const [follower = leader, other = leader] = cluster.hosts.filter(host => host !== leader);
  const rows = (statement: string) => cluster.sql(leader, statement);
  // StarRocks makes its own tables a minute after its start.
  await becomes(async () => (await rows("SHOW PROC '/dbs'")).some(row => row['DbName'] === '_statistics_'), true);
  const database = (await rows("SHOW PROC '/dbs'")).find(row => row['DbName'] === CLIENT_DATABASE)?.['DbId'] ?? '';
  const orders =
    (await rows(`SHOW PROC '/dbs/${database}'`)).find(row => row['TableName'] === 'orders')?.['TableId'] ?? '';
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
  const addresses: Names = { leader: leader.address, follower: follower.address, other: other.address, free };
  const general = (text: string): string =>
    Object.entries(addresses)
      .reduce((all, [name, address]) => all.replaceAll(address, `{${name}}`), text)
      .replace(/_\d{13}\b/g, '_<n>')
      // StarRocks names the first table of a hash map.
      .replace(/\.\w+ requires/, '.<table> requires');
  const exchanges: Exchange[] = [];
  for (const question of QUESTIONS) {
    const sql = question.sql.replace(/\{(\w+)\}/g, (word, name: string) => ids[name] ?? addresses[name] ?? word);
    exchanges.push([question.sql, await answer(follower.address, { ...question, sql }, general)]);
  }
  for await (const [question, seen] of observations(cluster, { leader, follower, other }))
    exchanges.push([question, general(seen)]);
  return exchanges;
}

async function answer(host: string, question: Question, general: (text: string) => string): Promise<string> {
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
    return Array.isArray(rows) ? table(question, fields, rows as Row[]) : 'OK';
  } catch (error) {
    const { errno, sqlState, message } = error as { errno: number; sqlState: string; message: string };
    return general(`ERROR ${errno} (${sqlState}): ${message.replace(/\s+/g, ' ').trim()}`);
  } finally {
    connection.destroy();
  }
}

/** The names of all columns, then each different row once. */
function table({ values = '', forms = '', where }: Question, fields: FieldPacket[], rows: readonly Row[]): string {
  const named = (columns: string): string[] => columns.split(' ').filter(name => name !== '');
  const lines = rows
    .filter(row => where === undefined || where[1].test(row[where[0]] ?? ''))
    .map(row =>
      [
        ...named(values).map(name => `${name}=${row[name]}`),
        ...named(forms).map(name => `${name}=${withoutDigits(row[name] ?? '')}`),
      ].join(' | '),
    );
  const header = `columns: ${fields.map(({ name }) => name).join(' ')}`;
  return [header, ...[...new Set(lines.map(line => line || 'a row'))].sort()].join('\n');
}

const withoutDigits = (value: string): string =>
  value
    .replace(/\d+\.\d+\.\d+-[0-9a-f]{7,10}/, '<release>-<commit>')
    .replace(/\d+\.\d+ [KMGT]?B/, '<size>')
    .replace(/\d+/g, '<n>');
