/**
 * The first lines of dist/index.cjs. They start the program in the file's last line, and explain its failure if a tool
 * has changed that line. They must stay small, because nothing explains damage to the launcher itself.
 */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { basename, relative } from 'node:path';
import { inspect } from 'node:util';
import { compileFunction } from 'node:vm';
import { localCommand, quoteCommand, spellCommandsWith } from '#compiler/base/command-text.ts';
import { pathAtPrompt } from '#compiler/command/invocation-folder.ts';
import { unsealProgram } from '../features/install/sealed-program.ts';
import { shellOfCall } from './program-call.ts';

const MAX_COMMITS = 10;

const git = (...words: string[]): Buffer =>
  spawnSync('git', words, { cwd: __dirname, maxBuffer: 2 ** 28 }).stdout ?? Buffer.of();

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

const program = unsealProgram(readFileSync(__filename));

// Node itself would quote the failing line, which is the whole program.
process.on('uncaughtException', error => exitWith(inspect(error)));
const warning = program?.isIntact === true ? null : watchChangedProgram(program?.checksum);
if (!program?.code) throw new Error('the line with the program is missing');

const scope = { require, __filename, __dirname };
const start = compileFunction(program.code, Object.keys(scope), { filename: __filename });
if (warning !== null) process.stderr.write(warning);
start(...Object.values(scope));
