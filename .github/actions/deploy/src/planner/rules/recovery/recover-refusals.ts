import { joinWithAnd, plural } from '#compiler/base/message-text.ts';
import {
  type Advice,
  anyOf,
  byHand,
  DEPLOY,
  RUN_AGAIN,
  revertKey,
  waiting,
  way,
  worded,
} from '#compiler/base/way-out.ts';
import { compareReleases } from '#compiler/releases/release-table.ts';
import { directVersionChangeObstacle } from '#compiler/releases/upgrade-path.ts';
import { declaredReleaseOf, runsAsCanary } from '../../world/canary/canary.ts';
import {
  allBackends,
  allFrontends,
  type ClusterNode,
  type ClusterView,
  type FeNode,
  isComputeNode,
  observedReleases,
} from '../../world/cluster-view.ts';
import { revertOfPendingMove } from '../../world/disks/data-moves.ts';
import { whyNodeCouldNotStart } from '../../world/health/frontend-failures.ts';
import { formerAddress, formerVariable, movedNodes } from '../../world/machines/moved-machines.ts';
import {
  adviceToFindMetadata,
  adviceToRestoreCluster,
  dockerStop,
} from '../../world/nodes/node-advice.ts';
import { isCrashLooping, mayHaveProcess } from '../../world/nodes/node-state.ts';
import { oldPort } from '../../world/nodes/old-port.ts';
import { type Quorum, quorumByMachines } from '../../world/nodes/quorum.ts';
import { backendsWithComparison, comparisonOf } from '../../world/recovery/backend-comparison.ts';
import {
  goneVoters,
  isCalledLost,
  isElectionStuck,
  lostMajorityProblem,
  machinesToCallLost,
  RECOVERY_COST,
  recoverCommand,
  recoveringFrontend,
} from '../../world/recovery/lost-majority.ts';
import type { Outsider } from '../../world/recovery/recovery-types.ts';
import { survivorsOf, votesByMetadata } from '../../world/recovery/surviving-metadata.ts';
import { placeOfNode, planProblem, type Refusal, rejoinCommand } from '../../world/refusal.ts';
import { setRelease } from '../../world/releases/metadata-writer.ts';
import { isNewerThanDeclared } from '../releases/release-turns.ts';

/** Returns the addresses that the person has given with `--lost`. */
const addressesCalledLost = ({ request }: ClusterView): string[] => [
  ...(request.recovery?.lost ?? []),
];

const cannotRecover = (host: string | null, reason: string, advice: Advice): Refusal[] => [
  planProblem('E_RECOVER', host, `The cluster is not recovered: ${reason}.`, advice),
];

/** Keeps other verbs from a recovery that has not ended: they would start old FEs, or switch the writes on. */
export function unfinishedRecoveryProblems(view: ClusterView): Refusal[] {
  const survivor = recoveringFrontend(view);
  if (survivor === undefined) return [];

  const rival = findOtherQuorum(view, survivor);
  if (rival !== undefined)
    return view.request.intent === 'rejoin' ? [] : rivalProblems(survivor, rival);

  const message = `The recovery from the FE on ${survivor.host.address} has not ended, so the cluster takes no writes.`;
  return [
    planProblem(
      'E_RECOVERING',
      survivor.host.address,
      message,
      adviceToEndRecovery(view, survivor),
    ),
  ];
}

function adviceToEndRecovery(view: ClusterView, survivor: FeNode): Advice {
  const unseen = unseenMachines(view);
  const crashing = [survivor, ...backendsWithComparison(view, 'compare')].find(isCrashLooping);
  if (crashing === undefined) return way`Run ${recoverCommand(unseen)}.`;

  const { host } = placeOfNode(crashing);
  const revertCommit = worded({ edit: 'revert-commit', host }, 'revert it');
  const removeContainer = byHand(
    'remove-container',
    `\`docker rm -f ${crashing.service.name}\``,
    placeOfNode(crashing),
  );

  const givenUp = new Set([host]);
  const isSurvivorCrashing = crashing === survivor;
  const lostAddresses = isSurvivorCrashing
    ? machinesToCallLost(view, goneVoters(view, givenUp))
    : unseen;
  const hasLastMetadata = isSurvivorCrashing && survivorsOf(view, givenUp).length === 0;

  return anyOf(
    `${crashing.key} crashes.`,
    way`If a new release or setting is the cause, ${revertCommit}, run ${removeContainer} there, and then ${recoverCommand(unseen)}.`,
    hasLastMetadata
      ? anyOf(adviceToFindMetadata(view), adviceToRestoreCluster(view))
      : way`If its data is damaged, run ${recoverCommand([...new Set([...lostAddresses, host])])}. ${RECOVERY_COST}`,
  );
}

