import { compareAddresses } from '#compiler/contract/address.ts';
import { releaseWithoutBuild } from '#compiler/releases/release-table.ts';
import { type ClientEffects, journalState } from './client-effects.ts';
import {
  type AssessmentFacts,
  allMembers,
  type BackendMember,
  type FrontendMember,
  isKnownToRun,
  type Member,
  type NodeCondition,
} from './members.ts';
import { failureJudge, type MachineFailureImpact } from './next-failure.ts';

/** How many BEs, or how many CNs, one machine has, and how many of them run. */
export interface NodeCount {
  readonly kind: 'BE' | 'CN';
  readonly count: number;
  /** The number of nodes that are known to run, including slow ones. */
  readonly alive: number;
  /** The state of a node on this machine that did not answer; absent if all did. */
  readonly silent?: Extract<NodeCondition, 'slow' | 'unknown'>;
  /** The state of a node on this machine that answers, and does not do its work; absent if there is none. */
  readonly idle?: Extract<NodeCondition, 'unused' | 'blacklisted' | 'emptied'>;
}

export interface MachineState {
  readonly address: string;
  /** `no quorum`: the FE still calls itself the leader, but too few followers are left. `unconfirmed`: that may be so. */
  readonly fe:
    | 'leader'
    | 'follower'
    | 'observer'
    | 'no quorum'
    | 'unconfirmed'
    | Exclude<NodeCondition, 'up'>
    | null;
  /** The count of the machine's BEs or, if it has none, of its CNs. */
  readonly nodes: NodeCount | null;
  /** The count of the machine's CNs, only if it has both BEs and CNs. */
  readonly compute_nodes?: NodeCount;
  /** The StarRocks releases that the machine's nodes run. There can be several during an upgrade. */
  readonly releases: readonly string[];
  /** Only if there are several: which of them the FE, the BEs and the CNs run. */
  readonly releases_by_kind?: Readonly<Record<string, readonly string[]>>;
  /** The usage of the fullest disk among the machine's running BEs, in percent. */
  readonly disk_percent: number | null;
  readonly if_it_fails: MachineFailureImpact;
  /** Set if cluster.yaml has the machine in maintenance. */
  readonly maintenance?: true;
}

/** Returns the BEs and the CNs of a machine. */
export const nodeCountsOf = ({ nodes, compute_nodes }: MachineState): NodeCount[] =>
  [nodes, compute_nodes].flatMap(count => count ?? []);

/** Whether no node of the machine is known to run. */
export const isMachineDown = (machine: MachineState): boolean =>
  [null, 'down', 'unknown'].includes(machine.fe) &&
  nodeCountsOf(machine).every(({ alive }) => alive === 0);

export const areAllFrontendsDown = (machines: readonly MachineState[]): boolean =>
  machines.every(({ fe }) => fe === null || fe === 'down');

const releasesOf = (members: readonly Member[]): string[] => [
  ...new Set(members.flatMap(({ row }) => row?.version ?? []).map(releaseWithoutBuild)),
];

const releasesByKind = (members: readonly Member[]): Record<string, string[]> =>
  Object.fromEntries(
    [...Map.groupBy(members, ({ kind }) => kind)]
      .map(([kind, nodes]) => [kind, releasesOf(nodes)] as const)
      .filter(([, releases]) => releases.length > 0),
  );

/** Returns a state for each machine. Machines with an FE come first, and each group is sorted by address. */
export function machineStates(facts: AssessmentFacts, now: ClientEffects): MachineState[] {
  const declared = allMembers(facts).filter(({ isDeclared }) => isDeclared);
  const impactOfFailure = failureJudge(facts, now);
  const states = [...Map.groupBy(declared, ({ address }) => address)].map(
    ([address, members]): MachineState => {
      const frontend = members.find(member => member.kind === 'FE');
      const backends = members.filter(member => member.kind !== 'FE');
      const bes = countNodes('BE', backends);
      const cns = countNodes('CN', backends);
      const releases = releasesOf(members);

      return {
        address,
        fe: frontend === undefined ? null : frontendState(frontend, facts),
        nodes: bes ?? cns,
        ...(bes !== null && cns !== null && { compute_nodes: cns }),
        releases,
        ...(releases.length > 1 && { releases_by_kind: releasesByKind(members) }),
        disk_percent: fullestDiskPercent(backends),
        if_it_fails: impactOfFailure(address),
        ...(members[0].isInMaintenance && { maintenance: true }),
      };
    },
  );
  return states.sort(
    (a, b) =>
      Number(a.fe === null) - Number(b.fe === null) || compareAddresses(a.address, b.address),
  );
}

const LEADER_STATES = { works: 'leader', stopped: 'no quorum', unknown: 'unconfirmed' } as const;
const ROLE = { FOLLOWER: 'follower', OBSERVER: 'observer' } as const;

function frontendState(
  { condition, role }: FrontendMember,
  facts: AssessmentFacts,
): MachineState['fe'] {
  if (condition !== 'up') return condition;
  return role === 'LEADER' ? LEADER_STATES[journalState(facts)] : ROLE[role];
}

function countNodes(kind: NodeCount['kind'], backends: readonly BackendMember[]): NodeCount | null {
  const nodes = backends.filter(backend => backend.kind === kind);
  if (nodes.length === 0) return null;

  const conditions = nodes.map(({ condition }) => condition);
  const silent = conditions.find(condition => condition === 'slow' || condition === 'unknown');
  const idle = conditions.find(
    condition => condition === 'unused' || condition === 'blacklisted' || condition === 'emptied',
  );
  const alive = nodes.filter(isKnownToRun).length;
  return { kind, count: nodes.length, alive, ...(silent && { silent }), ...(idle && { idle }) };
}

/** Counts only running BEs: SHOW BACKENDS keeps the last disk usage of a dead one, which may be out of date. */
function fullestDiskPercent(backends: readonly BackendMember[]): number | null {
  const used = backends
    .filter(backend => backend.kind === 'BE' && isKnownToRun(backend))
    .map(({ row }) => Number.parseFloat(row?.raw_columns['MaxDiskUsedPct'] ?? ''))
    // A leader shows 0.00 % until the BE has reported its disks to it (DiskInfo.java).
    .filter(percent => percent > 0);
  return used.length === 0 ? null : Math.max(...used);
}
