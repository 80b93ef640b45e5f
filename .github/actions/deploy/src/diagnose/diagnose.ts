import type { KnownOrUnknown } from '#compiler/base/known-or-unknown.ts';
import {
  type Advice,
  anyOf,
  byHand,
  command,
  DEPLOY,
  manualWay,
  singleWay,
  way,
  worded,
  yamlKey,
  yamlLine,
} from '#compiler/base/way-out.ts';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { shortenText } from '../base/safe-text/visible.ts';
import { HAS_ROOT_RIGHTS, NOT_IN_OTHER_CLUSTER } from '../planner/conditions/access.ts';
import {
  adviceOfFix,
  evaluateCondition,
  type MachineCondition,
} from '../planner/conditions/condition.ts';
import { DOCKER_WORKS } from '../planner/conditions/docker.ts';
import {
  blockedRoutes,
  describeBlockedRoute,
  OPEN_PORTS_FIX,
  REACHES_OTHER_MACHINES,
  SSH_FORWARDING_FIX,
  SSH_FORWARDS_PORTS,
} from '../planner/conditions/network.ts';
import { limitAdviceOfTroubles } from '../planner/rules/least-repair.ts';
import { cloneProblem } from '../planner/rules/machines/clones.ts';
import { unfinishedRecoveryProblems } from '../planner/rules/recovery/recover-refusals.ts';
import { runThatStopped } from '../planner/verify/unfinished-runs.ts';
import {
  type ClusterNode,
  type ClusterView,
  readOnlyView,
  wasNodeNeverDeployed,
} from '../planner/world/cluster-view.ts';
import { missingDataDiskOf } from '../planner/world/disks/missing-mounts.ts';
import { healthFindingsOf } from '../planner/world/health/cluster-health.ts';
import { whyNodeDoesNotCount } from '../planner/world/health/frontend-failures.ts';
import { findClone } from '../planner/world/machines/cloned-machines.ts';
import {
  hasMovedWithoutTablets,
  movedNodes,
  type NodeWithNewAddress,
} from '../planner/world/machines/moved-machines.ts';
import type {
  ObservedMachine,
  UnobservedCause,
} from '../planner/world/machines/observed-machine.ts';
import { isMachineSilent, REFUSED_SSH_PORT } from '../planner/world/machines/silent-machine.ts';
import { memberEndpoint } from '../planner/world/nodes/member-rows.ts';
import { USE_SUDO } from '../planner/world/nodes/node-advice.ts';
import { quorumByMachines } from '../planner/world/nodes/quorum.ts';
import {
  type UndeclaredMember,
  undeclaredMembers,
} from '../planner/world/nodes/unmatched-members.ts';
import {
  adviceForGoneMachine,
  isMajorityLost,
  lostMajorityProblem,
  mayHoldLastMetadata,
  recoveringFrontend,
} from '../planner/world/recovery/lost-majority.ts';
import type { CalledLost } from '../planner/world/recovery/surviving-metadata.ts';
import type { Refusal } from '../planner/world/refusal.ts';
import type { World } from '../planner/world/world.ts';
import type { ProbeAnswer } from '../remote/machine/observation/probe.ts';
import { adviceOfCause, KNOWN_CAUSES, LOGS } from './causes.ts';
import { adviceOfDiagnosis, asTodo, type Diagnosis } from './diagnosis.ts';
import { collectNodeEvidence, type NodeEvidence, unhealthyNodes } from './evidence.ts';
import { firstLogError } from './logs.ts';
import { diagnoseSharedError } from './shared-error.ts';
import { withStrandedFrontends } from './stranded-frontends.ts';
import { containerStoppedSymptom, isInPersistentCrashLoop } from './symptoms.ts';

/** The most causes to report for one node. More would only confuse the reader. */
const MAX_CAUSES_PER_NODE = 3;

/**
 * Returns the likely causes for every unhealthy node, the most likely one first.
 * @param answers of the machines that were asked, by address
 * @param changes the change that this run has made before it restarted a node, by node key
 */
