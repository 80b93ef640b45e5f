import * as core from '@actions/core';
import { DeployError } from '../base/error.ts';
import { problemText } from '../report/note-log.ts';
import { type Annotation, escapeWorkflowCommands } from '../report/workflow-log.ts';

/** Returns an input of the workflow's step; '' if it has none. */
export const stepInput = (name: string): string => core.getInput(name);

/** Returns a secret input, and hides its value in the log of the job. */
export function secretInput(name: string): string | null {
  const value = core.getInput(name, { trimWhitespace: false });
  if (value === '') return null;
  core.setSecret(value);
  return value;
}

/** @throws DeployError E_INPUT */
export function wholeNumberInput(name: string): number | null {
  const text = stepInput(name);
  if (text !== '' && !/^\d+$/.test(text)) throw invalidInputError(name, 'must be a whole number');
  return text === '' ? null : Number(text);
}

export const booleanInput = (name: string): boolean => stepInput(name) !== '' && core.getBooleanInput(name);

export const invalidInputError = (name: string, what: string): DeployError =>
  new DeployError({
    code: 'E_INPUT',
    message: `The input ${name} ${what}.`,
    hint: 'See action.yml for what each input takes.',
  });

export function setOutputs(outputs: Readonly<Record<string, string | boolean>>): void {
  for (const [name, value] of Object.entries(outputs)) core.setOutput(name, value);
}

export const printToJobLog = (text: string): void => void process.stdout.write(escapeWorkflowCommands(text));

export function annotateJob(all: readonly Annotation[]): void {
  const say = { error: core.error, warning: core.warning, notice: core.notice };
  for (const { level, message, ...properties } of all) say[level](message, properties);
}

/** Warns of a problem. @throws every other error */
export function emitWarningAnnotation(error: unknown): void {
  if (!(error instanceof DeployError)) throw error;
  core.warning(problemText(error.problem), { title: error.problem.code });
}

/** Lets the job fail, with an annotation that says why. */
export const failJob = (why: string | DeployError): void =>
  core.setFailed(typeof why === 'string' ? why : sentence(why.problem));

const sentence = ({ code, message, hint }: DeployError['problem']): string => `${code}: ${message} ${hint}`;

export async function appendJobSummary(text: string): Promise<void> {
  if (process.env['GITHUB_STEP_SUMMARY']) await core.summary.addRaw(text).write();
}
