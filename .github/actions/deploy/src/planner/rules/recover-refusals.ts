import { joinWithAnd, plural } from '#compiler/diagnostics/message-text.ts';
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
} from '#compiler/health/way-out.ts';
import { compareReleases } from '#compiler/releases/release-table.ts';
import { directVersionChangeObstacle } from '#compiler/releases/upgrade-path.ts';
import { backendsWithComparison, comparisonOf } from '../world/backend-comparison.ts';
import {
  allBackends,
  allFrontends,
  type ClusterNode,
  type ClusterView,
  type FeNode,
  isComputeNode,
  observedReleases,
} from '../world/cluster-view.ts';
import { revertOfPendingMove } from '../world/data-moves.ts';
import { whyNodeCouldNotStart } from '../world/health/cluster-health.ts';
import {
  goneVoters,
  isCalledLost,
  isElectionStuck,
  lostMajorityProblem,
  machinesToCallLost,
  recoverCommand,
  recoveringFrontend,
} from '../world/lost-majority.ts';
import { formerAddress, formerVariable, movedNodes } from '../world/moved-machines.ts';
import { adviceToFindMetadata, adviceToRestoreCluster, dockerStop } from '../world/node-advice.ts';
import { isCrashLooping, mayHaveProcess } from '../world/node-state.ts';
import { oldPort } from '../world/old-port.ts';
import { type Quorum, quorumByMachines } from '../world/quorum.ts';
import type { Outsider } from '../world/recovery-types.ts';
import { placeOfNode, planProblem, type Refusal, rejoinCommand } from '../world/refusal.ts';
import { survivorsOf, votesByMetadata } from '../world/surviving-metadata.ts';
import { setRelease } from './release-refusals.ts';
import { isNewerThanDeclared } from './release-turns.ts';

const calledLost = ({ request }: ClusterView): string[] => [...(request.recovery?.lost ?? [])];

const cannotRecover = (host: string | null, why: string, advice: Advice): Refusal[] => [
  planProblem('E_RECOVER', host, `The cluster is not recovered: ${why}.`, advice),
];

/** Keeps other verbs from a recovery that has not ended: they would start old FEs, or switch the writes on. */
export function unfinishedRecoveryProblems(v: ClusterView): Refusal[] {
  const survivor = recoveringFrontend(v);
  if (survivor === undefined) return [];
  const rival = findOtherQuorum(v, survivor);
  if (rival !== undefined) return v.request.intent === 'rejoin' ? [] : rivalProblems(survivor, rival);
  const message = `The recovery from the FE on ${survivor.host.address} has not ended, so the cluster takes no writes.`;
  return [planProblem('E_RECOVERING', survivor.host.address, message, adviceToEndRecovery(v, survivor))];
}

function adviceToEndRecovery(v: ClusterView, survivor: FeNode): Advice {
  const lost = unseenMachines(v);
  const crashing = [survivor, ...backendsWithComparison(v, 'compare')].find(isCrashLooping);
  if (crashing === undefined) return way`Run ${recoverCommand(lost)}.`;
  const { host } = placeOfNode(crashing);
  const remove = byHand('remove-container', `\`docker rm -f ${crashing.service.name}\``, placeOfNode(crashing));
  const givenUp = new Set([host]);
  const gone = crashing === survivor ? machinesToCallLost(v, goneVoters(v, givenUp)) : lost;
  return anyOf(
    `${crashing.key} crashes.`,
    way`If a new release or setting is the cause, ${worded({ edit: 'revert-commit', host }, 'revert it')}, run ${remove} there, and then ${recoverCommand(lost)}.`,
    crashing === survivor && survivorsOf(v, givenUp).length === 0
      ? anyOf(adviceToFindMetadata(v), adviceToRestoreCluster(v))
      : way`If its data is damaged, run ${recoverCommand([...new Set([...gone, host])])}.`,
  );
}

/** An FE that leads or has a leader, and so has a quorum. `evidence` is one clause. */
interface QuorumWitness {
  readonly host: string;
  readonly evidence: string;
}

function findOtherQuorum({ rows, world }: ClusterView, survivor: FeNode | undefined): QuorumWitness | undefined {
  const roles = { ...world.recovery?.roles_by_host, ...(rows && { [rows.leader ?? rows.answering_fe]: 'LEADER' }) };
  const others = Object.keys(roles).filter(address => address !== survivor?.host.address);
  const host = others.find(address => roles[address] === 'LEADER') ?? others[0];
  if (host === undefined) return undefined;
  return { host, evidence: `the FE on ${host} ${roles[host] === 'LEADER' ? 'leads' : 'has a leader'}` };
}

