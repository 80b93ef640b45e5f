import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { VERSION } from '#deploy/base/version.ts';
import { GitHubServer } from '../github/server.ts';
import { hasTools, Repository } from './act.ts';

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

  it('run on a push to main, both as `npm test` and as .ci/run in a container', async () => {
    playTools();
    const payload = { ref: 'refs/heads/main', after: repository.head, repository: { is_template: true } };
    const { jobs, log } = await repository.act('push', 'ci.yml', payload);
    expect(jobs, log).toEqual({ scope: 'success', test: 'success', lab: 'success' });
    expect(
      repository
        .said()
        .filter(line => !line.startsWith('sudo sysctl'))
        .sort(),
    ).toEqual([expect.stringMatching(/^docker run .*\.ci\/run/), 'npm ci', 'npm test']);
  });

  it('run before a release, which is published only with all its files, checksums and attestations', async () => {
    playTools();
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
    const payload = { ref: `refs/tags/v${VERSION}`, after: repository.head, repository: { is_template: true } };
    const { jobs, summaries, log } = await repository.act('push', 'release.yml', payload);
    expect([jobs['release'], new Set(Object.values(jobs))], log).toEqual(['success', new Set(['success'])]);
    expect(repository.said()).toEqual(
      expect.arrayContaining([
        expect.stringMatching(/^docker run .* --all$/),
        expect.stringMatching(/ npm run test:real -- --release 4.1.8 --next 4.2.0 --shard 2\/3 --report report$/),
        expect.stringMatching(/ npm run test:real -- days --runs 3 /),
        'docker pull haproxy:3.4.8',
      ]),
    );
    expect(summaries.toSorted()).toEqual(
      ['3 days played', 'Stories on real StarRocks'].map(text => expect.stringContaining(text)),
    );
    const packed = `starrocks-ha-${VERSION}.tgz`;
    expect(repository.said().slice(-6)).toEqual([
      'npm ci',
      'npm run lint',
      'npm test',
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
