import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { errorHeadline } from '#deploy/remote/starrocks/session/sql-failure.ts';
import type { TestWriteMethod } from '#deploy/remote/starrocks/write-check-tables.ts';
import { dropLeftoverTestRows, TestRowWriter } from '#deploy/run/clients/simulate-clients.ts';
import { type Answer, dial, type FakeFe, fakeFe } from '../../remote/starrocks/fake-fe.ts';
import {
  type FakeHttp,
  fakeBeHttp,
  fakeFeHttp,
  type HttpAnswer,
} from '../../remote/starrocks/fake-loads.ts';

const LOAD_PATH = '/api/starrocks_ha_write_check/loaded/_stream_load';

let fe: FakeFe;
let feHttp: FakeHttp;
let be: FakeHttp;
/** Ids in each table; null while there are no tables. */
let tables: Record<string, number[]> | null;
/** Each returns an answer that replaces the usual one, or null. */
let trouble: (sql: string) => Answer | null;
let troubleAtBe: (rows: string) => HttpAnswer | null;
let troubleAtFe: () => HttpAnswer | null;
/** How each write ended: why it failed, or null. */
let ends: Record<TestWriteMethod, (string | null)[]>;

beforeEach(async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  tables = null;
  trouble = troubleAtBe = troubleAtFe = () => null;
  ends = { inserts: [], loads: [] };
  fe = await fakeFe(sql => trouble(sql) ?? answer(sql));
  be = await fakeBeHttp((rows, { url, headers }) => {
    if (url !== LOAD_PATH || headers.authorization !== `Basic ${btoa('root:')}`)
      return { status: 404 };
    return troubleAtBe(rows) ?? loaded(rows, 'Success');
  });
  feHttp = await fakeFeHttp(
    ({ url }) => troubleAtFe() ?? { location: `http://[fd00::2]:8040${url}` },
  );
});
afterEach(async () => {
  vi.useRealTimers();
  be.close();
  feHttp.close();
  await fe.close();
});

function answer(sql: string): Answer {
  const [, name = ''] = /write_check\.(\w+)/.exec(sql) ?? [];
  if (sql.startsWith('CREATE TABLE')) tables = { [name]: [], ...tables };
  if (sql.startsWith('DROP DATABASE')) tables = null;
  const [, written] = /^INSERT .* VALUES \((\d+)\)$/.exec(sql) ?? [];
  if (written !== undefined) tables?.[name]?.push(Number(written));
  if (sql.startsWith('SHOW DATABASES'))
    return tables === null ? [] : [{ Database: 'starrocks_ha_write_check' }];
  const [, last] = /^SELECT COUNT\(DISTINCT id\) .* WHERE id <= (\d+)$/.exec(sql) ?? [];
  if (last === undefined) return 'ok';
  return [{ found: String(new Set(tables?.[name]?.filter(row => row <= Number(last))).size) }];
}

function loaded(rows: string, Status: string): HttpAnswer {
  tables?.['loaded']?.push(Number(rows));
  return { body: { Status, Message: 'OK' } };
}

function forward(host: string, port: number): ReturnType<typeof dial> {
  const ports: Record<string, number> = {
    '10.0.0.1 9030': fe.port,
    '10.0.0.1 8030': feHttp.port,
    'fd00::2 8040': be.port,
  };
  return dial(ports[`${host} ${port}`] ?? Number.NaN);
}

const access = {
  frontends: [{ address: '10.0.0.1', clock_skew_ms: 0, forward }],
  query_port: 9030,
  user: 'root',
  password: null,
  secrets: ['pw-7Gk2x9'],
};

/** Lets the writer send so many INSERTs. The first one comes a second before the first load. */
async function writes(inserts: number, backends = 3): Promise<TestRowWriter> {
  const measure = async (kind: string, send: () => Promise<unknown>) => {
    const end = await send().then(() => null, errorHeadline);
    ends[kind as TestWriteMethod].push(end);
    return end;
  };
  const probes = { isAway: () => false, measure };
  const writer = new TestRowWriter({ ...access, http_port: 8030, replicas: 3, backends, probes });
  await writer.begin();
  for (let sent = 2; sent <= inserts; sent += 1) {
    vi.advanceTimersByTime(1000);
    do await new Promise(resolve => setImmediate(resolve));
    while (ends.inserts.length < sent || ends.loads.length < sent - 1);
    await new Promise(resolve => setImmediate(resolve));
  }
  return writer;
}

