import { formatBytes, gibibyte } from '#compiler/base/byte-size.ts';
import { hostPort, isHostNameRatherThanIp, shortIpv6 } from '#compiler/contract/address.ts';
import { MANY_RESTARTS } from '#compiler/health/crash-checks.ts';
import type { MachineCondition } from '../planner/conditions/condition.ts';
import { describeSmallDisk } from '../planner/conditions/disks.ts';
import { parseDockerSpace } from '../planner/conditions/docker.ts';
import { describeBlockedRoute, isBlockedConnection } from '../planner/conditions/network.ts';
import { containerStatePhrase } from '../planner/world/machines/observed-machine.ts';
import { isTimedOutAnswer } from '../planner/world/nodes/member-rows.ts';
import { isContainerRunning } from '../planner/world/nodes/node-state.ts';
import { openedPorts } from '../planner/world/nodes/placement.ts';
import { quorumOf } from '../planner/world/nodes/quorum.ts';
import { machineEvidenceOf, type NodeEvidence } from './evidence.ts';
import { exitMayBeTransient, firstLogError, lastMatchingLine } from './logs.ts';

/**
 * Looks for one sign of trouble in the evidence about a node. Returns a text that quotes or describes the sign, or null
 * if it is absent. It must return null for every healthy node.
 */
export type Symptom = (evidence: NodeEvidence) => string | null;

export const logLineSymptom =
  (sign: RegExp): Symptom =>
  ({ logSinceLastUp }) =>
    lastMatchingLine(logSinceLastUp, sign);

/**
 * Returns a symptom that looks for a log line about a wait for other nodes. It skips waits that have ended, because
 * every healthy node logs a short one when it joins.
 */
export const stillWaitingLogSymptom =
  (sign: RegExp): Symptom =>
  ({ logOfCurrentWait }) =>
    lastMatchingLine(logOfCurrentWait, sign);

/**
 * Returns a symptom that finds this exception in the log, with this method among its first stack frames. Both are
 * required, because the log of a healthy start names the method too.
 */
export const stackTraceSymptom =
  (exception: string, method: string): Symptom =>
  ({ logSinceLastUp }) =>
    new RegExp(`^.*${exception}.*(?=(?:\\n\\s+at .*){1,5}\\.${method}\\()`, 'm')
      .exec(logSinceLastUp)?.[0]
      .trim()
      .slice(0, 300) ?? null;

export const errMsgColumnSymptom =
  (sign: RegExp): Symptom =>
  ({ statusRowError }) =>
    sign.test(statusRowError) ? `ErrMsg: ${statusRowError}` : null;

export const anySymptom =
  (...signs: readonly Symptom[]): Symptom =>
  evidence =>
    signs.map(sign => sign(evidence)).find(seen => seen !== null) ?? null;

export const symptomOnlyForNodeKind =
  (kind: 'fe' | 'be', sign: Symptom): Symptom =>
  evidence =>
    evidence.node.service.kind === kind ? sign(evidence) : null;

const machineProbeValue = ({ probeAnswer }: NodeEvidence, name: string): string =>
  probeAnswer?.machineFacts[name] ?? '?';

const containerStateOf = ({ probeAnswer, node }: NodeEvidence) =>
  probeAnswer?.containers[node.service.name];

/** Returns a symptom that matches Docker's error message about why the node's container could not start. */
export const dockerErrorSymptom =
  (sign: RegExp): Symptom =>
  evidence => {
    const error = containerStateOf(evidence)?.error ?? '';
    return sign.test(error) ? error : null;
  };

/**
 * Returns a symptom that is present if the node's machine fails this requirement. Its text is the sentence that the
 * `doctor` command and a deploy show for that failure.
 */
export const failedConditionSymptom =
  ({ findFault }: Pick<MachineCondition, 'findFault'>): Symptom =>
  evidence => {
    const examined = machineEvidenceOf(evidence);
    return (examined !== null && findFault(examined)) || null;
  };

