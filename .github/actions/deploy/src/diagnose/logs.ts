import { stripVTControlCharacters } from 'node:util';
import { shortenText } from '../base/safe-text/visible.ts';

/**
 * Matches the lines of XML that an FE prints at every start: its log4j configuration. These 100 or so lines name every
 * log level, and so could be mistaken for errors.
 */
const XML = /^\s*<.*>\s*$|^=+$/;

/** Returns the lines of a log without colours, blank lines, XML and refused loads, oldest first. */
export const cleanLogLines = (text: string): string[] =>
  withoutRefusedLoads(
    stripVTControlCharacters(text)
      .split('\n')
      .map(line => line.trimEnd())
      .filter(line => line !== '' && !XML.test(line)),
  );

const indexesWhere = (
  lines: readonly string[],
  matches: (line: string, index: number) => boolean,
): number[] => lines.flatMap((line, index) => (matches(line, index) ? [index] : []));

/** `recover` makes an FE refuse all loads, also StarRocks' own. Each logs stack traces, which explain no trouble. */
const REFUSED_LOAD = /disable_load_job is set to true/;

/** An entry of an FE's log ends with its last stack frame. What follows without a log level is the JVM's own output. */
function withoutRefusedLoads(lines: readonly string[]): string[] {
  const starts = indexesWhere(
    lines,
    (line, index) => index === 0 || LEVELLED.test(line) || BEGINS.test(line),
  );
  return starts.flatMap((from, index) => {
    const entry = lines.slice(from, starts[index + 1]);
    if (!entry.some(line => REFUSED_LOAD.test(line))) return entry;
    return entry.slice(
      entry.findLastIndex(line => FRAME.test(line) || REFUSED_LOAD.test(line)) + 1,
    );
  });
}

/**
 * Matches the log lines with which an FE or a BE reports that it has started. They come from StarRocksFE, from
 * starrocks_be.cpp, and from the thrift server for heartbeat_service_port, the last port that a BE opens.
 */
const UP =
  /\b(?:FE|BE) started successfully|heartbeat has started listening port|HeartBeat Service started correctly/;

/** Returns the lines after the last one that matches `sign`, or all lines if none matches. */
export const linesAfterLastMatch = (sign: RegExp, lines: readonly string[]): string[] =>
  lines.slice(lines.findLastIndex(line => sign.test(line)) + 1);

/** Returns the lines since the node was last up. */
export const linesSinceLastSuccessfulStart = (lines: readonly string[]): string[] =>
  linesAfterLastMatch(UP, lines);

/** Returns the last line that matches, short enough for a table. */
export function lastMatchingLine(text: string, sign: RegExp): string | null {
  return quotedLine(text.split('\n').findLast(line => sign.test(line)));
}

const quotedLine = (line: string | undefined): string | null => line?.trim().slice(0, 300) ?? null;

/** Matches the prefix that a BE or an FE writes before each log message: time, thread and source location. */
const STAMP =
  /\b[IWEF]\d{4,8} [\d:.]+ +(?:\d+ )?\S+:\d+\] |\b\d{4}-\d\d-\d\d \S+ [A-Z]{4,5} \([^[]*\) \[[^\]]*\] /;

/** Removes time, thread and source location from a log line, because they would fill most of a narrow report. */
export const withoutLogPrefix = (line: string): string => line.replace(STAMP, '');

const MAX_EXCERPT_LINES = 30;
const MAX_LINE_LENGTH = 400;
/** How many final lines of a failed start a log excerpt keeps. They show how the process ended. */
const FINAL_LINES = 5;
/** How many frames of each stack trace a log excerpt keeps. */
const FRAMES_PER_TRACE = 2;

/** Matches the log lines with which a start of an FE or a BE begins. */
const BEGINS =
  /-entrypoint: |StarRocks FE starting, version|^start time: |^using java version |^\s*-[DX]/;