export function diagnoseCluster(
  desired: ClusterJson,
  world: World,
  answers: ReadonlyMap<string, ProbeAnswer>,
  changes: ReadonlyMap<string, string> = new Map(),
): Diagnosis[] {
  const view = readOnlyView(desired, world);
  return withLeastRepair(view, withStrandedFrontends(view, diagnoseNodes(view, answers, changes)));
}

/** The advice of an unfinished run repeats that run, and stays as it is. */
function withLeastRepair(view: ClusterView, diagnoses: readonly Diagnosis[]): Diagnosis[] {
  const own = diagnoses.filter(
    ({ node, code }) => code !== 'D_STOPPED' || runThatStopped(view, node) === null,
  );
  const troubles = own.map(diagnosis => ({
    node: diagnosis.node,
    advice: adviceOfDiagnosis(diagnosis),
  }));
  const advice = limitAdviceOfTroubles(view, troubles);

  return diagnoses.map(diagnosis => {
    const limited = advice[own.indexOf(diagnosis)];
    return limited === undefined ? diagnosis : { ...diagnosis, ...asTodo(limited) };
  });
}

function diagnoseNodes(
  view: ClusterView,
  answers: ReadonlyMap<string, ProbeAnswer>,
  changes: ReadonlyMap<string, string>,
): Diagnosis[] {
  const { desired, world } = view;
  const declared = [...view.frontends, ...view.backends];
  if (declared.length > 0 && declared.every(isNewNode))
    return [{ node: 'cluster', ...NOT_DEPLOYED }];

  const ofMachines = desired.hosts.flatMap(host =>
    host.maintenance ? [] : (diagnoseMachine(host, view, world.hosts[host.address]) ?? []),
  );
  const renamedRows = undeclaredMembers(view).filter(({ code }) => code === 'E_RENAMED');

  const diagnosedMachines = new Set(ofMachines.map(({ node }) => node));
  const renamedNodes = new Set(renamedRows.flatMap(({ candidateNodes }) => candidateNodes));
  const unhealthy = unhealthyNodes(view)
    .filter(node => !diagnosedMachines.has(node.host.address) && !renamedNodes.has(node))
    .map(node => collectNodeEvidence(view, node, answers));
  // A node may be unwell for a moment, such as after a late heartbeat. That must not hide a known fault.
  const causes = unhealthy
    .flatMap(evidence => diagnoseNode(evidence, changes.get(evidence.node.key)))
    .sort((a, b) => Number(a.code === 'D_UNKNOWN') - Number(b.code === 'D_UNKNOWN'));

  // The metadata of another cluster names followers that this one never had.
  const hasLostMajority =
    ofMachines.every(({ code }) => code !== 'D_OTHER_CLUSTER') && isMajorityLost(view);
  if (hasLostMajority || recoveringFrontend(view) !== undefined) {
    const ofCluster = hasLostMajority
      ? [diagnoseLostMajority(view)]
      : unfinishedRecoveryProblems(view).map(diagnoseRecovery);
    const ownFaults = causes.filter(({ code }) => isOwnFault(code) && code !== 'D_NOT_DEPLOYED');
    const waiting = unhealthy.filter(({ node }) =>
      ownFaults.every(fault => fault.node !== node.key),
    );
    return [
      ...ofCluster,
      ...ofMachines,
      ...withHealthFailures(view, ownFaults),
      ...shareDiagnoses(ofCluster, waiting),
    ];
  }

  const shownCauses = hasFollowerThatBlocksElection(view, unhealthy)
    ? causes.filter(({ code }) => !CONSEQUENCES.has(code))
    : causes;
  const ofNodes = withHealthFailures(view, shownCauses);
  return [
    ...diagnoseDamagedMajority(view, ofNodes, unhealthy),
    ...ofMachines,
    ...renamedRows.map(diagnoseRenamedRow),
    ...ofNodes,
    ...diagnoseBlockedRoutes(view, answers, ofNodes),
  ];
}

