import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text as readText } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { largestLogSize, wholeLinesOfLog } from '#deploy/features/logs/copy-log.ts';
import { type LogQuery, measureLogs } from '#deploy/features/logs/read-logs.ts';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "starrocks-ha's logs-"));
});
afterEach(() => rmSync(folder, { recursive: true }));

const connection: LogQuery['connection'] = {
  attach: async (command, to) => {
    const child = spawn('sh', ['-c', `printf welcome; ${command}`], {
      env: { ...process.env, SHELL: '/bin/sh' },
    });
    child.stdin.on('error', () => undefined);
    child.stdout.pipe(to.stdout, { end: false });
    return { input: child.stdin, exitCode: once(child, 'close').then(([code]) => code) };
  },
  exec: () => Promise.reject(new Error('not needed')),
};

function write(name: string, text: string | Buffer, written = '2026-01-01T00:01:00Z'): void {
  writeFileSync(join(folder, name), text);
  utimesSync(join(folder, name), new Date(written), new Date(written));
}

/** Returns the text and the gaps of each log, from the start of 2026. */
async function collected({
  text = '',
  maxBytes = 2 ** 30,
  meanwhile = (): void => undefined,
} = {}) {
  const host = { address: '10.0.0.1', ssh: { sudo: false } };
  const query = { connection, host, sinceMs: Date.parse('2026-01-01T00:00:00Z'), nowMs: 0, text };
  const logs = await measureLogs(
    query,
    (['fe', 'be'] as const).map(kind => ({ kind, place: folder, name: '' })),
  );
  meanwhile();
  const found: Record<string, string[]> = {};
  for (const log of logs) {
    const gaps = [...log.errors];
    const lines = await readText(
      wholeLinesOfLog(query, log, maxBytes, {
        onBytes: () => undefined,
        onGap: gap => gaps.push(gap),
      }),
    );
    found[log.name.slice(1)] = [lines, ...gaps];
  }
  return found;
}

it.each([
  ['fe.log', '2025-12-31 23:59:00.000Z', '2026-01-01 00:01:00.000Z'],
  ['fe.log', '2026-01-01 05:29:00.000+05:30', '2025-12-31 20:01:00.000-04:00'],
  [
    'fe.log',
    '{"@timestamp":"2025-12-31 23:59:00.000Z"',
    '{"@timestamp":"2026-01-01 00:01:00.000Z"',
  ],
  ['fe.warn.log', ' 2025-12-31 23:59:59.000Z', ' 2026-01-01 00:01:00.000Z'],
  ['fe.gc.log', '[2026-01-01T07:59:00.000+0800]', '[2026-01-01T08:01:00.000+0800]'],
  ['be.INFO', 'I20251231 23:59:00.000000', 'W20260101 00:01:00.000000'],
  ['be.INFO', 'I20251231 18:59:00.000000', 'I20251231 19:01:00.000000'],
  ['be.INFO', 'I1231 23:59:00.000000', 'I0101 00:01:00.000000'],
])('the period of %s begins between %s and %s', async (name, before, after) => {
  write(name, `${before} old\n\tat old\n${after} new\n\tat new\n`);
  expect(await collected()).toEqual({ [name]: [`${after} new\n\tat new\n`] });
});

it('a log has its rotated files of the period, oldest first and once', async () => {
  write('fe.audit.log.20251230-1.gz', gzipSync('too old\n'), '2025-12-31T00:00:00Z');
  write('fe.audit.log.20260101-9.gz', gzipSync('one\n'), '2026-01-01T01:00:00Z');
  write('fe.audit.log.20260101-10', 'two', '2026-01-01T02:00:00Z');
  write('fe.audit.log', 'three\n');
  write('be.INFO.log.20260101-000000', 'be\n');
  symlinkSync('be.INFO.log.20260101-000000', join(folder, 'be.INFO'));
  write('notes.txt', 'not ours\n');
  expect(await collected()).toEqual({ 'fe.audit.log': ['one\ntwo\nthree\n'], 'be.INFO': ['be\n'] });
});

it('the stack of a crash stays, although it follows an old line', async () => {
  write('be.out', 'I20250101 00:00:00.000000 start\n*** SIGSEGV\n');
  expect(await collected()).toEqual({ 'be.out': [expect.stringContaining('SIGSEGV')] });
});

it('a search takes its text literally, in either case, also in rotated files', async () => {
  write('fe.log.20260101-1.gz', gzipSync(`-E $(Ä) '.*\n${'other\n'.repeat(5000)}`));
  expect(await collected({ text: "-e $(ä) '.*" })).toEqual({ 'fe.log': ["-E $(Ä) '.*\n"] });
});

it('a limit keeps the newest lines, and no half of one', async () => {
  write('fe.log.20260101-1', 'old\n');
  write('fe.log', 'password=hunter2\nnew\n');
  expect(await collected({ maxBytes: 10 })).toEqual({ 'fe.log': ['new\n'] });
});

it('a limit cuts only the largest logs', () => {
  expect([largestLogSize([900, 10, 0, 500], 210), largestLogSize([200, 10], 210)]).toEqual([
    100,
    Infinity,
  ]);
});

it('a damaged file, a huge line and a rotation during the copy are named', async () => {
  write('fe.audit.log.20260101-1.gz', 'damaged');
  write('fe.out', `first\n${'x'.repeat(3 * 2 ** 20)}\nlast\n`);
  write('fe.log', 'a line\n');
  expect(await collected({ meanwhile: () => write('fe.log', '') })).toEqual({
    'fe.audit.log': ['', expect.stringContaining('gzip')],
    'fe.out': ['first\nlast\n', expect.stringContaining('lacks 1 line')],
    'fe.log': ['', expect.stringContaining('rotated')],
  });
});