/** An FE that leads or has a leader, and so has a quorum. `evidence` is one clause. */
interface QuorumWitness {
  readonly host: string;
  readonly evidence: string;
}

function findOtherQuorum(
  { rows, world }: ClusterView,
  survivor: FeNode | undefined,
): QuorumWitness | undefined {
  const rolesByHost: Record<string, string> = { ...world.recovery?.roles_by_host };
  if (rows !== null) rolesByHost[rows.leader ?? rows.answering_fe] = 'LEADER';

  const witnesses = Object.keys(rolesByHost).filter(address => address !== survivor?.host.address);
  const host = witnesses.find(address => rolesByHost[address] === 'LEADER') ?? witnesses[0];
  if (host === undefined) return undefined;

  return {
    host,
    evidence: `the FE on ${host} ${rolesByHost[host] === 'LEADER' ? 'leads' : 'has a leader'}`,
  };
}

const rivalProblems = (survivor: FeNode, rival: QuorumWitness): Refusal[] =>
  cannotRecover(
    rival.host,
    `a recovery has begun on ${survivor.host.address}, but ${rival.evidence}`,
    way`To give the recovery up, run ${dockerStop(survivor)} on ${survivor.host.address}, and ${rejoinCommand(survivor, 'abandoned')}.`,
  );

/** Refuses to start an FE while a node of this cluster may live outside the run. */
function outsiderProblems(view: ClusterView): Refusal[] {
  const outsiders = view.world.recovery?.outsiders ?? [];
  const living = outsiders.filter(({ state }) => state === 'alive');
  const reported = living.length > 0 ? living : outsiders;

  const [first] = reported;
  if (first === undefined) return [];

  const { host, asked_from } = first;
  const addresses = joinWithAnd([...new Set(reported.map(outsider => outsider.host))]);
  if (living.length === 0) {
    return cannotRecover(
      asked_from,
      `its nodes may still run on ${addresses}, and the SSH server of ${asked_from} forwards no port there`,
      way`${byHand('other', 'take `PermitOpen` out of its sshd_config', { host: asked_from })}, and ${RUN_AGAIN}.`,
    );
  }

  return cannotRecover(
    host,
    `its nodes still run on ${addresses}, outside this run, and a recovered FE would take the BEs away from their leader`,
    anyOf(
      adviceForSecondAddresses(view, living),
      way`If the machines of cluster.yaml are copies, ${byHand('other', 'cut them off from the real cluster', { host: asked_from })}, and ${RUN_AGAIN}: see "Rehearse on a copy" in the manual’s page "Replace machines and move FEs".`,
      way`If those nodes are left over, ${byHand('other', 'switch their machines off', { host })}, and ${RUN_AGAIN}.`,
    ),
  );
}

/**
 * A machine may keep its old address beside the new one, and its own BE then answers there. A stop of that BE tells this
 * from a copy, whose original goes on answering. Returns null if no running BE had one of these addresses.
 */
function adviceForSecondAddresses(view: ClusterView, living: readonly Outsider[]): Advice | null {
  const isFormerAddressAlive = (node: ClusterNode) =>
    living.some(({ kind, host }) => kind === 'be' && host === formerAddress(node));
  const suspects = allBackends(view).filter(
    node => mayHaveProcess(node) && isFormerAddressAlive(node),
  );
  if (suspects.length === 0) return null;

  const stops = suspects.map(dockerStop);
  const stopAll = {
    text: joinWithAnd([...new Set(stops.map(({ text }) => text))]),
    remedies: stops.flatMap(({ remedies }) => remedies),
  };
  return way`If a machine has kept its old address beside the new one, run ${stopAll} on it, and ${RUN_AGAIN}: the recovery starts the BE again.`;
}

