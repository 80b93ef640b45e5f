/**
 * The entry point of both the CLI and the GitHub Action. GitHub starts it without arguments, with INPUT_* variables.
 */
import './cli/choose-spelling.ts';
import { runAsAction } from './action/action.ts';
import { runCommandLine } from './cli/command-line.ts';

// Send console output of libraries to standard error, so that standard output has only the command's result.
console.log = console.info = console.debug = console.error;

const isStep =
  process.argv.length === 2 && Object.keys(process.env).some(name => name.startsWith('INPUT_'));
void (isStep ? runAsAction() : runCommandLine());