const rivalProblems = (survivor: FeNode, rival: QuorumWitness): Refusal[] =>
  cannotRecover(
    rival.host,
    `a recovery has begun on ${survivor.host.address}, but ${rival.evidence}`,
    way`To give the recovery up, run ${dockerStop(survivor)} on ${survivor.host.address}, and ${rejoinCommand(survivor, 'abandoned')}.`,
  );

/** Refuses to start an FE while a node of this cluster may live outside the run. */
function outsiderProblems(v: ClusterView): Refusal[] {
  const { world } = v;
  const all = world.recovery?.outsiders ?? [];
  const living = all.filter(({ state }) => state === 'alive');
  const [first] = living.length > 0 ? living : all;
  if (first === undefined) return [];
  const { host, asked_from } = first;
  const hosts = joinWithAnd([...new Set((living.length > 0 ? living : all).map(one => one.host))]);
  if (living.length === 0)
    return cannotRecover(
      asked_from,
      `its nodes may still run on ${hosts}, and the SSH server of ${asked_from} forwards no port there`,
      way`${byHand('other', 'take `PermitOpen` out of its sshd_config', { host: asked_from })}, and ${RUN_AGAIN}.`,
    );
  return cannotRecover(
    host,
    `its nodes still run on ${hosts}, outside this run, and a recovered FE would take the BEs away from their leader`,
    anyOf(
      adviceForSecondAddresses(v, living),
      way`If the machines of cluster.yaml are copies, ${byHand('other', 'cut them off from the real cluster', { host: asked_from })}, and ${RUN_AGAIN}: see "Rehearse on a copy" in the manual’s page "Recover a cluster at new addresses".`,
      way`If those nodes are left over, ${byHand('other', 'switch their machines off', { host })}, and ${RUN_AGAIN}.`,
    ),
  );
}

/**
 * A machine may keep its old address beside the new one, and its own BE then answers there. A stop of that BE tells this
 * from a copy, whose original goes on answering. Returns null if no running BE had one of these addresses.
 */
function adviceForSecondAddresses(v: ClusterView, living: readonly Outsider[]): Advice | null {
  const own = allBackends(v).filter(
    node => mayHaveProcess(node) && living.some(({ kind, host }) => kind === 'be' && host === formerAddress(node)),
  );
  if (own.length === 0) return null;
  const stops = own.map(dockerStop);
  const stop = {
    text: joinWithAnd([...new Set(stops.map(({ text }) => text))]),
    remedies: stops.flatMap(({ remedies }) => remedies),
  };
  return way`If a machine has kept its old address beside the new one, run ${stop} on it, and ${RUN_AGAIN}: the recovery starts the BE again.`;
}

/** Returns the machines with nodes that this run cannot see. Only the recovered FE knows those of former BEs. */
function unseenMachines(v: ClusterView): string[] {
  const seen = new Set([...allBackends(v).filter(node => node.machine !== null), ...movedNodes(v)].map(one => one.row));
  const others = v.rows?.backends.filter(row => row.is_compute_node !== true && !seen.has(row)) ?? [];
  return machinesToCallLost(
    v,
    others.map(row => row.host),
  );
}

function unnamedMachineProblems(v: ClusterView, needed: readonly string[]): Refusal[] {
  const unnamed = needed.filter(address => !isCalledLost(v, address));
  if (unnamed.length === 0) return [];
  return cannotRecover(
    null,
    `${unnamed.join(', ')} may have newer metadata or data, and --lost does not name ${unnamed.length === 1 ? 'it' : 'them'}`,
    way`Bring back what you can. If they are gone for good, run ${recoverCommand([...calledLost(v), ...unnamed])}.`,
  );
}

/** Returns why a recovery that has begun on this FE cannot go on. */
export function whyRecoveryCannotGoOn(v: ClusterView, survivor: FeNode): Refusal[] {
  const rival = findOtherQuorum(v, survivor);
  if (rival !== undefined) return rivalProblems(survivor, rival);
  return [
    ...outsiderProblems(v),
    ...unnamedMachineProblems(v, unseenMachines(v)),
    // Once the FE has taken writes, the comparison is over.
    ...(survivor.machine?.fe.recovery === 'done' ? [] : uncomparableBackendProblems(v)),
    ...whySurvivorCannotStart(v, survivor),
  ];
}

const uncomparableBackendProblems = (v: ClusterView): Refusal[] =>
  allBackends(v).flatMap(node => {
    const comparison = comparisonOf(v, node);
    if (comparison.kind !== 'refuse') return [];
    const message = `${node.key} may have newer rows than the metadata, and cannot be compared: ${comparison.why}.`;
    return planProblem('E_UNCOMPARED', node.host.address, message, comparison.advice);
  });

