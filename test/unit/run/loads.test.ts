import { beforeEach, describe, expect, it } from 'vitest';
import { type KnownOrUnknown, knownValue, NOT_READ, unknownWithReason } from '#compiler/contract/known-or-unknown.ts';
import { DeployError } from '#deploy/base/error.ts';
import { type LoadJob, type LoadRecord, loadRecordText, newestLoadRecord } from '#deploy/planner/world/load-jobs.ts';
import type { Step } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { parseRoutineLoad } from '#deploy/remote/starrocks/routine-load-rows.ts';
import { type LoadContext, LoadKeeper } from '#deploy/run/loads/load-keeper.ts';
import { LoadLedger } from '#deploy/run/loads/load-ledger.ts';
import { RecoveredLoads } from '#deploy/run/loads/recovered-loads.ts';
import { cluster, deployed, machineOf, rowsOf } from '../planner/plan/worlds.ts';

const desired = cluster([{}]);
const HOST = desired.hosts[0]?.address ?? '';
const whole = deployed(desired);
const RESUME = 'RESUME ROUTINE LOAD FOR `shop`.`feed`';
const PAUSE = 'PAUSE ROUTINE LOAD FOR `shop`.`feed`';

const feed = (state: LoadJob['state'], row = {}): LoadJob => ({
  ...parseRoutineLoad({
    ID: '7',
    DB_NAME: 'shop',
    NAME: 'feed',
    TABLE_NAME: 'orders',
    PROGRESS: '1',
    CUSTOM_PROPERTIES: '{"group.id":"g"}',
    ...row,
  }),
  state,
});

/** The answers to the next listings of routine loads. The last one stays. */
let listings: (LoadJob | KnownOrUnknown<never>)[];
let others: LoadJob[];
let afterResume: LoadJob[];
let sent: string[];
/** The record on the machine; null if its disk is full. */
let file: string | null;

beforeEach(() => {
  [listings, others, afterResume, sent, file] = [[feed('running')], [], [feed('running', { PROGRESS: '2' })], [], ''];
});

const loads: LoadContext['loads'] = {
  async list(_, kind) {
    if (kind !== 'routine load') return knownValue(others.filter(job => job.kind === kind));
    const next = (listings.length > 1 ? listings.shift() : listings[0]) ?? NOT_READ;
    return 'known' in next ? next : knownValue([next]);
  },
  async send(_, statement) {
    sent.push(statement);
    listings = statement === PAUSE ? [feed('by-hand')] : [...afterResume];
    return knownValue([]);
  },
};

/** A new run, which knows of earlier ones only through the file. */
function newRun(intent: LoadContext['intent'] = 'converge'): LoadContext {
  const machine = machineOf(whole, HOST);
  const fe = { ...machine.fe, state: { ...machine.fe.state, load_record: file ?? '' } };
  const writeLoads = async (text: string): Promise<void> => {
    if (file === null) throw new DeployError({ code: 'E_LOADS', message: 'The disk is full.', hint: '' });
    file = text;
  };
  const machines = { lockedHosts: new Set([HOST]), open: async () => ({ writeLoads }) };
  const ledger = new LoadLedger(desired.hosts, machines, {
    ...whole,
    hosts: { [HOST]: knownValue({ ...machine, fe }) },
  });
  return {
    ledger,
    loads,
    intent,
    onProgress: () => undefined,
    signal: new AbortController().signal,
    pace: { pollMs: 0, limitMs: 2000 },
  };
}

const keeper = (before: World = whole) => new LoadKeeper(newRun(), before);
const drain = (host = HOST): Step[] => [
  { action: 'drain', host, service: null, reason: '', operations: [], gates: [], outage: null },
];

/** A run begins a step and is killed. The next run finds these listings. */
async function afterKilledRun(...found: typeof listings) {
  await keeper().beforeSteps(drain(), whole);
  listings = found;
  return keeper().finish(whole);
}

describe('a routine load that ran before a run', () => {
  it.each(['outage', 'forgotten'] as const)('is resumed from the state %s, and only by one run', async state => {
    expect((await afterKilledRun(feed(state))).problems).toEqual([]);
    listings = [feed(state)];
    await keeper().finish(whole);
    expect(sent).toEqual([RESUME]);
  });

  it.each(['by-hand', 'failed', 'ended'] as const)('is left alone in the state %s', async state => {
    expect([(await afterKilledRun(feed(state))).problems, sent]).toEqual([[], []]);
  });

  it('is not taken for a later job of its name', async () => {
    await afterKilledRun(feed('forgotten', { ID: '8' }));
    expect(sent).toEqual([]);
  });

  it('stays paused if a person pauses it between two steps, although the next leader forgets that', async () => {
    listings = [feed('running'), feed('by-hand'), feed('forgotten')];
    const run = keeper();
    for (const host of ['a', 'b']) await run.beforeSteps(drain(host), whole);
    await run.finish(whole);
    expect(sent).toEqual([]);
  });

  it('is resumed if a new leader pauses it only when it schedules it', async () => {
    await afterKilledRun(feed('starting'), feed('outage'));
    expect(sent).toEqual([RESUME]);
  });

  it('fails the run if its first task pauses it again and again', async () => {
    afterResume = [feed('running'), { ...feed('outage'), reason: 'Tablet lost replicas' }];
    expect(await afterKilledRun(feed('outage'))).toMatchSnapshot({
      problems: [{ code: 'E_LOADS' }],
      statements: [`${RESUME};`],
    });
    expect(sent).toEqual([RESUME, RESUME, RESUME]);
  });

  it.each([NOT_READ, unknownWithReason('no answer')])(
    'fails a run that cannot list it, and stays on record: $reason',
    async unread => {
      expect(await afterKilledRun(unread)).toMatchSnapshot({ problems: [{ code: 'E_LOADS' }] });
      listings = [feed('forgotten')];
      await keeper().finish(whole);
      expect(sent).toEqual([RESUME]);
    },
  );

  it('stays on record for as long as a BE is down', async () => {
    const rows = rowsOf(whole);
    await keeper().beforeSteps(drain(), whole);
    await keeper().finish({
      ...whole,
      cluster: knownValue({ ...rows, backends: rows.backends.map(row => ({ ...row, alive: false })) }),
    });
    expect(newRun().ledger.record.jobs).toMatchObject([{ name: 'shop.feed' }]);
  });
});

