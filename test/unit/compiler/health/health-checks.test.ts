import { describe, expect, it } from 'vitest';
import { NOT_READ } from '#compiler/base/known-or-unknown.ts';
import { manualWay } from '#compiler/base/way-out.ts';
import { compile } from '#compiler/compile.ts';
import { DOES_NOT_APPLY } from '#compiler/health/health-check.ts';
import {
  defaultHealthSetting,
  HEALTH_CHECKS,
  judgeHealth,
  judgeLoads,
  unreadNodeFacts,
} from '#compiler/health/health-checks.ts';
import { holdsFor } from '#compiler/health/storage-modes.ts';

const GIB = 2 ** 30;
const read = (value: unknown) => ({ known: true, value });
const disk = (free: number, total = 500) => ({
  disks: read([{ path: '/data', free_bytes: free * GIB, total_bytes: total * GIB }]),
});
type Sample = [name: string, value: number, labels?: object];
const onlyMetrics = (...all: Sample[]) => ({
  metrics: read(all.map(([name, value, labels = {}]) => ({ name, value, labels }))),
});
const IDLE: readonly Sample[] = [
  ['jvm_heap_size_bytes', GIB, { type: 'max' }],
  ['jvm_heap_size_bytes', 0.1 * GIB, { type: 'used' }],
  ['starrocks_fe_connection_total', 1],
  ['starrocks_be_max_tablet_rowset_num', 1],
  ['starrocks_be_disks_state', 1, { path: '/data' }],
  ['starrocks_be_disks_total_capacity', GIB, { path: '/data' }],
];
/** The metrics of an idle node, apart from these. */
const metrics = (...all: Sample[]) =>
  onlyMetrics(...all, ...IDLE.filter(([name]) => all.every(([own]) => own !== name)));
const heapOfZgc = (usedShare: number) =>
  metrics(
    ['jvm_heap_size_bytes', GIB, { type: 'max' }],
    ['jvm_heap_size_bytes', usedShare * GIB, { type: 'used' }],
  );
const denied = { known: false, reason: 'access denied' };
const user = (open: number, limit: object) => ({
  userConnections: read([{ user: 'app', open, limit }]),
});
const image = (entries: number, seconds: unknown) => ({ sinceImage: read({ entries, seconds }) });
const limitsAt = (percent: number) => ({
  runningSettingValue: (name: string) =>
    name.endsWith('_percent') ? percent : defaultHealthSetting(name),
});
const heap = (oldShare: number, fullCollections: number) =>
  metrics(
    ['jvm_heap_size_bytes', 4 * GIB, { type: 'max' }],
    ['jvm_heap_size_bytes', 3.9 * GIB, { type: 'used' }],
    ['jvm_old_size_bytes', oldShare * 4 * GIB, { type: 'used' }],
    ['jvm_old_gc', fullCollections, { type: 'count' }],
  );
const connections = (count: number) => metrics(['starrocks_fe_connection_total', count]);
const versions = (count: number) => metrics(['starrocks_be_max_tablet_rowset_num', count]);
const diskState = (state: number, size: number) =>
  metrics(
    ['starrocks_be_disks_state', state, { path: '/data' }],
    ['starrocks_be_disks_total_capacity', size, { path: '/data' }],
  );
const journal = (isAlive: boolean, entriesBehindLeader: number) => ({
  journal: read({ isAlive, entriesBehindLeader }),
});
const set = (name: string, value: number) => ({
  runningSettingValue: (one: string) => (one === name ? value : defaultHealthSetting(one)),
});
const sixSecondsAhead = { clockOffset: read({ ms: 6000, comparedWith: '10.0.0.2' }) };

const score = (value: number) => metrics(['starrocks_fe_max_tablet_compaction_score', value]);
const missingMounts = (...kinds: string[]) => ({
  mounts: read({
    missing: kinds.map(kind => ({
      kind,
      message: `The ${kind} mount is gone.`,
      advice: manualWay('Mount it.'),
    })),
    changed: [],
  }),
});

/** Facts with this key are judged as those of a cluster on object storage. */
const ON_OBJECT_STORAGE = { shared_data: {} };

const tablets = (troubles: object, inconsistent = 0) => ({
  tabletTroubles: read({
    unreadable: {},
    lacking_replica: {},
    missing_replicas: {},
    in_error_state: {},
    ...troubles,
  }),
  inconsistentTablets: read(inconsistent),
  backendsDown: 'others',
  defaultReplicas: 3,
  tablesBelowDefault: read([]),
});

