import { allFrontends, type ClusterView, type FeNode } from '../cluster-view.ts';
import { hasMetadataOfDroppedFe } from '../disks/node-data.ts';
import { movedBackends } from '../machines/moved-machines.ts';
import { whyDataIsNeeded } from '../replicas/other-replicas.ts';
import { whyFoundingIsForbidden } from './founding.ts';
import {
  whyFrontendCannotBeDropped,
  whyIntactFollowersAreNoMajority,
  whyMajorityByRolesNeedsFrontend,
  whyMajorityNeedsFrontend,
  whyMetadataCannotBeGivenUp,
  whyOneOfTwoCannotBeDropped,
  whyOtherNodesAreUnhealthy,
} from './frontend-majority.ts';
import type { GateNode, GateNodes } from './gate-subjects.ts';
import {
  whyBackendIsNotDrained,
  whyDeadBackendIsNotReplaced,
  whyLostDisksCannotBeGivenUp,
  whyTabletsCannotMoveAway,
} from './giving-up-replicas.ts';
import {
  whyOtherBackendsCannotStandIn,
  whyQueriesNeedComputeNodes,
  whyReplicasNeedBackends,
} from './stopping-backends.ts';

/** Returns null if the gate holds, and otherwise the reason why it does not, as one clause. */
type Check<Fields> = (view: ClusterView, gate: Fields) => string | null;

/** Returns its argument. It only lets the type checker infer the fields of each kind of gate. */
const gate = <Fields>(check: Check<Fields>) => check;

/** The safety checks ("gates") that a step can require. They must pass in the live cluster right before the step. */
const gates = {
  /** No cluster exists: every machine answered, and none has a trace of an FE or a BE. */
  'nothing-founded': gate<{ readonly founderAddress: string }>(whyFoundingIsForbidden),
  /** Without this FE, the followers that are up, and that no health check rules out, are still a majority. */
  'quorum-without': gate(whyMajorityNeedsFrontend),
  /** Like `quorum-without`, while no FE has a free connection: by the roles that the FEs name over HTTP. */
  'quorum-by-roles': gate<GateNode>(whyMajorityByRolesNeedsFrontend),
  /** The cluster has exactly two followers, both are up, and no health check rules out the one that stays. */
  'both-vote': gate<GateNode>(whyOneOfTwoCannotBeDropped),
  /** No more BEs would be down than cluster.yaml allows, and each tablet is known to keep enough replicas up. */
  'replicas-without': gate<GateNodes>(whyReplicasNeedBackends),
  /**
   * The other BEs can replace these BEs, which have lost data. Unlike `replicas-without`, this check ignores unhealthy
   * tablets, because the lost data causes them.
   */
  'others-stand-in': gate<GateNodes>(whyOtherBackendsCannotStandIn),
  /** Enough other compute nodes are up for the queries. */
  'compute-without': gate<GateNodes>(whyQueriesNeedComputeNodes),
  'leader-elsewhere': gate<{ readonly address: string }>((view, { address }) =>
    view.rows?.leader === address ? `${address} is the leader now` : null,
  ),
  /** All other nodes are healthy, or those of the kind `only`. A step whose outage cluster.yaml allows needs no more. */
  'others-healthy': gate(whyOtherNodesAreUnhealthy),
  /** The FE is stopped and is not the leader, and the other followers that are up are a majority of all. */
  'frontend-gone': gate<GateNode>(whyFrontendCannotBeDropped),
  /** The leader has no row for the node, or one under another name: the cluster does not need its metadata. */
  'not-a-member': gate<GateNode>((view, { node: key }) => {
    const isRegistered = (node: FeNode): boolean =>
      node.key === key && node.row !== null && !hasMetadataOfDroppedFe(node.machine?.fe, node.row);
    const mayBeMember = view.rows === null || allFrontends(view).some(isRegistered);
    return mayBeMember ? `${key} is registered, or no leader answers` : null;
  }),
  /** This BE has moved: it is dead at its registered address, and its data is on the machine with the new address. */
  'came-here': gate<GateNode>((view, { node: key }) =>
    movedBackends(view).some(({ node }) => node.key === key)
      ? null
      : `${key} is alive at its old address, or has no data`,
  ),
  /** Enough other BEs are up for every replica, and their disks have room for the data. */
  'backends-without': gate<GateNodes>(whyTabletsCannotMoveAway),
  /** The BE takes no new tablets and holds none. */
  drained: gate<GateNode>(whyBackendIsNotDrained),
  /** The BE is dead and holds no tablet, all tablets are healthy, and enough other BEs are up for every replica. */
  'replaced-elsewhere': gate<GateNode>(whyDeadBackendIsNotReplaced),
  /**
   * The BE may give up its lost disks: each of its tablets has enough healthy replicas on other BEs, and those are up.
   * With `disks_lost: true` in cluster.yaml, it suffices that the other BEs that this run can start are up.
   */
  'disks-spared': gate<GateNode>(whyLostDisksCannotBeGivenUp),
  /** Each tablet of the BE has a complete, healthy replica on another BE that works. */
  'replicas-elsewhere': gate<GateNode>(whyDataIsNeeded),
  /** The other followers that have their metadata and are up are a majority of all. */
  'intact-majority': gate<GateNode>(whyIntactFollowersAreNoMajority),
  /** Like `intact-majority`, for an FE that gives up its metadata: those followers also pass the health checks. */
  'fit-majority': gate<GateNode>(whyMetadataCannotBeGivenUp),
};

type Gates = typeof gates;

export type SafetyGate = {
  [Kind in keyof Gates]: { readonly kind: Kind } & (Gates[Kind] extends Check<infer Fields>
    ? Fields
    : never);
}[keyof Gates];

/** Returns null if the gate holds, and otherwise the reason why it does not, as one clause. */
export const whyGateFails = (safetyGate: SafetyGate, view: ClusterView): string | null =>
  (gates[safetyGate.kind] as Check<SafetyGate>)(view, safetyGate);

/** Returns null if all gates hold, and otherwise the reason of the first one that does not. */
export const whyAnyGateFails = (
  safetyGates: readonly SafetyGate[],
  view: ClusterView,
): string | null =>
  safetyGates.map(safetyGate => whyGateFails(safetyGate, view)).find(reason => reason !== null) ??
  null;