/** A disk with fewer free bytes than this may be the reason why a node is down. */
const MIN_FREE_BYTES = gibibyte;

export function fullStorageDiskSymptom(evidence: NodeEvidence): string | null {
  const folders = evidence.node.service.folders.flatMap(({ use, host }) =>
    use === 'storage' ? host : [],
  );
  return failedConditionSymptom({
    findFault: examined => describeSmallDisk(examined, folders, MIN_FREE_BYTES),
  })(evidence);
}

export function fullDockerDiskSymptom(evidence: NodeEvidence): string | null {
  const space = parseDockerSpace(machineProbeValue(evidence, 'docker_space'));
  if (space === null || space.freeBytes >= MIN_FREE_BYTES) return null;
  return `${formatBytes(space.freeBytes)} free on the disk of Docker's own folder ${space.folder}`;
}

/** Matches the node's process name in an OOM kill. The kernel log also has kills of other programs, and old ones. */
const KILLED = { fe: /\(java\)/, be: /\(starrocks_be\)/ };

export function outOfMemorySymptom(evidence: NodeEvidence): string | null {
  const state = containerStateOf(evidence);
  const code = state?.exit_code ?? evidence.node.container?.exit?.code;
  if (state?.oom_killed ?? evidence.node.container?.exit?.oom_killed) {
    // The exit code is 0 once Docker has started the container again.
    return code ? `the container exited with ${code}, OOMKilled` : 'Docker says OOMKilled';
  }

  const last = machineProbeValue(evidence, 'last_oom_kill');
  return code === 137 && KILLED[evidence.node.service.kind].test(last)
    ? `the container exited with 137, and the kernel log says: ${last}`
    : null;
}

/** The words are those of the JVM, of a BE, of the C++ libraries, and of bash. */
export const refusedThreadSymptom = logLineSymptom(
  /unable to create (?:new )?native thread|Cannot create (?:worker GC|VM) thread|(?:Could not create thread|thread_resource_error|what\(\)|fork(?:: retry)?): +Resource temporarily unavailable/,
);

export const refusedMemorySymptom = logLineSymptom(
  /Native memory allocation \(\w+\) failed|Could not reserve enough space for/,
);

/** Quotes the line that names the option, if there is one. The JVM's general lines also follow a lack of resources. */
export const refusedJvmOptionSymptom = anySymptom(
  logLineSymptom(
    /Unrecognized (?:VM )?option|Improperly specified VM option|Error opening (?:log|zip) file|Could not (?:open (?:settings|options) file|find agent library|start recording)|Error: (?:Config|Password|Access) file |Multiple garbage collectors|Initial heap size set to/,
  ),
  evidence =>
    refusedMemorySymptom(evidence) === null && refusedThreadSymptom(evidence) === null
      ? lastMatchingLine(
          evidence.logSinceLastUp,
          /Could not create the Java Virtual Machine|Error occurred during initialization of/,
        )
      : null,
);

/** Finds a crash from missing AVX2 in the log. Skips processors other than x86-64, which need no AVX2. */
export const illegalInstructionSymptom: Symptom = evidence =>
  machineProbeValue(evidence, 'avx2') === '-'
    ? null
    : lastMatchingLine(
        evidence.logSinceLastUp,
        /SIGILL|Illegal instruction|CPU flags check failed/,
      );

export function portInUseSymptom({ node }: NodeEvidence): string | null {
  const isOwnPort = (port: number): boolean =>
    Object.values(openedPorts(node.service)).includes(port);
  const strangers = node.machine?.listeners.filter(
    ({ service, port }) => service !== node.service.name && isOwnPort(port),
  );

  // Prefer a listener whose process is known. The owner is `?` while a process is exiting.
  const stranger = strangers?.find(listener => listener.owner_process !== '?') ?? strangers?.[0];
  return stranger === undefined
    ? null
    : `port ${stranger.port} is held by ${stranger.service ?? stranger.owner_process}`;
}

