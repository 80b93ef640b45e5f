import { plural } from '#compiler/diagnostics/message-text.ts';
import { groupBy } from '../base/group-by.ts';
import { escapeControlCharacters } from '../base/safe-text/visible.ts';
import { type CheckFix, type MachineCheck, NO_FIX } from '../diagnose/machine-checks.ts';
import {
  type CheckLevel,
  type ConditionResult,
  type MachineChange,
  SYSCTL_FILE,
  shellCommandOfChanges,
} from '../planner/conditions/condition.ts';
import { addressRangeText, replaceAddress } from './addresses.ts';
import { type Note, newNote, noticeNote } from './note.ts';
import { fitNotesToScreen, renderNoteForTerminal } from './note-renderers.ts';
import { type ColourMode, styledText, wrapText } from './terminal-text.ts';

/**
 * Placeholder values of `host` for checks of the local checkout and of the GitHub repository, which have no machine.
 */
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
  escapeControlCharacters(`${LEVEL_LABELS[level]} ${hosts.join(', ')}  ${what}`);

/** Returns lines that count the passed checks per machine. Listing each passed check would bury the failed ones. */
export function passedCheckLines(all: readonly MachineCheck[]): string[] {
  const hosts = new Map<string, number>();
  for (const { host, level } of all) hosts.set(host, (hosts.get(host) ?? 0) + Number(level === 'ok'));
  const counts = [...new Set(hosts.values())].filter(count => count > 0);
  return counts.map(count => {
    const alike = [...hosts].flatMap(([host, well]) => (well === count ? [host] : []));
    return checkLine('ok', alike, `${plural(count, 'check')}${alike.length > 1 ? ' each' : ''}`);
  });
}

/** A check result, with all the machines that have this same result. */
interface CheckGroup {
  readonly firstCheck: DoctorCheck;
  readonly hosts: readonly string[];
  /** The result as a sentence. It is prefixed with the name of the check, unless the sentence mentions the machine. */
  readonly resultSentence: string;
}

function groupChecks(all: readonly DoctorCheck[]): CheckGroup[] {
  const same = groupBy(all, one => JSON.stringify([one.check, one.level, seenWithoutAddress(one), one.fix]));
  return [...same.values()].map(([one, ...more]) => {
    const seen = more.length === 0 ? one.seen : seenWithoutAddress(one);
    const text = seenWithoutAddress(one) === one.seen ? `${one.check}: ${seen}` : seen;
    return { firstCheck: one, hosts: [one, ...more].map(({ host }) => host), resultSentence: text };
  });
}

/**
 * Returns the detailed output of `doctor`: every local and GitHub check, and each machine check that did not pass.
 * Machines with the same result share a line. The fixes for kernel settings are merged into one shell command.
 */
export function detailedCheckLines(all: readonly DoctorCheck[]): string[] {
  const told = all.filter(({ level, host }) => level !== 'ok' || host === HERE || host === GITHUB);
  const settings = new Map<string, MachineChange[]>();
  const found = groupChecks(told).flatMap(({ firstCheck: one, hosts, resultSentence }) => {
    const head = checkLine(one.level, hosts, resultSentence);
    const { changes = [], fix } = one;
    if (fixLines(fix).length === 0) return [head];
    if (changes.some(({ kind }) => kind !== 'setting') || changes.length === 0) return [head, ...fixLines(fix)];
    settings.set(hosts.join(', '), [...(settings.get(hosts.join(', ')) ?? []), ...changes]);
    return [head];
  });
  const blocks = [...settings].flatMap(([hosts, changes]) => [
    `        ${hosts}  all these settings at once:`,
    ...shellCommandOfChanges(changes).split('\n').map(escapeControlCharacters),
  ]);
  return [...found, ...blocks];
}

function fixLines({ todo, command }: CheckFix): string[] {
  return [todo, command].filter(Boolean).map(line => `          ${escapeControlCharacters(line)}`);
}

