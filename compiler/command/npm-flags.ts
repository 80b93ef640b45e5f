import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import type { Command, Option } from 'commander';
import { localCommand, npmScriptCall } from '../diagnostics/command-text.ts';
import { nearestMatch } from '../diagnostics/nearest.ts';

/**
 * Without `--` before them, npm 10 and 11 keep flags for themselves: `npm run deploy --dry-run` starts the program
 * without arguments and with `npm_config_dry_run=true`. `--hosts=A` becomes `npm_config_hosts=A`; `--hosts A` becomes
 * `npm_config_hosts=true` and a separate argument A. Settings of npm and of its user arrive in the same way.
 */
type Env = Readonly<Record<string, string | undefined>>;

/** npm's configuration by name, without the flags of the current command line. */
type Settings = Readonly<Record<string, unknown>>;

/**
 * The options that may come from npm's configuration, because they make a command do less. All others must be typed: a
 * line in an .npmrc must not confirm a deploy.
 */
const ALLOWED_IN_NPM_CONFIG = new Set(['dry-run', 'hosts', 'service']);

/**
 * Returns this process's arguments, plus the flags that `npm run` swallowed because no `--` came before them. Exits
 * with an error if the meaning of such a flag is unclear.
 */
export function processArgsWithSwallowedNpmFlags(program: Command, words = process.argv.slice(2)): string[] {
  if (process.env['npm_lifecycle_event'] === undefined) return words;
  return restoreFlagsSwallowedByNpm(program, words, process.env, () => askNpm(namesOf(program)));
}

/**
 * Returns `words` plus the flags that `npm run` swallowed and passed on as `npm_config_*` variables in `env`.
 * @param ask reads npm's own configuration; it is slow, so it is called only if `env` may hold a flag
 * @throws what `program.error` throws, after it has printed how to write the command
 */
export function restoreFlagsSwallowedByNpm(
  program: Command,
  words: readonly string[],
  env: Env,
  ask: () => Settings,
): string[] {
  const command = program.commands.length === 0 ? program : program.commands.find(one => one.name() === words[0]);
  if (command === undefined) return [...words];
  const refuse = (message: string): never => program.showHelpAfterError(false).error(message);
  const isOurs = (name: string): boolean => namesOf(program).includes(name);
  const own = passesArgumentsThrough(command)
    ? words.slice(0, 1 + words.slice(1).findIndex(word => !word.startsWith('-')))
    : words;
  const kept: string[] = [];
  const unclear: Option[] = [];
  let settings: Settings | undefined;
  for (const [name, value] of flagsOf(env)) {
    // A swallowed `--yes` may belong to the other program, which must not run without it.
    const option = command.options.find(
      one => nameOf(one) === name && !(one.hidden && passesArgumentsThrough(command)),
    );
    if (option === undefined ? !isOurs(name) && !mayBeMistyped(command, name, value, env) : isTyped(option, own))
      continue;
    if (value === (option?.negate ? 'true' : '') && !option?.required) continue;
    settings ??= ask();
    const isSet = [String(settings[name]), JSON.stringify(settings[name])].includes(value);
    if (option === undefined) {
      if (!isSet && (isOurs(name) || !(name in settings))) refuse(unknownFlag(command, name, env));
    } else if (isSet && !ALLOWED_IN_NPM_CONFIG.has(name)) continue;
    else if (option.required && value !== 'true') kept.push(`--${name}=${value}`);
    else if (option.required || !['true', 'false', ''].includes(value)) unclear.push(option);
    else if (value !== 'false') kept.push(option.long ?? '');
    if (isSet && name === 'dry-run')
      process.stderr.write(
        `dry-run=true is set in npm's configuration, so nothing is changed. To run for real, add --no-dry-run\n`,
      );
  }
  if (unclear.length > 0) refuse(unclearFlags(command, words, kept, unclear, env));
  return passesArgumentsThrough(command) ? [...words.slice(0, 1), ...kept, ...words.slice(1)] : [...words, ...kept];
}

/** Whether everything after the command's first argument goes to another program. Commander has no getter for this. */
const passesArgumentsThrough = (command: Command): boolean =>
  (command as { readonly _passThroughOptions?: boolean })._passThroughOptions === true;

/** Is the program started by `npx`, or by `npm exec`? */
const isNpx = (env: Env): boolean => env['npm_lifecycle_event'] === 'npx';

const PREFIX = 'npm_config_';

/**
 * Returns the `npm_config_*` variables as pairs of flag name and value. Under npx it omits `--yes`, which there only
 * lets npm install the program and must not confirm a deploy.
 */
const flagsOf = (env: Env): [string, string][] =>
  Object.entries(env)
    .filter(([variable]) => variable.startsWith(PREFIX) && !(isNpx(env) && variable === `${PREFIX}yes`))
    .map(([variable, value]) => [variable.slice(PREFIX.length).replaceAll('_', '-'), value ?? '']);

