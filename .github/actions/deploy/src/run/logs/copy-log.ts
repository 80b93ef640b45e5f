import { plural } from '#compiler/diagnostics/message-text.ts';
import { type LogQuery, type MeasuredLog, streamLogPart } from '../../remote/machine/read-logs.ts';

const LINE_BREAK = 0x0a;
const LONGEST_LINE_MIB = 2;

export const bytesOfLog = ({ parts }: MeasuredLog): number => parts.reduce((sum, { bytes }) => sum + bytes, 0);

/** Returns the size to which the largest logs are cut so that all fit into `limit`; Infinity if they fit as they are. */
export function largestLogSize(sizes: readonly number[], limit: number): number {
  let left = limit;
  for (const [at, size] of sizes.toSorted((a, b) => a - b).entries()) {
    const share = Math.floor(left / (sizes.length - at));
    if (size > share) return share;
    left -= size;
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
  let excess = Math.max(0, bytesOfLog(log) - maxBytes);
  for (const part of log.parts) {
    const skip = Math.min(excess, part.bytes);
    excess -= skip;
    if (skip === part.bytes) continue;
    let [received, tooLong] = [0, 0];
    // The start of the current line; null while the rest of a line is dropped.
    let held: Buffer[] | null = skip > 0 ? null : [];
    let heldBytes = 0;
    for await (const chunk of streamLogPart(query, part, skip)) {
      received += chunk.length;
      onBytes(chunk.length);
      const end = chunk.lastIndexOf(LINE_BREAK) + 1;
      if (end > 0) {
        const start = held === null ? chunk.indexOf(LINE_BREAK) + 1 : 0;
        yield Buffer.concat([...(held ?? []), chunk.subarray(start, end)]).toString('utf8');
        [held, heldBytes] = [[], 0];
      }
      held?.push(chunk.subarray(end));
      heldBytes += chunk.length - end;
      if (held !== null && heldBytes > LONGEST_LINE_MIB * 2 ** 20) [held, tooLong] = [null, tooLong + 1];
    }
    if (tooLong > 0) onGap(`lacks ${plural(tooLong, 'line')} of more than ${LONGEST_LINE_MIB} MiB`);
    if (received < part.bytes - skip) onGap(`${part.place} was rotated or removed while it was read`);
  }
}
