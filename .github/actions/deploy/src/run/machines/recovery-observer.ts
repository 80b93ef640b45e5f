import { type KnownOrUnknown, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { DeployError } from '../../base/error.ts';
import {
  type ClusterNode,
  type ClusterView,
  type FeNode,
  isComputeNode,
} from '../../planner/world/cluster-view.ts';
import { isRunningOrRestarting } from '../../planner/world/nodes/node-state.ts';
import type { FrontendRow } from '../../planner/world/nodes/status-rows.ts';
import {
  backendsWithComparison,
  hasReportedTablets,
  rowsToAbandon,
} from '../../planner/world/recovery/backend-comparison.ts';
import { recoveringFrontend } from '../../planner/world/recovery/lost-majority.ts';
import {
  canCompareVersions,
  endpointsOutsideRun,
  possibleQuorumWitnesses,
} from '../../planner/world/recovery/recovery-facts.ts';
import type {
  MetadataGap,
  Outsider,
  RecoveryFacts,
} from '../../planner/world/recovery/recovery-types.ts';
import { frontendsWithMetadata } from '../../planner/world/recovery/surviving-metadata.ts';
import {
  clusterTokenCommand,
  journalEndCommand,
  parseClusterToken,
  parseJournalEnd,
  parseStoredTablets,
  storedTabletsCommand,
} from '../../remote/machine/recovery/recovery-reads.ts';
import type { MachineConnections } from '../../remote/machine/session/connections.ts';
import type { ExecResult } from '../../remote/ssh/connection.ts';
import type { LiveCluster } from '../../remote/starrocks/live-cluster.ts';
import { readOwnRole } from '../../remote/starrocks/nodes/fe-role.ts';
import { findOutsiders } from '../../remote/starrocks/nodes/outside-nodes.ts';
import { errorMessageWithoutPeriod } from '../../remote/starrocks/session/sql-failure.ts';

/** A lost machine answers nothing, so this is how long each look before the reset waits. */
const LOST_MACHINE_LIMIT_MS = 5000;

/** Reads the facts that only `recover` needs, each when the next decision depends on it. */
export class RecoveryObserver {
  readonly #connections: MachineConnections;
  readonly #cluster: LiveCluster;

  constructor(connections: MachineConnections, cluster: LiveCluster) {
    this.#connections = connections;
    this.#cluster = cluster;
  }

  async observe(view: ClusterView): Promise<RecoveryFacts> {
    if (canCompareVersions(view)) return { gap: await this.#readMetadataGap(view) };

    const survivor = recoveringFrontend(view);
    const isSurvivorRunning = survivor !== undefined && isRunningOrRestarting(survivor);
    if (view.rows !== null || isSurvivorRunning) return {};

    const feWithMetadata = frontendsWithMetadata(view);
    const candidates = survivor === undefined && feWithMetadata.length > 1 ? feWithMetadata : [];
    const [roles_by_host, outsiders, journalEnds] = await Promise.all([
      this.#readRoles(view, possibleQuorumWitnesses(view)),
      Promise.all(feWithMetadata.map(node => this.#findOutsiders(view, node))),
      Promise.all(
        candidates.map(
          async node => [node.host.address, await this.#readJournalEnd(view, node)] as const,
        ),
      ),
    ]);
    return {
      roles_by_host,
      outsiders: outsiders.flat(),
      journal_ends_by_host: Object.fromEntries(journalEnds),
    };
  }

  /** An FE whose machine SSH does not reach is asked from another machine: it may run all the same. */
  async #readRoles(
    { desired }: ClusterView,
    addresses: readonly string[],
  ): Promise<Record<string, FrontendRow['role']>> {
    const options = { http_port: desired.fe_ports.http_port, timeoutMs: LOST_MACHINE_LIMIT_MS };
    const roles = await Promise.all(
      addresses.map(async address => {
        const route = this.#connections.findRoute(address) ?? this.#cluster.frontends()[0];
        const role = route && (await readOwnRole({ ...route, address }, options));
        return role ? [[address, role] as const] : [];
      }),
    );
    return Object.fromEntries(roles.flat());
  }

  /** Asks from the machine of this FE, because only its network decides which nodes the FE would reach. */
  async #findOutsiders(view: ClusterView, node: FeNode): Promise<Outsider[]> {
    const endpoints = endpointsOutsideRun(view);
    if (endpoints.length === 0) return [];

    const token = await this.#readFromNode(
      view,
      node,
      clusterTokenCommand(node),
      parseClusterToken,
    );
    const question = { token: token.known ? token.value : null, timeoutMs: LOST_MACHINE_LIMIT_MS };
    return findOutsiders(this.#connections.routeThrough(node.host.address), endpoints, question);
  }

  async #readJournalEnd(view: ClusterView, node: FeNode): Promise<KnownOrUnknown<number>> {
    // Without a leader, no journal grows.
    const earlierEnd = view.world.recovery?.journal_ends_by_host?.[node.host.address];
    return earlierEnd?.known === true
      ? earlierEnd
      : this.#readFromNode(view, node, journalEndCommand(node), parseJournalEnd);
  }

  async #readMetadataGap(view: ClusterView): Promise<KnownOrUnknown<MetadataGap>> {
    const backends = backendsWithComparison(view, 'compare').filter(node => !isComputeNode(node));

    const tabletLists = await Promise.all(
      backends.map(node =>
        this.#readFromNode(view, node, storedTabletsCommand(node), parseStoredTablets),
      ),
    );
    const unreadList = tabletLists.find(list => !list.known);
    if (unreadList?.known === false) return unreadList;

    const reportingRows = view.rows?.backends.filter(
      row => hasReportedTablets(row) && !rowsToAbandon(view).includes(row),
    );
    return this.#cluster.replicas.metadataGap(view.rows?.leader ?? null, {
      reportingBackendIds: new Set(reportingRows?.map(({ id }) => id)),
      storedTabletIds: new Set(tabletLists.flatMap(list => (list.known ? list.value : []))),
    });
  }

  /** Such a command reads as much as its node does at a start, so it gets the same time. */
  async #readFromNode<T>(
    { desired }: ClusterView,
    { host, service }: ClusterNode,
    command: string,
    parse: (result: ExecResult) => KnownOrUnknown<T>,
  ): Promise<KnownOrUnknown<T>> {
    try {
      const limitMs = desired.timeouts[`${service.kind}_ready`] * 1000;
      return parse(await this.#connections.exec(host, command, limitMs));
    } catch (error) {
      if (!(error instanceof DeployError)) throw error;
      return unknownWithReason(errorMessageWithoutPeriod(error));
    }
  }
}
