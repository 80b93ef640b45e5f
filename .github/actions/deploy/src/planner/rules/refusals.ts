import {
  type Advice,
  anyOf,
  byHand,
  DEPLOY,
  revertKey,
  singleWay,
  way,
} from '#compiler/base/way-out.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import type { PlannerIntent } from '../../base/verbs.ts';
import { HAS_ROOT_RIGHTS, NOT_IN_OTHER_CLUSTER, sshUserLacksRoot } from '../conditions/access.ts';
import { MACHINE_CONDITIONS } from '../conditions/all-conditions.ts';
import { CLOCK_MATCHES_FRONTENDS } from '../conditions/clock.ts';
import {
  blockingConditionProblems,
  type DeployTaskOnMachine,
  evaluateCondition,
  type MachineCondition,
} from '../conditions/condition.ts';
import { MOUNTED_FILES_EXIST } from '../conditions/disks.ts';
import { DOCKER_WORKS } from '../conditions/docker.ts';
import {
  allFrontends,
  type BeNode,
  type ClusterNode,
  type ClusterView,
  type FeNode,
  isContainerUpToDate,
  type ReachedMachine,
  type RunRequest,
  requestIncludesService,
  runsDeclaredContainer,
  selectedMachines,
  staleFiles,
} from '../world/cluster-view.ts';
import { foldersMovedByHand } from '../world/disks/data-moves.ts';
import { missingMountsOf } from '../world/disks/missing-mounts.ts';
import { findClone } from '../world/machines/cloned-machines.ts';
import type { ObservedMachine } from '../world/machines/observed-machine.ts';
import { memoize } from '../world/memoize.ts';
import { renameHostSql } from '../world/nodes/member-rows.ts';
import {
  clusterIdOf,
  frontendsAtOtherQueryPort,
  hasWholeFolders,
  isContainerRunning,
  isRunningWithLostData,
} from '../world/nodes/node-state.ts';
import { howToPutPortBack, oldPort } from '../world/nodes/old-port.ts';
import { adviceForOtherPort, describeOtherPort } from '../world/nodes/other-port.ts';
import {
  hasNoNodes,
  isProxyOrMonitoringService,
  nodeServicesOf,
} from '../world/nodes/placement.ts';
import { machineAddressOfMember } from '../world/nodes/renamed-members.ts';
import { didForeignStarRocksAnswer, undeclaredMembers } from '../world/nodes/unmatched-members.ts';
import { olderMetadataProblems } from '../world/recovery/older-metadata.ts';
import { planProblem, type Refusal, startProblem } from '../world/refusal.ts';
import type { World } from '../world/world.ts';
import {
  backendsStoppedWithoutStorage,
  dataMissingProblem,
  lostDataProblems,
  lostStorageProblems,
  olderCopyProblems,
} from './disks/lost-disks.ts';
import { unmovableDataProblems } from './disks/move-data.ts';
import { foreignDataProblems, misplacedDataProblems } from './disks/wrong-data.ts';
import { unadmittedMachineProblems } from './firewall/firewall.ts';
import { clonedMachineProblems } from './machines/clones.ts';
import { addressChangeProblems } from './machines/new-address.ts';
import { unfinishedRecoveryProblems } from './recovery/recover-refusals.ts';
import { imageProblems } from './releases/image-refusals.ts';
import { versionProblems } from './releases/release-refusals.ts';
import { unableToLeadProblems } from './settings/able-to-lead.ts';
import { failedDefinitionProblems } from './settings/fallback.ts';
import { skippedEntriesProblems } from './settings/skipped-entries.ts';

/** A check that returns reasons to refuse a run. `chosen` are the reachable machines that the run may change. */
type Guard = (view: ClusterView, chosen: readonly ReachedMachine[]) => readonly Refusal[];

/** The most that a run does with nodes, from least to most demanding. It passes the guards of all earlier tasks too. */
const RUN_TASKS = ['anything', 'start', 'restart', 'deploy'] as const;
type RunTask = (typeof RUN_TASKS)[number];

