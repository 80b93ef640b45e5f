import { Writable } from 'node:stream';
import { StringDecoder } from 'node:string_decoder';
import { writeMessage } from '#compiler/command/fold-lines.ts';

/** Writes a line to standard output. */
export const printLine = (text: string): void => void process.stdout.write(`${text}\n`);

/** Writes sentences to standard output. In a terminal, their lines break between words. */
export const printText = (text: string): void => writeMessage(process.stdout, `${text}\n`);

/** Writes a line for the person to standard error, because a program may read standard output. */
export const printNotice = (text: string): void => writeMessage(process.stderr, `${text}\n`);

/** Longer lines are passed on in pieces. */
const MAX_LINE_LENGTH = 64_000;

/**
 * A stream that splits the output of a remote program into lines.
 * @param take receives each line; if it returns a promise, the stream waits for it before the next line
 */
export class LineSplitter extends Writable {
  #partialLine = '';

  constructor(take: (line: string) => void | Promise<void>) {
    const decoder = new StringDecoder('utf8');
    super({
      write: (chunk, _encoding, done) => {
        const lines = (this.#partialLine + decoder.write(chunk)).split('\n');
        this.#partialLine = lines.pop() ?? '';
        if (this.#partialLine.length > MAX_LINE_LENGTH) {
          lines.push(this.#partialLine.slice(0, MAX_LINE_LENGTH));
          this.#partialLine = this.#partialLine.slice(MAX_LINE_LENGTH);
        }
        takeEachLine(lines, take).then(() => done(), done);
      },
      final: done => {
        const last = this.#partialLine + decoder.end();
        takeEachLine(last === '' ? [] : [last], take).then(() => done(), done);
      },
    });
  }
}

async function takeEachLine(
  lines: readonly string[],
  take: (line: string) => void | Promise<void>,
): Promise<void> {
  for (const line of lines) {
    const pending = take(line);
    if (pending !== undefined) await pending;
  }
}

/** One promise for each full stream, shared by all writers. It resolves when the stream has drained. */
const drainPromises = new Map<NodeJS.WriteStream, Promise<void>>();

/** Writes, and returns a promise if the stream is full. A closed pipe (`| head`) also ends the wait. */
export function writeWithBackpressure(
  stream: NodeJS.WriteStream,
  text: string,
): void | Promise<void> {
  if (stream.write(text)) return undefined;

  const pendingDrain = drainPromises.get(stream);
  if (pendingDrain !== undefined) return pendingDrain;

  const drained = new Promise<void>(resolve => {
    const endWait = (): void => {
      stream.off('drain', endWait).off('close', endWait);
      drainPromises.delete(stream);
      resolve();
    };
    stream.on('drain', endWait).on('close', endWait);
  });
  drainPromises.set(stream, drained);
  return drained;
}
