import { isName } from '#compiler/contract/address.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import type { Problem } from '../error.ts';
import { isIdle } from '../world/place.ts';
import type { View } from '../world/situation.ts';
import type { HostWorld } from '../world/world.ts';
import { type Fix, fixText } from './fix.ts';

/** The result of an attempt to connect. */
export const REACH = ['open', 'refused', 'timeout', 'unreachable', 'unknown'] as const;
export type Reach = (typeof REACH)[number];

/** One machine, with everything that can be known about it. */
export interface Examined {
  readonly host: CompiledHost;
  readonly machine: HostWorld;
  /** The cluster, with all machines that answered. */
  readonly fleet: Pick<View, 'desired' | 'machines'>;
  /** Answers to the probes that a normal observation does not run; absent if they were not run. */
  readonly answer?: Answer;
  /** The compiled files of the machine by path. */
  readonly files?: ReadonlyMap<string, Buffer>;
}

interface Answer {
  /** By the names in `asks`; '?' or missing if the machine could not tell. */
  readonly machine: Readonly<Record<string, string>>;
  /** By `address:port`. */
  readonly reach: Readonly<Record<string, Reach>>;
}

/** The tasks of a deploy on a machine. Each task needs everything that the earlier ones in this list need. */
const TASKS = ['anything', 'change', 'start', 'reboot', 'add'] as const;
export type Task = (typeof TASKS)[number];

type Code = Problem['code'] | null;

/** Something that must be true of a machine. `doctor`, the planner, the preflight check and `diagnose` all read it. */
export interface Condition {
  /** The name of the check in `doctor --json`, which never changes. */
  readonly name: string;
  /** The machines to which it applies; `named`: those that cluster.yaml calls by a host name. */
  readonly on: 'all' | 'nodes' | 'fe' | 'be' | 'named';
  /** The smallest task that needs the condition; null if only `doctor` checks it. */
  readonly before: Task | null;
  /** The code with which a deploy refuses; null if it only warns. */
  readonly refuses: Code | ((examined: Examined) => Code);
  /**
   * Shell commands that print facts about the machine, by the fact's name; null if a normal observation shows all that
   * `wrong` needs. They can use the functions of probe.sh, the address as `$1`, `deploy_dir` as `$2`, and the host
   * names of the cluster as `$3` ('' if it uses addresses).
   */
  readonly asks: Readonly<Record<string, string>> | null;
  /** Like `asks`, for facts that only the fix reads. The fix must also work without them. */
  readonly fixAsks?: Readonly<Record<string, string>>;
  /** Returns one sentence that names the machine by its address, false if all is well, or null if that is unknown. */
  readonly wrong: (examined: Examined) => string | false | null;
  /** One sentence: why it matters. */
  readonly why: string;
  readonly fix: Fix | ((examined: Examined) => Fix);
}

/** Builds a condition on the facts that its own commands print. If a fact is missing, the result is unknown. */
export const asking = <Fact extends string>(
  condition: Omit<Condition, 'asks' | 'wrong'> & {
    readonly asks: Readonly<Record<Fact, string>>;
    readonly wrong: (facts: Readonly<Record<Fact, string>>, examined: Examined) => string | false | null;
  },
): Condition => ({
  ...condition,
  wrong: examined => {
    const facts: Readonly<Partial<Record<string, string>>> = examined.answer?.machine ?? {};
    const isKnown = (all: typeof facts): all is Record<Fact, string> =>
      Object.keys(condition.asks).every(name => (all[name] ?? '?') !== '?');
    return isKnown(facts) ? condition.wrong(facts, examined) : null;
  },
});

/** Returns a check of a numeric fact. Its result is unknown if the fact is no whole number. */
export const count =
  <Fact extends string>(fact: Fact, wrong: (value: number, examined: Examined) => string | false) =>
  (facts: Readonly<Record<Fact, string>>, examined: Examined): string | false | null =>
    /^\d+$/.test(facts[fact]) ? wrong(Number(facts[fact]), examined) : null;

export const needs = (task: Task, { before }: Condition): boolean =>
  before !== null && TASKS.indexOf(before) <= TASKS.indexOf(task);

/** `fail`: a deploy that needs the condition is refused. `warn`: it goes on, and says so. */
export type Level = 'ok' | 'warn' | 'fail' | 'unknown';

/** The result of one condition on one machine, worded the same for every command. */
export interface Found extends Fix {
  readonly name: string;
  readonly level: Level;
  /** Why a deploy is refused; null if it is not. */
  readonly code: Code;
  /** The fault and why it matters; '' if there is none. */
  readonly says: string;
}

export const fixOf = ({ fix }: Condition, examined: Examined): Fix => (typeof fix === 'function' ? fix(examined) : fix);

/** Returns null if the condition does not matter on this machine. */
export function judge(condition: Condition, examined: Examined): Found | null {
  const { host } = examined;
  const { name, on, why, refuses } = condition;
  if (
    !{ all: true, nodes: !isIdle(host), fe: host.fe !== null, be: host.be.length > 0, named: isName(host.address) }[on]
  )
    return null;
  const wrong = condition.wrong(examined);
  if (!wrong) return { name, level: wrong === null ? 'unknown' : 'ok', code: null, says: '', todo: '', command: '' };
  const code = typeof refuses === 'function' ? refuses(examined) : refuses;
  const level = code === null ? 'warn' : 'fail';
  return { name, level, code, says: `${wrong} ${why}`, ...fixOf(condition, examined) };
}

/** Returns a problem for each result that makes a deploy refuse. */
export const problemsOf = (host: string, found: readonly Found[]): Problem[] =>
  found.flatMap(one =>
    one.code === null ? [] : [{ code: one.code, host, step: 'plan', message: one.says, hint: fixText(one) }],
  );
