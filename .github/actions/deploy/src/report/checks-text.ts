import { plural } from '#compiler/diagnostics/counted.ts';
import type { CheckLevel } from '../conditions/condition.ts';
import { type MachineChange, shellCommandOfChanges } from '../conditions/fix.ts';
import type { MachineCheck } from '../diagnose/checks.ts';
import { groupBy } from '../group-by.ts';
import { visibleText } from '../safe-text/visible.ts';
import { replaceAddress } from './address-in-text.ts';

/** The `host` of checks that are about no machine: this checkout, and the repository at GitHub. */
export const [HERE, GITHUB] = ['here', 'GitHub'] as const;

/** The result of a check, with the changes that `doctor --fix` would make if it has a safe fix. */
export interface DoctorCheck extends MachineCheck {
  readonly changes?: readonly MachineChange[];
}

const LEVEL_LABELS: Record<CheckLevel, string> = {
  ok: 'ok     ',
  warn: 'warning',
  fail: 'FAIL   ',
  unknown: '?      ',
};

const checkLine = (level: CheckLevel, hosts: readonly string[], what: string): string =>
  visibleText(`${LEVEL_LABELS[level]} ${hosts.join(', ')}  ${what}`);

/** Counts the passed checks of each machine. A list of them would hide the failed ones. */
export function passedCheckLines(all: readonly MachineCheck[]): string[] {
  const hosts = new Map<string, number>();
  for (const { host, level } of all) hosts.set(host, (hosts.get(host) ?? 0) + Number(level === 'ok'));
  const counts = [...new Set(hosts.values())].filter(count => count > 0);
  return counts.map(count => {
    const alike = [...hosts].flatMap(([host, well]) => (well === count ? [host] : []));
    return checkLine('ok', alike, `${plural(count, 'check')}${alike.length > 1 ? ' each' : ''}`);
  });
}

/** The same result on several machines. */
export interface CheckGroup {
  readonly first: DoctorCheck;
  readonly hosts: readonly string[];
  /** The result as a sentence. It begins with the name of the check if it names no machine. */
  readonly text: string;
}

export function groupChecks(all: readonly DoctorCheck[]): CheckGroup[] {
  const same = groupBy(all, one => JSON.stringify([one.check, one.level, seenWithoutAddress(one), one.mend]));
  return [...same.values()].map(([one, ...more]) => {
    const seen = more.length === 0 ? one.seen : seenWithoutAddress(one);
    const text = seenWithoutAddress(one) === one.seen ? `${one.check}: ${seen}` : seen;
    return { first: one, hosts: [one, ...more].map(({ host }) => host), text };
  });
}

/**
 * Lists all checks of this checkout and of GitHub, and those of machines that did not pass. Machines with the same
 * result share a line, and one command writes all kernel settings of a machine.
 */
export function detailedCheckLines(all: readonly DoctorCheck[]): string[] {
  const told = all.filter(({ level, host }) => level !== 'ok' || host === HERE || host === GITHUB);
  const settings = new Map<string, MachineChange[]>();
  const found = groupChecks(told).flatMap(({ first: one, hosts, text }) => {
    const head = checkLine(one.level, hosts, text);
    const { changes = [], mend } = one;
    if (mend === '') return [head];
    if (changes.some(({ kind }) => kind !== 'setting') || changes.length === 0)
      return [head, `          ${visibleText(mend)}`];
    settings.set(hosts.join(', '), [...(settings.get(hosts.join(', ')) ?? []), ...changes]);
    return [head];
  });
  const blocks = [...settings].flatMap(([hosts, changes]) => [
    `        ${hosts}  all these settings at once:`,
    ...shellCommandOfChanges(changes).split('\n').map(visibleText),
  ]);
  return [...found, ...blocks];
}

/** Replaces the address by "the machine", so that one sentence fits several machines. */
function seenWithoutAddress({ host, seen }: MachineCheck): string {
  if (host === HERE || host === GITHUB) return seen;
  return replaceAddress(seen, host, at => {
    // `[fd00::1]:9030` stays as it is.
    if (seen[at - 1] === '[') return host;
    return at === 0 ? 'The machine' : 'the machine';
  });
}

/** Counts all checks, and those that failed, warned or had no answer. */
export function checksSummary(all: readonly MachineCheck[]): string {
  const count = (level: CheckLevel) => all.filter(one => one.level === level).length;
  const hosts = new Set(all.filter(({ host }) => host !== HERE && host !== GITHUB).map(({ host }) => host)).size;
  const looked =
    hosts === 0 ? 'this checkout; no machine was checked' : `this checkout and ${plural(hosts, 'machine')}`;
  return `${plural(all.length, 'check')} of ${looked}: ${count('fail')} to fix, ${count('warn')} to consider, ${count('unknown')} not known.`;
}
