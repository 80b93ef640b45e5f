import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { Problem } from '../error.ts';
import { withoutBlockedMachines } from '../rules/held-machines.ts';
import { STOP_WITHOUT_DATA_TITLE } from '../rules/lost-disks.ts';
import { afterWait } from '../world/after-heartbeats.ts';
import { afterOperations } from '../world/operation.ts';
import { allServicesOf } from '../world/place.ts';
import { buildView, initialRunMemory, type RunRequest } from '../world/situation.ts';
import { asFailure, failuresAmong, type PostponedChange, type Step } from '../world/step.ts';
import type { World } from '../world/world.ts';
import { planDigest } from './approval.ts';
import { decideNext } from './next.ts';
import { planBackendRollout } from './rollout.ts';

export interface Wave {
  readonly title: string;
  readonly steps: readonly Step[];
  /** The world at the start of the wave, if all earlier waves succeed. */
  readonly meets: World;
  /** The wave follows a drain, which may take days. This run ends before it, and a later run does it. */
  readonly later?: boolean;
}

/** Everything that a run would do if every operation succeeded. */
export interface Plan {
  readonly waves: readonly Wave[];
  /** Reasons why the plan cannot run, or cannot finish; [] if it can. */
  readonly problems: readonly Problem[];
  /** Changes that are left for a later run, each with the reason and with what would allow it. */
  readonly waiting: readonly PostponedChange[];
  /** Digest of what people approve: the compiled files, and each service's action and new digest. */
  readonly digest: string;
  /** The run waits for a drain, which may take days. */
  readonly draining: boolean;
  /** The run waits for a node or a leader that may recover without help. Even a run without steps waits for it. */
  readonly waits: boolean;
  /** The world after the last wave. */
  readonly end: World;
  /** Hosts that a step touches, in the order of cluster.json. */
  readonly hosts: readonly string[];
}

/** A plan with more waves per machine and service than this never ends: the planner repeats itself. */
const MAX_WAVES_EACH = 8;

/** Returns everything that a run would do from this world; throws if the planner repeats itself. */
export function makePlan(desired: ClusterJson, world: World, request: RunRequest): Plan {
  const { problems, waiting, open, draining, waits, ...unfolded } = withUrgentStop(
    simulateRun(desired, world, request),
  );
  // If every change that needs the uploads is postponed, the uploads are useless.
  const isIdle = waiting.length > 0 && !open && unfolded.waves.every(isPreparation);
  const { waves, end } = isIdle ? { waves: [], end: world } : unfolded;
  const touched = new Set(waves.flatMap(wave => wave.steps.map(step => step.host)));
  // The plan cannot see past a wait that only the live cluster can end, so the run may touch any reachable machine.
  const broken = new Set(failuresAmong(waiting).map(({ host }) => host));
  const may = (address: string) =>
    touched.has(address) || (open && world.hosts[address]?.known === true && !broken.has(address));
  const leaving = world.leaving.map(host => host.address);
  const hosts = [...new Set([...desired.hosts.map(host => host.address), ...leaving])].filter(may);
  return { waves, problems, waiting, digest: planDigest(desired, waves), draining, waits, end, hosts };
}

type SimulatedRun = Omit<Plan, 'digest' | 'hosts'> & { readonly open: boolean };

/** Turns refusals into failures at the end of the run if the plan stops a BE without data: that stop must happen. */
const withUrgentStop = (plan: SimulatedRun): SimulatedRun =>
  plan.waves.some(({ title }) => title === STOP_WITHOUT_DATA_TITLE)
    ? { ...plan, problems: [], waiting: [...plan.waiting, ...plan.problems.map(asFailure)] }
    : plan;

const isPreparation = ({ steps }: Wave): boolean => steps.every(({ action }) => action === 'prepare');

/** Returns the waves and the world after them. `open`: they end at a wait that only the live cluster can end. */
export function simulateRun(desired: ClusterJson, world: World, request: RunRequest): SimulatedRun {
  const waves: Wave[] = [];
  const memory = initialRunMemory(world);
  let problems: readonly Problem[] = [];
  let waiting: readonly PostponedChange[] = [];
  let open = false;
  let draining = false;
  let waits = false;
  let at = world;
  const hosts = [...desired.hosts, ...world.leaving];
  const limit = MAX_WAVES_EACH * (hosts.length + hosts.flatMap(allServicesOf).length);
  for (;;) {
    const v = buildView({ desired, world: at, request, memory });
    const decision = decideNext(v);
    if (decision.kind === 'done') {
      waiting = decision.waiting ?? [];
      break;
    }
    if (decision.kind === 'blocked') {
      problems = decision.problems;
      break;
    }
    if (decision.kind === 'wait') {
      if (decision.days === true) draining = true;
      else waits = true;
      const settled = afterWait(desired, at);
      // If the model cannot end this wait by itself, the plan ends here and the live run waits.
      open = JSON.stringify(settled) === JSON.stringify(at);
      if (open) {
        waiting = decision.waiting ?? [];
        break;
      }
      at = settled;
      continue;
    }
    // The run waits for a drain only after its optional waves, so those are not left to a later run.
    const later = draining && decision.optional !== true;
    const all = planBackendRollout(withoutBlockedMachines(v), decision);
    for (const { title, steps, meets } of all?.waves ?? [{ ...decision, meets: at }])
      waves.push({ title, steps, meets, ...(later ? { later } : {}) });
    draining ||= decision.steps.some(step => step.action === 'drain');
    if (waves.length > limit) throw new Error(`the plan does not end: ${decision.title}`);
    const operations = decision.steps.flatMap(step => step.operations);
    at = all?.end ?? afterOperations(operations, desired, at, memory);
  }
  return { waves, problems, waiting, open, draining, waits, end: at };
}
