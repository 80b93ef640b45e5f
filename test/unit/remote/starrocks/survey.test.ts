import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { SqlRow } from '#deploy/remote/starrocks/session/rows.ts';
import { SqlFailure } from '#deploy/remote/starrocks/session/sql-failure.ts';
import { SURVEY_LIMITS, surveyCluster } from '#deploy/remote/starrocks/survey.ts';
import type { SurveyLimits } from '#deploy/remote/starrocks/survey-types.ts';
import { tableWith } from '../../planner/plan/worlds.ts';
import { type Answer, type FakeFe, fakeFe } from './fake-fe.ts';
import { transcript } from './transcript.ts';

let fe: FakeFe;
let other: FakeFe;

beforeEach(async () => {
  other = await fakeFe(sql =>
    sql.startsWith('ADMIN') ? config({ qe_max_connection: '1024' }) : 'ok',
  );
  fe = await fakeFe(sql => answers.find(([text]) => sql.startsWith(text))?.[1] ?? 'ok');
  const [row = {}] = transcript('3.5/show-frontends.tsv');
  const frontends = [
    { ...row, IP: '127.0.0.1', QueryPort: String(fe.port), Role: 'LEADER', Alive: 'true' },
    { ...row, IP: 'localhost', QueryPort: String(other.port), Role: 'FOLLOWER', Alive: 'true' },
  ];
  answers = [
    ['SHOW FRONTENDS', frontends],
    ["SHOW PROC '/frontends'", frontends.map(one => ({ ...one, Role: 'FOLLOWER' }))],
    ['SHOW BACKENDS', transcript('3.5/show-backends.tsv')],
    ["SHOW PROC '/backends'", transcript('3.5/show-backends.tsv')],
    [
      "SHOW PROC '/backends/",
      [{ RootPath: '/d1', State: 'ONLINE', TotalUsedPct: '77.60 %', AvailCapacity: '56.439 GB' }],
    ],
    [
      "SHOW PROC '/statistic'",
      [
        {
          DbId: 'Total',
          DbName: '1',
          TabletNum: '7',
          InconsistentTabletNum: '0',
          UnhealthyTabletNum: '0',
        },
      ],
    ],
    ['ADMIN SHOW', config({ run_mode: 'shared_nothing', qe_max_connection: '4096' })],
    [
      "SHOW PROC '/dbs'",
      [
        { DbId: '10', DbName: 'shop' },
        { DbId: '20', DbName: '_statistics_' },
      ],
    ],
    ["SHOW PROC '/dbs/10'", tables('safe', 'thin', 'half')],
    ["SHOW PROC '/dbs/20'", tables('column_statistics')],
    ["SHOW PROC '/dbs/10/0/", partitions(3)],
    ["SHOW PROC '/dbs/10/1/", partitions(3, 1)],
    ["SHOW PROC '/dbs/10/2/", partitions(2)],
    [
      'SELECT BE_ID',
      [
        setting('mem_limit', '50%', '90%'),
        setting('datacache_skip_read_factor', '1', '1.0'),
        setting('sys_log_dir', '/opt/starrocks/be/log', '${STARROCKS_HOME}/log'),
      ],
    ],
  ];
});
afterEach(async () => {
  await Promise.all([fe.close(), other.close()]);
});

let answers: [text: string, answer: Answer][] = [];
const config = (values: Record<string, string>): SqlRow[] =>
  Object.entries(values).map(([Key, Value]) => ({ Key, AliasNames: '[]', Value, Type: 'String' }));
const tables = (...names: readonly string[]): SqlRow[] =>
  names.map((TableName, at) => ({ TableId: String(at), TableName, Type: 'OLAP' }));
const partitions = (...counts: readonly number[]): SqlRow[] =>
  counts.map((count, at) => ({
    PartitionName: `p${at}`,
    PartitionKey: '',
    ReplicationNum: String(count),
  }));
const TABLES = {
  known: true,
  value: [
    tableWith('shop.half', 2),
    tableWith('shop.safe', 3),
    tableWith('shop.thin', 1, { most_replicas: 3 }),
  ],
};
const setting = (NAME: string, VALUE: string, byDefault: string): SqlRow => ({
  BE_ID: '10002',
  NAME,
  VALUE,
  DEFAULT: byDefault,
});

const answer = (text: string, changed: Answer): void => {
  answers = [[text, changed], ...answers];
};

