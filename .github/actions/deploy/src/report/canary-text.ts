import type { CanaryRating } from '#compiler/health/health-check.ts';
import { roughDuration } from '../planner/verify/time-span.ts';
import { earlierRatingText } from '../planner/world/canary/canary-comparison.ts';
import type { CanaryComparison, NodeFigures } from '../planner/world/canary/canary-types.ts';
import { sumOfCounts } from '../planner/world/canary/compare-canary.ts';
import { addressRangeText } from './addresses.ts';
import {
  allOrNothingPageSection,
  escapeMarkdown,
  markdownHeader,
  markdownRow,
  type PageSection,
} from './markdown.ts';
import { splitNodeKey } from './note.ts';
import type { RunReport } from './run-report.ts';
import { hasBegunSteps } from './run-result.ts';
import { padToWidth, wrapText } from './terminal-text.ts';

const RATING_TEXTS: Readonly<Record<CanaryRating, string>> = {
  'no-difference': 'no difference seen',
  worse: 'worse',
  'too-little-work': 'too little work to tell',
  unknown: 'not known',
};

/** The three columns after CRASHES have `failed/all`. */
const HEADER = ['', 'UP', 'CRASHES', 'QUERIES', 'LOADS', 'COMPACTIONS', 'VERSIONS', 'MEMORY'];

const NOT_COMPARED =
  'Not compared on nodes without local tablets: compactions, versions, and whether loads get published.';

const lacksLocalTablets = ({ process }: NodeFigures): boolean =>
  process.known && process.value.without_local_tablets === true;

/** After a promotion, the comparison is history. */
const shownComparison = (report: RunReport): CanaryComparison | undefined =>
  hasBegunSteps(report) ? undefined : report.canary;

/** Returns the rating and its figures for a terminal or a log; [] without a canary. */
export function canaryRatingLines(report: RunReport): string[] {
  const comparison = shownComparison(report);
  if (comparison === undefined) return [];

  const rows = [HEADER, ...figureRows(comparison)];
  const widths = HEADER.map((_, index) => Math.max(...rows.map(row => row[index]?.length ?? 0)));
  const line = (row: readonly string[]): string =>
    row
      .map((cell, index) => padToWidth(cell, widths[index] ?? 0))
      .join('  ')
      .trimEnd();
  return [...wrapText(ratingSentences(comparison, report), 0), ...rows.map(line)];
}

export function canarySection(report: RunReport): PageSection {
  const comparison = shownComparison(report);
  if (comparison === undefined) return allOrNothingPageSection(2, []);

  return allOrNothingPageSection(2, [
    '### Canary',
    '',
    escapeMarkdown(ratingSentences(comparison, report)),
    '',
    ...markdownHeader(HEADER),
    ...figureRows(comparison).map(row => markdownRow(row.map(escapeMarkdown))),
    '',
  ]);
}

function ratingSentences(
  comparison: CanaryComparison,
  { findings, problems, waiting = [] }: RunReport,
): string {
  const { version, hosts, verdict, reasons, accepted, nodes, others } = comparison;
  const messages = [
    ...findings.map(({ found }) => found),
    ...[...problems, ...waiting].map(({ message }) => message),
  ];
  const isTrouble = verdict === 'worse' || verdict === 'unknown';
  const unread = others.flatMap(({ node, process }) =>
    process.known ? [] : splitNodeKey(node).host,
  );

  return [
    `Canary ${version} on ${addressRangeText(hosts)}: ${RATING_TEXTS[verdict]}${isTrouble && accepted ? ', but accepted' : ''}.`,
    ...[...reasons, ...earlierRatingText(comparison)].filter(sentence =>
      messages.every(message => !message.includes(sentence)),
    ),
    ...(unread.length === 0 ? [] : [`Not read: ${addressRangeText([...new Set(unread)])}.`]),
    ...(nodes.some(lacksLocalTablets) ? [NOT_COMPARED] : []),
    'Counts are failed/all.',
  ].join(' ');
}

const figureRows = ({ nodes, others }: CanaryComparison): string[][] => [
  ['canary', ...cellsOf(nodes)],
  ['others', ...cellsOf(others)],
];

const shortCount = (count: number): string =>
  new Intl.NumberFormat('en', { notation: 'compact' }).format(count);

/** Counts are sums over the nodes, and every other figure is the highest. */
function cellsOf(nodes: readonly NodeFigures[]): string[] {
  const crashes = nodes.flatMap(node => node.crashes ?? []);
  const crashCell =
    crashes.length === 0 ? '?' : String(crashes.reduce((sum, count) => sum + count));
  const processes = nodes.flatMap(({ process }) => (process.known ? process.value : []));
  if (processes.length === 0) return ['?', crashCell, '?', '?', '?', '?', '?'];

  const highest = (figure: 'up_seconds' | 'tablet_versions' | 'memory_percent'): number =>
    Math.max(...processes.map(figures => figures[figure]));
  const count = (work: 'queries' | 'loads' | 'compactions'): string => {
    const { failed, total } = sumOfCounts(processes.map(figures => figures[work]));
    return `${shortCount(failed)}/${shortCount(total)}`;
  };
  const tabletCells = processes.every(figures => figures.without_local_tablets)
    ? ['-', '-']
    : [count('compactions'), String(highest('tablet_versions'))];
  return [
    roughDuration(highest('up_seconds')),
    crashCell,
    count('queries'),
    count('loads'),
    ...tabletCells,
    `${highest('memory_percent')} %`,
  ];
}
