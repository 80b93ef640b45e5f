import { plural } from '#compiler/base/message-text.ts';
import type { Problem } from '../base/error.ts';
import type { DeploySettingChange, FileChange } from '../planner/review/config-changes.ts';
import type { HostTableRow } from '../planner/review/host-rows.ts';
import type { Review } from '../planner/review/review.ts';
import { addressRangesAsMarkdown, addressRangeText } from './addresses.ts';
import { ganttDrawing } from './gantt.ts';
import { adviceAsMarkdown } from './github-advice.ts';
import {
  alertBox,
  allOrNothingPageSection,
  codeFence,
  EMPTY_PAGE_SECTION,
  escapeMarkdown,
  GITHUB_TEXT_LIMIT,
  htmlCommentMarker,
  markdownHeader,
  markdownPage,
  markdownRow,
  type PageSection,
} from './markdown.ts';
import { memberChangesTable } from './member-changes.ts';
import { mergedProblemNotes, problemNote } from './note.ts';
import { noteAsAlertBoxLine, postponedChangesBox } from './note-renderers.ts';
import { phaseTable, toWaveReport } from './phases.ts';
import {
  hasPrivilegedChanges,
  NO_PRIVILEGED_CHANGES,
  type PrivilegedChanges,
  privilegedChangesBox,
} from './privileged-changes.ts';

export const planCommentMarker = (cluster: string): string => htmlCommentMarker('plan', cluster);

export interface PlanCommentContext {
  /** The full hash of the commit under review, which is compared with `baseCommit`; '' if that commit does not exist yet. */
  readonly commit: string;
  readonly baseCommit: string;
  /** Warnings that must come first, for example that generated/ is stale. */
  readonly warnings?: readonly string[];
  readonly privileged?: PrivilegedChanges;
}

/**
 * Renders the plan for a pull request: headline and dangers first, then the steps, the machines, and the quorum and
 * replicas that remain.
 * @param limit in bytes; GitHub counts characters, which are never more
 */
export function planComment(
  review: Review,
  context: PlanCommentContext,
  limit = GITHUB_TEXT_LIMIT,
): string {
  const { warnings = [], privileged = NO_PRIVILEGED_CHANGES } = context;
  const isPrivileged = hasPrivilegedChanges(privileged);
  if (review.changesNothing && warnings.length === 0 && !isPrivileged) {
    const line = `✅ **${headingText(review)}** ${forCommit(context)}`;
    return [planCommentMarker(review.clusterName), line, ''].join('\n');
  }

  const sections = [
    allOrNothingPageSection(0, [planCommentMarker(review.clusterName)]),
    privilegedChangesBox(privileged),
    allOrNothingPageSection(0, [
      `## ${headingEmoji(review)} ${headingText(review)}`,
      '',
      comparedCommits(context),
      '',
    ]),
    alertBox(
      'CAUTION',
      1,
      warnings.map(warning => adviceAsMarkdown(warning)),
    ),
    refusalBox(review.problems),
    postponedChangesBox(1, review.postponed),
    alertBox(
      'WARNING',
      2,
      review.dangers.map(danger => adviceAsMarkdown(danger)),
    ),
    phaseTable(review.waves.map(toWaveReport)),
    machinesSection(review.hosts),
    settingsSection(review.settingChanges),
    memberChangesTable(review.memberChanges),
    drawingSection(
      clusterDrawing(review.hosts),
      'Drawing of the cluster',
      `${review.hosts.length} machines are too many for a drawing.`,
    ),
    drawingSection(ganttDrawing(review.timeline), 'Expected time', ''),
    diffsSection(review.fileChanges),
    allOrNothingPageSection(1, [footer(review), '']),
  ];

  const whereToFindAll =
    limit === GITHUB_TEXT_LIMIT ? 'the job summary has all' : 'the diff of generated/ has all';
  return markdownPage(sections, limit, whereToFindAll);
}

/** Renders the pull request comment that says that planning failed. It replaces the earlier plan, which is outdated. */
export function failedPlanComment(
  cluster: string,
  problem: Problem,
  { commit, privileged = NO_PRIVILEGED_CHANGES }: Pick<PlanCommentContext, 'commit' | 'privileged'>,
): string {
  const failure = [
    `## ❌ ${escapeMarkdown(cluster)}: planning failed`,
    '',
    '> [!CAUTION]',
    noteAsAlertBoxLine(problemNote(problem)),
    '> The earlier plan in this comment is no longer valid.  ',
    '',
    forCommit({ commit }),
  ];

  const sections = [
    allOrNothingPageSection(0, [planCommentMarker(cluster)]),
    privilegedChangesBox(privileged),
    allOrNothingPageSection(0, failure),
  ];
  return markdownPage(sections, GITHUB_TEXT_LIMIT, 'the log of the job has all');
}