const TASK_BY_INTENT: Readonly<Record<PlannerIntent, RunTask>> = {
  converge: 'deploy',
  restart: 'restart',
  reboot: 'restart',
  rejoin: 'restart',
  start: 'start',
  // These take nodes into the cluster or out of it, which must not happen to a BE whose disk is only missing.
  register: 'start',
  drop: 'start',
  adopt: 'start',
  stop: 'anything',
  // It starts only nodes that have their data, and must not fail for the others.
  recover: 'anything',
  rebalance: 'anything',
  loads: 'anything',
};

const tasksOfRun = ({ intent }: RunRequest): readonly RunTask[] =>
  RUN_TASKS.slice(0, RUN_TASKS.indexOf(TASK_BY_INTENT[intent]) + 1);

/** Returns what the guards refuse before any step. blocked-parts.ts says what a run may still do. */
export const refusalsOfRun = memoize((view: ClusterView): readonly Refusal[] => {
  const machines = selectedMachines(view);

  // If machines belong to another cluster, report only that: their other problems would be about that cluster.
  const otherClusterProblems = machines.flatMap(machine =>
    unmetConditions(view, machine, [NOT_IN_OTHER_CLUSTER]),
  );
  if (otherClusterProblems.length > 0) return otherClusterProblems.map(asBlockingRun);

  // The containers of a clone are those of its original, and go when it is emptied.
  const chosen = machines.filter(
    reached => !lacksRoot(reached) && findClone(view, reached.host) === undefined,
  );
  const guards = tasksOfRun(view.request).flatMap(task => GUARDS[task]);

  const problems = [
    ...missingRootProblems(view, machines),
    ...guards.flatMap(guard => guard(view, chosen)),
  ];
  return mergeMovedPortProblems(problems);
});

const asBlockingRun = (refusal: Refusal): Refusal => ({ ...refusal, blocks: 'run' });

/** All FEs share their ports, so a changed port is reported once, however many FEs there are. */
function mergeMovedPortProblems(problems: Refusal[]): Refusal[] {
  const portProblems = problems.filter(({ code }) => code === 'E_FE_PORT_MOVED');
  const [first] = portProblems;
  if (first === undefined || portProblems.length === 1) return problems;

  const merged = {
    ...first,
    message: `${first.message} The same is true for ${portProblems.length - 1} more.`,
    detail: portProblems.map(({ message }) => message),
  };
  return [merged, ...problems.filter(problem => !portProblems.includes(problem))];
}

/** Refuses to start a node without its data. Only a deploy can tell whether the cluster can do without that data. */
const missingData: Guard = view => {
  if (view.request.intent === 'converge') return lostDataProblems(view);

  return [
    ...lostStorageProblems(view, backendsStoppedWithoutStorage(view)),
    ...nodesStartingWithoutData(view).map(dataMissingProblem),
  ];
};

/** Refuses a new container to a node whose machine lacks a file that it mounts. Other nodes there do not need that file. */
const missingFiles: Guard = ({ frontends, backends }, chosen) =>
  [...frontends, ...backends].flatMap(node => {
    if (
      !node.isSelectedForRun ||
      runsDeclaredContainer(node) ||
      node.machine?.missing_files === undefined
    )
      return [];
    if (chosen.every(({ host }) => host !== node.host)) return [];

    return missingMountsOf({ ...node, container: null })
      .filter(({ kind }) => kind === 'file')
      .map(({ message, advice }) =>
        startProblem(
          node,
          'E_FILE_MISSING',
          `${message} ${MOUNTED_FILES_EXIST.whyItMatters}`,
          advice,
        ),
      );
  });

