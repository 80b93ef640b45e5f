import { abbreviateList, plural } from '#compiler/base/message-text.ts';
import { STATISTICS_DATABASE } from '#compiler/contract/cluster-json.ts';
import { DISK_BROKEN } from '#compiler/health/backend-checks.ts';
import { type JudgedCheck, judgeLoads, judgeViews } from '#compiler/health/health-checks.ts';
import { UNUSABLE_RELEASES } from '#compiler/releases/release-table.ts';
import { holdsSecret } from '#compiler/rules/secret-detection.ts';
import { journalState } from '../../diagnose/assessment/client-effects.ts';
import {
  type AssessmentFacts,
  allMembers,
  isKnownToRun,
  type Member,
} from '../../diagnose/assessment/members.ts';
import { memberEndpoint } from '../../planner/world/nodes/member-rows.ts';
import type { BackendRow } from '../../planner/world/nodes/status-rows.ts';
import { qualifiedTableName } from '../../planner/world/replicas/replica-map.ts';
import type { ClusterSurvey, SettingValues } from '../../remote/starrocks/survey-types.ts';
import { addressRangeText } from '../../report/addresses.ts';
import { assessmentFactsOfSurvey } from './facts-of-survey.ts';
import { hostsByRelease } from './members-by-machine.ts';
import { healthOfBackend, healthOfFrontends, healthOfMetadata } from './survey-health.ts';

/** A fault or a risk that `look` has found. */
export interface AssessmentFinding {
  /** The severity. `bad` means that something does not work now, and `warning` marks a risk. */
  readonly level: 'bad' | 'warning';
  /** A stable identifier of the finding, for programs. */
  readonly code: string;
  readonly text: string;
  /** Advice on what to do; '' if there is none besides `text`. */
  readonly todo: string;
}

const failureFinding = (code: string, text: string, todo = ''): AssessmentFinding => ({
  level: 'bad',
  code,
  text,
  todo,
});
export const warningFinding = (code: string, text: string, todo = ''): AssessmentFinding => ({
  level: 'warning',
  code,
  text,
  todo,
});

export const sortFindingsBySeverity = (
  findings: readonly AssessmentFinding[],
): AssessmentFinding[] => [
  ...findings.filter(({ level }) => level === 'bad'),
  ...findings.filter(({ level }) => level === 'warning'),
];

/** Returns the faults and risks that can be found by querying StarRocks, without inspecting the machines. */
export function clusterFindings(
  survey: ClusterSurvey,
  facts: AssessmentFacts = assessmentFactsOfSurvey(survey),
): AssessmentFinding[] {
  const { stopped_loads, stopped_views } = survey;
  return sortFindingsBySeverity([
    ...nodeFindings(survey, facts),
    ...quorumFindings(survey),
    ...findingsOfHealthChecks(healthOfMetadata(survey)),
    ...tabletFindings(survey),
    ...healthOfFrontends(survey).flatMap(findingsOfHealthChecks),
    ...backendHealthFindings(survey),
    ...replicaFindings(survey),
    ...(stopped_loads?.known === true ? findingsOfHealthChecks(judgeLoads(stopped_loads, [])) : []),
    ...(stopped_views?.known === true ? findingsOfHealthChecks(judgeViews(stopped_views, [])) : []),
    ...releaseFindings(survey),
    ...settingFindings(survey),
    ...loginFindings(survey),
  ]);
}

function nodeFindings(
  { has_leader, backends }: ClusterSurvey,
  facts: AssessmentFacts,
): AssessmentFinding[] {
  const leaderless = has_leader
    ? []
    : [
        journalState(facts) === 'stopped'
          ? failureFinding(
              'no-leader',
              'No FE leads, so nothing can be loaded or changed. The FE that answered shows its last known state.',
              'Start the FEs that are down: more than half of the voting ones must run.',
            )
          : failureFinding('no-leader', 'The leader has not answered.', 'Look again in a minute.'),
      ];
  const down = allMembers(facts).filter(member => !isKnownToRun(member));
  const draining = backends.filter(({ system_decommissioned }) => system_decommissioned);

  return [...leaderless, ...down.map(downFinding), ...draining.map(drainingFinding)];
}

