import { STATISTICS_DATABASE } from '#compiler/contract/cluster-json.ts';
import { abbreviateList, plural } from '#compiler/diagnostics/message-text.ts';
import { DISK_BROKEN } from '#compiler/health/backend-checks.ts';
import { type JudgedCheck, judgeLoads, judgeViews } from '#compiler/health/health-checks.ts';
import { UNUSABLE_RELEASES } from '#compiler/releases/release-table.ts';
import { holdsSecret } from '#compiler/rules/secret-detection.ts';
import { type AssessmentFacts, allMembers, isKnownToRun } from '../../diagnose/assessment/members.ts';
import { memberEndpoint } from '../../planner/world/nodes/member-rows.ts';
import { qualifiedTableName } from '../../planner/world/replicas/replica-map.ts';
import type { ClusterSurvey, SettingValues } from '../../remote/starrocks/survey-types.ts';
import { addressRangeText } from '../../report/addresses.ts';
import { assessmentFactsOfSurvey } from './facts-of-survey.ts';
import { hostsByRelease } from './members-by-machine.ts';
import { healthOfBackend, healthOfFrontends } from './survey-health.ts';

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

export const sortFindingsBySeverity = (all: readonly AssessmentFinding[]): AssessmentFinding[] => [
  ...all.filter(({ level }) => level === 'bad'),
  ...all.filter(({ level }) => level === 'warning'),
];

/** Returns the faults and risks that can be found by querying StarRocks, without inspecting the machines. */
export const clusterFindings = (
  seen: ClusterSurvey,
  facts: AssessmentFacts = assessmentFactsOfSurvey(seen),
): AssessmentFinding[] =>
  sortFindingsBySeverity([
    ...nodeFindings(seen, facts),
    ...quorumFindings(seen),
    ...tabletFindings(seen),
    ...healthOfFrontends(seen).flatMap(findingsOfHealthChecks),
    ...backendHealth(seen),
    ...replicaFindings(seen),
    ...(seen.stopped_loads?.known === true ? findingsOfHealthChecks(judgeLoads(seen.stopped_loads, [])) : []),
    ...(seen.stopped_views?.known === true ? findingsOfHealthChecks(judgeViews(seen.stopped_views, [])) : []),
    ...releaseFindings(seen),
    ...settingFindings(seen),
    ...loginFindings(seen),
  ]);

function nodeFindings({ has_leader, backends }: ClusterSurvey, facts: AssessmentFacts): AssessmentFinding[] {
  const leaderless = has_leader
    ? []
    : [
        failureFinding(
          'no-leader',
          'No FE leads, so nothing can be loaded or changed. The FE that answered shows its last known state.',
          'Start the FEs that are down: more than half of the voting ones must run.',
        ),
      ];
  return [
    ...leaderless,
    ...allMembers(facts)
      .filter(member => !isKnownToRun(member))
      .map(({ condition, kind, address, row }) => {
        const code = `${kind.toLowerCase()}-down`;
        if (condition === 'unknown' || row === null)
          return failureFinding(code, `The ${kind} on ${address} does not answer.`);
        const { last_heartbeat, err_msg } = row;
        const since = last_heartbeat === null || kind === 'CN' ? '' : `, last seen ${last_heartbeat} UTC`;
        // Show the error message only for a BE or CN. An FE's is of no use: 3.3 says
        // `Cannot invoke "String.length()" because "s" is null`.
        const why = kind === 'FE' || err_msg === '' ? '' : `: ${err_msg.trim().replace(/\.+$/, '')}`;
        return failureFinding(code, `The ${kind} on ${address} is down${since}${why}.`);
      }),
    ...backends
      .filter(({ system_decommissioned }) => system_decommissioned)
      .map(({ host, tablet_num }) =>
        warningFinding('draining', `The BE on ${host} is being decommissioned: ${plural(tablet_num, 'tablet')} left.`),
      ),
  ];
}