/** Refuses a mistyped address, which would count as a lost follower, and would return in every advised command. */
function unknownAddressProblems(v: ClusterView): Refusal[] {
  const known = new Set([
    ...[...v.desired.hosts, ...v.world.leaving_hosts].map(({ address }) => address),
    ...(v.world.former_addresses ?? []),
    ...allFrontends(v).flatMap(node => [formerAddress(node), ...(node.machine?.fe.state.peers ?? [])]),
  ]);
  const unknown = calledLost(v).filter(address => !known.has(address));
  if (unknown.length === 0) return [];
  const rest = calledLost(v).filter(address => known.has(address));
  return cannotRecover(
    null,
    `--lost names ${unknown.join(', ')}, which neither cluster.yaml, nor its history in git, nor any FE's machine knows`,
    way`Correct that, or run ${recoverCommand(rest)}: it names the machines that --lost lacks.`,
  );
}

const IF_FROM_SNAPSHOT =
  'If every FE has older metadata than it once had, follow "The FEs are back from a snapshot" in the manual’s page "Disaster recovery" instead.';

/** Returns why no recovery may begin, whichever survivor it took. */
export function whyRecoveryCannotBegin(v: ClusterView): Refusal[] {
  const working = findOtherQuorum(v, undefined);
  if (working !== undefined)
    return cannotRecover(
      working.host,
      working.evidence,
      anyOf(
        way`If it has a quorum, ${DEPLOY}.`,
        way`If not, ${waiting('wait a minute')} until it has noticed that, and ${RUN_AGAIN}.`,
        IF_FROM_SNAPSHOT,
      ),
    );
  const outsiders = outsiderProblems(v);
  if (outsiders.length > 0) return outsiders;
  const mistyped = unknownAddressProblems(v);
  if (mistyped.length > 0) return mistyped;
  const lost = v.request.recovery?.lost;
  const [quorum, survivors] = [quorumByMachines(v, lost), survivorsOf(v, lost)];
  if (quorum.holdsWith('possible') && !hasElectionFailed(v, quorum) && !isLoneFollowerStuck(v, quorum, survivors)) {
    const why = `${quorum.votersWith('possible').length} of ${plural(quorum.voters.length, 'follower')} have their metadata, and can elect a leader`;
    if (!isLoneFollowerOutdated(v, quorum)) return cannotRecover(null, why, adviceForIntactQuorum(v, quorum));
  }
  if (survivors.length === 0) return [lostMajorityProblem(v, lost)];
  if (v.request.recovery?.acceptsLoss === true)
    return cannotRecover(null, 'no run has shown a loss to accept', way`Run ${recoverCommand(calledLost(v))}.`);
  const unread = survivors.flatMap(({ host: { address } }) => {
    const end = v.world.recovery?.journal_ends_by_host?.[address];
    if (end?.known !== false || isCalledLost(v, address)) return [];
    const hint = way`If it is damaged, run ${recoverCommand([...calledLost(v), address])}.`;
    return cannotRecover(
      address,
      `the journal on ${address} may be the newest, and cannot be read (${end.reason})`,
      hint,
    );
  });
  return [
    ...unnamedMachineProblems(v, machinesToCallLost(v, goneVoters(v, lost))),
    ...unread,
    ...uncomparableBackendProblems(v),
  ];
}

/**
 * Whether a person has stopped the only follower, and calls its newest metadata lost. No machine shows that
 * it has come back from a snapshot, and only a recovery compares its FE with the BEs.
 */
const isLoneFollowerOutdated = (v: ClusterView, { voters }: Quorum): boolean =>
  voters.length === 1 &&
  voters.every(({ address, node }) => isCalledLost(v, address) && node !== null && !mayHaveProcess(node));

function adviceForIntactQuorum(v: ClusterView, { voters }: Quorum): Advice {
  if (voters.length > 1) return anyOf(way`${DEPLOY}: that starts them.`, IF_FROM_SNAPSHOT);
  const recover = recoverCommand(
    machinesToCallLost(
      v,
      voters.map(({ address }) => address),
    ),
  );
  return anyOf(
    way`If its metadata is current, ${DEPLOY}: that starts it.`,
    way`If it has come back from a snapshot, the BEs may have newer writes: ${byHand('other', 'keep the FE stopped')}, and run ${recover}.`,
  );
}

