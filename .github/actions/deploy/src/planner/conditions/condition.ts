import { shellLine, shellQuote } from '#compiler/base/shell-words.ts';
import { type Advice, type ManualTask, manualWay } from '#compiler/base/way-out.ts';
import { isHostNameRatherThanIp } from '#compiler/contract/address.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import type { HealthCheck } from '#compiler/health/health-check.ts';
import type { Problem } from '../../base/error.ts';
import type { Fleet } from '../world/cluster-view.ts';
import type { ObservedMachine } from '../world/machines/observed-machine.ts';
import { hasNoNodes } from '../world/nodes/placement.ts';
import { machineProblem, type Refusal } from '../world/refusal.ts';

/** The result of an attempt to connect. */
export const CONNECT_RESULTS = ['open', 'refused', 'timeout', 'unreachable', 'unknown'] as const;
export type ConnectResult = (typeof CONNECT_RESULTS)[number];

/** The input of a check on one machine: its declaration, its observed state, and the results of extra probes. */
export interface MachineCheckInput {
  readonly host: CompiledHost;
  readonly machine: ObservedMachine;
  /** The cluster, with all machines that answered. */
  readonly fleet: Fleet;
  /** Answers to the probes that a normal observation does not run; absent if they were not run. */
  readonly probeAnswer?: ConditionProbeAnswer;
  /** The compiled files of the machine by path. */
  readonly files?: ReadonlyMap<string, Buffer>;
}

/** All that `look` knows of a machine, because it has no cluster.yaml. A condition that needs no more serves it too. */
export interface ProbedHost extends Pick<MachineCheckInput, 'probeAnswer'> {
  readonly host: Pick<CompiledHost, 'address'>;
}

interface ConditionProbeAnswer {
  /**
   * The output of each probe command, by its name in a condition's `factCommands`; '?' or missing if the machine could not
   * tell.
   */
  readonly machineFacts: Readonly<Record<string, string>>;
  /** The result of each attempt to connect from this machine, by the target's `address:port`. */
  readonly connectResultsByTarget: Readonly<Record<string, ConnectResult>>;
}

/**
 * The tasks of a deploy on a machine, from least to most demanding. Each also needs the conditions of all earlier ones.
 */
const TASKS = ['anything', 'change', 'start', 'pull', 'reboot', 'add'] as const;
export type DeployTaskOnMachine = (typeof TASKS)[number];

type Code = Problem['code'] | null;

/** Something that must be true of a machine. `doctor`, the planner, the preflight check and `diagnose` all read it. */
export interface MachineCondition<Input = MachineCheckInput> {
  /** The name of the check in `doctor --json`, which never changes. */
  readonly name: string;
  /** The machines to which it applies; `named`: those that cluster.yaml calls by a host name. */
  readonly appliesTo: 'all' | 'nodes' | 'fe' | 'be' | 'named';
  /** The first task in `TASKS` before which a deploy checks the condition; null if only `doctor` checks it. */
  readonly checkedBefore: DeployTaskOnMachine | null;
  /** The code with which a deploy refuses; null if it only warns. */
  readonly refusalCode: Code | ((examined: Input) => Code);
  /**
   * Shell commands that print facts about the machine, by the fact's name; null if a normal observation shows all that
   * `findFault` needs. They can use the functions of probe-facts.sh, `$address`, `$deploy_dir`, the cluster's
   * `$host_names` ('' if it uses addresses), the other folders of `examinedFoldersOf` as `$node_folders`, and
   * `privateFoldersOf` as `$filled_folders`.
   */
  readonly factCommands: Readonly<Record<string, string>> | null;
  /** Like `factCommands`, for facts that only the fix reads. The fix must also work without them. */
  readonly factCommandsOfFix?: Readonly<Record<string, string>>;
  /**
   * Checks the condition. Returns a sentence about the fault, with the machine's address; false if the condition holds;
   * null if that is unknown.
   */
  readonly findFault: (examined: Input) => string | false | null;
  /** One sentence: why it matters. */
  readonly whyItMatters: string;
  readonly fix: ConditionFix | ((examined: Input) => ConditionFix);
}

