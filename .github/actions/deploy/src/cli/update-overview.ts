import { lexer, type Token, type Tokens } from 'marked';
import { plural } from '#compiler/base/message-text.ts';
import { escapeControlCharacters } from '../base/safe-text/visible.ts';
import { MANUAL_FOLDER } from '../features/install/manual.ts';
import {
  beforeYouUpdate,
  type PreparedUpdate,
  withoutBeforeYouUpdate,
  workflowPatch,
} from '../features/install/repository-update.ts';
import { wrapText } from '../report/terminal-text.ts';

type ShownUpdate = Pick<
  PreparedUpdate,
  'fromVersion' | 'toVersion' | 'checksumSentence' | 'changelog' | 'plan'
>;

/** Describes an update in plain text. Its warnings come last, so that they are on the screen when the person decides. */
export function updateOverview(update: ShownUpdate, extent: 'warnings' | 'all changes'): string {
  const { fromVersion, toVersion, checksumSentence, changelog, plan } = update;
  const otherChanges =
    extent === 'all changes'
      ? changelogLines(withoutBeforeYouUpdate(changelog))
      : ['', '--dry-run also lists what is fixed and what is new.'];

  return [
    `starrocks-ha ${fromVersion} → ${toVersion}${checksumSentence === '' ? '' : ` (${checksumSentence})`}`,
    ...fileLines(plan),
    ...(changelog === '' ? [] : otherChanges),
    ...plan.manualWorkflowChanges.flatMap(change => [
      '',
      `warning: ${change.path} was changed here, so it stays as it is. The new version changes these lines:`,
      ...workflowPatch(change).split('\n'),
    ]),
    ...changelogLines(beforeYouUpdate(changelog)),
  ]
    .map(escapeControlCharacters)
    .join('\n');
}

function fileLines({ filesToWrite, filesToRemove }: ShownUpdate['plan']): string[] {
  const written = [...filesToWrite.keys()];
  const pages = written.filter(path => path.startsWith(`${MANUAL_FOLDER}/`));
  const entries = [
    ...(pages.length === 0
      ? []
      : [`${plural(pages.length, 'page')} of the manual in ${MANUAL_FOLDER}`]),
    ...written.filter(path => !pages.includes(path)),
    ...filesToRemove.map(path => `${path} (removed)`),
  ];
  return entries.length === 0
    ? []
    : ['', 'Files besides the program:', ...entries.map(entry => `  ${entry}`)];
}

/** Returns sections of the changelog as lines for a terminal. The title of a section names its version. */
function changelogLines(markdown: string): string[] {
  const lines: string[] = [];
  let version = '';
  for (const block of lexer(markdown)) {
    if (block.type !== 'heading') lines.push(...blockLines(block));
    else if (block.depth === 2) version = plainText(block);
    else lines.push('', `${plainText(block)} (${version}):`);
  }
  return lines;
}

function blockLines(block: Token, indent = 0): string[] {
  if (block.type === 'space') return [];
  if (block.type === 'code' || block.type === 'table') return block.raw.trimEnd().split('\n');
  if (block.type !== 'list') return wrapText(plainText(block), indent);

  return block.items.flatMap(({ tokens }: Tokens.ListItem) => {
    const [first = '', ...rest] = tokens.flatMap(part => blockLines(part, indent + 2));
    return [`${' '.repeat(indent)}- ${first.trimStart()}`, ...rest];
  });
}

/** Drops emphasis, and writes the target of a link after its text. Code keeps its backticks, as in every message. */
function plainText(token: Token): string {
  const parts = 'tokens' in token ? token.tokens : undefined;
  if (parts === undefined) return token.raw.replace(/\s*\n\s*/g, ' ');

  const text = parts.map(plainText).join('');
  return token.type === 'link' && token.href !== text ? `${text} (${token.href})` : text;
}
