import { NOT_READ } from '#compiler/base/known-or-unknown.ts';
import { DISK_FULL } from '#compiler/health/backend-checks.ts';
import { proxyAndMonitoringDeviations } from '../../planner/verify/service-deviations.ts';
import {
  type BeNode,
  type ClusterNode,
  type ClusterView,
  type FeNode,
  isComputeNode,
  wasNodeNeverDeployed,
} from '../../planner/world/cluster-view.ts';
import { healthFindingsOf } from '../../planner/world/health/cluster-health.ts';
import type { HealthFinding } from '../../planner/world/health/health-finding.ts';
import {
  blacklistEntriesForBackend,
  blacklistOfFrontend,
  frontendsWithUnknownBlacklist,
} from '../../planner/world/nodes/blacklists.ts';
import { isTimedOutAnswer } from '../../planner/world/nodes/member-rows.ts';
import { isShownAlive } from '../../planner/world/nodes/member-state.ts';
import {
  isAnswering,
  isDownOrDead,
  isRunningWithLostData,
  seemsToServe,
} from '../../planner/world/nodes/node-state.ts';
import { frontendAtOtherPort } from '../../planner/world/nodes/other-port.ts';
import { dataFoldersOf, servicePlacementsOf } from '../../planner/world/nodes/placement.ts';
import { Quorum, quorumOf, type Voter } from '../../planner/world/nodes/quorum.ts';
import {
  deployMarkerOfOtherCluster,
  undeclaredMembers,
} from '../../planner/world/nodes/unmatched-members.ts';
import { UNSEEN_WRITE_RULES } from '../../planner/world/replicas/write-rules.ts';
import { errorAnswerOf, findNodeContainer } from '../../planner/world/world.ts';
import {
  type AssessmentFacts,
  type BackendMember,
  type BlacklistReading,
  type FrontendMember,
  memberOfBackendRow,
  memberOfFrontendRow,
  NOT_BLACKLISTED,
  type NodeCondition,
  withBlacklistReadings,
} from './members.ts';

/** Returns the facts for the assessment of a cluster that cluster.yaml declares. */
export function assessmentFactsOf(view: ClusterView): AssessmentFacts {
  const { desired, world, rows } = view;
  const health = healthFindingsOf(view);
  const isAssessed = nodeSelector(view);
  const frontends = [...view.frontends, ...view.leavingFrontends].filter(isAssessed);
  // An FE that is registered with another port is still one FE.
  const undeclaredRows = undeclaredMembers(view)
    .map(({ row }) => row)
    .filter(
      row => !('role' in row) || frontends.every(node => node !== frontendAtOtherPort(view, row)),
    );
  const troubles = world.tablet_health?.troubles;
  // Such an FE may serve clients, by a blacklist that nobody has seen.
  const hasSilentFrontend =
    rows !== null &&
    view.frontends.some(
      node => node.row !== null && ['slow', 'unknown'].includes(conditionOf(view, node)),
    );

  return {
    leader: rows?.leader == null ? 'unseen' : 'shown',
    frontends: [
      ...frontends.map(node => frontendMember(view, node)),
      ...undeclaredRows.flatMap(row =>
        'role' in row ? { ...memberOfFrontendRow(row), isDeclared: false } : [],
      ),
    ],
    backends: [
      ...[...view.backends, ...view.leavingBackends]
        .filter(isAssessed)
        .map(node => backendMember(view, node, health)),
      ...undeclaredRows.flatMap(row =>
        'role' in row ? [] : { ...memberOfBackendRow(row), isDeclared: false },
      ),
    ],
    quorum: quorumNow(view, health),
    isOnObjectStorage: desired.shared_data !== undefined,
    defaultReplicas: desired.default_replication_num,
    replicas: world.replicas,
    table_replication: world.table_replication,
    write_rules: world.write_rules ?? UNSEEN_WRITE_RULES,
    tabletTotals: world.tablet_health?.totals ?? NOT_READ,
    unreadableTables: troubles?.known === true ? Object.keys(troubles.value.unreadable) : [],
    hasUnreadBlacklist:
      world.lacks_blacklist_privilege === true ||
      frontendsWithUnknownBlacklist(world).length > 0 ||
      hasSilentFrontend,
    health,
    proxies: stateOfProxies(view),
  };
}

/** Returns the name of the other cluster that has the node's machine; null if there is none. No run asks its nodes. */
export const otherClusterAt = (
  { desired }: ClusterView,
  { machine }: ClusterNode,
): string | null =>
  machine === null ? null : (deployMarkerOfOtherCluster(machine, desired)?.cluster ?? null);

/**
 * Returns whether a node is a part of the cluster: the leader lists it, or it was deployed and has been asked. Without a
 * leader's list, the nodes that nobody could ask count too, provided that another node proves that the cluster exists.
 */
