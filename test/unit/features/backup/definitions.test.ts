import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import {
  grantChanges,
  loginSettingChanges,
  NO_ACCOUNTS,
  readLoginSettings,
  userAndRoleChanges,
} from '#deploy/features/backup/definitions/accounts.ts';
import { readDefinitions } from '#deploy/features/backup/definitions/definitions.ts';
import { quotaChanges, sqlBlacklistChanges } from '#deploy/features/backup/definitions/limits.ts';
import { listNameOnlyObjects } from '#deploy/features/backup/definitions/name-only-objects.ts';
import { routineLoadResult } from '#deploy/features/backup/definitions/recreate-load.ts';
import { resourceGroupChanges } from '#deploy/features/backup/definitions/resource-groups.ts';
import { readRoutineLoads } from '#deploy/features/backup/definitions/routine-loads.ts';
import {
  createSqlErrorCollector,
  executeSqlChangesWithRetry,
  type SqlChange,
} from '#deploy/features/backup/definitions/sql-changes.ts';
import {
  readPartitionExpiry,
  showCreateTable,
} from '#deploy/features/backup/definitions/tables-and-views.ts';
import { createViewSqlChange } from '#deploy/features/backup/definitions/views.ts';
import { grantStatement, parseGrantRows } from '#deploy/remote/starrocks/accounts/grants.ts';
import { readResourceGroups } from '#deploy/remote/starrocks/accounts/resource-groups.ts';
import { readAccounts } from '#deploy/remote/starrocks/accounts/users-and-roles.ts';
import type { SqlRow } from '#deploy/remote/starrocks/session/rows.ts';
import { SqlFailure } from '#deploy/remote/starrocks/session/sql-failure.ts';
import { readGlobalVariables } from '#deploy/remote/starrocks/settings/global-variables.ts';

const transcript = (name: string): string[][] =>
  readFileSync(`test/stand-in/transcripts/4.1/backup/${name}.txt`, 'utf8')
    .split(/^> /m)
    .slice(1)
    .map(block => block.replace(/\n\n.*|\n$/s, '').split('\n'));

const [CATALOG, SETTINGS] = [transcript('catalog'), transcript('settings')];

/** catalog.txt has two statements in an earlier form. */
const earlierForm = (sql: string): string =>
  sql
    .replace('CONCAT(CURRENT_USER())', 'CURRENT_USER()')
    .replace('`DATABASE`', '`DATABASE`, DEFINITION');

/** Answers as the real StarRocks did. */
function real(recorded = CATALOG) {
  let last = 0;
  const query = async (sent: string): Promise<SqlRow[]> => {
    const statement = recorded === CATALOG ? earlierForm(sent) : sent;
    const from = statement.includes('CURRENT_USER') ? last : 0;
    last = recorded.findIndex(([first], at) => at >= from && first === statement);
    const [, head = '', ...lines] = recorded[last] ?? [];
    const columns = head.split('\t');
    return lines.map(line =>
      Object.fromEntries(
        line.split('\t').map((value, at) => [columns[at], value.replaceAll('\\n', '\n')]),
      ),
    );
  };
  return { query, close: () => undefined };
}

const statementsOf = (changes: readonly SqlChange[]): string[] =>
  changes.flatMap(({ statements }) => statements);

/** Returns those that the real StarRocks has not taken. */
const untried = (statements: readonly string[], recorded = CATALOG): string[] =>
  statements.filter(
    one =>
      !recorded.some(
        ([first, answer]) => first === one.replaceAll('\n', '\\n') && answer === undefined,
      ),
  );

