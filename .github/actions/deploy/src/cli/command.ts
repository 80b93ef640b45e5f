import { type Argument, type Command, Option, type OptionValues } from 'commander';
import { DeployError, type Problem } from '../base/error.ts';
import { type InputKindName, isInputKind, readInputValue } from '../base/input-kinds.ts';
import { problemText } from '../report/note-renderers.ts';
import { expandHome } from './home-path.ts';
import { printJsonFailure } from './json-failure.ts';
import { printNotice } from './output.ts';
import { tellTeamOfError } from './tell-team.ts';

export type CommandGroup = 'describe' | 'deploy' | 'look' | 'data' | 'byHand' | 'program';

/** A row in the manual's list of commands. */
export interface CommandDocsRow {
  /** The words after `npm run NAME --`, such as `--from ADDRESS`. */
  readonly args?: string;
  /** The manual's description of the command, in markdown with links relative to docs/. */
  readonly description: string;
}

/**
 * Everything about one command. Export it as `NAME_COMMAND` from a file in commands/, and `npm run docs` adds it to the
 * program, to package.json and to the manual.
 */
export interface CommandDefinition {
  readonly name: string;
  /** The command's one-line description in `--help`. */
  readonly summary: string;
  /** The heading under which `--help` and the manual list the command. `hidden` leaves out a command that only programs call. */
  readonly group: CommandGroup | 'hidden';
  /**
   * If set, package.json gets the script `npm run NAME`, also in users' repositories, and the manual lists the command
   * with these rows. Commands without it are started with `npm run repair -- NAME`.
   */
  readonly npmScriptDocs?: readonly [CommandDocsRow, ...CommandDocsRow[]];
  /**
   * If the repository has several clusters and none is chosen, a command normally fails and asks for a choice. `each`:
   * it runs once for each cluster, which is only for commands that change no machine. `new`: it writes a cluster file,
   * so the chosen cluster need not exist yet.
   */
  readonly clusterSelection?: 'each' | 'new';
  /** Whether this call writes no file and changes no machine, so that another version only needs a warning. A dry run never does. */
  readonly onlyReads?: (options: OptionValues, args: readonly string[]) => boolean;
  /** The command does not depend on the version that the repository has, or is there to change it. */
  readonly takesAnyVersion?: true;
  /** Declares the arguments and options. The placeholder of an option, such as `<addresses>`, names its kind of value. */
  readonly declareOptions?: (command: Command) => Command;
  /**
   * Runs the command. The commander library passes each argument, then the options, then the `Command` object.
   * @returns the exit code: 0 for success, 1 for failure, 2 if the command found differences
   */
  readonly run: (...parsed: never[]) => number | Promise<number>;
}

/** The kinds of options, and the names of arguments, whose values are paths on the person's own computer. */
const LOCAL_PATHS: ReadonlySet<InputKindName> = new Set(['file', 'folder']);
const PATH_ARGUMENTS: ReadonlySet<string> = new Set(['files', 'folder', 'release']);

export const takesLocalPath = (option: Option): boolean => LOCAL_PATHS.has(kindOf(option));

export const takesLocalPaths = (argument: Argument): boolean => PATH_ARGUMENTS.has(argument.name());

export function addCommand(
  program: Command,
  { name, summary, group, declareOptions, onlyReads, run }: CommandDefinition,
): void {
  const command = program.command(name, { hidden: group === 'hidden' }).description(summary);
  declareOptions?.(command);

  // A script need not know which commands ask. Only those show the option in their help.
  if (!command.options.some(({ long }) => long === '--yes'))
    command.addOption(new Option('--yes').hideHelp());

  for (const argument of command.registeredArguments.filter(takesLocalPaths)) {
    argument.argParser<string | string[]>((text, earlier) =>
      argument.variadic ? [...(earlier ?? []), expandHome(text)] : expandHome(text),
    );
  }

  command.action((...parsed) =>
    runAndSetExitCode(async () => {
      try {
        return await run(...(parsed as never[]));
      } catch (error) {
        const options = command.opts();
        await tellTeamOfError(
          error,
          { name, onlyReads: onlyReads?.(options, command.args) === true },
          options,
        );
        throw error;
      }
    }),
  );
}

/**
 * Lets each option of the command read its value by its kind. An option that is given twice adds up or is refused.
 * @throws if the placeholder of an option names no kind
 */
export function readOptionsByKind(command: Command): void {
  for (const option of command.options.filter(({ required, optional }) => required || optional)) {
    const kind = kindOf(option);
    const name = option.attributeName();
    option.argParser((text: string, previous: unknown) => {
      // `--reason --dry-run` must not start a real run whose reason is "--dry-run".
      if (command.options.some(({ long }) => long === text)) throw missingValueError(option, text);

      const earlier = command.getOptionValueSource(name) === 'cli' ? String(previous) : undefined;
      const expanded = takesLocalPath(option) ? expandHome(text) : text;
      const value = readInputValue(kind, expanded, option.long ?? name, earlier);
      return kind === 'port' ? Number(value) : value;
    });
  }
}

const missingValueError = ({ long }: Option, next: string): DeployError =>
  new DeployError({
    code: 'E_INPUT',
    message: `${long} has no value: ${next} follows it.`,
    hint: 'Write the value after it. Check for a variable that is not set.',
  });

function kindOf({ flags }: Option): InputKindName {
  const [, kind = ''] = /<(.*)>$/.exec(flags) ?? [];
  if (isInputKind(kind)) return kind;
  throw new Error(`${flags} names no kind of value`);
}

/** Runs `work` and sets the exit code. Prints a problem that a person can fix without a stack trace. */
export async function runAndSetExitCode(work: () => number | Promise<number>): Promise<void> {
  try {
    process.exitCode = await work();
  } catch (error) {
    const problem = error instanceof DeployError ? error.problem : localFileProblem(error);

    if (problem === null) throw error;
    printNotice(problemText(problem));
    printJsonFailure(problem);
    process.exitCode = 1;
  }
}

/** Converts a local file system error into a problem for the user. Returns null for any other error, which is a bug. */
export function localFileProblem(error: unknown): Problem | null {
  if (!(error instanceof Error)) return null;
  const { code, path, syscall } = error as NodeJS.ErrnoException;
  if (code === undefined || path === undefined) return null;

  const reason = ERRNO_TEXTS[code] ?? `${syscall ?? 'the disk'} says ${code}`;
  return {
    code: 'E_FILE',
    host: null,
    step: null,
    message: `${path} cannot be read or written here: ${reason}.`,
    hint: 'Correct the path or its permissions, then run this again: nothing was left half done.',
  };
}

const ERRNO_TEXTS: Readonly<Record<string, string>> = {
  ENOENT: 'there is no such file or folder',
  EACCES: 'permission denied',
  EPERM: 'permission denied',
  EROFS: 'it is on a read-only file system',
  ENOSPC: 'the disk is full',
  EISDIR: 'it is a folder',
  ENOTDIR: 'a part of that path is not a folder',
};
