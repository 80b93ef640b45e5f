import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { findClusters } from '#compiler/command/find-clusters.ts';
import {
  buildFailedReviewComment,
  buildRemovedClusterComments,
  publishReviewComment,
  reviewPullRequest,
} from '#deploy/action/review.ts';
import { DeployError } from '#deploy/base/error.ts';
import { keyFingerprint } from '#deploy/remote/ssh/known-hosts.ts';
import { escapeMarkdown } from '#deploy/report/markdown.ts';
import { Project } from '../../e2e/project.ts';
import { GitHubServer } from '../../github/server.ts';
import { keyPair } from '../../sandbox/key-pair.ts';
import { three, yaml } from '../planner/review/sides.ts';
import { gitIn } from '../remote/repository/git-in.ts';

let project: Project;
const before = process.cwd();

beforeEach(() => {
  project = new Project('');
  process.chdir(project.folder);
});

afterEach(() => {
  process.chdir(before);
  project.remove();
});

const git = (...args: string[]) => gitIn(project.folder, ...args);

function commit(text: string): string {
  project.compile(text);
  project.commit('a change');
  return git('rev-parse', 'HEAD');
}

const input = {
  clusterFile: 'cluster.yaml',
  generatedFolder: 'generated',
  knownHostsFile: '.github/known_hosts',
  baseCommit: '',
};

function event(head: string, base: string) {
  const file = join(project.folder, '.git/event.json');
  writeFileSync(
    file,
    JSON.stringify({ pull_request: { number: 7, head: { sha: head }, base: { sha: base } } }),
  );
  return { GITHUB_EVENT_PATH: file };
}

const reviewed = (head: string, base: string) => reviewPullRequest(input, event(head, base));

const added = '192.168.1.13';
const others = 'allow_outage: true\n';

