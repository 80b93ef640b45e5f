import { type Evidence, endedWith, namedBackup } from './judge/evidence.ts';

const restores = (evidence: Evidence): boolean => endedWith(evidence, 'restore', 0);
const isRefused = (evidence: Evidence): boolean =>
  endedWith(evidence, 'restore', 1) && evidence.from === undefined;
const sent = ({ changes }: Evidence, verb: string): boolean =>
  changes.some(one => one.startsWith(verb));

/** The runs that the sequences must meet. A program that refuses everything breaks no rule, but misses these. */
export const SITUATIONS: Readonly<Record<string, (evidence: Evidence) => boolean>> = {
  'a backup ends with 0': one => endedWith(one, 'backup', 0),
  'a backup completes a killed one': one =>
    endedWith(one, 'backup', 0) && !sent(one, 'BACKUP') && one.before.tables.size > 0,
  'a backup deletes an old one': one =>
    one.command.kind === 'backup' && one.before.whole.some(old => !one.ledger.isWhole(old)),
  'a backup beside a job tries again, and ends with 0': one =>
    endedWith(one, 'backup', 0) &&
    one.command.trouble?.kind === 'job' &&
    one.changes.filter(change => change.startsWith('BACKUP')).length > one.catalog.databases.size,
  'a backup beside a job lacks a table': one =>
    endedWith(one, 'backup', 1) &&
    one.command.trouble?.kind === 'job' &&
    one.ledger.backups[0]?.admits.some(name => one.touched.has(name)) === true,
  'a run finds damage': ({ before, ledger }) =>
    ledger.backups.some(one => !before.marked.includes(one) && ledger.has(one, 'damaged.json')),
  'a proof ends with 0': one => endedWith(one, 'prove', 0),
  'a table comes back with 0': one => restores(one) && one.command.what?.includes('.') === true,
  'a database comes back with 0': one =>
    restores(one) && /^(shop|hr)$/.test(one.command.what ?? ''),
  'all comes back with 0': one => restores(one) && one.command.what === 'all',
  "a lost cluster's backup comes back with 0": one =>
    restores(one) && namedBackup(one)?.clusterId !== one.catalog.id,
  'a restore with --from ends with 0': one => restores(one) && one.from !== undefined,
  'a restore completes a killed one with 0': one =>
    restores(one) && !sent(one, 'RESTORE') && one.hasLooseEnds,
  'a restore ends with 2': one => endedWith(one, 'restore', 2),
  'a restore brings a dropped user back': one =>
    one.command.kind === 'restore' && one.ending !== null && sent(one, 'CREATE USER'),
  'a restore refuses a damaged newest backup': one =>
    isRefused(one) && one.before.marked.some(marked => marked === one.ledger.listed[0]),
  'a restore asks which cluster is meant': one =>
    isRefused(one) &&
    new Set(
      one.ledger.listed
        .filter(({ name }) => one.ending?.text.includes(`--from ${name}`))
        .map(({ clusterId }) => clusterId),
    ).size > 1,
  'a swap ends with 0': one => endedWith(one, 'swap', 0),
  'a swap refuses a copy': ({ command, ending, catalog }) =>
    command.kind === 'swap' &&
    ending?.code === 1 &&
    catalog.tablesByName().has(`${command.what}_restored`),
  'a dry run shows a plan': ({ command, ending }) =>
    command.dryRun === true && ending !== null && ending.code !== 1,
  'a run is killed after a change': ({ ending, changes }) => ending === null && changes.length > 0,
  'a query is refused': ({ refused }) => refused !== null,
};

export const situationsOf = (evidence: Evidence): string[] =>
  Object.keys(SITUATIONS).filter(name => SITUATIONS[name]?.(evidence));