/**
 * Renders the warning for a pull request that deletes a cluster's file: the machines keep running, but no workflow
 * deploys to them or checks them any more.
 */
export const removedClusterComment = (cluster: string, file: string, commit: string): string =>
  [
    planCommentMarker(cluster),
    `## ⚠️ ${escapeMarkdown(cluster)}: leaves this repository`,
    '',
    '> [!WARNING]',
    `> ${escapeMarkdown(file)} is removed. The machines of this cluster keep running, but no workflow deploys to them or checks them.  `,
    '',
    forCommit({ commit }),
    '',
  ].join('\n');

function headingEmoji({ problems, postponed, dangers }: Review): string {
  if (problems.length > 0) return '❌';
  return postponed.length + dangers.length > 0 ? '⚠️' : '📝';
}

const headingText = ({ clusterName, headline }: Review): string =>
  `${escapeMarkdown(clusterName)}: ${escapeMarkdown(headline)}`;

function refusalBox(problems: readonly Problem[]): PageSection {
  if (problems.length === 0) return EMPTY_PAGE_SECTION;
  return {
    cutPriority: 1,
    nounForLines: 'reasons',
    linesBefore: ['> [!CAUTION]', '> **A deploy would refuse this.**  '],
    body: mergedProblemNotes(problems).map(noteAsAlertBoxLine),
    linesAfter: [''],
  };
}

const CHANGE_LABELS: Record<HostTableRow['change'], string> = {
  new: '🟢&nbsp;new',
  changed: '🟡&nbsp;changes',
  unchanged: '',
  gone: '🔴&nbsp;leaves',
  maintenance: '🔧&nbsp;in maintenance, not touched',
};

/**
 * Returns the table of machines that change. Machines with the same changes share a row; unchanged ones are counted.
 */
function machinesSection(hosts: readonly HostTableRow[]): PageSection {
  const touched = hosts.filter(host => host.change !== 'unchanged');
  if (touched.length === 0) return EMPTY_PAGE_SECTION;

  const showsPorts = touched.some(host => host.change === 'new');
  // Collapse the table if machines are only changed, because the list of steps already shows those changes.
  const isCollapsed = touched.every(host => host.change === 'changed');
  const groups = Map.groupBy(touched, host => JSON.stringify({ ...host, address: '' }));

  const unchangedCount = hosts.length - touched.length;
  const unchanged =
    unchangedCount > 0 ? [`${plural(unchangedCount, 'machine')} unchanged.`, ''] : [];

  return {
    cutPriority: 3,
    nounForLines: 'machines',
    linesBefore: [
      ...(isCollapsed
        ? [
            '<details>',
            `<summary>${plural(touched.length, 'machine changes', 'machines change')}</summary>`,
          ]
        : ['### Machines']),
      '',
      ...markdownHeader(['Machine', '', 'Role', ...(showsPorts ? ['Ports'] : []), 'What happens']),
    ],
    body: [...groups.values()].map(([host, ...others]) =>
      markdownRow([
        addressRangesAsMarkdown([host, ...others].map(({ address }) => address)),
        CHANGE_LABELS[host.change],
        escapeMarkdown(host.rolesText),
        ...(showsPorts ? [escapeMarkdown(host.portsText)] : []),
        host.stepClauses.map(escapeMarkdown).join('<br>'),
      ]),
    ),
    linesAfter: ['', ...unchanged, ...(isCollapsed ? ['</details>', ''] : [])],
  };
}

/** Lists changes to settings of the deploy itself, which appear in no diff of a machine's files. */
const settingsSection = (changes: readonly DeploySettingChange[]): PageSection =>
  changes.length === 0
    ? EMPTY_PAGE_SECTION
    : {
        cutPriority: 3,
        nounForLines: 'settings',
        linesBefore: [
          '### Settings of the deploy',
          '',
          ...markdownHeader(['Setting', 'Machines', 'Before', 'After']),
        ],
        body: changes.map(({ name, hosts, oldValue, newValue }) =>
          markdownRow([
            `\`${name}\``,
            hosts.length === 0 ? 'all' : escapedAddresses(hosts),
            escapeMarkdown(oldValue),
            escapeMarkdown(newValue),
          ]),
        ),
        linesAfter: [''],
      };