/** Nodes that only wait for the cluster share its diagnosis. */
const shareDiagnoses = (
  ofCluster: readonly Diagnosis[],
  waiting: readonly NodeEvidence[],
): Diagnosis[] =>
  waiting.flatMap(({ node }) =>
    ofCluster.map(diagnosis => ({ ...diagnosis, node: node.key, seen: containerText(node) })),
  );

/** While no FE leads, a follower that crashes on its own or cannot vote explains why the other nodes wait. */
function hasFollowerThatBlocksElection(
  view: ClusterView,
  unhealthy: readonly NodeEvidence[],
): boolean {
  if (view.rows !== null) return false;

  return (
    unhealthy.some(evidence => isInPersistentCrashLoop(evidence) && isFollower(evidence.node)) ||
    view.frontends.some(node => isFollower(node) && whyNodeDoesNotCount(view, node) !== null)
  );
}

function diagnoseLostMajority(view: ClusterView, calledLost?: CalledLost): Diagnosis {
  const problem = lostMajorityProblem(view, calledLost);
  return {
    node: 'cluster',
    code: 'D_MAJORITY_LOST',
    seen: problem.message,
    cause: 'Too few followers are left to elect a leader.',
    ...asTodo(problem),
  };
}

/** The codes of an FE that does not start with the metadata that it has. */
const UNUSABLE_METADATA: ReadonlySet<Diagnosis['code']> = new Set([
  'D_DROPPED',
  'D_META_UNREADABLE',
  'D_JOURNAL_DAMAGED',
]);

/**
 * An FE with damaged metadata can rejoin only under a leader, so it is as good as lost while the majority needs it. But
 * an error that the FEs share is no sign of lost metadata.
 */
function diagnoseDamagedMajority(
  view: ClusterView,
  diagnoses: readonly Diagnosis[],
  unhealthy: readonly NodeEvidence[],
): Diagnosis[] {
  const mustRejoin = ({ code, ways_out = [] }: Diagnosis): boolean =>
    UNUSABLE_METADATA.has(code) ||
    ways_out.flat().some(remedy => 'run' in remedy && remedy.run === 'rejoin');
  const failures = unhealthy.flatMap(evidence => {
    const diagnosis = diagnoses.find(
      candidate => candidate.node === evidence.node.key && mustRejoin(candidate),
    );
    return diagnosis === undefined || evidence.node.service.kind !== 'fe'
      ? []
      : { evidence, diagnosis };
  });

  const lost = new Set(failures.map(({ evidence }) => evidence.node.host.address));
  if (view.rows !== null || lost.size === 0 || quorumByMachines(view, lost).holdsWith('possible'))
    return [];

  return [diagnoseSharedError(view, failures) ?? diagnoseLostMajority(view, lost)];
}

const diagnoseRecovery = (problem: Refusal): Diagnosis => ({
  node: 'cluster',
  code: 'D_RECOVERING',
  seen: problem.message,
  cause: 'A run of `recover` has stopped before its end.',
  ...asTodo(problem),
});

/** Adds the failures of health checks, which also nodes have that answer, unless a node's diagnosis names them already. */
function withHealthFailures(view: ClusterView, diagnoses: readonly Diagnosis[]): Diagnosis[] {
  const failures = healthFindingsOf(view).flatMap((finding): Diagnosis[] => {
    const { check, level, node, message, advice = check.advice } = finding;
    const { name, code = 'D_HEALTH', whyItMatters: cause } = check;
    const isAboutNode = (diagnosis: Diagnosis) =>
      diagnosis.node === node || diagnosis.node.startsWith(`${node}/`);
    const isDiagnosed = diagnoses.some(
      diagnosis => diagnosis.code === code && isAboutNode(diagnosis),
    );
    if (level !== 'fail' || isDiagnosed) return [];

    return [
      { node: node ?? 'cluster', code, check: name, seen: message, cause, ...asTodo(advice) },
    ];
  });

  return [...failures, ...diagnoses];
}

