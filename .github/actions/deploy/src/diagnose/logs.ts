import { shortenText } from '../base/safe-text/visible.ts';

// biome-ignore lint/suspicious/noControlCharactersInRegex: they are what is looked for
const colours = /\u001b\[[0-9;?]*[ -/]*[@-~]/g;

/** An FE prints its log4j configuration at every start: about 100 lines of XML that name each level and each file. */
const XML = /^\s*<.*>\s*$|^=+$/;

/** Returns the lines of a log without colours, blank lines and XML, oldest first. */
export const cleanLogLines = (text: string): string[] =>
  text
    .replace(colours, '')
    .split('\n')
    .map(line => line.trimEnd())
    .filter(line => line !== '' && !XML.test(line));

/**
 * The lines by which a process says that it is up: of StarRocksFE, of starrocks_be.cpp, and of the thrift server for
 * heartbeat_service_port, the last port that a BE opens.
 */
const UP = /\b(?:FE|BE) started successfully|heartbeat has started listening port|HeartBeat Service started correctly/;

/** Returns the lines after the last one that matches, because older problems are over. */
export const linesAfterLast = (sign: RegExp, lines: readonly string[]): string[] =>
  lines.slice(lines.findLastIndex(line => sign.test(line)) + 1);

/** Returns the lines since the node was last up. */
export const linesSinceLastUp = (lines: readonly string[]): string[] => linesAfterLast(UP, lines);

/** Returns the last line that matches, short enough for a table. */
export function lastMatchingLine(text: string, sign: RegExp): string | null {
  const line = text.split('\n').findLast(one => sign.test(one));
  return line === undefined ? null : line.trim().slice(0, 300);
}

/** Time, thread and place in the source, which a BE and an FE write before each message. */
const STAMP = /\b[IWEF]\d{4,8} [\d:.]+ +(?:\d+ )?\S+:\d+\] |\b\d{4}-\d\d-\d\d \S+ [A-Z]{4,5} \([^[]*\) \[[^\]]*\] /;

/** Removes the prefix of a log line for a narrow page, where the prefix alone would fill most of the line. */
export const withoutLogPrefix = (line: string): string => line.replace(STAMP, '');

const LINES = 30;
const WIDTH = 400;
/** The last lines of a start, which show how the process ended. */
const END = 5;
/** Lines of each stack trace. */
const FRAMES = 2;

/** The first lines of each start. */
const BEGINS = /-entrypoint: |StarRocks FE starting, version|^start time: |^using java version |^\s*-[DX]/;

/** Matches the lines of an FE or a BE that have a log level. */
const LEVELLED = /^\S+ \S+ (?:DEBUG|INFO|WARN|ERROR|FATAL) |^[IWEF]\d{4,8} /;
const SEVERE = /^\S+ \S+ (?:ERROR|FATAL) |^[EF]\d{4,8} /;
/** Matches a stack frame of Java or of a BE. */
const FRAME = /^\s+(?:at |\.\.\. \d+ more|@ +0x)/;
/**
 * Matches errors that do no harm: a BE logs one step of a normal stop as an error, and its start script may fail to
 * raise the limit of open files.
 */
const HARMLESS = /\] (?:BE|CN) exit step \d+: |: ulimit: open files: /;
/** Matches the lines of our entrypoints. Except for those of every normal start, they explain a refusal to start. */
const ENTRYPOINT = /-entrypoint: /;
const AS_USUAL = /-entrypoint: (?:waiting|founding|joining|starting) /;
/** Exceptions, and complaints of shells, the JVM and the C library. */
const COMPLAINT =
  /Exception|\b(?:error|fatal|fail(?:ed|ure)?|invalid|cannot|could not|denied|refused|unrecognized|aborted|sig[a-z]{3,4})\b/i;

function isErrorLine(line: string): boolean {
  if (HARMLESS.test(line)) return false;
  if (ENTRYPOINT.test(line)) return !AS_USUAL.test(line);
  return LEVELLED.test(line) ? SEVERE.test(line) : !FRAME.test(line) && COMPLAINT.test(line);
}

