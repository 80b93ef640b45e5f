import {
  type Advice,
  anyOf,
  byHand,
  command,
  DEPLOY,
  manualWay,
  phrase,
  type RemedyPhrase,
  revertKey,
  waiting,
  way,
  worded,
  yamlKey,
  yamlKeyUnder,
} from '#compiler/base/way-out.ts';
import { CACHE_FULL, DISK_FULL } from '#compiler/health/backend-checks.ts';
import { CLOCK_MATCHES_FRONTENDS } from '../planner/conditions/clock.ts';
import {
  adviceOfFix,
  fixForCondition,
  type MachineCondition,
  refusalCodeOf,
} from '../planner/conditions/condition.ts';
import { META_DISK_HAS_SPACE } from '../planner/conditions/disks.ts';
import {
  DOCKER_ALLOWS_ULIMITS,
  DOCKER_HAS_SPACE,
  DOCKER_IS_RECENT,
} from '../planner/conditions/docker.ts';
import { HAS_AVX2, HAS_ENOUGH_MEMORY } from '../planner/conditions/hardware-and-kernel.ts';
import { REACHES_OTHER_MACHINES, REVERSE_DNS_RESPONDS } from '../planner/conditions/network.ts';
import { PORTS_ARE_FREE } from '../planner/conditions/ports.ts';
import { runThatStopped, type UnfinishedRun } from '../planner/verify/unfinished-runs.ts';
import { findMisplacedData } from '../planner/world/disks/misplaced-data.ts';
import {
  isKeptFromStarting,
  missingDataDiskOf,
  missingMountsOf,
} from '../planner/world/disks/missing-mounts.ts';
import { findOlderCopy } from '../planner/world/disks/older-copies.ts';
import { hasMovedWithoutTablets } from '../planner/world/machines/moved-machines.ts';
import { containerStatePhrase } from '../planner/world/machines/observed-machine.ts';
import {
  adviceForForeignData,
  dockerStop,
  MOUNT_IT,
  RUN_DEPLOY,
} from '../planner/world/nodes/node-advice.ts';
import {
  emptiedStorageFolders,
  isContainerRunning,
  isRunningWithLostData,
  lacksData,
} from '../planner/world/nodes/node-state.ts';
import { adviceForOtherPort, hasRowWithOtherPort } from '../planner/world/nodes/other-port.ts';
import { isComputeService } from '../planner/world/nodes/placement.ts';
import { canRejoin, placeOfNode, rejoinCommand } from '../planner/world/refusal.ts';
import { SKIP_UNKNOWN_ENTRIES } from '../planner/world/settings/journal-skipping.ts';
import { REPLACE_ADOPTED_CONTAINER } from '../planner/world/settings/overwritten-files.ts';
import { errorAnswerOf } from '../planner/world/world.ts';
import type { Diagnosis } from './diagnosis.ts';
import { machineEvidenceOf, type NodeEvidence } from './evidence.ts';
import {
  adviceToPatch,
  adviceWithoutLeader,
  ROLL_BACK,
  UNKNOWN_ENTRY,
  UNREADABLE_METADATA,
} from './refused-metadata.ts';
import {
  addressMismatchSymptom,
  answerFromOtherClusterSymptom,
  anySymptom,
  blockedConnectionsSymptom,
  clusterIdMismatchSymptom,
  containerStoppedSymptom,
  crashLoopSymptom,
  dockerErrorSymptom,
  errMsgColumnSymptom,
  failedConditionSymptom,
  fullDockerDiskSymptom,
  fullStorageDiskSymptom,
  healthCheckTimeoutSymptom,
  illegalInstructionSymptom,
  logLineSymptom,
  lostQuorumSymptom,
  outOfMemorySymptom,
  portInUseSymptom,
  portNotListeningSymptom,
  refusedConnectionSymptom,
  refusedJvmOptionSymptom,
  refusedMemorySymptom,
  refusedThreadSymptom,
  type Symptom,
  stackTraceSymptom,
  stillWaitingLogSymptom,
  symptomOnlyForNodeKind,
  wrongFeHostSymptom,
} from './symptoms.ts';

/** A known reason why a node is unhealthy: how to recognise it, how to explain it, and what the user should do. */
export interface KnownCause {
  readonly code: Diagnosis['code'];
  readonly symptom: Symptom;
  readonly cause: string;
  readonly advice: Advice | ((evidence: NodeEvidence) => Advice);
}

export const adviceOfCause = ({ advice }: KnownCause, evidence: NodeEvidence): Advice =>
  typeof advice === 'function' ? advice(evidence) : advice;

/**
 * Builds a `KnownCause` from a requirement on machines (`condition`), so that a diagnosis gives the same explanation
 * and fix as the `doctor` command and a deploy.
 */