/** Returns the chosen nodes whose containers a repair would start with an empty data folder. */
function nodesStartingWithoutData({
  request: { intent },
  frontends,
  backends,
}: ClusterView): ClusterNode[] {
  const startsContainers = intent === 'start' || intent === 'restart' || intent === 'reboot';
  const startsOnMovedFolder = (node: FeNode | BeNode) =>
    startsContainers && foldersMovedByHand(node).length > 0;
  const restartsOnLostData = (node: FeNode | BeNode) =>
    intent === 'restart' && isRunningWithLostData(node);

  return [...frontends, ...backends].filter(
    node => node.isSelectedForRun && (startsOnMovedFolder(node) || restartsOnLostData(node)),
  );
}

/** Returns the problems of the conditions that the machine fails for its upcoming task, worded as in `doctor`. */
function unmetConditions(
  view: ClusterView,
  { host, machine }: ReachedMachine,
  conditions: readonly MachineCondition[],
): readonly Refusal[] {
  const tasks = tasksOnMachine(view.request, { host, machine }, 'all');
  const dueConditions = conditions.filter(({ checkedBefore, appliesTo }) => {
    const tasksOfCondition =
      appliesTo === 'fe' ? tasksOnMachine(view.request, { host, machine }, 'fe') : tasks;
    return tasksOfCondition.some(task => task === checkedBefore);
  });

  const examined = { host, machine, fleet: view };
  const findings = dueConditions.flatMap(condition => evaluateCondition(condition, examined) ?? []);
  return blockingConditionProblems(host.address, findings);
}

/**
 * Returns the tasks that a run has on this machine, which decide the conditions to check. For a condition on FEs, only
 * an FE's start counts as a start. Starting nodes without new files counts as a change only if `deploy_dir` is
 * unwritable, so that a broken data disk does not keep the machine's other nodes down.
 */
function tasksOnMachine(
  request: RunRequest,
  { host, machine }: ReachedMachine,
  appliesTo: 'all' | 'fe',
): readonly DeployTaskOnMachine[] {
  const runTask = TASK_BY_INTENT[request.intent];

  const startsNode = nodeServicesOf(host).some(({ kind, name, digest }) => {
    if (!requestIncludesService(request, name) || (appliesTo === 'fe' && kind !== 'fe'))
      return false;

    const container = machine.containers.find(({ service }) => service === name) ?? null;
    const hasDeclaredDefinition = container?.digest === digest;
    if (runTask === 'deploy') return !isContainerRunning({ container }) || !hasDeclaredDefinition;
    // Conditions judge what cluster.yaml declares, and a restart keeps the definition that the container has.
    return runTask === 'restart' && hasDeclaredDefinition;
  });
  const writesFiles = runTask === 'deploy' && staleFiles(host, machine).length > 0;
  const isDeployDirUnwritable = machine.disks.some(
    ({ path, access }) => path === host.deploy_dir && access !== 'writable',
  );

  const tasks: DeployTaskOnMachine[] = ['anything'];
  if (writesFiles || (startsNode && isDeployDirUnwritable)) tasks.push('change');
  if (startsNode) tasks.push('start');
  return tasks;
}

interface CachedProblems {
  readonly host: CompiledHost;
  readonly leavingHosts: World['leaving_hosts'];
  readonly request: ClusterView['request'];
  readonly problems: readonly Refusal[];
}

/** Caches the problems of each observed machine, because the planner asks often and most machines do not change. */
const problemCache = new WeakMap<ObservedMachine, CachedProblems>();

const unfitMachines: Guard = (view, chosen) =>
  chosen.flatMap(machine => cachedProblemsOfMachine(view, machine));

function cachedProblemsOfMachine(view: ClusterView, reached: ReachedMachine): readonly Refusal[] {
  const { host, machine } = reached;
  const { request } = view;
  const leavingHosts = view.world.leaving_hosts;

  const cached = problemCache.get(machine);
  const isCacheValid =
    cached?.host === host && cached.leavingHosts === leavingHosts && cached.request === request;
  if (isCacheValid) return cached.problems;

  const problems = problemsOfMachine(view, reached);
  problemCache.set(machine, { host, leavingHosts, request, problems });
  return problems;
}