const diagnoseRenamedRow = ({
  row,
  candidateNodes,
  message: cause,
  ...advice
}: UndeclaredMember): Diagnosis => ({
  node: candidateNodes.length === 1 ? (candidateNodes[0]?.key ?? '') : memberEndpoint(row),
  code: 'D_RENAMED',
  seen: `the row ${memberEndpoint(row)}, Alive=${row.alive}`,
  cause,
  ...asTodo(advice),
});

/**
 * Diagnosis codes that only say that a node waits for other nodes. They are hidden while a node crashes for a reason of
 * its own, which is then the real cause.
 */
const CONSEQUENCES: ReadonlySet<Diagnosis['code']> = new Set([
  'D_QUORUM_LOST',
  'D_LOST_LEADERSHIP',
  'D_LEADER_NOT_UP',
  'D_LEADER_UNREACHABLE',
  'D_FE_NOT_READY',
]);

const isFollower = ({ service }: ClusterNode): boolean =>
  service.kind === 'fe' && service.role === 'follower';

/**
 * Finds blocked connections that no node's diagnosis has reported. They can make queries fail while the leader shows
 * every node healthy.
 */
function diagnoseBlockedRoutes(
  view: ClusterView,
  answers: ReadonlyMap<string, ProbeAnswer>,
  diagnoses: readonly Diagnosis[],
): Diagnosis[] {
  const knownEvidence = diagnoses.map(({ seen }) => seen).join('\n');

  // The deploy that adds a machine opens the packet filters for it, and checks its connections.
  const nodes = [...view.frontends, ...view.backends];
  const deployed = new Set(nodes.flatMap(node => (isNewNode(node) ? [] : node.host.address)));

  return view.desired.hosts.flatMap(host => {
    const machine = view.machines.get(host.address);
    const probeAnswer = answers.get(host.address);
    if (machine === undefined || probeAnswer === undefined) return [];

    const seen = blockedRoutes({ host, machine, fleet: view, probeAnswer }, 'nodes')
      .filter(({ fromAddress, toAddress }) => deployed.has(fromAddress) && deployed.has(toAddress))
      .map(describeBlockedRoute)
      .filter(text => !knownEvidence.includes(text));
    if (seen.length === 0) return [];

    return {
      node: host.address,
      code: 'D_BLOCKED',
      cause: REACHES_OTHER_MACHINES.whyItMatters,
      ...asTodo(adviceOfFix(OPEN_PORTS_FIX)),
      seen: shortenText(seen.join(', '), 300),
    };
  });
}

/** Codes that say that a node is unhealthy, but not why. */
const VAGUE: ReadonlySet<Diagnosis['code']> = new Set([
  'D_UNKNOWN',
  'D_CRASHES',
  'D_NOT_LISTENING',
  'D_SLOW',
  'D_STARTING',
  'D_STOPPING',
  'D_STOPPED',
]);

/** Whether the code names a specific fault of the node itself. */
const isOwnFault = (code: Diagnosis['code']): boolean =>
  !VAGUE.has(code) && !CONSEQUENCES.has(code);

/** Codes whose advice is to wait. They are hidden if the node crashes or has a known fault, which no wait ends. */
const ASK_FOR_PATIENCE: ReadonlySet<Diagnosis['code']> = new Set([
  'D_NOT_LISTENING',
  'D_STARTING',
  'D_STOPPING',
]);

/**
 * Returns the most likely reason why a node is unhealthy, from the known cluster state and the container's log alone.
 * Returns null if they show no specific cause.
 */
