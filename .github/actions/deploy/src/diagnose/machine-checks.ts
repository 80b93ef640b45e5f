import { isNameAddress } from '#compiler/contract/address.ts';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import type { Problem } from '../base/error.ts';
import { HAS_ROOT_RIGHTS, NOT_IN_OTHER_CLUSTER } from '../planner/conditions/access.ts';
import { MACHINE_CONDITIONS } from '../planner/conditions/all-conditions.ts';
import {
  blockingConditionProblems,
  type CheckLevel,
  type ConditionResult,
  evaluateCondition,
  type Fix,
  fixText,
  type MachineEvidence,
  type MachineTask,
} from '../planner/conditions/condition.ts';
import { type Route, routesBetweenNodes, routesFromTools } from '../planner/conditions/network.ts';
import type { Wave } from '../planner/plan/plan.ts';
import { hasNoNodes } from '../planner/world/placement.ts';
import { RESTART_ACTIONS, type StepAction } from '../planner/world/step.ts';
import { type ObservedMachine, reachedMachines, type World } from '../planner/world/world.ts';
import type { ProbeAnswer, ProbeQuestion } from '../remote/machine/probe.ts';

/** The result of one check on one machine. */
export interface MachineCheck {
  readonly host: string;
  readonly check: string;
  readonly level: CheckLevel;
  readonly seen: string;
  /** A shell command that fixes it, with the words as a comment; '' if there is nothing to fix. */
  readonly mend: string;
}

const routeQuestions = (ways: readonly Route[], { address }: CompiledHost): ProbeQuestion[] =>
  ways.filter(({ from }) => from === address).map(({ to, port }) => ({ kind: 'tcp', address: to, port }));

/** Returns the host names of a cluster that uses names; otherwise {}, so that no machine does a look-up. */
const hostNamesToResolve = ({ hosts }: MachineEvidence['fleet']['desired']): { readonly names?: readonly string[] } => {
  const names = hosts.map(({ address }) => address).filter(isNameAddress);
  return names.length === 0 ? {} : { names };
};

/** Returns the questions that `runMachineChecks` needs answered besides a normal observation. */
export const machineCheckProbeQuestions = (host: CompiledHost, fleet: MachineEvidence['fleet']): ProbeQuestion[] => [
  { kind: 'machine', address: host.address, folder: host.deploy_dir, ...hostNamesToResolve(fleet.desired) },
  ...routeQuestions([...routesBetweenNodes(fleet), ...routesFromTools(fleet)], host),
];

const shellText = ({ todo, command }: Fix): string => [command, todo && `# ${todo}`].filter(Boolean).join('   ');

/** Judges one machine by all conditions, in a fixed order. */
export function evaluateAllConditions(examined: MachineEvidence): ConditionResult[] {
  const all = MACHINE_CONDITIONS.flatMap(condition => evaluateCondition(condition, examined) ?? []);
  // Either of these failures explains all other problems of the machine, so only it is reported.
  const first = all.find(
    ({ name, level }) => level === 'fail' && (name === NOT_IN_OTHER_CLUSTER.name || name === HAS_ROOT_RIGHTS.name),
  );
  return first === undefined ? all : [first];
}

export const toMachineCheck = (host: string, one: ConditionResult): MachineCheck => ({
  host,
  check: one.name,
  level: one.level,
  seen: one.says || one.level,
  mend: shellText(one),
});

/** Runs all checks for one machine. */
export const runMachineChecks = (examined: MachineEvidence): MachineCheck[] =>
  evaluateAllConditions(examined).map(one => toMachineCheck(examined.host.address, one));

export interface PreflightResult {
  /** Problems that stop a deploy before it begins. */
  readonly problems: readonly Problem[];
  /** One sentence for each risk that costs time now or may cost data later. */
  readonly warnings: readonly string[];
}

/** The result of compiling cluster.yaml. */
interface Compiled {
  readonly cluster: ClusterJson;
  /** Address → path → bytes. */
  readonly files: ReadonlyMap<string, ReadonlyMap<string, Buffer>>;
}

