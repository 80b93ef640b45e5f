import { type KnownOrUnknown, unknownWithReason } from '#compiler/contract/known-or-unknown.ts';
import { quoteCommand } from '#compiler/diagnostics/command-text.ts';
import { plural } from '#compiler/diagnostics/message-text.ts';
import { shellLine } from '#compiler/diagnostics/shell-words.ts';
import { manualWay } from '#compiler/health/way-out.ts';
import { compareReleases, RELEASE_SERIES, seriesOf, UNUSABLE_RELEASES } from '#compiler/releases/release-table.ts';
import { directVersionChangeObstacle, downgradeWarning } from '#compiler/releases/upgrade-path.ts';
import { type Assessment, assessFacts } from '../../diagnose/assessment/assessment.ts';
import type { MachineState } from '../../diagnose/assessment/machine-states.ts';
import { leaderRow } from '../../planner/world/nodes/member-rows.ts';
import type { InventoryByAddress, RunningNode } from '../../remote/machine/observation/inventory-types.ts';
import type { ClusterSurvey } from '../../remote/starrocks/survey-types.ts';
import { addressRangeText } from '../../report/addresses.ts';
import { machineTable } from '../../report/machine-table.ts';
import { type Note, newNote } from '../../report/note.ts';
import { renderNoteForTerminal } from '../../report/note-renderers.ts';
import {
  type ColourMode,
  styledText,
  type TextStyle,
  wrapText,
  wrapWithHangingIndent,
} from '../../report/terminal-text.ts';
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
export function assessCluster(seen: ClusterSurvey, machines: InventoryByAddress = {}): ClusterAssessment {
  const facts = assessmentFactsOfSurvey(seen, machines);
  const { machines: machineStates, ...assessment } = assessFacts('The cluster', facts);
  const releases = [...hostsByRelease(seen).keys()].sort(compareReleases);
  const [oldest] = releases;
  const findings = sortFindingsBySeverity([...clusterFindings(seen, facts), ...machineFindings(machines)]);
  const hint = findings.find(({ level, todo }) => level === 'bad' && todo !== '')?.todo;

  return {
    asked: seen.answering_fe,
    releases,
    assessment: { ...assessment, first_step: hint === undefined ? null : manualWay(hint) },
    machines: machineStates,
    findings,
    next_release: oldest === undefined ? [] : releaseAdvice(oldest),
    bring_over: containerMigrationSteps(seen, machines),
    unseen: blindSpots(seen, machines),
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
  const hosts = new Map(backends.map(({ id, host }) => [id, host]));
  const all: NamedAnswer[] = [
    ['missing replicas', tablets],
    ['tables with few replicas', table_replication],
    ['settings of BEs', be_settings],
    ...(cluster.stopped_loads === undefined ? [] : [['routine loads', cluster.stopped_loads] as const]),
    ...(cluster.stopped_views === undefined ? [] : [['materialized views', cluster.stopped_views] as const]),
    ...onHosts(
      'disks of BEs',
      Object.entries(disks).map(([id, answer]) => [hosts.get(id) ?? id, answer]),
    ),
    ...onHosts('settings of FEs', Object.entries(fe_settings)),
    ...onHosts('blacklists of FEs', Object.entries(cluster.blacklists_by_fe ?? {})),
    ...onHosts('the machines themselves', Object.entries(machines)),
    ...onHosts('StarRocks processes', Object.entries(machines).map(processesVisible)),
  ];
  return [...byReason(all)].map(([why, whats]) => ({ what: whats.join(', '), why }));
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
  [...byReason(answers)].map(([why, hosts]) => [`${what} on ${addressRangeText(hosts)}`, unknownWithReason(why)]);

function byReason(all: readonly NamedAnswer[]): Map<string, string[]> {
  const reasons = new Map<string, string[]>();
  for (const [what, answer] of all)
    if (!answer.known) reasons.set(answer.reason, [...(reasons.get(answer.reason) ?? []), what]);
  return reasons;
}

/** Returns reasons to change the release, and what an upgrade to the next series requires, one sentence each. */
function releaseAdvice(release: string): string[] {
  const at = RELEASE_SERIES.findIndex(({ name }) => name === seriesOf(release));
  const series = RELEASE_SERIES[at];
  if (series === undefined) return [`This program does not know StarRocks ${seriesOf(release)}: look for a newer one.`];
  const next = RELEASE_SERIES[at + 1];
  const bad = UNUSABLE_RELEASES.get(release);
  return [
    ...(bad === undefined ? [] : [`StarRocks ${release} ${bad.why}. Take ${bad.replacementRelease}.`]),
    compareReleases(release, series.newestPatch) < 0
      ? `${series.newestPatch} of ${series.newestPatchDate} is the newest patch of ${series.name}.`
      : `${release} is the newest patch of ${series.name}.`,
    ...(series.maintained ? [] : [`${series.name} gets no more fixes.`]),
    ...(next === undefined
      ? []
      : nextSeriesAdvice(release, next.newestPatch, series.javaVersion === next.javaVersion ? null : next.javaVersion)),
  ];
}

/**
 * Returns advice on an upgrade to the next release series.
 * @param java the JDK version that the next series needs; null if it stays the same
 */
function nextSeriesAdvice(from: string, to: string, java: number | null): string[] {
  const first = directVersionChangeObstacle('fe', from, to);
  const back = downgradeWarning(from, to);
  return [
    `The next series is ${seriesOf(to)}, now at ${to}. Upgrade BEs first, then FEs, and the leader last.`,
    ...(first === null ? [] : [`Before ${seriesOf(to)}: ${first.why}.`]),
    ...(java === null ? [] : [`${seriesOf(to)} is built for Java ${java}, which its container images bring.`]),
    ...(back === null ? [] : [back]),
  ];
}

/**
 * Returns the steps that move nodes without a container into containers, on the same data; [] if there are no such
 * nodes. The program leaves these steps to the user, because each machine stops for a minute.
 */
function containerMigrationSteps({ answering_fe, frontends }: ClusterSurvey, machines: InventoryByAddress): string[] {
  const plain = Object.entries(machines).flatMap(([address, one]) => {
    const nodes = one.known ? one.value.nodes.filter(({ container }) => container === null) : [];
    return nodes.length === 0 ? [] : [{ address, nodes }];
  });
  if (plain.length === 0) return [];
  const leader = leaderRow(frontends)?.host;
  const last = plain.toSorted((a, b) => Number(a.address === leader) - Number(b.address === leader));
  return [
    `Write its cluster.yaml with ${quoteCommand('import --from', answering_fe)}, then run ${quoteCommand('compile')} and ${quoteCommand('trust')}.`,
    `Install Docker Engine on the machines: ${quoteCommand('doctor')} says what else is missing.`,
    `Go on with one machine after the other, the leader's last: ${last.map(({ address }) => address).join(', ')}.`,
    `Stop StarRocks there for good: ${[...new Set(plain.flatMap(({ nodes }) => nodes.map(stopCommand)))].join('; ')}.`,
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
  const sections = [
    (verdict.length === 0 ? [headline(assessment), caveat] : [verdict.join(' '), headline(assessment)]).flatMap(text =>
      text === '' ? [] : wrapText(text, 0),
    ),
    machineTable(assessment, paint),
    findings.flatMap(finding => renderNoteForTerminal(findingNote(finding), colour)),
    next_release.length === 0 ? [] : [paint('bold', 'Releases'), ...next_release.flatMap(line => wrapText(line, 2))],
    bring_over.length === 0 ? [] : [paint('bold', 'From processes to containers'), ...bring_over.flatMap(numberedStep)],
    unseen.length === 0
      ? []
      : [paint('bold', 'Not seen'), ...unseen.flatMap(({ what, why }) => wrapText(`${what}: ${why}.`, 2))],
  ];
  return `${sections
    .filter(lines => lines.length > 0)
    .map(lines => lines.join('\n'))
    .join('\n\n')}\n`;
}

function headline({ asked, releases, assessment, findings }: ClusterAssessment): string {
  const nodes = assessment.nodes.map(({ kind, count }) => plural(count, kind));
  const broken = findings.filter(({ level }) => level === 'bad').length;
  const state = broken === 0 ? 'all run' : plural(broken, 'problem');
  return `StarRocks ${releases.join(' and ')} at ${asked}: ${nodes.join(', ')}; ${state}.`;
}

const findingNote = ({ level, text, todo }: AssessmentFinding): Note =>
  newNote({ severity: level === 'bad' ? 'error' : 'warning', message: text, hint: todo });

const numberedStep = (text: string, index: number): string[] => wrapWithHangingIndent(`  ${index + 1}. `, text);
