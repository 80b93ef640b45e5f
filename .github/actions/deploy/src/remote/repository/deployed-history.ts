/** Finds a deploy in git's history after an amend, a rebase or a squash has given its commit another name. */
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { readClusterJson } from '#compiler/contract/read-cluster-json.ts';
import { clusterJsonDigest } from '../../planner/world/deployed-state.ts';
import type { DeployMarker } from '../../planner/world/machines/observed-machine.ts';
import {
  gitOutput,
  gitPathOfGeneratedFile,
  isCommitId,
  readClusterJsonAtCommit,
} from './git-history.ts';

/** A search reads at most so many versions of cluster.json, beginning at the deploy. */
const MAX_VERSIONS = 100;

/** The entries in a branch's reflog that build on the entry before them, unlike `reset`. Git does not translate them. */
const CONTINUES_BRANCH = /^\w+ (commit|rebase|pull|merge|revert|cherry-pick)\b/;

/** The history of HEAD. It remembers git's answers, because most machines of a cluster have the same last deploy. */
export class DeployedHistory {
  readonly #generated: string;
  readonly #answers = new Map<string, Promise<string | null>>();
  readonly #clusters = new Map<string, ClusterJson | null>();

  /** @param generated the compiled folder, inside a clone */
  constructor(generated: string) {
    this.#generated = generated;
  }

  /** Whether the checkout builds on this deploy. @param desired its cluster.json, which may be uncommitted */
  async contains(marker: DeployMarker, desired: ClusterJson): Promise<boolean> {
    if (await this.#isAncestor(marker.commit, 'HEAD')) return true;

    const committed = await this.#clusterAt(marker.commit);
    const digests = [marker.cluster_json, committed && clusterJsonDigest(committed)];
    const isDeployed = (cluster: ClusterJson): boolean =>
      digests.includes(clusterJsonDigest(cluster));

    return (
      isDeployed(desired) ||
      (await this.#isRewriteOf(marker.commit)) ||
      (await this.findSince(marker, isDeployed)) !== null
    );
  }

  /** Returns the cluster.json of this deploy; null if the clone does not have it. */
  async clusterOf(marker: DeployMarker): Promise<ClusterJson | null> {
    const committed = await this.#clusterAt(marker.commit);
    return (
      committed ??
      this.findSince(marker, cluster => clusterJsonDigest(cluster) === marker.cluster_json)
    );
  }

  /**
   * Finds a cluster.json that this history has had at the deploy or later. Earlier ones do not count: after the deploy of
   * a revert, the reverted commit also has the deployed cluster.json in its past, and is still an old state.
   */
  async findSince(
    marker: DeployMarker,
    matches: (cluster: ClusterJson) => boolean,
  ): Promise<ClusterJson | null> {
    for (const commit of (await this.#commitsSince(marker)).slice(0, MAX_VERSIONS)) {
      const cluster = await this.#clusterAt(commit);
      if (cluster !== null && matches(cluster)) return cluster;
    }
    return null;
  }

  /**
   * Whether the checkout lacks no commit of the default branch, and is no predecessor of the deployed commit.
   * @param head of the default branch on `origin`; null if it is unknown. A clone without a remote has only its own branches.
   */
  async isUpToDate({ commit }: DeployMarker, head: string | null): Promise<boolean> {
    if (await this.#isAncestor('HEAD', commit)) return false;
    if (head !== null) return this.#isAncestor(head, 'HEAD');
    return (
      (await this.#git('remote')) === '' &&
      (await this.#git('branch', '--no-merged', 'HEAD')) === ''
    );
  }

  /** Lists the commits with a new cluster.json, oldest first. A clone without the deployed commit goes by the deploy's time. */
  async #commitsSince({ commit, time }: DeployMarker): Promise<string[]> {
    const file = gitPathOfGeneratedFile(this.#generated, 'cluster.json');
    const changes = (...filter: string[]) =>
      this.#git('rev-list', '--full-history', '--reverse', ...filter, 'HEAD', '--', file);

    const fork = isCommitId(commit) ? await this.#git('merge-base', commit, 'HEAD') : null;
    const seconds = Math.floor(Date.parse(time) / 1000);
    if (fork === null && Number.isNaN(seconds)) return [];

    const lists =
      fork === null
        ? [
            await changes('-1', '--first-parent', `--min-age=${seconds - 1}`),
            await changes(`--max-age=${seconds}`),
          ]
        : [fork, await changes(`^${commit}`)];
    return lists.join('\n').match(/\w+/g) ?? [];
  }

  /** Whether this branch was at `commit`, and a person has amended or rebased it since, but has not reset it. */
  async #isRewriteOf(commit: string): Promise<boolean> {
    const branch = (await this.#git('symbolic-ref', '--quiet', 'HEAD'))?.trim();
    if (branch === undefined || (await this.#isAncestor('HEAD', commit))) return false;

    const entries =
      (await this.#git('reflog', 'show', '--format=%H %gs', branch, '--'))?.split('\n') ?? [];
    const index = entries.findIndex(entry => entry.startsWith(`${commit} `));
    return index !== -1 && entries.slice(0, index).every(entry => CONTINUES_BRANCH.test(entry));
  }

  async #isAncestor(older: string, newer: string): Promise<boolean> {
    const areCommits = [older, newer].every(name => name === 'HEAD' || isCommitId(name));
    return areCommits && (await this.#git('merge-base', '--is-ancestor', older, newer)) !== null;
  }

  async #clusterAt(commit: string): Promise<ClusterJson | null> {
    if (isCommitId(commit) && !this.#clusters.has(commit)) {
      const text = await readClusterJsonAtCommit(this.#generated, commit);
      this.#clusters.set(commit, readClusterJson(text ?? '').cluster);
    }
    return this.#clusters.get(commit) ?? null;
  }

  #git(...words: string[]): Promise<string | null> {
    const key = words.join('\0');
    const answer = this.#answers.get(key) ?? gitOutput(this.#generated, ...words);
    this.#answers.set(key, answer);
    return answer;
  }
}
