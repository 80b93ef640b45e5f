import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { anyOf, byHand, DEPLOY, revertKey, singleWay, way } from '#compiler/health/way-out.ts';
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
import { findClone } from '../world/cloned-machines.ts';
import {
  allFrontends,
  type ClusterNode,
  type ClusterView,
  isContainerUpToDate,
  type ReachedMachine,
  type RunRequest,
  requestIncludesService,
  selectedMachines,
  staleFiles,
} from '../world/cluster-view.ts';
import { foldersMovedByHand } from '../world/data-moves.ts';
import { renameHostSql } from '../world/member-rows.ts';
import { memoize } from '../world/memoize.ts';
import {
  clusterIdOf,
  frontendsAtOtherQueryPort,
  hasWholeFolders,
  isContainerRunning,
  isRunningWithLostData,
} from '../world/node-state.ts';
import type { ObservedMachine } from '../world/observed-machine.ts';
import { howToPutPortBack, oldPort } from '../world/old-port.ts';
import { hasNoNodes, isProxyOrMonitoringService, nodeServicesOf } from '../world/placement.ts';
import { planProblem, type Refusal } from '../world/refusal.ts';
import {
  didForeignStarRocksAnswer,
  machineAddressOfMember,
  otherEditLogPort,
  undeclaredMembers,
} from '../world/unmatched-members.ts';
import type { World } from '../world/world.ts';
import { clonedMachineProblems } from './clones.ts';
import {
  backendsStoppedWithoutStorage,
  dataMissingProblem,
  lostDataProblems,
  lostStorageProblems,
  olderCopyProblems,
} from './lost-disks.ts';
import { unmovableDataProblems } from './move-data.ts';
import { addressChangeProblems } from './new-address.ts';
import { unfinishedRecoveryProblems } from './recover-refusals.ts';
import { versionProblems } from './release-refusals.ts';
import { foreignDataProblems, misplacedDataProblems } from './wrong-data.ts';

/** A check that returns reasons to refuse a run. `chosen` are the reachable machines that the run may change. */
type Guard = (v: ClusterView, chosen: readonly ReachedMachine[]) => readonly Refusal[];

/** Finds the reasons against a deploy in the observation of one machine. */
type MachineRefusal = (one: ReachedMachine, v: ClusterView) => readonly Refusal[];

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
export const refusalsOfRun = memoize((v: ClusterView): readonly Refusal[] => {
  const all = selectedMachines(v);
  const others = all.flatMap(one => unmetConditions(v, one, [NOT_IN_OTHER_CLUSTER]));
  // If machines belong to another cluster, report only that: their other problems would be about that cluster.
  if (others.length > 0) return others.map(blockingRun);
  // The containers of a clone are those of its original, and go when it is emptied.
  const chosen = withRoot(all).filter(({ host }) => findClone(v, host) === undefined);
  const guards = tasksOfRun(v.request).flatMap(task => GUARDS[task]);
  return movedPortsOnce([...notRoot(v, all), ...guards.flatMap(refuse => refuse(v, chosen))]);
});

const blockingRun = (refusal: Refusal): Refusal => ({ ...refusal, blocks: 'run' });

/** All FEs share their ports, so a changed port is reported once, however many FEs there are. */
function movedPortsOnce(problems: Refusal[]): Refusal[] {
  const moved = problems.filter(({ code }) => code === 'E_FE_PORT_MOVED');
  const [first] = moved;
  if (first === undefined || moved.length === 1) return problems;
  const message = `${first.message} The same is true for ${moved.length - 1} more.`;
  const once = { ...first, message, detail: moved.map(one => one.message) };
  return [once, ...problems.filter(one => !moved.includes(one))];
}

/** Refuses to start a node without its data. Only a deploy can tell whether the cluster can do without that data. */
const missingData: Guard = v =>
  v.request.intent === 'converge'
    ? lostDataProblems(v)
    : [...lostStorageProblems(v, backendsStoppedWithoutStorage(v)), ...startsWithoutData(v).map(dataMissingProblem)];

/** Returns the chosen nodes whose containers a repair would start with an empty data folder. */
function startsWithoutData({ request: { intent }, frontends, backends }: ClusterView): ClusterNode[] {
  const starts = intent === 'start' || intent === 'restart' || intent === 'reboot';
  return [...frontends, ...backends].filter(
    node =>
      node.isSelectedForRun &&
      ((starts && foldersMovedByHand(node).length > 0) || (intent === 'restart' && isRunningWithLostData(node))),
  );
}

