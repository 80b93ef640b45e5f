import { mkdir, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { jobSummary } from '../report/job-summary.ts';
import { type RunReport, reportJson } from '../report/run-report.ts';

/** The folder whose files become the artifact of a run. */
export class ReportFolder {
  readonly path: string;

  private constructor(path: string) {
    this.path = path;
  }

  static async open(mode: string): Promise<ReportFolder> {
    const path = join(process.env['RUNNER_TEMP'] ?? tmpdir(), `starrocks-ha-${mode}`);
    await mkdir(path, { recursive: true });
    return new ReportFolder(path);
  }

  /** Writes a file into the report folder, and returns its full path. `name` is relative to that folder. */
  async write(name: string, text: string): Promise<string> {
    const file = join(this.path, name);
    await mkdir(dirname(file), { recursive: true });
    await writeFile(file, text);
    return file;
  }
}

/** Writes the report as JSON, its summary, the record of its changes, and the logs. @returns the folder */
export async function writeReportFiles(report: RunReport): Promise<string> {
  const folder = await ReportFolder.open(report.mode);
  const { logs, record, ...rest } = report;
  await folder.write('report.json', reportJson({ ...rest, logs: [] }));
  if (record !== undefined) await folder.write('record.json', reportJson(record));
  // Write the summary uncut: GitHub's size limit applies to the job summary, not to an artifact.
  await folder.write('summary.md', jobSummary(report, Number.POSITIVE_INFINITY));
  for (const { name, text } of logs) await folder.write(join('logs', safeName(name)), text);
  return folder.path;
}

/** Sanitizes a log name that came from a machine, so that its path cannot lead out of the report folder. */
const safeName = (name: string): string =>
  name
    .split('/')
    .map(part => part.replace(/[^\w.-]/g, '_').replace(/^\.+/, '_'))
    .join('/');
