import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { makeProblem } from '#deploy/base/error.ts';
import { withAdviceForShallowClone } from '#deploy/run/plan/planning.ts';

const top = mkdtempSync(join(tmpdir(), 'shallow-'));
afterAll(() => rmSync(top, { recursive: true }));

const git = (...words: string[]) =>
  execFileSync('git', ['-c', 'user.name=a', '-c', 'user.email=a@example.com', ...words], {
    cwd: top,
    stdio: 'pipe',
  });

it('a member that git does not know is blamed on a shallow clone, until its history is fetched', async () => {
  git('init', 'origin');
  for (const message of ['first', 'second'])
    git('-C', 'origin', 'commit', '--allow-empty', '-m', message);
  git('clone', '--depth', '1', `file://${top}/origin`, 'clone');
  const problems = (['E_UNKNOWN_MEMBER', 'E_GATE'] as const).map(code =>
    makeProblem({ code, message: '', hint: 'usual' }),
  );
  const hints = async () => {
    const found = await withAdviceForShallowClone(
      { generatedFolder: `${top}/clone/generated` },
      { problems, postponed: [] },
    );
    return found.problems.map(({ hint }) => hint);
  };
  expect(await hints()).toEqual([expect.stringContaining('`git fetch --unshallow`'), 'usual']);
  git('-C', 'clone', 'fetch', '--unshallow');
  expect(await hints()).toEqual(['usual', 'usual']);
});
