import { describe, expect, it } from 'vitest';
import { type Query, type Row, readRunningRelease } from '../../release-tables/running-release.ts';
import { newlyLiveSettings, type Tables, withRelease } from '../../release-tables/tables.ts';

const series = (name: string) =>
  ({
    name,
    newestPatch: `${name}.0`,
    newestPatchDate: '2026-11-27',
    maintained: true,
    javaVersion: 17,
  }) as const;

const TABLES: Tables = {
  'release-series': [series('4.1'), series('4.2')],
  'fe-defaults': {
    http_port: '8030',
    slow_ms: '5000',
    threads: '*',
    tmp_dir: '*/temp_dir',
    spark_dir: '*/spark',
  },
  'live-settings': {
    fe: { '4.1 4.2': ['slow_ms'] },
    be: { '4.1 4.2': { flush_ms: '10' } },
    be_double: [],
  },
  'conf-names': {
    fe: [],
    fe_int: [],
    be_int32: ['flush_ms'],
    be_numbers: [],
    be_others: [],
    session: [],
  },
  'variable-types': { truth: [], whole: [] },
  'variable-defaults': { sql_auto_is_null: 'false' },
};

const feRow = (Key: string, Value: string, IsMutable = 'false', more: Row = {}): Row => ({
  Key,
  Value,
  IsMutable,
  AliasNames: '[]',
  Type: 'String',
  ...more,
});

/** A cluster of this release, whose answers can be replaced by the first words of their statements. */
function cluster(release: string, replaced: Readonly<Record<string, readonly Row[]>> = {}): Query {
  const node = { Alive: 'true', Version: `${release}-4f2a9c1`, BackendId: '10001' };
  const answers: Readonly<Record<string, readonly Row[]>> = {
    'SHOW FRONTENDS': [node],
    'SHOW BACKENDS': [node],
    'SHOW GLOBAL': [
      { Variable_name: 'enable_news', Value: 'true' },
      { Variable_name: 'SQL_AUTO_IS_NULL', Value: 'false' },
    ],
    'ADMIN SHOW': [
      feRow('http_port', '18030'),
      feRow('slow_ms', '3000', 'true'),
      feRow('threads', '2'),
      feRow('spark_dir', '/opt/starrocks/fe/log/spark'),
      feRow('tmp_dir', '/opt/starrocks/fe/temp_dir'),
      feRow('news_dir', '/opt/starrocks/fe/news'),
      feRow('news_key', '******'),
      feRow('news_limit', '7', 'true', { Type: 'int', AliasNames: '[old_limit]' }),
    ],
    'SELECT NAME': [
      { NAME: 'flush_ms', TYPE: 'int32', MUTABLE: '1', DEFAULT: '20' },
      { NAME: 'news_ratio', TYPE: 'double', MUTABLE: '1', DEFAULT: '0.5' },
      { NAME: 'news_path', TYPE: 'string', MUTABLE: '0', DEFAULT: '' },
    ],
    ...replaced,
  };
  return async statement =>
    Object.entries(answers).find(([start]) => statement.startsWith(start))?.[1] ?? [];
}

const ANNOUNCED = { date: '2027-03-01', javaVersion: 21 };
const read = (query: Query) => readRunningRelease(query, '# slow_ms = 1\nhttp_port = 18030\n');
const add = async (query: Query, tables = TABLES) =>
  withRelease(tables, await read(query), ANNOUNCED);

describe('the tables after a new series', () => {
  it('have its row, its settings and its variables, and keep what older series have', async () => {
    const tables = await add(cluster('4.3.0'));

    expect(tables).toEqual({
      ...TABLES,
      'release-series': [
        ...TABLES['release-series'],
        { ...series('4.3'), newestPatchDate: '2027-03-01', javaVersion: 21 },
      ],
      'fe-defaults': {
        ...TABLES['fe-defaults'],
        slow_ms: { '4.1': '5000', '4.3': '3000' },
        news_dir: '*/news',
        news_limit: '7',
      },
      'live-settings': {
        fe: { '4.1 4.2 4.3': ['slow_ms'], '4.3': ['news_limit'] },
        be: { '4.1 4.2': { flush_ms: '10' }, '4.3': { flush_ms: '20', news_ratio: '0.5' } },
        be_double: ['news_ratio'],
      },
      'conf-names': {
        fe: ['news_key', 'old_limit'],
        fe_int: ['news_limit'],
        be_int32: ['flush_ms'],
        be_numbers: ['news_ratio'],
        be_others: ['news_path'],
        session: ['enable_news'],
      },
      'variable-types': { truth: ['enable_news'], whole: [] },
    });
    expect(newlyLiveSettings(TABLES, tables)).toEqual(['fe: news_limit', 'be: news_ratio']);
  });

  it('are the same after a second run, also if the first one had no BE', async () => {
    const whole = await add(cluster('4.3.0'));
    const withoutBackend = await add(cluster('4.3.0', { 'SHOW BACKENDS': [] }));

    expect(withoutBackend['live-settings'].be).toEqual(TABLES['live-settings'].be);
    expect(await add(cluster('4.3.0'), withoutBackend)).toEqual(whole);
    expect(await add(cluster('4.3.0'), whole)).toEqual(whole);
  });
});

it('a new patch makes no setting live that older patches lack, and those with another default no longer are', async () => {
  const tables = await add(cluster('4.1.10'));

  expect(tables['release-series'].map(({ newestPatch }) => newestPatch)).toEqual([
    '4.1.10',
    '4.2.0',
  ]);
  expect(tables['fe-defaults']['slow_ms']).toEqual({ '4.1': null, '4.2': '5000' });
  expect(tables['live-settings']).toMatchObject({
    fe: { '4.2': ['slow_ms'] },
    be: { '4.2': { flush_ms: '10' } },
  });
  expect(Object.keys({ ...tables['live-settings'].fe, ...tables['live-settings'].be })).toEqual([
    '4.2',
  ]);
});

it.each([
  [
    'nodes of two releases',
    { 'SHOW BACKENDS': [{ Alive: 'true', Version: '4.2.0-1' }] },
    'must run one release',
  ],
  ['an empty answer', { 'SELECT NAME': [] }, 'has returned no rows'],
  [
    'a renamed column',
    { 'SHOW GLOBAL': [{ Name: 'a', Value: '1' }] },
    'no longer shows the column Variable_name',
  ],
])('no table is made from %s', async (_trouble, answers, message) => {
  await expect(read(cluster('4.3.0', answers))).rejects.toThrow(message);
});

it('a new series needs its day and its JDK', async () => {
  const running = await read(cluster('4.3.0'));
  expect(() => withRelease(TABLES, running, { javaVersion: 21 })).toThrow('--date');
  expect(() => withRelease(TABLES, running, { date: '2027-03-01' })).toThrow('--java');
});
