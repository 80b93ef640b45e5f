import { plural } from '#compiler/base/message-text.ts';
import { type ColourMode, styledText } from '#compiler/base/styled-text.ts';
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
import { wrapText } from './terminal-text.ts';

/**
 * Placeholder values of `host` for checks of the local checkout and of the GitHub repository, which have no machine.
 */
export const HERE = 'here';
export const GITHUB = 'GitHub';

const isOfMachine = ({ host }: Pick<MachineCheck, 'host'>): boolean =>
  host !== HERE && host !== GITHUB;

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

const checkLine = (level: CheckLevel, hosts: readonly string[], text: string): string =>
  escapeControlCharacters(`${LEVEL_LABELS[level]} ${hosts.join(', ')}  ${text}`);

/** Returns lines that count the passed checks per machine. Listing each passed check would bury the failed ones. */
export function passedCheckLines(checks: readonly MachineCheck[]): string[] {
  const passedByHost = new Map<string, number>();
  for (const { host, level } of checks)
    passedByHost.set(host, (passedByHost.get(host) ?? 0) + Number(level === 'ok'));

  const counts = [...new Set(passedByHost.values())].filter(count => count > 0);
  return counts.map(count => {
    const hosts = [...passedByHost].flatMap(([host, passed]) => (passed === count ? [host] : []));
    return checkLine('ok', hosts, `${plural(count, 'check')}${hosts.length > 1 ? ' each' : ''}`);
  });
}

/** A check result, with all the machines that have this same result. */
interface CheckGroup {
  readonly firstCheck: DoctorCheck;
  readonly hosts: readonly string[];
  /** The result as a sentence. It is prefixed with the name of the check, unless the sentence mentions the machine. */
  readonly resultSentence: string;
}

function groupChecks(checks: readonly DoctorCheck[]): CheckGroup[] {
  const groups = Map.groupBy(checks, check =>
    JSON.stringify([check.check, check.level, seenWithoutAddress(check), check.fix]),
  );

  return [...groups.values()].map(group => {
    const [firstCheck] = group;
    const neutralText = seenWithoutAddress(firstCheck);
    const mentionsMachine = neutralText !== firstCheck.seen;
    const seen = group.length === 1 ? firstCheck.seen : neutralText;
    const resultSentence = mentionsMachine ? seen : `${firstCheck.check}: ${seen}`;
    return { firstCheck, hosts: group.map(({ host }) => host), resultSentence };
  });
}

/**
 * Returns the detailed output of `doctor`: every local and GitHub check, and each machine check that did not pass.
 * Machines with the same result share a line. The fixes for kernel settings are merged into one shell command.
 */
export function detailedCheckLines(checks: readonly DoctorCheck[]): string[] {
  const shownChecks = checks.filter(check => check.level !== 'ok' || !isOfMachine(check));

  const lines: string[] = [];
  const settingsByHosts = new Map<string, MachineChange[]>();
  for (const { firstCheck, hosts, resultSentence } of groupChecks(shownChecks)) {
    const { level, changes = [], fix } = firstCheck;
    lines.push(checkLine(level, hosts, resultSentence));
    if (fixLines(fix).length === 0) continue;

    const changesOnlySettings =
      changes.length > 0 && changes.every(({ kind }) => kind === 'setting');
    if (changesOnlySettings) appendTo(settingsByHosts, hosts.join(', '), ...changes);
    else lines.push(...fixLines(fix));
  }

  const settingLines = [...settingsByHosts].flatMap(([hosts, changes]) => [
    `        ${hosts}  all these settings at once:`,
    ...shellCommandOfChanges(changes).split('\n').map(escapeControlCharacters),
  ]);
  return [...lines, ...settingLines];
}

function fixLines({ todo, command }: CheckFix): string[] {
  return [todo, command].filter(Boolean).map(line => `          ${escapeControlCharacters(line)}`);
}

/** Replaces the address by "the machine", so that one sentence fits several machines. */
function seenWithoutAddress({ host, seen }: MachineCheck): string {
  if (!isOfMachine({ host })) return seen;

  return replaceAddress(seen, host, index => {
    // Keep an IPv6 address in brackets, such as `[fd00::1]:9030`, because a port follows it.
    if (seen[index - 1] === '[') return host;
    return index === 0 ? 'The machine' : 'the machine';
  });
}

/** Counts all checks, and those that failed, warned or had no answer. */
export function checksSummary(checks: readonly MachineCheck[]): string {
  const count = (level: CheckLevel) => checks.filter(check => check.level === level).length;
  const machineCount = new Set(checks.filter(isOfMachine).map(({ host }) => host)).size;

  const scope =
    machineCount === 0
      ? 'this checkout; no machine was checked'
      : `this checkout and ${plural(machineCount, 'machine')}`;
  const results = `${count('fail')} to fix, ${count('warn')} to consider, ${count('unknown')} not known`;
  return `${plural(checks.length, 'check')} of ${scope}: ${results}.`;
}

