import { beforeEach, describe, expect, it, vi } from 'vitest';
import { knownValue, NOT_READ, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { wronglyResumedLoads } from '#deploy/planner/prove/load-invariants.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import { loadsRule, WAIT_FOR_LOADS } from '#deploy/planner/rules/loads/loads.ts';
import { machineStep } from '#deploy/planner/rules/step-builders.ts';
import { loadReporterOf, unpausedLoadNotes } from '#deploy/planner/verify/loads.ts';
import { worldAfterHeartbeats, worldAfterWait } from '#deploy/planner/world/cluster-model.ts';
import {
  buildView,
  FULL_DEPLOY,
  initialRunProgress,
  type RunRequest,
} from '#deploy/planner/world/cluster-view.ts';
import {
  canListLoads,
  LOAD_KINDS,
  type LoadJob,
  withLoadListings,
} from '#deploy/planner/world/loads/load-jobs.ts';
import { loadRecordOf, loadRecordText } from '#deploy/planner/world/loads/load-record.ts';
import {
  type Operation,
  recordOperationInRunProgress,
  worldAfterOperation,
} from '#deploy/planner/world/operation.ts';
import type { PlannerDecision, Step } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { LOAD_LISTINGS } from '#deploy/remote/starrocks/loads/read-load-jobs.ts';
import { parseRoutineLoad } from '#deploy/remote/starrocks/loads/routine-load-rows.ts';
import { converge } from '#deploy/run/converge.ts';
import {
  cluster,
  deployed,
  rowsOf,
  story,
  withFrontends,
  withMachine,
  withoutFrontend,
} from '../planner/plan/worlds.ts';
import { ModelFleet } from './model-fleet.ts';

const three = cluster([{}, {}, {}]);
const whole = deployed(three);
const [LEADER, LAST] = ['10.0.0.1', '10.0.0.3'];
const RESUME = 'RESUME ROUTINE LOAD FOR `shop`.`feed`;';
const ONE_BE = { hosts: new Set([LAST]), service: 'starrocks-be' } as const;
const BACKUP = { intent: 'loads', databasesToPause: ['shop'] } as const;
const ROW = {
  ID: '7',
  DB_NAME: 'shop',
  NAME: 'feed',
  TABLE_NAME: 'orders',
  PROGRESS: '1',
  CUSTOM_PROPERTIES: '{"group.id":"g"}',
};

const feed = (state: LoadJob['state'], row = {}): LoadJob => ({
  ...parseRoutineLoad({ ...ROW, ...row }),
  state,
});

let desired: ClusterJson;
let world: World;
/** The job's state now, and after each further wait; null if the listing fails. The last one stays. */
let states: (LoadJob | null)[];
let afterResume: LoadJob[];
let sent: string[];
let areDisksFull: boolean;

beforeEach(() => {
  [desired, world, sent, areDisksFull] = [three, whole, [], false];
  [states, afterResume] = [[feed('running')], [feed('running', { PROGRESS: '2' })]];
});

function listed(seen: World): World {
  const [job] = states;
  const listing = (kind: string) =>
    job ? knownValue(job.kind === kind ? [job] : []) : unknownWithReason('no answer');
  return withLoadListings(
    seen,
    Object.fromEntries(
      LOAD_KINDS.map(kind => [kind, canListLoads(seen) ? listing(kind) : NOT_READ]),
    ),
  );
}

function newlyObserved(): World {
  const { loads: _, ...seen } = world;
  return listed(seen);
}

function apply(operation: Operation): void {
  if (operation.kind === 'sql' && 'jobs' in operation.statement) {
    sent.push(operation.statement.kind);
    states = operation.statement.kind === 'pauseLoads' ? [feed('by-hand')] : [...afterResume];
  } else if (operation.kind !== 'writeLoads' || !areDisksFull)
    world = worldAfterHeartbeats(desired, worldAfterOperation(operation, desired, world));
}

interface Script {
  readonly afterStep?: (step: Step) => unknown;
  readonly killedAfter?: Step['action'];
  /** Stands in for the decision of the other rules. The run ends before it. */
  readonly next?: PlannerDecision;
}

/** Plays a new run, which knows of earlier ones only through the machines. */
function run(asked: Partial<RunRequest> = {}, { afterStep, killedAfter, next }: Script = {}) {
  const [request, before] = [{ ...FULL_DEPLOY, ...asked }, newlyObserved()];
  const progress = initialRunProgress(before);
  const steps: Step[] = [];
  for (world = before; !steps.some(({ action }) => action === killedAfter); world = listed(world)) {
    const v = buildView({ desired, world, request, progress });
    const decision = next === undefined ? decideNext(v) : loadsRule(v, next);
    if (decision === WAIT_FOR_LOADS && states.length === 1)
      progress.abandoned_waits_and_tools = [decision.reason];
    else if (decision === WAIT_FOR_LOADS) states.shift();
    else if (decision?.kind === 'wait') world = worldAfterWait(desired, world);
    else if (decision?.kind !== 'wave') break;
    for (const step of decision.kind === 'wave' ? decision.steps : []) {
      expect(steps.push(step)).toBeLessThan(50);
      for (const operation of step.operations) {
        recordOperationInRunProgress(progress, operation, world);
        apply(operation);
      }
      afterStep?.(step);
    }
  }
  return loadReporterOf(request.intent)({ desired, before, after: world, steps });
}

function afterKilledRun(...found: typeof states) {
  run({ intent: 'restart' }, { killedAfter: 'restart' });
  states = found;
  return run();
}

/** Restarts all nodes. The job has this state after the first BE, and the new leader does not know why. */
const restartWith = (halted: LoadJob, atEnd = feed('unknown-reason')) =>
  run(
    { intent: 'restart' },
    {
      afterStep({ action, host, service }) {
        if (action === 'restart' && host === LEADER)
          states = [service === 'starrocks-fe' ? atEnd : halted];
      },
    },
  );

describe('a routine load that ran before a run', () => {
  it('is resumed after an outage, and only by one run', () => {
    expect(afterKilledRun(feed('outage')).problems).toEqual([]);
    states = [feed('outage')];
    run();
    expect(sent).toEqual(['resumeLoads']);
  });

  it.each(['by-hand', 'failed', 'ended'] as const)('is left alone in the state %s', state => {
    expect([afterKilledRun(feed(state)).problems, sent]).toEqual([[], []]);
  });

  it('is not taken for a later job of its name', () => {
    expect([afterKilledRun(feed('outage', { ID: '8' })).problems, sent]).toEqual([[], []]);
  });

  it('is only named, and once, if the reason of its pause was lost while a BE was stopped', () => {
    run({ intent: 'stop', ...ONE_BE });
    states = [feed('unknown-reason')];
    expect(run({ intent: 'start' })).toMatchSnapshot({
      problems: [{ code: 'E_LOADS' }],
      statements: [RESUME],
    });
    expect([run().problems, sent]).toEqual([[], []]);
  });

  it('is never resumed if cluster.yaml accepts it as paused', () => {
    desired = { ...three, accept_warnings: ['routine-load-paused/shop.feed'] };
    expect(afterKilledRun(feed('outage'))).toMatchSnapshot({ problems: [], statements: [RESUME] });
    run(BACKUP);
    expect(sent).toEqual([]);
  });

  it.each([
    ['outage', '1', ['resumeLoads'], []],
    ['outage', '5', [], [RESUME]],
    ['by-hand', '1', [], []],
    ['running', '1', [], [RESUME]],
  ] as const)(
    'in the state %s before the leader restarts, and at offset %s after it, gets %j',
    (state, PROGRESS, wanted, printed) => {
      expect([
        restartWith(feed(state), feed('unknown-reason', { PROGRESS })).statements,
        sent,
      ]).toEqual([printed, wanted]);
    },
  );

  it('is resumed although no machine can save the record', () => {
    areDisksFull = true;
    expect([restartWith(feed('outage')).problems, sent]).toEqual([[], ['resumeLoads']]);
  });

  it('is resumed if a new leader pauses it only when it schedules it', () => {
    afterKilledRun(feed('starting'), feed('outage'));
    expect(sent).toEqual(['resumeLoads']);
  });

  it('fails the run if its first task pauses it again and again', () => {
    afterResume = [feed('running'), { ...feed('outage'), reason: 'Tablet lost replicas' }];
    expect(afterKilledRun(feed('outage'))).toMatchSnapshot({
      problems: [{ code: 'E_LOADS' }],
      statements: [RESUME],
    });
    expect(sent).toHaveLength(3);
  });

  it('fails a run that cannot list it, and stays on record', () => {
    expect(afterKilledRun(null)).toMatchSnapshot({ problems: [{ code: 'E_LOADS' }] });
    states = [feed('outage')];
    run();
    expect(sent).toEqual(['resumeLoads']);
  });

  it('stays on record for as long as a BE is down, which is no work', () => {
    run({ intent: 'stop', ...ONE_BE });
    expect(story(desired, newlyObserved(), { ...FULL_DEPLOY, intent: 'loads' })).toEqual([]);
    expect(loadRecordOf(world).jobs).toMatchObject([{ name: 'shop.feed' }]);
  });
});

it('a job that was halted before a run stays halted', () => {
  states = [feed('outage')];
  expect([afterKilledRun(feed('outage')).problems, sent]).toEqual([[], []]);
});

describe('after `stop`', () => {
  it('`start` plans to resume the job, and does so although the reason is lost', () => {
    run({ intent: 'stop' });
    states = [feed('unknown-reason')];
    const plan = story(desired, newlyObserved(), { ...FULL_DEPLOY, intent: 'start' });
    expect(plan.slice(-2)).toEqual([['resume routine loads'], ['check the recorded loads']]);
    expect([run({ intent: 'start' }).problems, sent]).toEqual([[], ['resumeLoads']]);
  });

  it('a start of the FEs alone warns of the routine loads, even without a record', () => {
    areDisksFull = true;
    run({ intent: 'stop' });
    expect(run({ intent: 'start', service: 'starrocks-fe' }).notes).toEqual([
      expect.stringContaining('could not list'),
    ]);
  });

  it('the job is only named if the FEs have run without BEs in between', () => {
    run({ intent: 'stop' });
    run({ intent: 'start', service: 'starrocks-fe' });
    run({ intent: 'stop' });
    states = [feed('unknown-reason')];
    expect([run({ intent: 'start' }).statements, sent]).toEqual([[RESUME], []]);
  });

  it.each([
    ['outage', ['resumeLoads']],
    ['unknown-reason', []],
  ] as const)('without a record, `start` finds the state %s, and sends %j', (state, wanted) => {
    areDisksFull = true;
    run({ intent: 'stop' });
    states = [feed(state)];
    run({ intent: 'start' });
    expect(sent).toEqual(wanted);
  });

  it.each([
    ['has recorded the loads', () => undefined],
    ['could not record them', () => (areDisksFull = true)],
    ['could not list them', () => (states = [null])],
  ])('the report says that it %s', (_, arrange) => {
    arrange();
    expect(run({ intent: 'stop' }).notes).toMatchSnapshot();
  });
});

it.each([
  ['pipe', { STATE: 'ERROR' }],
  ['materialized view', { INACTIVE_REASON: 'reload failed: catalog hive does not answer' }],
] as const)('a %s that fails during a run is named, and not resumed', (kind, row) => {
  const names = {
    DATABASE_NAME: 'shop',
    TABLE_SCHEMA: 'shop',
    PIPE_NAME: 'other',
    TABLE_NAME: 'other',
  };
  const failed = LOAD_LISTINGS[kind].parse({ ...names, ...row });
  states = [{ ...failed, state: 'running' }];
  expect(restartWith(failed, failed)).toMatchSnapshot({
    problems: [{ code: 'E_LOADS' }],
    names: ['shop.other'],
  });
  expect([restartWith(failed, failed).problems, sent]).toEqual([[], []]);
});

describe('the pause of a backup', () => {
  it.each(['by-hand', 'unknown-reason'] as const)(
    'is ended by the next run, which finds the state %s',
    state => {
      run(BACKUP);
      states = [feed(state)];
      run();
      expect(sent).toEqual(['pauseLoads', 'resumeLoads']);
    },
  );

  it("is not taken for a person's later pause", () => {
    run(BACKUP);
    states = [feed('by-hand', { PROGRESS: '5' })];
    expect([run().problems, sent]).toEqual([[], ['pauseLoads']]);
  });

  it('is only named if the backup was killed before it saw the pause', () => {
    run(BACKUP, { killedAfter: 'watch' });
    states = [feed('by-hand')];
    expect([run().statements, sent]).toEqual([[RESUME], []]);
  });

  it('spares other databases, and does not begin without a record', () => {
    run({ ...BACKUP, databasesToPause: ['hr'] });
    areDisksFull = true;
    run(BACKUP);
    expect([unpausedLoadNotes(world, ['shop']).length, sent]).toEqual([1, []]);
  });
});

describe('a recovery', () => {
  const end = () => run({ intent: 'recover' }, { next: { kind: 'done' } });

  function raise(table: string): void {
    const partitions = [
      { database: 'shop', table, id: '1', fe_version: 1, be_version: 2, state: 'whole' } as const,
    ];
    const step = machineStep(null, 'raise', '', [
      { kind: 'sql', statement: { kind: 'raiseVersions', partitions } },
    ]);
    run({ intent: 'recover' }, { next: { kind: 'wave', title: '', steps: [step] } });
  }

  it.each([
    ['orders', 'KAFKA', []],
    ['orders', 'PULSAR', [RESUME]],
    ['items', 'KAFKA', [RESUME]],
  ])(
    'whose earlier run has brought back writes of %s prints for a job from %s %j',
    (table, DATA_SOURCE_TYPE, statements) => {
      states = [feed('unknown-reason', { DATA_SOURCE_TYPE })];
      raise(table);
      expect(end()).toMatchSnapshot({ statements });
      expect(sent).toEqual([]);
    },
  );

  it('pauses a running job whose offsets are behind its rows, and says so if it runs all the same', () => {
    raise('items');
    expect(sent).toEqual([]);
    raise('orders');
    expect(sent).toEqual(['pauseLoads']);
    states = [feed('running')];
    expect(end().notes).toEqual([expect.stringContaining('could not pause it')]);
  });

  it('says what it cannot see, and nothing if all loads run', () => {
    expect(end().notes).toEqual([]);
    [states, desired] = [[null], { ...three, user: 'deployer' }];
    expect(end().notes).toMatchSnapshot();
  });

  it('keeps the next deploy from resuming the jobs of an earlier record', () => {
    run({ intent: 'stop' }, { killedAfter: 'watch' });
    raise('items');
    states = [feed('unknown-reason')];
    run();
    expect(sent).toEqual([]);
  });
});

describe('the record', () => {
  const job = { kind: 'routine load', id: '7', name: 'shop.feed' } as const;
  const cluster_id = rowsOf(whole).frontends[0]?.cluster_id ?? '';
  const base = { format: 2, cluster_id, revision: 2, jobs: [job], raised_tables: [] } as const;

  function store(host: string, change: object): void {
    const load_record = JSON.stringify({ ...base, ...change });
    world = withMachine(world, host, one => ({
      ...one,
      fe: { ...one.fe, state: { ...one.fe.state, load_record } },
    }));
  }

  it.each([{ revision: 1 }, { cluster_id: 'other' }, { format: 3 }, { jobs: [null] }])(
    'ignores a copy with %j',
    change => {
      store(LEADER, { revision: 9, jobs: [], ...change });
      store(LAST, {});
      expect(loadRecordOf(world).jobs).toEqual([job]);
    },
  );

  it('ignores the copy of a machine that returns after a recovery, also once its FE has joined again', () => {
    run({ intent: 'stop' }, { killedAfter: 'watch' });
    for (const host of [LEADER, '10.0.0.2']) store(host, { revision: 0, jobs: [] });
    const rejoined = withFrontends(world, host => host === LAST, {
      name: `${LAST}_9010_1798671872370`,
    });
    expect(
      [world, withoutFrontend(world, LAST), rejoined].map(one => loadRecordOf(one).jobs.length),
    ).toEqual([1, 0, 0]);
  });

  it.each([
    ['`stop`', {}, 'unknown-reason', ['resumeLoads']],
    ['a backup', { paused_at: '1' }, 'by-hand', ['resumeLoads']],
    ['another run', {}, 'outage', ['resumeLoads']],
    ['another run', {}, 'unknown-reason', []],
  ] as const)(
    'of format 1 from %s, with %j and the state %s, leads to %j',
    (origin, more, state, wanted) => {
      states = [feed('by-hand')];
      if (origin === '`stop`') run({ intent: 'stop' });
      store(LAST, { format: 1, jobs: [{ ...job, ...more }] });
      states = [feed(state)];
      run({ intent: 'start' });
      expect([sent, loadRecordOf(world).jobs]).toEqual([wanted, []]);
    },
  );

  it('is one line whatever its jobs are called', () => {
    expect(loadRecordText({ ...base, jobs: [{ ...job, name: 'a\u2028joining\n' }] })).toMatch(
      /^[ -~]+$/,
    );
  });
});

it('a plan with loads passes its proof, and needs no other approval than without them', () => {
  const request: RunRequest = { ...FULL_DEPLOY, intent: 'restart', ...ONE_BE };
  const plan = makePlan(three, listed(whole), request);
  expect(plan.waves.map(({ steps }) => steps[0]?.action)).toEqual(['watch', 'restart', 'unwatch']);
  expect(provePlan(three, listed(whole), request, plan).problem).toBeNull();
  expect(plan.digest).toBe(makePlan(three, whole, request).digest);
});

it.each(['by-hand', 'unknown-reason', 'failed'] as const)(
  'the proof objects to resuming a job in the state %s',
  state => {
    states = [feed(state)];
    const resume: Operation = {
      kind: 'sql',
      statement: { kind: 'resumeLoads', jobs: [feed(state)] },
    };
    expect(wronglyResumedLoads(three, listed(whole), [resume])).toHaveLength(1);
  },
);

it('a run lists the jobs again before it resumes one, and sees a pause that came after the plan', async () => {
  run({ intent: 'stop' }, { killedAfter: 'watch' });
  states = [feed('outage')];
  const fleet = new ModelFleet(three, newlyObserved());
  fleet.withLoads = async seen => listed(seen);
  states = [feed('by-hand')];
  const policy = { approved: null, onProgress: vi.fn(), signal: new AbortController().signal };
  const { records } = await converge(three, fleet, fleet.world, FULL_DEPLOY, policy);
  expect(records.map(({ title }) => title)).toEqual(['check the recorded loads']);
});