/**
 * Only a process younger than this can be in a crash loop. Docker's restart count alone cannot tell, because it covers
 * the container's whole life.
 */
const YOUNG_SECONDS = 120;

export function crashLoopSymptom(evidence: NodeEvidence): string | null {
  const { node } = evidence;
  const state = containerStateOf(evidence);
  const status = state?.status ?? node.container?.state;
  const restarts = state?.restarts ?? node.container?.restarts ?? 0;

  const ageSeconds =
    Number(machineProbeValue(evidence, 'now')) -
    Date.parse(node.container?.started_at ?? '') / 1000;
  // If the machine's time is unknown, take a recorded exit code as the sign that the process has just restarted.
  const isYoung = Number.isNaN(ageSeconds)
    ? node.container?.exit !== undefined
    : ageSeconds < YOUNG_SECONDS;
  const isBetweenCrashes = status === 'running' && restarts >= MANY_RESTARTS && isYoung;
  if (status !== 'restarting' && !isBetweenCrashes) return null;

  const code =
    status === 'restarting' && state !== undefined ? `, exit code ${state.exit_code}` : '';
  const error = firstLogError(evidence.logSinceLastUp);
  return `${restarts} restarts${code}${error === null ? '' : `: ${error}`}`;
}

/**
 * Whether a node is in a crash loop that is its own fault. Exits that end when other nodes return, such as those of an
 * FE without a majority, do not count.
 */
export const isInPersistentCrashLoop = (evidence: NodeEvidence): boolean =>
  crashLoopSymptom(evidence) !== null && !exitMayBeTransient(evidence.logSinceLastUp);

/** Returns the cluster ids on the node's disk and in SHOW FRONTENDS; null if they agree or one is unknown. */
function clusterIds({
  view,
  node,
}: NodeEvidence): { readonly idOnDisk: string; readonly idInStatusRows: string } | null {
  const idInStatusRows = view.rows?.frontends[0]?.cluster_id;
  const data = node.service.kind === 'fe' ? node.machine?.fe : node.machine?.be[node.service.name];
  const idOnDisk = data?.cluster_id ?? null;

  const differ = idInStatusRows !== undefined && idOnDisk !== null && idOnDisk !== idInStatusRows;
  return differ ? { idOnDisk, idInStatusRows } : null;
}

const countFrontendsWithId = ({ view }: NodeEvidence, id: string): number =>
  view.frontends.filter(({ machine }) => machine?.fe.cluster_id === id).length;

/**
 * Detects that SHOW FRONTENDS was answered by an FE that has accidentally founded a separate cluster: more FEs store
 * this node's cluster id than the id in the answer. This can happen while the real leader is down, and the user must
 * then not be told to move this node's data aside.
 */
export function answerFromOtherClusterSymptom(evidence: NodeEvidence): string | null {
  const ids = clusterIds(evidence);
  if (ids === null) return null;

  const withOwnId = countFrontendsWithId(evidence, ids.idOnDisk);
  if (withOwnId <= countFrontendsWithId(evidence, ids.idInStatusRows)) return null;

  const { rows, frontends } = evidence.view;
  return `${rows?.answering_fe} shows the cluster ${ids.idInStatusRows}, and ${withOwnId} of ${frontends.length} FEs carry ${ids.idOnDisk}`;
}

/**
 * Compares the cluster id on the node's disk with the one in SHOW FRONTENDS. ErrMsg cannot be used for this: on a real
 * cluster it stays empty for the first half minute.
 */
export function clusterIdMismatchSymptom(evidence: NodeEvidence): string | null {
  const ids = clusterIds(evidence);
  return ids === null || answerFromOtherClusterSymptom(evidence) !== null
    ? null
    : `cluster id ${ids.idOnDisk} on the disk, and ${ids.idInStatusRows} in SHOW FRONTENDS`;
}

