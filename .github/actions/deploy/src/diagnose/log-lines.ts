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
