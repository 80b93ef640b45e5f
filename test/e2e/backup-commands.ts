import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Backup } from '#deploy/features/backup/decide/manifest.ts';
import { renderRunAsPlainText } from '#deploy/report/run-log.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { isReal } from '../lab/real-images.ts';
import { program } from '../program.ts';
import type { Project } from './project.ts';

/** An FE that has just started on a busy machine needs more than the default of 3 s to plan a query. */
export const PATIENT_PLANNER = 'SET GLOBAL new_planner_optimize_timeout = 60000';

/** How a command has ended. */
export interface Ended {
  readonly code: number | null;
  /** Its `--json`. */
  readonly report: RunReport;
  /** The same report, as a person reads it. */
  readonly screen: string;
}

/** Something that happens once, when the command prints a line of progress that matches. */
export type Incident = readonly [progress: RegExp, happen: () => Promise<unknown>];

/** Runs `backup` and `restore` in processes of their own, in the folder of a clone, as a script does. */
export class BackupCommands {
  readonly #project: Project;

  constructor(project: Project) {
    this.#project = project;
  }

  /** @param line such as `restore all`. Throws if the command ends before the incident. */
  async run(line: string, incident?: Incident): Promise<Ended> {
    const { code, stdout, stderr } = await this.#start(line, incident).ended;
    if (!stdout.startsWith('{')) throw new Error(`${line} printed no report:\n${stdout}${stderr}`);
    const report: RunReport = JSON.parse(stdout);
    const screen = renderRunAsPlainText(report, 'never', {
      terminalWidth: Number.POSITIVE_INFINITY,
      showsAllColumns: false,
    });
    // A run on real StarRocks is too long to repeat for a look at its output.
    if (isReal) process.stdout.write(`\n$ ${line}\n${stderr}${screen}[exit ${code}]\n`);
    return { code, report, screen };
  }

  /** Kills the command at a line of its progress. Throws if it ends before. */
  async kill(line: string, progress: RegExp): Promise<void> {
    const started = this.#start(line, [progress, async (): Promise<boolean> => started.kill()]);
    await started.ended;
  }

  /** Returns the backups in the bucket, the newest first. */
  async list(): Promise<Backup[]> {
    return JSON.parse((await this.#start('backup --list').ended).stdout);
  }

  #start(line: string, incident?: Incident) {
    const words = [
      ...program(),
      ...line.split(' '),
      '--yes',
      '--json',
      '--identity',
      this.#project.keepKey(),
    ];
    const env = { PATH: process.env['PATH'], ...this.#project.env };
    const child = spawn(process.execPath, words, {
      cwd: this.#project.folder,
      env,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    const said = { stdout: '', stderr: '' };
    let happened: Promise<unknown> | undefined;
    child.stdout.setEncoding('utf8').on('data', text => (said.stdout += text));
    child.stderr.setEncoding('utf8').on('data', text => {
      said.stderr += text;
      if (happened !== undefined || incident?.[0].test(said.stderr) !== true) return;
      happened = incident[1]();
      // `ended` throws its error.
      happened.catch(() => undefined);
    });
    const ended = once(child, 'close').then(async () => {
      if (incident !== undefined && happened === undefined)
        throw new Error(`${line} never said ${incident[0]}:\n${said.stderr}${said.stdout}`);
      await happened;
      return { code: child.exitCode, ...said };
    });
    return { ended, kill: () => child.kill('SIGKILL') };
  }
}

/** Returns how each table has ended, by its name. */
export const tableResults = ({ report }: Ended): Record<string, string> =>
  Object.fromEntries(
    (report.results ?? []).flatMap(({ item, name, kind }) =>
      item === 'table' ? [[name, kind]] : [],
    ),
  );
