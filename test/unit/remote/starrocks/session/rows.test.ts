import { expect, test } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import { DeployError } from '#deploy/base/error.ts';
import {
  parseBackendRows,
  parseFrontendRows,
  type SqlRow,
} from '#deploy/remote/starrocks/session/rows.ts';
import { parseTabletTotals } from '#deploy/remote/starrocks/tablets/statistic.ts';
import { transcript } from '../transcript.ts';

const first = (rows: readonly SqlRow[]): SqlRow => rows[0] ?? {};

function problemOf(work: () => unknown) {
  try {
    work();
  } catch (error) {
    if (error instanceof DeployError) return error.problem;
  }
  throw new Error('no DeployError');
}

test('the FEs of 3.3 are read: leader, followers and their times', () => {
  const rows = parseFrontendRows(transcript('3.3/show-frontends.tsv'));
  expect(rows.map(({ host, role, alive, join }) => ({ host, role, alive, join }))).toEqual([
    { host: '10.88.0.13', role: 'LEADER', alive: true, join: true },
    { host: '10.88.0.12', role: 'FOLLOWER', alive: true, join: true },
    { host: '10.88.0.11', role: 'FOLLOWER', alive: true, join: true },
  ]);
  expect(rows[1]).toMatchObject({
    name: '10.88.0.12_9010_1795436464638',
    edit_log_port: 9010,
    query_port: 9030,
    cluster_id: '2053836187',
    replayed_journal_id: 892,
    last_heartbeat: '2026-11-23 12:43:45',
    start_time: '2026-11-23 12:42:53',
    version: '3.3.15-b2be47ac9d',
    err_msg: '',
  });
});

test('SHOW FRONTENDS of 3.5 is parsed correctly despite its new first column Id', () => {
  const [leader, added] = parseFrontendRows(transcript('3.5/show-frontends.tsv'));
  expect(leader).toMatchObject({ host: '10.88.0.14', role: 'LEADER', version: '3.5.1-7e63e32' });
  expect(Object.keys(leader?.raw_columns ?? {}).slice(0, 3)).toEqual(['Id', 'Name', 'IP']);
  expect(added).toMatchObject({ host: '10.88.0.96', alive: false, join: false, query_port: 0 });
});

test('a newly added FE gets null for its times and version, not the text NULL', () => {
  const added = parseFrontendRows(transcript('3.3/show-frontends-just-added.tsv'))[0];
  expect(added).toMatchObject({
    last_heartbeat: null,
    start_time: null,
    version: null,
    alive: false,
  });
});

test('a BE just added has ports of -1 and no times', () => {
  const added = parseBackendRows(transcript('3.3/show-backends-just-added.tsv'))[2];
  expect(added).toMatchObject({
    id: '13003',
    be_port: -1,
    http_port: -1,
    brpc_port: -1,
    last_start_time: null,
    last_heartbeat: null,
    alive: false,
    version: null,
    tablet_num: 0,
  });
});

test('SHOW BACKENDS of 3.5 is parsed correctly despite its StatusCode column', () => {
  expect(parseBackendRows(transcript('3.5/show-backends.tsv'))[0]).toMatchObject({
    host: '10.88.0.14',
    heartbeat_port: 9050,
    be_port: 9060,
    http_port: 8040,
    brpc_port: 8060,
    alive: true,
    system_decommissioned: false,
    cluster_decommissioned: false,
    location: '',
  });
});

test("a BE's location is empty if SHOW BACKENDS has no Location column, as before 3.2.8", () => {
  const { Location, ...older } = first(transcript('3.3/show-backends.tsv'));
  expect(Location).toBe('');
  expect(parseBackendRows([older])[0]?.location).toBe('');
});

test('column names are found whatever their case', () => {
  const row = Object.fromEntries(
    Object.entries(first(transcript('3.3/show-frontends.tsv'))).map(([name, value]) => [
      name.toUpperCase(),
      value,
    ]),
  );
  expect(parseFrontendRows([row])[0]?.host).toBe('10.88.0.13');
});

test('the error for a missing column names it and lists the existing columns', () => {
  const { Join: _, ...row } = first(transcript('3.3/show-frontends.tsv'));
  const problem = problemOf(() => parseFrontendRows([row]));
  expect(problem.code).toBe('E_SQL_COLUMNS');
  expect(problem.message).toMatch(
    /^The answer to SHOW FRONTENDS has no column Join; it has name, ip, /,
  );
});

test.each([
  ['Alive', 'perhaps', /"perhaps" in column Alive, which is neither true nor false/],
  ['EditLogPort', '9010; DROP', /"9010; DROP" in column EditLogPort, which is not a number/],
  ['Role', 'MASTER', /the role "MASTER"/],
])(
  'an unexpected value in the column %s causes an error that quotes it',
  (name, value, message) => {
    const row = { ...first(transcript('3.3/show-frontends.tsv')), [name]: value };
    expect(problemOf(() => parseFrontendRows([row])).message).toMatch(message);
  },
);

test('the larger of the row Total and the sum counts, because a second reader clears the lists behind both', () => {
  const rows = [
    {
      DbId: '10001',
      DbName: 'shop',
      TabletNum: '12',
      UnhealthyTabletNum: '3',
      InconsistentTabletNum: '0',
    },
    {
      DbId: 'Total',
      DbName: '1',
      tabletnum: '12',
      UnhealthyTabletNum: '0',
      InconsistentTabletNum: '2',
    },
  ];
  expect(parseTabletTotals(rows)).toEqual(
    knownValue({ total: 12, unhealthy: 3, unhealthy_internal: 0, inconsistent: 2 }),
  );
  expect(parseTabletTotals([]).known).toBe(false);
  expect(() => parseTabletTotals([{ ...rows[1], UnhealthyTabletNum: 'x' }])).toThrow(
    'not a number',
  );
});