describe('definitions read from a real StarRocks become statements that it accepts, for', () => {
  it('users, roles and all kinds of privileges', async () => {
    const all = await readAccounts(real());
    const own = (name: string): boolean => /^(root|dep|public)$/.test(name);
    const present = {
      ...all,
      users: all.users.filter(({ name }) => own(name)),
      roles: all.roles.filter(({ name }) => own(name)),
      grants: all.grants.filter(({ to }) => own('role' in to ? to.role : to.user.name)),
    };
    const statements = statementsOf([
      ...userAndRoleChanges(all, present),
      ...grantChanges(all, present),
    ]);
    expect([untried(statements), all.otherRights]).toEqual([[], []]);
    expect(statements).toEqual(
      expect.arrayContaining([
        'GRANT INSERT ON TABLE `sales`.`order` TO ROLE `loader`',
        "GRANT SELECT ON TABLE `sales`.`orders` TO USER 'carl'@'%' WITH GRANT OPTION",
        'GRANT USAGE ON ALL PIPES IN ALL DATABASES TO ROLE `select`',
        "CREATE USER IF NOT EXISTS 'ldap'@'%' IDENTIFIED WITH `authentication_ldap_simple` AS 'uid=l,dc=x'",
      ]),
    );
    expect(grantChanges(all, NO_ACCOUNTS).length).toBe(all.grants.length + 10);
  });

  it("a user's default roles, without the user's other roles", async () => {
    const sql = real();
    const users = (await readAccounts(sql)).users.filter(({ name }) => name === 'ann');
    const habits = await readLoginSettings(sql, users);
    const fresh = habits.map(one => ({
      ...one,
      defaultRoles: [],
      properties: { catalog: 'default_catalog' },
    }));
    const statements = statementsOf(loginSettingChanges(habits, fresh));
    expect([users[0]?.roles, statements, untried(statements)]).toEqual([
      ['db_admin', 'analyst'],
      [
        "SET DEFAULT ROLE 'analyst' TO 'ann'@'%'",
        "SET PROPERTY FOR 'ann' 'max_user_connections' = '7'",
      ],
      [],
    ]);
  });

  it('resource groups, also one without a classifier', async () => {
    const groups = (await readResourceGroups(real())).filter(({ name }) =>
      /^rg_(all|etl|mv)$/.test(name),
    );
    const statements = statementsOf(resourceGroupChanges(groups, []));
    expect([statements.length, untried(statements)]).toEqual([3, []]);
  });

  it('routine loads, without the digit 0 as their escape character', async () => {
    const statements = (await readRoutineLoads(real(), 'sales', createSqlErrorCollector([]))).map(
      load =>
        `${routineLoadResult(load, 'lost').statements?.at(-1)}`
          .replace('<your clauses>', "COLUMNS TERMINATED BY ',', COLUMNS (id, msg), WHERE id > 5")
          .slice(0, -1),
    );
    expect([statements.length, untried(statements)]).toEqual([2, []]);
    expect(statements.join()).not.toContain('escape');
  });

  it('a materialized view, with no more replicas than there are BEs', async () => {
    const name = { database: 'sales', table: 'mv_cust' };
    const view = { ...name, type: 'MATERIALIZED_VIEW', text: await showCreateTable(real(), name) };
    expect(untried(createViewSqlChange(view, 3, new Map()).statements)).toEqual([
      expect.stringMatching(/^SET sql_mode/),
    ]);
    expect(createViewSqlChange(view, 1, new Map()).statements[2]).toContain(
      '"replication_num" = "1"',
    );
  });
});

describe('a backup of a real StarRocks', () => {
  it('keeps the global values of variables that were set, also hidden ones, and not those of its own session', async () => {
    expect((await readDefinitions(real(SETTINGS))).variables).toEqual({
      enable_adaptive_sink_dop: 'false',
      exec_mem_limit: '3000000000',
      query_queue_concurrency_limit: '50',
      query_timeout: '778',
      sql_mode: 'PIPES_AS_CONCAT',
      sql_select_limit: '1',
      time_zone: 'Europe/Berlin',
    });
  });

  it('stores quotas and the SQL blacklist as statements that StarRocks accepts', async () => {
    const { quotas = [], blacklist = [] } = await readDefinitions(real(SETTINGS));
    const empty = { query: async () => [] };
    const statements = statementsOf([
      ...(await quotaChanges(quotas, empty)),
      ...(await sqlBlacklistChanges(blacklist, empty)),
    ]);
    expect([statements.length, untried(statements, SETTINGS)]).toEqual([4, []]);
  });

  it('stores views that StarRocks accepts, except those with a secret or with SQL in a name or value', async () => {
    const globals = await readGlobalVariables(real(SETTINGS));
    const changes = (await readDefinitions(real(SETTINGS))).views.map(view =>
      createViewSqlChange(view, 1, globals),
    );
    const leftOut = changes.flatMap(({ what, whyLeftOut: why }) =>
      why === undefined ? [] : what.replace(/.*\./, ''),
    );
    expect([changes.length, leftOut, untried(statementsOf(changes), SETTINGS)]).toEqual([
      12,
      ['tick2', 'my', 'j2', 'f'],
      [],
    ]);
  });

  it('does not store the session token that StarRocks shows for an external table', async () => {
    expect(SETTINGS.join()).toContain('sesametoken');
    expect(JSON.stringify(await readDefinitions(real(SETTINGS)))).not.toContain('sesametoken');
  });

  it('lists by name the user-made objects that it cannot store, and no built-in ones', async () => {
    const { notKept, untold } = await readDefinitions(real(SETTINGS));
    expect([untold, notKept.map(({ what }) => what)]).toEqual([
      [],
      [
        'the resource pg',
        'the storage volume spill',
        'the security integration corp',
        "the group provider os (with its groups' roles)",
        'the broker hdfs',
        'the analyze job of sales.ALL',
        'the data cache rule of *.*',
        'the blacklisted SQL digest 389d2ef8d98994a4290b5d2e1d5838aa',
      ],
    ]);
  });
});

