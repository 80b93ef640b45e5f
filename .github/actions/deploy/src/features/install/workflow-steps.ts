/** Reads the steps of a workflow that run this program, and adds variables to them. All other bytes of the file stay. */
import { isMap, isScalar, LineCounter, parseDocument, type YAMLMap } from 'yaml';
import { DeployError } from '../../base/error.ts';
import { ACTION_IN_WORKFLOWS } from './program-files.ts';

type Values = Readonly<Record<string, unknown>>;

export interface ActionStep {
  readonly path: string;
  readonly job: string;
  /** The step's first line, counted from 1. */
  readonly line: number;
  readonly inputs: Values;
  /** With the variables of its job and its workflow. null if an expression computes them. */
  readonly env: Values | null;
  readonly node: YAMLMap;
}

/** The keys that we read of a workflow, a job or a step. */
interface WorkflowPart {
  readonly env?: Values | string;
  readonly jobs?: Readonly<Record<string, WorkflowPart | null>>;
  readonly steps?: unknown;
  readonly uses?: string;
  readonly with?: Values;
}

/** @throws DeployError E_INPUT if the text is not YAML */
export function actionStepsOf(path: string, text: string): ActionStep[] {
  const lineCounter = new LineCounter();
  const document = parseDocument(text, { lineCounter, prettyErrors: false });
  const lineAt = (offset = 0): number => lineCounter.linePos(offset).line;

  const [error] = document.errors;
  if (error !== undefined)
    throw new DeployError({
      code: 'E_INPUT',
      message: `${path} is not valid YAML in line ${lineAt(error.pos[0])}: ${error.message}.`,
      hint: 'GitHub does not run such a workflow. Correct that line, and check its indentation.',
    });

  const workflow: WorkflowPart | null = document.toJS();
  return Object.entries(workflow?.jobs ?? {}).flatMap(([job, jobPart]) => {
    const steps: readonly (WorkflowPart | null)[] = Array.isArray(jobPart?.steps)
      ? jobPart.steps
      : [];
    return steps.flatMap((step, index) => {
      const node = document.getIn(['jobs', job, 'steps', index], true);
      if (step?.uses !== ACTION_IN_WORKFLOWS || !isMap(node)) return [];

      const envLayers = [workflow?.env, jobPart?.env, step.env];
      const isComputed = envLayers.some(layer => typeof layer === 'string');
      const env = isComputed ? null : Object.assign({}, ...envLayers);
      return { path, job, line: lineAt(node.range?.[0]), inputs: step.with ?? {}, env, node };
    });
  });
}

/**
 * Returns the text of a workflow with more variables under the `env` of one of its steps.
 * @throws DeployError E_INPUT for a step that is written in an unusual form, such as with an alias
 */
export function withStepVariables(
  text: string,
  step: ActionStep,
  variables: Readonly<Record<string, string>>,
): string {
  const entries = Object.entries(variables);
  const lines = entries.map(([name, value]) => `${name}: ${value}`);
  const env = step.node.get('env', true);
  const inputsKey = step.node.items
    .map(({ key }) => key)
    .find(key => isScalar(key) && key.value === 'with');

  if (isMap(env) && env.range && env.flow === true) {
    const [brace] = env.range;
    const pairs = entries.map(([name, value]) => ` ${name}: ${JSON.stringify(value)},`);
    return `${text.slice(0, brace + 1)}${pairs.join('')}${text.slice(brace + 1)}`;
  }
  if (isMap(env) && env.range) return withLinesBefore(text, env.range[0], lines);
  if (env === undefined && step.node.flow !== true && isScalar(inputsKey) && inputsKey.range)
    return withLinesBefore(text, inputsKey.range[0], ['env:', ...lines.map(line => `  ${line}`)]);

  throw new DeployError({
    code: 'E_INPUT',
    message: `The step in line ${step.line} of ${step.path} has a form that this program does not edit.`,
    hint: `Add this under its \`env\` by hand: ${lines.join(', ')}`,
  });
}

/** Inserts lines before the key that begins at `offset`, with the indentation of that key. */
function withLinesBefore(text: string, offset: number, lines: readonly string[]): string {
  const indentation = ' '.repeat(offset - text.lastIndexOf('\n', offset) - 1);
  const lineEnd = text.includes('\r\n') ? '\r\n' : '\n';
  return [
    text.slice(0, offset),
    ...lines.map(line => `${line}${lineEnd}${indentation}`),
    text.slice(offset),
  ].join('');
}
