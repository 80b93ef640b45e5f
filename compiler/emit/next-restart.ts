import type { ServiceName } from '../contract/cluster-json.ts';

/*
 * Why an update of this program restarts nothing
 *
 * A container carries the digest of its service as a label, and a deploy recreates it exactly when `generated/` has
 * another digest. Releases of this program render the same cluster.yaml with other wording, other comments, and
 * sometimes better settings. None of this is worth a restart: the new files reach the machine with the next deploy, and
 * the node with its next restart.
 *
 * So a service keeps its digest for as long as its declaration is unchanged. Each line of `generated/digests.txt` ties
 * a digest to two hashes: the effect (what this release renders from cluster.yaml) and the wish (what cluster.yaml
 * itself declares). Within one release the effects are compared, so reordered or superfluous settings restart nothing
 * either. The first compile with another release finds other effects, but the same wishes.
 *
 * Each line is true on its own. So a merge conflict, a revert, or a cluster.json of another compile can cost a restart,
 * but can never hide a change from the nodes. For the same reason the wish depends on neither defaults nor the schema.
 * Never change how it is computed (declared-digests.ts): every service of every user would restart.
 *
 * Containers keep the definition of an older release, and read the files of this one after a crash. So scripts and conf
 * files must work with the mounts and variables of all earlier releases. If they cannot, say so in `CONTAINER_CHANGES`.
 */

/** A change in this program that reaches a node only when its container is recreated. */
export interface ContainerChange {
  readonly release: string;
  readonly kind: 'fe' | 'be';
  /** What the node gains, as a phrase that messages put after "take over": `better JVM options`. */
  readonly brings: string;
  /**
   * A clause that says why the change cannot wait. If it is set, the first deploy after the update restarts the nodes,
   * and users read the clause in the update, its pull request and the plan. Never remove such an entry, or the nodes
   * would restart once more.
   */
  readonly restarts?: string;
}

/** The newest first. */
export const CONTAINER_CHANGES: readonly ContainerChange[] = [
  { release: '0.4.0', kind: 'fe', brings: 'UTF-8 for names in backups' },
  { release: '0.4.0', kind: 'be', brings: 'log files on the machine' },
  { release: '0.4.0', kind: 'fe', brings: 'a quicker repair of replicas' },
  { release: '0.4.0', kind: 'be', brings: 'a graceful exit' },
  { release: '0.3.0', kind: 'fe', brings: 'Java functions on StarRocks 4.2' },
  { release: '0.3.0', kind: 'be', brings: 'a lasting place for Java functions' },
  { release: '0.2.0', kind: 'fe', brings: 'shorter logs' },
  { release: '0.2.0', kind: 'be', brings: 'a disk for spilled data' },
];

export const nodeKindOfService = (name: ServiceName): ContainerChange['kind'] | null =>
  name === 'starrocks-fe' ? 'fe' : /^starrocks-(be|cn)/.test(name) ? 'be' : null;

/** Returns the changes for which a service needed another digest without a change of cluster.yaml. */
export const forcedRestarts = (name: ServiceName): readonly ContainerChange[] =>
  CONTAINER_CHANGES.filter(({ kind, restarts }) => restarts !== undefined && kind === nodeKindOfService(name));

/** Returns the reasons why the newest release in `CONTAINER_CHANGES` restarts the service; [] if it does not. */
export const reasonsToRestart = (name: ServiceName): readonly string[] =>
  forcedRestarts(name).flatMap(({ release, restarts = '' }) =>
    release === CONTAINER_CHANGES[0]?.release ? [restarts] : [],
  );
