import { coversDatabases } from './chosen-databases.ts';
import { type Backup, goodBackups } from './manifest.ts';

/**
 * Returns this cluster's backups that `keep` newer ones replace. An incomplete, damaged or empty backup replaces none,
 * because an older one may hold the last copy of a table. The newest proven backup always stays.
 * @param all the newest first
 */
export function surplusBackups(all: readonly Backup[], keep: number): Backup[] {
  const own = all.filter(one => one.foreign !== true);
  const proven = own.find(one => one.proven && one.damaged === undefined);
  const replacing = (old: Backup): Backup[] =>
    goodBackups(own.slice(0, own.indexOf(old))).filter(
      ({ databases, chosen }) => Object.keys(databases).length > 0 && coversDatabases(chosen, old.chosen),
    );
  return own.filter(one => one !== proven && replacing(one).length >= keep);
}