/** Returns the problems of the conditions that the machine fails for its upcoming task, worded as in `doctor`. */
function unmetConditions(
  v: ClusterView,
  { host, machine }: ReachedMachine,
  conditions: readonly MachineCondition[],
): readonly Refusal[] {
  const examined = { host, machine, fleet: v };
  const needed = conditions.filter(({ checkedBefore, appliesTo }) =>
    tasksOf(v.request, { host, machine }, appliesTo).some(task => task === checkedBefore),
  );
  return blockingConditionProblems(
    host.address,
    needed.flatMap(condition => evaluateCondition(condition, examined) ?? []),
  );
}

/**
 * Returns the tasks that a run has on this machine, which decide the conditions to check. For a condition on FEs, only
 * an FE's start counts as a start. Starting nodes without new files counts as a change only if `deploy_dir` is
 * unwritable, so that a broken data disk does not keep the machine's other nodes down.
 */
function tasksOf(
  request: RunRequest,
  { host, machine }: ReachedMachine,
  on: MachineCondition['appliesTo'],
): readonly DeployTaskOnMachine[] {
  const task = TASK_BY_INTENT[request.intent];
  const starts = nodeServicesOf(host).some(({ kind, name, digest }) => {
    if (!requestIncludesService(request, name) || (on === 'fe' && kind !== 'fe')) return false;
    const container = machine.containers.find(({ service }) => service === name) ?? null;
    if (task === 'deploy') return !isContainerRunning({ container }) || container?.digest !== digest;
    // Conditions judge what cluster.yaml declares, and a restart keeps the definition that the container has.
    return task === 'restart' && container?.digest === digest;
  });
  const isClosed = machine.disks.some(({ path, access }) => path === host.deploy_dir && access !== 'writable');
  const changes = (task === 'deploy' && staleFiles(host, machine).length > 0) || (starts && isClosed);
  return ['anything', ...(changes ? (['change'] as const) : []), ...(starts ? (['start'] as const) : [])];
}

const withRoot = (all: readonly ReachedMachine[]): ReachedMachine[] =>
  all.filter(({ host, machine }) => !sshUserLacksRoot(host, machine));

interface CachedProblems {
  readonly host: CompiledHost;
  readonly leavingHosts: World['leaving_hosts'];
  readonly request: ClusterView['request'];
  readonly problems: readonly Refusal[];
}

/** Caches the problems of each observed machine, because the planner asks often and most machines do not change. */
const problemCache = new WeakMap<ObservedMachine, CachedProblems>();

const ofMachines: Guard = (v, chosen) => chosen.flatMap(one => ofMachine(one, v));

function ofMachine(one: ReachedMachine, v: ClusterView): readonly Refusal[] {
  const { host, machine } = one;
  const { request } = v;
  const { leaving_hosts } = v.world;
  const before = problemCache.get(machine);
  if (before?.host === host && before.leavingHosts === leaving_hosts && before.request === request)
    return before.problems;
  // A failed step on a machine without FE or BE does not harm the cluster, so its conditions are not checked.
  const isNeeded = !hasNoNodes(host) || leaving_hosts.some(({ address }) => address === host.address);
  const isDeploy = TASK_BY_INTENT[request.intent] === 'deploy';
  const undeclared = isDeploy ? undeclaredContainers(one, v) : [];
  const conditions = isDeploy ? PER_MACHINE_CONDITIONS : CONDITIONS_OF_EXISTING_CONTAINERS;
  const lacking = isNeeded || !isDeploy ? unmetConditions(v, one, conditions) : [];
  const problems = [
    ...lacking.filter(blocksWholeDeploy).map(blockingRun),
    ...undeclared,
    ...lacking.filter(one => !blocksWholeDeploy(one)),
    ...(isNeeded && isDeploy ? unmovableDataProblems(host, machine, request) : []),
  ];
  problemCache.set(machine, { host, leavingHosts: leaving_hosts, request, problems });
  return problems;
}

/** Whether the problem is a StarRocks that this tool did not start: cluster.yaml may then name the wrong machines. */
const blocksWholeDeploy = ({ code }: Refusal): boolean => code === 'E_FOREIGN_STARROCKS';

/** Conditions that a normal observation of one machine can decide. */
const PER_MACHINE_CONDITIONS = MACHINE_CONDITIONS.filter(
  one =>
    one.factCommands === null &&
    one.checkedBefore !== null &&
    one !== NOT_IN_OTHER_CLUSTER &&
    one !== CLOCK_MATCHES_FRONTENDS,
);

