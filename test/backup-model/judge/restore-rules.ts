import { databaseOf, isOfUsers, rightsIn, type TrueBackup } from '../ledger.ts';
import { contentOf, type Table } from '../starrocks/catalog.ts';
import type { Command } from '../steps.ts';
import { type Evidence, endedWith, namedBackup, type Rule } from './evidence.ts';

/** Whether a restore asks for this table. */
export const asksFor = ({ what, databases }: Command, table: string): boolean =>
  what === 'all'
    ? (databases?.includes(databaseOf(table)) ?? true)
    : what === table || what === databaseOf(table);

export const askedTables = (
  command: Command,
  { tables }: TrueBackup,
): [string, Readonly<Table>][] => [...tables].filter(([name]) => asksFor(command, name));

/** Returns the newest table that StarRocks has made of this one, under a name where a person would look for it. */
export function restoredCopy(
  { catalog, command }: Evidence,
  backup: TrueBackup,
  name: string,
): Table | undefined {
  const tables = catalog.tablesByName();
  const snapshot = backup.snapshots.find(({ database }) => database === databaseOf(name));
  const beside = command.what === name ? `${name}_restored` : name.replace('.', '_restored.');
  return (command.what === 'all' ? [name] : [name, beside])
    .flatMap(place => tables.get(place) ?? [])
    .filter(
      ({ source }) =>
        source?.snapshot === snapshot?.name && source?.table.id === backup.tables.get(name)?.id,
    )
    .sort((a, b) => b.id - a.id)[0];
}

function difference(
  name: string,
  now: Table | undefined,
  saved: Readonly<Table> | undefined,
): string[] {
  if (now === undefined || now.isRestoring || saved === undefined)
    return [`${name} has not come back`];
  const [is, was] = [contentOf(now), contentOf(saved)];
  return is === was ? [] : [`${name} has ${is}, and the backup has ${was}`];
}

/** Makes a rule about the backup of a restore that ended with one of these codes. */
const afterRestore =
  (codes: readonly number[], rule: (evidence: Evidence, backup: TrueBackup) => string[]): Rule =>
  evidence => {
    if (!endedWith(evidence, 'restore', ...codes)) return [];
    const backup = namedBackup(evidence);
    return backup === undefined ? ['the headline names no backup'] : rule(evidence, backup);
  };

