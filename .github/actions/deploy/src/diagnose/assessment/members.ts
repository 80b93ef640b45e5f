/** The facts of an assessment, in one form for a cluster of cluster.yaml and for one that `look` has surveyed. */
import type { KnownOrUnknown } from '#compiler/base/known-or-unknown.ts';
import type { HealthFinding } from '../../planner/world/health/health-finding.ts';
import type { Quorum } from '../../planner/world/nodes/quorum.ts';
import type { BackendRow, FrontendRow } from '../../planner/world/nodes/status-rows.ts';
import type { TabletTotals } from '../../planner/world/replicas/replica-map.ts';
import type { WriteRules } from '../../planner/world/replicas/write-rules.ts';
import type { World } from '../../planner/world/world.ts';

export type Access = 'reads' | 'writes';

/** The condition of a node, as clients experience it. */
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
  /** Any FE plans queries, and only the leader plans writes. Each goes by its own blacklist. */
  readonly blacklistedFor: Readonly<Record<Access, 'no' | 'maybe' | 'yes'>>;
  /** The disks that are beyond a limit of the BE or of the leader. They get no new tablets. */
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
  readonly write_rules: WriteRules;
  readonly tabletTotals: KnownOrUnknown<TabletTotals>;
  /** The tables in which the health checks have found a tablet without a readable replica. */
  readonly unreadableTables: readonly string[];
  readonly hasUnreadBlacklist: boolean;
  readonly health: readonly Pick<HealthFinding, 'check' | 'level'>[];
  /** Whether the proxies through which clients connect work. */
  readonly proxies: 'up' | 'some down' | 'all down';
}

export const allMembers = ({ frontends, backends }: AssessmentFacts): Member[] => [
  ...frontends,
  ...backends,
];

/** Whether the node's process is known to run. */
export const isKnownToRun = ({ condition }: Pick<Member, 'condition'>): boolean =>
  condition !== 'down' && condition !== 'unknown';

/** Whether the FEs can use the BE or CN for this access; by default for writes, which stop first. */
export function usabilityOf(
  { condition, row, blacklistedFor }: BackendMember,
  access: Access = 'writes',
): 'usable' | 'doubtful' | 'out' {
  if (condition === 'down' || row?.alive !== true || blacklistedFor[access] === 'yes') return 'out';
  const works = condition === 'up' || condition === 'blacklisted';
  return works && blacklistedFor[access] === 'no' ? 'usable' : 'doubtful';
}

/** Whether the leader shows a node alive that may not work. It does so for about 20 s after the node's death. */
export const isTrustedInVain = ({ condition, row }: BackendMember): boolean =>
  condition !== 'up' && condition !== 'blacklisted' && row?.alive === true;

/** Whether FEs still send work to such a node, so that some queries and loads hang or fail. */
export const isUsedInVain = (backend: BackendMember, access: Access): boolean =>
  isTrustedInVain(backend) && backend.blacklistedFor[access] !== 'yes';

/** The entry for one BE in the blacklist of an FE that may serve clients. */
export interface BlacklistReading {
  readonly isLeader: boolean;
  /** `maybe`: the list could not be read, and a run or another FE points at the BE. */
  readonly listsBackend: 'no' | 'maybe' | 'yes';
}

/** Returns the BE as it is with these blacklists. */
export function withBlacklistReadings(
  backend: BackendMember,
  readings: readonly BlacklistReading[],
): BackendMember {
  if (readings.every(({ listsBackend }) => listsBackend === 'no')) return backend;

  const reads = readings.every(({ listsBackend }) => listsBackend === 'yes') ? 'yes' : 'maybe';
  const writes = readings.find(({ isLeader }) => isLeader)?.listsBackend ?? 'maybe';
  const isListed = readings.some(({ listsBackend }) => listsBackend === 'yes');
  const condition = backend.condition === 'up' && isListed ? 'blacklisted' : backend.condition;
  return { ...backend, condition, blacklistedFor: { reads, writes } };
}

/** Returns the BEs that are registered and hold any tablet. */
export const tabletHolders = ({ backends }: AssessmentFacts): BackendMember[] =>
  backends.filter(({ kind, row }) => kind === 'BE' && (row?.tablet_num ?? 0) > 0);

/** Replicas are counted by machines, because a tablet has at most one on each, even on one with several BEs. */
export const countMachines = (members: readonly Member[]): number =>
  new Set(members.map(({ address }) => address)).size;

export const NOT_BLACKLISTED: BackendMember['blacklistedFor'] = { reads: 'no', writes: 'no' };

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
  blacklistedFor: NOT_BLACKLISTED,
  fullDisks: 'none',
});