function problemsOfMachine(view: ClusterView, reached: ReachedMachine): readonly Refusal[] {
  const { host, machine } = reached;
  const isDeploy = TASK_BY_INTENT[view.request.intent] === 'deploy';

  // A failed step on a machine without FE or BE does not harm the cluster, so its conditions are not checked.
  const isLeavingHost = ({ address }: CompiledHost) => address === host.address;
  const mayHaveNodes = !hasNoNodes(host) || view.world.leaving_hosts.some(isLeavingHost);
  if (isDeploy && !mayHaveNodes) return undeclaredContainerProblems(view, reached);

  const conditions = isDeploy ? PER_MACHINE_CONDITIONS : CONDITIONS_OF_EXISTING_CONTAINERS;
  const conditionProblems = unmetConditions(view, reached, conditions);
  return [
    ...conditionProblems.filter(blocksWholeDeploy).map(asBlockingRun),
    ...(isDeploy ? undeclaredContainerProblems(view, reached) : []),
    ...conditionProblems.filter(problem => !blocksWholeDeploy(problem)),
    ...(isDeploy ? unmovableDataProblems(host, machine, view.request) : []),
  ];
}

/** Whether the problem is a StarRocks that this tool did not start: cluster.yaml may then name the wrong machines. */
const blocksWholeDeploy = ({ code }: Refusal): boolean => code === 'E_FOREIGN_STARROCKS';

/** Conditions that a normal observation of one machine can decide. */
const PER_MACHINE_CONDITIONS = MACHINE_CONDITIONS.filter(
  condition =>
    condition.factCommands === null &&
    condition.checkedBefore !== null &&
    condition !== NOT_IN_OTHER_CLUSTER &&
    condition !== CLOCK_MATCHES_FRONTENDS &&
    condition !== MOUNTED_FILES_EXIST,
);

/** Leaves out what only a new container needs, such as Compose, free ports and the declared memory. */
const CONDITIONS_OF_EXISTING_CONTAINERS = PER_MACHINE_CONDITIONS.filter(
  condition => condition === DOCKER_WORKS || condition.checkedBefore !== 'anything',
);

const lacksRoot = ({ host, machine }: ReachedMachine): boolean => sshUserLacksRoot(host, machine);

/** Reports the machines whose SSH user lacks root rights, with one problem for each user name. */
function missingRootProblems(view: ClusterView, machines: readonly ReachedMachine[]): Refusal[] {
  const withoutRoot = machines.filter(lacksRoot);
  const exampleByUser = new Map(withoutRoot.map(reached => [reached.host.ssh.user, reached]));

  return [...exampleByUser].flatMap(([user, example]) => {
    const addresses = withoutRoot
      .filter(({ host }) => host.ssh.user === user)
      .map(({ host }) => host.address);
    return unmetConditions(view, example, [HAS_ROOT_RIGHTS]).map(problem => ({
      ...asBlockingRun(problem),
      host: addresses.length === 1 ? problem.host : null,
      message: problem.message.replace(example.host.address, addresses.join(', ')),
    }));
  });
}

/** Reports only the first clock problem: its sentence names both clocks, and either may be wrong. */
const clocks: Guard = (view, chosen) => {
  if (!requestIncludesService(view.request, 'starrocks-fe')) return [];

  const [firstProblem] = chosen.flatMap(machine =>
    unmetConditions(view, machine, [CLOCK_MATCHES_FRONTENDS]),
  );
  return firstProblem === undefined ? [] : [asBlockingRun(firstProblem)];
};

/** Refuses to deploy while the cluster has members that neither cluster.yaml nor its history in git names. */
const unknownMembers: Guard = view => {
  // An FE that this tool did not start may belong to another cluster, and then so do all its rows.
  if (didForeignStarRocksAnswer(view)) return [];

  return undeclaredMembers(view).map(member =>
    planProblem(member.code, machineAddressOfMember(member), member.message, member),
  );
};

