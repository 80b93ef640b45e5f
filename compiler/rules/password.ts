import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { parseBooleanWord } from '../forms/value-kinds.ts';
import type { UnvalidatedCluster } from './draft.ts';
import { isEnvVariableName } from './secret-detection.ts';

/** The last clause of each hint about a secret that was found in cluster.yaml. */
export const CHANGE_SECRET_HINT = 'if this is a real one and was committed, change it.';

const namesPassword = /(PASSWORD|PASSWD|PASSPHRASE|PWD|SECRET|(^|_)(PASS|PW))\d?(_|$)/;

/**
 * Whether the text is surely the name of a password's environment variable, and not a password in capital letters. Only
 * a name may appear in a log.
 */
export const isPasswordVariable = (text: string): boolean => isEnvVariableName(text) && namesPassword.test(text);

/** Refuses a password in the file, because git keeps it for ever. The file may only name the variable that holds it. */
export function checkPassword(draft: UnvalidatedCluster): ClusterYamlFinding[] {
  const { password } = draft;
  const { user } = draft.starrocks;
  if (user !== undefined && user.value !== ROOT && user.value.toLowerCase() === ROOT) {
    const message = `\`${user.value}\` is another user than root: StarRocks tells capitals from small letters.`;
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
  const written = String(value);
  const meant = /^(none|null|nil)$/i.test(written) ? false : parseBooleanWord(written);
  if (meant !== undefined) {
    return [
      {
        code: 'E_TYPE',
        at,
        message: `\`password\` is the text \`${written}\`, which YAML 1.2 does not read as ${meant}.`,
        hint: `Write \`${meant}\`, without quotes.`,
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
        message: '`password` names an environment variable, but the name does not look like that of a password.',
        hint: 'If this is the password itself, write `true`, put it into the secret STARROCKS_PASSWORD, and change it if it was in git. If it is a variable, rename it to `…_PASSWORD`.',
      },
    ];
  }
  return [
    {
      code: 'E_PASSWORD',
      at,
      message: '`password` says whether root has a password, but this looks like the password itself.',
      hint: `Write \`true\` and put the password into the secret STARROCKS_PASSWORD; ${CHANGE_SECRET_HINT}`,
    },
  ];
}

const ROOT = 'root';

/** Returns the StarRocks user as which deploys log in. */
export const deployUserOf = ({ starrocks: { user } }: UnvalidatedCluster): string => user?.value ?? ROOT;

/** Returns the name of the environment variable with the user's password, or null if root has none. */
export function passwordVariable(draft: UnvalidatedCluster): string | null {
  const written = draft.password?.kind === 'scalar' ? draft.password.value : null;
  if (typeof written === 'string') return written;
  return written === true || deployUserOf(draft) !== ROOT ? 'STARROCKS_PASSWORD' : null;
}