/** The number of lines that check results may take, so that the output fits on a 24-line terminal. */
const RESULT_LINES = 16;
/** The most lines shown of one message. Messages from a kernel or a package manager can be long. */
const MESSAGE_LINES = 3;

/**
 * Renders the results of `doctor` to fit on one screen: failed checks first, then warnings.
 * @param next lines to print below the results, such as the commands to run next
 */
export function renderDoctorSummary(
  checks: readonly DoctorCheck[],
  next: readonly string[],
  colour: ColourMode,
): string {
  const hasFailed = ({ firstCheck }: CheckGroup): boolean => firstCheck.level === 'fail';
  const troubles = groupChecks(checks.filter(({ level }) => level === 'fail' || level === 'warn'));

  // Leave out warnings that `--fix` can repair, because `--fix` lists its changes itself.
  const notes = troubles
    .filter(group => hasFailed(group) || group.firstCheck.changes === undefined)
    .toSorted((a, b) => Number(hasFailed(b)) - Number(hasFailed(a)))
    .map(group => renderNoteForTerminal(checkNote(group), colour, MESSAGE_LINES));
  const { lines, omissionNotice } = fitNotesToScreen(notes, RESULT_LINES);

  const failures = troubles.filter(hasFailed).length;
  const answer =
    failures === 0
      ? 'A deploy has all that it needs.'
      : `A deploy needs ${plural(failures, 'thing')} first.`;
  const footer = `${omissionNotice}--details shows all ${checks.length} checks, with commands.`;

  return [
    ...wrapText(answer, 0).map(line => styledText(colour, failures === 0 ? 'bold' : 'red', line)),
    ...(lines.length === 0 ? [] : ['', ...lines]),
    '',
    ...next,
    styledText(colour, 'dim', footer),
  ].join('\n');
}

/** Turns a check into a note. Includes the repair command only for a failed check that `--fix` cannot repair. */
function checkNote({ firstCheck: check, hosts, resultSentence }: CheckGroup): Note {
  const { todo, command } =
    check.level === 'fail' && check.changes === undefined ? check.fix : NO_FIX;
  return newNote({
    severity: check.level === 'fail' ? 'error' : 'warning',
    places: check.host === HERE ? [] : hosts,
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
export const autoFixableChecksOfHost = (
  host: string,
  results: readonly ConditionResult[],
): AutoFixableCheck[] =>
  results.flatMap(result =>
    result.changes === undefined ? [] : [{ host, result: { ...result, changes: result.changes } }],
  );

/** Lists the changes that the user is asked to confirm. A change names its machines unless it is for all of them. */
export function proposedFixLines(checks: readonly AutoFixableCheck[]): string[] {
  const hostsByTask = new Map<string, string[]>();
  const hostsBySetting = new Map<string, string[]>();
  for (const { host, result } of checks) {
    for (const change of result.changes)
      if (change.kind === 'setting')
        appendTo(hostsBySetting, `${change.name} = ${change.value}`, host);
    if (result.changes.some(({ kind }) => kind !== 'setting'))
      appendTo(hostsByTask, result.todo, host);
    if (result.alsoDoes !== undefined) appendTo(hostsByTask, result.alsoDoes, host);
  }

  const settingsByRange = new Map<string, string[]>();
  for (const [setting, hosts] of hostsBySetting)
    appendTo(settingsByRange, addressRangeText(hosts), setting);

  const files = new Set(checks.flatMap(({ result }) => result.changes).flatMap(filesWrittenBy));
  const wholeRange = addressRangeText(hostsToPrepare(checks));
  const rangeSuffix = (range: string): string => (range === wholeRange ? '' : ` (${range})`);

  return [
    ...[...hostsByTask].map(([task, hosts]) => `${task}${rangeSuffix(addressRangeText(hosts))}`),
    ...[...settingsByRange].map(
      ([range, settings]) => `Kernel settings: ${settings.join(', ')}${rangeSuffix(range)}`,
    ),
    ...(files.size === 0 ? [] : [`For that, write ${[...files].join(', ')}`]),
  ].flatMap(text => renderNoteForTerminal(noticeNote(text), 'never'));
}

function filesWrittenBy(change: MachineChange): string[] {
  if (change.kind === 'setting') return [SYSCTL_FILE];
  return 'path' in change ? [change.path] : [];
}

function appendTo<Value>(
  lists: Map<string, Value[]>,
  key: string,
  ...values: readonly Value[]
): void {
  lists.set(key, [...(lists.get(key) ?? []), ...values]);
}

export const hostsToPrepare = (checks: readonly AutoFixableCheck[]): string[] => [
  ...new Set(checks.map(({ host }) => host)),
];