/** `register` would add such a BE a second time, and `recover` would not see its tablets. */
const movedBackendPorts: Guard = (view, chosen) => {
  if (!['register', 'recover'].includes(view.request.intent)) return [];
  return unknownMembers(view, chosen).filter(({ code }) => code === 'E_BE_PORT_MOVED');
};

/** Refuses a change of the FE ports: all FEs share them, and the leader asks every FE at the leader's http_port. */
const movedFrontendPorts: Guard = view => {
  const { http_port, query_port, edit_log_port } = view.desired.fe_ports;
  const atOtherQueryPort = frontendsAtOtherQueryPort(allFrontends(view), view.desired.fe_ports);

  return allFrontends(view).flatMap(node => {
    const { address } = node.host;

    // A leaving FE has the ports of an earlier commit.
    const hasDeclaredPort =
      isContainerUpToDate(node) && node.service.ports.query_port === query_port;
    if (atOtherQueryPort.includes(node) && node.isSelectedForRun && !hasDeclaredPort) {
      const message = `The FE of ${address} is healthy but does not answer on query_port ${query_port}.`;
      return [
        planProblem('E_FE_PORT_MOVED', address, message, adviceToPutPortBack('query_port', null)),
      ];
    }

    if (node.row !== null && node.row.edit_log_port !== edit_log_port)
      return [
        planProblem(
          'E_FE_PORT_MOVED',
          address,
          describeOtherPort(view, node.row),
          adviceForOtherPort(view),
        ),
      ];

    const registeredPort = Number(node.row?.raw_columns['HttpPort'] ?? 0);
    if (registeredPort <= 0 || registeredPort === http_port) return [];
    const message = `The FE of ${address} is registered with http_port ${registeredPort}, and cluster.yaml says ${http_port}.`;
    return [
      planProblem(
        'E_FE_PORT_MOVED',
        address,
        message,
        adviceToPutPortBack('http_port', registeredPort),
      ),
    ];
  });
};

const adviceToPutPortBack = (name: 'query_port' | 'http_port', port: number | null): Advice =>
  way`All FEs must use the same ports, so the ports cannot change one FE at a time. ${revertKey('ports', howToPutPortBack(name, port))}.`;

/** Without a leader, only an FE's name shows the edit_log_port with which it can start: `10.0.0.1_9010_1700000000000`. */
const movedJournalPort: Guard = ({ rows, request, frontends }) => {
  if (rows !== null || !['converge', 'recover'].includes(request.intent)) return [];

  return frontends.flatMap(({ host, service, machine }) => {
    const declaredPort = service.ports.edit_log_port;
    const portInName = /_(\d{1,5})(?:_\d+)?$/.exec(machine?.fe.node_name ?? '')?.[1];
    if (portInName === undefined || Number(portInName) === declaredPort) return [];

    const message = `The metadata on ${host.address} has edit_log_port ${portInName}, and cluster.yaml says ${declaredPort}.`;
    return planProblem(
      'E_FE_PORT_MOVED',
      host.address,
      message,
      way`${oldPort('edit_log_port', Number(portInName))}.`,
    );
  });
};

/** Refuses to deploy beside a node's container that neither cluster.yaml nor its history in git names. */
function undeclaredContainerProblems(
  view: ClusterView,
  { host, machine }: ReachedMachine,
): Refusal[] {
  const formerDeclarations = view.world.leaving_hosts.filter(
    ({ address }) => address === host.address,
  );
  const knownNames = new Set<string>(
    [host, ...formerDeclarations].flatMap(nodeServicesOf).map(({ name }) => name),
  );
  const undeclared = machine.containers.filter(
    ({ service }) => !knownNames.has(service) && !isProxyOrMonitoringService(service),
  );

  return undeclared.map(container => {
    const message = `${container.service} exists on ${host.address}, but it is neither in cluster.yaml nor in its git history.`;
    const advice = anyOf(
      singleWay({ edit: 'revert' }, 'Add it to cluster.yaml,'),
      way`or ${byHand('remove-container', 'remove that container by hand')} if the cluster does not need it.`,
    );
    return planProblem('E_UNDECLARED', host.address, message, advice);
  });
}

