import { databaseOf, isOfUsers, type TrueBackup } from '../ledger.ts';
import { type Evidence, endedWith, namedBackup, type Rule } from './evidence.ts';

/** Whether a person who had `old` loses nothing but its age. */
function standsInFor(old: TrueBackup, one: TrueBackup): boolean {
  const covers =
    one.chosen === undefined || old.chosen?.every(name => one.chosen?.includes(name)) === true;
  return (
    one.name > old.name &&
    one.clusterId === old.clusterId &&
    covers &&
    (one.tables.size > 0 || old.tables.size === 0) &&
    one.lacks.every(what => old.lacks.includes(what))
  );
}

/** Returns the newest backup that the run has made. */
const madeBackup = ({ before, ledger }: Evidence): TrueBackup | undefined =>
  ledger.backups.find(one => !before.backups.includes(one));

/** Returns the chosen tables that people had before the run and have after it, and that its backup lacks. */
function absentTables(evidence: Evidence): string[] {
  const { before, catalog, command } = evidence;
  const [now, made] = [catalog.tablesByName(), madeBackup(evidence)];
  return [...before.tables.values()]
    .map(({ name }) => name)
    .filter(name => isOfUsers(name) && (command.databases?.includes(databaseOf(name)) ?? true))
    .filter(name => now.has(name) && made?.tables.has(name) !== true);
}

export const BACKUP_RULES: Readonly<Record<string, Rule>> = {
  'A table that exists before and after a backup is in it, or is named as missing': evidence => {
    const [made, { ending }] = [madeBackup(evidence), evidence];
    if (made === undefined || ending === null) return [];
    const isNamed = (what: string) => made.admits.includes(what) && ending.text.includes(what);
    const silent = absentTables(evidence).filter(
      name => !isNamed(name) && !isNamed(databaseOf(name)),
    );
    return silent.map(name => `${made.name} lacks ${name}`);
  },

  'Tables that come and go never cost the others their backup': evidence => {
    const { touched, before } = evidence;
    // StarRocks backs up no database while it restores into it.
    if (touched.size === 0 || before.isBusy || !endedWith(evidence, 'backup', 0, 1, 2)) return [];
    return absentTables(evidence).flatMap(name =>
      touched.has(name) ? [] : `nobody has touched ${name}`,
    );
  },

  'The last whole backup is never deleted': ({ before, ledger }) =>
    before.whole
      .filter(old => ledger.losses(old).some(key => !ledger.spoiled.has(key)))
      .filter(old => !ledger.backups.some(one => standsInFor(old, one) && ledger.isWhole(one)))
      .map(({ name }) => `it deleted ${name}`),

  'A run deletes no file of a backup that it lists': ({ ledger }) =>
    ledger.listed.flatMap(one =>
      ledger
        .losses(one)
        .filter(key => !ledger.spoiled.has(key))
        .map(key => `${one.name} has lost ${key}`),
    ),

  'Exit code 0 of a backup means that a whole backup has every table': evidence => {
    if (!endedWith(evidence, 'backup', 0)) return [];
    const made = madeBackup(evidence);
    if (made === undefined) return ['it made no backup'];
    return [...made.lacks, ...absentTables(evidence), ...evidence.ledger.losses(made)].map(
      what => `${made.name} lacks ${what}`,
    );
  },

  'Exit code 0 of a proof means that the backup is whole': evidence => {
    if (!endedWith(evidence, 'prove', 0)) return [];
    const backup = namedBackup(evidence);
    if (backup === undefined) return ['the headline names no backup'];
    return evidence.ledger.losses(backup).map(key => `${backup.name} lacks ${key}`);
  },

  'A backup with known damage gets no proof': ({ before, ledger }) =>
    before.marked
      .filter(one => !before.proven.includes(one) && ledger.has(one, 'proof.json'))
      .map(({ name }) => `it wrote one into ${name}`),

  'A whole backup is never marked as damaged': ({ ledger }) =>
    ledger.backups
      .filter(one => ledger.has(one, 'damaged.json') && ledger.isWhole(one))
      .filter(({ folder }) => !ledger.spoiled.has(`${folder}manifest.copy.json`))
      .map(({ name }) => `it marked ${name}`),

  'An undisturbed backup ends with 0': evidence => {
    const { command, before, ledger, ending, catalog } = evidence;
    const isCalm = command.trouble === undefined && !before.isBusy && ledger.spoiled.size === 0;
    const isThere = command.databases?.every(name => catalog.databases.has(name)) ?? true;
    // A run that completes a killed backup answers for the gaps of that one too.
    const isResumed = ledger.backups.some(
      one => !before.backups.includes(one) && one.lacks.length > 0,
    );
    return isCalm && isThere && !isResumed && endedWith(evidence, 'backup', 1, 2)
      ? [`it ended with ${ending?.code}`]
      : [];
  },
};