const causeFromCondition = (
  condition: MachineCondition,
  code: KnownCause['code'],
  symptom: Symptom,
  cause = condition.whyItMatters,
): KnownCause => ({
  code,
  symptom,
  cause,
  advice: evidence => {
    const examined = machineEvidenceOf(evidence);
    return examined === null
      ? way`Run ${command('doctor')}.`
      : adviceOfFix(fixForCondition(condition, examined), refusalCodeOf(condition, examined));
  },
});

const emptyFolders: Symptom = ({ view, node }) => {
  const folders = emptiedStorageFolders(node);
  if (folders.length > 0) return `${folders.join(' and ')} is empty`;
  return lacksData(node) || hasMovedWithoutTablets(view, node)
    ? 'a storage folder is empty, and the leader counts tablets on this BE'
    : null;
};

export const LOGS = worded({ run: 'logs' }, '`logs`');
const LOOK_AGAIN = waiting('look again in a minute');

const rejoinDamaged = ({ node }: NodeEvidence): RemedyPhrase =>
  phrase`run ${rejoinCommand(node, 'damaged')}: it moves the data aside, and the node copies everything from the others`;

const rejoinAdvice = (evidence: NodeEvidence): Advice => way`${rejoinDamaged(evidence)}.`;

/** Returns what starts a node that has no data left. `rejoin` first checks that the others have everything. */
const startEmpty = ({ node }: NodeEvidence): RemedyPhrase =>
  canRejoin(node) ? phrase`run ${rejoinCommand(node, 'empty')}` : RUN_DEPLOY;

const keepsSomeData = ({ node: { machine, service } }: NodeEvidence): boolean =>
  machine?.be[service.name]?.storage === 'partial';

/** A deploy only waits for a container that runs, so the node must stop before it gets the compiled files back. */
const editedFilesAdvice = ({ node }: NodeEvidence): Advice =>
  way`Run ${dockerStop(node)} on that machine, then ${RUN_DEPLOY}: that puts the compiled files back, and starts the node.`;

const unreadableDataAdvice = (evidence: NodeEvidence): Advice =>
  anyOf(ROLL_BACK, way`Otherwise ${rejoinDamaged(evidence)}.`);

/** An FE can rejoin only under a leader, and then replays the same journal as before. */
const unreadableMetadataAdvice = (evidence: NodeEvidence): Advice =>
  evidence.view.rows === null
    ? adviceWithoutLeader(evidence)
    : anyOf(unreadableDataAdvice(evidence), adviceToPatch(evidence));

const refusedConf: Symptom = anySymptom(
  logLineSymptom(
    /InvalidConfException|no such env variable|Non-existent environment variable|Invalid value of config|Failed to parse mem limit/i,
  ),
  logLineSymptom(
    /Invalid edit log type|Invalid run_mode|parse config storage path failed|wrong cidr format|_queue_size shoule be greater/,
  ),
  // A fallback: this general error follows the more useful log line that names the wrong key.
  logLineSymptom(/error read config file/),
  stillWaitingLogSymptom(/is not KEY=value|must be (?:a port|an IPv[46] address|0 or 1)/),
);

const refusedJvmOptions = symptomOnlyForNodeKind('fe', refusedJvmOptionSymptom);

/** No key of cluster.yaml reaches the conf file of an adopted container. */
const isAdopted = ({ node }: NodeEvidence): boolean => node.container?.is_adopted === true;

const stoppingRun = ({ view, node }: NodeEvidence): UnfinishedRun | null =>
  runThatStopped(view, node.key);

const NO_IMAGE = /manifest unknown|pull access denied|no such image/i;
const NO_LIMITS = /error setting rlimit/i;

const missingImage: Symptom = ({ node: { machine, service, container } }) => {
  const lacksImage = machine?.image_ids_by_reference[service.image] === null;
  return lacksImage && container === null
    ? `${service.image} is not on the machine, and there is no container`
    : null;
};

const missingMount: Symptom = ({ node }) => {
  if (node.container === null) return missingDataDiskOf(node)?.message ?? null;
  return isContainerRunning(node) ? null : (missingMountsOf(node)[0]?.message ?? null);
};

/** Finds an error of Docker that no missing mount, image or limit explains. */
const otherDockerError: Symptom = evidence => {
  const lacksMount = missingMountsOf(evidence.node).some(({ kind }) => kind !== 'scratch');
  const knownError = anySymptom(dockerErrorSymptom(NO_IMAGE), dockerErrorSymptom(NO_LIMITS));
  return lacksMount || knownError(evidence) !== null ? null : dockerErrorSymptom(/\S/)(evidence);
};

/** Finds an empty data folder of a node that neither runs on without its data nor has its disks mixed up. */
const dataLostBeforeStart: Symptom = evidence => {
  const { node } = evidence;
  if (isRunningWithLostData(node) || node.state.data === 'misplaced') return null;

  const refusedStart = stillWaitingLogSymptom(
    /NOT STARTED: (?!.* older copy).*Is its disk mounted\?/,
  );
  return anySymptom(refusedStart, emptyFolders)(evidence);
};