/**
 * Refuses an empty BE that is registered under another name of its machine. Its start script would register it by the
 * address in cluster.yaml, and the cluster would have it twice.
 */
const emptyBackendsUnderOtherName: Guard = view =>
  view.backends.flatMap(node => {
    const { host, service, row } = node;
    if (row?.registered_host === undefined || node.machine === null || clusterIdOf(node) !== null)
      return [];

    const message = `${service.name} on ${host.address} is registered as ${row.registered_host}, and has no data there.`;
    const renameHost = byHand(
      'other',
      `\`${renameHostSql('BACKEND', row.registered_host, host.address)}\``,
    );
    const advice = way`Give it the address of cluster.yaml, ${renameHost}, and ${DEPLOY}.`;
    return [planProblem('E_RENAMED', host.address, message, advice)];
  });

/** Advice on the way to the declared release helps only once the images bring that release. */
const releaseProblems: Guard = view => {
  const wrongImages = imageProblems(view);
  return wrongImages.length > 0 ? wrongImages : versionProblems(view);
};

/**
 * The guards of all runs, by the task from which on they apply. Each step has two more: whether the cluster can
 * spare its node (`world/gates/`), and whether that node could start again (`start-again.ts`).
 */
const GUARDS: Readonly<Record<RunTask, readonly Guard[]>> = {
  anything: [
    clonedMachineProblems,
    // The conditions of a machine depend on the task there.
    unfitMachines,
    foreignDataProblems,
    misplacedDataProblems,
    emptyBackendsUnderOtherName,
    movedJournalPort,
    movedBackendPorts,
    addressChangeProblems,
    view => unableToLeadProblems(view),
  ],
  start: [unfinishedRecoveryProblems, olderMetadataProblems, missingData, olderCopyProblems],
  restart: [clocks],
  deploy: [
    // Only a deploy makes the cluster follow cluster.yaml, so only a deploy minds what that file cannot ask for.
    unknownMembers,
    movedFrontendPorts,
    missingFiles,
    unadmittedMachineProblems,
    releaseProblems,
    skippedEntriesProblems,
    failedDefinitionProblems,
    storageMismatchProblems,
  ],
};

/**
 * Refuses a change of where the cluster keeps its data. An FE exits if its run mode differs from that of its metadata,
 * and tables stay where they were created.
 */
function storageMismatchProblems(view: ClusterView): readonly Refusal[] {
  const declaredStorage = view.desired.shared_data;

  const frontendWithMetadata = view.frontends.find(hasWholeFolders);
  const declaresObjectStorage = declaredStorage !== undefined;
  const usesObjectStorage = frontendWithMetadata?.machine?.fe.shared_data === true;
  if (frontendWithMetadata !== undefined && usesObjectStorage !== declaresObjectStorage) {
    const message = usesObjectStorage
      ? 'The cluster keeps its data on object storage, but cluster.yaml has no `shared_data`.'
      : 'The cluster keeps its data on BEs, but cluster.yaml has `shared_data`.';
    const revert = revertKey(
      'shared_data',
      usesObjectStorage ? 'put `shared_data` back' : 'delete `shared_data`',
    );
    const advice = way`${revert}. A cluster cannot change this: bootstrap a new one on other machines, and copy the tables.`;
    return [planProblem('E_OTHER_STORAGE', frontendWithMetadata.host.address, message, advice)];
  }

  const volume = view.rows?.volume;
  if (
    declaredStorage === undefined ||
    volume == null ||
    volume.location === declaredStorage.location
  )
    return [];

  const message = `The cluster keeps its data in ${volume.location}, but cluster.yaml says ${declaredStorage.location}.`;
  const advice = way`${revertKey('shared_data.location', 'put the old location back')}: a deploy moves no data between buckets. For another one, bootstrap a new cluster, and copy the tables.`;
  return [planProblem('E_OTHER_STORAGE', null, message, advice)];
}
