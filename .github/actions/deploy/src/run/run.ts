import { machinesOfOthers } from '../conditions/access.ts';
import type { Problem } from '../error.ts';
import type { Plan } from '../plan/plan.ts';
import type { RunReport } from '../report/run-report.ts';
import { oldVariables } from '../repository/old-variables.ts';
import { redactData } from '../safe-text/redact.ts';
import { VERBS } from '../verbs.ts';
import { withLeftForLater } from '../verify/left-for-later.ts';
import { verify } from '../verify/verify.ts';
import { failures } from '../world/step.ts';
import { nodeKey, type World } from '../world/world.ts';
import { apply, rebalance } from './apply.ts';
import { collectLogs, explain, preflight } from './ask-machines.ts';
import { cutShort } from './cancelled.ts';
import { Machines } from './fleet.ts';
import { carriedOut, leave, reported } from './frame.ts';
import { keepRecord, unfinished } from './keep-record.ts';
import { isLed, moreLeave, withLeaving } from './leaving.ts';
import { lock } from './lock.ts';
import { lookAtBackups } from './look-at-backups.ts';
import { runReport } from './make-report.ts';
import { notDeployed } from './not-deployed.ts';
import { asAdopted, isSuperseded, planFrom, unapproved, unsafe } from './planning.ts';
import { type Clients, endClients } from './play-clients.ts';
import { learn, newState, type RunOptions, type RunState } from './run-state.ts';
import { withSettingDrift } from './setting-drift.ts';
import { unlock } from './unlock.ts';
import { unreachedProblems, withoutConsequences } from './unreached-problems.ts';

interface Run {
  readonly options: RunOptions;
  readonly machines: Machines;
  readonly clients: Clients;
  readonly state: RunState;
  readonly report: () => RunReport;
}

/** Runs from the first observation to the report. Problems go into the report; only bugs in this program are thrown. */
export async function run(options: RunOptions): Promise<RunReport> {
  const machines = new Machines(options);
  const clients: Clients = {};
  const state = newState();
  const report = () => redactData(runReport(options, machines, state), options.secrets);
  const fails = (problem: Problem) => learn(state, { problems: [problem] });
  try {
    await carriedOut(options.signal, carryOut({ options, machines, clients, state, report }), cutShort, fails);
    learn(state, await endClients(options, clients, state.problems.length > 0));
    if (!options.signal.aborted) await reported(explain(options, machines, state), fails);
    const record = await keepRecord(options, machines, state, report);
    return { ...report(), ...record };
  } finally {
    clients.probes?.end();
    await leave(machines, options.signal);
  }
}

/** The phases of a run, in order. Ends early if nothing is left to do, or if a problem blocks the run. */
async function carryOut(run: Run): Promise<void> {
  const { options, machines, state } = run;
  const { mode, desired, request, onProgress } = options;
  onProgress({ host: null, service: null, doing: 'observing' });
  const seen = await machines.connect(await oldVariables(options.generated, desired.cluster));
  learn(state, { problems: unreachedProblems(machines.unreached, request.hosts) });
  const { world: observed, notes } = await withLeaving(options, machines, seen);
  learn(state, { before: observed, world: observed, notes });
  if (mode === 'diagnose') return;
  if (mode === 'logs') return learn(state, { logs: await collectLogs(options, machines) });
  if (mode === 'unlock') return learn(state, await unlock(options, machines, observed));
  if (VERBS[mode].watchesDrift && isLocked(observed))
    return void Object.assign(state, { ended: 'locked', problems: [] });
  const world = await withSettingDrift(options, machines, observed);
  learn(state, { before: world, world });
  if (VERBS[mode].kind !== 'observe') {
    if (!(await deploy(run, world))) return;
  } else {
    learn(state, { problems: machinesOfOthers(desired.cluster, world) });
    if (!isLocked(world)) learn(state, notDeployed(desired.cluster, world, request, state.problems));
    if (isLed(world)) learn(state, { thin_tables: await machines.live.thinTables(world) });
  }
  const found = verified(options, state);
  if (VERBS[mode].kind === 'change') return learn(state, { findings: found });
  const { advice, findings } = await lookAtBackups(options, machines);
  learn(state, { advice, findings: [...found, ...findings] });
}

