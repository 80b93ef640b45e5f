import { mapKnown, NOT_READ } from '#compiler/base/known-or-unknown.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { withDeadline } from '../../base/async-limits.ts';
import { DeployError, type Problem } from '../../base/error.ts';
import { redactText } from '../../base/safe-text/redact.ts';
import { VERB_DESCRIPTIONS } from '../../base/verbs.ts';
import { mayHaveLostTablets } from '../../planner/plan/replica-needs.ts';
import { type RunRequest, readOnlyView } from '../../planner/world/cluster-view.ts';
import { whyNoBackendWasRead } from '../../planner/world/health/unread-backends.ts';
import { vitalsFromSettings } from '../../planner/world/health/vitals.ts';
import { loadRecordOf } from '../../planner/world/loads/load-record.ts';
import { unreachableLeavingHosts } from '../../planner/world/machines/moved-machines.ts';
import { allServicesOf } from '../../planner/world/nodes/placement.ts';
import { dueReplicaRaise } from '../../planner/world/replicas/replica-counts.ts';
import { describeHandEdits, hasEditedFiles } from '../../planner/world/settings/hand-edits.ts';
import {
  declaredBeSettingNames,
  findAnswersBeyondTables,
  findSettingDrift,
} from '../../planner/world/settings/setting-drift.ts';
import { reachedMachines, type World } from '../../planner/world/world.ts';
import {
  findDowngradeBlockers,
  findRemovedLocationLabels,
} from '../../remote/repository/earlier-settings.ts';
import { findHostsAwaitingRemoval } from '../../remote/repository/leaving-hosts.ts';
import { findRemovedHosts } from '../../remote/repository/removed-hosts.ts';
import {
  desiredAndDeployedFileReaders,
  diffSettingsAgainstMachines,
} from '../../remote/repository/settings-diff.ts';
import { execOnce } from '../../remote/ssh/connection-pool.ts';
import type { ClusterMachines } from '../machines/cluster-machines.ts';
import { findClusterOnFormerHosts, findFactsOfFormerHosts } from '../machines/former-hosts.ts';
import type { RunOptions } from '../run-state.ts';

/**
 * Adds to the observed state the other facts that the planner needs: which settings change, which nodes were removed
 * from cluster.yaml, and the state of the replicas. An unreachable machine that is being removed does not stop the
 * run, because SQL alone can drop its nodes.
 */
export async function gatherFactsForPlanner(
  options: RunOptions,
  machines: ClusterMachines,
  ofDeclaredMachines: World,
): Promise<{
  readonly world: World;
  readonly notes: readonly string[];
  readonly removedWhileUnreachable: readonly string[];
}> {
  const { desired, generatedFolder } = options;
  const { cluster } = desired;
  const observed = await findClusterOnFormerHosts(options, machines, ofDeclaredMachines);
  const [
    formerHostFacts,
    awaitingRemoval,
    runningAgain,
    old_locations_by_host,
    irreversible_settings,
  ] = await Promise.all([
    findFactsOfFormerHosts(options, observed),
    findHostsAwaitingRemoval(generatedFolder, cluster, observed),
    findRemovedHostsRunningAgain(options, observed),
    findRemovedLocationLabels(generatedFolder, cluster, observed),
    findDowngradeBlockers(generatedFolder, cluster, observed, names =>
      machines.liveCluster.settings.beSettings(observed, names),
    ),
  ]);

  const returnedHosts = runningAgain.filter(({ address }) =>
    awaitingRemoval.every(host => host.address !== address),
  );
  const leavingHosts = [...awaitingRemoval, ...returnedHosts];
  const withLeavingHosts = await machines.follow(
    {
      ...observed,
      ...formerHostFacts,
      ...diffSettingsAgainstMachines(desired, observed, {}, options.secrets),
      old_locations_by_host,
      irreversible_settings,
    },
    leavingHosts,
  );

  const mayPlan = options.mode !== 'logs' && options.mode !== 'unlock';
  const texts = desiredAndDeployedFileReaders(desired, withLeavingHosts);
  const raiseIn = (known: World) =>
    options.request.intent === 'converge'
      ? dueReplicaRaise(cluster, known, texts.deployedText)
      : null;
  const needsReplicas =
    mayPlan && (raiseIn(withLeavingHosts) !== null || machines.planNeedsReplicas(withLeavingHosts));
  const withTables = needsReplicas
    ? await machines.withReplicas(withLeavingHosts, 'read')
    : withLeavingHosts;
  const world: World = { ...withTables, ...raiseIn(withTables) };

  const unreachable = unreachableLeavingHosts(cluster.hosts, world);
  const unreachableNotes = unreachable.map(
    ({ host, reason }) =>
      `${host.address} leaves the cluster while it is unreachable: ${reason}. If it gets power again, its containers start again: run ${removalCommand(host)} there.`,
  );
  const returnedNotes = returnedHosts.map(returnedHostNote);
  const handEditNotes = mayPlan ? describeHandEdits(cluster, world, texts, options.secrets) : [];
  return {
    world,
    notes: [...unreachableNotes, ...returnedNotes, ...handEditNotes],
    removedWhileUnreachable: unreachable.map(({ host }) => host.address),
  };
}