function downFinding({ condition, kind, address, row }: Member): AssessmentFinding {
  const code = `${kind.toLowerCase()}-down`;
  if (condition === 'unknown' || row === null)
    return failureFinding(code, `The ${kind} on ${address} does not answer.`);

  const { last_heartbeat, err_msg } = row;
  const since = last_heartbeat === null || kind === 'CN' ? '' : `, last seen ${last_heartbeat} UTC`;
  // Show the error message only for a BE or CN. An FE's is of no use: 3.3 says
  // `Cannot invoke "String.length()" because "s" is null`.
  const why = kind === 'FE' || err_msg === '' ? '' : `: ${err_msg.trim().replace(/\.+$/, '')}`;
  return failureFinding(code, `The ${kind} on ${address} is down${since}${why}.`);
}

const drainingFinding = ({ host, tablet_num }: BackendRow): AssessmentFinding =>
  warningFinding(
    'draining',
    `The BE on ${host} is being decommissioned: ${plural(tablet_num, 'tablet')} left.`,
  );

function quorumFindings({ frontends }: ClusterSurvey): AssessmentFinding[] {
  const voters = frontends.filter(({ role }) => role !== 'OBSERVER').length;
  if (voters >= 3 && voters % 2 === 1) return [];

  const text =
    voters < 3
      ? `The cluster has ${plural(voters, 'voting FE')}, so it stops when one fails.`
      : `${voters} voting FEs survive no more failures than ${voters - 1}.`;
  return [
    warningFinding(
      'fe-count',
      text,
      'Run three or five follower FEs: add one, or make one an observer.',
    ),
  ];
}

function tabletFindings({ tablets }: ClusterSurvey): AssessmentFinding[] {
  if (!tablets.known || tablets.value.unhealthy === 0) return [];

  const { unhealthy, total, unhealthy_internal } = tablets.value;
  const count = `${unhealthy} of ${plural(total, 'tablet')} ${unhealthy === 1 ? 'is' : 'are'} unhealthy`;
  const todo = "Stop no BE until SHOW PROC '/statistic' says UnhealthyTabletNum 0.";
  return [
    unhealthy_internal === unhealthy
      ? warningFinding(
          'tablets-unhealthy',
          `${count}, only in StarRocks' own database ${STATISTICS_DATABASE}.`,
          todo,
        )
      : failureFinding(
          'tablets-unhealthy',
          `${count}: a replica is missing, lags behind, or is to move.`,
          todo,
        ),
  ];
}

/** Returns a finding for each check that fails or warns, and one for each reason why checks could not be read. */
export function findingsOfHealthChecks(checks: readonly JudgedCheck[]): AssessmentFinding[] {
  const findings: AssessmentFinding[] = [];
  const unreadMessages = new Set<string>();
  for (const { check, level, message, wasNotAsked } of checks) {
    if (level === 'fail') findings.push(failureFinding(check.name, message, check.advice.hint));
    else if (level !== 'unknown')
      findings.push(warningFinding(check.name, message, check.advice.hint));
    else if (!wasNotAsked) unreadMessages.add(message);
  }

  const unread = [...unreadMessages].map(message =>
    warningFinding('health-unread', message, 'Look again later.'),
  );
  return [...findings, ...unread];
}

function backendHealthFindings(survey: ClusterSurvey): AssessmentFinding[] {
  return survey.backends.flatMap((row): AssessmentFinding[] => {
    const answer = survey.disks[row.id];
    const broken =
      answer?.known === true ? answer.value.filter(({ state }) => state !== 'ONLINE') : [];
    return [
      ...broken.map(({ path, state }) =>
        failureFinding(
          DISK_BROKEN.name,
          `The disk ${path} of the BE on ${row.host} is ${state}.`,
          DISK_BROKEN.advice.hint,
        ),
      ),
      ...findingsOfHealthChecks(healthOfBackend(survey, row)),
    ];
  });
}