it('a job that was halted before a run stays halted', async () => {
  listings = [feed('outage')];
  await afterKilledRun(feed('outage'));
  expect(sent).toEqual([]);
});

it.each([
  ['outage', [RESUME]],
  ['forgotten', []],
] as const)(
  'without a record, a run that starts the leader finds the state %s, and sends %j',
  async (state, wanted) => {
    listings = [feed(state)];
    await keeper({ ...whole, cluster: NOT_READ }).finish(whole);
    expect(sent).toEqual(wanted);
  },
);

it.each(['pipe', 'materialized view'] as const)(
  'a %s that fails during a run is named, and not resumed',
  async kind => {
    const job: LoadJob = {
      kind,
      id: '7',
      name: 'shop.other',
      state: 'running',
      reason: 'why',
      resume_statement: 'ALTER',
    };
    others = [job, { ...job, id: '8', state: 'failed' }];
    const run = keeper();
    await run.beforeSteps(drain(), whole);
    others = others.map(one => ({ ...one, state: 'failed' }));
    expect([await run.finish(whole), sent]).toMatchObject([
      { problems: [{ detail: [`${kind} shop.other: why`] }], statements: ['ALTER;'] },
      [],
    ]);
  },
);

it.each([
  ['has recorded the loads', () => undefined],
  ['could not record them', () => (file = null)],
  ['could not list them', () => (listings = [unknownWithReason('no answer')])],
])('`stop` says that it %s', async (_, arrange) => {
  arrange();
  const run = new LoadKeeper(newRun('stop'), whole);
  await run.beforeSteps(drain(), whole);
  expect(await run.finish(whole)).toMatchSnapshot();
});

describe('the pause of a backup', () => {
  it('is ended by the next run if the backup is killed', async () => {
    await keeper().pause(whole, ['shop']);
    await keeper().finish(whole);
    expect(sent).toEqual([PAUSE, RESUME]);
  });

  it("is not taken for a person's later pause", async () => {
    await keeper().pause(whole, ['shop']);
    listings = [feed('by-hand', { PROGRESS: '5' })];
    await keeper().finish(whole);
    expect(sent).toEqual([PAUSE]);
  });

  it('spares other databases, and does not begin without a record', async () => {
    await keeper().pause(whole, ['hr']);
    file = null;
    expect([(await keeper().pause(whole, ['shop'])).length, sent]).toEqual([1, []]);
  });
});

describe('a recovery', () => {
  const recovery = (user?: string) => new RecoveredLoads(newRun('recover'), user);
  const raise = (table: string): Step[] => {
    const partitions = [{ database: 'shop', table, id: '1', fe_version: 1, be_version: 2, state: 'whole' } as const];
    return drain().map(step => ({
      ...step,
      operations: [{ kind: 'sql', statement: { kind: 'raiseVersions', partitions } }],
    }));
  };

  it.each([
    ['orders', []],
    ['items', [`${RESUME};`]],
  ])('whose earlier run has brought back writes of %s prints %j', async (table, statements) => {
    listings = [feed('forgotten')];
    await recovery().beforeSteps(raise(table), whole);
    expect(await recovery().finish(whole)).toMatchSnapshot({ statements });
    expect(sent).toEqual([]);
  });

  it('pauses a running job whose offsets are behind its rows, and says so if it runs all the same', async () => {
    await recovery().beforeSteps(raise('items'), whole);
    expect(sent).toEqual([]);
    await recovery().beforeSteps(raise('orders'), whole);
    expect(sent).toEqual([PAUSE]);
    listings = [feed('running')];
    expect((await recovery().finish(whole)).notes).toEqual([expect.stringContaining('could not pause it')]);
  });

  it('says what it cannot see, and nothing if all loads run', async () => {
    expect((await recovery().finish(whole)).notes).toEqual([]);
    listings = [unknownWithReason('no answer')];
    expect(await recovery('deployer').finish(whole)).toMatchSnapshot();
  });

  it('keeps the next deploy from resuming the jobs of an earlier record', async () => {
    await keeper().beforeSteps(drain(), whole);
    await recovery().beforeSteps([], whole);
    listings = [feed('forgotten')];
    await keeper().finish(whole);
    expect(sent).toEqual([]);
  });
});

it('the newest record of this cluster counts, and is one line whatever its jobs are called', () => {
  const record: LoadRecord = {
    format: 1,
    cluster_id: '1',
    revision: 2,
    jobs: [{ kind: 'pipe', id: '1', name: 'a\u2028joining\n' }],
    raised_tables: [],
  };
  const texts = [record, { ...record, revision: 1 }, { ...record, revision: 3, cluster_id: '2' }].map(loadRecordText);
  expect(newestLoadRecord([...texts, '{'], '1')).toEqual(record);
  expect(texts[0]).toMatch(/^[ -~]+$/);
});
