import { hostPort, isHostNameRatherThanIp } from '#compiler/contract/address.ts';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import type { Problem } from '../base/error.ts';
import { HAS_ROOT_RIGHTS, NOT_IN_OTHER_CLUSTER } from '../planner/conditions/access.ts';
import { MACHINE_CONDITIONS } from '../planner/conditions/all-conditions.ts';
import {
  blockingConditionProblems,
  type CheckLevel,
  type ConditionFix,
  type ConditionResult,
  type DeployTaskOnMachine,
  evaluateCondition,
  formatFixAdvice,
  type MachineCheckInput,
} from '../planner/conditions/condition.ts';
import { lacksNodeImage } from '../planner/conditions/docker.ts';
import { withBridgesOfPeers } from '../planner/conditions/docker-bridges.ts';
import { type RouteTarget, targetsOfProxiesAndMonitoring } from '../planner/conditions/network.ts';
import { privateFoldersOf } from '../planner/conditions/open-folders.ts';
import { routesFrom } from '../planner/conditions/routes.ts';
import type { ParallelStepWave } from '../planner/plan/plan.ts';
import type { Fleet } from '../planner/world/cluster-view.ts';
import { examinedFoldersOf } from '../planner/world/disks/written-folders.ts';
import type { ObservedMachine } from '../planner/world/machines/observed-machine.ts';
import { hasNoNodes } from '../planner/world/nodes/placement.ts';
import { RESTART_ACTIONS, type StepAction } from '../planner/world/step.ts';
import { reachedMachines, type World } from '../planner/world/world.ts';
import type { ProbeAnswer, ProbeQuestion } from '../remote/machine/observation/probe.ts';

/** The result of one check on one machine. */
export interface MachineCheck {
  readonly host: string;
  readonly check: string;
  readonly level: CheckLevel;
  readonly seen: string;
  readonly fix: CheckFix;
}

/** A screen shows the two parts on lines of their own, because zsh and cmd take a pasted comment for arguments. */
export type CheckFix = Pick<ConditionFix, 'todo' | 'command'>;

export const NO_FIX: CheckFix = { todo: '', command: '' };

/** A fix of one line that every output repeats as it is: a command, or the hint of an error. */
export const lineFix = (command: string): CheckFix => ({ todo: '', command });

export const adviceFix = (todo: string): CheckFix => ({ todo, command: '' });

/** Returns one question for each of these ports, although several services of a machine may need it. */
export const routeQuestions = (targets: readonly RouteTarget[]): ProbeQuestion[] => {
  const byTarget = new Map(
    targets.map(target => [hostPort(target.toAddress, target.port), target]),
  );
  return [...byTarget.values()].map(({ toAddress, port }) => ({
    kind: 'tcp',
    address: toAddress,
    port,
  }));
};

/** Returns the host names that a machine's probe should resolve; {} if the cluster uses only IP addresses. */
const hostNamesToResolve = ({
  hosts,
}: Fleet['desired']): { readonly hostNames?: readonly string[] } => {
  const hostNames = hosts.map(({ address }) => address).filter(isHostNameRatherThanIp);
  return hostNames.length === 0 ? {} : { hostNames };
};

const foldersToExamine = (host: CompiledHost) => ({
  deployFolder: host.deploy_dir,
  nodeFolders: examinedFoldersOf(host).slice(1),
});

/** Returns the probe requests that collect the extra facts that `runMachineChecks` needs about one machine. */
export const probesForMachineChecks = (host: CompiledHost, fleet: Fleet): ProbeQuestion[] => [
  {
    kind: 'machine',
    address: host.address,
    ...foldersToExamine(host),
    filledFolders: privateFoldersOf(host).map(({ path }) => path),
    ...hostNamesToResolve(fleet.desired),
  },
  ...routeQuestions([
    ...routesFrom(fleet, host, 'nodes'),
    ...targetsOfProxiesAndMonitoring(fleet, host),
  ]),
];

