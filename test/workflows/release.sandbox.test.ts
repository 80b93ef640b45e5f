import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { VERSION } from '#deploy/base/version.ts';
import { GitHubServer } from '../github/server.ts';
import { hasTools, type Ran, Repository } from './act.ts';
import { PASSED_STORY_JOBS, STORY_SHARDS } from './story-jobs.ts';

describe.skipIf(!hasTools)("this repository's own tests, under a real runner", () => {
  let api: GitHubServer;
  let repository: Repository;

  beforeAll(async () => {
    api = await GitHubServer.start();
    repository = new Repository(api, {});
  });

  afterAll(async () => {
    repository?.remove();
    await api?.stop();
  });

  /** These jobs install packages and start containers, so here they only say what they would do. */
  const playTools = (): void => {
    for (const name of ['npm', 'sudo', 'docker', 'gh'])
      repository.tool(name, `echo "${name} $*" >>'${repository.folder}/said'`);
    repository.tool('jq', 'echo haproxy:3.4.8');
  };

  it('run on a push to main, in containers, with each phase of .ci/run and each shard of the stories once', async () => {
    playTools();
    const payload = {
      ref: 'refs/heads/main',
      after: repository.head,
      repository: { is_template: true },
    };
    const { jobs, log } = await repository.act('push', 'ci.yml', payload);
    expect(jobs, log).toEqual({
      scope: 'success',
      test: 'success',
      lab: 'success',
      ...PASSED_STORY_JOBS,
    });
    const commands = repository
      .said()
      .filter(line => !line.startsWith('sudo sysctl'))
      .map(line => line.replace(/^docker run .*\.ci\/run "\$@" \./, 'in Docker: .ci/run'));
    expect(commands.sort()).toEqual([
      'in Docker: .ci/run --only equipped,searches,mutations,lab',
      'in Docker: .ci/run --only lint,quick',
      ...STORY_SHARDS.map(shard => `in Docker: .ci/run --stories ${shard}`),
    ]);
  });

  /**
   * Pushes the tag. The reports say that a story has failed on one release of StarRocks. Its job stays green, because act,
   * unlike GitHub, ends the whole run when a called workflow fails. rules.ts checks the condition for that case.
   */
  function release(failing: string): Promise<Ran> {
    playTools();
    for (const one of ['3.5.21', '4.1.8']) {
      const folder = join(repository.folder, 'reports', one);
      const about = {
        release: one,
        stories: ['life'],
        required: one === '4.1.8' ? ['life'] : [],
        leftOut: [],
      };
      const complaints = one === failing ? ['failed: grows: no leader'] : [];
      mkdirSync(folder, { recursive: true });
      writeFileSync(join(folder, 'about.json'), JSON.stringify(about));
      writeFileSync(
        join(folder, 'tested.json'),
        JSON.stringify([{ name: 'life.lab.test.ts', seconds: 1, complaints }]),
      );
    }
    repository.tool('gh', `cp -r '${repository.folder}/reports' "$7"`);
    const npm = execFileSync('sh', ['-c', 'command -v npm'], { encoding: 'utf8' }).trim();
    repository.tool(
      'npm',
      `case $1 in pkg | pack) exec ${npm} "$@";; esac; echo "npm $*" >>'${repository.folder}/said'`,
    );
    repository.tool(
      'sudo',
      `case $* in *' days '*) mkdir report && echo '3 days played' >report/summary.txt;; esac
        echo "sudo $*" >>'${repository.folder}/said'`,
    );
    repository.git('push', '-q', 'origin', `HEAD:refs/tags/v${VERSION}`);
    const payload = {
      ref: `refs/tags/v${VERSION}`,
      after: repository.head,
      repository: { is_template: true },
    };
    return repository.act('push', 'release.yml', payload);
  }

  it('hold up a release if a story fails on the recommended release of StarRocks', async () => {
    const { jobs, log } = await release('4.1.8');
    expect([jobs['release'], api.release, log]).toEqual([
      'failure',
      {},
      expect.stringContaining('life on StarRocks 4.1.8'),
    ]);
  });

  it('run before a release, which is published with all its files, checksums and attestations, and reports the other series', async () => {
    const { jobs, summaries, log } = await release('3.5.21');
    expect([jobs['release'], Object.values(jobs).includes('failure')], log).toEqual([
      'success',
      false,
    ]);
    expect(api.release['body']).toContain(
      [
        '- **3.5.21:** 0 of 1 stories passed.',
        '  - `life`: ❌ grows: no leader',
        '- **4.1.8:** 1 of 1 stories passed.',
      ].join('\n'),
    );
    expect(repository.said()).toEqual(
      expect.arrayContaining([
        ...[1, 2, 3, 4].map(shard => expect.stringMatching(`^docker run .* --all ${shard}/4$`)),
        expect.stringMatching(
          / npm run test:real -- --release 4.1.10 --next 4.2.2 --shard 2\/11 --report report$/,
        ),
        expect.stringMatching(/ npm run test:real -- days --runs 3 /),
        'docker pull haproxy:3.4.8',
      ]),
    );
    expect(summaries.toSorted()).toEqual(
      ['3 days played', 'Stories on real StarRocks'].map(text => expect.stringContaining(text)),
    );
    const packed = `starrocks-ha-${VERSION}.tgz`;
    expect(repository.said().slice(-4)).toEqual([
      'npm ci',
      ...['SHA256SUMS', packed, 'starrocks-ha.cjs'].map(file => `attest release/${file}`),
    ]);
    expect(api.release).toMatchObject({ tag_name: `v${VERSION}`, name: VERSION, draft: false });
    expect([...api.assets.keys()].toSorted()).toEqual(['SHA256SUMS', packed, 'starrocks-ha.cjs']);
    const digest = createHash('sha256')
      .update(api.assets.get(packed) ?? '')
      .digest('hex');
    expect(api.assets.get('SHA256SUMS')?.toString()).toContain(`${digest}  ${packed}\n`);
  });
});