function removalCommand(host: CompiledHost): string {
  const containers = allServicesOf(host).map(({ name }) => name);
  return `\`docker rm -f ${containers.join(' ')}\``;
}

const returnedHostNote = (host: CompiledHost): string =>
  `${host.address} has left the cluster, but still runs its containers. A deploy removes them, as ${removalCommand(host)} there does.`;

export const hasLeader = ({ cluster }: World): boolean =>
  cluster.known && cluster.value.leader !== null;

/**
 * Whether the leader FE lists more machines to remove than the run knew of at its start. A run that starts without a
 * leader cannot know them all.
 */
export async function hasDiscoveredMoreHostsToRemove(
  { generatedFolder, desired, signal }: RunOptions,
  world: World | null,
): Promise<boolean> {
  if (signal.aborted || world === null || !hasLeader(world)) return false;

  const leaving = await findHostsAwaitingRemoval(generatedFolder, desired.cluster, world);
  return leaving.some(host => world.leaving_hosts.every(({ address }) => address !== host.address));
}

/**
 * Adds what the running nodes tell: the settings that differ from cluster.yaml, and the facts for the health checks. A
 * run that may change the cluster reads only the settings and the loads, so that a deploy with nothing to do stays cheap.
 */
export async function addFactsOfRunningNodes(
  options: RunOptions,
  machines: ClusterMachines,
  observed: World,
): Promise<World> {
  const world = await readRunningNodes(options, machines, observed);
  if (whyNoBackendWasRead(world) === null) return world;

  // The rows, the nodes' answers or the blacklists were outdated. A query can itself put a BE on an FE's blacklist.
  const current = await machines.observe(observed, { machines: [], probedHosts: 'all' });
  return readRunningNodes(options, machines, current);
}

async function readRunningNodes(
  { desired, mode, dryRun, secrets }: RunOptions,
  machines: ClusterMachines,
  world: World,
): Promise<World> {
  const { cluster } = desired;
  const texts = desiredAndDeployedFileReaders(desired, world);
  const changesNothing = VERB_DESCRIPTIONS[mode].kind !== 'change' || dryRun;
  const watchesHealth = VERB_DESCRIPTIONS[mode].examinesCluster === true;
  // `status` and `drift` run on schedules, and a bucket with versioning keeps each deleted test object.
  const bucketAccess = mode === 'diagnose' ? 'write' : 'read';
  const loadKinds = new Set([
    'routine load' as const,
    ...loadRecordOf(world).jobs.map(({ kind }) => kind),
  ]);

  const [runningSettings, measuredVitals, tableHealth, withLoads, viewHealth, bucket, age] =
    await Promise.all([
      hasLeader(world)
        ? machines.liveCluster.settings.runningSettings(
            world,
            declaredBeSettingNames(cluster, world, texts),
          )
        : null,
      changesNothing ? machines.liveCluster.vitals.read(world, texts) : null,
      changesNothing && world.cluster.known
        ? machines.liveCluster.replicas.health(world, world.cluster.value)
        : null,
      machines.withLoads(world, [...loadKinds]),
      watchesHealth ? machines.liveCluster.loads.viewHealth(world) : null,
      watchesHealth ? machines.liveCluster.probes.bucketHealth(world, bucketAccess) : null,
      readAgeOfMetadata(mode, machines, world),
    ]);

  // After the tables, because two sweeps at once would hold the read lock of a database without a gap.
  const rows =
    changesNothing || mode === 'drop'
      ? await machines.liveCluster.replicas.withDrains(world.cluster)
      : world.cluster;

  const vitals = Object.entries(
    vitalsFromSettings(readOnlyView(cluster, world), texts, runningSettings ?? {}),
  );
  const answers = findAnswersBeyondTables(cluster, world, runningSettings ?? {});
  return {
    ...withLoads,
    ...(Object.keys(answers).length > 0 &&
      diffSettingsAgainstMachines(desired, world, answers, secrets)),
    ...tableHealth,
    ...viewHealth,
    ...bucket,
    ...age,
    cluster: rows,
    ...((runningSettings !== null || hasEditedFiles(world)) && {
      setting_drift_by_node: withRunningValuesMasked(
        findSettingDrift(cluster, world, texts, runningSettings ?? {}),
        secrets,
      ),
    }),
    vitals_by_node: Object.fromEntries(
      vitals.map(([key, fromSettings]) => [
        key,
        { ...fromSettings, ...measuredVitals?.vitals_by_node?.[key] },
      ]),
    ),
  };
}

