/**
 * The first lines of dist/index.cjs. They start the program in the file's last line, and explain its failure if a tool
 * has changed that line. They must stay small, because nothing explains damage to the launcher itself.
 */
import { readFileSync } from 'node:fs';
import { basename, relative } from 'node:path';
import { Script } from 'node:vm';
import { localCommand, quoteCommand, spellCommandsWith } from '#compiler/base/command-text.ts';
import { pathAtPrompt } from '#compiler/command/invocation-folder.ts';
import { type UnsealedProgram, unsealProgram } from '../features/install/sealed-program.ts';
import { compileWithCache } from './code-cache.ts';
import { shellOfCall } from './program-call.ts';

/** The program's output for each of these single arguments, which the build has recorded for 80 columns. */
declare const FIXED_OUTPUTS: Readonly<Record<string, string>>;

/** The version that GitHub's runner gives an Action. Everybody else is asked for 26, which the tests run on. */
const OLDEST_WORKING_NODE = 24;

const MAX_COMMITS = 10;

const git = (...words: string[]): Buffer =>
  process
    .getBuiltinModule('node:child_process')
    .spawnSync('git', words, { cwd: __dirname, maxBuffer: 2 ** 28 }).stdout ?? Buffer.of();

/** Finds a commit with this build intact. Another checksum would be another version, which may not know cluster.yaml. */
function findIntactCommit(checksum: string | undefined): string | undefined {
  const file = `./${basename(__filename)}`;
  const commits = String(git('log', `--max-count=${MAX_COMMITS}`, '--format=%h', '--', file)).match(
    /^[0-9a-f]+$/gm,
  );
  return commits?.find(commit => {
    const committed = unsealProgram(git('cat-file', 'blob', `${commit}:${file}`));
    return (
      committed?.isIntact === true && (checksum === undefined || committed.checksum === checksum)
    );
  });
}

function repairHint(path: string, checksum: string | undefined): string {
  // The npm scripts would start this damaged file. The launcher is bundled apart, so the program keeps its own spelling.
  spellCommandsWith({ program: 'starrocks-ha', shell: shellOfCall(process) });

  const commit = findIntactCommit(checksum);
  if (commit === undefined)
    return `Install starrocks-ha again, run ${quoteCommand('update')}, and commit the result.`;
  return `Run \`${localCommand('git', 'checkout', commit, '--', path)}\`, and commit the result.`;
}

function exitWith(text: string): never {
  process.stderr.write(`${text}\n`);
  process.exit(1);
}

/**
 * Most changes are harmless, and must not block a repair of the cluster. So a changed program runs until it crashes.
 * @returns the warning for a program that can start
 */
function watchChangedProgram(checksum: string | undefined): string {
  const path = pathAtPrompt(relative('.', __filename));
  const hint = repairHint(path, checksum);
  const { warning, error, separator } =
    process.env['GITHUB_ACTIONS'] === 'true'
      ? { warning: '::warning::', error: '::error::', separator: ' ' }
      : { warning: 'warning: ', error: '', separator: '\n    ' };
  const damageText = (result: string): string =>
    [`${path} ${result}.`, 'A commit hook or an editor may have rewritten it.', hint].join(
      separator,
    );

  process.setUncaughtExceptionCaptureCallback(() =>
    exitWith(`${error}E_PROGRAM_DAMAGED ${damageText('is damaged')}`),
  );
  return `${warning}${damageText('has been changed, and may fail')}\n`;
}

/** The `update` of an older version asks for the files first, and would show no message of ours if that failed. */
function refuseOldNode(command: string | undefined): void {
  if (Number.parseInt(process.versions.node, 10) >= OLDEST_WORKING_NODE) return;
  if (command === 'release-files') return;
  exitWith(`starrocks-ha needs Node 26 or newer, but this is Node ${process.versions.node}.`);
}

const loadedModules = { count: 0 };

/** A changed program is not cached, because its checksum names other code. */
function compileProgram({ code, checksum, isIntact }: UnsealedProgram, command = ''): Script {
  const name = `${checksum}-${/^[a-z]{0,20}/.exec(command)?.[0]}`;
  return isIntact
    ? compileWithCache(code, __filename, name, () => loadedModules.count)
    : new Script(code, { filename: __filename });
}

const words = process.argv.slice(2);
refuseOldNode(words[0]);

const program = unsealProgram(readFileSync(__filename));
const fixedOutput = new Map(Object.entries(FIXED_OUTPUTS)).get(words.join(' '));

// Node itself would quote the failing line, which is the whole program.
process.on('uncaughtException', error =>
  exitWith(process.getBuiltinModule('node:util').inspect(error)),
);
const warning = program?.isIntact === true ? null : watchChangedProgram(program?.checksum);
if (program === null) throw new Error('the line with the program is missing');

if (warning === null && fixedOutput !== undefined && (process.stdout.columns || 80) >= 80) {
  // A reader such as `head` may have gone.
  process.stdout.on('error', () => undefined).write(fixedOutput);
} else {
  const script = compileProgram(program, words[0]);
  if (warning !== null) process.stderr.write(warning);
  script.runInThisContext()(require, __filename, __dirname, loadedModules);
}
