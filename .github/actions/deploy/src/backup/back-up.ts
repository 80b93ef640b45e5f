import { periodSeconds } from '#compiler/contract/backup-period.ts';
import { plural } from '#compiler/diagnostics/counted.ts';
import { DeployError, type Problem, problem } from '../error.ts';
import type { RunReport } from '../report/run-report.ts';
import type { RunOptions } from '../run/run-state.ts';
import type { prepare } from '../run/start.ts';
import { tablesOf } from '../starrocks/backup/begin-snapshot.ts';
import type { ClusterSql } from '../starrocks/backup/cluster-sql.ts';
import { type Copy, copyDatabase, INTERRUPTED } from '../starrocks/backup/copy-database.ts';
import { readDefinitions } from '../starrocks/backup/definitions.ts';
import {
  type Backup,
  begunIn,
  goodBackups,
  type Manifest,
  type Missing,
  OBJECTS,
} from '../starrocks/backup/manifest.ts';
import { isProofDatabase } from '../starrocks/backup/proof-database.ts';
import type { Database } from '../starrocks/backup/snapshot-job.ts';
import { DATABASES, OWN_DATABASE } from '../starrocks/replicas.ts';
import { BucketRun, type Means, prepareForAll, timeText } from './bucket-run.ts';
import { lookAfterBackups } from './look-after-backups.ts';
import { beginMetadata } from './metadata.ts';
import { concludeBackup, freeName } from './new-backup.ts';
import { prove, removeLeft } from './prove.ts';
import { saveDefinitions } from './save-definitions.ts';
import { snapshotCluster } from './snapshot-cluster.ts';

/**
 * Copies all databases into the bucket of cluster.yaml, with the statements for what StarRocks leaves out and the
 * metadata of the FEs. The manifest comes last, so an interrupted run leaves no backup; the next one goes on with its snapshots.
 * @throws DeployError for a problem that a person must fix first
 */
export const backUp = async (...asked: Parameters<typeof prepare>): Promise<RunReport> =>
  runBackup(await prepareForAll('A backup', ...asked));

/** One run from observation to report. */
export function runBackup(options: RunOptions, means?: Means): Promise<RunReport> {
  const run = new BucketRun(options, means);
  return run.report(carryOut(run), INTERRUPTED);
}

async function carryOut(run: BucketRun): Promise<void> {
  const { options, connected, notes } = run;
  const { bucket, sql, settings } = connected;
  await run.observe();
  if (options.desired.cluster.shared_data !== undefined) return snapshotCluster(run);
  const databases = await databasesOf(sql);
  const before = await run.backups();
  const mustProve = databases.length > 0 && needsProof(options, goodBackups(before), run.started);
  run.plan([
    ...databases.map(({ name }) => ({ title: `back up ${name}`, reason: 'it has data' })),
    METADATA,
    ...(mustProve ? [PROOF] : []),
  ]);
  run.headline = `a backup would copy ${plural(databases.length, 'database')} to ${settings.location}`;
  if (options.dryRun) return;

  const repository = await run.openRepository();
  await removeLeft(run);
  const name = await freeName(run, run.started);
  const saveMetadata = await beginMetadata(run, name);
  await saveDefinitions(run, name);
  const definitions = await readDefinitions(sql);
  notes.push(...definitions.untold);
  await bucket.write(`${name}/${OBJECTS.definitions}`, definitions.sql);

  const listed = new Set(before.flatMap(one => Object.values(one.databases).map(({ snapshot }) => snapshot)));
  const copies = await copyAll(run, databases, { repository, listed });
  // Where nothing could be copied, a manifest would look like a backup.
  if (copies.size === 0 && databases.length > 0) return lookAfterBackups(run);
  let saved: Pick<Manifest, 'metadata'> = {};
  await run.each([METADATA], 'E_METADATA', async () => {
    const metadata = await saveMetadata();
    saved = { metadata };
    return `image ${metadata.image} of ${metadata.host}, encrypted`;
  });
  const missing = missingFrom(databases, copies, run.problems);
  const manifest = await concludeBackup(run, { name, repository, missing, ...saved }, copies);
  const tables = [...copies.values()].flatMap(one => one.tables);
  const done = `${plural(copies.size, 'database')} with ${plural(tables.length, 'table')}`;
  run.headline = `backed up ${done} to ${settings.location}, as ${name}`;
  if (run.problems.length > 0) notes.push(`The backup ${name} has the rest: ${done}.`);
  if (mustProve) await run.each([manifest], 'E_BACKUP', one => proveNew(run, one));
  await lookAfterBackups(run);
  run.doing(null);
}

/** Returns all databases with data. */
async function databasesOf(sql: ClusterSql): Promise<Database[]> {
  const found: Database[] = [];
  for (const { DbId: id = '', DbName: name = '' } of await sql.query(DATABASES)) {
    if (name !== OWN_DATABASE && !isProofDatabase(name) && (await tablesOf(sql, { name, id })).length > 0)
      found.push({ name, id });
  }
  return found;
}

type Copies = ReadonlyMap<string, Copy>;

async function copyAll(
  run: BucketRun,
  databases: readonly Database[],
  where: { readonly repository: string; readonly listed: ReadonlySet<string> },
): Promise<Copies> {
  const copies = new Map<string, Copy>();
  const { connected, options, pace } = run;
  const copying = {
    ...{ ...where, sql: connected.sql, signal: options.signal, pace },
    doing: (what: string) => run.doing(what),
    underLock: <T>(work: () => Promise<T>) => run.underLock(work),
  };
  await run.each(databases, 'E_BACKUP', async database => {
    const copy = await copyDatabase(database, copying);
    copies.set(database.name, copy);
    run.problems.push(...copy.missing.map(withoutTable));
    const moment = timeText(copy.as_of);
    if (copy.resumed) run.notes.push(`${database.name} is as of ${moment}, when an interrupted run began to copy it.`);
    return `${plural(copy.tables.length, 'table')} as of ${moment}`;
  });
  return copies;
}

const missingFrom = (databases: readonly Database[], copies: Copies, problems: readonly Problem[]): Missing[] =>
  databases.flatMap(({ name }) => {
    const why = problems.find(({ step }) => step === `back up ${name}`)?.message ?? '';
    return copies.get(name)?.missing ?? [{ what: name, why }];
  });

const METADATA = { title: 'back up the metadata of the FEs', reason: 'BEs cannot read their data without it' };
const PROOF = { title: 'prove the backup', reason: 'the last proof will be too old' };

/** Whether the next backup would come too late for a proof. */
function needsProof({ desired }: RunOptions, before: readonly Backup[], now: Date): boolean {
  const { backup } = desired.cluster;
  const last = before.find(({ proven }) => proven);
  if (backup === undefined || last === undefined) return true;
  return now.getTime() - begunIn(last).getTime() > 1000 * (periodSeconds(backup.prove) - periodSeconds(backup.every));
}

/** A backup is no worse because nobody could prove it today; the next one tries again. */
async function proveNew(run: BucketRun, manifest: Backup): Promise<string> {
  try {
    return await prove(run, manifest, manifest.repository);
  } catch (error) {
    if (!(error instanceof DeployError) || run.options.signal.aborted) throw error;
    run.notes.push(error.problem.message);
    return 'not proven: the next backup tries again';
  }
}

const withoutTable = ({ what, why }: Missing): Problem =>
  problem({
    code: 'E_BACKUP',
    step: 'backup',
    message: `The table ${what} is not in the backup: ${why}.`,
    hint: 'Fix that, and run the backup again.',
  });