/** Returns the machines with nodes that this run cannot see. Only the recovered FE knows those of former BEs. */
function unseenMachines(view: ClusterView): string[] {
  const reachedBackends = allBackends(view).filter(node => node.machine !== null);
  const seenRows = new Set([...reachedBackends, ...movedNodes(view)].map(({ row }) => row));

  const unseenRows =
    view.rows?.backends.filter(row => row.is_compute_node !== true && !seenRows.has(row)) ?? [];
  const unseenAddresses = unseenRows.map(row => row.host);
  return machinesToCallLost(view, unseenAddresses);
}

/** Refuses to go on until `--lost` names each of these machines. */
function unnamedMachineProblems(view: ClusterView, addresses: readonly string[]): Refusal[] {
  const unnamed = addresses.filter(address => !isCalledLost(view, address));
  if (unnamed.length === 0) return [];

  return cannotRecover(
    null,
    `${unnamed.join(', ')} may have newer metadata or data, and --lost does not name ${unnamed.length === 1 ? 'it' : 'them'}`,
    way`Bring back what you can. If they are gone for good, run ${recoverCommand([...addressesCalledLost(view), ...unnamed])}. ${RECOVERY_COST}`,
  );
}

/** Returns why a recovery that has begun on this FE cannot go on. */
export function whyRecoveryCannotGoOn(view: ClusterView, survivor: FeNode): Refusal[] {
  const rival = findOtherQuorum(view, survivor);
  if (rival !== undefined) return rivalProblems(survivor, rival);

  // Once the FE has taken writes, the comparison is over.
  const isComparisonOver = survivor.machine?.fe.recovery === 'done';
  return [
    ...outsiderProblems(view),
    ...unnamedMachineProblems(view, unseenMachines(view)),
    ...(isComparisonOver ? [] : uncomparableBackendProblems(view)),
    ...whySurvivorCannotStart(view, survivor),
  ];
}

function uncomparableBackendProblems(view: ClusterView): Refusal[] {
  return allBackends(view).flatMap(node => {
    const comparison = comparisonOf(view, node);
    if (comparison.kind !== 'refuse') return [];

    const message = `${node.key} may have newer rows than the metadata, and cannot be compared: ${comparison.why}.`;
    return planProblem('E_UNCOMPARED', node.host.address, message, comparison.advice);
  });
}

/** Refuses a mistyped address, which would count as a lost follower, and would return in every advised command. */
function unknownAddressProblems(view: ClusterView): Refusal[] {
  const knownAddresses = new Set([
    ...[...view.desired.hosts, ...view.world.leaving_hosts].map(({ address }) => address),
    ...(view.world.former_addresses ?? []),
    ...allFrontends(view).flatMap(node => [
      formerAddress(node),
      ...(node.machine?.fe.state.peers ?? []),
    ]),
  ]);

  const mistyped = addressesCalledLost(view).filter(address => !knownAddresses.has(address));
  if (mistyped.length === 0) return [];

  const valid = addressesCalledLost(view).filter(address => knownAddresses.has(address));
  return cannotRecover(
    null,
    `--lost names ${mistyped.join(', ')}, which neither cluster.yaml, nor its history in git, nor any FE's machine knows`,
    way`Correct that, or run ${recoverCommand(valid)}: it names the machines that --lost lacks.`,
  );
}

const IF_FROM_SNAPSHOT =
  'If every FE has older metadata than it once had, follow "The FEs are back from a snapshot" in the manual’s page "Disaster recovery" instead.';

/** Returns why no recovery may begin, whichever survivor it took. */
export function whyRecoveryCannotBegin(view: ClusterView): Refusal[] {
  const witness = findOtherQuorum(view, undefined);
  if (witness !== undefined) {
    const advice = anyOf(
      way`If it has a quorum, ${DEPLOY}.`,
      way`If not, ${waiting('wait a minute')} until it has noticed that, and ${RUN_AGAIN}.`,
      IF_FROM_SNAPSHOT,
    );
    return cannotRecover(witness.host, witness.evidence, advice);
  }

  const outsiders = outsiderProblems(view);
  if (outsiders.length > 0) return outsiders;

  const mistyped = unknownAddressProblems(view);
  if (mistyped.length > 0) return mistyped;

  const lost = view.request.recovery?.lost;
  const quorum = quorumByMachines(view, lost);
  const survivors = survivorsOf(view, lost);
  if (canElectWithoutRecovery(view, quorum, survivors) && !isLoneFollowerOutdated(view, quorum)) {
    const reason = `${quorum.votersWith('possible').length} of ${plural(quorum.voters.length, 'follower')} have their metadata, and can elect a leader`;
    return cannotRecover(null, reason, adviceForIntactQuorum(view, quorum));
  }
  if (survivors.length === 0) return [lostMajorityProblem(view, lost)];

  if (view.request.recovery?.acceptsLoss === true) {
    const advice = way`Run ${recoverCommand(addressesCalledLost(view))}.`;
    return cannotRecover(null, 'no run has shown a loss to accept', advice);
  }

  return [
    ...unnamedMachineProblems(view, machinesToCallLost(view, goneVoters(view, lost))),
    ...survivors.flatMap(survivor => unreadJournalProblems(view, survivor)),
    ...uncomparableBackendProblems(view),
  ];
}