function quorumFindings({ frontends }: ClusterSurvey): AssessmentFinding[] {
  const voters = frontends.filter(({ role }) => role !== 'OBSERVER').length;
  if (voters >= 3 && voters % 2 === 1) return [];
  const text =
    voters < 3
      ? `The cluster has ${plural(voters, 'voting FE')}, so it stops when one fails.`
      : `${voters} voting FEs survive no more failures than ${voters - 1}.`;
  return [warningFinding('fe-count', text, 'Run three or five follower FEs: add one, or make one an observer.')];
}

function tabletFindings({ tablets: seen }: ClusterSurvey): AssessmentFinding[] {
  if (!seen.known || seen.value.unhealthy === 0) return [];
  const { unhealthy, total, unhealthy_internal } = seen.value;
  const count = `${unhealthy} of ${plural(total, 'tablet')} ${unhealthy === 1 ? 'is' : 'are'} unhealthy`;
  const todo = "Stop no BE until SHOW PROC '/statistic' says UnhealthyTabletNum 0.";
  return [
    unhealthy_internal === unhealthy
      ? warningFinding('tablets-unhealthy', `${count}, only in StarRocks' own database ${STATISTICS_DATABASE}.`, todo)
      : failureFinding('tablets-unhealthy', `${count}: a replica is missing, lags behind, or is to move.`, todo),
  ];
}

/** Converts what the health checks have found. */
export function findingsOfHealthChecks(found: readonly JudgedCheck[]): AssessmentFinding[] {
  const unread = new Set(found.flatMap(one => (one.level === 'unknown' && !one.wasNotAsked ? one.message : [])));
  return [
    ...found.flatMap(({ check, level, message }) =>
      level === 'unknown'
        ? []
        : (level === 'fail' ? failureFinding : warningFinding)(check.name, message, check.advice.hint),
    ),
    ...[...unread].map(message => warningFinding('health-unread', message, 'Look again later.')),
  ];
}