/** Detects an FE that chose another IP than the declared one. FrontendOptions.initAddrUseIp logs the choice. */
export function addressMismatchSymptom({ node, logSinceLastUp }: NodeEvidence): string | null {
  const line = lastMatchingLine(logSinceLastUp, /Use IP init local addr, IP: /);
  const [, logged] = /IP: \S*\/(\d+\.\d+\.\d+\.\d+|[\da-f]+:[\da-f:]+)/.exec(line ?? '') ?? [];
  const chosenAddress = shortIpv6(logged ?? '') ?? logged;
  if (chosenAddress === undefined || isHostNameRatherThanIp(node.host.address)) return null;

  return chosenAddress === node.host.address ? null : line;
}

export function lostQuorumSymptom({ view }: NodeEvidence): string | null {
  const { voters, needed } = quorumOf(view);
  if (view.rows !== null || voters.length === 0) return null;

  const running = voters.filter(({ node }) => node !== null && isContainerRunning(node)).length;
  return running < needed
    ? `${running} of ${voters.length} followers run, and ${needed} are needed`
    : null;
}

export function blockedConnectionsSymptom({ routes }: NodeEvidence): string | null {
  const blocked = routes.filter(route => isBlockedConnection(route.connectResult));
  return blocked.length === 0 ? null : blocked.map(describeBlockedRoute).join(', ');
}

/** Extracts the host and port of an unreachable FE from a log line of be-entrypoint.sh; they are at index 1 and 2. */
const unreachableFrontendIn = (line: string): readonly (string | undefined)[] =>
  /Can this machine reach \[?([\w.:-]+)\]?:(\d+)\?/.exec(line) ?? [];

export function wrongFeHostSymptom({ view, logOfCurrentWait }: NodeEvidence): string | null {
  const line = lastMatchingLine(logOfCurrentWait, /be-entrypoint: .*[\w\]]:\d+/);
  if (line === null) return null;

  const [, host, port] =
    /([\w.:-]+)\]?:(\d+) (?:answers|does)/.exec(line) ?? unreachableFrontendIn(line);
  if (host === undefined) return null;

  const isFe = view.frontends.some(fe => fe.host.address === host);
  return isFe && Number(port) === view.desired.fe_ports.query_port ? null : line;
}

/**
 * While there is no leader, finds a connection that a deployed FE refuses. FEs that are not deployed yet refuse
 * connections too, but no node waits for them.
 */
export function refusedConnectionSymptom({ view, routes }: NodeEvidence): string | null {
  if (view.rows !== null) return null;

  const deployed = new Set(
    view.frontends.filter(fe => fe.container !== null).map(fe => fe.host.address),
  );
  const refused = routes.find(
    route => route.connectResult === 'refused' && deployed.has(route.toAddress),
  );
  return refused === undefined
    ? null
    : `${refused.fromAddress} is refused by ${hostPort(refused.toAddress, refused.port)}`;
}

export function portNotListeningSymptom({
  statusRowError,
  node,
  routes,
}: NodeEvidence): string | null {
  if (!isContainerRunning(node)) return null;

  const refused = routes.find(
    route => route.toAddress === node.host.address && route.connectResult === 'refused',
  );
  if (refused !== undefined)
    return `${hostPort(refused.toAddress, refused.port)} (${refused.portName}) refuses ${refused.fromAddress}`;
  return /Connection refused/i.test(statusRowError) ? `ErrMsg: ${statusRowError}` : null;
}

export function healthCheckTimeoutSymptom({ view, node }: NodeEvidence): string | null {
  const answer = view.world.node_answers[node.key];
  return isTimedOutAnswer(answer) ? answer.reason : null;
}

/** Detects a container that somebody stopped or paused. Docker would have restarted one that exited by itself. */
export const containerStoppedSymptom: Symptom = ({ node }) =>
  node.container?.state === 'exited' || node.container?.state === 'paused'
    ? `its container ${containerStatePhrase(node.container)}`
    : null;