function unreadJournalProblems(view: ClusterView, { host: { address } }: FeNode): Refusal[] {
  const journalEnd = view.world.recovery?.journal_ends_by_host?.[address];
  if (journalEnd?.known !== false || isCalledLost(view, address)) return [];

  const reason = `the journal on ${address} may be the newest, and cannot be read (${journalEnd.reason})`;
  const advice = way`If it is damaged, run ${recoverCommand([...addressesCalledLost(view), address])}. ${RECOVERY_COST}`;
  return cannotRecover(address, reason, advice);
}

/** Whether a majority of the followers has its metadata, and nothing shows that their election is stuck. */
const canElectWithoutRecovery = (
  view: ClusterView,
  quorum: Quorum,
  survivors: readonly FeNode[],
): boolean =>
  quorum.holdsWith('possible') &&
  !hasElectionFailed(view, quorum) &&
  !isLoneFollowerStuck(view, quorum, survivors);

/**
 * Whether a person has stopped the only follower, and calls its newest metadata lost. Only a running FE shows
 * that it has come back from a snapshot.
 */
const isLoneFollowerOutdated = (view: ClusterView, { voters }: Quorum): boolean =>
  voters.length === 1 &&
  voters.every(
    ({ address, node }) => isCalledLost(view, address) && node !== null && !mayHaveProcess(node),
  );

function adviceForIntactQuorum(view: ClusterView, { voters }: Quorum): Advice {
  if (voters.length > 1) return anyOf(way`${DEPLOY}: that starts them.`, IF_FROM_SNAPSHOT);

  const voterAddresses = voters.map(({ address }) => address);
  const recover = recoverCommand(machinesToCallLost(view, voterAddresses));
  return anyOf(
    way`If its metadata is current, ${DEPLOY}: that starts it.`,
    way`If it has come back from a snapshot, the BEs may have newer writes: ${byHand('other', 'keep the FE stopped')}, and run ${recover}. That gives up the changes to tables and users since the snapshot.`,
  );
}

/**
 * Whether the known voters run and elect nobody, and a person calls another machine lost. The machines' lists of voters
 * are then wrong: they lack a follower that was joining, or still have one that somebody has dropped. A start cannot
 * help. FEs that this run has stopped no longer show that they were stuck.
 */
function hasElectionFailed(view: ClusterView, quorum: Quorum): boolean {
  const voterAddresses = quorum.votersWith('possible').map(({ address }) => address);
  const isOtherMachineLost = addressesCalledLost(view).some(
    address => !voterAddresses.includes(address),
  );
  if (!isOtherMachineLost) return false;

  return (
    view.progress.has_stopped_node === true || isElectionStuck(view, view.request.recovery?.lost)
  );
}

/**
 * Whether the only follower runs and does not lead. Its journal counts an old FE that has returned as a voter, although
 * it refuses that FE (seen on real FEs), and no list on the machine shows that.
 */
const isLoneFollowerStuck = (
  view: ClusterView,
  { voters }: Quorum,
  survivors: readonly FeNode[],
): boolean =>
  voters.length === 1 &&
  addressesCalledLost(view).length > 0 &&
  survivors.some(node => votesByMetadata(node) && node.state.keepsExiting);

/** Whether the node's container cannot serve: it is gone, has the old address, or was adopted and lacks our start script. */
export function needsContainerForRecovery(node: ClusterNode): boolean {
  if (node.container === null || formerAddress(node) !== null) return true;
  if (node.service.kind !== 'fe') return false;

  const mounts = node.container.mount_sources_by_target;
  return node.service.folders.some(
    ({ use, container }) => use === 'state-copy' && mounts[container] === undefined,
  );
}

