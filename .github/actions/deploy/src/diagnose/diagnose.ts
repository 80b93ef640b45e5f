import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import type { KnownOrUnknown } from '#compiler/contract/known-or-unknown.ts';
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
} from '#compiler/health/way-out.ts';
import { shortenText } from '../base/safe-text/visible.ts';
import { HAS_ROOT_RIGHTS, NOT_IN_OTHER_CLUSTER } from '../planner/conditions/access.ts';
import { adviceOfFix, evaluateCondition, type MachineCondition } from '../planner/conditions/condition.ts';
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
import { healthFindingsOf, whyNodeDoesNotCount } from '../planner/world/health/cluster-health.ts';
import { findClone } from '../planner/world/machines/cloned-machines.ts';
import type { ObservedMachine, UnobservedCause } from '../planner/world/machines/observed-machine.ts';
import { isMachineSilent, REFUSED_SSH_PORT } from '../planner/world/machines/silent-machine.ts';
import { memberEndpoint } from '../planner/world/nodes/member-rows.ts';
import { USE_SUDO } from '../planner/world/nodes/node-advice.ts';
import { quorumByMachines } from '../planner/world/nodes/quorum.ts';
import { type UndeclaredMember, undeclaredMembers } from '../planner/world/nodes/unmatched-members.ts';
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
import { KNOWN_CAUSES, LOGS } from './causes.ts';
import { adviceOfDiagnosis, asTodo, type Diagnosis } from './diagnosis.ts';
import { collectNodeEvidence, type NodeEvidence, unhealthyNodes } from './evidence.ts';
import { firstLogError } from './logs.ts';
import { diagnoseSharedError } from './shared-error.ts';
import { withStrandedFrontends } from './stranded-frontends.ts';
import { containerStoppedSymptom, isInPersistentCrashLoop } from './symptoms.ts';

/** The most causes to report for one node. More would only confuse the reader. */
const PER_NODE = 3;

