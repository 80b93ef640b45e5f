/** The facts of an assessment, in one form for a cluster of cluster.yaml and for one that `look` has surveyed. */
import type { KnownOrUnknown } from '#compiler/contract/known-or-unknown.ts';
import type { HealthFinding } from '../../planner/world/health/cluster-health.ts';
import type { Quorum } from '../../planner/world/nodes/quorum.ts';
import type { BackendRow, FrontendRow } from '../../planner/world/nodes/status-rows.ts';
import type { TabletTotals } from '../../planner/world/replicas/replica-map.ts';
import type { World } from '../../planner/world/world.ts';

/** What a node is to clients. */
export type NodeCondition =
  | 'up'
  /** The FE votes and serves its open sessions, but has no free connection. */
  | 'full'
  /** The FE answers with an error. */
  | 'failing'
  /** The node answers, but the leader does not confirm that it works. */
  | 'unused'
  /** The BE works, and at least one FE sends it nothing. */
  | 'blacklisted'
  /** The BE runs, and a folder of its data is empty. */
  | 'emptied'
  /** The node did not answer in time, and the leader shows it alive. */
  | 'slow'
  /** The node gives no answer, and neither its machine nor the leader shows that it is down. */
  | 'unknown'
  | 'down';

interface MemberBase {
  readonly address: string;
  readonly condition: NodeCondition;
  /** False for a member that only the leader lists. It votes or holds replicas, but has no line in any table. */
  readonly isDeclared: boolean;
  readonly isInMaintenance: boolean;
}

export interface FrontendMember extends MemberBase {
  readonly kind: 'FE';
  readonly role: FrontendRow['role'];
  readonly row: FrontendRow | null;
}

export interface BackendMember extends MemberBase {
  readonly kind: 'BE' | 'CN';
  readonly row: BackendRow | null;
  readonly blacklistedBy: 'no FE' | 'some FEs' | 'every FE';
  /** StarRocks refuses a load into a tablet with a replica on a full disk. */
  readonly fullDisks: 'none' | 'some' | 'all';
}

export type Member = FrontendMember | BackendMember;

export interface AssessmentFacts extends Pick<World, 'replicas' | 'table_replication'> {
  /** `unseen`: no FE has shown a leader, which does not prove that there is none. */
  readonly leader: 'shown' | 'none' | 'unseen';
  readonly frontends: readonly FrontendMember[];
  readonly backends: readonly BackendMember[];
  readonly quorum: Quorum;
  readonly isOnObjectStorage: boolean;
  /** `default_replication_num` */
  readonly defaultReplicas: number;
  readonly tabletTotals: KnownOrUnknown<TabletTotals>;
  /** The tables in which the health checks have found a tablet without a readable replica. */
  readonly unreadableTables: readonly string[];
  readonly hasUnreadBlacklist: boolean;
  readonly health: readonly Pick<HealthFinding, 'check' | 'level'>[];
  /** Whether the proxies through which clients connect work. */
  readonly proxies: 'up' | 'some down' | 'all down';
}

export const allMembers = ({ frontends, backends }: AssessmentFacts): Member[] => [...frontends, ...backends];

/** Whether the node's process is known to run. */
export const isKnownToRun = ({ condition }: Pick<Member, 'condition'>): boolean =>
  condition !== 'down' && condition !== 'unknown';

/** Whether the FEs can use the BE or CN for queries and writes. */
export function usabilityOf({ condition, row, blacklistedBy }: BackendMember): 'usable' | 'doubtful' | 'out' {
  if (condition === 'down' || row?.alive !== true || blacklistedBy === 'every FE') return 'out';
  return condition === 'up' ? 'usable' : 'doubtful';
}

/** Returns the BEs that are registered and hold any tablet. */
export const tabletHolders = ({ backends }: AssessmentFacts): BackendMember[] =>
  backends.filter(({ kind, row }) => kind === 'BE' && (row?.tablet_num ?? 0) > 0);

/** Replicas are counted by machines, because a tablet has at most one on each, even on one with several BEs. */
export const countMachines = (members: readonly Member[]): number =>
  new Set(members.map(({ address }) => address)).size;

const byLeaderAlone = ({ host, alive }: FrontendRow | BackendRow): MemberBase => ({
  address: host,
  condition: alive ? 'up' : 'down',
  isDeclared: true,
  isInMaintenance: false,
});

/** For an FE of which the leader's row is the only witness. */
export const memberOfFrontendRow = (row: FrontendRow): FrontendMember => ({
  ...byLeaderAlone(row),
  kind: 'FE',
  role: row.role,
  row,
});

/** For a BE or CN of which the leader's row is the only witness. */
export const memberOfBackendRow = (row: BackendRow): BackendMember => ({
  ...byLeaderAlone(row),
  kind: row.is_compute_node === true ? 'CN' : 'BE',
  row,
  blacklistedBy: 'no FE',
  fullDisks: 'none',
});