export function diagnoseFromLog(
  view: ClusterView,
  node: ClusterNode,
  log: string,
): Diagnosis | null {
  const logs = [{ name: `${node.service.name}/container.log`, text: log }];
  const answer: ProbeAnswer = {
    containers: {},
    logs,
    connectResultsByTarget: {},
    machineFacts: {},
  };
  const diagnoses = diagnoseNode(
    collectNodeEvidence(view, node, new Map([[node.host.address, answer]])),
  );
  return withLeastRepair(view, diagnoses).find(({ code }) => !VAGUE.has(code)) ?? null;
}

/**
 * Returns the most likely causes of one node's failure.
 * @param change the change that this run made before it restarted the node, if anything
 */
function diagnoseNode(evidence: NodeEvidence, change?: string): Diagnosis[] {
  const { view, node } = evidence;
  if (isNewNode(node) && !hasMovedWithoutTablets(view, node))
    return [{ node: node.key, ...NOT_DEPLOYED }];

  // Whatever else the node shows follows from its new address, and only a whole deploy moves it.
  const moved = movedNodes(view).find(candidate => candidate.node === node);
  if (moved !== undefined && !hasMovedWithoutTablets(view, node)) return [diagnoseMovedNode(moved)];

  const matching = KNOWN_CAUSES.flatMap((knownCause): Diagnosis[] => {
    const { code, symptom, cause } = knownCause;
    const seen = symptom(evidence);
    if (seen === null) return [];
    return [{ node: node.key, code, seen, cause, ...asTodo(adviceOfCause(knownCause, evidence)) }];
  });

  const isBroken = matching.some(({ code }) => code === 'D_CRASHES' || isOwnFault(code));
  const causes = isBroken ? matching.filter(({ code }) => !ASK_FOR_PATIENCE.has(code)) : matching;
  const ownCauses = causes
    .filter(({ code }) => !CONSEQUENCES.has(code))
    .slice(0, MAX_CAUSES_PER_NODE);

  // A node that is stopped waits for nobody.
  if (containerStoppedSymptom(evidence) !== null) return ownCauses;
  if (!isInPersistentCrashLoop(evidence))
    return causes.length > 0 ? causes.slice(0, MAX_CAUSES_PER_NODE) : [unknownCause(evidence)];
  return change === undefined
    ? ownCauses
    : ownCauses.map(diagnosis => afterChange(diagnosis, change));
}

const isNewNode = (node: NodeEvidence['node']): boolean =>
  wasNodeNeverDeployed(node) && missingDataDiskOf(node) === undefined;

const NOT_DEPLOYED: Omit<Diagnosis, 'node'> = {
  code: 'D_NOT_DEPLOYED',
  seen: 'there is neither a container nor data',
  cause: 'No deploy has reached it yet.',
  ...asTodo(way`Run ${command('deploy')}.`),
};

const diagnoseMovedNode = ({ node, row }: NodeWithNewAddress): Diagnosis => ({
  node: node.key,
  code: 'D_OLD_ADDRESS',
  seen: `it is registered on ${row.host}`,
  cause: 'Its machine has a new address, and StarRocks still has the old one.',
  ...asTodo(way`${DEPLOY}: that registers it under the new address.`),
});

const afterChange = (diagnosis: Diagnosis, change: string): Diagnosis => ({
  ...diagnosis,
  cause: `${diagnosis.cause} This run had just restarted it: ${change}.`,
  ...asTodo(
    anyOf(
      way`${worded({ edit: 'revert-commit' }, 'revert that change')} and ${DEPLOY}, or correct it.`,
      adviceOfDiagnosis(diagnosis),
    ),
  ),
});

function unknownCause({ node, statusRowError, logSinceLastUp }: NodeEvidence): Diagnosis {
  const errMsg = statusRowError === '' ? '' : `, ErrMsg: ${statusRowError}`;
  const row = node.row === null ? 'no row' : `Alive=${node.row.alive}${errMsg}`;
  const line = firstLogError(logSinceLastUp) ?? '';

  return {
    node: node.key,
    code: 'D_UNKNOWN',
    seen: [row, containerText(node), line].filter(part => part !== '').join('; '),
    cause: 'The cause is unknown: its row, container and log match none of the known causes.',
    ...asTodo(way`Fetch its logs (${LOGS}), and read them from the end.`),
  };
}

