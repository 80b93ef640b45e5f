import {
  knownValue,
  mapKnown,
  NOT_READ,
  unknownWithReason,
} from '#compiler/base/known-or-unknown.ts';
import { plural } from '#compiler/base/message-text.ts';
import { generatedHostFolderPath } from '#compiler/contract/address.ts';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { lacksLabelsForWaves } from '#compiler/contract/max-unavailable.ts';
import {
  containerChangesSince,
  DIGESTS_FILE,
  parseDigestsFile,
} from '#compiler/emit/kept-digests.ts';
import { hasLowercasedBooleans, mayHaveLeftRootOpen } from '#compiler/stored/earlier-generated.ts';
import type { Problem } from '../../base/error.ts';
import { availabilityImpactPerWave, type WaveAvailabilityImpact } from '../plan/impact.ts';
import { makeLockablePlan } from '../plan/lockable-plan.ts';
import { simulateRun } from '../plan/plan.ts';
import { planTimeline, type TimelineBar } from '../plan/timeline.ts';
import { emptyObservedMachine, worldOfEmptyMachines } from '../world/build-world.ts';
import { withSqlStateOfBaseCommit } from '../world/by-sql/reconcilers.ts';
import { FULL_DEPLOY } from '../world/cluster-view.ts';
import { factsOfFormerMachines } from '../world/nodes/former-frontends.ts';
import { frontendsToAsk, hasFrontend, NO_FE_TO_ASK } from '../world/nodes/frontends-to-ask.ts';
import { type ExpectedMemberChanges, expectedMemberChanges } from '../world/nodes/member-rows.ts';
import {
  asLeavingHost,
  countNodesByNoun,
  nodeServicesOf,
  servicePlacementsOf,
} from '../world/nodes/placement.ts';
import { describeContainerDefinitionChanges } from '../world/settings/describe-changes.ts';
import { findLeaderSettings } from '../world/settings/leader-settings.ts';
import {
  findLiveSettingChanges,
  findMemoryChanges,
  memoryLimitInEnv,
} from '../world/settings/live-changes.ts';
import type { Step } from '../world/step.ts';
import { findReachedMachine, IN_MAINTENANCE, nodeKey, type World } from '../world/world.ts';
import {
  confChangesByFile,
  type DeploySettingChange,
  deploySettingChanges,
  type FileChange,
  fileChanges,
} from './config-changes.ts';
import { describeRemovedHosts, planHeadline, rolloutDangers } from './headline.ts';
import { type HostTableRow, hostTableRows } from './host-rows.ts';
import { httpLoginWarning } from './locked-out.ts';
import { newAdministratorWarnings } from './new-administrators.ts';
import { otherLeaderWarning } from './other-leader.ts';
import { withFiltersOfBase } from './packet-filters.ts';
import { removedDisksWarning, withRemovedDisksEmpty } from './removed-disks.ts';
import { unknownSeriesWarning } from './unknown-release.ts';
import { restartWindowNotice } from './window-notice.ts';

/** The healthy cluster that `base` declares, with the founding FE as leader. */
function healthyWorldOf(base: ClusterJson): World {
  // Nodes on a machine in maintenance may still run.
  const hosts = base.hosts.map(host => ({ ...host, maintenance: false }));
  return simulateRun({ ...base, hosts }, worldOfEmptyMachines(base), FULL_DEPLOY).worldAfter;
}

/**
 * Simulates the state that a deploy of `head` would find if `base` is deployed; new machines are empty. The simulated
 * cluster has the name and ports of `base`, so that the planner can refuse to change them.
 */
export function simulateClusterAtBaseCommit(base: ClusterJson | null, head: ClusterJson): World {
  if (base === null) return withMaintenance(head, worldOfEmptyMachines(head));

  const before = asSeenByHead(head, base, healthyWorldOf(base));
  const emptyMachine = knownValue(emptyObservedMachine(Number.POSITIVE_INFINITY));
  const leaving = removedServicesByHost(base, head);
  const addresses = new Set([...head.hosts, ...leaving].map(host => host.address));
  const hosts = [...addresses].map(address => [address, before.hosts[address] ?? emptyMachine]);
  const world = withMaintenance(head, {
    ...before,
    leaving_hosts: leaving,
    hosts: Object.fromEntries(hosts),
  });

  const canAsk = frontendsToAsk(head, world.hosts).some(address =>
    hasFrontend(findReachedMachine(world.hosts, address)),
  );
  return canAsk || head.cluster !== base.cluster ? world : withoutMembers(head, world);
}