/**
 * Whether the known voters run and elect nobody, and a person calls another machine lost. The machines' lists of voters
 * are then wrong: they lack a follower that was joining, or still have one that somebody has dropped. A start cannot
 * help. FEs that this run has stopped no longer show that they were stuck.
 */
function hasElectionFailed(v: ClusterView, quorum: Quorum): boolean {
  const left = quorum.votersWith('possible').map(({ address }) => address);
  if (calledLost(v).every(address => left.includes(address))) return false;
  return v.progress.has_stopped_node === true || isElectionStuck(v, v.request.recovery?.lost);
}

/**
 * Whether the only follower runs and does not lead. Its journal counts an old FE that has returned as a voter, although
 * it refuses that FE (seen on real FEs), and no list on the machine shows that.
 */
const isLoneFollowerStuck = (v: ClusterView, { voters }: Quorum, survivors: readonly FeNode[]): boolean =>
  voters.length === 1 &&
  calledLost(v).length > 0 &&
  survivors.some(node => votesByMetadata(node) && node.state.keepsExiting);

/** Whether the node's container cannot serve: it is gone, has the old address, or was adopted and lacks our start script. */
export const needsContainerForRecovery = (node: ClusterNode): boolean =>
  node.container === null ||
  formerAddress(node) !== null ||
  (node.service.kind === 'fe' &&
    node.service.folders.some(
      ({ use, container }) => use === 'state-copy' && node.container?.mount_sources_by_target[container] === undefined,
    ));

/** Whether BEs with the declared release work under this FE, as they do in an upgrade. */
function mayBackendsBeNewer({ desired: { version } }: ClusterView, frontend: FeNode): boolean {
  const { tagged } = observedReleases(frontend);
  return (
    tagged !== null &&
    compareReleases(tagged, version) < 0 &&
    directVersionChangeObstacle('be', tagged, version) === null
  );
}

export function whySurvivorCannotStart(v: ClusterView, node: FeNode): Refusal[] {
  const { address } = node.host;
  const refuse = (why: string, advice: Advice) => cannotRecover(address, `the FE on ${address} ${why}`, advice);
  const revert = (text: string) => way`${worded({ edit: 'revert', host: address }, text)}, and ${RUN_AGAIN}.`;
  if (!v.frontends.includes(node))
    return refuse('has the newest metadata, and is not in cluster.yaml', revert('put it back'));
  const revertMove = revertOfPendingMove(node);
  if (revertMove !== null)
    return refuse('has another metadata folder than cluster.yaml names', way`${revertMove}, and ${RUN_AGAIN}.`);
  const queryPort = Number(formerVariable(node, 'FE_QUERY_PORT') ?? node.service.ports.query_port);
  if (queryPort !== node.service.ports.query_port && !needsContainerForRecovery(node)) {
    const message = `The FE of ${address} starts with query_port ${queryPort}, and cluster.yaml says ${node.service.ports.query_port}.`;
    return [
      planProblem('E_FE_PORT_MOVED', address, message, way`${oldPort('query_port', queryPort)}, and ${RUN_AGAIN}.`),
    ];
  }
  const withData = v.backends.filter(node => !isComputeNode(node) && node.state.data === 'current');
  if (
    [node, ...withData.filter(one => one.container !== null || !mayBackendsBeNewer(v, node))].some(
      needsContainerForRecovery,
    ) &&
    node.container !== null &&
    node.container.image !== node.service.image
  )
    return refuse(
      'or a BE needs a new container, which would have another image',
      way`${revertKey('starrocks.version', `declare ${node.container.image} again`)}, and ${RUN_AGAIN}.`,
    );
  const releases = [...v.frontends, ...v.backends].flatMap(one => observedReleases(one).tagged ?? []);
  // The FE may crash with the release that the BEs have already. A begun recovery has copied its metadata.
  const isRollback = node === recoveringFrontend(v) && releases.every(release => isNewerThanDeclared(v, release));
  if (node.container === null && releases[0] !== undefined && !releases.includes(v.desired.version) && !isRollback)
    return refuse(
      `needs a new container, and no node runs ${v.desired.version} yet`,
      way`${setRelease(releases[0])}, and ${RUN_AGAIN}.`,
    );
  const trouble = whyNodeCouldNotStart(v, node);
  return trouble === null ? [] : [planProblem('E_RECOVER', node.host.address, trouble.message, trouble.check.advice)];
}

export const uncomparedProblems = (v: ClusterView, reason: string): Refusal[] =>
  cannotRecover(
    null,
    `the versions of the FE and the BEs could not be compared (${reason}), so it takes no writes yet`,
    way`Run ${recoverCommand(calledLost(v))} again.`,
  );