describe('the plan comment on a pull request', () => {
  it('plans from cluster.yaml if nobody has compiled it', async () => {
    const opened = commit(yaml([...three, added]));
    writeFileSync('cluster.yaml', yaml(three));
    const { headline, hasChanges, markdown } = await reviewed('', opened);
    expect([headline, hasChanges]).toEqual([expect.stringContaining(`removes ${added}`), true]);
    expect(markdown).toContain('generated/ is not up to date yet');
  });

  it('says that a change calls off the restarts that may still wait for the window', async () => {
    const withDefaults = (defaults: string) =>
      commit(`${yaml(three)}restart_window: Sun 02:00-05:00 UTC\ndefaults: { ${defaults} }\n`);
    const live = 'fe_conf: { qe_slow_log_ms: 3000 }';
    withDefaults('');
    withDefaults('fe_env: { ZONE: b }');
    const waiting = withDefaults(`fe_env: { ZONE: b }, ${live}`);

    withDefaults(live);
    expect((await reviewed('', waiting)).headline).toMatch(
      /calls off the change of 3 FEs, if .*; otherwise it restarts 3 FEs/,
    );

    withDefaults('fe_env: { ZONE: c }');
    expect((await reviewed('', waiting)).headline).not.toContain('calls off');
  });

  it('only warns of the revert of an upgrade, which may never have run, but refuses the same downgrade otherwise', async () => {
    const at = (version: string) => commit(yaml(three).replace('3.3.18', version));
    const [founded, older] = [at('4.2.0'), at('4.1.8')];
    expect((await reviewed(older, founded)).problems).toMatchObject([{ code: 'E_VERSION_PATH' }]);
    const upgraded = at('4.2.0');
    const { problems, hasChanges, headline, markdown } = await reviewed(at('4.1.8'), upgraded);
    expect([problems, hasChanges, headline]).toEqual([
      [],
      true,
      expect.stringContaining(older.slice(0, 12)),
    ]);
    expect(markdown).toContain(escapeMarkdown('If the base commit is deployed: E_VERSION_PATH'));
  });

  it('compares with the last sound commit if the base has a conflict in cluster.json', async () => {
    commit(yaml(three));
    writeFileSync('generated/cluster.json', '<<<<<<< HEAD');
    project.commit('broken');
    writeFileSync('cluster.yaml', yaml([...three, added]));
    expect((await reviewed('', git('rev-parse', 'HEAD'))).headline).toContain(`adds ${added}`);
  });

  it('leaves out changes that others have merged since the pull request was opened', async () => {
    const opened = commit(yaml(three));
    git('checkout', '-q', '-b', 'change');
    const head = commit(yaml([...three, added]));
    git('checkout', '-q', 'main');
    const main = commit(yaml(three, others));
    // GitHub's trial: the newest main, and this change of it.
    git('checkout', '-q', '-b', 'trial');
    project.compile(yaml([...three, added], others));
    git('add', '-A');
    const merge = git('commit-tree', git('write-tree'), '-p', main, '-p', head, '-m', 'a trial');
    git('reset', '-q', '--hard', merge);
    const { headline, markdown } = await reviewed(head, opened);
    expect(headline).toBe(`adds ${added} as FE follower and BE; restarts no node`);
    expect(markdown).toContain(
      `For commit ${head.slice(0, 12)}, compared with ${main.slice(0, 12)}.`,
    );
  });

  it("announces a new cluster if the sample is replaced, but not if a real cluster had the sample's addresses", async () => {
    const own = yaml(three).replaceAll('192.168.1.', '192.0.2.');
    mkdirSync('.github/workflows', { recursive: true });
    writeFileSync('.github/workflows/deploy.yml', 'known-hosts: /etc/ssh/ssh_known_hosts');
    const sample = commit(yaml(three));
    expect((await reviewed(commit(own), sample)).headline).toMatch(/^bootstraps the cluster/);
    writeFileSync('.github/known_hosts', `192.168.1.10 ${keyPair().public}\n`);
    const real = commit(yaml(three));
    expect((await reviewed(commit(own), real)).markdown).toMatch(
      /FOUNDING.*metadata is on 192.168.1.10/,
    );
  });

  it('compares with the base commit of the event if the branch head is checked out, even if that is a merge', async () => {
    const opened = commit(yaml(three));
    git('checkout', '-q', '-b', 'change');
    const first = commit(yaml(three, others));
    git('checkout', '-q', 'main');
    project.commit('elsewhere');
    git('checkout', '-q', 'change');
    git('merge', '-q', '--no-ff', '-m', 'main into the change', 'main');
    const head = git('rev-parse', 'HEAD');
    expect(git('rev-parse', 'HEAD^1')).toBe(first);
    const { headline } = await reviewed(head, opened);
    expect(headline).toBe('changes allow_outage false → true; restarts no node');
  });

  it('is not overwritten by a run for an older commit that ends later', async () => {
    const opened = commit(yaml(three));
    const older = commit(yaml(three, others));
    const first = await reviewed(older, opened);
    const newer = commit(yaml([...three, added]));
    const second = await reviewed(newer, opened);
    const server = await GitHubServer.start();
    try {
      server.heads.set(7, newer);
      const env = { GITHUB_REPOSITORY: 'acme/infra', GITHUB_API_URL: server.url };
      expect(await publishReviewComment(second, 'token', env)).toBe('The comment was written.');
      expect(await publishReviewComment(first, 'token', env)).toBe(
        'The comment was not updated, because the pull request has a newer commit.',
      );
      expect(server.comments.map(one => one.body)).toEqual([second.markdown]);
    } finally {
      await server.stop();
    }
  });

  it('is not created for an unchanged cluster, but is updated if an earlier commit changed that cluster', async () => {
    const opened = commit(yaml(three));
    project.commit('elsewhere');
    const idle = await reviewed(git('rev-parse', 'HEAD'), opened);
    const busy = await reviewed(commit(yaml([...three, added])), opened);
    expect([idle.deservesNewComment, busy.deservesNewComment]).toEqual([false, true]);
    const server = await GitHubServer.start();
    try {
      const env = { GITHUB_REPOSITORY: 'acme/infra', GITHUB_API_URL: server.url };
      expect(await publishReviewComment(idle, 'token', env)).toBe(
        'There is no comment, because nothing changes.',
      );
      expect(server.comments).toEqual([]);
      await publishReviewComment(busy, 'token', env);
      expect(await publishReviewComment(idle, 'token', env)).toBe('The comment was updated.');
      expect(server.comments.map(one => one.body)).toEqual([idle.markdown]);
    } finally {
      await server.stop();
    }
  });

  it('reports no change if the files of a cluster only move to another folder', async () => {
    const opened = commit(yaml(three));
    mkdirSync('clusters/production', { recursive: true });
    for (const name of ['cluster.yaml', 'generated'])
      renameSync(name, join('clusters/production', name));
    project.commit('moved');
    const places = {
      clusterFile: 'clusters/production/cluster.yaml',
      generatedFolder: 'clusters/production/generated',
    };
    const found = await reviewPullRequest(
      { ...input, ...places },
      event(git('rev-parse', 'HEAD'), opened),
    );
    expect([found.headline, found.hasChanges]).toEqual(['changes nothing on any machine', false]);
    expect(await buildRemovedClusterComments(findClusters('.'), '', event('', opened))).toEqual([]);
  });

  it('says that the machines keep running if a cluster is removed from the repository', async () => {
    const opened = commit(yaml(three));
    const removed = (file: string) =>
      buildRemovedClusterComments(
        [{ declaredName: null, clusterYamlPath: file }],
        '',
        event('', opened),
      );
    // Its file is there, and has an error.
    expect(await removed('cluster.yaml')).toEqual([]);
    const [told, ...more] = await removed('clusters/staging/cluster.yaml');
    expect(more).toEqual([]);
    expect(told?.markdown).toContain('analytics: leaves this repository');
    expect(told?.markdown).toContain(
      'cluster.yaml is removed. The machines of this cluster keep running',
    );
  });

  it('warns about changed trusted host keys, even if nothing else changes', async () => {
    const keys = ['192.168.1.10', '192.168.1.10'].map(name => {
      const [type = '', base64 = ''] = keyPair().public.trim().split(' ');
      return {
        line: `${name} ${type} ${base64}\n`,
        shown: `${name} (${type} ${keyFingerprint(Buffer.from(base64, 'base64'))})`,
      };
    });
    const [old, forged] = keys;
    if (old === undefined || forged === undefined) throw new Error('two keys');
    mkdirSync(join(project.folder, '.github'));
    const file = join(project.folder, input.knownHostsFile);
    writeFileSync(file, `# written by trust\n${old.line}`);
    const opened = commit(yaml(three));
    expect((await reviewed(opened, opened)).hasChanges).toBe(false);
    writeFileSync(file, forged.line);
    const head = commit(yaml(three));
    const { hasChanges, headline, markdown } = await reviewed(head, opened);
    expect([hasChanges, headline]).toEqual([
      true,
      'changes which host keys are trusted; restarts no node',
    ]);
    expect(markdown).toContain('⚠️');
    const [, warning = ''] = markdown.split('> [!WARNING]\n');
    expect(warning.split('\n').slice(0, 2)).toEqual([
      expect.stringContaining(
        `> The deploy would trust other host keys: ${escapeMarkdown(forged.shown)}. A machine with such a key`,
      ),
      expect.stringContaining(
        `> The deploy would no longer trust the host keys ${escapeMarkdown(old.shown)}.`,
      ),
    ]);
  });

  it.each<[string, string, (opened: string) => string]>([
    ['its cluster.yaml does not compile', 'E_INVALID_CLUSTER', opened => opened],
    ['its base is not in the clone', 'E_BASE', () => 'f'.repeat(40)],
  ])('says that the earlier plan is no longer valid when %s', async (_what, code, baseOf) => {
    const opened = commit(yaml(three));
    const older = commit(yaml(three, others));
    const first = await reviewed(older, opened);
    if (code === 'E_INVALID_CLUSTER') {
      const file = join(project.folder, 'cluster.yaml');
      writeFileSync(file, `${readFileSync(file, 'utf8')} and a merge conflict`);
    }
    project.commit('broken');
    const head = git('rev-parse', 'HEAD');
    const problem = await reviewed(head, baseOf(opened)).then(
      () => null,
      error => (error instanceof DeployError ? error.problem : null),
    );
    expect(problem?.code).toBe(code);
    if (problem === null) throw new Error('it was reviewed');
    const told = await buildFailedReviewComment(problem, input, event(head, baseOf(opened)));
    if (told === null) throw new Error('nobody knows whose plan this is');
    const server = await GitHubServer.start();
    try {
      server.heads.set(7, older);
      const env = { GITHUB_REPOSITORY: 'acme/infra', GITHUB_API_URL: server.url };
      await publishReviewComment(first, 'token', env);
      server.heads.set(7, head);
      expect(await publishReviewComment(told, 'token', env)).toBe('The comment was updated.');
      expect(server.comments.length).toBe(1);
      const [{ body = '' } = {}] = server.comments;
      expect(body).toContain('## ❌ analytics: planning failed\n');
      expect(body).toContain(`> \`${code}\` `);
      expect(body).toContain('The earlier plan in this comment is no longer valid.');
      expect(body).toContain(`For commit ${head.slice(0, 12)}.`);
      expect(body).not.toContain('changes allow');
    } finally {
      await server.stop();
    }
  });

  it('is not written for a failure if neither base nor head contains a cluster', async () => {
    project.commit('nothing is here');
    const problem = {
      code: 'E_GENERATED_BROKEN' as const,
      host: null,
      step: null,
      message: 'It is missing.',
      hint: '',
    };
    expect(
      await buildFailedReviewComment(problem, input, event(git('rev-parse', 'HEAD'), '')),
    ).toBeNull();
  });
});

