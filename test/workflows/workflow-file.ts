import { readdirSync, readFileSync } from 'node:fs';
import { data, Evaluator, Lexer, Parser } from '@actions/expressions';
import { parse } from 'yaml';

export type Yaml = Readonly<Record<string, unknown>>;

export interface Step {
  readonly id?: string;
  readonly name?: string;
  readonly uses?: string;
  readonly run?: string;
  readonly if?: string;
  readonly 'continue-on-error'?: unknown;
  readonly with?: Yaml;
  readonly env?: Yaml;
}

export interface Job {
  readonly needs?: string | readonly string[];
  readonly if?: string;
  readonly 'runs-on': unknown;
  readonly 'timeout-minutes'?: unknown;
  readonly permissions?: unknown;
  readonly environment?: Yaml;
  readonly concurrency?: unknown;
  readonly strategy?: { readonly matrix: Yaml };
  readonly outputs?: Yaml;
  /** A workflow that the job calls. */
  readonly uses?: string;
  readonly with?: Yaml;
  readonly secrets?: unknown;
  /** Empty if the job calls a workflow. */
  readonly steps: readonly Step[];
}

export interface Workflow {
  readonly file: string;
  readonly text: string;
  readonly on: Yaml;
  readonly jobs: Readonly<Record<string, Job>>;
  /** The whole file, for keys without a field above. */
  readonly whole: Yaml;
}

const folder = new URL('../../.github/workflows/', import.meta.url);

/** File name → text, of every workflow of this repository. */
export function workflowTexts(): Map<string, string> {
  const names = readdirSync(folder).filter(name => name.endsWith('.yml'));
  return new Map(names.map(file => [file, readFileSync(new URL(file, folder), 'utf8')]));
}

/**
 * Returns the workflow as GitHub sees it for one cluster, after it has evaluated the environments and concurrency
 * groups. Uses GitHub's own evaluator.
 * @param cluster its folder, or '' for the cluster at the top
 */
const withNamesOf = (text: string, cluster: string): string =>
  text.replace(
    /^( {6}(?:name|group): )(.*\$\{\{.*)$/gm,
    (_, key: string, value: string) =>
      `${key}${value.replace(/\$\{\{ ((?:'[^']*'|[^'}])*) \}\}/g, (_, expression: string) => evaluated(expression, cluster))}`,
  );

function evaluated(expression: string, cluster: string): string {
  const contexts = {
    matrix: { cluster },
    inputs: { cluster, environment: cluster === '' ? 'starrocks' : `starrocks-${cluster}` },
  };
  const tree = new Parser(new Lexer(expression).lex().tokens, Object.keys(contexts), []).parse();
  const value = new Evaluator(tree, JSON.parse(JSON.stringify(contexts), data.reviver)).evaluate();
  return value.coerceString();
}

/** Parses a workflow as GitHub sees it for a cluster. */
export function parseWorkflow(file: string, text: string, cluster = ''): Workflow {
  const whole = parse(withNamesOf(text, cluster));
  const jobs = Object.entries<Job>(whole.jobs).map(([id, job]) => [
    id,
    { ...job, steps: job.steps ?? [] },
  ]);
  return { file, text, on: whole.on, jobs: Object.fromEntries(jobs), whole };
}