function nodeSelector(view: ClusterView): (node: ClusterNode) => boolean {
  const leaving = new Set<ClusterNode>([...view.leavingFrontends, ...view.leavingBackends]);
  const wasAsked = (node: ClusterNode): boolean =>
    otherClusterAt(view, node) === null &&
    !wasNodeNeverDeployed(node) &&
    (node.answersRequests !== null || isTimedOutAnswer(view.world.node_answers[node.key]));
  const clusterExists = [...view.frontends, ...view.backends].some(wasAsked);

  return node => {
    if (view.rows !== null) return node.row !== null || (wasAsked(node) && !leaving.has(node));
    return clusterExists && !wasNodeNeverDeployed(node);
  };
}

function conditionOf(view: ClusterView, node: ClusterNode): NodeCondition {
  const error = errorAnswerOf(view.world, node.key);
  if (error !== null) return error.kind === 'connection-limit' ? 'full' : 'failing';
  if (seemsToServe(node)) return 'up';
  if (isRunningWithLostData(node)) return 'emptied';
  if (isAnswering(node)) {
    const mayHaveOtherRow = undeclaredMembers(view).some(({ candidateNodes }) =>
      candidateNodes.includes(node),
    );
    return view.rows === null || mayHaveOtherRow ? 'up' : 'unused';
  }

  if (isDownOrDead(node) && otherClusterAt(view, node) === null) return 'down';
  if (node.row === null) return 'unknown';
  if (!isShownAlive(node.row)) return 'down';
  // No run asks a machine in maintenance, so the leader is its only witness.
  if (node.host.maintenance) return 'up';
  return isTimedOutAnswer(view.world.node_answers[node.key]) ? 'slow' : 'unknown';
}

function frontendMember(view: ClusterView, node: FeNode): FrontendMember {
  const { host, service } = node;
  const row =
    node.row ??
    view.rows?.frontends.find(other => frontendAtOtherPort(view, other) === node) ??
    null;
  return {
    kind: 'FE',
    address: host.address,
    condition: conditionOf(view, node),
    isDeclared: true,
    isInMaintenance: host.maintenance,
    role: row?.role ?? (service.role === 'observer' ? 'OBSERVER' : 'FOLLOWER'),
    row,
  };
}

function backendMember(
  view: ClusterView,
  node: BeNode,
  health: readonly HealthFinding[],
): BackendMember {
  const { host, row, key, service } = node;
  const isFull = health.some(
    ({ check, node, level }) => check === DISK_FULL && node === key && level === 'fail',
  );
  const affectedDisks = dataFoldersOf(service).length > 1 ? 'some' : 'all';

  const backend: BackendMember = {
    kind: isComputeNode(node) ? 'CN' : 'BE',
    address: host.address,
    condition: conditionOf(view, node),
    isDeclared: true,
    isInMaintenance: host.maintenance,
    row,
    blacklistedFor: NOT_BLACKLISTED,
    fullDisks: isFull ? affectedDisks : 'none',
  };
  return withBlacklistReadings(backend, blacklistReadingsOf(view, node));
}

function blacklistReadingsOf(
  { world, frontends, rows }: ClusterView,
  node: BeNode,
): BlacklistReading[] {
  const listers = blacklistEntriesForBackend(world, node).map(
    ({ frontendAddress }) => frontendAddress,
  );
  return frontends
    .filter(frontend => frontend.row !== null && !isDownOrDead(frontend))
    .map(({ host: { address } }) => {
      const isLeader = address === rows?.leader;
      if (blacklistOfFrontend(world, address) === null)
        return { isLeader, listsBackend: listers.length > 0 ? 'maybe' : 'no' };
      return { isLeader, listsBackend: listers.includes(address) ? 'yes' : 'no' };
    });
}

/**
 * Returns who votes at this moment. The planner's quorum differs in two ways: it relies on no FE whose machine is unseen,
 * and without a leader it counts who could vote after a start.
 */
function quorumNow(view: ClusterView, health: readonly HealthFinding[]): Quorum {
  const { source, voters } = quorumOf(view);
  const voteNow = ({ node, vote }: Voter): Voter['vote'] => {
    if (node === null) {
      if (source !== 'leader') return 'possible';
      return vote === 'none' ? 'none' : 'serving';
    }

    const condition = conditionOf(view, node);
    const hasStoppedJournal = health.some(
      finding =>
        finding.node === node.key &&
        finding.level === 'fail' &&
        finding.check.stopsJournal === true,
    );
    if (condition === 'down' || hasStoppedJournal) return 'none';
    if (vote === 'fit') return vote;
    return condition === 'up' || condition === 'full' ? 'serving' : 'possible';
  };

  return new Quorum(
    source,
    voters.map(voter => ({ ...voter, vote: voteNow(voter) })),
  );
}

function stateOfProxies({ desired, world }: ClusterView): AssessmentFacts['proxies'] {
  const proxies = servicePlacementsOf(desired.hosts).tools.filter(
    ({ service }) => service.kind === 'haproxy',
  );
  const failures = proxyAndMonitoringDeviations(desired, world).filter(
    ({ kind, severity }) => kind === 'silent' && severity === 'error',
  );
  // A proxy without a container may be a change that waits for its deploy.
  const down = proxies.filter(
    ({ key }) =>
      findNodeContainer(world.hosts, key) !== undefined &&
      failures.some(({ node }) => node === key),
  );

  if (down.length === 0) return 'up';
  return down.length === proxies.length ? 'all down' : 'some down';
}
