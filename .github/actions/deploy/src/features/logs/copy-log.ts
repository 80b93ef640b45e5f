import { plural } from '#compiler/base/message-text.ts';
import { type LogQuery, type MeasuredLog, streamLogPart } from './read-logs.ts';

const LINE_BREAK = 0x0a;
const LONGEST_LINE_MIB = 2;

export const bytesOfLog = ({ parts }: MeasuredLog): number =>
  parts.reduce((sum, { bytes }) => sum + bytes, 0);

/** Returns the size to which the largest logs are cut so that all fit into `limit`; Infinity if they fit as they are. */
export function largestLogSize(sizes: readonly number[], limit: number): number {
  let remainingBytes = limit;
  for (const [index, size] of sizes.toSorted((a, b) => a - b).entries()) {
    const share = Math.floor(remainingBytes / (sizes.length - index));
    if (size > share) return share;
    remainingBytes -= size;
  }
  return Number.POSITIVE_INFINITY;
}

interface CopyEvents {
  readonly onBytes: (count: number) => void;
  /** Gets one clause for each reason why lines are missing. */
  readonly onGap: (gap: string) => void;
}

/**
 * Streams the newest `maxBytes` of a log. It passes on only whole lines, because half of a secret cannot be recognised.
 * @throws DeployError if the machine does not answer
 */
export async function* wholeLinesOfLog(
  query: LogQuery,
  log: MeasuredLog,
  maxBytes: number,
  { onBytes, onGap }: CopyEvents,
): AsyncGenerator<string> {
  let excessBytes = Math.max(0, bytesOfLog(log) - maxBytes);
  for (const part of log.parts) {
    const skipBytes = Math.min(excessBytes, part.bytes);
    excessBytes -= skipBytes;
    if (skipBytes === part.bytes) continue;

    let receivedBytes = 0;
    let droppedLines = 0;
    // The start of the current line; null while the rest of a line is dropped.
    let lineStart: Buffer[] | null = skipBytes > 0 ? null : [];
    let lineStartBytes = 0;
    for await (const chunk of streamLogPart(query, part, skipBytes)) {
      receivedBytes += chunk.length;
      onBytes(chunk.length);

      const end = chunk.lastIndexOf(LINE_BREAK) + 1;
      if (end > 0) {
        const start = lineStart === null ? chunk.indexOf(LINE_BREAK) + 1 : 0;
        yield Buffer.concat([...(lineStart ?? []), chunk.subarray(start, end)]).toString('utf8');
        lineStart = [];
        lineStartBytes = 0;
      }

      lineStart?.push(chunk.subarray(end));
      lineStartBytes += chunk.length - end;
      if (lineStart !== null && lineStartBytes > LONGEST_LINE_MIB * 2 ** 20) {
        lineStart = null;
        droppedLines += 1;
      }
    }

    if (droppedLines > 0)
      onGap(`lacks ${plural(droppedLines, 'line')} of more than ${LONGEST_LINE_MIB} MiB`);
    if (receivedBytes < part.bytes - skipBytes)
      onGap(`${part.place} was rotated or removed while it was read`);
  }
}