const nameOf = (option: Option): string => (option.long ?? '').replace(/^--(no-)?/, '');

const namesOf = (program: Command): string[] => [program, ...program.commands].flatMap(one => one.options.map(nameOf));

const isTyped = ({ long }: Option, words: readonly string[]): boolean =>
  words.some(word => word === long || word.startsWith(`${long}=`));

/**
 * Whether an unknown flag that npm swallowed may be a mistyped option. `--dryrun` or `--simulate` must not be ignored
 * and start a real deploy. npm 12 refuses unknown flags itself, so this matters only for older versions.
 */
function mayBeMistyped(command: Command, name: string, value: string, env: Env): boolean {
  if (value === '' || !(Number.parseInt(env['npm_config_npm_version'] ?? '', 10) < 12)) return false;
  const changes = command.options.some(({ long, hidden }) => long === '--yes' && !hidden);
  return (changes && value === 'true') || nearestMatch(name, namesOf(command)) !== undefined;
}

function unknownFlag(command: Command, name: string, env: Env): string {
  const meant = nearestMatch(name, namesOf(command));
  const hint = meant === undefined ? '' : ` Did you mean --${meant}?`;
  return `error: ${command.name()} has no --${name}.${hint} Nothing was done. Its options: ${commandIn(command, env, ['--help'])}`;
}

/**
 * Returns the error message for options whose value npm swallowed or split off, with the command line to type instead.
 * The suggested line includes the user's value only if it is certain which option the value belongs to.
 */
function unclearFlags(
  command: Command,
  words: readonly string[],
  kept: readonly string[],
  unclear: readonly Option[],
  env: Env,
): string {
  const given = words.slice(command.parent === null ? 0 : 1);
  const at = given.findIndex(word => word.startsWith('-'));
  const stray = given.slice(0, at === -1 ? given.length : at);
  const behind = given.slice(stray.length);
  const [only] = unclear;
  const certain = unclear.length === 1 && stray.length > 0 && command.registeredArguments.length === 0;
  const flags = certain
    ? [only?.long ?? '', localCommand(stray.join(only?.long === '--hosts' ? ',' : ' '))]
    : unclear.map(option => option.flags);
  const files = command.registeredArguments.map(argument => `<${argument.name()}>`);
  const line = commandIn(command, env, [
    ...files,
    ...kept.map(word => localCommand(word)),
    ...flags,
    ...behind.map(word => localCommand(word)),
  ]);
  const names = unclear.map(option => option.long).join(' and ');
  return `error: npm ${env['npm_config_npm_version'] ?? ''} kept ${names} for itself. Nothing was done. Write two dashes first:\n\n  ${line}`;
}

/**
 * Returns the command line to suggest to the user: `npm run SCRIPT -- …`, or under npx only the part that follows `npx
 * PACKAGE`.
 */
function commandIn(command: Command, env: Env, words: readonly string[]): string {
  if (isNpx(env)) return [command.name(), ...words].join(' ');
  const script = env['npm_lifecycle_event'] ?? command.name();
  const verb = script === command.name() || command.parent === null ? [] : [command.name()];
  return npmScriptCall(script, [...verb, ...words].join(' '));
}

/**
 * Asks npm for its configuration. If npm does not answer, all `npm_config_` variables count as configuration, and none
 * as a typed flag.
 */
function askNpm(ours: readonly string[]): Settings {
  const typed = flagsOf(process.env).filter(([name]) => nearestMatch(name, ours) !== undefined);
  const others = { ...process.env };
  for (const [name] of typed) delete others[PREFIX + name.replaceAll('-', '_')];
  const npm = [process.env['npm_execpath'] ?? 'npm', 'config', 'list', '--json'];
  const { stdout } = spawnSync(process.execPath, npm, { env: environmentOfNpm() ?? others, encoding: 'utf8' });
  try {
    return JSON.parse(stdout);
  } catch {
    return Object.fromEntries(flagsOf(process.env));
  }
}

/** Returns the environment in which npm was started, or null without /proc (all but Linux). */
function environmentOfNpm(): Record<string, string> | null {
  let pid = String(process.ppid);
  for (let above = 0; above < 4; above += 1) {
    if (/^npm\b/.test(readText(`/proc/${pid}/cmdline`) ?? '')) {
      const lines = readText(`/proc/${pid}/environ`)?.split('\0');
      return lines === undefined ? null : Object.fromEntries(lines.map(line => line.split(/=(.*)/s)));
    }
    pid = /^PPid:\s*(\d+)/m.exec(readText(`/proc/${pid}/status`) ?? '')?.[1] ?? '0';
  }
  return null;
}

function readText(file: string): string | null {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    return null;
  }
}