/** Plans, and does what the plan says. Returns whether the cluster is to be verified after that. */
async function deploy(run: Run, world: World): Promise<boolean> {
  const { options, machines, state } = run;
  const { mode, dryRun } = options;
  const before = asAdopted(options, world);
  const plan = await planFrom(options, before);
  learn(state, { before, world: before, plan });
  const mayAct = VERBS[mode].kind === 'change' && !dryRun;
  const acts = mayAct && (plan.waves.length > 0 || plan.draining || plan.waits);
  const isRefused = mayAct && plan.problems.length + plan.waiting.length > 0;
  // Main has a newer commit. Its own run reports that commit's problems.
  if ((acts || isRefused) && isSuperseded(options, plan)) {
    state.ended = 'superseded';
    return false;
  }
  learn(state, { waiting: plan.waiting, problems: withoutConsequences(plan.problems, state.problems) });
  if (!mayAct) return VERBS[mode].watchesDrift === true && !dryRun;
  if (acts && plan.problems.length === 0) {
    learn(state, { problems: await act(run, before, plan) });
    if (!isLed(world) && (await moreLeave(options, state.world))) {
      await machines.releaseAll();
      state.problems = [];
      await carryOut(run);
      return false;
    }
  }
  const hasFailed = (acts && state.problems.length > 0) || failures(state.waiting).length > 0;
  if (hasFailed && state.records.length === 0) return false;
  // A repair of one node does not check whether the rest of the cluster is as declared.
  return state.plan?.problems.length === 0 && VERBS[mode].isOneTask !== true;
}

/** Proves, locks and applies the plan. Returns why it did not begin; [] if it did. */
async function act({ options, machines, clients, state, report }: Run, before: World, first: Plan) {
  const refusal = unapproved(options, first) ?? unsafe(options, before, first);
  if (refusal !== null) return [refusal];
  const { problems, notes } = await preflight(options, machines, before, first);
  learn(state, { notes });
  if (problems.length > 0) return problems;
  // Another run may have changed the cluster before this one had the lock, so plan and prove again.
  const world = asAdopted(options, await lock(options, machines, before, first));
  learn(state, { before: world, world });
  const plan = await planFrom(options, world);
  learn(state, { plan, waiting: plan.waiting });
  if (plan.problems.length > 0) return plan.problems;
  const danger = plan.digest === first.digest ? null : unsafe(options, world, plan);
  if (danger !== null) return [danger];
  await options.begins?.(unfinished(report(), options, world));
  const done = await apply(options, machines, clients, world, plan);
  learn(state, done);
  if (done.problems.length > 0 && !options.signal.aborted) learn(state, await rebalance(options, machines, done.world));
  return [];
}

const isLocked = (world: World): boolean =>
  Object.values(world.hosts).some(answer => answer.known && answer.value.lock !== null);

function verified({ desired, mode }: RunOptions, { before, world, records, waiting, problems, plan }: RunState) {
  if (before === null || world === null) return [];
  // Nodes that no step of this run named must be unchanged.
  const named = records.flatMap(({ step: { host, service } }) =>
    host === null || service === null ? [] : [nodeKey(host, service)],
  );
  const steps = VERBS[mode].kind === 'observe' ? (plan?.waves.flatMap(wave => wave.steps) ?? []) : [];
  const found = withLeftForLater(verify(desired.cluster, before, world, new Set(named)), [...waiting, ...steps]);
  // If the leader cannot be asked, the problems say so already.
  return problems.length === 0 ? found : found.filter(({ kind }) => kind !== 'unknown');
}
