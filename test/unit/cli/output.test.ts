import { PassThrough } from 'node:stream';
import { expect, it } from 'vitest';
import { LineSplitter, writeWithBackpressure } from '#deploy/cli/output.ts';

async function linesOf(...chunks: (string | Buffer)[]): Promise<string[]> {
  const lines: string[] = [];
  const stream = new LineSplitter(line => void lines.push(line));
  for (const chunk of chunks) stream.write(chunk);
  await new Promise<void>(done => stream.end(done));
  return lines;
}

it('LineSplitter emits whole lines however the chunks are cut, and a last line without a newline', async () => {
  const umlaut = Buffer.from('ü');
  expect(await linesOf('a\nb', 'c\n\n', umlaut.subarray(0, 1), umlaut.subarray(1))).toEqual([
    'a',
    'bc',
    '',
    'ü',
  ]);
  expect(await linesOf('a\n')).toEqual(['a']);
});

it('LineSplitter splits an overlong line at 64,000 characters instead of buffering it', async () => {
  const lines = await linesOf('x'.repeat(100_000), '\n');
  expect(lines.map(({ length }) => length)).toEqual([64_000, 36_000]);
});

it('writeWithBackpressure leaves no listener on a stream that has drained', async () => {
  const stream = new PassThrough({ highWaterMark: 1 });
  const drained = writeWithBackpressure(stream as unknown as NodeJS.WriteStream, 'more than fits');
  expect(stream.listenerCount('close')).toBe(1);

  stream.resume();
  await drained;
  expect([stream.listenerCount('drain'), stream.listenerCount('close')]).toEqual([0, 0]);
});
