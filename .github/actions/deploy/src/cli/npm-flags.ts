import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import type { Command, Option } from 'commander';
import { localCommand, npmScriptCall } from '#compiler/base/command-text.ts';
import { nearestMatch } from '#compiler/diagnostics/nearest.ts';

/**
 * Without `--` before them, npm 11 keeps flags for itself: `npm run deploy --dry-run` starts the program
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
export function processArgsWithSwallowedNpmFlags(
  program: Command,
  words = process.argv.slice(2),
): string[] {
  if (process.env['npm_lifecycle_event'] === undefined) return words;
  return restoreFlagsSwallowedByNpm(program, words, process.env, () =>
    askNpm(optionNamesOf(program)),
  );
}

/**
 * Returns `words` plus the flags that `npm run` swallowed and passed on as `npm_config_*` variables in `env`.
 * @param readNpmSettings reads npm's own configuration; it is slow, so it is called only if `env` may hold a flag
 * @throws what `program.error` throws, after it has printed how to write the command
 */
export function restoreFlagsSwallowedByNpm(
  program: Command,
  words: readonly string[],
  env: Env,
  readNpmSettings: () => Settings,
): string[] {
  const command = program.commands.length === 0 ? program : findSubcommand(program, words[0]);
  if (command === undefined) return [...words];

  const refuse = (message: string): never => program.showHelpAfterError(false).error(message);
  const restored: string[] = [];
  const unclear: Option[] = [];
  let settings: Settings | undefined;

  for (const { name, value, option } of possiblySwallowedFlags(program, command, words, env)) {
    settings ??= readNpmSettings();
    const isConfigured = [String(settings[name]), JSON.stringify(settings[name])].includes(value);

    if (option === undefined) {
      const belongsToNpm = name in settings && !optionNamesOf(program).includes(name);
      if (!isConfigured && !belongsToNpm) refuse(unknownFlagMessage(command, name, env));
    } else if (!isConfigured || ALLOWED_IN_NPM_CONFIG.has(name)) {
      const optionWords = wordsForOption(option, name, value);
      if (optionWords === null) unclear.push(option);
      else restored.push(...optionWords);
    }

    if (isConfigured && name === 'dry-run' && option !== undefined)
      process.stderr.write(
        `dry-run=true is set in npm's configuration, so nothing is changed. To run for real, add --no-dry-run\n`,
      );
  }

  if (unclear.length > 0) refuse(unclearFlagsMessage(command, { words, restored, unclear }, env));
  if (passesArgumentsThrough(command))
    return [...words.slice(0, 1), ...restored, ...words.slice(1)];
  return [...words, ...restored];
}

const findSubcommand = (program: Command, name: string | undefined): Command | undefined =>
  program.commands.find(command => command.name() === name);

/** An `npm_config_*` variable that may be a flag for this program. */
interface NpmFlag {
  readonly name: string;
  readonly value: string;
  /** Undefined if the command has no option of this name. */
  readonly option: Option | undefined;
}

/** Returns the variables that may change the command, without the options that `words` has already. */
function possiblySwallowedFlags(
  program: Command,
  command: Command,
  words: readonly string[],
  env: Env,
): NpmFlag[] {
  const passesThrough = passesArgumentsThrough(command);
  const ownWords = passesThrough
    ? words.slice(0, 1 + words.slice(1).findIndex(word => !word.startsWith('-')))
    : words;
  // A swallowed `--yes` may belong to the other program, which must not run without it.
  const options = command.options.filter(({ hidden }) => !(hidden && passesThrough));

  return flagsOf(env).flatMap(([name, value]) => {
    const option = options.find(candidate => optionNameOf(candidate) === name);
    const mayBeSwallowed =
      option === undefined
        ? optionNamesOf(program).includes(name) || mayBeMistyped(command, name, value, env)
        : !isTyped(option, ownWords);
    const hasNoEffect = value === (option?.negate ? 'true' : '') && !option?.required;

    return mayBeSwallowed && !hasNoEffect ? [{ name, value, option }] : [];
  });
}

/** Returns the arguments that give the option this value; null if the variable does not show what the user typed. */
function wordsForOption(option: Option, name: string, value: string): string[] | null {
  if (option.required) return value === 'true' ? null : [`--${name}=${value}`];
  if (!['true', 'false', ''].includes(value)) return null;
  return value === 'false' ? [] : [option.long ?? ''];
}

/** Whether everything after the command's first argument goes to another program. Commander has no getter for this. */
const passesArgumentsThrough = (command: Command): boolean =>
  (command as { readonly _passThroughOptions?: boolean })._passThroughOptions === true;

/** Whether `npx` or `npm exec` has started the program. */
const isNpx = (env: Env): boolean => env['npm_lifecycle_event'] === 'npx';

const PREFIX = 'npm_config_';

/**
 * Returns the `npm_config_*` variables as pairs of flag name and value. Under npx it omits `--yes`, which there only
 * lets npm install the program and must not confirm a deploy.
 */
const flagsOf = (env: Env): [string, string][] =>
  Object.entries(env)
    .filter(
      ([variable]) => variable.startsWith(PREFIX) && !(isNpx(env) && variable === `${PREFIX}yes`),
    )
    .map(([variable, value]) => [variable.slice(PREFIX.length).replaceAll('_', '-'), value ?? '']);

