import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { VERSION } from '#deploy/base/version.ts';
import { PROGRAM_PATH, UPDATE_SOURCE_FILE_PATH } from '#deploy/features/install/program-files.ts';
import { writeOldDigestsBack } from '../forged-digests.ts';
import { GitHubServer } from '../github/server.ts';
import { independentTests } from '../story-runner.ts';
import { hasTools, Repository } from './act.ts';

describe.skipIf(!hasTools)('a pull request that edits a folded file, under a real runner', () => {
  independentTests();
  let api: GitHubServer;
  let repository: Repository;

  const read = (path: string): string => readFileSync(join(repository.clone, path), 'utf8');
  const compile = () =>
    execFileSync(process.execPath, [PROGRAM_PATH, 'compile'], {
      cwd: repository.clone,
      stdio: 'pipe',
    });

  beforeAll(async () => {
    api = await GitHubServer.start();
    repository = new Repository(api, {}, 'init');
    repository.write(UPDATE_SOURCE_FILE_PATH, '{ "source": "github.com/acme/starrocks-ha" }\n');
    compile();
    repository.commit('the cluster');
    repository.push();
    api.publishProgram('acme/starrocks-ha', VERSION, read(PROGRAM_PATH));
  });

  afterAll(async () => {
    repository?.remove();
    await api?.stop();
  });

  function pushBranch(name: string, change: () => void): void {
    repository.git('checkout', '-q', '-f', '-B', 'main', repository.main);
    change();
    repository.commit('Tidy up');
    repository.git('push', '-q', 'origin', `HEAD:refs/heads/${name}`);
  }

  const checks = (number: number, branch: string) =>
    repository.act('pull_request', 'pull-request.yml', repository.proposeBranch(number, branch));
  const commentOn = (number: number) => api.comments.find(({ issue }) => issue === number)?.body;

  it('is named if it changes one byte of the program, even the byte that would keep the program silent', async () => {
    pushBranch('one-byte', () => {
      const bytes = readFileSync(join(repository.clone, PROGRAM_PATH));
      const at = bytes.indexOf('"/.github"');
      expect(at).toBeGreaterThan(0);
      bytes.write('_', at + 2);
      writeFileSync(join(repository.clone, PROGRAM_PATH), bytes);
    });
    const { jobs, log } = await checks(7, 'one-byte');
    expect(jobs, log).toMatchObject({ plan: 'success' });
    expect(commentOn(7)).toMatch(
      new RegExp(
        `${PROGRAM_PATH}: This program is NOT the published version ${VERSION}.*\n## `,
        's',
      ),
    );
  });

  it('fails the check if it edits digests.txt to hide a restart, and the workflow commits the true digests', async () => {
    pushBranch('digests', () => {
      const earlier = read('generated/digests.txt');
      repository.write(
        'cluster.yaml',
        `${read('cluster.yaml')}defaults: { fe_conf: { enable_udf: true } }\n`,
      );
      compile();
      writeOldDigestsBack(join(repository.clone, 'generated'), earlier);
      compile();
    });
    const forged = await checks(8, 'digests');
    expect(forged.jobs, forged.log).toEqual({
      check: 'failure',
      plan: 'failure',
      compile: 'success',
      gate: 'failure',
    });
    expect(commentOn(8)).toMatch(/## .*restarts 3 FEs.*do not follow from the base commit/s);
    const repaired = await checks(8, 'digests');
    expect(repaired.jobs, repaired.log).toEqual({
      check: 'success',
      plan: 'success',
      compile: 'skipped',
      gate: 'success',
    });
    expect(commentOn(8)).toMatch(/## .*restarts 3 FEs/);
  });
});
