import type { Command } from 'commander';
import { DeployError } from '../base/error.ts';
import { localFileProblem } from '../report/local-file-problem.ts';
import { problemText } from '../report/note-log.ts';

/** The headings in `--help`. */
export const GROUP_HEADINGS = {
  describe: 'Describe a cluster:',
  deploy: 'Deploy it:',
  look: 'Look at it:',
  data: 'Keep its data safe:',
  byHand: 'Do one thing by hand:',
  program: 'This program:',
} as const;

export type CommandGroup = keyof typeof GROUP_HEADINGS;

/** A row in the manual's list of commands. */
export interface ManualRow {
  /** The words after `npm run NAME --`, such as `--from ADDRESS`. */
  readonly args?: string;
  /** Markdown, with links relative to docs/. */
  readonly does: string;
}

/**
 * Everything about one command. Export it as `NAME_COMMAND` from a file in commands/, and `npm run docs` adds it to the
 * program, to package.json and to the manual.
 */
export interface CommandDefinition {
  readonly name: string;
  /** Its line in `--help`. */
  readonly summary: string;
  /** `hidden`: only other programs call it, so `--help` leaves it out. */
  readonly group: CommandGroup | 'hidden';
  /**
   * Makes `npm run NAME` a script, here and in the repository of every cluster, with these rows in the manual. People
   * start a command without a script as `npm run repair -- NAME`.
   */
  readonly npmScript?: readonly [ManualRow, ...ManualRow[]];
  /**
   * In a repository with several clusters, a person must choose one by default. `each`: the command changes no machine,
   * so without a choice it runs once for each cluster. `new`: it writes a cluster file, which need not exist yet.
   */
  readonly clusters?: 'each' | 'new';
  /** Declares the arguments and options. */
  readonly options?: (command: Command) => Command;
  /**
   * Gets what commander passes to an action: each argument, then the options, then the command itself.
   * @returns the exit code: 0 as declared, 1 failed, 2 something differs
   */
  readonly run: (...parsed: never[]) => number | Promise<number>;
}

export function addCommand(program: Command, { name, summary, group, options, run }: CommandDefinition): void {
  const command = program.command(name, { hidden: group === 'hidden' }).description(summary);
  if (group !== 'hidden') command.helpGroup(GROUP_HEADINGS[group]);
  options?.(command);
  command.action((...parsed) => setExitCode(() => run(...(parsed as never[]))));
}

/** Runs `work` and sets the exit code. Prints a problem that a person can fix without a stack trace. */
export async function setExitCode(work: () => number | Promise<number>): Promise<void> {
  try {
    process.exitCode = await work();
  } catch (error) {
    const problem = error instanceof DeployError ? error.problem : localFileProblem(error);
    if (problem === null) throw error;
    process.stderr.write(`${problemText(problem)}\n`);
    process.exitCode = 1;
  }
}
