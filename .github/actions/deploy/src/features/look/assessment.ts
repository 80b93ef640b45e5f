import { quoteCommand } from '#compiler/base/command-text.ts';
import { type KnownOrUnknown, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { plural } from '#compiler/base/message-text.ts';
import { shellLine } from '#compiler/base/shell-words.ts';
import { type ColourMode, styledText, type TextStyle } from '#compiler/base/styled-text.ts';
import { manualWay } from '#compiler/base/way-out.ts';
import {
  compareReleases,
  RELEASE_SERIES,
  seriesOf,
  UNUSABLE_RELEASES,
} from '#compiler/releases/release-table.ts';
import { directVersionChangeObstacle, downgradeWarning } from '#compiler/releases/upgrade-path.ts';
import { type Assessment, assessFacts } from '../../diagnose/assessment/assessment.ts';
import type { MachineState } from '../../diagnose/assessment/machine-states.ts';
import { leaderRow } from '../../planner/world/nodes/member-rows.ts';
import type {
  InventoryByAddress,
  RunningNode,
} from '../../remote/machine/observation/inventory-types.ts';
import type { ClusterSurvey } from '../../remote/starrocks/survey-types.ts';
import { addressRangeText } from '../../report/addresses.ts';
import { machineTable } from '../../report/machine-table.ts';
import { type Note, newNote } from '../../report/note.ts';
import { renderNoteForTerminal } from '../../report/note-renderers.ts';
import { wrapText, wrapWithHangingIndent } from '../../report/terminal-text.ts';
import { assessmentFactsOfSurvey } from './facts-of-survey.ts';
import { type AssessmentFinding, clusterFindings, sortFindingsBySeverity } from './findings.ts';
import { machineFindings } from './machine-findings.ts';
import { hostsByRelease } from './members-by-machine.ts';

/** The result of the `look` command, which inspects a running cluster. It is printed as text or as JSON. */
export interface ClusterAssessment {
  readonly asked: string;
  /** Releases that nodes run, the oldest first. */
  readonly releases: readonly string[];
  readonly assessment: Omit<Assessment, 'machines'>;
  readonly machines: readonly MachineState[];
  readonly findings: readonly AssessmentFinding[];
  readonly next_release: readonly string[];
  /** Steps that move nodes that run without a container into containers of this program. */
  readonly bring_over: readonly string[];
  readonly unseen: readonly BlindSpot[];
}

/**
 * Assesses the health of a running cluster from what StarRocks reports.
 * @param machines the facts read from each machine over SSH; empty if SSH was not used
 */
export function assessCluster(
  survey: ClusterSurvey,
  machines: InventoryByAddress = {},
): ClusterAssessment {
  const facts = assessmentFactsOfSurvey(survey, machines);
  const { machines: machineStates, ...assessment } = assessFacts('The cluster', facts);
  const releases = [...hostsByRelease(survey).keys()].sort(compareReleases);
  const [oldest] = releases;

  const findings = sortFindingsBySeverity([
    ...clusterFindings(survey, facts),
    ...machineFindings(machines),
  ]);
  const hint = findings.find(({ level, todo }) => level === 'bad' && todo !== '')?.todo;

  return {
    asked: survey.answering_fe,
    releases,
    assessment: { ...assessment, first_step: hint === undefined ? null : manualWay(hint) },
    machines: machineStates,
    findings,
    next_release: oldest === undefined ? [] : releaseAdvice(oldest),
    bring_over: containerMigrationSteps(survey, machines),
    unseen: blindSpots(survey, machines),
  };
}

/** A piece of information that the `look` command could not read, and therefore did not assess. */
interface BlindSpot {
  readonly what: string;
  readonly why: string;
}

type NamedAnswer = readonly [what: string, answer: KnownOrUnknown<unknown>];

/** Lists everything that could not be read, with one entry for each reason. */
function blindSpots(cluster: ClusterSurvey, machines: InventoryByAddress): BlindSpot[] {
  const { tablets, table_replication, be_settings, disks, fe_settings, backends } = cluster;
  const hostById = new Map(backends.map(({ id, host }) => [id, host]));
  const disksByHost = Object.entries(disks).map(
    ([id, answer]): NamedAnswer => [hostById.get(id) ?? id, answer],
  );

  const answers: NamedAnswer[] = [
    ['missing replicas', tablets],
    ['tables with few replicas', table_replication],
    ['settings of BEs', be_settings],
    ...(cluster.stopped_loads === undefined
      ? []
      : [['routine loads', cluster.stopped_loads] as const]),
    ...(cluster.stopped_views === undefined
      ? []
      : [['materialized views', cluster.stopped_views] as const]),
    ...onHosts('disks of BEs', disksByHost),
    ...onHosts('settings of FEs', Object.entries(fe_settings)),
    ...onHosts('blacklists of FEs', Object.entries(cluster.blacklists_by_fe ?? {})),
    ...onHosts('the machines themselves', Object.entries(machines)),
    ...onHosts('StarRocks processes', Object.entries(machines).map(processesVisible)),
  ];
  return [...unknownsByReason(answers)].map(([why, subjects]) => ({
    what: subjects.join(', '),
    why,
  }));
}

const processesVisible = ([host, machine]: MachinesEntry): NamedAnswer => [
  host,
  machine.known && !machine.value.ranAsRoot
    ? unknownWithReason('only root sees them, and sudo asks for a password')
    : KNOWN,
];

type MachinesEntry = readonly [host: string, machine: InventoryByAddress[string]];

const KNOWN: KnownOrUnknown<null> = { known: true, value: null };

/** Groups hosts whose data is unreadable for the same reason into one entry, such as `disks of BEs on 10.0.0.11–13`. */
const onHosts = (what: string, answers: readonly NamedAnswer[]): NamedAnswer[] =>
  [...unknownsByReason(answers)].map(([why, hosts]) => [
    `${what} on ${addressRangeText(hosts)}`,
    unknownWithReason(why),
  ]);

function unknownsByReason(answers: readonly NamedAnswer[]): Map<string, string[]> {
  const subjectsByReason = new Map<string, string[]>();
  for (const [subject, answer] of answers) {
    if (answer.known) continue;
    subjectsByReason.set(answer.reason, [...(subjectsByReason.get(answer.reason) ?? []), subject]);
  }
  return subjectsByReason;
}

/** Returns reasons to change the release, and what an upgrade to the next series requires, one sentence each. */
function releaseAdvice(release: string): string[] {
  const index = RELEASE_SERIES.findIndex(({ name }) => name === seriesOf(release));
  const series = RELEASE_SERIES[index];
  if (series === undefined)
    return [`This program does not know StarRocks ${seriesOf(release)}: look for a newer one.`];

  const advice: string[] = [];
  const defect = UNUSABLE_RELEASES.get(release);
  if (defect !== undefined)
    advice.push(`StarRocks ${release} ${defect.why}. Take ${defect.replacementRelease}.`);

  const hasNewerPatch = compareReleases(release, series.newestPatch) < 0;
  advice.push(
    hasNewerPatch
      ? `${series.newestPatch} of ${series.newestPatchDate} is the newest patch of ${series.name}.`
      : `${release} is the newest patch of ${series.name}.`,
  );
  if (!series.maintained) advice.push(`${series.name} gets no more fixes.`);

  const next = RELEASE_SERIES[index + 1];
  if (next === undefined) return advice;

  const newJava = series.javaVersion === next.javaVersion ? null : next.javaVersion;
  return [...advice, ...nextSeriesAdvice(release, next.newestPatch, newJava)];
}

/**
 * Returns advice on an upgrade to the next release series.
 * @param java the JDK version that the next series needs; null if it stays the same
 */
function nextSeriesAdvice(from: string, to: string, java: number | null): string[] {
  const obstacle = directVersionChangeObstacle('fe', from, to);
  const rollbackWarning = downgradeWarning(from, to);

  return [
    `The next series is ${seriesOf(to)}, now at ${to}. Upgrade BEs first, then FEs, and the leader last.`,
    ...(obstacle === null ? [] : [`Before ${seriesOf(to)}: ${obstacle.why}.`]),
    ...(java === null
      ? []
      : [`${seriesOf(to)} is built for Java ${java}, which its container images bring.`]),
    ...(rollbackWarning === null ? [] : [rollbackWarning]),
  ];
}

/**
 * Returns the steps that move nodes without a container into containers, on the same data; [] if there are no such
 * nodes. The program leaves these steps to the user, because each machine stops for a minute.
 */
function containerMigrationSteps(
  { answering_fe, frontends }: ClusterSurvey,
  machines: InventoryByAddress,
): string[] {
  const unmigrated = Object.entries(machines).flatMap(([address, machine]) => {
    const nodes = machine.known
      ? machine.value.nodes.filter(({ container }) => container === null)
      : [];
    return nodes.length === 0 ? [] : [{ address, nodes }];
  });
  if (unmigrated.length === 0) return [];

  const leader = leaderRow(frontends)?.host;
  const addresses = unmigrated.map(({ address }) => address);
  const leaderLast = addresses.toSorted((a, b) => Number(a === leader) - Number(b === leader));
  const stopCommands = new Set(unmigrated.flatMap(({ nodes }) => nodes.map(stopCommand)));

  return [
    `Write its cluster.yaml with ${quoteCommand('import --from', answering_fe)}, then run ${quoteCommand('compile')} and ${quoteCommand('trust')}.`,
    `Install Docker Engine on the machines: ${quoteCommand('doctor')} says what else is missing.`,
    `Go on with one machine after the other, the leader's last: ${leaderLast.join(', ')}.`,
    `Stop StarRocks there for good: ${[...stopCommands].join('; ')}.`,
    `Run ${quoteCommand('deploy --hosts ADDRESS')}. It starts containers on the same data.`,
    `Look again before you go on to the next machine: ${quoteCommand('look', answering_fe)} must say that all run.`,
  ];
}

/** Returns the command that stops a node gracefully. Without `-g`, `stop_be.sh` kills a BE at once. */
function stopCommand({ systemdUnit, starRocksHome, kind }: RunningNode): string {
  if (systemdUnit !== '') return `\`sudo systemctl disable --now ${shellLine([systemdUnit])}\``;
  return `\`${shellLine([`${starRocksHome}/bin/stop_${kind}.sh`])}${kind === 'fe' ? '' : ' -g'}\``;
}

/** Renders the result of `look` for a terminal of 80 columns. */
export function renderClusterAssessment(assessment: ClusterAssessment, colour: ColourMode): string {
  const { findings, next_release, bring_over, unseen } = assessment;
  const { verdict, caveat = '' } = assessment.assessment;
  const paint = (style: TextStyle, text: string) => styledText(colour, style, text);
  const titled = (title: string, lines: string[]): string[] =>
    lines.length === 0 ? [] : [paint('bold', title), ...lines];

  const opening =
    verdict.length === 0
      ? [headline(assessment), caveat]
      : [verdict.join(' '), headline(assessment)];
  const releaseLines = next_release.flatMap(line => wrapText(line, 2));
  const unseenLines = unseen.flatMap(({ what, why }) => wrapText(`${what}: ${why}.`, 2));
  const sections = [
    opening.flatMap(text => (text === '' ? [] : wrapText(text, 0))),
    machineTable(assessment, paint),
    findings.flatMap(finding => renderNoteForTerminal(findingNote(finding), colour)),
    titled('Releases', releaseLines),
    titled('From processes to containers', bring_over.flatMap(numberedStep)),
    titled('Not seen', unseenLines),
  ];

  const paragraphs = sections.filter(lines => lines.length > 0).map(lines => lines.join('\n'));
  return `${paragraphs.join('\n\n')}\n`;
}

function headline({ asked, releases, assessment, findings }: ClusterAssessment): string {
  const nodes = assessment.nodes.map(({ kind, count }) => plural(count, kind));
  const problemCount = findings.filter(({ level }) => level === 'bad').length;
  const state = problemCount === 0 ? 'all run' : plural(problemCount, 'problem');
  return `StarRocks ${releases.join(' and ')} at ${asked}: ${nodes.join(', ')}; ${state}.`;
}

const findingNote = ({ level, text, todo }: AssessmentFinding): Note =>
  newNote({ severity: level === 'bad' ? 'error' : 'warning', message: text, hint: todo });

const numberedStep = (text: string, index: number): string[] =>
  wrapWithHangingIndent(`  ${index + 1}. `, text);