/** A deploy that can ask no FE learns nothing of the members, and knows the removed machines only from git. */
function withoutMembers(head: ClusterJson, world: World): World {
  const isDeclared = (address: string): boolean =>
    head.hosts.some(host => host.address === address);
  const former = world.leaving_hosts.filter(({ address }) => !isDeclared(address));
  return {
    ...world,
    ...factsOfFormerMachines(former, world.hosts, head),
    cluster: NO_FE_TO_ASK,
    hosts: Object.fromEntries(
      Object.entries(world.hosts).filter(([address]) => isDeclared(address)),
    ),
    leaving_hosts: world.leaving_hosts.filter(({ address }) => isDeclared(address)),
  };
}

/**
 * Adjusts the simulated cluster to what a deploy of `head` would observe: it still has the name, http_port and storage
 * volume of `base`, and its FEs do not answer on a changed query_port.
 */
function asSeenByHead(head: ClusterJson, base: ClusterJson, world: World): World {
  const marker = {
    cluster: base.cluster,
    repository: 'this repository',
    commit: '',
    run: '',
    time: '',
  };
  const hosts = Object.entries(world.hosts).map(([address, answer]) => {
    if (!answer.known) return [address, answer];
    const { containers, foreign_starrocks } = answer.value;
    // If the cluster is renamed, its existing containers count as foreign.
    const others =
      head.cluster === base.cluster
        ? []
        : containers.map(({ service }) => `the container ${service}`);
    return [
      address,
      knownValue({
        ...answer.value,
        last_deploy: marker,
        foreign_starrocks: [...foreign_starrocks, ...others],
      }),
    ];
  });
  const marked = { ...world, hosts: Object.fromEntries(hosts) };

  if (!world.cluster.known) return marked;
  if (head.fe_ports.query_port !== base.fe_ports.query_port) {
    const silent = base.hosts.flatMap(({ address, fe }) =>
      fe === null ? [] : [[nodeKey(address, fe.name), knownValue(false)] as const],
    );
    const cluster = unknownWithReason(`no FE answers on query_port ${head.fe_ports.query_port}`);
    return {
      ...marked,
      cluster,
      node_answers: { ...world.node_answers, ...Object.fromEntries(silent) },
    };
  }

  const raw = { HttpPort: String(base.fe_ports.http_port) };
  const frontends = world.cluster.value.frontends.map(row => ({ ...row, raw_columns: raw }));
  return withSqlStateOfBaseCommit(
    { ...marked, cluster: knownValue({ ...world.cluster.value, frontends }) },
    base,
    head,
  );
}

const withMaintenance = (head: ClusterJson, world: World): World => ({
  ...world,
  hosts: {
    ...world.hosts,
    ...Object.fromEntries(
      head.hosts.filter(host => host.maintenance).map(host => [host.address, IN_MAINTENANCE]),
    ),
  },
});

/** The simulated cluster has no tablets, so any BEs could stop together. Without labels, a real one rarely allows that. */
function withLikelyReplicas(
  world: World,
  { max_unavailable = 1, default_replication_num, hosts }: ClusterJson,
): World {
  const locations = hosts.flatMap(({ be, location }) => be.map(() => location));
  return lacksLabelsForWaves(max_unavailable, default_replication_num, locations)
    ? { ...world, replicas: mapKnown(world.replicas, map => ({ ...map, healthy: NOT_READ })) }
    : world;
}

