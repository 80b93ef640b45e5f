import type { ServiceName } from '../contract/cluster-json.ts';

/*
 * Why an update of this program restarts nothing
 *
 * A container has the digest of its service as a label, and a deploy recreates it exactly when `generated/` has another
 * one. Releases of this program write the same wish in other words, with other comments, and sometimes with better
 * settings. None of this is worth a restart: the new files reach the machine with the next deploy, and the node with its
 * next restart.
 *
 * So a digest, once given, stays with its service for as long as the wish stays. `generated/digests.txt` remembers it. Each
 * line says: this digest stands for this effect (what this release makes of cluster.yaml) and for this wish (what
 * cluster.yaml itself says). The same release compares effects, so reordered or superfluous settings restart nothing
 * either. The first compile of another release finds other effects, and the same wishes.
 *
 * Each line is true by itself, whatever stands beside it. So a merge conflict, a revert, or a cluster.json of another
 * compile can cost a restart, but can never hide a change from the nodes. For the same reason the wish knows neither
 * defaults nor the schema. Never change how it is made (wish.ts): every service of every user would restart.
 *
 * Containers live on with the definition of an older release, and read files of this one when they crash. So scripts and
 * conf files must work with the mounts and variables of all releases before. If they cannot, say so in CHANGES.
 */

/** A change of this program that reaches a node only when its container is made anew. */
export interface Change {
  readonly release: string;
  readonly kind: 'fe' | 'be';
  /** Follows "take over", such as `better JVM options`. */
  readonly brings: string;
  /**
   * Why it must not wait, as a clause. Then the first deploy after the update restarts the nodes. Everybody who updates
   * reads this in the update, its pull request, and the plan. Such an entry stays for ever: without it, the nodes would
   * restart once more.
   */
  readonly restarts?: string;
}

/** The newest first. */
export const CHANGES: readonly Change[] = [
  { release: '0.4.0', kind: 'fe', brings: 'UTF-8 for names in backups' },
  { release: '0.4.0', kind: 'be', brings: 'log files on the machine' },
  { release: '0.4.0', kind: 'fe', brings: 'a quicker repair of replicas' },
  { release: '0.4.0', kind: 'be', brings: 'a graceful exit' },
  { release: '0.3.0', kind: 'fe', brings: 'Java functions on StarRocks 4.2' },
  { release: '0.3.0', kind: 'be', brings: 'a lasting place for Java functions' },
  { release: '0.2.0', kind: 'fe', brings: 'shorter logs' },
  { release: '0.2.0', kind: 'be', brings: 'a disk for spilled data' },
];

export const kindOf = (name: ServiceName): Change['kind'] | null =>
  name === 'starrocks-fe' ? 'fe' : /^starrocks-(be|cn)/.test(name) ? 'be' : null;

/** Returns the changes for which a service needed another digest without a change of cluster.yaml. */
export const forcedRestarts = (name: ServiceName): readonly Change[] =>
  CHANGES.filter(({ kind, restarts }) => restarts !== undefined && kind === kindOf(name));

/** Returns why the last of these releases restarts the service; [] if it does not. */
export const reasonsToRestart = (name: ServiceName): readonly string[] =>
  forcedRestarts(name).flatMap(({ release, restarts = '' }) => (release === CHANGES[0]?.release ? [restarts] : []));
