import { type Choice, covers } from './chosen-databases.ts';
import { type Backup, flawOf, goodBackups } from './manifest.ts';

/** How a cluster stands with its backups: what `status` and the alerts go by. */
export interface Standing {
  /** Those that count, the newest first. */
  readonly good: readonly Backup[];
  /** The newest backup, if it does not count. */
  readonly flawed: { readonly backup: Backup; readonly flaw: string } | null;
}

/**
 * @param all the newest first
 * @param wanted by cluster.yaml: a backup that somebody has made of fewer databases is neither good nor flawed
 */
export function standingOf(all: readonly Backup[], wanted: Choice): Standing {
  const own = all.filter(one => one.foreign !== true && covers(one.chosen, wanted));
  const [backup] = own;
  const flaw = backup === undefined ? null : flawOf(backup);
  return { good: goodBackups(own), flawed: backup === undefined || flaw === null ? null : { backup, flaw } };
}
