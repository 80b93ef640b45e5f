import { plural, someNames } from '#compiler/diagnostics/counted.ts';
import type { Diagnostic } from '#compiler/diagnostics/diagnostic.ts';
import type { Difference } from '#compiler/stale/difference.ts';
import { shortened, visible } from '../safe-text/visible.ts';
import { type Annotation, bounded } from './annotations.ts';
import { escaped, fenced } from './markdown.ts';
import { newNote } from './note.ts';
import { noteAsListItem } from './note-markdown.ts';

interface Found {
  readonly diagnostics: readonly Diagnostic[];
  readonly differences: readonly Difference[];
  readonly patch: string;
}

/** Puts diagnostics at their line, and a stale generated/ at line 1 of cluster.yaml, the file that people edit. */
export function checkAnnotations({ diagnostics, differences }: Found, clusterFile: string): Annotation[] {
  const lines = diagnostics.map(
    ({ severity: level, code, message, hint, file, line, endLine, column, endColumn }): Annotation => ({
      level,
      title: code,
      message: shortened(visible(`${message} ${hint}`), 4000),
      file,
      startLine: line,
      endLine,
      // GitHub ignores columns if the annotation has several lines.
      ...(line === endLine ? { startColumn: column, endColumn } : {}),
    }),
  );
  if (differences.length === 0) return bounded(lines);
  const names = differences.map(({ path }) => shortened(path, 500));
  return bounded([
    {
      level: 'error',
      title: 'E_STALE_GENERATED',
      message: visible(
        `generated/ does not match this file: ${someNames(names, 5)}. Run \`npm run compile\` and commit it.`,
      ),
      file: clusterFile,
      startLine: 1,
      endLine: 1,
    },
    ...lines,
  ]);
}

/** Returns the job summary: the errors, the command that fixes them, and the patch. */
export function checkSummary({ diagnostics, differences, patch }: Found, clusterFile: string, out: string): string {
  const errors = diagnostics.filter(({ severity }) => severity === 'error');
  const told = diagnostics.map(({ severity, code, file, line, column, message, hint }) =>
    noteAsListItem(newNote({ severity, places: [`${file}:${line}:${column}`], code, message, hint })),
  );
  if (errors.length > 0) {
    return [`## ❌ ${escaped(clusterFile)} has ${plural(errors.length, 'error')}`, '', ...told, ''].join('\n');
  }
  if (differences.length === 0) return [`## ✅ ${escaped(out)} is fresh`, '', ...told, ''].join('\n');
  const paths = differences.map(({ path, kind }) => `- ${escaped(`${out}/${path}`)}: ${kind}`);
  return [
    `## ❌ ${escaped(out)} does not match ${escaped(clusterFile)}`,
    '',
    'Run this command and commit the result, or apply the patch from the artifact of this run.',
    '',
    ...fenced(['npm run compile']),
    '',
    ...told,
    ...paths.slice(0, PATHS),
    ...(paths.length > PATHS ? [`- … and ${paths.length - PATHS} more`] : []),
    '',
    '<details><summary>The patch</summary>',
    '',
    ...fenced(patch.slice(0, PATCH).split('\n')),
    ...(patch.length > PATCH ? ['', 'Cut here; the artifact has the whole patch.'] : []),
    '',
    '</details>',
    '',
  ].join('\n');
}

const PATHS = 50;
const PATCH = 200_000;
