import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { compile } from '#compiler/compile.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '#deploy/base/error.ts';
import type { Verb } from '#deploy/base/verbs.ts';
import type { Plan } from '#deploy/planner/plan/plan.ts';
import { updateMachine, worldOfEmptyMachines } from '#deploy/planner/world/build-world.ts';
import { clusterJsonDigest } from '#deploy/planner/world/deployed-state.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { headOfMain } from '#deploy/remote/repository/provenance.ts';
import { checkMarkers, undoneDeployWarnings } from '#deploy/run/plan/planning.ts';
import type { RunOptions } from '#deploy/run/run-state.ts';
import { gitIn } from './git-in.ts';

const HOST = '192.0.2.1';
const OTHER = '192.0.2.2';
const REFUSED = 'E_NOT_A_DESCENDANT';
/** A line that changes cluster.json, and no file of the machine. */
const POLICY = 'allow_outage: true';

let top: string;
let clone: string;
let world: World;
let minutes = 0;

const nextMinute = (): string => new Date(Date.UTC(2026, 0, 1, 0, ++minutes)).toISOString();

function git(...words: string[]): string {
  vi.stubEnv('GIT_COMMITTER_DATE', nextMinute());
  return gitIn(clone, ...words);
}

const clusterJsonFile = (): string => join(clone, 'infra/generated/cluster.json');
const declared = (): ClusterJson => JSON.parse(readFileSync(clusterJsonFile(), 'utf8'));

/** Commits a cluster whose files differ with `value`. */
function change(value: number, more = '', ...flags: string[]): void {
  const text = `cluster: shop
starrocks: { version: 4.1.8 }
master_host: ${HOST}
default_replication_num: 1
hosts: [${HOST}]
kafka_host: 10.9.9.${value}
${more}`;
  writeFileSync(
    clusterJsonFile(),
    JSON.stringify(compile({ file: 'cluster.yaml', text, previous: null }).clusterJson),
  );
  git('add', '.');
  git('commit', '-qm', `value ${value}`, ...flags);
}

/** Goes on in a colleague's clone, which has only the commits of this branch. */
function cloneBranch(branch: string): void {
  git('clone', '-q', '--no-local', '--single-branch', '-b', branch, '.', '../bob');
  clone = join(top, 'bob');
}

const optionsOf = (mode: Verb) =>
  ({
    mode,
    desired: { cluster: declared() },
    request: { intent: 'converge', hosts: null },
    cloneFolder: join(clone, 'infra'),
    generatedFolder: join(clone, 'infra/generated'),
    provenance: { repository: '', commit: git('rev-parse', 'HEAD') },
    headOfMain: limitMs => headOfMain(clone, {}, null, limitMs),
  }) as RunOptions;

const verdict = (mode: Verb = 'deploy'): Promise<string> =>
  checkMarkers(optionsOf(mode), world, { waves: [] }).then(
    () => 'accepted',
    error => (error instanceof DeployError ? error.problem.code : Promise.reject(error)),
  );

const warnings = (): Promise<string[]> =>
  undoneDeployWarnings(optionsOf('deploy'), world, {
    waves: [{ steps: [{ host: HOST, operations: [] }] }],
  } as unknown as Plan);

beforeEach(() => {
  top = mkdtempSync(join(tmpdir(), 'starrocks-ha-history-'));
  clone = join(top, 'ann');
  mkdirSync(join(clone, 'infra/generated'), { recursive: true });
  git('init', '-q', '-b', 'trunk');
  change(1);
});

afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(top, { recursive: true });
});

