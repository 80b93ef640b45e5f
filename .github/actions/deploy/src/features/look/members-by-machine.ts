import { compareAddresses } from '#compiler/contract/address.ts';
import { releaseWithoutBuild } from '#compiler/releases/release-table.ts';
import type { BackendRow, FrontendRow } from '../../planner/world/nodes/status-rows.ts';
import type { ClusterSurvey } from '../../remote/starrocks/survey-types.ts';

type Nodes = Pick<ClusterSurvey, 'frontends' | 'backends' | 'compute_nodes'>;

/** The FE, BEs and CNs that run on one machine. */
export interface MachineMembers {
  readonly address: string;
  readonly frontend: FrontendRow | null;
  readonly backends: readonly BackendRow[];
  readonly compute_nodes: readonly BackendRow[];
}

/** Groups the cluster's nodes by machine. Machines with an FE come first, and each group is sorted by address. */
export function membersByMachine({ frontends, backends, compute_nodes }: Nodes): MachineMembers[] {
  const addresses = [...frontends, ...backends, ...compute_nodes].map(({ host }) => host);
  const machines = [...new Set(addresses)].map(address => ({
    address,
    frontend: frontends.find(({ host }) => host === address) ?? null,
    backends: backends.filter(({ host }) => host === address),
    compute_nodes: compute_nodes.filter(({ host }) => host === address),
  }));

  const rank = ({ frontend }: MachineMembers): number => (frontend === null ? 1 : 0);
  return machines.sort((a, b) => rank(a) - rank(b) || compareAddresses(a.address, b.address));
}

/** Maps each StarRocks release that runs in the cluster to the addresses of the machines that run it. */
export function hostsByRelease({
  frontends,
  backends,
  compute_nodes,
}: Nodes): Map<string, string[]> {
  const hosts = new Map<string, string[]>();
  for (const { version, host } of [...frontends, ...backends, ...compute_nodes]) {
    if (version === null) continue;

    const release = releaseWithoutBuild(version);
    hosts.set(release, [...new Set([...(hosts.get(release) ?? []), host])]);
  }
  return hosts;
}
