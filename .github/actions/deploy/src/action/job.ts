import { mkdir, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import {
  error as annotateError,
  notice as annotateNotice,
  warning as annotateWarning,
  getInput,
  setFailed,
  setOutput,
  setSecret,
  summary,
} from '@actions/core';
import { DeployError } from '../base/error.ts';
import { type InputKindName, readInputValue } from '../base/input-kinds.ts';
import { onSecretFetched } from '../base/secret-sources.ts';
import { VERB_DESCRIPTIONS } from '../base/verbs.ts';
import { driftFailures } from '../report/drift-alert.ts';
import { sentenceForJobLog } from '../report/github-advice.ts';
import { jobSummary } from '../report/job-summary.ts';
import { problemText } from '../report/note-renderers.ts';
import { type RunReport, reportJson } from '../report/run-report.ts';
import type { JobPurpose } from '../report/summary-opening.ts';
import { type Annotation, escapeWorkflowCommands } from '../report/workflow-log.ts';

/** The kind of value of each input in action.yml. */
export const INPUT_KINDS = {
  // Workflows compare `mode` and `cluster-name` too, to choose an environment, so these have no other spellings.
  mode: 'name',
  'cluster-name': 'name',
  'ssh-key': 'text',
  'ssh-passphrase': 'text',
  'starrocks-password': 'text',
  'starrocks-password-new': 'text',
  'github-token': 'text',
  cluster: 'file',
  generated: 'folder',
  'known-hosts': 'file',
  base: 'name',
  hosts: 'addresses',
  service: 'name',
  before: 'command',
  what: 'name',
  from: 'backup',
  databases: 'databases',
  reason: 'text',
  approved: 'text',
  'only-waiting': 'truth',
  'dry-run': 'truth',
  'for-approval': 'truth',
  'skip-until-set-up': 'truth',
  'check-writes': 'truth',
  parallelism: 'count',
  timeouts: 'limits',
} as const satisfies Readonly<Record<string, InputKindName>>;

type InputName = keyof typeof INPUT_KINDS;

export const isActionInput = (name: string): name is InputName => Object.hasOwn(INPUT_KINDS, name);

/** Returns the clean form of an input of the workflow's step; '' if it has none. @throws DeployError E_INPUT */
export function stepInput(name: InputName): string {
  const text = getInput(name);
  return text === '' ? '' : readInputValue(INPUT_KINDS[name], text, `The input ${name}`);
}

/** Returns an input with the spaces at its ends. */
export const untrimmedInput = (name: InputName): string =>
  getInput(name, { trimWhitespace: false });

/** Returns a secret input, and hides its value in the log of the job. */
export function secretInput(name: InputName): string | null {
  const value = untrimmedInput(name);
  if (value === '') return null;
  setSecret(value);
  return value;
}

/** The runner knows only GitHub's own secrets, and none from a file or a command. */
export const hideFetchedSecretsInJobLog = (): void => onSecretFetched(setSecret);

export const booleanInput = (name: InputName): boolean => stepInput(name) === 'true';

export const invalidInputError = (name: string, flaw: string): DeployError =>
  new DeployError({
    code: 'E_INPUT',
    message: `The input ${name} ${flaw}.`,
    hint: 'See action.yml for what each input takes.',
  });

export function setOutputs(outputs: Readonly<Record<string, string | boolean>>): void {
  for (const [name, value] of Object.entries(outputs)) setOutput(name, value);
}

export const printToJobLog = (text: string): void =>
  void process.stdout.write(escapeWorkflowCommands(text));

export function annotateJob(annotations: readonly Annotation[]): void {
  const annotators = { error: annotateError, warning: annotateWarning, notice: annotateNotice };
  for (const { level, message, ...properties } of annotations)
    annotators[level](sentenceForJobLog(message), properties);
}

/** Warns of a problem. @throws every other error */
export function emitWarningAnnotation(error: unknown): void {
  if (!(error instanceof DeployError)) throw error;
  annotateWarning(sentenceForJobLog(problemText(error.problem)), { title: error.problem.code });
}

/** Lets the job fail, with an annotation that says why. */
export const failJob = (why: string | DeployError): void =>
  setFailed(sentenceForJobLog(typeof why === 'string' ? why : problemSentence(why.problem)));

const problemSentence = ({ code, message, hint }: DeployError['problem']): string =>
  `${code}: ${message} ${hint}`;

export async function appendJobSummary(text: string): Promise<void> {
  if (process.env['GITHUB_STEP_SUMMARY']) await summary.addRaw(text).write();
}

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
export async function writeReportFiles(report: RunReport, purpose?: JobPurpose): Promise<string> {
  const folder = await ReportFolder.open(report.mode);
  const { logs, record, ...rest } = report;

  await folder.write('report.json', reportJson({ ...rest, logs: [] }));
  if (record !== undefined) await folder.write('record.json', reportJson(record));
  // Write the summary uncut: GitHub's size limit applies to the job summary, not to an artifact.
  await folder.write('summary.md', jobSummary(report, Number.POSITIVE_INFINITY, purpose));

  // The workflow `drift` is red while this file has a line.
  if (VERB_DESCRIPTIONS[report.mode].watchesDrift) {
    const failureLines = driftFailures(report).map(
      ({ place, description }) => `${place}: ${description}\n`,
    );
    await folder.write('failures.txt', failureLines.join(''));
  }

  for (const { name, text } of logs) await folder.write(join('logs', safeLogName(name)), text);
  return folder.path;
}

/** Sanitizes a log name that came from a machine, so that its path cannot lead out of the report folder. */
const safeLogName = (name: string): string =>
  name
    .split('/')
    .map(part => part.replace(/[^\w.-]/g, '_').replace(/^\.+/, '_'))
    .join('/');