/** The subject, what is so, its facts, and all that the checks find. */
const cases: readonly [subject: string, what: string, facts: object, found: string][] = [
  ['fe', 'of which nothing was read', {}, ''],
  ['fe', 'with 10 GiB for its metadata', disk(10, 20), ''],
  ['fe', 'with 9 GiB for its metadata', disk(9), 'warn meta-disk'],
  ['fe', 'with 4 GiB for its metadata', disk(4), 'fail meta-disk'],
  ['fe', 'that is 10,000 entries behind', journal(true, 10_000), ''],
  ['fe', 'that is 500,000 entries behind', journal(true, 500_000), 'fail lagging'],
  ['fe', 'that has been down for a short while', journal(false, 49_999), ''],
  ['fe', 'that has missed a whole image', journal(false, 50_000), 'warn journal-kept'],
  [
    'fe',
    'that has missed one of many small images',
    { ...journal(false, 600), ...set('edit_log_roll_num', 500) },
    'warn journal-kept',
  ],
  ['fe', 'that is writing its next image', image(70_000, read(86_400)), ''],
  ['fe', 'that has skipped two images', image(100_001, read(1800)), 'warn checkpoint'],
  ['fe', 'that is busy while it writes a large image', image(150_000, read(500)), ''],
  ['fe', 'that has never written an image', image(100_001, DOES_NOT_APPLY), 'warn checkpoint'],
  ['fe', 'whose image has no known age', image(100_001, denied), 'unknown checkpoint'],
  ['fe', 'that leads alone', { leaderAddresses: read(['10.0.0.1']) }, ''],
  [
    'fe',
    'that leads beside another',
    { leaderAddresses: read(['10.0.0.1', '10.0.0.2']) },
    'fail two-leaders',
  ],
  [
    'fe',
    'with the reset flag',
    { settingTexts: read({ bdbje_reset_election_group: 'true' }) },
    'fail recovery-setting',
  ],
  [
    'fe',
    'in recovery mode',
    { settingTexts: read({ metadata_enable_recovery_mode: 'true' }) },
    'fail recovery-setting',
  ],
  [
    'fe',
    'that checks no password',
    { settingTexts: read({ enable_auth_check: 'false' }) },
    'warn no-authentication',
  ],
  ['fe', 'with a busy heap', heap(0.84, 0), ''],
  ['fe', 'with room after a full collection', heap(0.5, 3), ''],
  ['fe', 'without room after a full collection', heap(0.86, 3), 'warn heap'],
  ['fe', 'with a busy heap long after a full collection', heap(0.84, 1), ''],
  ['fe', 'whose heap is full of old objects', heap(0.91, 0), 'warn heap'],
  ['fe', 'whose collector has no old generation', heapOfZgc(0.5), ''],
  ['fe', 'whose full heap has no old generation', heapOfZgc(0.95), 'unknown heap'],
  ['fe', 'whose metrics are missing', onlyMetrics(), 'unknown heap, unknown connections'],
  ['fe', 'whose count of connections is no number', connections(Number.NaN), 'unknown connections'],
  ['fe', 'with 800 connections of one user', user(800, read(1024)), ''],
  ['fe', 'with 1,024 connections of one user', user(1024, read(1024)), 'warn user-connections'],
  ['fe', 'with 1,024 connections of a user who may have more', user(1024, read(2000)), ''],
  ['fe', 'with few connections of a user whose limit is hidden', user(30, denied), ''],
  [
    'fe',
    'with many connections of a user whose limit is hidden',
    user(900, denied),
    'unknown user-connections',
  ],
  ['fe', 'with 3,000 connections', connections(3000), ''],
  ['fe', 'with 3,300 connections', connections(3300), 'warn connections'],
  [
    'fe',
    'with 50 of 50 connections',
    { ...connections(50), ...set('qe_max_connection', 50) },
    'fail connections',
  ],
  ['fe', 'whose certificate lasts a month', { certificateDaysLeft: read(30) }, ''],
  ['fe', 'whose certificate lasts a week', { certificateDaysLeft: read(7.5) }, 'warn certificate'],
  ['fe', 'whose certificate has expired', { certificateDaysLeft: read(-30.2) }, 'fail certificate'],
  ['fe', 'that knows all its keys', { unknownConfKeys: read([]) }, ''],
  [
    'fe',
    'that does not know a key',
    { unknownConfKeys: read(['enable_ssl']) },
    'warn unknown-fe-setting',
  ],
  [
    'fe',
    'whose metrics cannot be read',
    { metrics: { known: false, reason: 'no answer' } },
    'unknown heap, unknown connections',
  ],
  ['be', 'whose cache has filled its disk to 90 %', disk(50), ''],
  ['be', 'with a disk that is 92 % full', disk(40), 'warn disk-filling'],
  ['be', 'with a disk that is 96 % full', disk(20), 'fail disk-full'],
  ['be', 'with 200 GiB left on a disk that is 98 % full', disk(200, 10_000), 'warn disk-filling'],
  [
    'be',
    'that would take loads up to 99 %, unlike the leader',
    { ...disk(20), ...set('storage_flood_stage_usage_percent', 99) },
    'fail disk-full',
  ],
  [
    'be',
    'that takes loads up to 99 %, as the leader does',
    { ...disk(20), ...limitsAt(99) },
    'warn disk-filling',
  ],
  [
    'be',
    'that is a compute node with a full cache',
    { cacheDisks: disk(20).disks },
    'warn cache-full',
  ],
  ['be', 'that is a compute node whose cache takes 90 %', { cacheDisks: disk(50).disks }, ''],
  ...(['fe', 'be'] as const).flatMap((kind): [string, string, object, string][] => {
    const exits = (restarts: number, kernelLine: string | null) => ({
      crashes: read({ node: kind.toUpperCase(), restarts, lastAt: '2026-12-02 08:00', kernelLine }),
    });
    return [
      [kind, 'that has exited twice', exits(2, null), ''],
      [kind, 'that has exited three times', exits(3, null), `warn ${kind}-crashes`],
      [
        kind,
        'that the kernel keeps killing',
        exits(3, 'Out of memory: Killed process 7'),
        `fail ${kind}-crashes`,
      ],
    ];
  }),
  [
    'be',
    'whose metrics are missing',
    onlyMetrics(),
    'unknown disk-broken, unknown tablet-versions',
  ],
  ['be', 'that has not reported its disks yet', diskState(0, 0), 'unknown disk-broken'],
  ['be', 'that has given up a disk', diskState(0, GIB), 'fail disk-broken'],
  ['be', 'with 499 versions of a tablet', versions(499), ''],
  ['be', 'with 500 versions of a tablet', versions(500), 'warn tablet-versions'],
  [
    'be',
    'with 51 of 50 versions of a tablet',
    { ...versions(51), ...set('tablet_max_versions', 50) },
    'fail tablet-versions',
  ],
  [
    'be',
    'that does not know a key',
    { unknownConfKeys: read(['no_such']) },
    'warn unknown-be-setting',
  ],
  ['machine', 'with the clock of the FEs', { hasFrontend: true, clockOffset: read(null) }, ''],
  [
    'machine',
    'without an FE and with a wrong clock',
    { hasFrontend: false, ...sixSecondsAhead },
    'warn wrong-clock',
  ],
  [
    'machine',
    'with an FE and a wrong clock',
    { hasFrontend: true, ...sixSecondsAhead },
    'fail wrong-clock',
  ],
  [
    'machine',
    'that shows an older copy of the data of a running node',
    { olderCopyMessages: read(['/data1 is older.']) },
    'warn older-copy',
  ],
  ['machine', 'that has all its mounts', missingMounts(), ''],
  ['machine', 'without the disk of a cache', missingMounts('scratch'), 'warn missing-mount'],
  ['machine', 'without a mounted file', missingMounts('file'), 'fail missing-mount'],
  [
    'machine',
    'without the disks of a cache and of data',
    missingMounts('scratch', 'data'),
    'fail missing-mount',
  ],
  [
    'machine',
    'with a renewed keystore',
    {
      mounts: read({
        missing: [],
        changed: [{ service: 'starrocks-fe', path: '/etc/keystore.p12' }],
      }),
    },
    'warn changed-file',
  ],
  ['fe', 'with local disks and a high compaction score', score(5000), ''],
  ...(
    [
      ['fe', 'with the compaction score 100', score(100), ''],
      ['fe', 'with the compaction score 101', score(101), 'warn compaction'],
      ['fe', 'with the compaction score 2,001', score(2001), 'fail compaction'],
      [
        'fe',
        'that delays loads only later',
        { ...score(400), ...set('lake_ingest_slowdown_threshold', 500) },
        '',
      ],
      [
        'fe',
        'that refuses loads at no score',
        { ...score(5000), ...set('lake_compaction_score_upper_bound', 0) },
        'warn compaction',
      ],
      ['fe', 'whose metrics lack the compaction score', metrics(), 'unknown compaction'],
      ['be', 'with many versions of a local tablet', versions(5000), ''],
      [
        'cluster',
        'whose tablets have no replicas',
        tablets({ lacking_replica: { 'shop.a': 1 } }),
        '',
      ],
      ['bucket', 'that answers', { failure: null, untested: null }, ''],
      [
        'bucket',
        'that refuses',
        { failure: { message: 'It answers 403.', hint: 'Check the keys.' } },
        'fail bucket',
      ],
    ] as const
  ).map(([subject, what, facts, found]): [string, string, object, string] => [
    subject,
    `on object storage, ${what}`,
    { ...facts, ...ON_OBJECT_STORAGE },
    found,
  ]),
  ...Object.entries({
    'no-difference': '',
    'too-little-work': '',
    unknown: 'unknown canary',
    worse: 'fail canary',
  }).map(([verdict, found]): [string, string, object, string] => [
    'canary',
    `with the verdict ${verdict}`,
    { version: '4.1.9', verdict, reasons: [] },
    found,
  ]),
  ['metadata', 'with every version of the BEs', read([]), ''],
  ['metadata', 'that is behind the BEs', read(['shop.a']), 'fail older-metadata'],
  ['metadata', 'that was not compared', denied, 'unknown older-metadata'],
  ['cluster', 'whose tablets can all be read', tablets({}), ''],
  [
    'cluster',
    'with unreadable tablets',
    tablets({ unreadable: { 'shop.a': 2, 'shop.b': 1 } }),
    'fail unreadable-tablets',
  ],
  ['cluster', 'with replicas that differ', tablets({}, 2), 'warn replicas-differ'],
  [
    'cluster',
    'that lacks replicas',
    tablets({ lacking_replica: { 'shop.a': 1 } }),
    'warn missing-replicas',
  ],
  [
    'cluster',
    'that copies replicas',
    {
      ...tablets({ lacking_replica: { 'shop.a': 2 }, missing_replicas: { 'shop.a': 3 } }),
      backendsDown: 'none',
    },
    'warn missing-replicas',
  ],
  [
    'cluster',
    'that has grown',
    { ...tablets({}), tablesBelowDefault: read(['shop.a', 'shop.b']) },
    'warn few-replicas',
  ],
  [
    'cluster',
    'with a replica in error state',
    tablets({ in_error_state: { 'shop.a': 1 } }),
    'warn replica-error-state',
  ],
  [
    'load',
    'paused',
    read({ name: 'shop.feed', state: 'paused', reason: '' }),
    'warn routine-load-paused',
  ],
  [
    'load',
    'stalled',
    read({ name: 'shop.feed', state: 'stalled', reason: 'no broker' }),
    'warn routine-load-paused',
  ],
  [
    'view',
    'inactive',
    read({ name: 'shop.daily', state: 'inactive', reason: 'reload failed' }),
    'warn materialized-view-stale',
  ],
  ['view', 'that cannot be listed', denied, 'unknown materialized-view-stale'],
  ['load', 'that cannot be listed', denied, 'unknown routine-load-paused'],
];