/**
 * The known reasons why a node is unhealthy. If several match, the earlier one is the more likely. The log patterns
 * come from StarRocks' source (NodeMgr, heartbeat_server.cpp, MetaHelper), from BDB JE and Docker, or from the logs of
 * real FEs.
 */
export const KNOWN_CAUSES: readonly KnownCause[] = [
  // --- Causes that keep the container from running at all
  {
    code: 'D_IMAGE',
    symptom: anySymptom(dockerErrorSymptom(NO_IMAGE), missingImage),
    cause:
      'There is no container: the image could not be pulled, or no deploy has reached this machine yet.',
    advice: way`${RUN_DEPLOY}. If the pull fails, run \`docker pull\` for that image on the machine: the error shows whether the registry, the name or the login is wrong.`,
  },
  causeFromCondition(DOCKER_ALLOWS_ULIMITS, 'D_ULIMIT', dockerErrorSymptom(NO_LIMITS)),
  {
    code: 'D_NOT_MOUNTED',
    symptom: missingMount,
    cause: 'The machine lacks a disk or a file that its container mounts.',
    advice: way`${byHand('mount', 'mount the disk, or put the file back')}. If the node does not start within a minute, run ${command('start')}.`,
  },
  {
    code: 'D_NOT_STARTED',
    symptom: otherDockerError,
    cause: 'Docker could not start its container.',
    advice: way`${byHand('other', 'fix the error that Docker reports on that machine')}, then ${RUN_DEPLOY}.`,
  },
  {
    code: 'D_OPEN_FILES',
    symptom: symptomOnlyForNodeKind('be', logLineSymptom(/File descriptor number is less than/)),
    cause: 'Its container may open fewer files than a BE demands.',
    advice: way`Raise ${yamlKey('ulimits.nofile')} in cluster.yaml to \`min_file_descriptor_number\` or more: 60000, unless \`be_conf\` sets it.`,
  },
  {
    code: 'D_OPEN_FILES',
    symptom: logLineSymptom(/Too many open files(?! in system)/),
    cause: 'It has opened as many files and connections as its container may.',
    advice: way`Raise ${yamlKey('ulimits.nofile')} in cluster.yaml.`,
  },
  causeFromCondition(
    HAS_ENOUGH_MEMORY,
    'D_OOM',
    refusedMemorySymptom,
    'The kernel refuses the memory that the JVM asks for.',
  ),
  causeFromCondition(
    HAS_ENOUGH_MEMORY,
    'D_OOM',
    outOfMemorySymptom,
    'The kernel killed it: the machine, or its container, ran out of memory.',
  ),
  causeFromCondition(
    HAS_AVX2,
    'D_NO_AVX2',
    symptomOnlyForNodeKind(
      'be',
      anySymptom(failedConditionSymptom(HAS_AVX2), illegalInstructionSymptom),
    ),
  ),
  {
    code: 'D_OTHER_PROCESSOR',
    symptom: logLineSymptom(/exec format error/i),
    cause: 'Its image is for another kind of processor.',
    advice: way`${byHand('remove-container', 'delete the container and its image on that machine (`docker rm -f`, `docker image rm -f`)')}, then ${RUN_DEPLOY}.`,
  },
  causeFromCondition(
    PORTS_ARE_FREE,
    'D_PORT_TAKEN',
    anySymptom(
      portInUseSymptom,
      logLineSymptom(/Fail to listen \S+:\d+/),
      // `dint not start correctlr` is no typo of ours: StarRocks 4 spells it so.
      logLineSymptom(
        /is already in use\. will exit|Address already in use|BindException|(?:service|server) did not start correctly|server dint not start correctlr|Fail to start BackendService thrift server on port|Its port might be occupied/i,
      ),
    ),
  ),
  {
    code: 'D_PERMISSION',
    // Keep the pattern narrow: healthy logs have similar lines about users without a privilege, and from Hadoop
    // (`Permission denied: user=`).
    symptom: logLineSymptom(
      /Permission denied(?!: user=)|java\.nio\.file\.AccessDeniedException|\/(?:meta|storage|log|state)\b.*Operation not permitted|Operation not permitted, .*\/(?:meta|storage|log|state)\b/i,
    ),
    cause: 'The process may not write to one of its folders.',
    advice: manualWay(
      'Check owner, mode and attributes (`lsattr`) of the data and log folders on the machine; SELinux needs the label container_file_t.',
    ),
  },
  causeFromCondition(
    META_DISK_HAS_SPACE,
    'D_META_DISK',
    symptomOnlyForNodeKind(
      'fe',
      anySymptom(
        logLineSymptom(/No space left on device|meta dir.*less than/i),
        failedConditionSymptom(META_DISK_HAS_SPACE),
      ),
    ),
  ),
  {
    code: 'D_STORAGE_DISK',
    // Older patches spell it `Capaticy`. A query with too large a column has that status too, so it counts only for a file.
    symptom: symptomOnlyForNodeKind(
      'be',
      anySymptom(
        logLineSymptom(
          /No space left on device|reach capacity limit|exceed limit usage|write data to file.*Capa(?:cit|tic)y limit exceeded/i,
        ),
        fullStorageDiskSymptom,
      ),
    ),
    cause: 'A storage disk of the node is full.',
    advice: ({ node }) => (isComputeService(node.service) ? CACHE_FULL : DISK_FULL).advice,
  },
  {
    code: 'D_STORAGE_UNWRITABLE',
    symptom: symptomOnlyForNodeKind(
      'be',
      logLineSymptom(
        /read write test file failed|meet too many error disks|init path failed, error=IO error.*(?:Input\/output error|Read-only file system)/,
      ),
    ),
    cause: 'The BE cannot write to a storage folder: its disk is full, read-only or broken.',
    advice: manualWay('Look at that disk with `df -h` and `dmesg` on the machine.'),
  },
  {
    code: 'D_STORAGE_UNWRITABLE',
    symptom: symptomOnlyForNodeKind(
      'fe',
      logLineSymptom(/\/meta\b.*(?:Read-only file system|Input\/output error)/),
    ),
    cause: 'The FE cannot write to its metadata folder: the disk is read-only or broken.',
    advice: manualWay('Look at that disk with `mount` and `dmesg` on the machine.'),
  },
  causeFromCondition(DOCKER_HAS_SPACE, 'D_ENGINE_DISK', fullDockerDiskSymptom),
  {
    code: 'D_CONF',
    symptom: evidence =>
      isAdopted(evidence) ? (refusedConf(evidence) ?? refusedJvmOptions(evidence)) : null,
    cause: 'Its container was adopted, and does not start with the conf file that it mounts.',
    advice: REPLACE_ADOPTED_CONTAINER,
  },
  {
    code: 'D_CONF',
    symptom: evidence => (isAdopted(evidence) ? null : refusedConf(evidence)),
    cause: 'The process does not understand a line of its conf.',
    advice: ({ node }) => way`Correct ${yamlKey(`${node.service.kind}_conf`)} in cluster.yaml.`,
  },
  {
    code: 'D_CONF',
    symptom: symptomOnlyForNodeKind(
      'fe',
      logLineSymptom(
        /does not support modification, the expected value|Unmatched run mode between config file|default_master_key removed in config|init default master key failed/,
      ),
    ),
    cause: 'Its conf changes a setting that is fixed when a cluster is bootstrapped.',
    advice: way`${worded({ edit: 'revert-commit' }, 'revert that change')}, and ${DEPLOY}. Only a new cluster can have the other value.`,
  },
  // StarRocks' start script prints this line if `java -version` has failed.
  causeFromCondition(DOCKER_IS_RECENT, 'D_JVM', evidence => {
    const { host, machine } = evidence.node;
    const isOld =
      machine !== null && DOCKER_IS_RECENT.findFault({ host, machine, fleet: evidence.view });
    return isOld ? logLineSymptom(/JDK +is not supported/)(evidence) : null;
  }),
  {
    code: 'D_THREADS',
    symptom: refusedThreadSymptom,
    cause: 'The kernel refuses it another thread. A larger heap does not help.',
    advice: anyOf(
      way`Raise ${yamlKey('ulimits.nproc')}, which counts unless the node runs as root.`,
      manualWay(
        'Or raise the limit that the machine has reached: `kernel.threads-max`, `kernel.pid_max`, `vm.max_map_count`, or `DefaultTasksMax` of systemd.',
      ),
    ),
  },
  {
    code: 'D_JVM',
    symptom: symptomOnlyForNodeKind(
      'fe',
      logLineSymptom(/OutOfMemoryError(?:: (?:Java heap space|GC overhead limit)| thrown from)/),
    ),
    cause: 'Its heap is too small.',
    advice: way`Raise ${yamlKeyUnder('resources', 'fe_heap')}.`,
  },
  {
    code: 'D_JVM',
    symptom: symptomOnlyForNodeKind(
      'fe',
      logLineSymptom(
        /OutOfMemoryError: (?:Metaspace|Compressed class space|.*direct buffer memory)/i,
      ),
    ),
    cause: 'The JVM has reached a limit for memory outside its heap.',
    advice: way`Raise that limit in ${yamlKey('fe_java_options')}: \`-XX:MaxMetaspaceSize\`, \`-XX:CompressedClassSpaceSize\` or \`-XX:MaxDirectMemorySize\`.`,
  },
  {
    code: 'D_JVM',
    symptom: evidence => (isAdopted(evidence) ? null : refusedJvmOptions(evidence)),
    cause: 'The JVM does not start with these options.',
    advice: way`Correct ${yamlKey('fe_java_options')}. A file or folder that an option names must be in the container: \`fe_files\` mounts it.`,
  },
  {
    code: 'D_JVM',
    symptom: symptomOnlyForNodeKind('fe', logLineSymptom(/Error: JDK \S+ is not supported/)),
    cause: 'Its Java is too old for this release.',
    advice: way`Remove \`JAVA_HOME\` from ${yamlKey('fe_env')}, or use an image with a newer Java.`,
  },
  // --- Causes in a node's metadata, or in the cluster id and token that it has stored
  {
    code: 'D_DROPPED',
    symptom: symptomOnlyForNodeKind(
      'fe',
      logLineSymptom(
        /current node is not added to the cluster, will exit|is no longer a member of the group|is removed\. will exit|leads the cluster without this FE/i,
      ),
    ),
    cause: 'This FE was dropped from the cluster and still has the metadata of its old identity.',
    advice: way`${RUN_DEPLOY}: it moves that metadata aside and lets the FE join again.`,
  },
  {
    code: 'D_META_PARTIAL',
    symptom: symptomOnlyForNodeKind(
      'fe',
      anySymptom(
        logLineSymptom(
          /bdb dir is empty|role file and version file must both exist|DatabaseNotFoundException.*_jeRepGroupDB/i,
        ),
        stillWaitingLogSymptom(/NOT STARTED: .*(?:is incomplete|cannot be trusted)/),
      ),
    ),
    cause: 'Its metadata is incomplete: a join was interrupted, or files were lost.',
    advice: way`${RUN_DEPLOY}: it moves the broken metadata aside and lets the FE join again from the others.`,
  },
  {
    code: 'D_NEWER_META',
    symptom: symptomOnlyForNodeKind('fe', logLineSymptom(UNKNOWN_ENTRY)),
    cause: 'A newer release wrote a journal entry that the release of this FE cannot read.',
    advice: anyOf(
      way`${revertKey('starrocks.version', 'return to the newer release')}.`,
      way`Or set ${worded({ edit: 'set', key: `fe_conf.${SKIP_UNKNOWN_ENTRIES}`, value: true }, `\`${SKIP_UNKNOWN_ENTRIES}: true\` in \`fe_conf\``)}, and ${DEPLOY}: that gives up the change in this entry. Remove the setting once all FEs run, and the deploy keeps it until an image has replaced the entry.`,
    ),
  },
  {
    code: 'D_META_UNREADABLE',
    symptom: symptomOnlyForNodeKind('fe', evidence =>
      logLineSymptom(UNKNOWN_ENTRY)(evidence) === null
        ? logLineSymptom(UNREADABLE_METADATA)(evidence)
        : null,
    ),
    cause:
      'It cannot read its own metadata: a file is damaged, another release wrote it, or its release has a bug.',
    advice: unreadableMetadataAdvice,
  },
  {
    code: 'D_JOURNAL_DAMAGED',
    symptom: symptomOnlyForNodeKind(
      'fe',
      logLineSymptom(/Can not find the key\[\d+\] in .*: key too small/),
    ),
    cause:
      'Its journal begins later than its image of the metadata ends, so the changes in between are missing.',
    advice: rejoinAdvice,
  },
  {
    code: 'D_JOURNAL_DAMAGED',
    symptom: symptomOnlyForNodeKind(
      'fe',
      anySymptom(
        logLineSymptom(/^\S*LogVerificationException: Log is invalid/),
        logLineSymptom(/LOG_CHECKSUM/),
        // Quote this line last: it suggests deleting a marker file, and the FE would then run on the damaged journal.
        logLineSymptom(/persistent data corruption that was detected earlier/),
      ),
    ),
    cause: 'Its copy of the journal is damaged, for example by a power loss or a failing disk.',
    advice: rejoinAdvice,
  },
  {
    code: 'D_TABLETS_DAMAGED',
    symptom: symptomOnlyForNodeKind(
      'be',
      logLineSymptom(
        /init path failed, error=Corruption|failure when scan rockdb tablet metas.*(?:Corruption|checksum mismatch)/,
      ),
    ),
    cause: 'The headers of its tablets are damaged, for example by a power loss or a failing disk.',
    advice: rejoinAdvice,
  },
  {
    code: 'D_TABLETS_DAMAGED',
    symptom: symptomOnlyForNodeKind('be', logLineSymptom(/load tablets encounter failure/)),
    cause:
      'It cannot load some of its tablets: their headers are damaged, or another release wrote them.',
    advice: unreadableDataAdvice,
  },
  {
    code: 'D_MISPLACED',
    symptom: anySymptom(
      ({ node }) => findMisplacedData(node)?.message ?? null,
      stillWaitingLogSymptom(/NOT STARTED: .* holds the data of another BE/),
    ),
    cause: 'Its disks have probably changed places. No data is known to be lost.',
    advice: ({ node }) =>
      findMisplacedData(node)?.advice ?? way`${byHand('mount', 'mount each disk where it was')}.`,
  },
  {
    code: 'D_OLDER_COPY',
    symptom: anySymptom(
      ({ node }) => findOlderCopy(node)?.message ?? null,
      stillWaitingLogSymptom(/NOT STARTED: .* holds an older copy/),
    ),
    cause: 'It does not start with older data than it last ran with.',
    advice: ({ node }) =>
      findOlderCopy(node)?.advice ?? way`If a disk is not mounted, ${MOUNT_IT}.`,
  },
  {
    code: 'D_DATA_LOST',
    symptom: evidence => (isRunningWithLostData(evidence.node) ? emptyFolders(evidence) : null),
    cause: 'It runs without the data that it had in a folder, so queries that read there may fail.',
    advice: evidence =>
      anyOf(
        way`If a disk is not mounted, ${MOUNT_IT}.`,
        way`Otherwise ${RUN_DEPLOY} now: that stops the BE first.${keepsSomeData(evidence) ? '' : phrase` If it stays down, ${startEmpty(evidence)}.`}`,
      ),
  },
  {
    code: 'D_DATA_LOST',
    symptom: dataLostBeforeStart,
    cause: 'It was part of this cluster, but a data folder of it is empty now.',
    advice: evidence =>
      anyOf(
        way`If a disk is not mounted, ${MOUNT_IT} and restart the container.`,
        way`If the data is lost for good, ${keepsSomeData(evidence) ? RUN_DEPLOY : startEmpty(evidence)}: the node starts without that data if the other nodes have it.`,
      ),
  },
  {
    code: 'D_ROLE_CONFLICT',
    symptom: symptomOnlyForNodeKind(
      'fe',
      logLineSymptom(
        /current node role is \S+ not match|role.*not match with frontend recorded role/i,
      ),
    ),
    cause: 'Its metadata has another role than its row in SHOW FRONTENDS.',
    advice: rejoinAdvice,
  },
  {
    code: 'D_WRONG_MODE',
    symptom: symptomOnlyForNodeKind('fe', logLineSymptom(/The FQDN of the parsed address/i)),
    cause: 'It was started with another host type (IP or FQDN) than the one in its metadata.',
    advice: way`Write its ${yamlKey('address')} in cluster.yaml as SHOW FRONTENDS has it: a name for FQDN mode, an address for IP mode.`,
  },
  {
    code: 'D_OLD_EPOCH',
    symptom: symptomOnlyForNodeKind('be', errMsgColumnSymptom(/Out-dated epoch/i)),
    cause:
      'It has obeyed a leader of a later election: another FE leads too, perhaps on a copy of this cluster, or this leader has older metadata.',
    advice: manualWay(
      'Stop all loads, and move no metadata. The BE’s log names the other leader after `Updating master info`. Decide which of the two is your real cluster: the BE cannot tell. Stop the other one’s FEs, and restart the BEs. See "Two leaders" in the manual’s page "Disaster recovery".',
    ),
  },
  {
    code: 'D_SECOND_CLUSTER',
    symptom: anySymptom(
      symptomOnlyForNodeKind('fe', errMsgColumnSymptom(/invalid parameter|invalid cluster id/i)),
      answerFromOtherClusterSymptom,
    ),
    cause:
      'Two clusters exist: an FE of this one was once started with empty metadata and no helper, and bootstrapped its own.',
    advice: way`Stop that FE with ${byHand('stop-container', '`docker stop starrocks-fe`')}. ${byHand('move-data-aside', 'move its metadata folder aside by hand, and both files `member`')}: in state/fe, and in the state folder beside the metadata. Then ${RUN_DEPLOY}: it joins again. That gives up what clients have created through this FE.`,
  },
  {
    code: 'D_CLUSTER_ID',
    symptom: anySymptom(
      errMsgColumnSymptom(/Unmatched cluster id/i),
      logLineSymptom(
        /Unmatched cluster id|cluster id is not equal with helper node|multiple cluster ids is not equal/i,
      ),
      stillWaitingLogSymptom(/NOT STARTED: .*belongs to another cluster/),
      clusterIdMismatchSymptom,
    ),
    cause: 'Its data belongs to another cluster.',
    advice: ({ node }) => adviceForForeignData(node),
  },
  {
    code: 'D_TOKEN',
    symptom: anySymptom(
      errMsgColumnSymptom(/Unmatched token/i),
      logLineSymptom(
        /token is not equal with helper node|Unmatched run mode with helper node|Unmatched token/i,
      ),
    ),
    cause:
      'Its token differs from that of this cluster: its metadata or storage comes from another cluster.',
    advice: ({ node }) => adviceForForeignData(node),
  },
  // --- Causes in a node's address, registration, ports or clock
  {
    code: 'D_ADDRESS',
    symptom: anySymptom(
      errMsgColumnSymptom(
        /FE saved address not match backend address|Unmatched backend ip|heartbeat with localhost ip/i,
      ),
      logLineSymptom(
        /FE saved address not match backend address|Unmatched backend ip|invalid client host|priority_networks does not include the current IP address/i,
      ),
      addressMismatchSymptom,
    ),
    cause: 'It uses another address of the machine than the one it is registered with.',
    advice: manualWay(
      'Run `ip address` on that machine: the address in cluster.yaml must be on one of its interfaces.',
    ),
  },
  {
    code: 'D_ADDRESS',
    symptom: symptomOnlyForNodeKind(
      'fe',
      logLineSymptom(
        /failed to (?:get|parse) FQDN|cannot get FQDN|network interface matching FQDN|we cannot find matched addr/,
      ),
    ),
    cause: 'Its name does not resolve to an address of its machine.',
    advice: manualWay(
      'Compare `getent hosts` for that name with `ip address` on the machine, and correct DNS or /etc/hosts.',
    ),
  },
  {
    code: 'D_OLD_ADDRESS',
    symptom: symptomOnlyForNodeKind('fe', logLineSymptom(/Conflicting hostnames for replica id/)),
    cause: 'Its metadata is that of an FE with another address.',
    advice: way`If the machine has a new address, ${DEPLOY}: the FE joins again under that one, or the deploy says what to do if no other FE can lead.`,
  },
  {
    code: 'D_NODE_TYPE',
    symptom: errMsgColumnSymptom(/Unmatched node type/i),
    cause: 'It is registered as a BE and runs as a compute node, or the other way round.',
    advice: way`${byHand('other', 'drop the row that was added by hand')}, and ${RUN_DEPLOY}: that registers the node as what it is.`,
  },
  {
    code: 'D_FE_PORTS_DIFFER',
    symptom: symptomOnlyForNodeKind('fe', ({ view }) => {
      const ports = new Set(view.rows?.frontends.map(row => row.edit_log_port));
      return ports.size > 1
        ? `edit_log_port differs between the FEs: ${[...ports].join(', ')}`
        : null;
    }),
    cause:
      'FEs of one cluster have different ports: they ask each other on their own http_port and edit_log_port.',
    advice: ({ view }) => adviceForOtherPort(view),
  },
  causeFromCondition(
    CLOCK_MATCHES_FRONTENDS,
    'D_CLOCK',
    anySymptom(
      logLineSymptom(/Clock delta.*exceeds/i),
      symptomOnlyForNodeKind('fe', failedConditionSymptom(CLOCK_MATCHES_FRONTENDS)),
    ),
  ),
  causeFromCondition(
    REVERSE_DNS_RESPONDS,
    'D_REVERSE_LOOKUP',
    symptomOnlyForNodeKind('fe', evidence =>
      isContainerRunning(evidence.node)
        ? failedConditionSymptom(REVERSE_DNS_RESPONDS)(evidence)
        : null,
    ),
  ),
  // --- Causes that keep an FE from joining the cluster or from keeping a majority
  {
    code: 'D_QUORUM_LOST',
    symptom: symptomOnlyForNodeKind(
      'fe',
      anySymptom(lostQuorumSymptom, evidence =>
        evidence.view.rows === null
          ? logLineSymptom(/InsufficientReplicasException/)(evidence)
          : null,
      ),
    ),
    cause: 'No quorum of followers is up, so none of them opens its ports.',
    advice: way`Run ${command('start')}: it starts the FEs together.`,
  },
  {
    code: 'D_LOST_LEADERSHIP',
    symptom: symptomOnlyForNodeKind(
      'fe',
      logLineSymptom(/transfer FE type from LEADER to \w+\. exit/),
    ),
    cause: 'It lost the leadership. An FE exits then, and Docker restarts it.',
    advice: way`${LOOK_AGAIN}. If it happens often, look for a slow metadata disk, long pauses of the JVM, or a bad network.`,
  },
  causeFromCondition(REACHES_OTHER_MACHINES, 'D_BLOCKED', blockedConnectionsSymptom),
  {
    code: 'D_NO_ROUTE',
    symptom: evidence =>
      evidence.node.answersRequests === true
        ? errMsgColumnSymptom(/No route to host|Connect timed out/)(evidence)
        : null,
    cause: 'It answers on its machine, but the leader does not reach it.',
    advice: way`Run ${command('doctor')}: the network may be cut, or the leader may know an old address for its name.`,
  },
  {
    code: 'D_WAITS_TO_BE_ADDED',
    symptom: anySymptom(
      stillWaitingLogSymptom(
        /current node is not added to the group\. please add it first|must register/i,
      ),
      ({ node, view }) =>
        node.row === null &&
        view.rows !== null &&
        isContainerRunning(node) &&
        !hasRowWithOtherPort(view, node)
          ? 'it runs, but has no row in SHOW FRONTENDS or SHOW BACKENDS'
          : null,
    ),
    cause: 'It runs and waits to be registered.',
    advice: way`Run ${command('register')}.`,
  },
  {
    code: 'D_WRONG_HELPER',
    symptom: symptomOnlyForNodeKind(
      'fe',
      anySymptom(
        logLineSymptom(
          /bad environment|helper (?:host|node).*not in local|Do not specify the helper node to FE itself/i,
        ),
        stackTraceSymptom('IllegalStateException', 'getClusterIdAndRoleOnStartup'),
        stillWaitingLogSymptom(/failed to get fe node type from helper/i),
      ),
    ),
    cause: 'Its helper is not an FE of this cluster, is down, or is missing from its own metadata.',
    advice: editedFilesAdvice,
  },
  {
    code: 'D_LEADER_NOT_UP',
    symptom: symptomOnlyForNodeKind(
      'fe',
      stillWaitingLogSymptom(
        /waiting for an FE of the cluster, .*: (?!no other FE)|no FE of the cluster answered within/,
      ),
    ),
    cause: 'It waits for an FE to join, and none of the FEs that it knows is ready.',
    advice: way`Start one of those FEs first: ${command('start')}. \`diagnose\` shows why it is down.`,
  },
  {
    code: 'D_LEADER_UNREACHABLE',
    symptom: symptomOnlyForNodeKind('fe', refusedConnectionSymptom),
    cause: 'The FE that it wants to join is not up yet.',
    advice: way`Start that FE first: ${command('start')}. \`diagnose\` shows why it is down.`,
  },
  // --- Causes that keep a BE from registering
  {
    code: 'D_WRONG_FE_HOST',
    symptom: symptomOnlyForNodeKind('be', wrongFeHostSymptom),
    cause: 'FE_HOST or FE_QUERY_PORT in its starrocks-be.env names no FE of this cluster.',
    advice: editedFilesAdvice,
  },
  {
    code: 'D_FE_NOT_READY',
    symptom: symptomOnlyForNodeKind(
      'be',
      stillWaitingLogSymptom(
        /waiting for the FE cluster|Can't connect to (?:MySQL|server)|ERROR 2003/,
      ),
    ),
    cause: 'The BE waits for an FE to register it, and no FE answers.',
    advice: way`Start the FEs first: ${command('start')}. Check that FE_HOST and FE_QUERY_PORT in its starrocks-be.env name one of them.`,
  },
  {
    code: 'D_ERROR_ANSWER',
    symptom: ({ view, node }) => errorAnswerOf(view.world, node.key)?.text ?? null,
    cause: 'The FE runs, but answers with an error.',
    advice: way`Look for that error in its log (${LOGS}).`,
  },
  {
    code: 'D_STOPPING',
    symptom: evidence =>
      isContainerRunning(evidence.node) ? errMsgColumnSymptom(/is shutting down/)(evidence) : null,
    cause: 'It has told the leader that it stops, and has not come back yet.',
    advice: way`${LOOK_AGAIN}.`,
  },
  {
    code: 'D_NOT_LISTENING',
    symptom: portNotListeningSymptom,
    cause: 'The container runs, but its process does not listen: it is starting, or it hangs.',
    advice: way`${waiting('wait a minute')}; then read its log (${LOGS}).`,
  },
  {
    code: 'D_CRASHES',
    symptom: crashLoopSymptom,
    cause: 'The process exits soon after each start.',
    advice: anyOf(
      way`Read its log (${LOGS}) from the end: the reason is among the errors of its last start.`,
      way`If a new release or setting is the cause, ${worded({ edit: 'revert-commit' }, 'revert it')} and ${DEPLOY}.`,
    ),
  },
  {
    code: 'D_SLOW',
    symptom: healthCheckTimeoutSymptom,
    cause:
      'The node did not answer in time: it is busy, waits for a machine that is off, or hangs.',
    advice: ({ node }) =>
      anyOf(
        way`${LOOK_AGAIN}.`,
        way`If it stays silent, read its ${LOGS}, and run ${command('restart', placeOfNode(node))}.`,
      ),
  },
  {
    code: 'D_STOPPED',
    symptom: evidence =>
      isKeptFromStarting(evidence.node) || stoppingRun(evidence) === null
        ? null
        : (containerStoppedSymptom(evidence) ??
          `its container ${containerStatePhrase(evidence.node.container)}`),
    cause: 'An unfinished run has stopped it, and has not started it again.',
    advice: evidence => stoppingRun(evidence) ?? way`${DEPLOY}.`,
  },
  {
    code: 'D_STOPPED',
    symptom: evidence =>
      isKeptFromStarting(evidence.node) || stoppingRun(evidence) !== null
        ? null
        : containerStoppedSymptom(evidence),
    cause: 'Somebody stopped it, or the machine was restarted while it was stopped.',
    advice: way`Run ${command('start')}.`,
  },
  {
    code: 'D_NOT_DEPLOYED',
    symptom: evidence => {
      const { machine, container } = evidence.node;
      return machine !== null && container === null && stoppingRun(evidence) === null
        ? 'there is no container'
        : null;
    },
    cause: 'It was never deployed to this machine, or its container was removed.',
    advice: way`${RUN_DEPLOY}.`,
  },
  {
    code: 'D_STARTING',
    symptom: ({ node, statusRowError }) =>
      isContainerRunning(node) && node.container?.health === 'starting'
        ? `health: starting. ${statusRowError}`.trim()
        : null,
    cause: 'It was started a short while ago.',
    advice: way`${LOOK_AGAIN}.`,
  },
];
