import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { Problem } from '../error.ts';
import type { Plan } from '../plan/plan.ts';
import type { Intent } from '../verbs.ts';
import type { RunRequest } from '../world/situation.ts';
import type { World } from '../world/world.ts';
import { exploreStates } from './explore.ts';
import { invariantViolations } from './invariants.ts';

/** Only these intents promise to keep the cluster up. `stop`, for example, takes nodes down on purpose. */
const PROVED_INTENTS: ReadonlySet<Intent> = new Set(['converge', 'restart', 'register', 'drop', 'reboot']);

/** With more nodes, trying each fault at each point would take too long for a deploy. */
const MOST_NODES = 24;
const MOST_STATES = 3000;

export interface Proof {
  /** How much was checked, for the log; null if the intent promises nothing. */
  readonly extent: string | null;
  readonly problem: Problem | null;
}

/** Checks a plan before it runs, with rules that are independent of the planner. `problem` is null if it is safe. */
export function provePlan(
  desired: ClusterJson,
  world: World,
  request: RunRequest,
  { waves }: Pick<Plan, 'waves'>,
): Proof {
  if (!PROVED_INTENTS.has(request.intent)) return { extent: null, problem: null };
  const nodes = desired.hosts.reduce((sum, host) => sum + host.be.length + Number(host.fe !== null), 0);
  if (nodes > MOST_NODES) {
    const extent = `no step can cost data; ${nodes} nodes are too many to try each failure between the steps`;
    return { extent, problem: checkWithoutFaults(desired, waves) };
  }
  const { states, exhaustive, story } = exploreStates(desired, world, request, {
    faults: 1,
    limit: MOST_STATES,
    safetyOnly: true,
  });
  const extent = `no single failure can cost data${exhaustive ? '' : ` (the first ${states} cases were tried)`}`;
  return { extent, problem: story === null ? null : unsafePlan(story) };
}

/** Checks only the plan itself, without faults. */
function checkWithoutFaults(desired: ClusterJson, waves: Plan['waves']): Problem | null {
  for (const { title, steps, meets } of waves) {
    const [wrong] = invariantViolations(desired, { world: meets, away: {} }, steps);
    if (wrong !== undefined) return unsafePlan([title, wrong]);
  }
  return null;
}

const unsafePlan = (story: readonly string[]): Problem => ({
  code: 'E_PLAN_UNSAFE',
  host: null,
  step: 'prove',
  message: `The plan was not run, because it is unsafe: ${story.at(-1)}.`,
  hint: 'This is a bug in this tool: report it with these lines. No machine was changed.',
  detail: story.map((line, at) => `${at + 1}. ${line}`),
});
