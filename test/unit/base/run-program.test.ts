import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { runProgram } from '#deploy/base/run-program.ts';
import { warnIfGitIsMissing } from '#deploy/cli/missing-git.ts';
import { countUncommittedFiles } from '#deploy/remote/repository/working-tree.ts';

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-path-'));
});
afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
  rmSync(folder, { recursive: true });
});

/** Leaves nothing on the PATH but a git that fails with this text. */
function withFailingGit(text: string): void {
  writeFileSync(join(folder, 'git'), `#!/bin/sh\necho "${text}" >&2; exit 1\n`, { mode: 0o755 });
  vi.stubEnv('PATH', folder);
}

it('a program that is not on the PATH is named, with a way out', async () => {
  vi.stubEnv('PATH', folder);
  await expect(runProgram('git', ['status'])).rejects.toMatchObject({
    problem: { code: 'E_NOT_INSTALLED', message: 'git is not installed here, or not on the PATH.' },
  });
});

it("the placeholder for git on a Mac without Apple's developer tools counts as no git", async () => {
  withFailingGit(
    'xcrun: error: invalid active developer path (/Library/Developer/CommandLineTools)',
  );
  await expect(runProgram('git', ['status'])).rejects.toMatchObject({
    problem: { code: 'E_NOT_INSTALLED', hint: expect.stringContaining('xcode-select --install') },
  });
});

it('a run warns of what it cannot check without git, and only then', async () => {
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  await warnIfGitIsMissing();
  expect(write).not.toHaveBeenCalled();
  vi.stubEnv('PATH', folder);
  await warnIfGitIsMissing();
  expect(write.mock.calls.join()).toMatch(/^warning: git is not installed.*newer\sdeploy/s);
});

it('a repository that git refuses is not taken for a folder outside git', async () => {
  expect(await countUncommittedFiles(folder, [])).toBeNull();
  withFailingGit('fatal: detected dubious ownership in repository');
  await expect(countUncommittedFiles(folder, [])).rejects.toMatchObject({
    problem: { code: 'E_GIT', message: expect.stringContaining('dubious ownership') },
  });
});