const RAISE_REPLICAS_ADVICE =
  'ALTER TABLE … MODIFY PARTITION (*) SET ("replication_num" = "3") copies the data; "default.replication_num" is for new partitions. Colocated tables must leave their group meanwhile.';

const tableNames = (names: readonly string[]): string => abbreviateList(names, 5);

function replicaFindings({ table_replication, backends }: ClusterSurvey): AssessmentFinding[] {
  if (!table_replication.known) return [];

  const tablesWith = (replicas: number): string[] =>
    table_replication.value
      .filter(({ fewest_replicas }) => fewest_replicas === replicas)
      .map(qualifiedTableName);
  const machineCount = new Set(backends.map(({ host }) => host)).size;
  const addMachines =
    machineCount < 3 ? 'Three BEs on machines of their own can hold three replicas.' : '';
  const findings: AssessmentFinding[] = [];

  const withOne = tablesWith(1);
  if (withOne.length > 0) {
    const text = `${plural(withOne.length, 'table')} with one replica: ${tableNames(withOne)}. A lost disk takes ${withOne.length === 1 ? 'its' : 'their'} data along.`;
    findings.push(warningFinding('one-replica', text, addMachines || RAISE_REPLICAS_ADVICE));
  }

  const withTwo = tablesWith(2);
  if (withTwo.length > 0) {
    const text = `${plural(withTwo.length, 'table')} with two replicas: ${tableNames(withTwo)}. While one BE is down, loads into them can fail.`;
    findings.push(warningFinding('two-replicas', text, addMachines));
  }

  return findings;
}

function releaseFindings(survey: ClusterSurvey): AssessmentFinding[] {
  const releases = hostsByRelease(survey);
  const findings: AssessmentFinding[] = [];

  if (releases.size > 1) {
    const places = [...releases].map(
      ([release, hosts]) => `${release} on ${addressRangeText(hosts)}`,
    );
    const text = `The nodes run ${releases.size} releases: ${places.join('; ')}.`;
    findings.push(
      warningFinding(
        'mixed-releases',
        text,
        'Finish the upgrade: BEs first, then FEs, the leader last.',
      ),
    );
  }

  for (const release of releases.keys()) {
    const defect = UNUSABLE_RELEASES.get(release);
    if (defect === undefined) continue;

    const todo = `Upgrade to ${defect.replacementRelease} or later.`;
    findings.push(warningFinding('bad-release', `StarRocks ${release} ${defect.why}.`, todo));
  }

  return findings;
}

function settingFindings({
  frontends,
  backends,
  fe_settings,
  be_settings,
}: ClusterSurvey): AssessmentFinding[] {
  const settingsByFe = new Map(
    Object.entries(fe_settings).flatMap(([host, answer]) =>
      answer.known ? [[host, answer.value] as const] : [],
    ),
  );
  const feVersions = new Map(frontends.map(({ host, version }) => [host, version]));

  const settingsById = be_settings.known ? be_settings.value : null;
  const aliveBackends = settingsById === null ? [] : backends.filter(row => row.alive);
  const namedBackends = aliveBackends.map(row => {
    const isAlone = aliveBackends.filter(({ host }) => host === row.host).length === 1;
    return [isAlone ? row.host : memberEndpoint(row), row] as const;
  });
  const settingsByBe = new Map(
    namedBackends.map(([name, { id }]) => [name, settingsById?.[id] ?? {}]),
  );
  const beVersions = new Map(namedBackends.map(([name, { version }]) => [name, version]));

  return [
    ...differencesWithinRelease(settingsByFe, feVersions).map(setting =>
      warningFinding('fe-settings', `FEs differ in ${differingSettingText(setting)}`),
    ),
    ...differencesWithinRelease(settingsByBe, beVersions).map(setting =>
      warningFinding('be-settings', `BEs differ in ${differingSettingText(setting)}`),
    ),
  ];
}