/**
 * Returns the lines of the last start that failed. If none is known to have failed, these are the lines of the last
 * start in which the process itself wrote something: the container may just have started again.
 */
function lastTrouble(text: string): string[] {
  const lines = linesSinceLastUp(cleanLogLines(text));
  const begins = lines.flatMap((line, at) => (BEGINS.test(line) && !BEGINS.test(lines[at - 1] ?? '') ? [at] : []));
  const starts = [...new Set([0, ...begins])].map((from, at, all) => lines.slice(from, all[at + 1]));
  const failed = starts.findLast(start => start.some(isErrorLine));
  return failed ?? starts.findLast(start => start.some(line => !BEGINS.test(line))) ?? starts.at(-1) ?? [];
}

/** Removes numbers, because times and counters differ between two lines that say the same. */
export const withoutNumbers = (line: string): string => line.replace(/\d+/g, '');

/**
 * Returns the lines of a log that explain why a node exits or does not start: the errors of its last failed start, each
 * with the head of its stack trace, and the last lines.
 * @param text the log after redaction: lines are cut here, and nobody would find half a secret later
 * @returns at most 30 lines of about 400 characters, oldest first
 */
export function logExcerpt(text: string): string[] {
  const lines = lastTrouble(text);
  const errors = lines.flatMap((line, at) => (isErrorLine(line) ? [at] : []));
  // Keep the first of the lines that say the same.
  const distinct = new Map(errors.toReversed().map(at => [withoutNumbers(lines[at] ?? ''), at]));
  const end = lines.flatMap((line, at) => (FRAME.test(line) ? [] : [at])).slice(errors.length > 0 ? -END : -LINES);
  const kept = new Set(
    [...end, ...[...distinct.values()].toReversed().flatMap(at => [at, ...framesAfter(lines, at)])].slice(0, LINES),
  );
  return [...kept].sort((a, b) => a - b).map(at => shortenText(lines[at] ?? '', WIDTH));
}

const framesAfter = (lines: readonly string[], at: number): number[] =>
  Array.from({ length: FRAMES }, (_, index) => at + 1 + index).filter(index => FRAME.test(lines[index] ?? ''));

/** In the details of a problem, the line before a node's log excerpt ends with this text. */
export const LOG_EXCERPT_MARKER = '; from its log:';

/** Number of last lines to show of a log that has no error. */
const GIST = 3;

/**
 * Shortens the details of a problem for a page with little room. Of log excerpts, it keeps only the first node's: from
 * its first error on, or else its last lines.
 */
export function shortenProblemDetail(detail: readonly string[]): readonly string[] {
  const [lead, ...rest] = detail;
  if (lead?.endsWith(LOG_EXCERPT_MARKER) !== true) return detail;
  const next = rest.findIndex(line => line.endsWith(LOG_EXCERPT_MARKER));
  const lines = (next < 0 ? rest : rest.slice(0, next)).filter(line => !FRAME.test(line));
  const error = lines.findIndex(isErrorLine);
  return [lead, ...lines.slice(error < 0 ? -GIST : error)];
}

/** Returns the first error of the last start that failed; null if there is none. */
export function firstLogError(text: string): string | null {
  const line = lastTrouble(text).find(isErrorLine);
  return line === undefined ? null : line.trim().slice(0, 300);
}

/**
 * Matches exits that also happen in a healthy cluster: an FE loses the leadership, misses the other followers or has to
 * copy their log; an entrypoint has waited for an FE in vain. The container's next start may succeed.
 */
const NORMAL_END =
  /transfer FE type from LEADER to|UnknownMasterException|InsufficientReplicasException|RestartRequiredException|InsufficientLogException|RollbackException|no FE of the cluster answered within|no FE registered this BE within|changed: starting over/;

/**
 * Returns true if the last start ended for a reason that may pass by itself. Only the last error counts, not those
 * before.
 */
export function exitMayBeTransient(text: string): boolean {
  const lines = lastTrouble(text);
  const last = lines.findLastIndex(line => (SEVERE.test(line) || ENTRYPOINT.test(line)) && isErrorLine(line));
  return last >= 0 && lines.slice(last).some(line => NORMAL_END.test(line));
}
