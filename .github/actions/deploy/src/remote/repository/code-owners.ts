/**
 * Makes the operators the code owners of all privileged files, in one block of CODEOWNERS. The block comes last, because
 * the last matching line wins:
 * https://docs.github.com/en/repositories/managing-your-repositorys-settings-and-features/customizing-your-repository/about-code-owners
 */
import { join } from 'node:path';
import { npmCommand, spellCommand } from '#compiler/base/command-text.ts';
import { readTextIfExists } from '#compiler/command/compiled-folder.ts';
import { humanOperators, OPERATORS_FILE, type Operators, readOperators } from './operators.ts';
import { CODE_OWNERS_FILES, PRIVILEGED_PATTERNS } from './privileged-files.ts';

const BEGIN = '# BEGIN starrocks-ha';
const END = '# END starrocks-ha';
/** A first line without a last one is the user's request for the block. */
const BLOCK = new RegExp(`^${BEGIN}.*\\n?(?:[^]*?^${END}.*\\n?)?`, 'gm');

export interface CodeOwnersFile {
  readonly path: string;
  readonly text: string;
}

/** A CODEOWNERS file that does not follow the list of operators, with the text that it should have. */
export interface CodeOwnersGap extends CodeOwnersFile {
  /** `foreign`: the user's own file, without our block. The block would override its rules, so the user must ask for it. */
  readonly kind: 'missing' | 'foreign' | 'stale';
}

/**
 * @param file the file that GitHub reads; null if there is none
 * @returns null if the file is up to date, or if there is neither a block nor a person to write into one
 */
export function codeOwnersGap(
  operators: Operators | null,
  file: CodeOwnersFile | null,
): CodeOwnersGap | null {
  const owners = humanOperators(operators).map(login => `@${login}`);
  const text = file?.text.replaceAll('\r\n', '\n') ?? '';
  const userLines = text.replace(BLOCK, '');
  const hasBlock = userLines !== text;

  // A renamed list must not take the protection away.
  if (operators?.misnamedFile !== undefined || (owners.length === 0 && !hasBlock)) return null;

  const expectedText = [
    ...(userLines.trim() === '' ? [] : [userLines.trimEnd(), '']),
    `${BEGIN}: \`${npmCommand('compile')}\` writes this block from ${OPERATORS_FILE}.`,
    ...(owners.length === 0
      ? []
      : PRIVILEGED_PATTERNS.map(pattern => [pattern, ...owners].join(' '))),
    END,
    '',
  ].join('\n');
  if (expectedText === text) return null;

  const kindOfExistingFile = hasBlock ? 'stale' : 'foreign';
  const kind = file === null ? 'missing' : kindOfExistingFile;
  return { kind, path: file?.path ?? CODE_OWNERS_FILES[0], text: expectedText };
}

/** Compares the CODEOWNERS of a checkout with its list of operators. */
export function readCodeOwnersGap(top = '.'): CodeOwnersGap | null {
  const files = CODE_OWNERS_FILES.flatMap(path => {
    const text = readTextIfExists(join(top, path));
    return text === null ? [] : [{ path, text }];
  });

  return codeOwnersGap(readOperators(top), files[0] ?? null);
}

/** Returns a clause that continues the path of the file. */
export function codeOwnersGapClause({ kind }: CodeOwnersGap): string {
  if (kind === 'stale') return `does not match ${OPERATORS_FILE}`;

  const gap = kind === 'missing' ? 'is missing' : 'has no block for the operators';
  return `${gap}, so no operator has to review a change of the program, the workflows or the list`;
}

export const codeOwnersFixCommand = ({ kind, path }: CodeOwnersGap): string =>
  `${kind === 'foreign' ? `printf '\\n${BEGIN}\\n' >> ${path} && ` : ''}${spellCommand('compile')}`;

export const codeOwnersGapSentence = (gap: CodeOwnersGap): string =>
  `${gap.path} ${codeOwnersGapClause(gap)}. Run \`${codeOwnersFixCommand(gap)}\`, and commit the result.`;
