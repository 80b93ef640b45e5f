import { expect, it, onTestFinished } from 'vitest';
import { withBatchedReads } from '#deploy/remote/starrocks/session/batched-reads.ts';
import { logInOverStream } from '#deploy/remote/starrocks/session/client.ts';
import { queryEachTable } from '#deploy/remote/starrocks/tablets/each-table.ts';
import { type Answer, fakeFe } from '../fake-fe.ts';

/** An FE that answers each statement with its text, unless `special` has an answer. */
async function echoingFe(special: Record<string, Answer> = {}, queryTimeoutMs = 20_000) {
  const fe = await fakeFe(text => special[text] ?? [{ text }]);
  onTestFinished(() => fe.close());
  const sql = await logInOverStream(await fe.connect(), {
    user: 'root',
    password: null,
    queryTimeoutMs,
  });
  const batched = withBatchedReads(sql);
  const ask = (...statements: string[]) =>
    Promise.all(
      statements.map(one => batched.query(one).catch(error => error.kind ?? error.problem.code)),
    );
  return { fe, sql, ask };
}

it('reads of the same moment share a round trip, and each gets its own rows', async () => {
  const { fe, ask } = await echoingFe({ none: [], two: [{ n: '1' }, { n: '2' }] });
  expect(await ask('`a;b`', 'none', 'two')).toEqual([
    [{ text: '`a;b`' }],
    [],
    [{ n: '1' }, { n: '2' }],
  ]);
  expect(await ask('c', 'd')).toEqual([[{ text: 'c' }], [{ text: 'd' }]]);
  expect(fe.roundTrips()).toBe(2);
});

it('an error in a batch reaches only the caller of that statement', async () => {
  const { ask } = await echoingFe({
    gone: { error: 'Table does not exist or is not OLAP table: gone' },
  });
  expect(await ask('a', 'gone', 'b')).toEqual([[{ text: 'a' }], 'does-not-exist', [{ text: 'b' }]]);
});

it.each<[string, Answer, string]>([
  ['is late', 'hang', 'timeout'],
  ['is cut', 'cut', 'closed'],
  ['ends early', 'ok', 'E_SQL_COLUMNS'],
  ['has a short row', { columns: ['A', 'B'], sent: [['1']] }, 'E_SQL_COLUMNS'],
])('an answer that %s fails the whole batch', async (_, odd, failure) => {
  const { ask } = await echoingFe({ odd }, odd === 'hang' ? 2000 : undefined);
  expect(await ask('a', 'odd', 'b')).toEqual([failure, failure, failure]);
});

it('a statement that could reach into its neighbour is not sent in a batch', async () => {
  const { fe, sql } = await echoingFe();
  for (const open of ["a '", 'a "', 'a `', 'a /*', 'a $$', 'a;', 'a; b'])
    await expect(sql.queryTogether?.([open, "b '; DROP TABLE t'"])).rejects.toMatchObject({
      kind: 'several-statements',
    });
  expect(fe.statements).toEqual([]);
});

it.each([
  [[9, 9, 9, 9, 9], 2],
  [[3000, 3000, 9], 2],
  [[9, 90_000, 9], 3],
])('in batches of four, tables with %j replicas take %i round trips', async (sizes, roundTrips) => {
  const { fe, sql } = await echoingFe();
  const tables = sizes.map((replicaCount, at) => ({
    database: 'd',
    table: `t${at}`,
    procPath: '',
    isMaterializedView: false,
    replicaCount,
  }));
  const pace = { statementsAtOnce: 1, tablesPerBatch: 4 };
  const answers = await queryEachTable(
    { sql, open: async () => sql },
    tables,
    (own, { table }) => own.query(table),
    pace,
  );
  expect(answers.flat()).toEqual(tables.map(({ table }) => ({ text: table })));
  expect(fe.roundTrips()).toBe(roundTrips);
});
