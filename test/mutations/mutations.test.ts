import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { afterAll, describe, expect, it } from 'vitest';
import { patches as allPatches, type Patch, patched } from './patch.ts';
import type { Answer } from './runner.ts';

/** A program without one of its rules may never end. */
const LIMIT_MS = 100_000;

/** `TEST_MUTATIONS` names the patches to try, with spaces between them. */
const chosen = process.env['TEST_MUTATIONS']?.split(' ');
const patches = allPatches.filter(({ name }) => chosen?.includes(name) ?? true);

let runner: ChildProcess | undefined;
let answers: AsyncIterator<string>;

/** Whether the program still has the lines that this patch takes out. */
function applies(patch: Patch): boolean {
  try {
    return patched(patch).size > 0;
  } catch {
    return false;
  }
}

/** Starts runner.ts, which tries these patches one after the other. */
function start(names: readonly string[]): void {
  const env = { ...process.env, VITEST: undefined } as NodeJS.ProcessEnv;
  const args = ['compiler/run.mjs', 'test/mutations/runner.ts', ...names];
  const child = spawn(process.execPath, args, {
    detached: true,
    stdio: ['ignore', 'pipe', 'inherit'],
    env,
  });
  const lines = createInterface(child.stdout);
  runner = child;
  answers = (async function* () {
    for await (const line of lines) if (line.startsWith('{"outcomes":')) yield line;
  })();
}

async function next(): Promise<Answer> {
  const limit = setTimeout(stop, LIMIT_MS);
  const { value } = await answers.next();
  clearTimeout(limit);
  if (value !== undefined) return JSON.parse(value);
  // The remaining patches get a new runner.
  runner = undefined;
  throw new Error(`The runner has ended, or gave no answer within ${LIMIT_MS / 1000} s.`);
}

/** Ends the runner and its workers. */
function stop(): void {
  if (runner?.exitCode === null && runner.pid !== undefined) process.kill(-runner.pid, 'SIGKILL');
}

afterAll(stop);

/** A rule that nobody would miss is no rule. */
describe('a patch that removes a safety rule makes the expected tests fail', () => {
  it.for(patches.map(patch => [patch.name, patch] as const))('%s', async ([, patch], { task }) => {
    if (runner === undefined) {
      const wanted = task.suite?.tasks.filter(({ mode }) => mode === 'run').map(({ name }) => name);
      const remaining = patches.slice(patches.indexOf(patch));
      start(
        remaining.filter(one => wanted?.includes(one.name) && applies(one)).map(({ name }) => name),
      );
    }
    const { missedBy } = patch;
    expect([patched(patch).size, missedBy.length]).not.toContain(0);
    const told: Answer[] = [];
    for (const _file of new Set(missedBy.map(({ file }) => file))) told.push(await next());
    const said = told.map(answer => answer.said).join('\n');
    const expected = missedBy.map(({ name }) => `failed: ${name}`);
    expect(told.flatMap(({ outcomes }) => outcomes).sort(), said).toEqual(expected.sort());
    for (const { says } of missedBy) expect(said).toContain(says);
  });
});