describe.each(['this version', '0.8.0'])('after a deploy by %s', version => {
  function deploy(): void {
    const cluster = declared();
    const marker = {
      cluster: 'shop',
      repository: '',
      commit: git('rev-parse', 'HEAD'),
      run: 'ann',
      time: nextMinute(),
    };
    world = updateMachine(worldOfEmptyMachines(cluster), HOST, machine => ({
      ...machine,
      last_deploy:
        version === '0.8.0' ? marker : { ...marker, cluster_json: clusterJsonDigest(cluster) },
      file_hashes: Object.fromEntries(
        cluster.hosts.flatMap(({ files }) => files.map(one => [one.path, one.sha256])),
      ),
    }));
  }

  function deployBranch(): void {
    git('switch', '-qc', 'feature');
    change(2);
    deploy();
    git('switch', '-q', 'trunk');
  }

  it('`status` names a deploy that its clone lacks, although the remote never answers', async () => {
    deployBranch();
    git('remote', 'add', 'origin', 'ssh://git.invalid/shop');
    vi.stubEnv('GIT_SSH_COMMAND', 'sleep 600 #');
    expect(await verdict('status')).toBe(REFUSED);
  });

  it('an amended commit is accepted, also once git has forgotten the deployed one', async () => {
    deploy();
    git('commit', '-q', '--amend', '-m', 'better');
    expect(await verdict()).toBe('accepted');
    change(2);
    git('reflog', 'expire', '--expire=all', '--all');
    git('prune');
    expect(await verdict()).toBe('accepted');
  });

  it('a branch that is amended with another value is accepted, and one that is reset is not', async () => {
    change(2);
    deploy();
    change(3, '', '--amend');
    expect(await verdict()).toBe('accepted');
    git('reset', '-q', '--hard', 'HEAD~');
    git('commit', '-q', '--allow-empty', '-m', 'a note');
    expect(await verdict()).toBe(REFUSED);
  });

  it('a squash ends the refusal and the warning, also in a clone without the deployed commit', async () => {
    deployBranch();
    expect([await verdict(), await warnings()]).toEqual([
      REFUSED,
      [expect.stringContaining('(feature: "value 2"')],
    ]);
    git('merge', '-q', '--squash', 'feature');
    git('commit', '-qm', 'squashed');
    change(3);
    expect([await verdict(), await warnings()]).toEqual(['accepted', []]);
    cloneBranch('trunk');
    change(4);
    expect([await verdict(), await warnings()]).toEqual(['accepted', []]);
  });

  it("a branch of the default branch is accepted if a squash has brought the machine's files and more", async () => {
    deployBranch();
    change(2, POLICY);
    cloneBranch('trunk');
    change(3, POLICY);
    expect(await verdict()).toBe('accepted');
  });

  it('a deploy for another machine is refused, and warned of, only if it would replace the marker of the FE', async () => {
    deployBranch();
    const options: RunOptions = {
      ...optionsOf('deploy'),
      request: { ...optionsOf('deploy').request, hosts: new Set([OTHER]) },
    };
    const planWith = (kind: string) =>
      ({ waves: [{ steps: [{ host: OTHER, operations: [{ kind }] }] }] }) as unknown as Plan;

    await expect(checkMarkers(options, world, planWith('settle'))).rejects.toMatchObject({
      problem: { code: REFUSED, host: HOST },
    });
    expect(await undoneDeployWarnings(options, world, planWith('settle'))).toHaveLength(1);

    await checkMarkers(options, world, planWith('activate'));
    expect(await undoneDeployWarnings(options, world, planWith('activate'))).toEqual([]);
  });

  it('a reverted commit is refused, although the deployed cluster.json is in its past', async () => {
    change(2);
    git('branch', 'old');
    git('revert', '--no-edit', 'HEAD');
    deploy();
    git('switch', '-q', 'old');
    expect([await verdict(), await verdict('start')]).toEqual([REFUSED, REFUSED]);
    git('switch', '-q', 'trunk');
    cloneBranch('old');
    expect(await verdict()).toBe(REFUSED);
    git('remote', 'remove', 'origin');
    git('commit', '-q', '--allow-empty', '-m', 'a note');
    expect(await verdict()).toBe(REFUSED);
  });

  it("an old commit with the machine's files may start and stop, but not deploy", async () => {
    git('branch', 'old');
    change(1, POLICY);
    deploy();
    cloneBranch('old');
    expect([await verdict('start'), await verdict('stop'), await verdict()]).toEqual([
      'accepted',
      'accepted',
      REFUSED,
    ]);
    git('remote', 'set-url', 'origin', '../gone');
    expect(await verdict()).toBe(REFUSED);
  });
});

it("a run's own timeouts do not change the digest of cluster.json", () => {
  const cluster = declared();
  expect(clusterJsonDigest({ ...cluster, timeouts: { ...cluster.timeouts, lock: 1 } })).toBe(
    clusterJsonDigest(cluster),
  );
});