/**
 * Finds the settings that differ between nodes. Only nodes of the same release are compared, because defaults change
 * between releases.
 */
function differencesWithinRelease(
  nodes: ReadonlyMap<string, SettingValues>,
  versions: ReadonlyMap<string, string | null>,
): DifferingSetting[] {
  const releases = new Set([...nodes.keys()].map(name => versions.get(name)));
  return [...releases].flatMap(release =>
    differingSettings(new Map([...nodes].filter(([name]) => versions.get(name) === release))),
  );
}

const loginFindings = ({ logs_in_without_password, user }: ClusterSurvey): AssessmentFinding[] =>
  logs_in_without_password
    ? [
        warningFinding(
          'no-password',
          `${user} logs in without a password, from every machine that reaches the FEs.`,
          "SET PASSWORD = '*…' sets one on all FEs at once. Send its hash: StarRocks 4 writes a plain-text password into its audit log.",
        ),
      ]
    : [];

/** The text that is shown as the value of a setting that a node has not set. */
const UNSET = 'the default';

/** A setting with several values on nodes that should be equal. */
interface DifferingSetting {
  readonly key: string;
  /** Each value with the nodes that have it, the most common value first. */
  readonly values: readonly { readonly value: string; readonly nodes: readonly string[] }[];
}

/**
 * Matches the settings that are expected to differ between nodes, and so are not compared: addresses, ports, folders,
 * values that an FE derives from its number of CPUs, and the setting with which the first FE loads its first image.
 */
const PER_NODE_SETTING =
  /_(dir|path|port)$|^(priority_networks|frontend_address|cluster_id|iceberg_worker_num_threads|query_deploy_threadpool_size|profile_process_blocking_queue_size|start_with_incomplete_meta)$/;

/**
 * Returns the settings whose values differ between nodes, which should be of one kind and one release.
 * @param nodes settings by name of the node; a missing key has StarRocks' default
 */
export function differingSettings(nodes: ReadonlyMap<string, SettingValues>): DifferingSetting[] {
  const keys = new Set([...nodes.values()].flatMap(settings => Object.keys(settings)));
  const comparedKeys = [...keys].filter(key => !PER_NODE_SETTING.test(key)).sort();
  return comparedKeys.flatMap(key => differenceIn(key, nodes) ?? []);
}

/** Returns null if all nodes have the same value. */
function differenceIn(
  key: string,
  nodes: ReadonlyMap<string, SettingValues>,
): DifferingSetting | null {
  const namesByValue = new Map<string, string[]>();
  for (const [name, settings] of nodes) {
    const value = settings[key] ?? UNSET;
    namesByValue.set(value, [...(namesByValue.get(value) ?? []), name]);
  }
  if (namesByValue.size === 1) return null;

  const masked = (value: string): string =>
    value !== UNSET && holdsSecret(key, value) ? 'a secret' : value;
  const values = [...namesByValue]
    .map(([value, names]) => ({ value: masked(value), nodes: names }))
    .sort((a, b) => b.nodes.length - a.nodes.length);
  return { key, values };
}

/** Describes a setting that differs between nodes, such as `mem_limit: 90%, but 50% on 10.0.0.12.` */
export function differingSettingText({ key, values }: DifferingSetting): string {
  const [first, ...others] = values.map(({ value, nodes }) => ({
    value: value === '' ? 'empty' : value,
    nodes,
  }));
  const rest = others.map(({ value, nodes }) => `${value} on ${addressRangeText(nodes)}`);

  // Name the nodes of the first value too, unless it is more common than every other value.
  const isUsual = (first?.nodes.length ?? 0) > (others[0]?.nodes.length ?? 0);
  const lead = isUsual
    ? first?.value
    : `${first?.value} on ${addressRangeText(first?.nodes ?? [])}`;
  return `${key}: ${lead}, but ${rest.join(', ')}.`;
}
