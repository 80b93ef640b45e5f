import type { Finding } from '../diagnostics/finding.ts';
import type { Lines } from '../schema/settings.ts';
import { text } from '../source/node.ts';
import type { Draft } from './draft.ts';
import { checkEachHost } from './each-host.ts';
import { CHANGE_IT } from './password.ts';
import { isKeyOfAws, isVariable, ofConf, ofEnvironment, variableFor } from './secret-conf.ts';

/** Returns the environment variable of the container that holds the value. */
const variableOf = (name: string): string => (isVariable(name) ? name : `SECRET_${name.toUpperCase()}`);

/** Returns lines for the conf file, in which StarRocks fills in the values itself. */
export const secretLines = (secrets: Lines): Record<string, string> =>
  Object.fromEntries(
    secrets.flatMap(({ name }) => (isVariable(name) ? [] : [[name, `\${${variableOf(name)}}`] as const])),
  );

/** Maps each secret variable of the container to the environment variable of the run that holds its value. */
export const secretVariables = (secrets: Lines): Record<string, string> =>
  Object.fromEntries(secrets.map(({ name, value }) => [variableOf(name), text(value)?.value ?? '']));

export const checkConfSecrets = (draft: Draft): Finding[] =>
  checkEachHost(draft, ({ fe_conf, fe_env, fe_secrets, be_conf, be_env, be_secrets }) => [
    ...checkSecrets(ofConf(fe_secrets), fe_conf, 'fe_conf'),
    ...checkSecrets(ofEnvironment(fe_secrets), fe_env, 'fe_env'),
    ...checkSecrets(ofConf(be_secrets), be_conf, 'be_conf'),
    ...checkSecrets(ofEnvironment(be_secrets), be_env, 'be_env'),
  ]);

/** Whether an upper-case text looks like a secret rather than a variable name: `AKIAIOSFODNN7EXAMPLE`, `GEHEIM2024`. */
const isKeyItself = (text: string): boolean =>
  /^(?=.*\d)[A-Z0-9]{8,}$/.test(text) &&
  !/KEY|SECRET|PASS|PWD|TOKEN|USER|ACCOUNT|S3|AWS/.test(text.replace(/^(AKIA|ASIA)\w*/, ''));

/** Tells whether a text may be shown as the name of a variable that holds a secret. */
export const isNameOfVariable = (text: string): boolean => isVariable(text) && !isKeyItself(text);

/** Refuses a value that is not a variable name, and a key that is also set in `conf`. */
export const checkSecrets = (secrets: Lines, conf: Lines, file: string): Finding[] =>
  secrets.flatMap(({ name, key, value }): Finding[] => {
    const twin = conf.find(line => line.name === name);
    if (twin !== undefined) {
      const message = `\`${name}\` is in \`${file}\` too.`;
      const related = [{ at: twin.key, message: 'the other line' }];
      return [{ code: 'E_DUPLICATE_KEY', at: key, message, hint: 'Delete that line.', related }];
    }
    const variable = text(value)?.value;
    const isOfAws = isKeyOfAws(variable ?? '');
    if (variable !== undefined && isKeyItself(variable) && !isOfAws) {
      const message = `\`${name}\` names an environment variable, but the name looks like the secret itself.`;
      const hint = `If it is, write \`${name}: ${variableFor(name)}\`, and change the secret if it was ever committed.`;
      return [{ code: 'W_PASSWORD_NAME', at: value.at, message, hint }];
    }
    if (variable === undefined || (isVariable(variable) && !isOfAws)) return [];
    return [
      {
        code: 'E_PASSWORD',
        at: value.at,
        // Do not repeat the value: diagnostics end up in logs and comments.
        message: `\`${name}\` must name an environment variable of the run, but this looks like the secret itself.`,
        hint: `Write for example \`${name}: ${variableFor(name)}\`; ${CHANGE_IT}`,
      },
    ];
  });