describe('the host keys of a pull request', () => {
  const key = keyPair().public.trim().split(' ').slice(0, 2).join(' ');
  const own = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
  const four = [...own, '10.0.0.4'];
  const cluster = (hosts: readonly string[], more = '') =>
    `cluster: a\nstarrocks: { version: 4.1.8 }\nmaster_host: 10.0.0.1\nhosts: [${hosts.join(', ')}]\n${more}\n`;
  const withFourth = (keys: string) => cluster([...own, `{ address: 10.0.0.4, ${keys} }`]);

  /** cluster.yaml, or null without a cluster, and the names in known_hosts. */
  type Side = readonly [text: string | null, trusted: readonly string[]];

  function commitSide([text, trusted]: Side): string {
    mkdirSync('.github/workflows', { recursive: true });
    rmSync(input.knownHostsFile, { force: true });
    if (trusted.length > 0)
      writeFileSync(input.knownHostsFile, trusted.map(name => `${name} ${key}\n`).join(''));
    if (text !== null) project.compile(text);
    project.commit('a change');
    return git('rev-parse', 'HEAD');
  }

  function reviewedSides(base: Side, head: Side, workflow = '') {
    const opened = commitSide(base);
    writeFileSync('.github/workflows/own.yml', workflow);
    return reviewed(commitSide(head), opened);
  }

  it.each<[string, string, Side, Side]>([
    ['a new machine', '10.0.0.4', [cluster(own), own], [cluster(four), own]],
    [
      'another SSH port',
      '[10.0.0.4]:2222',
      [cluster(four), four],
      [withFourth('ssh: { port: 2222 }'), four],
    ],
    [
      'a new bastion',
      'gate',
      [cluster(own), own],
      [cluster(own, 'defaults: { ssh: { bastion: gate } }'), own],
    ],
    [
      'a machine back from maintenance',
      '10.0.0.4',
      [withFourth('maintenance: true'), own],
      [cluster(four), own],
    ],
    ['a deleted known_hosts', own.join(', '), [cluster(own), own], [cluster(own), []]],
    ['a new cluster', own.join(', '), [null, []], [cluster(own), []]],
    ['the machines that replace the sample', own.join(', '), [yaml(three), []], [cluster(own), []]],
    ['a new machine beside the first keys', '10.0.0.4', [cluster(own), []], [cluster(four), own]],
    [
      'a new machine beside an older gap',
      '10.0.0.4',
      [cluster(own), own.slice(1)],
      [cluster(four), own.slice(1)],
    ],
  ])('are missed for %s', async (_what, names, base, head) => {
    const { problems, headline, markdown } = await reviewedSides(base, head);
    expect(problems).toMatchObject([
      { code: 'E_HOST_KEY_UNKNOWN', hint: expect.stringContaining('trust') },
    ]);
    expect(headline).toBe(
      `would be refused: No host key of ${names} is in cluster.yaml or .github/known_hosts`,
    );
    expect(markdown).toContain('## ❌');
  });

  it.each<[string, Side, Side]>([
    ['a new machine in known_hosts', [cluster(own), own], [cluster(four), four]],
    [
      'a new machine with `host_key`',
      [cluster(own), own],
      [withFourth(`ssh: { host_key: "${key}" }`), own],
    ],
    ['a machine that leaves with its key', [cluster(four), four], [cluster(own), own]],
    ['a cluster that never had keys in the repository', [cluster(own), []], [cluster(four), []]],
    ['the sample cluster', [null, []], [yaml(three), []]],
    ['a change beside an older gap', [cluster(four), own], [cluster(four, others), own]],
  ])('are not missed for %s', async (_what, base, head) => {
    const { problems, markdown } = await reviewedSides(base, head);
    expect(problems).toEqual([]);
    expect(markdown).not.toContain('No host key');
  });

  it.each([
    ['writes the file from a secret', '  - run: echo "$KEYS" >> .github/known_hosts', 'warning'],
    ['passes another file', '    known-hosts: /etc/ssh/starrocks', 'warning'],
    ['passes the file that the review reads', '    known-hosts: ".github/known_hosts"', 'refusal'],
    ['names the file in a comment', '# The keys are in .github/known_hosts.', 'refusal'],
  ])('that are missing, if a workflow %s (%s), get a %s', async (_what, workflow, outcome) => {
    const { problems, markdown } = await reviewedSides(
      [cluster(own), own],
      [cluster(four), own],
      workflow,
    );
    const isWarned = markdown.includes('The deploy fails unless own.yml supplies each key.');
    expect([isWarned, problems.length]).toEqual(outcome === 'warning' ? [true, 0] : [false, 1]);
  });

  it('may be repaired if known_hosts is broken at the base', async () => {
    expect(
      (await reviewedSides([cluster(own), ['@broken a b']], [cluster(own), own])).problems,
    ).toEqual([]);
  });
});