const optionNameOf = (option: Option): string => (option.long ?? '').replace(/^--(no-)?/, '');

const optionNamesOf = (program: Command): string[] =>
  [program, ...program.commands].flatMap(({ options }) => options.map(optionNameOf));

const isTyped = ({ long }: Option, words: readonly string[]): boolean =>
  words.some(word => word === long || word.startsWith(`${long}=`));

/**
 * Whether an unknown flag that npm swallowed may be a mistyped option. `--dryrun` or `--simulate` must not be ignored
 * and start a real deploy. npm 12 refuses unknown flags itself, so this matters only for older versions.
 */
function mayBeMistyped(command: Command, name: string, value: string, env: Env): boolean {
  const swallowsUnknownFlags = Number.parseInt(env['npm_config_npm_version'] ?? '', 10) < 12;
  if (value === '' || !swallowsUnknownFlags) return false;

  const makesChanges = command.options.some(({ long, hidden }) => long === '--yes' && !hidden);
  return (
    (makesChanges && value === 'true') || nearestMatch(name, optionNamesOf(command)) !== undefined
  );
}

function unknownFlagMessage(command: Command, name: string, env: Env): string {
  const meant = nearestMatch(name, optionNamesOf(command));
  const hint = meant === undefined ? '' : ` Did you mean --${meant}?`;
  return `error: ${command.name()} has no --${name}.${hint} Nothing was done. Its options: ${suggestedCommandLine(command, env, ['--help'])}`;
}

interface RestoredArguments {
  /** The arguments that npm has passed on. */
  readonly words: readonly string[];
  readonly restored: readonly string[];
  readonly unclear: readonly Option[];
}

/**
 * Returns the error message for options whose value npm swallowed or split off, with the command line to type instead.
 * The suggested line includes the user's value only if it is certain which option the value belongs to.
 */
function unclearFlagsMessage(
  command: Command,
  { words, restored, unclear }: RestoredArguments,
  env: Env,
): string {
  const commandWords = words.slice(command.parent === null ? 0 : 1);
  const firstFlagIndex = commandWords.findIndex(word => word.startsWith('-'));
  const strayValues = firstFlagIndex === -1 ? commandWords : commandWords.slice(0, firstFlagIndex);
  const laterWords = commandWords.slice(strayValues.length);

  const [option] = unclear;
  const isOwnerCertain =
    unclear.length === 1 && strayValues.length > 0 && command.registeredArguments.length === 0;
  const flags = isOwnerCertain
    ? [option?.long ?? '', localCommand(strayValues.join(option?.long === '--hosts' ? ',' : ' '))]
    : unclear.map(unclearOption => unclearOption.flags);
  const placeholders = command.registeredArguments.map(argument => `<${argument.name()}>`);

  const line = suggestedCommandLine(command, env, [
    ...placeholders,
    ...restored.map(word => localCommand(word)),
    ...flags,
    ...laterWords.map(word => localCommand(word)),
  ]);
  const names = unclear.map(({ long }) => long).join(' and ');
  return `error: npm ${env['npm_config_npm_version'] ?? ''} kept ${names} for itself. Nothing was done. Write two dashes first:\n\n  ${line}`;
}

/**
 * Returns the command line to suggest to the user: `npm run SCRIPT -- …`, or under npx only the part that follows `npx
 * PACKAGE`.
 */
function suggestedCommandLine(command: Command, env: Env, words: readonly string[]): string {
  if (isNpx(env)) return [command.name(), ...words].join(' ');

  const script = env['npm_lifecycle_event'] ?? command.name();
  const verb = script === command.name() || command.parent === null ? [] : [command.name()];
  return npmScriptCall(script, [...verb, ...words].join(' '));
}

/**
 * Asks npm for its configuration. If npm does not answer, all `npm_config_` variables count as configuration, and none
 * as a typed flag.
 */
function askNpm(optionNames: readonly string[]): Settings {
  const typed = flagsOf(process.env).filter(
    ([name]) => nearestMatch(name, optionNames) !== undefined,
  );
  const envWithoutFlags = { ...process.env };
  for (const [name] of typed) delete envWithoutFlags[PREFIX + name.replaceAll('-', '_')];

  const npm = [process.env['npm_execpath'] ?? 'npm', 'config', 'list', '--json'];
  const { stdout } = spawnSync(process.execPath, npm, {
    env: environmentOfNpm() ?? envWithoutFlags,
    encoding: 'utf8',
  });
  try {
    return JSON.parse(stdout);
  } catch {
    return Object.fromEntries(flagsOf(process.env));
  }
}

/** Returns the environment in which npm was started, or null without /proc (all but Linux). */
function environmentOfNpm(): Record<string, string> | null {
  let pid = String(process.ppid);

  for (let generation = 0; generation < 4; generation += 1) {
    if (/^npm\b/.test(readText(`/proc/${pid}/cmdline`) ?? '')) {
      const lines = readText(`/proc/${pid}/environ`)?.split('\0');
      return lines === undefined
        ? null
        : Object.fromEntries(lines.map(line => line.split(/=(.*)/s)));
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