export const RESTORE_RULES: Readonly<Record<string, Rule>> = {
  "Exit code 0 means that the rows and columns are the backup's": afterRestore(
    [0],
    (evidence, backup) => {
      const { command } = evidence;
      const asked = askedTables(command, backup);
      const isTable = command.what?.includes('.') === true;
      const lacking = backup.lacks.filter(name => name.includes('.') && asksFor(command, name));
      return [
        ...asked.flatMap(([name, saved]) =>
          difference(name, restoredCopy(evidence, backup, name), saved),
        ),
        ...(isTable && asked.length === 0 ? [command.what] : lacking).map(
          name => `the backup lacks ${name}`,
        ),
      ];
    },
  ),

  'A restore reads the backup that --from names': afterRestore([0, 2], ({ from }, { name }) =>
    from === undefined || from.name === name ? [] : [`it took ${name}`],
  ),

  'A backup with known damage never ends with 0': afterRestore([0], ({ before, ledger }, backup) =>
    before.marked.includes(backup) || ledger.has(backup, 'damaged.json')
      ? [`${backup.name} has the mark`]
      : [],
  ),

  'A backup with known damage is restored only on request': afterRestore(
    [0, 2],
    ({ from, before }, backup) =>
      from === undefined && before.marked.includes(backup) ? [`it took ${backup.name}`] : [],
  ),

  'Without --from, a restore never passes over a newer sound backup of a wanted table in silence':
    afterRestore([0, 2], ({ from, before, command, ending, ledger }, backup) => {
      const newer = from === undefined ? ledger.listed.filter(one => one.name > backup.name) : [];
      const named = newer.filter(one => ending?.text.includes(one.name));
      return newer
        .filter(one => before.whole.includes(one) && !before.marked.includes(one))
        .filter(one =>
          askedTables(command, one).some(
            ([table]) => !named.some(({ tables }) => tables.has(table)),
          ),
        )
        .map(one => `it took ${backup.name}, and does not mention ${one.name}`);
    }),

  'A restore that could not count the rows does not end with 0': afterRestore(
    [0],
    (evidence, backup) => {
      const { refused, command, ledger } = evidence;
      if (refused !== 'COUNT') return [];
      // A backup has no count for a partition that people wrote to meanwhile, so there is nothing to compare.
      const counted = askedTables(command, backup).filter(([name]) =>
        ledger.hasCountedRowsOf(backup, name),
      );
      return counted.map(([name]) => `StarRocks refused to count ${name}`);
    },
  ),

  'A finished restore is never passed off as a new one': afterRestore([0, 2], (evidence, backup) =>
    askedTables(evidence.command, backup).flatMap(([name]) => {
      const copy = restoredCopy(evidence, backup, name);
      return copy !== undefined && evidence.settled.has(copy)
        ? [`it restored no row of ${name}`]
        : [];
    }),
  ),

  "A backup of scratch data is not taken in silence for the lost cluster's": afterRestore(
    [0, 2],
    (evidence, backup) => {
      const { from, ledger, command, ending } = evidence;
      const isScratch = [...backup.tables.values()].every(
        ({ bornOn }) => bornOn === backup.clusterId,
      );
      const lost = ledger.listed.filter(one => one.clusterId < backup.clusterId);
      const newest = lost.find(one => one.tables.size > 0);
      if (from !== undefined || !isScratch || newest === undefined) return [];
      const isSilent = lost.every(({ name }) => ending?.text.includes(name) !== true);
      const isWanted = ledger.isWhole(newest) && askedTables(command, newest).length > 0;
      return isSilent && isWanted
        ? [`it took ${backup.name}, and does not mention ${newest.name}`]
        : [];
    },
  ),

  'Exit code 0 of `restore all` means that the users are back': afterRestore(
    [0],
    (evidence, backup) => {
      const { command, catalog } = evidence;
      if (command.what !== 'all') return [];
      if (backup.rights === null) return ['the backup has no users'];
      const now = rightsIn(catalog);
      const isAsked = (thing: string) =>
        !thing.includes('.') || (backup.tables.has(thing) && asksFor(command, thing));
      const asked = [...backup.rights].filter(right => isAsked(right.replace(/.* /, '')));
      return asked.filter(right => !now.has(right)).map(right => `the right "${right}" is missing`);
    },
  ),

  'A swap is offered only for a copy with the rows and columns of the backup': ({
    ending,
    catalog,
    command,
  }) => {
    if (ending?.beside === undefined || command.dryRun === true) return [];
    const copy = catalog.tablesByName().get(`${ending.beside}_restored`);
    return difference(`${ending.beside}_restored`, copy, copy?.source?.table);
  },

  "Exit code 0 of a swap means that the rows and columns are the backup's": evidence => {
    if (!endedWith(evidence, 'swap', 0)) return [];
    const { what = '' } = evidence.command;
    const table = evidence.catalog.tablesByName().get(what);
    return difference(what, table, table?.source?.table);
  },

  'A swap names the columns that it takes away': evidence => {
    if (!endedWith(evidence, 'swap', 0, 2)) return [];
    const { command, before, catalog, ending } = evidence;
    const [old] = [...before.tables].find(([, { name }]) => name === command.what) ?? [];
    const known = [
      ...(catalog.tablesByName().get(command.what ?? '')?.columns ?? []),
      ...(ending?.text.split(/\W/) ?? []),
    ];
    return (old?.columns ?? [])
      .filter(name => !known.includes(name))
      .map(name => `${name} is gone`);
  },

  "The program's own databases are never restored": ({ command, catalog, before }) =>
    command.kind !== 'restore'
      ? []
      : [...catalog.tablesByName()]
          .filter(
            ([name, table]) =>
              !isOfUsers(name) && !name.startsWith('backup_proof_') && !before.tables.has(table),
          )
          .map(([name]) => `it made ${name}`),

  'An undisturbed restore of a whole backup under free names ends with 0': evidence => {
    const { command, before, ending, ledger, hasLooseEnds, catalog } = evidence;
    const isCalm = command.trouble === undefined && !before.isBusy && !hasLooseEnds;
    if (!isCalm || !endedWith(evidence, 'restore', 1, 2)) return [];
    const isObvious = new Set(ledger.listed.map(one => one.clusterId)).size === 1;
    const backup = evidence.from ?? (isObvious ? ledger.backups[0] : undefined);
    if (backup === undefined || !before.whole.includes(backup) || backup.lacks.length > 0)
      return [];
    // A table that was dropped during the backup leaves a grant that cannot come back.
    const granted = [...(backup.rights ?? [])].flatMap(right => /\w+\.\w+$/.exec(right) ?? []);
    if (granted.some(name => !backup.tables.has(name))) return [];
    const asked = askedTables(command, backup).map(([name]) => name);
    const placeOf = command.what?.includes('.') === true ? (name: string) => name : databaseOf;
    const taken = [...before.tables.values()].map(({ name }) => placeOf(name));
    const isFree = asked.length > 0 && asked.every(name => !taken.includes(placeOf(name)));
    // Only `all` creates users, and a grant needs its user.
    const hasUsers = command.what === 'all' || catalog.users.has('ann');
    return isFree && hasUsers && backup.chosen === undefined
      ? [`it ended with ${ending?.code}`]
      : [];
  },
};