function reached(desired: ClusterJson, { hosts }: World): MachineEvidence[] {
  const fleet = { desired, machines: reachedMachines(hosts) };
  return desired.hosts.flatMap(host => {
    const machine = fleet.machines.get(host.address);
    return host.maintenance || machine === undefined ? [] : [{ host, machine, fleet }];
  });
}

/**
 * Returns the questions to ask before a deploy, by address. A machine without containers gets all of them. A machine
 * with a restart is asked about anything that could keep the service from starting again. A node that is down starts
 * without questions, because a start can only help. Where Prometheus starts or gets new targets, the machine tests its
 * routes to them. In a cluster with host names, every machine resolves these names.
 */
export function preflightProbeQuestions(
  desired: ClusterJson,
  world: World,
  waves: readonly Pick<Wave, 'steps'>[],
): Map<string, ProbeQuestion[]> {
  const actions = new Map<string, Set<StepAction>>();
  for (const { host, action } of waves.flatMap(wave => wave.steps))
    if (host !== null) actions.set(host, (actions.get(host) ?? new Set()).add(action));
  const all = reached(desired, world);
  const names = hostNamesToResolve(desired);
  const grows = all.some(({ host, machine }) => !hasNoNodes(host) && actions.has(host.address) && isBare(machine));
  const ofNames = names.names === undefined || actions.size === 0 ? null : grows ? 'start' : 'change';
  const asked = all.map(({ host, machine, fleet }): [string, ProbeQuestion[]] => {
    const { address, deploy_dir: folder } = host;
    const facts = (before: MachineTask | null): ProbeQuestion[] =>
      before === null ? [] : [{ kind: 'machine', address, folder, before, ...names }];
    const steps = actions.get(address);
    const before = steps === undefined || hasNoNodes(host) ? null : taskOf(steps, machine);
    const targets = steps === undefined ? [] : routeQuestions(routesFromTools(fleet), host);
    if (before === null) return [address, [...facts(ofNames), ...targets]];
    return [address, [...facts(before), ...routeQuestions(routesBetweenNodes(fleet), host), ...targets]];
  });
  return new Map(asked.filter(([, questions]) => questions.length > 0));
}

const isBare = ({ containers }: ObservedMachine): boolean => containers.length === 0;

/** Returns the task whose conditions these steps need; null if they need no questions. */
function taskOf(steps: ReadonlySet<StepAction>, machine: ObservedMachine): MachineTask | null {
  if (isBare(machine)) return 'add';
  if (steps.has('reboot')) return 'reboot';
  return [...steps].some(action => RESTART_ACTIONS.has(action)) ? 'start' : null;
}

/**
 * Finds the problems that can cost data or time, before a deploy changes anything. The planner has already refused
 * those that a normal observation shows.
 * @param answers to `preflightProbeQuestions`, by address; a missing answer neither stops nor warns
 */
export function evaluatePreflight(
  { cluster: desired, files }: Compiled,
  world: World,
  answers: ReadonlyMap<string, ProbeAnswer>,
): PreflightResult {
  const needed = MACHINE_CONDITIONS.filter(({ before }) => before !== null);
  const asked = new Set(needed.filter(({ asks }) => asks !== null).map(({ name }) => name));
  const all = reached(desired, world).flatMap(one => {
    const { address } = one.host;
    const answer = answers.get(address);
    if (answer === undefined) return [];
    const examined = { ...one, answer, files: files.get(address) ?? new Map() };
    const found = needed.flatMap(condition => evaluateCondition(condition, examined) ?? []);
    const problems = blockingConditionProblems(
      address,
      found.filter(({ name }) => asked.has(name)),
    );
    return { problems, risks: found.filter(({ level }) => level === 'warn') };
  });
  return {
    problems: all.flatMap(({ problems }) => problems),
    warnings: all.flatMap(({ risks }) => risks.map(one => `${one.says} ${fixText(one)}`)),
  };
}