/**
 * Builds a condition that judges the output of its own shell commands (`factCommands`). If an output is missing, the result is
 * unknown.
 */
export const conditionFromShellProbes = <
  Fact extends string,
  Input extends ProbedHost = MachineCheckInput,
>(
  condition: Omit<MachineCondition<Input>, 'factCommands' | 'findFault'> & {
    readonly factCommands: Readonly<Record<Fact, string>>;
    readonly findFault: (
      facts: Readonly<Record<Fact, string>>,
      examined: Input,
    ) => string | false | null;
  },
): MachineCondition<Input> => ({
  ...condition,
  findFault: examined => {
    const facts: Readonly<Partial<Record<string, string>>> =
      examined.probeAnswer?.machineFacts ?? {};
    const hasAllFacts = (answers: typeof facts): answers is Record<Fact, string> =>
      Object.keys(condition.factCommands).every(name => (answers[name] ?? '?') !== '?');
    return hasAllFacts(facts) ? condition.findFault(facts, examined) : null;
  },
});

/** Returns a check of a numeric fact. Its result is unknown if the fact is no whole number. */
export const numericProbeCheck =
  <Fact extends string, Input = MachineCheckInput>(
    fact: Fact,
    findFault: (value: number, examined: Input) => string | false,
  ) =>
  (facts: Readonly<Record<Fact, string>>, examined: Input): string | false | null =>
    /^\d+$/.test(facts[fact]) ? findFault(Number(facts[fact]), examined) : null;

export const taskNeedsCondition = (
  task: DeployTaskOnMachine,
  { checkedBefore }: MachineCondition,
): boolean => checkedBefore !== null && TASKS.indexOf(checkedBefore) <= TASKS.indexOf(task);

/** `fail`: a deploy that needs the condition is refused. `warn`: it goes on, and says so. */
export type CheckLevel = 'ok' | 'warn' | 'fail' | 'unknown';

/** The result of one condition on one machine, worded the same for every command. */
export interface ConditionResult extends ConditionFix {
  readonly name: string;
  readonly level: CheckLevel;
  /** Why a deploy is refused; null if it is not. */
  readonly code: Code;
  /** The fault and why it matters; '' if there is none. */
  readonly says: string;
}

export const fixForCondition = <Input>(
  { fix }: MachineCondition<Input>,
  examined: Input,
): ConditionFix => (typeof fix === 'function' ? fix(examined) : fix);

function appliesToHost({ appliesTo }: MachineCondition, host: CompiledHost): boolean {
  switch (appliesTo) {
    case 'all':
      return true;
    case 'nodes':
      return !hasNoNodes(host);
    case 'fe':
      return host.fe !== null;
    case 'be':
      return host.be.length > 0;
    case 'named':
      return isHostNameRatherThanIp(host.address);
  }
}

/** Returns null if the condition does not matter on this machine. */
export function evaluateCondition(
  condition: MachineCondition,
  examined: MachineCheckInput,
): ConditionResult | null {
  if (!appliesToHost(condition, examined.host)) return null;

  const { name, whyItMatters } = condition;
  const fault = condition.findFault(examined);
  if (!fault)
    return {
      name,
      level: fault === null ? 'unknown' : 'ok',
      code: null,
      says: '',
      todo: '',
      command: '',
    };

  const code = refusalCodeOf(condition, examined);
  const level = code === null ? 'warn' : 'fail';
  return {
    name,
    level,
    code,
    says: `${fault} ${whyItMatters}`,
    ...fixForCondition(condition, examined),
  };
}

/** Returns a problem for each result that makes a deploy refuse. */
export const blockingConditionProblems = (
  host: string,
  results: readonly ConditionResult[],
): Refusal[] =>
  results.flatMap(result =>
    result.code === null
      ? []
      : machineProblem(result.code, host, result.says, adviceOfFix(result, result.code)),
  );

const TASKS_BY_CODE: Readonly<Partial<Record<string, ManualTask>>> = {
  E_DISK_FULL: 'free-space',
  E_CLOCK: 'set-clock',
  E_NOT_MOUNTED: 'mount',
};

/** Returns the fix of a condition as a way out. @param code with which a deploy refuses */
export const adviceOfFix = (fix: ConditionFix, code: Code = null): Advice =>
  manualWay(formatFixAdvice(fix), TASKS_BY_CODE[code ?? '']);

