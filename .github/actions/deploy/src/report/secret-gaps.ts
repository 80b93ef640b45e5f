/** Says which lines a workflow lacks, so that its steps get the secrets of cluster.yaml. */
import { quoteCommand } from '#compiler/base/command-text.ts';
import { codeFence, escapeMarkdown } from './markdown.ts';
import type { Annotation } from './workflow-log.ts';

/** A step that runs the Action without secrets that it needs. */
export interface SecretGap {
  readonly path: string;
  readonly job: string;
  /** The step's first line, counted from 1. */
  readonly line: number;
  /** The variables to add under `env`, with their expressions. */
  readonly missing: Readonly<Record<string, string>>;
}

/** The arguments of the command that adds the lines. */
export const CLOSE_SECRET_GAPS = 'doctor --github --fix';

const linesOf = ({ missing }: SecretGap): string[] =>
  Object.entries(missing).map(entry => entry.join(': '));

/** Returns a clause that continues "The workflows". */
export function secretGapsClause(gaps: readonly SecretGap[]): string {
  const variables = new Set(gaps.flatMap(({ missing }) => Object.keys(missing)));
  const files = new Set(gaps.map(({ path }) => path.replace(/.*\//, '')));
  return `do not pass ${[...variables].join(', ')} to each step that needs it, in ${[...files].join(', ')}`;
}

export const secretGapAnnotations = (
  gaps: readonly SecretGap[],
  level: Annotation['level'],
): Annotation[] =>
  gaps.map(gap => ({
    level,
    title: 'E_SECRET_MISSING',
    message: [
      `The job ${gap.job} lacks secrets of the cluster. Add under \`env\` of this step:`,
      ...linesOf(gap),
    ].join('\n'),
    file: gap.path,
    startLine: gap.line,
    endLine: gap.line,
  }));

export const secretGapsSummary = (gaps: readonly SecretGap[], clusterFile: string): string =>
  [
    `## 🔑 The workflows do not pass all secrets of ${escapeMarkdown(clusterFile)}`,
    '',
    `Add these lines, or run ${quoteCommand(CLOSE_SECRET_GAPS)} in a clone, and commit the result. That command also says whether GitHub has the secrets.`,
    '',
    ...gaps.flatMap(gap => [
      escapeMarkdown(`${gap.path}, job ${gap.job}, the step that begins in line ${gap.line}:`),
      ...codeFence(
        [`${STEP_INDENTATION}env:`, ...linesOf(gap).map(line => `${STEP_INDENTATION}  ${line}`)],
        'yaml',
      ),
      '',
    ]),
    'If a step has `env` already, add only the lines below that word.',
    '',
  ].join('\n');

/** As in our workflows, so that people can paste the lines. */
const STEP_INDENTATION = ' '.repeat(8);