/** Replaces the address by "the machine", so that one sentence fits several machines. */
function seenWithoutAddress({ host, seen }: MachineCheck): string {
  if (host === HERE || host === GITHUB) return seen;
  return replaceAddress(seen, host, at => {
    // Keep an IPv6 address in brackets, such as `[fd00::1]:9030`, because a port follows it.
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

/** The number of lines that check results may take, so that the output fits on a 24-line terminal. */
const RESULT_LINES = 16;
/** The most lines shown of one message. Messages from a kernel or a package manager can be long. */
const MESSAGE_LINES = 3;

/**
 * Renders the results of `doctor` to fit on one screen: failed checks first, then warnings.
 * @param next lines to print below the results, such as the commands to run next
 */
export function renderDoctorSummary(all: readonly DoctorCheck[], next: readonly string[], colour: ColourMode): string {
  const wrong = groupChecks(all.filter(({ level }) => level === 'fail' || level === 'warn'));
  // Leave out warnings that `--fix` can repair, because `--fix` lists its changes itself.
  const told = wrong.filter(({ firstCheck: one }) => one.level === 'fail' || one.changes === undefined);
  const notes = told
    .toSorted((a, b) => Number(b.firstCheck.level === 'fail') - Number(a.firstCheck.level === 'fail'))
    .map(result => renderNoteForTerminal(checkNote(result), colour, MESSAGE_LINES));
  const { lines, omissionNotice } = fitNotesToScreen(notes, RESULT_LINES);
  const needed = wrong.filter(({ firstCheck: one }) => one.level === 'fail').length;
  const answer = needed === 0 ? 'A deploy has all that it needs.' : `A deploy needs ${plural(needed, 'thing')} first.`;
  const more = `${omissionNotice}--details shows all ${all.length} checks, with commands.`;
  return [
    ...wrapText(answer, 0).map(line => styledText(colour, needed === 0 ? 'bold' : 'red', line)),
    ...(lines.length === 0 ? [] : ['', ...lines]),
    '',
    ...next,
    styledText(colour, 'dim', more),
  ].join('\n');
}

/** Turns a check into a note. Includes the repair command only for a failed check that `--fix` cannot repair. */
function checkNote({ firstCheck: one, hosts, resultSentence }: CheckGroup): Note {
  const { todo, command } = one.level === 'fail' && one.changes === undefined ? one.fix : NO_FIX;
  return newNote({
    severity: one.level === 'fail' ? 'error' : 'warning',
    places: one.host === HERE ? [] : hosts,
    message: resultSentence,
    hint: todo,
    command,
  });
}

/** A condition that a machine does not meet, and that `doctor --fix` can fix. */
export interface AutoFixableCheck {
  readonly host: string;
  readonly result: ConditionResult & { readonly changes: readonly MachineChange[] };
}

/** Returns the failed checks of one machine that `doctor --fix` can fix without harming anything else there. */
export const autoFixableChecksOfHost = (host: string, all: readonly ConditionResult[]): AutoFixableCheck[] =>
  all.flatMap(found => (found.changes === undefined ? [] : [{ host, result: { ...found, changes: found.changes } }]));

/** Lists the changes that the user is asked to confirm. A change names its machines unless it is for all of them. */
export function proposedFixLines(all: readonly AutoFixableCheck[]): string[] {
  const machines = addressRangeText(hostsToPrepare(all));
  const lines = new Map<string, string[]>();
  const settings = new Map<string, string[]>();
  for (const { host, result } of all) {
    for (const one of result.changes)
      if (one.kind === 'setting') appendTo(settings, `${one.name} = ${one.value}`, host);
    if (result.changes.some(({ kind }) => kind !== 'setting')) appendTo(lines, result.todo, host);
    if (result.alsoDoes !== undefined) appendTo(lines, result.alsoDoes, host);
  }
  const alike = new Map<string, string[]>();
  for (const [text, hosts] of settings) appendTo(alike, addressRangeText(hosts), text);
  const changes = all.flatMap(({ result }) => result.changes);
  const files = new Set(
    changes.flatMap(change => (change.kind === 'setting' ? SYSCTL_FILE : 'path' in change ? change.path : [])),
  );
  const where = (range: string): string => (range === machines ? '' : ` (${range})`);
  return [
    ...[...lines].map(([text, hosts]) => `${text}${where(addressRangeText(hosts))}`),
    ...[...alike].map(([range, texts]) => `Kernel settings: ${texts.join(', ')}${where(range)}`),
    ...(files.size === 0 ? [] : [`For that, write ${[...files].join(', ')}`]),
  ].flatMap(text => renderNoteForTerminal(noticeNote(text), 'never'));
}

const appendTo = (to: Map<string, string[]>, key: string, value: string): void =>
  void to.set(key, [...(to.get(key) ?? []), value]);

export const hostsToPrepare = (all: readonly AutoFixableCheck[]): string[] => [...new Set(all.map(({ host }) => host))];
