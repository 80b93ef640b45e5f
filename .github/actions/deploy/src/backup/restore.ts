import { plural } from '#compiler/diagnostics/counted.ts';
import type { Env } from '../github/client.ts';
import type { RunReport } from '../report/run-report.ts';
import type { OnProgress } from '../run/contract.ts';
import type { RunOptions } from '../run/run-state.ts';
import type { RunInput } from '../run/start.ts';
import { lockedUser } from '../starrocks/backup/account-text.ts';
import { type Manifest, OBJECTS } from '../starrocks/backup/manifest.ts';
import {
  isBack,
  RESTORE_INTERRUPTED,
  type Restored,
  readPresent,
  restoreDatabase,
} from '../starrocks/backup/restore-database.ts';
import { ALL, besideOf, type Present, planRestore, type Restoring } from '../starrocks/backup/restore-plan.ts';
import { splitStatements } from '../starrocks/split-statements.ts';
import { SqlFailure } from '../starrocks/sql-failure.ts';
import { clause } from '../starrocks/sql-reader.ts';
import { BucketRun, type Means, prepareForAll, timeText } from './bucket-run.ts';
import { chosenBackup } from './chosen-backup.ts';
import { lostRows } from './lost-rows.ts';
import { fetchMetadata } from './metadata.ts';
import { isProof, noteProof } from './proof.ts';
import { swap } from './swap.ts';
import { tellPrometheus } from './tell-prometheus.ts';

/** The part of a backup that a person wants back. */
export interface Wanted {
  /** `all`, a database, or a table as `sales.orders`. */
  readonly what: string;
  /** Name of the backup; '' for the newest. */
  readonly from: string;
  /**
   * `data`, the default, brings `what` back. `swap` puts the table that has come back in the place of `what`. `metadata`
   * brings that of the FEs onto a machine.
   */
  readonly task?: 'data' | 'swap' | 'metadata';
}

/**
 * Brings data back from the bucket, and compares it with the backup. Never writes over a table.
 * @throws DeployError for a problem that a person must fix first
 */
export async function restore(
  input: RunInput,
  wanted: Wanted,
  env: Env,
  onProgress: OnProgress,
  signal: AbortSignal,
): Promise<RunReport> {
  return runRestore(await prepareForAll('A restore', input, env, onProgress, signal), wanted);
}

/** One run from observation to report. */
export function runRestore(options: RunOptions, wanted: Wanted, means?: Means): Promise<RunReport> {
  const run = new BucketRun(options, means);
  const { task, what, from } = wanted;
  if (task === 'swap') return run.report(swap(run, what), CUT_SHORT);
  if (task === 'metadata') return run.report(fetchMetadata(run, from), CUT_SHORT);
  return run.report(carryOut(run, wanted), RESTORE_INTERRUPTED);
}

const CUT_SHORT = { code: 'E_CANCELLED', message: 'The run was interrupted.', hint: 'Run it again.' } as const;

async function carryOut(run: BucketRun, wanted: Wanted): Promise<void> {
  const { options, connected, pace } = run;
  const { bucket, sql } = connected;
  await run.observe();
  const manifest = chosenBackup(await bucket.backups(), wanted.from);
  const talk = { sql, pace, signal: options.signal, doing: (what: string) => run.doing(what) };
  const present = new Map(await readPresent(sql));
  const back = wanted.what === ALL ? await backBefore(manifest, present, talk) : [];
  for (const name of back) present.delete(name);
  const plan = planRestore(wanted.what, manifest, present).filter(({ from }) => !back.includes(from));
  run.plan(plan.map(one => ({ title: `restore ${nameOf(one)}`, reason: `as of ${timeText(one.as_of)}` })));
  const tables = plural(plan.flatMap(one => one.tables).length, 'table');
  const told = `${wanted.what === ALL ? tables : plan.map(nameOf).join()} from the backup ${manifest.name}`;
  run.headline = `would restore ${told}, and write over nothing`;
  run.notes.push(...lacking(manifest, wanted.what));
  if (options.dryRun) return;

  const repository = await run.openRepository();
  const counts = JSON.parse(await bucket.read(`${manifest.name}/${OBJECTS.rows}`));
  const to = run.toRestore(repository);
  if (back.length > 0) run.notes.push(`An interrupted run has already brought back ${back.join(', ')}.`);
  const all: Restored[] = [];
  await run.each(plan, 'E_RESTORE', async one => {
    const restored = await restoreDatabase(one, counts[one.from] ?? {}, to);
    all.push(restored);
    const lost = lostRows(table => `${one.to}.${table}`, restored);
    run.problems.push(...lost);
    run.notes.push(...restored.frozen.map(isFrozen));
    // Nobody is to put a table that lacks rows in the place of another one.
    run.beside = lost.length === 0 ? besideOf(one) : null;
    if (run.beside !== null) run.notes.push(`To swap it in: npm run restore -- ${run.beside} --swap`);
    return resultOf(restored);
  });
  if (isProof(all)) {
    const rows = Object.fromEntries(all.flatMap(one => [...one.tables].map(([table, { rows }]) => [table, rows])));
    await noteProof(run, manifest.name, { rows, values: [] });
    await tellPrometheus(run);
  }
  if (wanted.what === ALL) await define(run, await bucket.read(`${manifest.name}/${OBJECTS.definitions}`));
  run.headline = `restored ${told}`;
  run.doing(null);
}

