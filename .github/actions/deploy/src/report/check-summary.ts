import { quoteCommand, spellCommand } from '#compiler/base/command-text.ts';
import { abbreviateList, plural } from '#compiler/base/message-text.ts';
import type { Diagnostic } from '#compiler/diagnostics/diagnostic.ts';
import type { FileDifference } from '#compiler/stale/difference.ts';
import { escapeControlCharacters, shortenText } from '../base/safe-text/visible.ts';
import { codeFence, escapeMarkdown } from './markdown.ts';
import { newNote } from './note.ts';
import { noteAsListItem } from './note-renderers.ts';
import { type Annotation, limitAnnotations } from './workflow-log.ts';

interface CheckOutcome {
  readonly diagnostics: readonly Diagnostic[];
  readonly differences: readonly FileDifference[];
  readonly patch: string;
}

/**
 * Returns a GitHub annotation for each compiler diagnostic. An outdated generated/ folder is reported at line 1 of
 * cluster.yaml, because that is the file that people edit.
 */
export function checkAnnotations(
  { diagnostics, differences }: CheckOutcome,
  clusterFile: string,
): Annotation[] {
  const annotations = diagnostics.map(
    ({
      severity: level,
      code,
      message,
      hint,
      file,
      line,
      endLine,
      column,
      endColumn,
    }): Annotation => ({
      level,
      title: code,
      message: shortenText(escapeControlCharacters(`${message} ${hint}`), 4000),
      file,
      startLine: line,
      endLine,
      // GitHub ignores columns if the annotation has several lines.
      ...(line === endLine ? { startColumn: column, endColumn } : {}),
    }),
  );
  if (differences.length === 0) return limitAnnotations(annotations);

  const names = differences.map(({ path }) => shortenText(path, 500));
  return limitAnnotations([
    {
      level: 'error',
      title: 'E_STALE_GENERATED',
      message: escapeControlCharacters(
        `generated/ does not match this file: ${abbreviateList(names, 5)}. Run ${quoteCommand('compile')} and commit it.`,
      ),
      file: clusterFile,
      startLine: 1,
      endLine: 1,
    },
    ...annotations,
  ]);
}

/** Returns the job summary: the errors, the command that fixes them, and the patch. */
export function checkSummary(
  { diagnostics, differences, patch }: CheckOutcome,
  clusterFile: string,
  out: string,
): string {
  const errors = diagnostics.filter(({ severity }) => severity === 'error');
  const items = diagnostics.map(({ severity, code, file, line, column, message, hint }) =>
    noteAsListItem(
      newNote({ severity, places: [`${file}:${line}:${column}`], code, message, hint }),
    ),
  );

  if (errors.length > 0) {
    return [
      `## ❌ ${escapeMarkdown(clusterFile)} has ${plural(errors.length, 'error')}`,
      '',
      ...items,
      '',
    ].join('\n');
  }
  if (differences.length === 0)
    return [`## ✅ ${escapeMarkdown(out)} is fresh`, '', ...items, ''].join('\n');

  const paths = differences.map(
    ({ path, kind }) => `- ${escapeMarkdown(`${out}/${path}`)}: ${kind}`,
  );
  return [
    `## ❌ ${escapeMarkdown(out)} does not match ${escapeMarkdown(clusterFile)}`,
    '',
    'Run this command in a terminal and commit the result, or apply the patch from the artifact of this run. On a branch of this repository, the job `compile` does it for you.',
    '',
    ...codeFence([spellCommand('compile')]),
    '',
    ...items,
    ...paths.slice(0, MAX_PATHS),
    ...(paths.length > MAX_PATHS ? [`- … and ${paths.length - MAX_PATHS} more`] : []),
    '',
    '<details><summary>The patch</summary>',
    '',
    ...codeFence(patch.slice(0, MAX_PATCH_LENGTH).split('\n')),
    ...(patch.length > MAX_PATCH_LENGTH ? ['', 'Cut here; the artifact has the whole patch.'] : []),
    '',
    '</details>',
    '',
  ].join('\n');
}

const MAX_PATHS = 50;
const MAX_PATCH_LENGTH = 200_000;