function drawingSection(
  lines: readonly string[] | null,
  summary: string,
  fallback: string,
): PageSection {
  if (lines === null && fallback === '') return EMPTY_PAGE_SECTION;

  const content =
    lines === null
      ? [fallback, '']
      : [
          `<details><summary>${summary}</summary>`,
          '',
          '```mermaid',
          ...lines,
          '```',
          '',
          '</details>',
          '',
        ];
  // Make the drawing a single entry of `body`, so that a page that is too long drops all of it and not a part: Mermaid
  // cannot render half a drawing.
  return {
    cutPriority: 6,
    nounForLines: 'drawing',
    linesBefore: [],
    body: [content.join('\n')],
    linesAfter: [],
  };
}

const escapedAddresses = (hosts: readonly string[]): string =>
  escapeMarkdown(addressRangeText(hosts));

/** Returns the section with the file diffs. Short diffs come first, so that a long one does not take all the space. */
const diffsSection = (changes: readonly FileChange[]): PageSection => ({
  cutPriority: 7,
  nounForLines: 'diffs',
  linesBefore: [],
  body: changes.map(foldedDiff).toSorted((a, b) => a.length - b.length),
  linesAfter: [],
});

function foldedDiff({ path, hosts, diff }: FileChange): string {
  const where = hosts.length === 0 ? '' : ` on ${escapedAddresses(hosts)}`;

  return [
    `<details><summary><code>${escapeMarkdown(path)}</code>${where}</summary>`,
    ...codeFence(diff.replace(/\n$/, '').split('\n'), 'diff'),
    '',
    '</details>',
    '',
  ].join('\n');
}

const forCommit = ({ commit }: Pick<PlanCommentContext, 'commit'>): string =>
  `<sub>For commit ${escapeMarkdown(commit.slice(0, 12))}.</sub>`;

/** Returns the line that names the compared commits. Readers need it, because a newer commit may have another plan. */
function comparedCommits({ commit, baseCommit }: PlanCommentContext): string {
  const opening =
    commit === '' ? 'Compared' : `For commit ${escapeMarkdown(commit.slice(0, 12))}, compared`;
  return `<sub>${opening} with ${escapeMarkdown(baseCommit.slice(0, 12) || 'nothing')}.</sub>`;
}

const footer = ({ planDigest }: Review): string =>
  `<sub>Assumes that the machines match the base; the deploy makes a new plan from their real state. Plan digest ${escapeMarkdown(planDigest.slice(0, 16))}.</sub>`;

/** A cluster with more machines than this is not drawn, because the drawing would be unreadable. */
const MAX_DRAWN_MACHINES = 50;

/** Quotes, brackets and `%%` have a meaning in Mermaid, so no label may contain them. */
const mermaidLabel = (text: string): string => text.replace(/[^A-Za-z0-9 .,:-]/g, '').slice(0, 60);

const MERMAID_CLASSES: Partial<Record<HostTableRow['change'], string>> = {
  new: 'fresh',
  changed: 'changing',
  gone: 'gone',
  maintenance: 'resting',
};

/** Returns the cluster as a drawing that marks new and changing machines; null if it is too large. */
function clusterDrawing(hosts: readonly HostTableRow[]): string[] | null {
  if (hosts.length > MAX_DRAWN_MACHINES) return null;

  return [
    'flowchart LR',
    ...hosts.map((host, index) => {
      const kind = MERMAID_CLASSES[host.change];
      const mark = kind === undefined ? '' : `:::${kind}`;
      const word = host.change === 'unchanged' ? '' : `<br/>${host.change}`;
      return `  h${index}["${mermaidLabel(host.address)}<br/>${mermaidLabel(host.rolesText)}${word}"]${mark}`;
    }),
    ...rowLinks(hosts.length),
    '  classDef fresh stroke:#1a7f37,stroke-width:3px',
    '  classDef changing stroke:#bf8700,stroke-width:3px',
    '  classDef gone stroke:#cf222e,stroke-width:3px,stroke-dasharray:5 5',
    '  classDef resting stroke-dasharray:2 2',
  ];
}

/** Machines per row. Without invisible links between them, Mermaid puts all machines into one column. */
const MACHINES_PER_ROW = 4;

function rowLinks(count: number): string[] {
  const starts = Array.from(
    { length: Math.ceil(count / MACHINES_PER_ROW) },
    (_, index) => index * MACHINES_PER_ROW,
  );
  return starts
    .map(start =>
      Array.from(
        { length: Math.min(MACHINES_PER_ROW, count - start) },
        (_, index) => `h${start + index}`,
      ),
    )
    .filter(row => row.length > 1)
    .map(row => `  ${row.join(' ~~~ ')}`);
}