/** Returns the hosts of `before`, each with only those services that `after` no longer declares. */
export function removedServicesByHost(before: ClusterJson, after: ClusterJson): CompiledHost[] {
  return before.hosts.flatMap(host => {
    const hostAfter = after.hosts.find(({ address }) => address === host.address);
    const stayingNames = new Set(
      hostAfter === undefined ? [] : nodeServicesOf(hostAfter).map(({ name }) => name),
    );
    const fe = host.fe === null || stayingNames.has(host.fe.name) ? null : host.fe;
    const be = host.be.filter(({ name }) => !stayingNames.has(name));

    const leavesWithTools = hostAfter === undefined && host.tools !== undefined;
    const losesService = fe !== null || be.length > 0 || leavesWithTools;
    return losesService ? [asLeavingHost(host, hostAfter, { fe, be })] : [];
  });
}

/** The compiled configuration (generated/) at the base and at the head of a pull request. */
export interface BaseAndHeadConfigs {
  /** The compiled cluster before the change; null if there is no cluster yet. */
  readonly base: ClusterJson | null;
  readonly head: ClusterJson;
  /** Content by path below generated/. */
  readonly baseTextsByPath: ReadonlyMap<string, string>;
  readonly headTextsByPath: ReadonlyMap<string, string>;
}

export interface WaveWithImpact {
  readonly title: string;
  readonly steps: readonly Omit<Step, 'gates'>[];
  readonly impact: WaveAvailabilityImpact | null;
}

/** Everything that a pull request would do if the machines match its base. */
export interface Review {
  readonly clusterName: string;
  readonly headline: string;
  /** The change touches no machine, no setting of the deploy and no trusted host key. */
  readonly changesNothing: boolean;
  readonly hosts: readonly HostTableRow[];
  readonly waves: readonly WaveWithImpact[];
  readonly memberChanges: ExpectedMemberChanges;
  /** The expected time of each step. */
  readonly timeline: readonly TimelineBar[];
  /** Warnings for the person who approves the change, one sentence each. */
  readonly dangers: readonly string[];
  /** Reasons why a deploy would refuse the change, or a part of it. */
  readonly problems: readonly Problem[];
  /** Changes that a deploy leaves for later, each with what would allow it. */
  readonly postponed: readonly Problem[];
  readonly settingChanges: readonly DeploySettingChange[];
  readonly fileChanges: readonly FileChange[];
  readonly planDigest: string;
}

/**
 * Reviews a change without looking at any machine.
 * @param trust one sentence for each change of the trusted host keys
 */
export function reviewChange(sides: BaseAndHeadConfigs, trust: readonly string[] = []): Review {
  const { base, head, baseTextsByPath, headTextsByPath } = sides;
  const atBase = withRemovedDisksEmpty(simulateClusterAtBaseCommit(base, head), head);
  const world = withLikelyReplicas(
    withSettings(withFiltersOfBase(atBase, baseTextsByPath), sides),
    head,
  );
  const plan = makeLockablePlan(head, world, FULL_DEPLOY);

  // The review assumes a healthy cluster, so a change that is postponed here would be postponed forever, and counts as
  // a problem. That does not hold for one that waits for a person, who may allow the outage, for example.
  const waitsForPerson = ({ code }: Problem): boolean =>
    ['E_OUTAGE', 'E_FIREWALL_WAITS'].includes(code);
  const problems = [...plan.problems, ...plan.postponed.filter(change => !waitsForPerson(change))];
  const postponed = plan.postponed.filter(waitsForPerson);
  const isAccepted = problems.length === 0;

  const impacts = availabilityImpactPerWave(head, plan);
  const waves = plan.waves.map(({ title, steps }, index) => ({
    title,
    steps,
    impact: impacts[index] ?? null,
  }));
  const steps = waves.flatMap(wave => wave.steps);
  const hosts = hostTableRows(base, head, steps);
  const settings = deploySettingChanges(base, head);

  const clauses = [
    isAccepted
      ? planHeadline(base, head, steps, { settings, hostKeyChangeCount: trust.length })
      : '',
    describeChangesAtNextRestart(sides),
    postponed.length === 0 ? '' : `leaves ${plural(postponed.length, 'change')} for later`,
  ];
  const touchesNoMachine =
    waves.length === 0 &&
    isAccepted &&
    postponed.length === 0 &&
    hosts.every(host => host.change !== 'gone');

  return {
    // If a pull request renames the cluster, use the old name: it identifies the existing review comment.
    clusterName: base?.cluster ?? head.cluster,
    headline: isAccepted
      ? clauses.filter(clause => clause !== '').join('; ')
      : refusalHeadline(problems),
    changesNothing: touchesNoMachine && settings.length === 0 && trust.length === 0,
    hosts,
    waves,
    memberChanges: expectedMemberChanges(world, plan.worldAfter),
    timeline: planTimeline(plan.waves),
    dangers: [
      ...trust,
      ...newAdministratorWarnings(steps),
      ...(isAccepted ? restartWindowNotice(head, world) : []),
      ...booleanSpellingWarnings(sides),
      ...settings.flatMap(setting => setting.dangerWarning ?? []),
      ...raisedDefaultWarning(base, head),
      ...rootPasswordWarning(sides),
      ...httpLoginWarning(base, head),
      ...(isAccepted
        ? [...removedDisksWarning(world, head), ...otherLeaderWarning(head, world, steps)]
        : []),
      ...removalWarnings(waves, hosts),
      ...rolloutDangers(head, world, plan.waves),
      ...unknownSeriesWarning(head, world, steps),
    ],
    problems,
    postponed,
    settingChanges: settings,
    fileChanges: fileChanges(baseTextsByPath, headTextsByPath),
    planDigest: plan.digest,
  };
}