const survey = (
  limits: Partial<SurveyLimits> = {},
  password: string | null = null,
  user = 'root',
) =>
  surveyCluster(
    { host: '127.0.0.1', query_port: fe.port, user, password },
    { ...SURVEY_LIMITS, ...limits },
  );

test('the survey reads nodes, tables, disks and settings from one FE, and only their own settings from the others', async () => {
  const seen = await survey();
  expect([
    seen.has_leader,
    seen.logs_in_without_password,
    seen.frontends.length,
    seen.backends.length,
  ]).toEqual([true, true, 2, 1]);
  expect(seen.tablets).toEqual({ known: true, value: { total: 7, unhealthy: 0 } });
  expect(seen.table_replication).toEqual(TABLES);
  expect(seen.be_settings).toEqual({ known: true, value: { 10002: { mem_limit: '50%' } } });
  const id = seen.backends[0]?.id ?? '';
  expect(seen.disks[id]).toMatchObject({
    known: true,
    value: [{ path: '/d1', used_percent: 77.6 }],
  });
  const connections = Object.entries(seen.fe_settings).map(([host, one]) => [
    host,
    one.known && one.value['qe_max_connection'],
  ]);
  expect(connections).toEqual([
    ['127.0.0.1', '4096'],
    ['localhost', '1024'],
  ]);
});

test('the survey of a cluster on object storage reads its default volume, and skips replica counts', async () => {
  const volume = (name: string, isDefault: boolean): SqlRow => ({
    Name: name,
    Type: 'S3',
    IsDefault: String(isDefault),
    Location: `s3://lake/${name}`,
    Params: '{"aws.s3.secret_key":"******","aws.s3.region":"eu-central-1"}',
  });
  answer('ADMIN SHOW', config({ run_mode: 'shared_data' }));
  answer('SHOW STORAGE VOLUMES', [{ 'Storage Volume': 'old' }, { 'Storage Volume': 'new' }]);
  answer('DESC STORAGE VOLUME `old`', [volume('old', false)]);
  answer('DESC STORAGE VOLUME `new`', [volume('new', true)]);
  expect((await survey()).volume).toEqual({
    known: true,
    value: {
      location: 's3://lake/new',
      properties: { 'aws.s3.secret_key': '******', 'aws.s3.region': 'eu-central-1' },
    },
  });
  expect(fe.statements.filter(sql => sql.startsWith("SHOW PROC '/dbs"))).toEqual([]);
  answer('SHOW STORAGE VOLUMES', []);
  expect((await survey()).volume).toEqual({ known: true, value: null });
});

describe('a survey by a user with limited privileges', () => {
  const roles = (isAdmin: boolean): SqlRow[] => [
    { "is_role_in_session('root')": '0', "is_role_in_session('db_admin')": isAdmin ? '1' : '0' },
  ];
  beforeEach(() => {
    answer('SELECT is_role', roles(false));
  });

  test('reads the replica counts of all tables from their partitions', async () => {
    expect((await survey({}, null, 'ops')).table_replication).toEqual(TABLES);
    await expect.poll(() => fe.open()).toBe(0);
  });

  test('reports a hidden storage volume as unknown, not as missing', async () => {
    answer('ADMIN SHOW', config({ run_mode: 'shared_data' }));
    answer('SHOW STORAGE VOLUMES', []);
    expect((await survey({}, null, 'ops')).volume).toMatchSnapshot({ known: false });
  });
});

test('the survey sends only read-only statements', async () => {
  await survey();
  await survey({}, null, 'ops');
  const all = [...fe.statements, ...other.statements];
  expect(all.length).toBeGreaterThan(10);
  expect(
    all.filter(sql => !/^(SHOW|ADMIN SHOW|SELECT) |^SET forward_to_leader = /.test(sql)),
  ).toEqual([]);
});

test('a query that hangs leaves only its own result unknown, and the survey continues', async () => {
  answer("SHOW PROC '/statistic'", 'hang');
  answer("SHOW PROC '/dbs/10/1/", 'hang');
  const seen = await survey({ statementMs: 400 });
  const late = { known: false, reason: expect.stringContaining('within 0.4 s') };
  expect([seen.tablets, seen.table_replication]).toEqual([late, late]);
  expect(seen.be_settings.known).toBe(true);
  // The new session has the settings of the first one.
  expect(fe.statements.filter(sql => sql === 'SET forward_to_leader = true')).toHaveLength(2);
  await expect.poll(() => fe.open()).toBe(0);
});