const UNREAD = {
  ...unreadNodeFacts('10.0.0.1'),
  hasFrontend: true,
  clockOffset: NOT_READ,
  olderCopyMessages: NOT_READ,
  mounts: NOT_READ,
};

const judge = (subject: string, facts: object) =>
  judgeHealth(subject as never, { ...UNREAD, ...facts } as never, facts).filter(
    ({ wasNotAsked }) => !wasNotAsked,
  );

describe('the health checks', () => {
  it.each(
    cases.map(
      ([subject, what, facts, found]) => [subject, what, found || 'nothing', facts, found] as const,
    ),
  )('for the %s (%s) report %s', (subject, _what, _title, facts, found) => {
    expect(
      judge(subject, facts)
        .map(({ level, check }) => `${level} ${check.name}`)
        .join(', '),
    ).toBe(found);
  });

  it('have messages that name the affected node or disk and say how much is left', () => {
    expect(
      cases.flatMap(([subject, , facts]) => judge(subject, facts).map(({ message }) => message)),
    ).toMatchSnapshot();
  });

  it('never advise `status`, which prints them', () => {
    const circular = cases
      .flatMap(([subject, , facts]) => judge(subject, facts))
      .filter(({ check, advice = check.advice }) => /\bstatus`/.test(advice.hint));
    expect(circular.map(({ check }) => check.name)).toEqual([]);
  });

  it('have a test case for each documented warning and failure level, and for no other', () => {
    const seen = new Set(
      cases.flatMap(([, , , found]) => (/^(warn|fail) /.test(found) ? found : [])),
    );
    const promised = HEALTH_CHECKS.filter(({ judge }) => judge !== undefined).flatMap(
      ({ name, warnsWhen, failsWhen }) => [
        ...(warnsWhen === undefined ? [] : [`warn ${name}`]),
        ...(failsWhen === undefined ? [] : [`fail ${name}`]),
      ],
    );
    expect([...seen].sort()).toEqual(promised.sort());
  });

  it.each(['fe', 'be', 'machine'] as const)(
    'all say unknown for the %s of which nothing was read',
    subject => {
      const checks = HEALTH_CHECKS.filter(
        check => check.subject === subject && check.judge !== undefined,
      );
      for (const cluster of [{}, ON_OBJECT_STORAGE])
        expect(
          judgeHealth(subject, UNREAD, cluster).map(({ level, check }) => `${level} ${check.name}`),
        ).toEqual(
          checks
            .filter(({ modes }) => holdsFor(modes, cluster))
            .map(({ name }) => `unknown ${name}`),
        );
    },
  );

  it('have unique names', () => {
    expect(new Set(HEALTH_CHECKS.map(({ name }) => name)).size).toBe(HEALTH_CHECKS.length);
  });
});

describe('cluster.yaml', () => {
  const compiled = (lines: string) =>
    compile({
      file: 'cluster.yaml',
      text: `cluster: a\nstarrocks: { version: 4.1.8 }\nmaster_host: 10.0.0.1\nhosts: [10.0.0.1, 10.0.0.2, 10.0.0.3]\n${lines}\n`,
      previous: null,
    });
  const alerts = (lines: string) => compiled(lines).files?.get('monitoring/alerts.yml')?.text ?? '';

  it('sets the alert thresholds through qe_max_connection and tablet_max_versions', () => {
    const text = alerts(
      'defaults: { fe_conf: { qe_max_connection: 500 }, be_conf: { tablet_max_versions: 5000 } }',
    );
    expect(text).toContain('starrocks_fe_connection_total{cluster="a"} >= 0.8 * 500');
    expect(text).toContain('starrocks_be_max_tablet_rowset_num{cluster="a"} >= 0.5 * 5000');
  });

  it("alerts of a full disk at the leader's limit too", () => {
    const text = alerts(
      'defaults: { fe_conf: { storage_usage_hard_limit_percent: 97 }, be_conf: { storage_flood_stage_usage_percent: 99 } }',
    );
    expect(text).toMatch(/< 0\.01\s+or\s.*\s.*< 0\.03\n/);
  });

  it('with accept_warnings drops the alert for that warning, and changes no file of any host', () => {
    const [plain, accepting] = [
      compiled('').files,
      compiled('accept_warnings: [disk-filling]').files,
    ];
    const changed = [...(plain ?? [])].filter(
      ([path, { text }]) => accepting?.get(path)?.text !== text,
    );
    expect(changed.map(([path]) => path).sort()).toEqual(['cluster.json', 'monitoring/alerts.yml']);
    expect(alerts('accept_warnings: [disk-filling]')).not.toContain('StarRocksDiskFilling');
    expect(alerts('accept_warnings: [disk-filling]')).toContain('StarRocksDiskFull');
  });

  it('accepts one paused load, and the check and the alert still see a second one', () => {
    const entry = 'routine-load-paused/shop.Old_Feed';
    expect(alerts(`accept_warnings: [${entry}]`)).toContain('state="PAUSED"}) > 1');
    const { accept_warnings } = JSON.parse(
      compiled(`accept_warnings: [${entry}]`).files?.get('cluster.json')?.text ?? '',
    );
    const value = ['shop.Old_Feed', 'shop.feed'].map(
      name => ({ name, state: 'paused', reason: '' }) as const,
    );
    expect(judgeLoads({ known: true, value }, accept_warnings)).toMatchObject([
      { message: expect.stringContaining('shop.feed') },
    ]);
  });

  it.each(['4.1.8', '4.2.0-rc01'])('may accept the canary %s, as its refusal advises', release => {
    expect(compiled(`accept_warnings: [canary/${release}]`).diagnostics).toEqual([]);
  });

  it.each([
    ['disk-full', 'is a failure, which cannot be accepted'],
    ['canary', 'as in `canary/4.1.8`'],
    ['canary/4.1', 'names no release'],
    ['meta_disk', 'Did you mean `meta-disk`?'],
    ['heap/shop.feed', 'No health check has the name'],
    ['everything', 'These warn: meta-disk, '],
  ])('is refused if accept_warnings lists %s', (name, said) => {
    const { diagnostics } = compiled(`accept_warnings: [${name}]`);
    expect(diagnostics.map(({ code, message, hint }) => `${code} ${message} ${hint}`)).toEqual([
      expect.stringContaining(said),
    ]);
  });
});