/** A check as `doctor --json` prints it. `mend` is the command, then the advice as a `#` comment; '' without a fix. */
export const checkAsJson = ({
  host,
  check,
  level,
  seen,
  fix: { todo, command },
}: MachineCheck) => ({
  host,
  check,
  level,
  seen,
  mend: [command, todo && `# ${todo}`].filter(Boolean).join('   '),
});

/** Checks one machine against every requirement in `MACHINE_CONDITIONS`, in a fixed order. */
export function evaluateAllMachineConditions(examined: MachineCheckInput): ConditionResult[] {
  const results = MACHINE_CONDITIONS.flatMap(
    condition => evaluateCondition(condition, examined) ?? [],
  );

  // If the machine belongs to another cluster or the user lacks root rights, report only that: it explains all other
  // failures.
  const explainsAll = results.find(
    ({ name, level }) =>
      level === 'fail' && (name === NOT_IN_OTHER_CLUSTER.name || name === HAS_ROOT_RIGHTS.name),
  );
  return explainsAll === undefined ? results : [explainsAll];
}

export const toMachineCheck = (host: string, result: ConditionResult): MachineCheck => ({
  host,
  check: result.name,
  level: result.level,
  seen: result.says || result.level,
  fix: { todo: result.todo, command: result.command },
});

/** Runs all checks for one machine. */
export const runMachineChecks = (examined: MachineCheckInput): MachineCheck[] =>
  evaluateAllMachineConditions(examined).map(result =>
    toMachineCheck(examined.host.address, result),
  );

export interface PreflightResult {
  /** Problems that stop a deploy before it begins. */
  readonly problems: readonly Problem[];
  /** A sentence for each risk that costs time now or may cost data later. */
  readonly warnings: readonly string[];
}

/** The result of compiling cluster.yaml. */
interface CompiledCluster {
  readonly cluster: ClusterJson;
  /** The compiled files' contents, by machine address and then by path. */
  readonly filesByHost: ReadonlyMap<string, ReadonlyMap<string, Buffer>>;
}

function reachedMachineInputs(desired: ClusterJson, { hosts }: World): MachineCheckInput[] {
  const fleet = { desired, machines: reachedMachines(hosts) };
  return desired.hosts.flatMap(host => {
    const machine = fleet.machines.get(host.address);
    return host.maintenance || machine === undefined ? [] : [{ host, machine, fleet }];
  });
}

/**
 * Returns the probe requests that check each machine before a deploy, by address.
 * - A machine without containers gets the full set of checks for a new machine.
 * - A machine that gets a new node tries its connections to all others, and they try theirs to it.
 * - A machine on which a service will restart is checked for anything that could keep it from starting again, and for
 *   the space of an image that it has to pull.
 * - A node that is down is started without checks, because a start can only help.
 * - A machine whose Prometheus starts or gets new targets tests its connections to them.
 * - If the cluster uses host names, every machine resolves them.
 */