const containerText = ({ container }: ClusterNode): string =>
  container === null ? 'no container' : `container ${container.state}, ${container.health}`;

interface UnreachedCause {
  /** A pattern is only for the words of the operating system or of an SSH server. */
  readonly sign: UnobservedCause | RegExp;
  readonly code: Diagnosis['code'];
  readonly cause: string;
  readonly advice: Advice;
}

/** The reasons why a machine could not be inspected over SSH. The first match wins. */
const UNREACHED: readonly UnreachedCause[] = [
  {
    sign: 'bastion',
    code: 'D_BASTION',
    cause:
      'The bastion or proxy does not lead to the machine, so nothing is known of the machine itself.',
    advice: anyOf(
      manualWay('Fix the route to the bastion,', 'reconnect'),
      way`or correct ${yamlKey('ssh.bastion')} in cluster.yaml.`,
    ),
  },
  {
    sign: 'E_HOST_KEY_CHANGED',
    code: 'D_HOST_KEY',
    cause:
      'The machine shows a different host key than before: it was reinstalled, or another machine answers.',
    advice: way`Compare the fingerprint at the machine’s own console. If it was reinstalled, delete its old key (its lines in known_hosts, or ${worded({ edit: 'set', key: 'ssh.host_key' }, '`host_key`')} in cluster.yaml), then run ${command('trust')}.`,
  },
  {
    sign: 'E_HOST_KEY_REVOKED',
    code: 'D_HOST_KEY',
    cause: 'Somebody has revoked the host key that the machine shows.',
    advice: way`${byHand('other', 'give the machine a new host key')}, then run ${command('trust')}.`,
  },
  {
    sign: 'E_HOST_KEY_UNKNOWN',
    code: 'D_HOST_KEY',
    cause: 'Nobody has confirmed the host key of the machine yet.',
    advice: way`Compare the fingerprint at the machine’s own console, then run ${command('trust')}.`,
  },
  {
    sign: 'E_AUTH',
    code: 'D_LOGIN',
    cause: 'The SSH server of the machine refuses the login.',
    advice: anyOf(
      manualWay('Put the public key into ~/.ssh/authorized_keys of that user there,', 'reconnect'),
      way`or correct ${yamlKey('ssh.user')}.`,
    ),
  },
  {
    sign: REFUSED_SSH_PORT.sign,
    code: 'D_SSH_REFUSED',
    cause: REFUSED_SSH_PORT.cause,
    advice: anyOf(
      manualWay(REFUSED_SSH_PORT.todo, 'reconnect'),
      way`or correct ${yamlKey('ssh.port')}.`,
    ),
  },
  {
    sign: 'no-forwarding',
    code: 'D_NO_FORWARDING',
    cause: SSH_FORWARDS_PORTS.whyItMatters,
    advice: adviceOfFix(SSH_FORWARDING_FIX),
  },
  {
    sign: 'E_SUDO',
    code: 'D_SUDO',
    cause: 'sudo does not run the commands of the SSH user.',
    advice: anyOf(
      manualWay('Add a file with NOPASSWD to /etc/sudoers.d there,', 'reconnect'),
      singleWay(
        { edit: 'set', key: 'ssh.sudo', value: false },
        'or remove `sudo: true` from cluster.yaml.',
      ),
    ),
  },
  {
    sign: 'E_PERMISSION',
    code: 'D_PERMISSION',
    cause: 'The SSH user may not read the data folders, so their content is unknown.',
    advice: anyOf(
      way`Set ${USE_SUDO} in cluster.yaml,`,
      manualWay('or let that user read them.', 'reconnect'),
    ),
  },
  {
    sign: 'E_DOCKER',
    code: 'D_DOCKER',
    cause: 'Docker is stopped or too slow. The nodes may run all the same.',
    advice: anyOf(
      way`Run ${command('doctor')}.`,
      way`If the machine is only busy, raise ${yamlKey('timeouts.query')}.`,
    ),
  },
  {
    sign: 'E_CONNECTION_LOST',
    code: 'D_UNREACHABLE',
    cause: 'The machine had answered, and then its connection ended.',
    advice: manualWay(
      'Check whether SSH reaches the machine now, and run this again.',
      'reconnect',
    ),
  },
];