/** Returns the databases that an interrupted run of the same restore has brought back. */
async function backBefore(
  { databases }: Manifest,
  present: Present,
  talk: Parameters<typeof isBack>[1],
): Promise<string[]> {
  const found: string[] = [];
  for (const [to, { snapshot }] of Object.entries(databases))
    if (present.has(to) && (await isBack({ to, snapshot }, talk))) found.push(to);
  return found;
}

function nameOf({ from, to, tables, isWhole }: Restoring): string {
  const [table] = tables;
  if (isWhole) return from;
  if (from !== to || table === undefined) return `${from} as ${to}`;
  return table.from === table.to ? `${from}.${table.from}` : `${from}.${table.from} as ${to}.${table.to}`;
}

const isFrozen = (name: string): string => `${name} keeps its old partitions: its dynamic partitions are switched off.`;

/** Returns a sentence about the wanted tables and databases that StarRocks could not copy into this backup. */
function lacking({ name, missing }: Manifest, what: string): string[] {
  const names = missing.map(one => one.what).filter(one => what === ALL || one.startsWith(`${what}.`));
  return names.length === 0 ? [] : [`The backup ${name} lacks ${names.join(', ')}. Try an older one with \`--from\`.`];
}

function resultOf({ tables }: Restored): string {
  const all = [...tables.values()];
  const sum = (of: 'equal' | 'unknown') => all.reduce((total, one) => total + one[of], 0);
  const unknown = sum('unknown');
  const rest = unknown === 0 ? '' : `; ${unknown} could not be compared`;
  return `${plural(sum('equal'), 'partition has', 'partitions have')} all rows${rest}`;
}

/** How many refused statements a report names. */
const NAMED = 5;

/** Makes users, grants, resource groups and views again. What is there already stays. */
async function define(run: BucketRun, text: string): Promise<void> {
  run.doing('restoring users, grants and views');
  const { sql } = run.connected;
  const before = new Set((await sql.query('SHOW ALL AUTHENTICATION')).map(({ UserIdentity: user }) => user));
  const locked: string[] = [];
  const refused: string[] = [];
  // Comments stand before the statements.
  for (const statement of splitStatements(text).statements.map(({ sql }) => sql.replace(/^(--[^\n]*\n|\s)+/, ''))) {
    try {
      await sql.query(statement);
      const user = lockedUser(statement);
      if (user !== null && !before.has(user)) locked.push(user);
    } catch (error) {
      if (!(error instanceof SqlFailure)) throw error;
      const [first] = statement.split('\n');
      if (error.fault !== 'already-exists') refused.push(`${first}: ${clause(error.message)}`);
    }
  }
  run.notes.push(...refused.slice(0, NAMED).map(one => `StarRocks refused ${one}.`));
  if (refused.length > NAMED)
    run.notes.push(`It refused ${refused.length - NAMED} more statements of ${OBJECTS.definitions}.`);
  if (locked.length > 0)
    run.notes.push(`These users cannot log in before they get new passwords: ${locked.join(', ')}.`);
}