/** `stop` and `recover` are the way out of older metadata, so they neither wait for this fact nor fail on it. */
export const readAgeOfMetadata = async (
  mode: RunOptions['mode'],
  machines: ClusterMachines,
  { cluster }: World,
): Promise<Pick<World, 'tables_behind_backends'>> =>
  mode === 'stop' || mode === 'recover'
    ? {}
    : machines.liveCluster.replicas.tablesBehindBackends(cluster);

type SettingDrift = NonNullable<World['setting_drift_by_node']>;

/** A value is masked only after the comparison, because a mask would differ from the declared value. */
const withRunningValuesMasked = (drift: SettingDrift, secrets: readonly string[]): SettingDrift =>
  Object.fromEntries(
    Object.entries(drift).map(([node, settings]) => [
      node,
      mapKnown(settings, list =>
        list.map(setting => ({
          ...setting,
          running_value: redactText(setting.running_value, secrets),
        })),
      ),
    ]),
  );

/**
 * Adds facts after a deploy that leaves work behind: what holds a drain, and those for the health checks of tables if
 * tablets may be lost, or if tables keep fewer replicas than the new default.
 */
export async function addFactsOfWorkLeft(
  options: RunOptions,
  machines: ClusterMachines,
  { before, after: lastSeen }: { readonly before: World; readonly after: World },
): Promise<World> {
  const { desired } = options;
  // The steps may have cured what kept the BEs from being read.
  const observed =
    whyNoBackendWasRead(lastSeen) === null
      ? lastSeen
      : await addFactsOfRunningNodes(options, machines, lastSeen);
  const after = {
    ...observed,
    cluster: await machines.liveCluster.replicas.withDrains(observed.cluster),
  };
  if (!after.cluster.known) return after;

  const needsTableHealth =
    mayHaveLostTablets(desired.cluster, after.cluster.value) || before.replica_raise !== undefined;
  if (!needsTableHealth) return after;

  // Clients may have created tables during the deploy.
  const unread = { ...after, table_replication: NOT_READ };
  return { ...after, ...(await machines.liveCluster.replicas.health(unread, after.cluster.value)) };
}

/** The timeout for contacting a machine that was removed while unreachable. It is short, as most never come back. */
const REMOVED_HOST_LIMIT_MS = 4000;
const LIST_CONTAINERS = `docker ps -a --no-trunc --format '{"Labels":{{json .Labels}},"State":{{json .State}}}'`;

/**
 * Finds machines that were removed from the cluster while unreachable, and whose containers run again now that they are
 * back on. Neither StarRocks nor cluster.yaml knows them any more.
 */
async function findRemovedHostsRunningAgain(
  options: RunOptions,
  { hosts }: World,
): Promise<CompiledHost[]> {
  const removedAddresses = new Set(
    [...reachedMachines(hosts).values()].flatMap(
      ({ hosts_removed_while_unreachable = [] }) => hosts_removed_while_unreachable,
    ),
  );
  if (removedAddresses.size === 0) return [];

  const removedHosts = await findRemovedHosts(options.generatedFolder, options.desired.cluster);
  const candidates = removedHosts.filter(({ address }) => removedAddresses.has(address));
  const isRunningAgain = (host: CompiledHost): Promise<boolean> =>
    withDeadline(hasRunningContainers(host, options), {
      limitMs: REMOVED_HOST_LIMIT_MS,
      timeoutError,
    }).catch(() => false);

  const answers = await Promise.all(candidates.map(isRunningAgain));
  return candidates.filter((_, index) => answers[index]);
}

async function hasRunningContainers(
  { address, ssh }: CompiledHost,
  { desired, sshOptions }: RunOptions,
): Promise<boolean> {
  const { stdout } = await execOnce(
    { ...ssh, address },
    `${ssh.sudo ? 'sudo -n ' : ''}${LIST_CONTAINERS}`,
    {
      ...sshOptions,
      limitSeconds: REMOVED_HOST_LIMIT_MS / 1000,
      timeoutMs: REMOVED_HOST_LIMIT_MS,
      maxBytes: 2 ** 20,
    },
  );

  const label = `starrocks-ha.cluster=${desired.cluster.cluster}`;
  return stdout
    .split('\n')
    .some(line => line.includes(label) && /"State":"(running|restarting)"/.test(line));
}

const timeoutError = (): DeployError =>
  new DeployError({ code: 'E_SSH_TIMEOUT', message: 'It does not answer.', hint: '' });

/** A recovery removes no machine. It needs those that leave only if it has stopped because it cannot see their data. */
export const mayGoOnWithLeavingHosts = (
  { intent }: RunRequest,
  problems: readonly Problem[],
): boolean => intent !== 'recover' || problems.some(({ code }) => code === 'E_RECOVER');
