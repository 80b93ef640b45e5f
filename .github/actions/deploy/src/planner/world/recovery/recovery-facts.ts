import { knownValue } from '#compiler/base/known-or-unknown.ts';
import { hostPort } from '#compiler/contract/address.ts';
import {
  allBackends,
  allFrontends,
  type BeNode,
  type ClusterView,
  isComputeNode,
} from '../cluster-view.ts';
import { formerAddress, formerVariable } from '../machines/moved-machines.ts';
import { isServing } from '../nodes/node-state.ts';
import { quorumByMachines } from '../nodes/quorum.ts';
import { findReachedMachine, type World } from '../world.ts';
import { backendsWithComparison, hasReportedTablets } from './backend-comparison.ts';
import { isCalledLost, recoveringFrontend } from './lost-majority.ts';
import type { LaggingPartition, MetadataGap, RecordedEndpoint } from './recovery-types.ts';

export const NO_METADATA_GAP: MetadataGap = {
  partitions: [],
  unknown_tablets: [],
  tables_without_replica: [],
  tables_with_hidden_rows: [],
  counters: [],
  unread_counters: [],
};

/**
 * Returns the addresses at which a recovery asks for an FE's role: each FE that could witness a living leader. A former FE
 * is asked only if `--lost` names it, because its machine may belong to another cluster by now.
 */
export function possibleQuorumWitnesses(view: ClusterView): string[] {
  const { voters } = quorumByMachines(view, view.request.recovery?.lost);
  const lostFormerMachines = (view.world.former_addresses ?? []).filter(address =>
    isCalledLost(view, address),
  );

  const addresses = [
    ...voters.map(({ address }) => address),
    ...view.frontends.map(({ host }) => host.address),
    ...lostFormerMachines,
  ];
  return [...new Set(addresses)];
}

/**
 * Returns every place outside this run at which the metadata or a machine's records have a node of this cluster. If such
 * a node lives, the machines of the run are copies, or have been cut off. A recovered FE would then take the BEs away from
 * the real leader: a BE obeys whichever FE has seen more elections.
 */
export function endpointsOutsideRun(view: ClusterView): RecordedEndpoint[] {
  const frontends = allFrontends(view).flatMap(node => {
    const port = Number(formerVariable(node, 'HTTP_PORT') ?? node.service.ports.http_port);
    const { node_name = '', state } = node.machine?.fe ?? {};
    // The name is `HOST_PORT` or `HOST_PORT_TIME`.
    const [, hostInName] = /^(.+?)_\d{1,5}(?:_\d+)?$/.exec(node_name) ?? [];
    const hosts = [node.host.address, formerAddress(node), hostInName, ...(state?.peers ?? [])];
    return hosts.flatMap((host): RecordedEndpoint[] =>
      host == null ? [] : [{ kind: 'fe', host, port }],
    );
  });

  const backends = allBackends(view).flatMap((node): RecordedEndpoint[] => {
    const host = formerAddress(node);
    const port = Number(formerVariable(node, 'BE_HTTP_PORT') ?? node.service.ports.be_http_port);
    return host === null ? [] : [{ kind: 'be', host, port }];
  });

  const outside = [...frontends, ...backends].filter(({ host }) => !view.machines.has(host));
  return [
    ...new Map(
      outside.map(endpoint => [hostPort(endpoint.host, endpoint.port), endpoint]),
    ).values(),
  ];
}

/** Returns the nodes that the comparison still waits for. Only its second report shows which tablets a BE has lost. */
export const backendsYetToReport = (view: ClusterView): BeNode[] =>
  backendsWithComparison(view, 'compare').filter(node =>
    isComputeNode(node)
      ? !isServing(node)
      : !hasReportedTablets(node.row) ||
        (node.host.disks_lost === true && node.state.hasUnconfirmedTablets),
  );

/** Whether the recovered FE leads without taking writes, and has the reports of all BEs. */
export function canCompareVersions(view: ClusterView): boolean {
  const survivor = recoveringFrontend(view);
  if (survivor?.machine?.fe.recovery !== 'hold' || view.rows?.leader !== survivor.host.address)
    return false;

  // A lost BE stays alive for three heartbeats, and queries fail meanwhile.
  const hasSilentMember = view.rows.backends.some(
    row => row.alive && row.is_compute_node !== true && !hasReportedTablets(row),
  );
  return !hasSilentMember && backendsYetToReport(view).length === 0;
}

/** Returns the world in which the FE has the BEs' versions of these partitions. */
export function withRaisedVersions(world: World, raised: readonly LaggingPartition[]): World {
  const gap = world.recovery?.gap;
  if (gap?.known !== true) return world;

  const ids = new Set(raised.map(({ id }) => id));
  const partitions = gap.value.partitions.filter(({ id }) => !ids.has(id));
  return {
    ...world,
    recovery: { ...world.recovery, gap: knownValue({ ...gap.value, partitions }) },
  };
}

/** Simulates the comparison of a recovery. A plan cannot foresee a gap, so it assumes none. */
export function withComparedVersions(world: World): World {
  const leader = world.cluster.known
    ? findReachedMachine(world.hosts, world.cluster.value.leader ?? '')
    : undefined;
  if (leader?.fe.recovery !== 'hold' || world.recovery?.gap !== undefined) return world;

  return { ...world, recovery: { ...world.recovery, gap: knownValue(NO_METADATA_GAP) } };
}
