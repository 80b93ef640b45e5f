import { PassThrough } from 'node:stream';
import { text as readText } from 'node:stream/consumers';
import { shellQuote } from '#compiler/base/shell-words.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../../base/error.ts';
import { runStreamedCommand } from '../../remote/machine/session/attached.ts';
import type { StreamingConnection } from '../../remote/ssh/connection.ts';
import script from './read-logs.sh';

/** The lines to read from one machine. Times are milliseconds since 1970 by its own clock. */
export interface LogQuery {
  readonly connection: Pick<StreamingConnection, 'attach' | 'exec'>;
  readonly host: Pick<CompiledHost, 'address'> & {
    readonly ssh: Pick<CompiledHost['ssh'], 'sudo'>;
  };
  readonly sinceMs: number;
  readonly nowMs: number;
  /** Only lines with this text, in upper or lower case; '' for all. */
  readonly text: string;
}

/** A container, a conf file, or the log folder of a node. */
export interface LogPlace {
  readonly kind: 'container' | 'conf' | 'fe' | 'be' | 'cn';
  /** The container's name, or a path on the machine. */
  readonly place: string;
  /** Its name in the output. The logs of a folder are below that name. */
  readonly name: string;
}

/** A log with its rotated files, oldest first. */
export interface MeasuredLog {
  readonly name: string;
  readonly parts: readonly LogPart[];
  /** Why lines are missing, in the machine's words. */
  readonly errors: readonly string[];
}

interface LogPart {
  readonly kind: 'container' | 'conf' | 'log';
  readonly place: string;
  /** The size of the chosen lines. */
  readonly bytes: number;
}

/** `fe.log` for `fe.log.20260102-1.gz`, and `be.INFO` for `be.INFO.log.20260102-030405`. */
const logOfFile = (file: string): string =>
  file.replace(/(\.\d[\d.-]*)?(\.gz)?$/, '').replace(/(?<=\.[A-Z]+)\.log$/, '');

/** Finds the logs, and how many bytes of each the query chooses. @throws DeployError if the machine does not answer */
export async function measureLogs(
  query: LogQuery,
  places: readonly LogPlace[],
): Promise<MeasuredLog[]> {
  const output = await readText(
    outputOf(query, ['measure', ...places.flatMap(({ kind, place }) => [kind, place])]),
  );
  const sizeLines = [...output.matchAll(/^size (\d+) (-|\w[\w.-]*) (\d+) (?:(.*) )?(\d+) $/gm)];

  const files = sizeLines.flatMap(
    ([, placeIndex, file = '', writtenSeconds, error = '', bytes]) => {
      const logPlace = places[Number(placeIndex)];
      if (logPlace === undefined) return [];

      const { kind, place, name } = logPlace;
      const source =
        kind === 'container' || kind === 'conf'
          ? { kind, place, name }
          : { kind: 'log' as const, place: `${place}/${file}`, name: `${name}/${logOfFile(file)}` };

      // A file is compressed after its rotation, so its last write may be later than that of the current file.
      const order = file === logOfFile(file) ? Number.MAX_SAFE_INTEGER : Number(writtenSeconds);
      return { ...source, order, error: error.trim(), bytes: Number(bytes) };
    },
  );

  return [...Map.groupBy(files, ({ name }) => name)].map(([name, parts]) => ({
    name,
    parts: parts.toSorted((a, b) => a.order - b.order),
    errors: [...new Set(parts.flatMap(({ error }) => error || []))],
  }));
}

/** Streams the measured lines of one file, without the first `skip` bytes. @throws DeployError */
export const streamLogPart = (
  query: LogQuery,
  { kind, place, bytes }: LogPart,
  skip: number,
): AsyncIterable<Buffer> => outputOf(query, ['send', kind, place, `${skip}`, `${bytes - skip}`]);

/** Anything before this line is output of the login shell. */
const HEADING = '\nstarrocks-ha logs\n';

async function* outputOf(
  { connection, host, sinceMs, nowMs, text }: LogQuery,
  task: readonly string[],
): AsyncGenerator<Buffer> {
  const period = [Math.max(0, Math.floor(sinceMs / 1000)), Math.ceil(nowMs / 1000)].map(String);
  const command = ['sh', '-c', script, 'sh', ...period, text, ...task].map(shellQuote).join(' ');

  const stdout = new PassThrough();
  const running = await runStreamedCommand(
    connection,
    { command, sudo: host.ssh.sudo, lifetime: 'tied' },
    { stdout, stderr: new PassThrough().resume() },
  );
  running.exitCode.then(
    () => stdout.end(),
    error => stdout.destroy(error),
  );

  // The output up to the heading; null once the heading has passed.
  let preamble: Buffer | null = Buffer.alloc(0);
  try {
    for await (const chunk of stdout) {
      if (preamble === null) {
        yield chunk;
        continue;
      }

      preamble = Buffer.concat([preamble, chunk]);
      const headingAt = preamble.indexOf(HEADING);
      if (headingAt < 0) continue;
      yield preamble.subarray(headingAt + HEADING.length);
      preamble = null;
    }
  } finally {
    await running.stop();
  }

  const isComplete = preamble === null && (await running.exitCode) === 0;
  if (isComplete) return;
  throw new DeployError({
    code: 'E_OBSERVE',
    host: host.address,
    message: `The command that reads the logs of ${host.address} ended early.`,
    hint: 'Run this again.',
  });
}