/** Matches the lines of an FE or a BE that have a log level. */
const LEVELLED = /^\S+ \S+ (?:DEBUG|INFO|WARN|ERROR|FATAL) |^[IWEF]\d{4,8} /;
const SEVERE = /^\S+ \S+ (?:ERROR|FATAL) |^[EF]\d{4,8} /;
/** An FE logs a failed image of its metadata only as a warning (CheckpointController, CheckpointWorker). */
const FAILED_CHECKPOINT =
  /\] (?:do checkpoint (?:failed|timeout)|create image failed|Failed to select worker to do checkpoint)/;
/** Matches a stack frame of Java or of a BE. */
const FRAME = /^\s+(?:at |\.\.\. \d+ more|@ +0x)/;
/**
 * Matches errors that do no harm: a BE logs one step of a normal stop as an error, the start scripts may fail to raise
 * a limit, and the leader logs the counters of its tablet scheduler (`TStat`), some of which count errors.
 */
const HARMLESS =
  /\] (?:BE|CN) exit step \d+: |: ulimit: (?:open files|max user processes): |^TStat /;
/**
 * Matches the log lines of our entrypoint scripts. All but the usual ones (`AS_USUAL`) say why a node did not start.
 */
const ENTRYPOINT = /-entrypoint: /;
const AS_USUAL =
  /-entrypoint: (?:waiting|founding|joining|starting|a recovery is under way:|making this FE) /;
/**
 * Matches words that mark an error in a line without a log level, such as output of a shell, the JVM or the C library.
 */
const COMPLAINT =
  /Exception|\b(?:error|fatal|fail(?:ed|ure)?|invalid|cannot|could not|denied|refused|unrecognized|aborted|sig[a-z]{3,4})\b/i;

function isErrorLine(line: string): boolean {
  if (HARMLESS.test(line)) return false;
  if (FAILED_CHECKPOINT.test(line)) return true;
  if (ENTRYPOINT.test(line)) return !AS_USUAL.test(line);
  return LEVELLED.test(line) ? SEVERE.test(line) : !FRAME.test(line) && COMPLAINT.test(line);
}

/** Matches the line with which an entrypoint script hands over to StarRocks, once for each start. */
const LAUNCH = /-entrypoint: (?:founding|joining|starting) /;

/** Returns the lines of the last two starts: the newest may only just have begun, and older ones explain nothing. */
function lastTwoStarts(lines: readonly string[]): string[] {
  const launches = indexesWhere(lines, line => LAUNCH.test(line));
  return lines.slice(launches.at(-2) ?? 0);
}

/**
 * Splits a log into the node's start attempts, and returns the lines of the last attempt that logged an error. If none
 * did, returns the last attempt in which StarRocks itself wrote something, because the newest may only just have begun.
 */
function lastTroubledStart(text: string): string[] {
  const lines = lastTwoStarts(linesSinceLastSuccessfulStart(cleanLogLines(text)));
  const firstLines = indexesWhere(
    lines,
    (line, index) => BEGINS.test(line) && !BEGINS.test(lines[index - 1] ?? ''),
  );
  const bounds = [...new Set([0, ...firstLines])];
  const starts = bounds.map((from, index) => lines.slice(from, bounds[index + 1]));

  const failed = starts.findLast(start => start.some(isErrorLine));
  return (
    failed ??
    starts.findLast(start => start.some(line => !BEGINS.test(line))) ??
    starts.at(-1) ??
    []
  );
}

/** Removes all digits from a log line, so that lines that differ only in times and counters compare as equal. */
export const withoutNumbers = (line: string): string => line.replace(/\d+/g, '');

/**
 * Returns the lines of a log that explain why a node exits or does not start: the errors of its last failed start, each
 * with the head of its stack trace, and the last lines.
 * @param text the log, with secrets already masked: long lines are cut here, and half a secret could not be masked
 * later
 * @returns at most 30 lines of about 400 characters, oldest first
 */