/** Whether a BE with this release works under this FE, as it does in an upgrade. */
function mayBackendBeNewer(version: string, frontend: FeNode): boolean {
  const frontendRelease = observedReleases(frontend).tagged;
  return (
    frontendRelease !== null &&
    compareReleases(frontendRelease, version) < 0 &&
    directVersionChangeObstacle('be', frontendRelease, version) === null
  );
}

/** Returns the first reason why the recovery could not start this FE; [] if there is none. */
export function whySurvivorCannotStart(view: ClusterView, survivor: FeNode): Refusal[] {
  const { address } = survivor.host;
  const refuse = (reason: string, advice: Advice) =>
    cannotRecover(address, `the FE on ${address} ${reason}`, advice);

  if (!view.frontends.includes(survivor)) {
    const putBack = worded({ edit: 'revert', host: address }, 'put it back');
    return refuse(
      'has the newest metadata, and is not in cluster.yaml',
      way`${putBack}, and ${RUN_AGAIN}.`,
    );
  }

  const revertMove = revertOfPendingMove(survivor);
  if (revertMove !== null) {
    return refuse(
      'has another metadata folder than cluster.yaml names',
      way`${revertMove}, and ${RUN_AGAIN}.`,
    );
  }

  const declaredPort = survivor.service.ports.query_port;
  const actualPort = Number(formerVariable(survivor, 'FE_QUERY_PORT') ?? declaredPort);
  if (actualPort !== declaredPort && !needsContainerForRecovery(survivor)) {
    const message = `The FE of ${address} starts with query_port ${actualPort}, and cluster.yaml says ${declaredPort}.`;
    const advice = way`${oldPort('query_port', actualPort)}, and ${RUN_AGAIN}.`;
    return [planProblem('E_FE_PORT_MOVED', address, message, advice)];
  }

  const { container } = survivor;
  const hasOtherImage = container !== null && container.image !== survivor.service.image;
  if (
    hasOtherImage &&
    nodesThatMustKeepTheirImage(view, survivor).some(needsContainerForRecovery)
  ) {
    return refuse(
      'or a BE needs a new container, which would have another image',
      way`${revertKey('starrocks.version', `declare ${container.image} again`)}, and ${RUN_AGAIN}.`,
    );
  }

  const releaseToDeclare = container === null ? releaseToDeclareFirst(view, survivor) : null;
  if (releaseToDeclare !== null) {
    return refuse(
      `needs a new container, and no node runs ${view.desired.version} yet`,
      way`${setRelease(releaseToDeclare)}, and ${RUN_AGAIN}.`,
    );
  }

  const obstacle = whyNodeCouldNotStart(view, survivor);
  return obstacle === null
    ? []
    : [planProblem('E_RECOVER', address, obstacle.message, obstacle.check.advice)];
}

/** Returns the survivor and the BEs with data, except BEs without a container that may start with the declared release. */
function nodesThatMustKeepTheirImage(view: ClusterView, survivor: FeNode): ClusterNode[] {
  const backendsWithData = view.backends.filter(
    node => !isComputeNode(node) && node.state.data === 'current',
  );
  const backends = backendsWithData.filter(
    node => node.container !== null || !mayBackendBeNewer(declaredReleaseOf(view, node), survivor),
  );
  return [survivor, ...backends];
}

/** Returns a release that the nodes run, if the survivor must not be the first with the declared one; otherwise null. */
function releaseToDeclareFirst(view: ClusterView, survivor: FeNode): string | null {
  const releases = [...view.frontends, ...view.backends]
    .filter(node => !runsAsCanary(view, node))
    .flatMap(node => observedReleases(node).tagged ?? []);
  const [firstRelease] = releases;
  if (firstRelease === undefined || releases.includes(view.desired.version)) return null;

  // The FE may crash with the release that the BEs have already. A begun recovery has copied its metadata.
  const isRollback =
    survivor === recoveringFrontend(view) &&
    releases.every(release => isNewerThanDeclared(view, release));
  return isRollback ? null : firstRelease;
}

export const uncomparedProblems = (view: ClusterView, reason: string): Refusal[] =>
  cannotRecover(
    null,
    `the versions of the FE and the BEs could not be compared (${reason}), so it takes no writes yet`,
    way`Run ${recoverCommand(addressesCalledLost(view))} again.`,
  );
