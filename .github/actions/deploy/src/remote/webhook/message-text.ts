import { escapeControlCharacters } from '../../base/safe-text/visible.ts';

/** A run sends this message to the team. The service "plain JSON" gets these fields as they are, so they are a public format. */
export interface TeamMessage {
  readonly cluster: string;
  /** Such as `deploy`. */
  readonly command: string;
  /** GitHub's actor, or `user@machine`. */
  readonly actor: string;
  /** The `outcome` of the run's report. */
  readonly outcome: string;
  /** The subject of the run, or the findings of `drift`. */
  readonly details: readonly string[];
  /** The run's result, after the verdict on the cluster if there is one. */
  readonly verdict: string;
  readonly commit: string | null;
  /** The job, else the page of the commit; null if there is neither. */
  readonly link: string | null;
}

/** WeCom has the lowest limit: 2,048 bytes of UTF-8. */
const MAX_TEXT_BYTES = 2000;
const MAX_LINE_BYTES = 500;

/**
 * Returns a line in which no chat finds a mention or markup. Feishu reads `<at …>` and `[text](url)`, and WeCom `<@…>`
 * and `<a …>`. Neither documents an escape, so `<` and `@` become their full-width forms. `ada@laptop` is no mention.
 */
const inertLine = (line: string): string =>
  escapeControlCharacters(line.toWellFormed())
    .replaceAll('<', '＜')
    .replace(/(?<![A-Za-z0-9])@|@(?=\d{11}|(?:all|channel|everyone|here)\b|[^\w])/gi, '＠')
    .replaceAll('](', '] (');

function clipToBytes(line: string, limit: number): string {
  if (Buffer.byteLength(line) <= limit) return line;

  const { read } = new TextEncoder().encodeInto(
    line,
    new Uint8Array(limit - Buffer.byteLength('…')),
  );
  return `${line.slice(0, read)}…`;
}

/** Returns the text for a chat. It begins with "StarRocks", which a bot that demands a keyword can rely on. */
export function teamMessageText(message: TeamMessage): string {
  const { cluster, command, actor, details, verdict, commit, link } = message;
  const place = link ?? (commit === null ? [] : `Commit ${commit.slice(0, 12)}`);
  const lines = [`StarRocks ${cluster}: ${command} by ${actor}`, ...details, verdict]
    .concat(place)
    .map(inertLine);

  // Only the longest lines are cut, so that the result and the link survive any number of details.
  for (let limit = MAX_LINE_BYTES; ; limit = Math.floor(limit * 0.9)) {
    const text = lines.map(line => clipToBytes(line, limit)).join('\n');
    if (Buffer.byteLength(text) <= MAX_TEXT_BYTES) return text;
  }
}