function withSettings(
  world: World,
  { head, baseTextsByPath, headTextsByPath }: BaseAndHeadConfigs,
): World {
  const readerOf =
    (files: BaseAndHeadConfigs['headTextsByPath']) => (address: string, path: string) =>
      files.get(`${generatedHostFolderPath(address)}/${path}`);
  const texts = {
    declaredText: readerOf(headTextsByPath),
    deployedText: readerOf(baseTextsByPath),
    recordedDigests: parseDigestsFile(headTextsByPath.get(DIGESTS_FILE) ?? ''),
  };

  return {
    ...world,
    change_texts_by_conf: confChangesByFile(baseTextsByPath, headTextsByPath, head),
    definition_changes_by_node: describeContainerDefinitionChanges(head.hosts, texts),
    leader_settings_by_fe: findLeaderSettings(head, texts, world),
    live_changes_by_node: findLiveSettingChanges(head, texts, world),
    memory_changes_by_node: findMemoryChanges(
      head,
      {
        ...texts,
        runningMemoryLimitBytes: (address, service) =>
          memoryLimitInEnv(texts.deployedText(address, '.env'), service),
      },
      world,
    ),
  };
}

/** Adds a reason for a refusal that the compiled files do not show. */
export function withRefusal(review: Review, problem: Problem): Review {
  const problems = [...review.problems, problem];
  return { ...review, headline: refusalHeadline(problems), changesNothing: false, problems };
}

const refusalHeadline = ([first, ...others]: readonly Problem[]): string =>
  `would be refused: ${first?.message.replace(/\.$/, '')}${others.length === 0 ? '' : `, and ${others.length} more`}`;

/** A review cannot see the tables, so it names none. */
function raisedDefaultWarning(
  base: ClusterJson | null,
  { default_replication_num: replicas, allow_outage }: ClusterJson,
): string[] {
  if (base === null || base.default_replication_num >= replicas) return [];

  const failsLoads = base.default_replication_num <= replicas / 2;
  if (failsLoads && !allow_outage)
    return [
      `Only new tables get ${replicas} replicas, because loads into the others would fail during the copies. The deploy prints their statements, or raises them with \`--allow-outage\`.`,
    ];

  return [
    `The deploy gives the existing tables ${replicas} replicas where the disks have room, and prints the statements for the rest.${failsLoads ? ' Loads into a table fail during its copies.' : ''}`,
  ];
}

/** Warns of the machines that leave, and of the BEs that are drained on machines that stay. */
function removalWarnings(
  waves: readonly WaveWithImpact[],
  hosts: readonly HostTableRow[],
): string[] {
  const removedAddresses = new Set(
    hosts.filter(host => host.change === 'gone').map(host => host.address),
  );
  const drainedNodes = waves
    .flatMap(wave => wave.steps)
    .filter(
      ({ action, host }) => action === 'drain' && host !== null && !removedAddresses.has(host),
    )
    .map(({ service, host }) => `${service} on ${host}`);

  const warnings = describeRemovedHosts(hosts);
  if (drainedNodes.length > 0)
    warnings.push(
      `${drainedNodes.join(', ')} will be taken out once their tablets are on other BEs, which may take days.`,
    );
  return warnings;
}

