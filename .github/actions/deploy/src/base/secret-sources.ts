/**
 * The one place where a secret is read: from the variable NAME, else from the file that NAME_FILE names, or from the
 * output of NAME_COMMAND. Paths and commands come only from the environment, never from a file of the repository.
 */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { DeployError } from './error.ts';

type Environment = Readonly<Record<string, string | undefined>>;

/** Returns a secret without the trailing line break that `echo` and editors add; '' if it is unset. */
export const secretWithoutTrailingNewline = (saved: string | undefined): string =>
  saved?.replace(/[\r\n]+$/, '') ?? '';

/** Returns the variables that can give the secret `name`. */
export const sourceVariablesOf = (name: string): string[] => [
  name,
  `${name}_FILE`,
  `${name}_COMMAND`,
];

/** Whether the environment has this secret, or says where to get it. Reads no file, and runs no command. */
export const isSecretGiven = (name: string, env: Environment): boolean =>
  sourceVariablesOf(name).some(variable => secretWithoutTrailingNewline(env[variable]) !== '');

/** A password manager may wait for a person, as our own questions do. */
const COMMAND_LIMIT_MS = 5 * 60_000;

/** The result of each file and command so far. A pipe can be read only once, and a command may ask for a fingerprint. */
const fetched = new WeakMap<Environment, Map<string, string | DeployError>>();

let announceSecret: (secret: string) => void = () => undefined;

/** Registers the function that gets each secret from a file or a command, before anything can print it. */
export function onSecretFetched(listener: (secret: string) => void): void {
  announceSecret = listener;
}

/** Returns the secrets that files and commands have given so far. */
export const fetchedSecrets = (env: Environment): string[] =>
  [...(fetched.get(env)?.values() ?? [])].filter(result => typeof result === 'string');

/**
 * Returns a secret; '' if it is not given. Call this only when the secret is needed, because it may run a command.
 * @param limitMs for the command
 * @throws DeployError E_SECRET_MISSING if the file or the command fails or gives nothing
 */
export function readSecret(name: string, env: Environment, limitMs = COMMAND_LIMIT_MS): string {
  const value = secretWithoutTrailingNewline(env[name]);
  const path = env[`${name}_FILE`];
  const command = env[`${name}_COMMAND`];
  if (value !== '') return value;

  if (path && command)
    throw sourceError(`Both ${name}_FILE and ${name}_COMMAND are set.`, 'Unset one of them.');
  if (path) return fetchOnce(env, `file ${path}`, () => readSecretFile(name, path));
  if (!command) return '';

  if (!SAYS_SECRET.test(name) || SET_BY_NPM.test(name)) throw foreignCommandError(name);
  return fetchOnce(env, `command ${command}`, () => runSecretCommand(name, env, limitMs));
}

/**
 * cluster.yaml chooses the name, so `GIT_SSH` or `PROMPT` there would run a command that a colleague has set for another
 * program. A name must therefore say that it holds a secret, or have the suffix of a cluster.
 */
const SAYS_SECRET = /PASS|PWD|(^|_)PW(_|$)|SECRET|KEY|TOKEN|CREDENTIAL|HOOK|__/;
/** npm makes variables of a repository's .npmrc and package.json, and Windows ignores the case of their names. */
const SET_BY_NPM = /^NPM_(CONFIG|PACKAGE)_/i;

function fetchOnce(env: Environment, source: string, fetch: () => string | DeployError): string {
  const results = fetched.get(env) ?? new Map<string, string | DeployError>();
  const result = results.get(source) ?? fetch();
  const isNew = !results.has(source);
  fetched.set(env, results.set(source, result));

  if (result instanceof DeployError) throw result;
  if (isNew) announceSecret(result);
  return result;
}

/** Editors on Windows begin a file with a byte order mark. */
const secretInText = (text: string): string =>
  secretWithoutTrailingNewline(text.replace(/^\ufeff/, ''));

// No message quotes the path or the command, because either may hold the secret itself.
function readSecretFile(name: string, path: string): string | DeployError {
  const failure = (what: string): DeployError =>
    sourceError(
      `The file that ${name}_FILE names ${what}.`,
      `Put the secret into that file, or correct ${name}_FILE.`,
    );

  try {
    return secretInText(readFileSync(path, 'utf8')) || failure('is empty');
  } catch (error) {
    return failure(`cannot be read: ${(error as NodeJS.ErrnoException).code}`);
  }
}

function runSecretCommand(name: string, env: Environment, limitMs: number): string | DeployError {
  const { error, status, signal, stdout } = spawnSync(env[`${name}_COMMAND`] ?? '', {
    shell: true,
    env,
    // In the repository, a relative path would find a committed program, and on Windows even `op` would.
    cwd: homedir(),
    // The command may ask at the terminal, but piped input belongs to `sql` or `exec`.
    stdio: [process.stdin.isTTY ? 'inherit' : 'ignore', 'pipe', 'inherit'],
    encoding: 'utf8',
    timeout: limitMs,
    killSignal: 'SIGKILL',
  });
  const failure = (what: string): DeployError =>
    sourceError(
      `The command in ${name}_COMMAND ${what}.`,
      'Try it in your home folder, where it runs. It must print only the secret.',
    );

  const code = (error as NodeJS.ErrnoException | undefined)?.code;
  if (code === 'ETIMEDOUT') return failure(`did not end within ${limitMs / 1000} s`);
  if (error !== undefined) return failure(`failed with ${code}`);
  if (status !== 0) return failure(`ended with ${signal ?? `exit code ${status}`}`);
  return secretInText(stdout) || failure('printed nothing');
}

const foreignCommandError = (name: string): DeployError =>
  sourceError(
    `${name}_COMMAND was not run. The name ${name} does not look like that of a secret, so the command may belong to another program.`,
    'In cluster.yaml, choose a name with PASSWORD, SECRET, KEY, TOKEN or WEBHOOK in it.',
  );

const sourceError = (message: string, hint: string): DeployError =>
  new DeployError({ code: 'E_SECRET_MISSING', message, hint });
