import { once } from 'node:events';
import type { Duplex } from 'node:stream';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { StatementResult } from '#deploy/remote/starrocks/session/client.ts';
import { LeaderSession } from '#deploy/remote/starrocks/session/leader-session.ts';
import type { SqlRow } from '#deploy/remote/starrocks/session/rows.ts';
import { dial, type FakeFe, fakeFe, type Answer as Reply } from '../fake-fe.ts';

const FES = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
let fes: Map<string, FakeFe>;
let leader: string;
let said: string[];
/** The way to an FE that was opened last. */
let stream: Duplex;
let session: LeaderSession;
/** What the FEs answer to all else. */
let reply: (sql: string) => Reply;

const row = (host: string): SqlRow => ({
  Name: host,
  IP: host,
  EditLogPort: '9010',
  HttpPort: '8030',
  QueryPort: '9030',
  RpcPort: '9020',
  Role: host === leader ? 'LEADER' : 'FOLLOWER',
  ClusterId: '1',
  Join: 'true',
  Alive: 'true',
  ReplayedJournalId: '1',
  LastHeartbeat: '2026-12-24 10:00:00',
  ErrMsg: '',
  StartTime: 'NULL',
  Version: '4.1.8',
});

function answer(sql: string): Reply {
  if (sql === 'SHOW FRONTENDS') return FES.map(row);
  if (/^SHOW (BACKENDS|COMPUTE NODES|PROC)/.test(sql)) return [];
  return reply(sql);
}

const fe = (address: string): FakeFe => {
  const found = fes.get(address);
  if (found === undefined) throw new Error(address);
  return found;
};
const all = async ({ rows }: StatementResult): Promise<unknown[]> => {
  const found: unknown[] = [];
  for await (const one of rows) found.push(one);
  return found;
};

beforeEach(async () => {
  [leader, said, reply] = ['10.0.0.1', [], () => 'ok'];
  fes = new Map(
    await Promise.all(FES.map(async address => [address, await fakeFe(answer)] as const)),
  );
  session = new LeaderSession({
    user: 'root',
    password: 'secret',
    timeoutMs: 5000,
    electionWaitMs: 10_000,
    acceptsNonLeader: false,
    printNotice: text => said.push(text),
    frontends: {
      addresses: FES,
      query_port: 9030,
      routeTo: async address => ({
        address,
        clock_skew_ms: 0,
        forward: async host => (stream = await dial(fe(host).port)),
      }),
    },
  });
  for (const one of fes.values()) one.password = 'secret';
});
afterEach(async () => {
  session.close();
  await Promise.all([...fes.values()].map(one => one.close()));
});

describe('an interactive SQL session on the leader', () => {
  it('returns values unchanged and in order, including NULL and duplicate column names', async () => {
    reply = () => ({ columns: ['a', 'a'], sent: [['1', 'NULL']] });
    const found = await session.run('SELECT 1, "NULL"');
    expect([found.columns, await all(found)]).toEqual([['a', 'a'], [['1', 'NULL']]]);
    expect([session.address, fe('10.0.0.2').statements.includes('SELECT 1, "NULL"')]).toEqual([
      '10.0.0.1',
      false,
    ]);
    reply = () => 'ok';
    expect(await session.run('DROP TABLE t')).toMatchObject({ columns: null, affectedRows: 0 });
  });

  it("reports StarRocks' own error text, and stays usable", async () => {
    reply = sql =>
      sql.startsWith('SELECT 1 FROM') ? { error: 'Unknown table', code: 5502 } : 'ok';
    await expect(session.run('SELECT 1 FROM t')).rejects.toThrow(
      /^ERROR 5502 \(\w+\): Unknown table$/,
    );
    reply = () => 'ok';
    expect(await session.run('USE d')).toMatchObject({ columns: null });
  });

  it('reconnects to the new leader and repeats USE, even if the other FEs notice the election late', async () => {
    await session.run('USE d');
    await session.run('SET GLOBAL x = 1');
    const noticed = once(stream, 'close');
    await fe('10.0.0.1').close();
    await noticed;
    setTimeout(() => {
      leader = '10.0.0.3';
    }, 1500);
    await session.run('INSERT INTO t VALUES (1)');
    expect(session.address).toBe('10.0.0.3');
    expect(fe('10.0.0.3').statements.slice(-2)).toEqual(['USE d', 'INSERT INTO t VALUES (1)']);
    expect(said).toEqual([
      expect.stringContaining('No FE leads now.'),
      'Connected again, to 10.0.0.3.',
    ]);
  });

  async function reconnect(): Promise<string[]> {
    await Promise.all([once(stream, 'close'), stream.destroy()]);
    const { statements } = fe('10.0.0.1');
    statements.length = 0;
    await session.connect();
    return statements.filter(sql => !sql.startsWith('SHOW'));
  }

  it('repeats only the last USE after a reconnect, and says so if that database is gone', async () => {
    for (const sql of ['USE prod', 'SET a = 1', '-- scratch\nuse tmp']) await session.run(sql);
    reply = sql => (sql === 'use tmp' ? { error: "Unknown database 'tmp'" } : 'ok');
    expect(await reconnect()).toEqual(['SET a = 1', 'use tmp']);
    expect(said.at(-1)).toBe(
      "The new connection is without `use tmp`. StarRocks answers: Unknown database 'tmp'.",
    );
  });

  it('restores the catalog of an earlier USE after a reconnect', async () => {
    for (const sql of ['USE `the lake`.a', 'USE `b.c`']) await session.run(sql);
    expect(await reconnect()).toEqual(['SET CATALOG `the lake`', 'USE `b.c`']);
  });

  it("sets no session variables of its own, so the user's statements run with the cluster's values", async () => {
    await session.connect();
    // The one statement is from the connection that has looked for the leader.
    expect(fe('10.0.0.1').sessions).toHaveLength(1);
  });

  it('cancels a statement with KILL QUERY on its FE, and closes the connection if that does not help', async () => {
    reply = sql => (sql.startsWith('SELECT') ? 'hang' : 'ok');
    const running = session.run('SELECT sleep(100)').catch((error: Error) => error.message);
    await expect.poll(() => fe('10.0.0.1').statements).toContain('SELECT sleep(100)');
    await session.cancel(running);
    expect(await running).toContain('The connection to the FE ended');
    expect(fe('10.0.0.1').statements.at(-1)).toMatch(/^KILL QUERY \d+$/);
  }, 20_000);
});