export function probesForPreflightChecks(
  desired: ClusterJson,
  world: World,
  waves: readonly Pick<ParallelStepWave, 'steps'>[],
): Map<string, ProbeQuestion[]> {
  const actionsByHost = new Map<string, Set<StepAction>>();
  for (const { host, action } of waves.flatMap(wave => wave.steps))
    if (host !== null) actionsByHost.set(host, (actionsByHost.get(host) ?? new Set()).add(action));

  const reached = reachedMachineInputs(desired, world);
  const isFirstDeploy = ({ host, machine }: MachineCheckInput): boolean =>
    actionsByHost.has(host.address) && isBare(machine);
  const getsNewNode = (input: MachineCheckInput): boolean =>
    actionsByHost.get(input.host.address)?.has('add') === true || isFirstDeploy(input);
  const joining = new Set(reached.filter(getsNewNode).map(({ host }) => host.address));

  const names = hostNamesToResolve(desired);
  const resolvesNames = names.hostNames !== undefined && actionsByHost.size > 0;
  const grows = reached.some(input => !hasNoNodes(input.host) && isFirstDeploy(input));
  const taskForNames = grows ? 'start' : 'change';

  const questionsByHost = reached.map((input): [string, ProbeQuestion[]] => {
    const { host } = input;
    const { address } = host;
    const actions = actionsByHost.get(address);
    const ownTask = actions === undefined || hasNoNodes(host) ? null : taskWithPull(actions, input);

    const beforeTask = ownTask ?? (resolvesNames ? taskForNames : null);
    const facts: ProbeQuestion[] =
      beforeTask === null
        ? []
        : [{ kind: 'machine', address, ...foldersToExamine(host), beforeTask, ...names }];

    const triesAllRoutes = ownTask !== null || joining.has(address);
    const routes = triesAllRoutes || joining.size > 0 ? routesFrom(input.fleet, host, 'nodes') : [];
    const targets = [
      ...routes.filter(({ toAddress }) => triesAllRoutes || joining.has(toAddress)),
      ...(actions === undefined ? [] : targetsOfProxiesAndMonitoring(input.fleet, host)),
    ];
    return [address, [...facts, ...routeQuestions(targets)]];
  });

  return new Map(questionsByHost.filter(([, questions]) => questions.length > 0));
}

/** Like `taskOf`, but a start that needs a new image is a `pull`. */
function taskWithPull(
  actions: ReadonlySet<StepAction>,
  { host, machine }: MachineCheckInput,
): DeployTaskOnMachine | null {
  const task = taskOf(actions, machine);
  return task === 'start' && lacksNodeImage({ host, machine }) ? 'pull' : task;
}

const isBare = ({ containers }: ObservedMachine): boolean => containers.length === 0;

/**
 * Returns what the planned steps do to a machine (add it, reboot it, or restart a service), which decides the checks
 * that it needs first. Returns null if it needs none.
 */
function taskOf(
  steps: ReadonlySet<StepAction>,
  machine: ObservedMachine,
): DeployTaskOnMachine | null {
  if (isBare(machine)) return 'add';
  if (steps.has('reboot')) return 'reboot';
  return [...steps].some(action => RESTART_ACTIONS.has(action)) ? 'start' : null;
}

/**
 * Evaluates the checks that run before a deploy changes anything, and returns the problems that can cost data or time.
 * Problems that are visible without these checks have already stopped the planning.
 * @param answers the machines' answers to `probesForPreflightChecks`, by address; a machine without one is skipped
 */
export function evaluatePreflight(
  { cluster: desired, filesByHost }: CompiledCluster,
  world: World,
  answers: ReadonlyMap<string, ProbeAnswer>,
): PreflightResult {
  const conditions = MACHINE_CONDITIONS.filter(({ checkedBefore }) => checkedBefore !== null);
  const probedNames = new Set(
    conditions.filter(({ factCommands }) => factCommands !== null).map(({ name }) => name),
  );

  const probed = reachedMachineInputs(desired, world).flatMap(input => {
    const { address } = input.host;
    const probeAnswer = answers.get(address);
    return probeAnswer === undefined
      ? []
      : [{ ...input, probeAnswer, files: filesByHost.get(address) ?? new Map() }];
  });

  const outcomes = withBridgesOfPeers(probed).map(examined => {
    const { address } = examined.host;
    const results = conditions.flatMap(condition => evaluateCondition(condition, examined) ?? []);
    const problems = blockingConditionProblems(
      address,
      results.filter(({ name }) => probedNames.has(name)),
    );
    return { problems, risks: results.filter(({ level }) => level === 'warn') };
  });

  return {
    problems: outcomes.flatMap(({ problems }) => problems),
    warnings: outcomes.flatMap(({ risks }) =>
      risks.map(risk => `${risk.says} ${formatFixAdvice(risk)}`),
    ),
  };
}