/**
 * Describes what an update of this program changes for nodes that it does not restart: `3 BEs take over shorter logs at
 * their next restart`.
 * @returns '' if no node waits for anything
 */
function describeChangesAtNextRestart({
  base,
  head,
  baseTextsByPath,
  headTextsByPath,
}: BaseAndHeadConfigs): string {
  if (base === null) return '';

  const changes = containerChangesSince(baseTextsByPath);
  const digestsBefore = digestsOf(base);
  const hasChanged = (address: string, path: string): boolean =>
    withoutComments(baseTextsByPath, address, path) !==
    withoutComments(headTextsByPath, address, path);
  const { frontends, backends } = servicePlacementsOf(head.hosts);
  const waiting = [...frontends, ...backends].filter(
    ({ key, host, service }) =>
      digestsBefore.get(key) === service.digest &&
      host.files.some(
        ({ service: reader, path }) =>
          (reader === service.name || path === 'docker-compose.yml') &&
          hasChanged(host.address, path),
      ),
  );

  const parts = (['fe', 'be'] as const).flatMap(kind => {
    const services = waiting.flatMap(({ service }) => (service.kind === kind ? service.name : []));
    const benefits = changes.filter(change => change.kind === kind).map(change => change.benefit);
    if (services.length === 0 || benefits.length === 0) return [];

    // A longer list would push the end of the sentence off the screen.
    const benefitsText =
      benefits.length > 2 ? plural(benefits.length, 'change') : benefits.join(' and ');
    return [
      `${countNodesByNoun(services)} ${services.length === 1 ? 'takes' : 'take'} over ${benefitsText}`,
    ];
  });

  return parts.length === 0
    ? ''
    : `${parts.join(', ')} at ${waiting.length === 1 ? 'its' : 'their'} next restart`;
}

const digestsOf = ({ hosts }: ClusterJson): ReadonlyMap<string, string> => {
  const { frontends, backends } = servicePlacementsOf(hosts);
  return new Map([...frontends, ...backends].map(({ key, service }) => [key, service.digest]));
};

/** The text of a file without comments and blank lines. */
const withoutComments = (
  files: ReadonlyMap<string, string>,
  address: string,
  path: string,
): string =>
  (files.get(`${generatedHostFolderPath(address)}/${path}`) ?? '').replace(/^\s*(#.*)?\n/gm, '');

/** Matches a variable in a Compose file whose value YAML reads as a boolean. */
const BOOLEAN_VARIABLE = /^ +- (\w+)=(True|TRUE|False|FALSE)$/gm;

/**
 * Returns a sentence that says how to avoid the restart, for each variable that an update reads differently.
 */
function booleanSpellingWarnings({
  head,
  baseTextsByPath,
  headTextsByPath,
}: BaseAndHeadConfigs): string[] {
  if (!hasLowercasedBooleans(baseTextsByPath)) return [];

  const sentences = head.hosts.flatMap(({ address }) => {
    const path = `${generatedHostFolderPath(address)}/docker-compose.yml`;
    return [...(headTextsByPath.get(path) ?? '').matchAll(BOOLEAN_VARIABLE)].flatMap(
      ([, name, written = '']) => {
        const before = written.toLowerCase();
        if (!baseTextsByPath.get(path)?.includes(`- ${name}=${before}\n`)) return [];
        return `The earlier version read \`${name}: ${written}\` as \`${before}\`. To avoid the restart, write \`${name}: "${before}"\` in cluster.yaml and compile again.`;
      },
    );
  });
  return [...new Set(sentences)];
}

function rootPasswordWarning({ base, head, baseTextsByPath }: BaseAndHeadConfigs): string[] {
  if (base?.user === undefined || head.user === undefined) return [];
  if (!mayHaveLeftRootOpen(baseTextsByPath)) return [];

  return [
    `If root has no password, the deploy gives it that of ${head.user}. First change the programs that log in as root without one.`,
  ];
}
