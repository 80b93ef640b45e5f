import { listBackups } from '../backup/list-backups.ts';
import { contentText, listText } from '../backup/list-text.ts';
import { rulesOf } from '../backup/tell-prometheus.ts';
import { DeployError } from '../error.ts';
import { readDesired } from '../repository/desired.ts';
import { canAsk } from './ask.ts';
import { lastReportInTerminal, runInTerminal } from './run-in-terminal.ts';
import { exitCode, inputOf, type TerminalOptions } from './terminal-options.ts';

export interface BackupOptions extends TerminalOptions {
  readonly list?: boolean;
  /** With `list`: as a file for Prometheus. */
  readonly rules?: boolean;
  /** `restore`: its two other tasks. */
  readonly swap?: boolean;
  readonly metadata?: boolean;
}

/** Makes a backup, or shows those that are in the bucket. */
export async function backup({ list, rules, ...options }: BackupOptions): Promise<number> {
  if (list !== true) return runInTerminal('backup', options);
  const found = await listBackups(await inputOf('backup', options), process.env);
  if (rules === true) {
    const { cluster } = await readDesired(options.generated);
    process.stdout.write(rulesOf(cluster, found));
    return 0;
  }
  process.stdout.write(options.json === true ? `${JSON.stringify(found, null, 2)}\n` : `${listText(found)}\n`);
  return 0;
}

/** Brings data back. Without a word what, shows what there is. */
export async function restoreWhat(what: string | undefined, options: BackupOptions): Promise<number> {
  if (options.metadata === true && what !== undefined)
    throw misused('The metadata is of the whole cluster.', `Leave out ${what}.`);
  if (options.metadata === true) return runInTerminal('restore', { ...options, task: 'metadata' });
  if (options.swap === true && what === undefined)
    throw misused('A swap needs the name of the table that it replaces.', 'npm run restore -- sales.orders --swap');
  if (what !== undefined) return options.swap === true ? swap(what, options) : restoreData(what, options);
  const found = await listBackups(await inputOf('restore', options), process.env);
  process.stdout.write(`${contentText(found, options.from ?? '')}\n`);
  return 0;
}

async function restoreData(what: string, options: BackupOptions): Promise<number> {
  const report = await lastReportInTerminal('restore', { ...options, what });
  // `--yes` agrees to a restore, which replaces nothing. A swap needs a yes that names the table.
  const isAsked = canAsk() && options.yes !== true && options.json !== true;
  if (report.beside === undefined || !isAsked) return exitCode(report);
  // The restore has succeeded, also if the person wants no swap.
  return (await swap(report.beside, options)) === 1 ? 1 : exitCode(report);
}

const swap = (what: string, options: BackupOptions): Promise<number> =>
  runInTerminal('restore', { ...options, what, task: 'swap' });

const misused = (message: string, hint: string): DeployError => new DeployError({ code: 'E_INPUT', message, hint });