/**
 * Returns the likely causes for every unhealthy node, the most likely one first.
 * @param answers of the machines that were asked, by address
 * @param changes what this run has changed before it restarted a node, by node key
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
  const own = diagnoses.filter(({ node, code }) => code !== 'D_STOPPED' || runThatStopped(view, node) === null);
  const troubles = own.map(diagnosis => ({ node: diagnosis.node, advice: adviceOfDiagnosis(diagnosis) }));
  const advice = limitAdviceOfTroubles(view, troubles);

  return diagnoses.map(diagnosis => {
    const limited = advice[own.indexOf(diagnosis)];
    return limited === undefined ? diagnosis : { ...diagnosis, ...asTodo(limited) };
  });
}

function diagnoseNodes(
  v: ClusterView,
  answers: ReadonlyMap<string, ProbeAnswer>,
  changes: ReadonlyMap<string, string>,
): Diagnosis[] {
  const { desired, world } = v;
  const declared = [...v.frontends, ...v.backends];
  if (declared.length > 0 && declared.every(isNewNode)) return [{ node: 'cluster', ...NOT_DEPLOYED }];
  const machines = desired.hosts.flatMap(host =>
    host.maintenance ? [] : (diagnoseMachine(host, v, world.hosts[host.address]) ?? []),
  );
  const dark = new Set(machines.map(({ node }) => node));
  const named = undeclaredMembers(v).filter(({ code }) => code === 'E_RENAMED');
  const told = new Set(named.flatMap(({ candidateNodes }) => candidateNodes));
  const sick = unhealthyNodes(v)
    .filter(node => !dark.has(node.host.address) && !told.has(node))
    .map(node => collectNodeEvidence(v, node, answers));
  // A node may be unwell for a moment, such as after a late heartbeat. That must not hide a known fault.
  const all = sick
    .flatMap(evidence => diagnoseNode(evidence, changes.get(evidence.node.key)))
    .sort((one, other) => Number(one.code === 'D_UNKNOWN') - Number(other.code === 'D_UNKNOWN'));
  // The metadata of another cluster names followers that this one never had.
  const isLost = machines.every(({ code }) => code !== 'D_OTHER_CLUSTER') && isMajorityLost(v);
  if (isLost || recoveringFrontend(v) !== undefined) {
    const cluster = isLost ? [diagnoseLostMajority(v)] : unfinishedRecoveryProblems(v).map(diagnoseRecovery);
    const own = all.filter(({ code }) => !CONSEQUENCES.has(code) && !VAGUE.has(code) && code !== 'D_NOT_DEPLOYED');
    // The other nodes only wait for the cluster, so they share its diagnosis.
    const others = sick.filter(({ node }) => own.every(one => one.node !== node.key));
    const shared = others.flatMap(({ node }) =>
      cluster.map(one => ({ ...one, node: node.key, seen: containerText(node) })),
    );
    return [...cluster, ...machines, ...withHealthFailures(v, own), ...shared];
  }
  // While no FE leads, a follower that crashes on its own or cannot vote explains why the other nodes wait.
  const isExplained =
    v.rows === null &&
    (sick.some(one => isInPersistentCrashLoop(one) && isFollower(one.node)) ||
      v.frontends.some(node => isFollower(node) && whyNodeDoesNotCount(v, node) !== null));
  const nodes = withHealthFailures(v, isExplained ? all.filter(({ code }) => !CONSEQUENCES.has(code)) : all);
  return [
    ...diagnoseDamagedMajority(v, nodes, sick),
    ...machines,
    ...named.map(diagnoseRenamedRow),
    ...nodes,
    ...diagnoseBlockedRoutes(v, answers, nodes),
  ];
}

function diagnoseLostMajority(v: ClusterView, calledLost?: CalledLost): Diagnosis {
  const problem = lostMajorityProblem(v, calledLost);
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
  v: ClusterView,
  found: readonly Diagnosis[],
  sick: readonly NodeEvidence[],
): Diagnosis[] {
  const mustRejoin = ({ code, ways_out = [] }: Diagnosis): boolean =>
    UNUSABLE_METADATA.has(code) || ways_out.flat().some(one => 'run' in one && one.run === 'rejoin');
  const failures = sick.flatMap(evidence => {
    const diagnosis = found.find(one => one.node === evidence.node.key && mustRejoin(one));
    return diagnosis === undefined || evidence.node.service.kind !== 'fe' ? [] : { evidence, diagnosis };
  });

  const lost = new Set(failures.map(({ evidence }) => evidence.node.host.address));
  if (v.rows !== null || lost.size === 0 || quorumByMachines(v, lost).holdsWith('possible')) return [];

  return [diagnoseSharedError(v, failures) ?? diagnoseLostMajority(v, lost)];
}

const diagnoseRecovery = (problem: Refusal): Diagnosis => ({
  node: 'cluster',
  code: 'D_RECOVERING',
  seen: problem.message,
  cause: 'A run of `recover` has stopped before its end.',
  ...asTodo(problem),
});

/** Adds the failures of health checks, which also nodes have that answer, unless a node's diagnosis names them already. */
function withHealthFailures(v: ClusterView, found: readonly Diagnosis[]): Diagnosis[] {
  const failures = healthFindingsOf(v).flatMap(
    ({ check, level, node, message, advice = check.advice }): Diagnosis[] => {
      const { name, code = 'D_HEALTH', whyItMatters: cause } = check;
      const isTold = found.some(one => one.code === code && (one.node === node || one.node.startsWith(`${node}/`)));
      return level !== 'fail' || isTold
        ? []
        : [{ node: node ?? 'cluster', code, check: name, seen: message, cause, ...asTodo(advice) }];
    },
  );
  return [...failures, ...found];
}