/** Returns this answer the first time, and null after that. */
function atFirst<T>(answer: T): () => T | null {
  const left = [answer];
  return () => left.pop() ?? null;
}

it('the write check inserts and loads rows one by one, finds all of them at the end, and drops its tables', async () => {
  const writer = await writes(3);
  expect(tables).toEqual({ acknowledged: [1, 2, 3], loaded: [1, 2] });
  expect(await writer.finish(5000)).toEqual({ written: 5, lost: 0 });
  expect(tables).toBe(null);
});

it.each([
  [3, 1],
  [4, 2],
  [30, 10],
])(
  'the write check gives each of %i BEs a replica by creating tables with %i tablets',
  async (backends, buckets) => {
    await (await writes(1, backends)).finish(5000);
    const ending = `BUCKETS ${buckets} PROPERTIES ("replication_num" = "3")`;
    expect(fe.statements.filter(sql => sql.endsWith(ending))).toHaveLength(2);
  },
);

it('the write check counts a failed INSERT and writes its row again, although the row may have arrived', async () => {
  const cut = atFirst('cut' as const);
  trouble = sql => {
    const found = sql.endsWith('VALUES (2)') ? cut() : null;
    if (found !== null) answer(sql);
    return found;
  };
  const writer = await writes(3);
  expect(ends.inserts).toEqual([
    null,
    expect.stringMatching(/^The connection to the FE ended/),
    null,
  ]);
  expect(await writer.finish(5000)).toEqual({ written: 4, lost: 0 });
});

it.each<[string, HttpAnswer, string]>([
  [
    'a BE',
    { body: { Status: 'Fail', Message: 'Service is shutting down, please retry later!' } },
    'Service is shutting down, please retry later!',
  ],
  ['a BE', 'cut', 'socket hang up'],
  ['an FE', { body: { Status: 'FAILED', Message: 'No backend alive.' } }, 'No backend alive'],
  ['an FE', { status: 401 }, 'The answer to the load has the HTTP status 401'],
])(
  'the write check counts a Stream Load as failed if %s answers %j',
  async (node, refusal, why) => {
    if (node === 'a BE') troubleAtBe = atFirst(refusal);
    else troubleAtFe = atFirst(refusal);
    const writer = await writes(3);
    expect(ends.loads).toEqual([why, null]);
    expect(await writer.finish(5000)).toEqual({ written: 4, lost: 0 });
  },
);

it('the write check counts a load that ends with Publish Timeout as acknowledged', async () => {
  troubleAtBe = rows => loaded(rows, 'Publish Timeout');
  expect(await (await writes(2)).finish(5000)).toEqual({ written: 3, lost: 0 });
});

it('the write check counts acknowledged rows that are gone, and keeps its tables for inspection', async () => {
  const writer = await writes(3);
  tables = { acknowledged: [1, 3], loaded: [2] };
  expect(await writer.finish(100)).toEqual({ written: 5, lost: 2 });
  expect(tables).toEqual({ acknowledged: [1, 3], loaded: [2] });
});

it('the write check does not count rows as lost when it cannot read them', async () => {
  const writer = await writes(1);
  trouble = () => ({ error: '20001 have no alive replicas' });
  expect(await writer.finish(100)).toEqual({ written: 1, lost: null });
});

it('the write check drops the tables that a killed run left, and only queries if there are none', async () => {
  tables = { acknowledged: [1, 2] };
  await dropLeftoverTestRows(access);
  expect(tables).toBe(null);
  const before = fe.statements.length;
  await dropLeftoverTestRows(access);
  expect(fe.statements.slice(before)).toEqual(["SHOW DATABASES LIKE 'starrocks_ha_write_check'"]);
});

it('a secret of the run is masked in the error of a load', async () => {
  troubleAtBe = atFirst({ body: { Status: 'Fail', Message: 'S3 refuses pw-7Gk2x9' } });
  await (await writes(2)).finish(5000);
  expect(ends.loads[0]).toBe('S3 refuses ***');
});