export function logExcerpt(text: string): string[] {
  const lines = lastTroubledStart(text);
  const errors = indexesWhere(lines, isErrorLine);

  // Keep the first of the lines that say the same.
  const firstByText = new Map(
    errors.toReversed().map(index => [withoutNumbers(lines[index] ?? ''), index]),
  );
  const errorsWithFrames = [...firstByText.values()]
    .toReversed()
    .flatMap(index => [index, ...framesAfter(lines, index)]);

  const endLength = errors.length > 0 ? FINAL_LINES : MAX_EXCERPT_LINES;
  const end = indexesWhere(lines, line => !FRAME.test(line)).slice(-endLength);

  const kept = new Set([...end, ...errorsWithFrames].slice(0, MAX_EXCERPT_LINES));
  return [...kept]
    .sort((a, b) => a - b)
    .map(index => shortenText(lines[index] ?? '', MAX_LINE_LENGTH));
}

function framesAfter(lines: readonly string[], errorIndex: number): number[] {
  const following = Array.from(
    { length: FRAMES_PER_TRACE },
    (_, offset) => errorIndex + 1 + offset,
  );
  return following.filter(index => FRAME.test(lines[index] ?? ''));
}

/** In the details of a problem, the line before a node's log excerpt ends with this text. */
export const LOG_EXCERPT_MARKER = '; from its log:';

/** Number of last lines to show of a log that has no error. */
const LINES_WITHOUT_ERROR = 3;

/**
 * Shortens the detail lines of an error for a report with little room. If they hold log excerpts, keeps only that of
 * the first node: from its first error on, or its last lines if it has no error.
 */
export function shortenProblemDetail(detail: readonly string[]): readonly string[] {
  const [lead, ...rest] = detail;
  if (lead?.endsWith(LOG_EXCERPT_MARKER) !== true) return detail;

  const nextExcerpt = rest.findIndex(line => line.endsWith(LOG_EXCERPT_MARKER));
  const lines = (nextExcerpt < 0 ? rest : rest.slice(0, nextExcerpt)).filter(
    line => !FRAME.test(line),
  );
  const firstError = lines.findIndex(isErrorLine);
  return [lead, ...lines.slice(firstError < 0 ? -LINES_WITHOUT_ERROR : firstError)];
}

/** Returns the first error of the last start that failed; null if there is none. */
export const firstLogError = (text: string): string | null =>
  quotedLine(lastTroubledStart(text).find(isErrorLine));

/** Returns the last error of a log; null if there is none. */
export const lastLogError = (text: string): string | null =>
  quotedLine(cleanLogLines(text).findLast(isErrorLine));

/** Like `lastLogError`, but prefers an error of StarRocks itself to a complaint of the script that starts it again. */
export const lastStarRocksError = (text: string): string | null =>
  quotedLine(cleanLogLines(text).findLast(line => SEVERE.test(line) && isErrorLine(line))) ??
  lastLogError(text);

/**
 * Matches the log messages of exits that also happen in a healthy cluster, after which the container's next start may
 * succeed. An FE exits if it loses the leadership, cannot reach the other followers or has to copy their log. An
 * entrypoint script exits if it has waited too long for an FE.
 */
const NORMAL_END =
  /transfer FE type from LEADER to|UnknownMasterException|InsufficientReplicasException|RestartRequiredException|InsufficientLogException|RollbackException|no FE of the cluster answered within|no FE registered this BE within|changed: starting over/;

/**
 * Returns true if the last start ended for a reason that may pass by itself. Only the last error counts, not those
 * before.
 */
export function exitMayBeTransient(text: string): boolean {
  const lines = lastTroubledStart(text);
  const last = lines.findLastIndex(
    line => (SEVERE.test(line) || ENTRYPOINT.test(line)) && isErrorLine(line),
  );
  return last >= 0 && lines.slice(last).some(line => NORMAL_END.test(line));
}
