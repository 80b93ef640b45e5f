/** Shows the ends of the nodes' logs in a job summary. */
import { gitUrlHost, isHostedByGitHub } from '../remote/github/server.ts';
import {
  allOrNothingPageSection,
  codeFence,
  escapeMarkdown,
  type PageSection,
  workflowRunLink,
} from './markdown.ts';
import type { FetchedLog, RunReport } from './run-report.ts';

const MAX_SHOWN_LINES = 30;

/** More open logs would bury the list of the others. */
const MAX_OPEN_LOGS = 4;

/**
 * Returns the sections with the last lines of each log, those of unhealthy nodes first; [] for a report without logs.
 * @param limit the bytes of the whole page. The logs share half of them evenly, so that no log pushes another one out.
 */
export function logSections(
  { logs, run, unhealthy_nodes = [] }: RunReport,
  limit: number,
): PageSection[] {
  if (logs.length === 0) return [];

  const isOfUnhealthyNode = ({ name }: FetchedLog) =>
    unhealthy_nodes.some(node => name.startsWith(`${node}/`));
  const ordered = logs.toSorted(
    (a, b) => Number(isOfUnhealthyNode(b)) - Number(isOfUnhealthyNode(a)),
  );
  const bytesPerLog = limit / 2 / logs.length;

  const body = ordered.map((log, index) => {
    const lines = lastLinesWithin(log.text, bytesPerLog);
    return [
      index < MAX_OPEN_LOGS ? '<details open>' : '<details>',
      `<summary>${escapeMarkdown(log.name)}</summary>`,
      ...(lines.length === 0 ? ['', 'This log is empty.'] : codeFence(lines)),
      '',
      '</details>',
      '',
    ].join('\n');
  });
  return [
    allOrNothingPageSection(0, [
      `These are the last lines, with recognised secrets masked. ${artifactSentence(run)}`,
      '',
    ]),
    { cutPriority: 2, nounForLines: 'logs', linesBefore: [], body, linesAfter: [] },
  ];
}

/** The very last line is kept in any case. */
function lastLinesWithin(text: string, bytes: number): string[] {
  const lines = text.trim() === '' ? [] : text.trimEnd().split('\n').slice(-MAX_SHOWN_LINES);
  while (lines.length > 1 && Buffer.byteLength(lines.join('\n')) > bytes) lines.shift();
  return lines;
}

/** Our workflows upload no artifact on an Enterprise Server. */
function artifactSentence(run: string | null): string {
  const server = run === null ? null : gitUrlHost(run);
  if (server !== null && !isHostedByGitHub(server)) return 'For more lines, you need a terminal.';
  return `The artifact of ${run === null ? 'this run' : `run ${workflowRunLink(run)}`} has more.`;
}