test('without a leader, the survey returns the nodes that the queried FE knows', async () => {
  answer('SHOW FRONTENDS', {
    error: 'java.net.ConnectException: Connection refused (Connection refused)',
  });
  const seen = await survey();
  expect([seen.has_leader, seen.frontends.length, seen.backends.length]).toEqual([false, 2, 1]);
  expect(fe.statements).not.toContain('SET forward_to_leader = true');
});

test("a leader that is slow right after the death of a follower's machine is asked again", async () => {
  const answerInTime = fe.answer;
  fe.answer = sql => {
    if (sql === "SHOW PROC '/frontends'") return answerInTime('SHOW FRONTENDS');
    const hasGivenUp = fe.statements.includes("SHOW PROC '/frontends'");
    return sql === 'SHOW FRONTENDS' && !hasGivenUp ? 'hang' : answerInTime(sql);
  };

  expect((await survey({ statementMs: 400 })).has_leader).toBe(true);
  await expect.poll(() => fe.open()).toBe(0);
});

test('an FE gets more time for its search for a leader', async () => {
  answer('SHOW FRONTENDS', []);
  answer("SHOW PROC '/frontends'", 'hang');
  await expect(survey({ statementMs: 400 })).rejects.toMatchObject({
    problem: { code: 'E_NO_MEMBERS', message: expect.stringContaining('within 1.6 s') },
  });
});

test('the port of a BE is tried if the FE on its machine is silent, unless no other FE can be reached', async () => {
  const [row = {}] = transcript('3.5/show-backends.tsv');
  const [leader = {}, follower = {}] = fe.answer('SHOW FRONTENDS') as SqlRow[];
  const gone = await fakeFe(() => 'ok');
  await gone.close();
  const silent = { ...follower, IP: '127.0.0.2', QueryPort: String(gone.port) };
  answer('SHOW BACKENDS', [{ ...row, IP: silent.IP, HttpPort: String(fe.port), Alive: 'true' }]);
  const triedPorts = async (frontends: readonly SqlRow[]) => {
    answer('SHOW FRONTENDS', frontends);
    return Object.keys((await survey()).doubtful_ports ?? {});
  };

  expect(await triedPorts([leader, follower, silent])).toEqual([
    `127.0.0.2:${gone.port}`,
    `127.0.0.2:${fe.port}`,
  ]);
  expect(await triedPorts([leader, silent])).toEqual([`127.0.0.2:${gone.port}`]);
});

test('a user without privileges gets an error instead of an empty cluster', async () => {
  const denied = {
    error: 'Access denied; you need (at least one of) the OPERATE privilege(s) on SYSTEM',
  };
  answer('SHOW', denied);
  await expect(survey()).rejects.toMatchObject({ problem: { code: 'E_NO_MEMBERS' } });
});

test('a wrong password fails the survey as access-denied', async () => {
  fe.password = 'right';
  const error = await survey({}, 'wrong').catch((reason: unknown) => reason);
  expect(error instanceof SqlFailure && error.kind).toBe('access-denied');
});

test('the survey of a big cluster skips or limits expensive queries, and its result says so', async () => {
  const [row = {}] = transcript('3.5/show-backends.tsv');
  const many = Array.from({ length: 5 }, (_, at) => ({
    ...row,
    BackendId: String(at),
    TabletNum: '1000',
    MaxDiskUsedPct: `${at}0.00 %`,
  }));
  answer('SHOW BACKENDS', many);
  const seen = await survey({
    maxReplicas: 4999,
    maxBackends: 2,
    maxSettingRows: 3,
    maxFrontends: 1,
  });
  expect(seen.tablets).toMatchSnapshot({ known: false });
  expect(Object.entries(seen.disks).flatMap(([id, { known }]) => (known ? [id] : []))).toEqual([
    '3',
    '4',
  ]);
  expect(seen.be_settings.known).toBe(false);
  expect(seen.fe_settings['localhost']).toEqual({ known: false, reason: 'only 1 FE was asked' });
  expect(fe.statements).not.toContain("SHOW PROC '/statistic'");
});

test('the survey stops querying when its time limit is over, and says so', async () => {
  const seen = await survey({ totalMs: 0 }).catch((error: Error) => error.message);
  expect(seen).toContain('the time limit was reached');
});
