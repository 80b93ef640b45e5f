import { plural } from '#compiler/diagnostics/counted.ts';
import type { Problem } from '../error.ts';
import { groupBy } from '../group-by.ts';
import type { FileChange } from '../review/file-changes.ts';
import type { HostRow } from '../review/host-rows.ts';
import type { Review, ReviewedWave } from '../review/review.ts';
import type { SettingChange } from '../review/setting-changes.ts';
import { addressCell, addressRange } from './address-range.ts';
import { gantt } from './gantt.ts';
import {
  alerts,
  block,
  escaped,
  fenced,
  head,
  marker,
  NO_SECTION,
  page,
  row,
  type Section,
  TEXT_LIMIT,
} from './markdown.ts';
import { mermaid } from './mermaid.ts';
import { mergedProblemNotes, problemNote } from './note.ts';
import { noteInBox, postponedBox } from './note-markdown.ts';
import { phaseTable } from './phase-table.ts';
import { plannedStep } from './planned-step.ts';
import { rowTable } from './row-table.ts';

export const commentMarker = (cluster: string): string => marker('plan', cluster);

export interface CommentContext {
  /** Compared commits, 40 hex digits each; `commit` is '' for one that is not made yet. */
  readonly commit: string;
  readonly base: string;
  /** Warnings that must come first, for example that generated/ is stale. */
  readonly warnings?: readonly string[];
}

/**
 * Renders the plan for a pull request: verdict and dangers first, then the steps, the machines, and the quorum and
 * replicas that remain.
 * @param limit in bytes; GitHub counts characters, which are never more
 */
export function comment(review: Review, context: CommentContext, limit = TEXT_LIMIT): string {
  const warnings = context.warnings ?? [];
  if (review.nothing && warnings.length === 0) {
    return [commentMarker(review.cluster), `✅ **${title(review)}** ${forCommit(context)}`, ''].join('\n');
  }
  const sections = [
    block(0, [commentMarker(review.cluster), `## ${mark(review)} ${title(review)}`, '', compared(context), '']),
    alerts('CAUTION', 1, warnings),
    problems(review.problems),
    postponedBox(1, review.waiting),
    alerts('WARNING', 2, review.dangers),
    waves(review.waves),
    hosts(review.hosts),
    settings(review.settings),
    rowTable(review.rows),
    drawing(
      mermaid(review.hosts),
      'Drawing of the cluster',
      `${review.hosts.length} machines are too many for a drawing.`,
    ),
    drawing(gantt(review.timeline), 'Expected time', ''),
    diffs(review.changes),
    block(1, [footer(review), '']),
  ];
  return page(sections, limit, limit === TEXT_LIMIT ? 'the job summary has all' : 'the diff of generated/ has all');
}

/** Replaces an earlier plan, which is no longer valid, if no new plan can be made. */
export const failedComment = (cluster: string, problem: Problem, commit: string): string =>
  [
    commentMarker(cluster),
    `## ❌ ${escaped(cluster)}: planning failed`,
    '',
    '> [!CAUTION]',
    noteInBox(problemNote(problem)),
    '> The earlier plan in this comment is no longer valid.  ',
    '',
    forCommit({ commit }),
    '',
  ].join('\n');

/** Warns of a cluster whose file a pull request removes: its machines run on, and no workflow visits them. */
export const removedComment = (cluster: string, file: string, commit: string): string =>
  [
    commentMarker(cluster),
    `## ⚠️ ${escaped(cluster)}: leaves this repository`,
    '',
    '> [!WARNING]',
    `> ${escaped(file)} is removed. The machines of this cluster run on, but no workflow deploys to them or checks them.  `,
    '',
    forCommit({ commit }),
    '',
  ].join('\n');

const mark = ({ problems, waiting, dangers }: Review): string =>
  problems.length > 0 ? '❌' : waiting.length + dangers.length > 0 ? '⚠️' : '📝';

const title = ({ cluster, headline }: Review): string => `${escaped(cluster)}: ${escaped(headline)}`;

function problems(all: readonly Problem[]): Section {
  if (all.length === 0) return NO_SECTION;
  return {
    rank: 1,
    lines: 'reasons',
    before: ['> [!CAUTION]', '> **A deploy would refuse this.**  '],
    body: mergedProblemNotes(all).map(noteInBox),
    after: [''],
  };
}

