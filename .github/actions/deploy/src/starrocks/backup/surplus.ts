import { covers } from './chosen-databases.ts';
import { type Backup, goodBackups } from './manifest.ts';

/**
 * Returns the backups that nobody needs any more: those of this cluster for which `keep` newer ones can stand. One that lacks
 * a table or is damaged stands for none, because an older one may have the last copy. Nor does that of an empty cluster.
 * @param all the newest first
 */
export function surplus(all: readonly Backup[], keep: number): Backup[] {
  const own = all.filter(one => one.foreign !== true);
  const proven = own.find(one => one.proven && one.damaged === undefined);
  const replacing = (old: Backup): Backup[] =>
    goodBackups(own.slice(0, own.indexOf(old))).filter(
      ({ databases, chosen }) => Object.keys(databases).length > 0 && covers(chosen, old.chosen),
    );
  return own.filter(one => one !== proven && replacing(one).length >= keep);
}