/** Leaves out what only a new container needs, such as Compose, free ports and the declared memory and files. */
const CONDITIONS_OF_EXISTING_CONTAINERS = PER_MACHINE_CONDITIONS.filter(
  one => one === DOCKER_WORKS || (one.checkedBefore !== 'anything' && one !== MOUNTED_FILES_EXIST),
);

/** Reports the machines whose SSH user lacks root rights, with one problem for each user name. */
function notRoot(v: ClusterView, all: readonly ReachedMachine[]): Refusal[] {
  const found = all.filter(({ host, machine }) => sshUserLacksRoot(host, machine));
  const first = new Map(found.map(one => [one.host.ssh.user, one]));
  return [...first.values()].flatMap(one => {
    const same = found.filter(({ host }) => host.ssh.user === one.host.ssh.user).map(({ host }) => host.address);
    return unmetConditions(v, one, [HAS_ROOT_RIGHTS]).map(problem => ({
      ...blockingRun(problem),
      host: same.length === 1 ? problem.host : null,
      message: problem.message.replace(one.host.address, same.join(', ')),
    }));
  });
}

/** Reports only the first clock problem: its sentence names both clocks, and either may be wrong. */
const clocks: Guard = (v, chosen) =>
  requestIncludesService(v.request, 'starrocks-fe')
    ? chosen
        .flatMap(one => unmetConditions(v, one, [CLOCK_MATCHES_FRONTENDS]))
        .slice(0, 1)
        .map(blockingRun)
    : [];

/** Refuses to deploy while the cluster has members that neither cluster.yaml nor its history in git names. */
const unknownMembers: Guard = v =>
  // An FE that this tool did not start may belong to another cluster, and then so do all its rows.
  (didForeignStarRocksAnswer(v) ? [] : undeclaredMembers(v)).map(one =>
    planProblem(one.code, machineAddressOfMember(one), one.message, one),
  );

/** `register` would add such a BE a second time, and `recover` would not see its tablets. */
const movedBackendPorts: Guard = (v, chosen) =>
  ['register', 'recover'].includes(v.request.intent)
    ? unknownMembers(v, chosen).filter(({ code }) => code === 'E_BE_PORT_MOVED')
    : [];

/** Refuses a change of the FE ports: all FEs share them, and the leader asks every FE at the leader's http_port. */
const movedFrontendPorts: Guard = v => {
  const { http_port, query_port, edit_log_port } = v.desired.fe_ports;
  const elsewhere = frontendsAtOtherQueryPort(allFrontends(v), v.desired.fe_ports);
  return allFrontends(v).flatMap(node => {
    // A leaving FE has the ports of an earlier commit.
    const hasDeclaredPort = isContainerUpToDate(node) && node.service.ports.query_port === query_port;
    const advice = (name: 'query_port' | 'http_port', port: number | null) =>
      way`All FEs must use the same ports, so the ports cannot change one FE at a time. ${revertKey('ports', howToPutPortBack(name, port))}.`;
    if (elsewhere.includes(node) && node.isSelectedForRun && !hasDeclaredPort) {
      const message = `The FE of ${node.host.address} is healthy but does not answer on query_port ${query_port}.`;
      return [planProblem('E_FE_PORT_MOVED', node.host.address, message, advice('query_port', null))];
    }
    if (node.row !== null && node.row.edit_log_port !== edit_log_port) {
      const { message, ...putBack } = otherEditLogPort(v, node.row);
      return [planProblem('E_FE_PORT_MOVED', node.host.address, message, putBack)];
    }
    const asked = Number(node.row?.raw_columns['HttpPort'] ?? 0);
    if (asked <= 0 || asked === http_port) return [];
    const message = `The FE of ${node.host.address} is registered with http_port ${asked}, and cluster.yaml says ${http_port}.`;
    return [planProblem('E_FE_PORT_MOVED', node.host.address, message, advice('http_port', asked))];
  });
};