const CHANGE: Record<HostRow['change'], string> = {
  new: '🟢&nbsp;new',
  changed: '🟡&nbsp;changes',
  unchanged: '',
  gone: '🔴&nbsp;leaves',
  maintenance: '🔧&nbsp;in maintenance, not touched',
};

/** Equal machines share a row, and unchanged ones are only counted. */
function hosts(all: readonly HostRow[]): Section {
  const touched = all.filter(host => host.change !== 'unchanged');
  const rest = all.length - touched.length;
  if (touched.length === 0) return NO_SECTION;
  const come = touched.some(host => host.change === 'new');
  // The steps above already show everything about machines that only change.
  const closed = touched.every(host => host.change === 'changed');
  const alike = groupBy(touched, host => JSON.stringify({ ...host, address: '' }));
  const unchanged = rest > 0 ? [`${plural(rest, 'machine')} unchanged.`, ''] : [];
  return {
    rank: 3,
    lines: 'machines',
    before: [
      ...(closed
        ? ['<details>', `<summary>${plural(touched.length, 'machine changes', 'machines change')}</summary>`]
        : ['### Machines']),
      '',
      ...head(['Machine', '', 'Role', ...(come ? ['Ports'] : []), 'What happens']),
    ],
    body: [...alike.values()].map(([host, ...others]) =>
      row([
        addressCell([host, ...others].map(({ address }) => address)),
        CHANGE[host.change],
        escaped(host.role),
        ...(come ? [escaped(host.ports)] : []),
        host.what.map(escaped).join('<br>'),
      ]),
    ),
    after: ['', ...unchanged, ...(closed ? ['</details>', ''] : [])],
  };
}

/** Lists changes to settings of the deploy itself, which appear in no diff of a machine's files. */
const settings = (all: readonly SettingChange[]): Section =>
  all.length === 0
    ? NO_SECTION
    : {
        rank: 3,
        lines: 'settings',
        before: ['### Settings of the deploy', '', ...head(['Setting', 'Machines', 'Before', 'After'])],
        body: all.map(({ name, hosts, before, after }) =>
          row([`\`${name}\``, hosts.length === 0 ? 'all' : listed(hosts), escaped(before), escaped(after)]),
        ),
        after: [''],
      };

const waves = (all: readonly ReviewedWave[]): Section =>
  phaseTable(all.map(wave => ({ ...wave, steps: wave.steps.map(plannedStep) })));

function drawing(lines: readonly string[] | null, summary: string, otherwise: string): Section {
  if (lines === null && otherwise === '') return NO_SECTION;
  const before =
    lines === null
      ? [otherwise, '']
      : [`<details><summary>${summary}</summary>`, '', '```mermaid', ...lines, '```', '', '</details>', ''];
  // One line, so that the page keeps the whole drawing or nothing: Mermaid cannot render half of it.
  return { rank: 6, lines: 'drawing', before: [], body: [before.join('\n')], after: [] };
}

const listed = (hosts: readonly string[]): string => escaped(addressRange(hosts));

/** Short diffs come first, so that a long one does not take all the space. */
const diffs = (all: readonly FileChange[]): Section => ({
  rank: 7,
  lines: 'diffs',
  before: [],
  body: all.map(diff).toSorted((a, b) => a.length - b.length),
  after: [],
});

function diff({ path, hosts, diff }: FileChange): string {
  const where = hosts.length === 0 ? '' : ` on ${listed(hosts)}`;
  return [
    `<details><summary><code>${escaped(path)}</code>${where}</summary>`,
    ...fenced(diff.replace(/\n$/, '').split('\n'), 'diff'),
    '',
    '</details>',
    '',
  ].join('\n');
}

const forCommit = ({ commit }: Pick<CommentContext, 'commit'>): string =>
  `<sub>For commit ${escaped(commit.slice(0, 12))}.</sub>`;

/** A newer commit may have another plan, so the comment names its commits at the top. */
const compared = ({ commit, base }: CommentContext): string =>
  `<sub>${commit === '' ? 'Compared' : `For commit ${escaped(commit.slice(0, 12))}, compared`} with ${escaped(base.slice(0, 12) || 'nothing')}.</sub>`;

const footer = ({ digest }: Review): string =>
  `<sub>Assumes that the machines match the base; the deploy makes a new plan from their real state. Plan digest ${escaped(digest.slice(0, 16))}.</sub>`;