function backendHealth(survey: ClusterSurvey): AssessmentFinding[] {
  return survey.backends.flatMap((row): AssessmentFinding[] => {
    const answer = survey.disks[row.id];
    const broken = answer?.known === true ? answer.value.filter(({ state }) => state !== 'ONLINE') : [];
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

const tableNames = (names: readonly string[]): string => abbreviateList(names, 5);

function replicaFindings({ table_replication, backends }: ClusterSurvey): AssessmentFinding[] {
  if (!table_replication.known) return [];
  const having = (replicas: number): string[] =>
    table_replication.value.filter(({ fewest_replicas }) => fewest_replicas === replicas).map(qualifiedTableName);
  const [one, two] = [having(1), having(2)];
  const count = (tables: readonly string[]): string => plural(tables.length, 'table');
  const machines = new Set(backends.map(({ host }) => host)).size;
  const more = machines < 3 ? 'Three BEs on machines of their own can hold three replicas.' : '';
  return [
    ...(one.length === 0
      ? []
      : [
          warningFinding(
            'one-replica',
            `${count(one)} with one replica: ${tableNames(one)}. A lost disk takes ${one.length === 1 ? 'its' : 'their'} data along.`,
            more ||
              'ALTER TABLE … MODIFY PARTITION (*) SET ("replication_num" = "3") copies the data; "default.replication_num" is for new partitions. Colocated tables must leave their group meanwhile.',
          ),
        ]),
    ...(two.length === 0
      ? []
      : [
          warningFinding(
            'two-replicas',
            `${count(two)} with two replicas: ${tableNames(two)}. While one BE is down, loads into them can fail.`,
            more,
          ),
        ]),
  ];
}

function releaseFindings(seen: ClusterSurvey): AssessmentFinding[] {
  const found = hostsByRelease(seen);
  const mixed = [...found].map(([release, hosts]) => `${release} on ${addressRangeText(hosts)}`);
  return [
    ...(found.size < 2
      ? []
      : [
          warningFinding(
            'mixed-releases',
            `The nodes run ${found.size} releases: ${mixed.join('; ')}.`,
            'Finish the upgrade: BEs first, then FEs, the leader last.',
          ),
        ]),
    ...[...found.keys()].flatMap(release => {
      const reason = UNUSABLE_RELEASES.get(release);
      return reason === undefined
        ? []
        : [
            warningFinding(
              'bad-release',
              `StarRocks ${release} ${reason.why}.`,
              `Upgrade to ${reason.replacementRelease} or later.`,
            ),
          ];
    }),
  ];
}

function settingFindings({ frontends, backends, fe_settings, be_settings }: ClusterSurvey): AssessmentFinding[] {
  const fes = new Map(
    Object.entries(fe_settings).flatMap(([host, answer]) => (answer.known ? [[host, answer.value] as const] : [])),
  );
  const ofBes = be_settings.known ? be_settings.value : null;
  const alive = ofBes === null ? [] : backends.filter(row => row.alive);
  const named = alive.map(row => {
    const alone = alive.filter(({ host }) => host === row.host).length === 1;
    return [alone ? row.host : memberEndpoint(row), row] as const;
  });
  const bes = new Map(named.map(([name, { id }]) => [name, ofBes?.[id] ?? {}]));
  return [
    ...differencesWithinRelease(fes, new Map(frontends.map(({ host, version }) => [host, version]))).map(one =>
      warningFinding('fe-settings', `FEs differ in ${differingSettingText(one)}`, ''),
    ),
    ...differencesWithinRelease(bes, new Map(named.map(([name, { version }]) => [name, version]))).map(one =>
      warningFinding('be-settings', `BEs differ in ${differingSettingText(one)}`, ''),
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
 * and values that an FE derives from its number of CPUs.
 */
const PER_NODE_SETTING =
  /_(dir|path|port)$|^(priority_networks|frontend_address|cluster_id|iceberg_worker_num_threads|query_deploy_threadpool_size|profile_process_blocking_queue_size)$/;

/**
 * Returns the settings whose values differ between nodes, which should be of one kind and one release.
 * @param nodes settings by name of the node; a missing key has StarRocks' default
 */
export function differingSettings(nodes: ReadonlyMap<string, SettingValues>): DifferingSetting[] {
  const keys = new Set([...nodes.values()].flatMap(settings => Object.keys(settings)));
  return [...keys]
    .filter(key => !PER_NODE_SETTING.test(key))
    .sort()
    .flatMap(key => {
      const byValue = new Map<string, string[]>();
      for (const [name, settings] of nodes) {
        const value = settings[key] ?? UNSET;
        byValue.set(value, [...(byValue.get(value) ?? []), name]);
      }
      if (byValue.size === 1) return [];
      const values = [...byValue]
        .map(([value, names]) => ({
          value: value !== UNSET && holdsSecret(key, value) ? 'a secret' : value,
          nodes: names,
        }))
        .sort((a, b) => b.nodes.length - a.nodes.length);
      return [{ key, values }];
    });
}

/** Describes a setting that differs between nodes, such as `mem_limit: 90%, but 50% on 10.0.0.12.` */
export function differingSettingText({ key, values }: DifferingSetting): string {
  const [first, ...others] = values.map(({ value, nodes }) => ({ value: value === '' ? 'empty' : value, nodes }));
  const rest = others.map(({ value, nodes }) => `${value} on ${addressRangeText(nodes)}`);
  // Name the nodes of the first value too, unless it is more common than every other value.
  const usual = (first?.nodes.length ?? 0) > (others[0]?.nodes.length ?? 0);
  const lead = usual ? first?.value : `${first?.value} on ${addressRangeText(first?.nodes ?? [])}`;
  return `${key}: ${lead}, but ${rest.join(', ')}.`;
}
