import { DEFAULT_PASSWORD_VARIABLE } from '../base/password-variables.ts';
import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { parseBooleanWord } from '../forms/value-kinds.ts';
import type { ConfLines } from '../schema/settings.ts';
import { type Span, textValue } from '../source/node.ts';
import {
  confSecrets,
  envSecrets,
  isAwsAccessKey,
  isEnvVariableName,
  suggestEnvName,
} from './secret-detection.ts';
import { checkEachHost, type UnvalidatedCluster } from './unvalidated-cluster.ts';

/** The last clause of each hint about a secret that was found in cluster.yaml. */
const CHANGE_SECRET_HINT = 'if this is a real one and was committed, change it.';

const PASSWORD_NAME = /(PASSWORD|PASSWD|PASSPHRASE|PWD|SECRET|(^|_)(PASS|PW))\d?(_|$)/;

/**
 * Whether the text is surely the name of a password's environment variable, and not a password in capital letters. Only
 * a name may appear in a log.
 */
export const isPasswordVariable = (text: string): boolean =>
  isEnvVariableName(text) && PASSWORD_NAME.test(text);

/** Refuses a password in the file, because git keeps it for ever. The file may only name the variable that holds it. */
export function checkPassword(draft: UnvalidatedCluster): ClusterYamlFinding[] {
  const { password } = draft;
  const { user } = draft.starrocks;
  if (user !== undefined && user.value !== ROOT && user.value.toLowerCase() === ROOT) {
    const message = `\`${user.value}\` is not root: user names are case-sensitive.`;
    return [{ code: 'W_USER_NAME', at: user.at, message, hint: 'Write `root`.' }];
  }

  if (password === undefined) return [];

  const { kind, at } = password;
  const value = kind === 'scalar' ? password.value : '';
  if (value === false && deployUserOf(draft) !== ROOT) {
    return [
      {
        code: 'E_VALUE',
        at,
        message: `Only root can be without a password, and deploys log in as ${deployUserOf(draft)}.`,
        hint: 'Delete `password: false`. The password is then in the environment variable STARROCKS_PASSWORD.',
      },
    ];
  }

  if (typeof value === 'boolean' || value === null) return [];
  return checkPasswordText(String(value), at);
}

/** Checks a `password` that is not a boolean. The text must be the name of the variable that holds the password. */
function checkPasswordText(written: string, at: Span): ClusterYamlFinding[] {
  const intended = /^(none|null|nil)$/i.test(written) ? false : parseBooleanWord(written);
  if (intended !== undefined) {
    return [
      {
        code: 'E_TYPE',
        at,
        message: `\`password\` is the text \`${written}\`, which YAML 1.2 does not read as ${intended}.`,
        hint: `Write \`${intended}\`, without quotes.`,
      },
    ];
  }

  if (isPasswordVariable(written)) return [];

  // Do not repeat the value: diagnostics end up in logs and comments.
  if (isEnvVariableName(written)) {
    return [
      {
        code: 'W_PASSWORD_NAME',
        at,
        message:
          '`password` names an environment variable, but the name does not look like that of a password.',
        hint: 'If this is the password itself, write `true`, put it into the secret STARROCKS_PASSWORD, and change it if it was in git. If it is a variable, rename it to `…_PASSWORD`.',
      },
    ];
  }
  return [
    {
      code: 'E_PASSWORD',
      at,
      message:
        '`password` says whether root has a password, but this looks like the password itself.',
      hint: `Write \`true\` and put the password into the secret STARROCKS_PASSWORD; ${CHANGE_SECRET_HINT}`,
    },
  ];
}

const ROOT = 'root';

/** Returns the StarRocks user as which deploys log in. */
export const deployUserOf = ({ starrocks: { user } }: UnvalidatedCluster): string =>
  user?.value ?? ROOT;

/** Returns the name of the environment variable with the user's password, or null if root has none. */
export function declaredPasswordEnvName(draft: UnvalidatedCluster): string | null {
  const written = draft.password?.kind === 'scalar' ? draft.password.value : null;
  if (typeof written === 'string') return written;
  return written === false ? null : DEFAULT_PASSWORD_VARIABLE;
}

/** Whether cluster.yaml leaves root's password to the default: it has neither `password` nor a deploy user. */
export const isPasswordByDefault = (draft: UnvalidatedCluster): boolean =>
  (draft.password?.kind !== 'scalar' || draft.password.value === null) &&
  deployUserOf(draft) === ROOT;

/** Returns the name of the container's environment variable for a secret: `SECRET_` and the key, for a conf key. */
const variableOf = (name: string): string =>
  isEnvVariableName(name) ? name : `SECRET_${name.toUpperCase()}`;

/**
 * Returns a conf line `key = ${SECRET_KEY}` for each secret conf key. StarRocks fills in the value from the
 * environment.
 */
export const secretConfLines = (secrets: ConfLines): Record<string, string> =>
  Object.fromEntries(
    secrets.flatMap(({ name }) =>
      isEnvVariableName(name) ? [] : [[name, `\${${variableOf(name)}}`] as const],
    ),
  );

/** Maps each secret variable of the container to the environment variable of the run that holds its value. */
export const secretEnvMapping = (secrets: ConfLines): Record<string, string> =>
  Object.fromEntries(
    secrets.map(({ name, value }) => [variableOf(name), textValue(value)?.value ?? '']),
  );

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
export const isSafeVariableName = (text: string): boolean =>
  isEnvVariableName(text) && !looksLikeSecretValue(text);

/** Refuses a value that is not a variable name, and a key that is also set in `conf`. */
export const checkSecretReferences = (
  secrets: ConfLines,
  conf: ConfLines,
  file: string,
): ClusterYamlFinding[] =>
  secrets.flatMap(({ name, key, value }): ClusterYamlFinding[] => {
    const duplicate = conf.find(line => line.name === name);
    if (duplicate !== undefined) {
      const message = `\`${name}\` is in \`${file}\` too.`;
      const related = [{ at: duplicate.key, message: 'the other line' }];
      return [{ code: 'E_DUPLICATE_KEY', at: key, message, hint: 'Delete that line.', related }];
    }

    const variable = textValue(value)?.value;
    const isAwsKey = isAwsAccessKey(variable ?? '');
    if (variable !== undefined && looksLikeSecretValue(variable) && !isAwsKey) {
      const message = `\`${name}\` names an environment variable, but the name looks like the secret itself.`;
      const hint = `If it is, write \`${name}: ${suggestEnvName(name)}\`, and change the secret if it was ever committed.`;
      return [{ code: 'W_PASSWORD_NAME', at: value.at, message, hint }];
    }

    if (variable === undefined || (isEnvVariableName(variable) && !isAwsKey)) return [];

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
