import { isName } from '#compiler/contract/address.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { OURS, ROOT } from '../conditions/access.ts';
import { type Examined, type Found, judge, type Level } from '../conditions/condition.ts';
import { CONDITIONS } from '../conditions/conditions.ts';
import type { Fix } from '../conditions/fix.ts';
import { toolWaysBetween, type Way, waysBetween } from '../conditions/ways.ts';
import type { Question } from '../machine/probe.ts';

/** The result of one check on one machine. */
export interface Checked {
  readonly host: string;
  readonly check: string;
  readonly level: Level;
  readonly seen: string;
  /** A shell command that fixes it, with the words as a comment; '' if there is nothing to fix. */
  readonly mend: string;
}

export const tries = (ways: readonly Way[], { address }: CompiledHost): Question[] =>
  ways.filter(({ from }) => from === address).map(({ to, port }) => ({ kind: 'tcp', address: to, port }));

/** Returns the host names of a cluster that uses names; otherwise {}, so that no machine does a look-up. */
export const namesIn = ({ hosts }: Examined['fleet']['desired']): { readonly names?: readonly string[] } => {
  const names = hosts.map(({ address }) => address).filter(isName);
  return names.length === 0 ? {} : { names };
};

/** Returns the questions that `runMachineChecks` needs answered besides a normal observation. */
export const checkQuestions = (host: CompiledHost, fleet: Examined['fleet']): Question[] => [
  { kind: 'machine', address: host.address, folder: host.deploy_dir, ...namesIn(fleet.desired) },
  ...tries([...waysBetween(fleet), ...toolWaysBetween(fleet)], host),
];

const shellText = ({ todo, command }: Fix): string => [command, todo && `# ${todo}`].filter(Boolean).join('   ');

/** Judges one machine by all conditions, in a fixed order. */
export function judged(examined: Examined): Found[] {
  const all = CONDITIONS.flatMap(condition => judge(condition, examined) ?? []);
  // Either of these failures explains all other problems of the machine, so only it is reported.
  const first = all.find(({ name, level }) => level === 'fail' && (name === OURS.name || name === ROOT.name));
  return first === undefined ? all : [first];
}

export const checked = (host: string, one: Found): Checked => ({
  ...{ host, check: one.name, level: one.level, seen: one.says || one.level, mend: shellText(one) },
});

/** Runs all checks for one machine. */
export const examine = (examined: Examined): Checked[] =>
  judged(examined).map(one => checked(examined.host.address, one));
