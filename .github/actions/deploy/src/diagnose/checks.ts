import { isNameAddress } from '#compiler/contract/address.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { HAS_ROOT_RIGHTS, NOT_IN_OTHER_CLUSTER } from '../conditions/access.ts';
import {
  type CheckLevel,
  type ConditionResult,
  evaluateCondition,
  type MachineEvidence,
} from '../conditions/condition.ts';
import { MACHINE_CONDITIONS } from '../conditions/conditions.ts';
import type { Fix } from '../conditions/fix.ts';
import { type Route, routesBetweenNodes, routesFromTools } from '../conditions/ways.ts';
import type { ProbeQuestion } from '../machine/probe.ts';

/** The result of one check on one machine. */
export interface MachineCheck {
  readonly host: string;
  readonly check: string;
  readonly level: CheckLevel;
  readonly seen: string;
  /** A shell command that fixes it, with the words as a comment; '' if there is nothing to fix. */
  readonly mend: string;
}

export const routeQuestions = (ways: readonly Route[], { address }: CompiledHost): ProbeQuestion[] =>
  ways.filter(({ from }) => from === address).map(({ to, port }) => ({ kind: 'tcp', address: to, port }));

/** Returns the host names of a cluster that uses names; otherwise {}, so that no machine does a look-up. */
export const hostNamesToResolve = ({
  hosts,
}: MachineEvidence['fleet']['desired']): { readonly names?: readonly string[] } => {
  const names = hosts.map(({ address }) => address).filter(isNameAddress);
  return names.length === 0 ? {} : { names };
};

/** Returns the questions that `runMachineChecks` needs answered besides a normal observation. */
export const checkQuestions = (host: CompiledHost, fleet: MachineEvidence['fleet']): ProbeQuestion[] => [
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
