/**
 * A step of a workflow gets only the secrets that its file names, so each secret of cluster.yaml needs a line there.
 * https://docs.github.com/en/actions/how-tos/write-workflows/choose-what-workflows-do/use-secrets
 */
import { join } from 'node:path';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { VERB_NAMES } from '../../base/verbs.ts';
import {
  ownVariableName,
  secretVariablesNeededBy,
  secretVariablesOf,
  secretVariablesUsedBy,
} from '../../remote/repository/secrets.ts';
import type { SecretGap } from '../../report/secret-gaps.ts';
import { BUNDLED_WORKFLOWS } from './program-files.ts';
import { readBytesIfExists } from './read-if-exists.ts';
import type { TextsByPath } from './release.ts';
import { type ActionStep, actionStepsOf, withStepVariables } from './workflow-steps.ts';

/** The workflows hand this secret to the input `starrocks-password`, whichever variable cluster.yaml names. */
export const PASSWORD_SECRET = 'STARROCKS_PASSWORD';

const expressionOf = (secret: string): string => `\${{ secrets.${secret} }}`;

/** Reads those workflows of this program that a checkout has. */
export const readOurWorkflows = (top: string): TextsByPath =>
  new Map(
    Object.keys(BUNDLED_WORKFLOWS).flatMap(path => {
      const text = readBytesIfExists(join(top, path))?.toString();
      return text === undefined ? [] : [[path, text] as const];
    }),
  );

const stepsOfAll = (workflows: TextsByPath): ActionStep[] =>
  [...workflows].flatMap(([path, text]) => actionStepsOf(path, text));

/** Returns the steps that lack a secret of this cluster. @throws DeployError E_INPUT if a workflow is not YAML */
export const secretGapsOf = (cluster: ClusterJson, workflows: TextsByPath): SecretGap[] =>
  stepsOfAll(workflows)
    .map(step => ({
      path: step.path,
      job: step.job,
      line: step.line,
      missing: missingVariablesOf(cluster, step),
    }))
    .filter(({ missing }) => !isEmpty(missing));

/**
 * Returns the names of the secrets that GitHub must hold for a cluster, besides the SSH key. A workflow may fill a
 * variable from a secret with another name, or from something else than a secret.
 * @param cluster null if it is not compiled
 * @throws DeployError E_INPUT if a workflow is not YAML
 */
export function gitHubSecretsOf(cluster: ClusterJson | null, workflows: TextsByPath): string[] {
  if (cluster === null) return [];

  const steps = stepsOfAll(workflows);
  const names = secretVariablesOf(cluster).flatMap(variable => {
    const values = steps.flatMap(step => passedValueOf(variable, cluster, step) ?? []);
    if (values.length === 0) return usualSecretOf(variable, cluster);
    return values.flatMap(value => /^\$\{\{\s*secrets\.(\w+)\s*\}\}$/.exec(value)?.[1] ?? []);
  });
  return [...new Set(names)];
}

/** Returns a workflow whose steps pass all that this cluster needs. @throws DeployError E_INPUT */
export const withSecretsOfCluster = (path: string, text: string, cluster: ClusterJson): string =>
  withVariables(path, text, step => missingVariablesOf(cluster, step, secretVariablesUsedBy));

/** Matches a line that fills a variable from the secret of the same name. */
const SECRET_LINE = /^ +(\w+): \$\{\{ secrets\.\1 \}\}\r?\n/gm;
const EMPTY_ENV = /^( +)env:\r?\n(?!\1 )/gm;

/**
 * Returns a user's workflow without the lines for secrets that the released one does not know. The check asks for these
 * lines, so they must not make the file an edited one, which `update` leaves alone.
 */
export const withoutAddedSecrets = (text: string, released: string): string =>
  text
    .replace(SECRET_LINE, (line, name) => (released.includes(expressionOf(name)) ? line : ''))
    .replace(EMPTY_ENV, '');

/** Returns a released workflow with the lines that `withoutAddedSecrets` takes from the user's, each in its job. */
export function withAddedSecrets(path: string, text: string, released: string): string {
  if (withoutAddedSecrets(text, released) === text) return released;

  const earlier = actionStepsOf(path, text);
  return withVariables(path, released, ({ job, env }) => {
    const variables = Object.entries(earlier.find(step => step.job === job)?.env ?? {});
    const added = variables.filter(
      ([name, value]) => value === expressionOf(name) && env?.[name] === undefined,
    );
    return Object.fromEntries(added.map(([name]) => [name, expressionOf(name)]));
  });
}

type Variables = SecretGap['missing'];

const isEmpty = (variables: Variables): boolean => Object.keys(variables).length === 0;

/** Edits the last step first, so that the places of the others stay valid. */
const withVariables = (
  path: string,
  text: string,
  variablesFor: (step: ActionStep) => Variables,
): string =>
  actionStepsOf(path, text)
    .filter(step => !isEmpty(variablesFor(step)))
    .reduceRight((edited, step) => withStepVariables(edited, step, variablesFor(step)), text);

const usualSecretOf = (variable: string, cluster: ClusterJson): string =>
  variable === cluster.password_env ? PASSWORD_SECRET : variable;

function missingVariablesOf(
  cluster: ClusterJson,
  step: ActionStep,
  variablesFor = secretVariablesNeededBy,
): Variables {
  // Without a window, that step never runs.
  if (String(step.inputs['only-waiting']) === 'true' && cluster.restart_window === undefined)
    return {};

  const mode = String(step.inputs['mode']);
  const dryRun = String(step.inputs['dry-run']) === 'true';

  // An expression can be any verb.
  const verbs = VERB_NAMES.filter(verb => verb === mode || mode.includes('${{'));
  const missing = verbs
    .flatMap(verb => variablesFor({ mode: verb, dryRun }, cluster))
    .filter(variable => step.env !== null && passedValueOf(variable, cluster, step) === null);
  return Object.fromEntries(
    missing.map(variable => [variable, expressionOf(usualSecretOf(variable, cluster))]),
  );
}

/** Returns what a step writes for a variable of cluster.yaml; null if it does not mention the variable. */
function passedValueOf(
  variable: string,
  cluster: ClusterJson,
  { inputs, env }: ActionStep,
): string | null {
  const input = variable === cluster.password_env ? inputs['starrocks-password'] : undefined;
  const candidates = [input, env?.[ownVariableName(variable, cluster.cluster)], env?.[variable]];
  const value = candidates.find(candidate => candidate !== undefined);
  return value === undefined ? null : String(value);
}