it('every kind of partition expiry property is read from a table', async () => {
  const tables = ['dyn', 'live', 'ttl', 'cond'].map(table =>
    readPartitionExpiry(real(), { database: 'aging', table }),
  );
  expect(await Promise.all(tables)).toEqual([
    { 'dynamic_partition.enable': 'true' },
    { partition_live_number: '3' },
    { partition_ttl: '2 DAY' },
    { partition_retention_condition: "d >= current_date() - interval 1 month or d = '2020-01-01'" },
  ]);
});

it('a backup lists user tasks by name, and leaves out an external table whose password StarRocks hides', async () => {
  expect(await listNameOnlyObjects(real(), [], createSqlErrorCollector([]))).toEqual([
    {
      what: 'the task nightly (PERIODICAL START(2026-12-26T12:11:10) EVERY(1 DAYS))',
      database: 'sales',
    },
  ]);
  const name = { database: 'reports', table: 'my' };
  const table = { ...name, type: 'MYSQL', text: await showCreateTable(real(), name) };
  expect(createViewSqlChange(table, 3, new Map())).toMatchObject({
    statements: [],
    whyLeftOut: expect.stringContaining('no password'),
  });
});

it('a recreated routine load resumes after the last Kafka offset that it loaded', () => {
  const job = { clauses: '', properties: {}, kafka: { kafka_offsets: 'OFFSET_BEGINNING' } };
  const progress = { 0: '9007199254740993', 1: 'OFFSET_ZERO' };
  expect(
    routineLoadResult(
      { database: 'a', table: 'b', name: 'c', state: 'RUNNING', progress, job },
      'lost',
    ).statements?.at(-1),
  ).toContain("('kafka_offsets' = '9007199254740994,0', 'kafka_partitions' = '0,1')");
});

describe('a saved grant', () => {
  const read = (object: string, Catalog = 'default_catalog') => {
    const { grants, unparsedGrants } = parseGrantRows(
      [{ Catalog, Grants: `GRANT DROP ON ${object} TO ROLE 'a'` }],
      {
        role: 'a',
      },
    );
    return [grants.map(grantStatement), unparsedGrants.length];
  };

  it('keeps its exact table name, even one that looks like SQL', () => {
    expect(read("TABLE sales.a.b TO ROLE 'x'")).toEqual([
      ["GRANT DROP ON TABLE `sales`.`a.b TO ROLE 'x'` TO ROLE `a`"],
      0,
    ]);
  });

  it('is reported and not restored if its GRANT statement would give wider privileges', () => {
    const all = [
      read('ALL TABLES IN ALL DATABASES', 'hive'),
      read('TABLE sales.*'),
      read('ALL DATABASES'),
    ];
    expect(all).toEqual(all.map(() => [[], 1]));
  });
});

it("the roles of the backup's own session are not mistaken for a user's default roles", async () => {
  const user = {
    name: 'ann',
    host: '%',
    isDomain: false,
    login: 'open',
    roles: ['db_admin'],
  } as const;
  const query = async (sql: string) =>
    sql.startsWith('SELECT') ? [{ who: "'dep'@'%'", roles: 'db_admin' }] : [];
  expect(await readLoginSettings({ query, close: () => undefined }, [user])).toMatchObject([
    { defaultRoles: null },
  ]);
});

it('creating a view is retried if it depends on a view that is created later', async () => {
  const made: string[] = [];
  const query = async (view: string): Promise<SqlRow[]> => {
    if (view === 'never' || (view === 'first' && !made.includes('second')))
      throw new SqlFailure('refused', 'No.');
    made.push(view);
    return [];
  };
  const refused = await executeSqlChangesWithRetry(
    { query },
    ['first', 'second', 'never'].map(what => ({ what, statements: [what] })),
  );
  expect([made, refused.map(({ what }) => what)]).toEqual([['second', 'first'], ['never']]);
});