const diagnoseRenamedRow = ({ row, candidateNodes, message: cause, ...advice }: UndeclaredMember): Diagnosis => ({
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

const isFollower = ({ service }: ClusterNode): boolean => service.kind === 'fe' && service.role === 'follower';

/**
 * Finds blocked connections that no node's diagnosis has reported. They can make queries fail while the leader shows
 * every node healthy.
 */
function diagnoseBlockedRoutes(
  v: ClusterView,
  answers: ReadonlyMap<string, ProbeAnswer>,
  told: readonly Diagnosis[],
): Diagnosis[] {
  const known = told.map(({ seen }) => seen).join('\n');
  return v.desired.hosts.flatMap(host => {
    const [machine, probeAnswer] = [v.machines.get(host.address), answers.get(host.address)];
    if (machine === undefined || probeAnswer === undefined) return [];
    const seen = blockedRoutes({ host, machine, fleet: v, probeAnswer }, 'nodes')
      .map(describeBlockedRoute)
      .filter(text => !known.includes(text));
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

/** Codes whose advice is to wait. They are hidden if the node crashes or has a known fault, which no wait ends. */
const ASK_FOR_PATIENCE: ReadonlySet<Diagnosis['code']> = new Set(['D_NOT_LISTENING', 'D_STARTING', 'D_STOPPING']);

/**
 * Returns the most likely reason why a node is unhealthy, from the known cluster state and the container's log alone.
 * Returns null if they show no specific cause.
 */
export function diagnoseFromLog(v: ClusterView, node: ClusterNode, log: string): Diagnosis | null {
  const logs = [{ name: `${node.service.name}/container.log`, text: log }];
  const answer: ProbeAnswer = { containers: {}, logs, connectResultsByTarget: {}, machineFacts: {} };
  const found = diagnoseNode(collectNodeEvidence(v, node, new Map([[node.host.address, answer]])));
  return withLeastRepair(v, found).find(({ code }) => !VAGUE.has(code)) ?? null;
}

/**
 * Returns the most likely causes of one node's failure.
 * @param change what this run changed before it restarted the node, if anything
 */
function diagnoseNode(evidence: NodeEvidence, change?: string): Diagnosis[] {
  const { node } = evidence;
  if (isNewNode(node)) return [{ node: node.key, ...NOT_DEPLOYED }];
  const matching = KNOWN_CAUSES.flatMap(({ code, symptom, cause, advice }): Diagnosis[] => {
    const seen = symptom(evidence);
    if (seen === null) return [];
    return [{ node: node.key, code, seen, cause, ...asTodo(typeof advice === 'function' ? advice(evidence) : advice) }];
  });
  const isBroken = matching.some(({ code }) => code === 'D_CRASHES' || !(VAGUE.has(code) || CONSEQUENCES.has(code)));
  const found = isBroken ? matching.filter(({ code }) => !ASK_FOR_PATIENCE.has(code)) : matching;
  const own = found.filter(({ code }) => !CONSEQUENCES.has(code)).slice(0, PER_NODE);
  // A node that is stopped waits for nobody.
  if (containerStoppedSymptom(evidence) !== null) return own;
  if (!isInPersistentCrashLoop(evidence)) return found.length > 0 ? found.slice(0, PER_NODE) : [unknownCause(evidence)];
  return change === undefined ? own : own.map(one => afterChange(one, change));
}

const isNewNode = (node: NodeEvidence['node']): boolean =>
  wasNodeNeverDeployed(node) && missingDataDiskOf(node) === undefined;

const NOT_DEPLOYED: Omit<Diagnosis, 'node'> = {
  code: 'D_NOT_DEPLOYED',
  seen: 'there is neither a container nor data',
  cause: 'No deploy has reached it yet.',
  ...asTodo(way`Run ${command('deploy')}.`),
};

const afterChange = (one: Diagnosis, change: string): Diagnosis => ({
  ...one,
  cause: `${one.cause} This run had just restarted it: ${change}.`,
  ...asTodo(
    anyOf(
      way`${worded({ edit: 'revert-commit' }, 'revert that change')} and ${DEPLOY}, or correct it.`,
      adviceOfDiagnosis(one),
    ),
  ),
});

function unknownCause({ node, statusRowError, logSinceLastUp }: NodeEvidence): Diagnosis {
  const row =
    node.row === null
      ? 'no row'
      : `Alive=${node.row.alive}${statusRowError === '' ? '' : `, ErrMsg: ${statusRowError}`}`;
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
    cause: 'The bastion or proxy does not lead to the machine, so nothing is known of the machine itself.',
    advice: anyOf(
      manualWay('Fix the route to the bastion,', 'reconnect'),
      way`or correct ${yamlKey('ssh.bastion')} in cluster.yaml.`,
    ),
  },
  {
    sign: 'E_HOST_KEY_CHANGED',
    code: 'D_HOST_KEY',
    cause: 'The machine shows a different host key than before: it was reinstalled, or another machine answers.',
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
    advice: anyOf(manualWay(REFUSED_SSH_PORT.todo, 'reconnect'), way`or correct ${yamlKey('ssh.port')}.`),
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
      singleWay({ edit: 'set', key: 'ssh.sudo', value: false }, 'or remove `sudo: true` from cluster.yaml.'),
    ),
  },
  {
    sign: 'E_PERMISSION',
    code: 'D_PERMISSION',
    cause: 'The SSH user may not read the data folders, so their content is unknown.',
    advice: anyOf(way`Set ${USE_SUDO} in cluster.yaml,`, manualWay('or let that user read them.', 'reconnect')),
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
    advice: manualWay('Check whether SSH reaches the machine now, and run this again.', 'reconnect'),
  },
];

const UNUSABLE_LOGIN: Omit<UnreachedCause, 'sign'> = {
  code: 'D_LOGIN',
  cause: 'This run could not log in to the machine and run its commands.',
  advice: manualWay('Log in there with `ssh` as the same user, and fix what it reports.', 'reconnect'),
};

const silentMachine = (host: CompiledHost, v: ClusterView): Omit<UnreachedCause, 'sign'> => ({
  code: 'D_UNREACHABLE',
  cause: Object.values(v.world.hosts).every(isMachineSilent)
    ? 'No machine answers over SSH: this computer lacks its network, VPN or jump host, or all machines are down.'
    : 'The machine does not answer over SSH: it is down, or its network is.',
  advice: anyOf(
    manualWay('Look at the machine’s console.', 'reconnect'),
    mayHoldLastMetadata(v, host) ? null : way`If it is away for a while, set ${yamlLine('maintenance', true)} for it.`,
    adviceForGoneMachine(v, host),
  ),
});

/**
 * Requirements on a machine without which none of its nodes can be inspected, each with its diagnosis code. The first
 * one that the machine fails is reported.
 */
const HIDING: readonly (readonly [Diagnosis['code'], MachineCondition])[] = [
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
    const { code, cause, advice } =
      UNREACHED.find(({ sign }) =>
        sign instanceof RegExp ? isOfNetwork && sign.test(seen) : sign === answer?.cause,
      ) ?? (isMachineSilent(answer) ? silentMachine(host, fleet) : UNUSABLE_LOGIN);
    return { node, code, seen: seen.slice(0, 300), cause, ...asTodo(advice) };
  }
  const examined = { host, machine: answer.value, fleet };
  for (const [code, condition] of HIDING) {
    const found = evaluateCondition(condition, examined);
    // Missing root rights are no obstacle while Docker answers, because most facts about the nodes can still be read.
    if (found === null || found.code === null || (condition === HAS_ROOT_RIGHTS && answer.value.docker.known)) continue;
    return {
      node,
      code,
      seen: (condition.findFault(examined) || '').slice(0, 300),
      cause: condition.whyItMatters,
      ...asTodo(adviceOfFix(found)),
    };
  }
  const clone = findClone(fleet, host);
  if (clone === undefined) return null;
  const problem = cloneProblem(fleet, clone);
  const seen = `its files have the address ${clone.original.address}`;
  return { node, code: 'D_CLONE', seen, cause: problem.message, ...asTodo(problem) };
}