export const refusalCodeOf = (
  { refusalCode }: MachineCondition,
  examined: MachineCheckInput,
): Code => (typeof refusalCode === 'function' ? refusalCode(examined) : refusalCode);

/** A change that root makes on a machine. Its values are data: no shell reads them. */
export type MachineChange =
  /** A sysctl setting. It applies at once, and after each reboot. */
  | { readonly kind: 'setting'; readonly name: string; readonly value: string }
  /** `write` replaces the file, and `add` adds the lines at its end, also where its last line has no line break. */
  | { readonly kind: 'write' | 'add'; readonly path: string; readonly lines: readonly string[] }
  /** Runs a command. If a `try` fails, the next change still runs. */
  | { readonly kind: 'run' | 'try'; readonly commandWords: readonly string[] };

export interface ConditionFix {
  /** The advice, as one sentence without its full stop. */
  readonly todo: string;
  /** The command that does it; '' if there is none. */
  readonly command: string;
  /**
   * The fix as a list of changes that `doctor --fix` makes. Absent if it could harm other programs, so a person
   * decides.
   */
  readonly changes?: readonly MachineChange[];
  /** The effects of `changes` besides `todo`, worded like it. `doctor --fix` lists them too. */
  readonly alsoDoes?: string;
}

/** Returns the way out of a health check as a fix. @param command helps with it */
export const fixOfHealthCheck = ({ advice }: HealthCheck, command: string): ConditionFix => ({
  todo: advice.hint.replace(/\.$/, ''),
  command,
});

/** A fix that harms nothing: `doctor` prints it, and `doctor --fix` makes the same changes. */
export const automaticFix = (todo: string, changes: readonly MachineChange[]): ConditionFix =>
  changes.length === 0
    ? { todo, command: '' }
    : { todo, command: shellCommandOfChanges(changes), changes };

/** Returns the fix without its changes, so that a person decides: `doctor --fix` skips it. */
export const manualFix = ({ todo, command }: ConditionFix): ConditionFix => ({ todo, command });

export const runCommandChange = (...commandWords: readonly string[]): MachineChange => ({
  kind: 'run',
  commandWords,
});

export const SYSCTL_FILE = '/etc/sysctl.d/90-starrocks.conf';

/** Returns one command line that makes these changes, all settings of the kernel at once. */
export function shellCommandOfChanges(changes: readonly MachineChange[]): string {
  const settings = changes.flatMap(change =>
    change.kind === 'setting' ? [`${change.name} = ${change.value}`] : [],
  );

  // Each command is followed by its separator, and the last separator is dropped.
  const parts: string[] = [];
  if (settings.length > 0)
    parts.push(
      `${appendLinesCommand(settings, SYSCTL_FILE)} && sudo sysctl -p ${SYSCTL_FILE}`,
      ' && ',
    );

  for (const change of changes) {
    if (change.kind === 'write') parts.push(writeLinesCommand(change.lines, change.path), ' && ');
    if (change.kind === 'add') parts.push(appendLinesCommand(change.lines, change.path), ' && ');
    if (change.kind === 'run') parts.push(shellLine(['sudo', ...change.commandWords]), ' && ');
    if (change.kind === 'try') parts.push(shellLine(['sudo', ...change.commandWords]), '; ');
  }

  return parts.slice(0, -1).join('');
}

/** Each line is a word of its own, because a screen shows a line break inside a word as `\n`. */
const writeLinesCommand = (lines: readonly string[], path: string): string =>
  `printf '%s\\n' ${lines.map(shellQuote).join(' ')} | sudo tee ${shellLine([path])}`;

/** Returns a command that appends the lines. It writes a line break first, in case the file's last line has none. */
const appendLinesCommand = (lines: readonly string[], path: string): string =>
  `printf '%s\\n' ${['', ...lines].map(shellQuote).join(' ')} | sudo tee -a ${shellLine([path])}`;

export const formatFixAdvice = ({ todo, command }: ConditionFix): string =>
  command === '' ? `${todo}.` : `${todo}: \`${command}\`.`;
