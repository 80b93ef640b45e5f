import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import type { ConfLines } from '../schema/settings.ts';
import { textValue } from '../source/node.ts';
import { checkEachHost, type UnvalidatedCluster } from './draft.ts';
import { CHANGE_SECRET_HINT } from './password.ts';
import { confSecrets, envSecrets, isAwsAccessKey, isEnvVariableName, suggestEnvName } from './secret-detection.ts';

/** Returns the name of the container's environment variable for a secret: `SECRET_` and the key, for a conf key. */
const variableOf = (name: string): string => (isEnvVariableName(name) ? name : `SECRET_${name.toUpperCase()}`);

/**
 * Returns a conf line `key = ${SECRET_KEY}` for each secret conf key. StarRocks fills in the value from the
 * environment.
 */
export const secretConfLines = (secrets: ConfLines): Record<string, string> =>
  Object.fromEntries(
    secrets.flatMap(({ name }) => (isEnvVariableName(name) ? [] : [[name, `\${${variableOf(name)}}`] as const])),
  );

/** Maps each secret variable of the container to the environment variable of the run that holds its value. */
export const secretEnvMapping = (secrets: ConfLines): Record<string, string> =>
  Object.fromEntries(secrets.map(({ name, value }) => [variableOf(name), textValue(value)?.value ?? '']));

export const checkConfSecrets = (draft: UnvalidatedCluster): ClusterYamlFinding[] =>
  checkEachHost(draft, ({ fe_conf, fe_env, fe_secrets, be_conf, be_env, be_secrets }) => [
    ...checkSecretReferences(confSecrets(fe_secrets), fe_conf, 'fe_conf'),
    ...checkSecretReferences(envSecrets(fe_secrets), fe_env, 'fe_env'),
    ...checkSecretReferences(confSecrets(be_secrets), be_conf, 'be_conf'),
    ...checkSecretReferences(envSecrets(be_secrets), be_env, 'be_env'),
  ]);

/** Whether an upper-case text looks like a secret rather than a variable name: `AKIAIOSFODNN7EXAMPLE`, `GEHEIM2024`. */
const looksLikeSecretValue = (text: string): boolean =>
  /^(?=.*\d)[A-Z0-9]{8,}$/.test(text) &&
  !/KEY|SECRET|PASS|PWD|TOKEN|USER|ACCOUNT|S3|AWS/.test(text.replace(/^(AKIA|ASIA)\w*/, ''));

/** Tells whether a text may be shown as the name of a variable that holds a secret. */
export const isSafeVariableName = (text: string): boolean => isEnvVariableName(text) && !looksLikeSecretValue(text);

/** Refuses a value that is not a variable name, and a key that is also set in `conf`. */
export const checkSecretReferences = (secrets: ConfLines, conf: ConfLines, file: string): ClusterYamlFinding[] =>
  secrets.flatMap(({ name, key, value }): ClusterYamlFinding[] => {
    const twin = conf.find(line => line.name === name);
    if (twin !== undefined) {
      const message = `\`${name}\` is in \`${file}\` too.`;
      const related = [{ at: twin.key, message: 'the other line' }];
      return [{ code: 'E_DUPLICATE_KEY', at: key, message, hint: 'Delete that line.', related }];
    }
    const variable = textValue(value)?.value;
    const isOfAws = isAwsAccessKey(variable ?? '');
    if (variable !== undefined && looksLikeSecretValue(variable) && !isOfAws) {
      const message = `\`${name}\` names an environment variable, but the name looks like the secret itself.`;
      const hint = `If it is, write \`${name}: ${suggestEnvName(name)}\`, and change the secret if it was ever committed.`;
      return [{ code: 'W_PASSWORD_NAME', at: value.at, message, hint }];
    }
    if (variable === undefined || (isEnvVariableName(variable) && !isOfAws)) return [];
    return [
      {
        code: 'E_PASSWORD',
        at: value.at,
        // Do not repeat the value: diagnostics end up in logs and comments.
        message: `\`${name}\` must name an environment variable of the run, but this looks like the secret itself.`,
        hint: `Write for example \`${name}: ${suggestEnvName(name)}\`; ${CHANGE_SECRET_HINT}`,
      },
    ];
  });