const UNUSABLE_LOGIN: Omit<UnreachedCause, 'sign'> = {
  code: 'D_LOGIN',
  cause: 'This run could not log in to the machine and run its commands.',
  advice: manualWay(
    'Log in there with `ssh` as the same user, and fix what it reports.',
    'reconnect',
  ),
};

const silentMachine = (host: CompiledHost, view: ClusterView): Omit<UnreachedCause, 'sign'> => ({
  code: 'D_UNREACHABLE',
  cause: Object.values(view.world.hosts).every(isMachineSilent)
    ? 'No machine answers over SSH: this computer lacks its network, VPN or jump host, or all machines are down.'
    : 'The machine does not answer over SSH: it is down, or its network is.',
  advice: anyOf(
    manualWay('Look at the machine’s console.', 'reconnect'),
    mayHoldLastMetadata(view, host)
      ? null
      : way`If it is away for a while, set ${yamlLine('maintenance', true)} for it.`,
    adviceForGoneMachine(view, host),
  ),
});

/**
 * Requirements on a machine without which none of its nodes can be inspected, each with its diagnosis code. The first
 * one that the machine fails is reported.
 */
const CONDITIONS_FOR_INSPECTION: readonly (readonly [Diagnosis['code'], MachineCondition])[] = [
  ['D_OTHER_CLUSTER', NOT_IN_OTHER_CLUSTER],
  ['D_PERMISSION', HAS_ROOT_RIGHTS],
  ['D_DOCKER', DOCKER_WORKS],
];

/** Returns the reason why nobody can check the nodes of a machine; null if nothing prevents it. */
function diagnoseMachine(
  host: CompiledHost,
  fleet: ClusterView,
  answer: KnownOrUnknown<ObservedMachine> | undefined,
): Diagnosis | null {
  const { address: node } = host;
  if (answer?.known !== true) {
    const seen = answer?.reason ?? 'it was not asked';
    // A machine that has let the run in may print any words, such as those of its LDAP client.
    const isOfNetwork = (answer?.cause ?? 'E_UNREACHABLE') === 'E_UNREACHABLE';
    const matches = ({ sign }: UnreachedCause): boolean =>
      sign instanceof RegExp ? isOfNetwork && sign.test(seen) : sign === answer?.cause;

    const { code, cause, advice } =
      UNREACHED.find(matches) ??
      (isMachineSilent(answer) ? silentMachine(host, fleet) : UNUSABLE_LOGIN);
    return { node, code, seen: seen.slice(0, 300), cause, ...asTodo(advice) };
  }

  const examined = { host, machine: answer.value, fleet };
  for (const [code, condition] of CONDITIONS_FOR_INSPECTION) {
    const result = evaluateCondition(condition, examined);
    if (result === null || result.code === null) continue;
    // Missing root rights are no obstacle while Docker answers, because most facts about the nodes can still be read.
    if (condition === HAS_ROOT_RIGHTS && answer.value.docker.known) continue;

    return {
      node,
      code,
      seen: (condition.findFault(examined) || '').slice(0, 300),
      cause: condition.whyItMatters,
      ...asTodo(adviceOfFix(result)),
    };
  }

  const clone = findClone(fleet, host);
  if (clone === undefined) return null;

  const problem = cloneProblem(fleet, clone);
  const seen = `its files have the address ${clone.original.address}`;
  return { node, code: 'D_CLONE', seen, cause: problem.message, ...asTodo(problem) };
}