/** Without a leader, only an FE's name shows the edit_log_port with which it can start: `10.0.0.1_9010_1700000000000`. */
const movedJournalPort: Guard = ({ rows, request, frontends }) =>
  (rows === null && ['converge', 'recover'].includes(request.intent) ? frontends : []).flatMap(
    ({ host, service, machine }) => {
      const [, port] = /_(\d{1,5})(?:_\d+)?$/.exec(machine?.fe.node_name ?? '') ?? [];
      if (port === undefined || Number(port) === service.ports.edit_log_port) return [];
      const message = `The metadata on ${host.address} has edit_log_port ${port}, and cluster.yaml says ${service.ports.edit_log_port}.`;
      return planProblem('E_FE_PORT_MOVED', host.address, message, way`${oldPort('edit_log_port', Number(port))}.`);
    },
  );

const undeclaredContainers: MachineRefusal = ({ host, machine }, v) => {
  const here = [host, ...v.world.leaving_hosts.filter(one => one.address === host.address)];
  const named = new Set<string>(here.flatMap(nodeServicesOf).map(({ name }) => name));
  return machine.containers
    .filter(({ service }) => !named.has(service) && !isProxyOrMonitoringService(service))
    .map(container =>
      planProblem(
        'E_UNDECLARED',
        host.address,
        `${container.service} exists on ${host.address}, but it is neither in cluster.yaml nor in its git history.`,
        anyOf(
          singleWay({ edit: 'revert' }, 'Add it to cluster.yaml,'),
          way`or ${byHand('remove-container', 'remove that container by hand')} if the cluster does not need it.`,
        ),
      ),
    );
};

/**
 * Refuses an empty BE that is registered under another name of its machine. Its start script would register it by the
 * address in cluster.yaml, and the cluster would have it twice.
 */
const emptyByAnotherName: Guard = v =>
  v.backends.flatMap(node => {
    const { host, service, row } = node;
    if (row?.registered_host === undefined || node.machine === null || clusterIdOf(node) !== null) return [];
    const rename = renameHostSql('BACKEND', row.registered_host, host.address);
    const message = `${service.name} on ${host.address} is registered as ${row.registered_host}, and has no data there.`;
    return [
      planProblem(
        'E_RENAMED',
        host.address,
        message,
        way`Give it the address of cluster.yaml, ${byHand('other', `\`${rename}\``)}, and ${DEPLOY}.`,
      ),
    ];
  });

/**
 * The guards of all runs, by the task from which on they apply. Each step has two more: whether the cluster can
 * spare its node (`world/gates/`), and whether that node could start again (`start-again.ts`).
 */
const GUARDS: Readonly<Record<RunTask, readonly Guard[]>> = {
  anything: [
    clonedMachineProblems,
    // The conditions of a machine depend on the task there.
    ofMachines,
    foreignDataProblems,
    misplacedDataProblems,
    emptyByAnotherName,
    movedJournalPort,
    movedBackendPorts,
    addressChangeProblems,
  ],
  start: [unfinishedRecoveryProblems, missingData, olderCopyProblems],
  restart: [clocks],
  deploy: [
    // Only a deploy makes the cluster follow cluster.yaml, so only a deploy minds what that file cannot ask for.
    unknownMembers,
    movedFrontendPorts,
    versionProblems,
    storageMismatchProblems,
  ],
};

/**
 * Refuses a change of where the cluster keeps its data. An FE exits if its run mode differs from that of its metadata,
 * and tables stay where they were created.
 */
function storageMismatchProblems(v: ClusterView): readonly Refusal[] {
  const wanted = v.desired.shared_data;
  const founded = v.frontends.find(hasWholeFolders);
  const isShared = founded?.machine?.fe.shared_data === true;
  if (founded !== undefined && isShared !== (wanted !== undefined)) {
    return [
      planProblem(
        'E_OTHER_STORAGE',
        founded.host.address,
        isShared
          ? 'The cluster keeps its data on object storage, but cluster.yaml has no `shared_data`.'
          : 'The cluster keeps its data on BEs, but cluster.yaml has `shared_data`.',
        way`${revertKey('shared_data', isShared ? 'put `shared_data` back' : 'delete `shared_data`')}. A cluster cannot change this: bootstrap a new one on other machines, and copy the tables.`,
      ),
    ];
  }
  const there = v.rows?.volume;
  if (wanted === undefined || there == null || there.location === wanted.location) return [];
  return [
    planProblem(
      'E_OTHER_STORAGE',
      null,
      `The cluster keeps its data in ${there.location}, but cluster.yaml says ${wanted.location}.`,
      way`${revertKey('shared_data.location', 'put the old location back')}: a deploy moves no data between buckets. For another one, bootstrap a new cluster, and copy the tables.`,
    ),
  ];
}
