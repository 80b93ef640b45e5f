import { command, type RemedyPhrase, way } from '#compiler/base/way-out.ts';
import { APP_ENV_FILE_NAME, type CompiledHost } from '#compiler/contract/cluster-json.ts';
import { HIDDEN_VALUE } from '#compiler/rules/secret-detection.ts';
import type {
  SqlConfigDifference,
  SqlConfigReconciler,
} from '../../world/by-sql/reconciler-types.ts';
import {
  SQL_RECONCILERS_BY_ACTION,
  type SqlReconcilerStatement,
  type SqlStepAction,
} from '../../world/by-sql/reconcilers.ts';
import { canChangeSettingsLive, settingsAheadOfRestart } from '../../world/by-sql/settings.ts';
import {
  type ClusterNode,
  type ClusterView,
  frontendRoleDiffers,
  isContainerUpToDate,
  isSelectedAndReachable,
  needsNewContainerDefinition,
  peerFrontendsFor,
  selectedMachines,
  staleFiles,
} from '../../world/cluster-view.ts';
import type { ObservedMachine } from '../../world/machines/observed-machine.ts';
import { memoize } from '../../world/memoize.ts';
import { isContainerRunning, isServing } from '../../world/nodes/node-state.ts';
import { hasNoNodes } from '../../world/nodes/placement.ts';
import type { Operation } from '../../world/operation.ts';
import { planProblem, type Refusal } from '../../world/refusal.ts';
import { isKeyValueFile } from '../../world/settings/describe-changes.ts';
import {
  adviceForOutdatedSecrets,
  isHeldByOutdatedKeys,
} from '../../world/settings/outdated-secrets.ts';
import {
  type DriftGroup,
  groupDrift,
  handEditsOfNode,
} from '../../world/settings/setting-drift.ts';
import type { PlannerDecision, Step } from '../../world/step.ts';
import { nodeKey, type SettingDrift } from '../../world/world.ts';
import { pendingVersionChange, waitingVersionChange } from '../releases/release-turns.ts';
import { isBalancingSuspended } from '../releases/upgrade.ts';
import { describeMemoryChange } from '../restarts/restart-reasons.ts';
import { postponeChanges, type Rule, runStepsDecisionOrNull } from '../rule.ts';
import { machineStep, nodeStep, observedContainerRef } from '../step-builders.ts';

/**
 * Reports as postponed the running settings that differ from cluster.yaml and that this run cannot fix, because they
 * need a restart and none is planned.
 */
export function postponeUnfixableSettingDriftRule(view: ClusterView): PlannerDecision | null {
  if (view.world.setting_drift_by_node === undefined) return null;

  const needsRestart = (
    { is_in_conf_file, value_to_send }: SettingDrift,
    node: ClusterNode,
  ): boolean =>
    is_in_conf_file &&
    isSelectedAndReachable(node) &&
    isContainerUpToDate(node) &&
    (value_to_send === undefined || !canChangeSettingsLive(view, node));
  const liveChanges = groupDrift(
    view,
    (drift, node) => drift.is_hand_edit !== true && needsRestart(drift, node),
  );
  const handEdits = groupDrift(
    view,
    (drift, node) => drift.is_hand_edit === true && needsRestart(drift, node),
  );

  const problems = [...liveChanges.map(liveChangeProblem), ...handEdits.map(handEditProblem)];
  return problems.length === 0 ? null : postponeChanges(problems);
}

function liveChangeProblem({
  name,
  running_value,
  expected_value,
  nodes,
  nodesText,
  howToKeepValue,
}: DriftGroup): Refusal {
  const onlyNode = nodes.length === 1 ? nodes[0] : undefined;

  return planProblem(
    'E_SETTING_DRIFT',
    onlyNode?.host.address ?? null,
    `${name} is ${running_value} instead of ${expected_value} on ${nodesText}, and this run cannot set it back without a restart.`,
    way`A restart reverts it: ${restartOf(nodes)}. ${howToKeepValue}`,
  );
}

/** The nodes of a group are all FEs, or all BEs, of which a machine may have several. */
function restartOf(nodes: DriftGroup['nodes']): RemedyPhrase {
  const host = [...new Set(nodes.map(node => node.host.address))].join(',');
  const [service, ...otherServices] = new Set(nodes.map(node => node.service.name));
  return command('restart', {
    host,
    ...(service !== undefined && otherServices.length === 0 && { service }),
  });
}

function handEditProblem({ name, nodes, nodesText, running_value }: DriftGroup): Refusal {
  const onlyNode = nodes.length === 1 ? nodes[0] : undefined;
  const howToKeep =
    running_value === HIDDEN_VALUE
      ? `name an environment variable with that secret under \`${nodes[0]?.service.kind}_secrets\``
      : 'write it into cluster.yaml';

  return planProblem(
    'E_SETTING_DRIFT',
    onlyNode?.host.address ?? null,
    `${name} was edited by hand for ${nodesText}. Only a restart sets it back, and a deploy restarts no node for that.`,
    way`Run ${restartOf(nodes)} to undo the hand edit. To keep the edit, ${howToKeep}.`,
  );
}

export function postponeVolumeWithOutdatedKeysRule({ rows }: ClusterView): PlannerDecision | null {
  if (!isHeldByOutdatedKeys(rows?.volume)) return null;

  const message =
    'The new properties of `shared_data` are not set, because the bucket keys of this run are outdated.';
  return postponeChanges([
    planProblem('E_SECRET_OUTDATED', null, message, adviceForOutdatedSecrets('deploy')),
  ]);
}

/** Replaces files whose change needs no restart, such as identity keys and app.env. */
export function replaceFilesWithoutRestartRule(view: ClusterView): PlannerDecision | null {
  const steps = selectedMachines(view).flatMap(({ host, machine }): Step[] => {
    // Skip machines without FE or BE: `updateFilesOnNodelessMachinesRule` handles them, because their files must be
    // uploaded first.
    if (hasNoNodes(host)) return [];

    const paths = filesReplaceableWithoutRestart(view, host, machine);
    const keepsOtherFiles =
      outdatedServicesByHost(view).has(host.address) || filesWithHandEdits(view, host).length > 0;
    return replaceFilesStep(host, paths, keepsOtherFiles);
  });

  return runStepsDecisionOrNull('refresh files without a restart', steps);
}

/**
 * Returns the step that replaces files of one machine; none if there are none.
 * @param keepsOtherFiles whether its other files must stay as they are
 * @param operationsBefore operations that must come first
 */
export function replaceFilesStep(
  host: CompiledHost,
  paths: readonly string[],
  keepsOtherFiles: boolean,
  operationsBefore: readonly Operation[] = [],
): Step[] {
  if (paths.length === 0) return [];

  const refresh: Operation = {
    kind: 'refresh',
    host: host.address,
    digest: host.digest,
    ...(keepsOtherFiles && { only_paths: paths }),
  };
  const filesText = paths.length > 4 ? `${paths.length} files` : paths.join(', ');
  return [
    machineStep(host.address, 'refresh', `${filesText} differ`, [...operationsBefore, refresh]),
  ];
}

/** Services that do not run as declared yet, by the address of their machine. */
const outdatedServicesByHost = memoize(
  (view: ClusterView): ReadonlyMap<string, ReadonlySet<string>> => {
    const frontends = view.frontends.filter(
      node => !isContainerUpToDate(node) || frontendRoleDiffers(node),
    );
    const backends = view.backends.filter(node => !isContainerUpToDate(node));

    const servicesByHost = new Map<string, Set<string>>();
    for (const { host, service } of [...frontends, ...backends]) {
      const services = servicesByHost.get(host.address) ?? new Set();
      servicesByHost.set(host.address, services.add(service.name));
    }

    return servicesByHost;
  },
);

/** The conf and env files of a node that runs with a hand edit stay, so that the node keeps the edit after a crash. */
function filesWithHandEdits({ world }: ClusterView, { address, files }: CompiledHost): string[] {
  const runsWithHandEdit = (service: string) =>
    handEditsOfNode(world, nodeKey(address, service)).length > 0;

  return files
    .filter(
      ({ path, service }) => service !== null && isKeyValueFile(path) && runsWithHandEdit(service),
    )
    .map(({ path }) => path);
}

/** The scripts of BEs work with every earlier definition, and a new be.conf needs them for `enable_http_auth`. */
const INDEPENDENT_SHARED_FILES: readonly string[] = [
  APP_ENV_FILE_NAME,
  'run/bin/be-entrypoint.sh',
  'run/bin/be-health-check.sh',
];

/**
 * Returns the changed files that can be replaced now, because no service with a pending restart reads them. Docker may
 * restart such a service at any time, and it must then find the files of its old definition.
 */
export function filesReplaceableWithoutRestart(
  view: ClusterView,
  host: CompiledHost,
  machine: ObservedMachine,
): readonly string[] {
  const changedPaths = staleFiles(host, machine);
  const editedPaths = changedPaths.length === 0 ? [] : filesWithHandEdits(view, host);
  const stalePaths = changedPaths.filter(path => !editedPaths.includes(path));

  const outdatedServices = outdatedServicesByHost(view).get(host.address);
  if (stalePaths.length === 0 || outdatedServices === undefined) return stalePaths;

  const independentFiles = host.files.filter(({ path, service }) =>
    service === null ? INDEPENDENT_SHARED_FILES.includes(path) : !outdatedServices.has(service),
  );
  const independentPaths = new Set(independentFiles.map(({ path }) => path));
  return stalePaths.filter(path => independentPaths.has(path));
}

/**
 * Saves the list of FEs on each FE's machine. An FE that loses its metadata needs this list to find the others while
 * the founding host is down.
 */
export function saveFrontendPeerListsRule(view: ClusterView): PlannerDecision | null {
  const steps = view.frontends.filter(isSelectedAndReachable).flatMap((node): Step[] => {
    const peers = peerFrontendsFor(view, node.host.address);
    const { missingPeers, formerPeers } = peerListDifference(view, node, peers);

    const reasons: string[] = [];
    if (missingPeers.length > 0) reasons.push(`it does not know ${missingPeers.join(', ')} yet`);
    if (formerPeers.length > 0) reasons.push(`${formerPeers.join(', ')} left the cluster`);
    if (reasons.length === 0) return [];

    return [
      nodeStep(node, 'remember', reasons.join(', '), [
        { kind: 'writeState', host: node.host.address, peers },
      ]),
    ];
  });

  return runStepsDecisionOrNull('save the list of FEs', steps);
}

/**
 * Returns the FEs that the machine's saved list lacks, and the listed ones that have left the cluster. The latter must
 * be removed, because another cluster may answer at their addresses one day.
 */
export function peerListDifference(
  view: ClusterView,
  { machine }: ClusterNode,
  peers: readonly string[],
): { missingPeers: string[]; formerPeers: string[] } {
  const savedPeers = machine?.fe.state.peers ?? [];
  const memberHosts = new Set(view.rows?.frontends.map(row => row.host));

  return {
    missingPeers: peers.filter(peer => !savedPeers.includes(peer)),
    formerPeers: savedPeers.filter(peer => !memberHosts.has(peer)),
  };
}

/**
 * Whether the node's memory change must wait, because a BE that is being removed still uses memory on the same machine.
 */
export function mustWaitForFreedMemory(view: ClusterView, node: ClusterNode): boolean {
  const changesMemory = view.world.memory_changes_by_node?.[node.key] !== undefined;
  if (!changesMemory || !isServing(node)) return false;

  return view.leavingBackends.some(
    backend =>
      backend.host.address === node.host.address &&
      isSelectedAndReachable(backend) &&
      isContainerRunning(backend),
  );
}

/** Changes the memory limits of running containers that need nothing else. */
export function applyMemoryLimitsRule(view: ClusterView): PlannerDecision | null {
  const steps = [...view.frontends, ...view.backends].flatMap(node => limitMemoryStep(view, node));
  return runStepsDecisionOrNull('change memory limits without a restart', steps);
}

/** Returns the step that gives a running container its new memory limit; [] if none is due, or if it needs a restart. */
function limitMemoryStep(view: ClusterView, node: ClusterNode): Step[] {
  const change = view.world.memory_changes_by_node?.[node.key];
  if (change === undefined) return [];

  const isDue =
    needsNewContainerDefinition(node) &&
    isContainerRunning(node) &&
    !mustWaitForFreedMemory(view, node);
  if (!isDue) return [];

  // `docker update` cannot take a limit away.
  if (change.new_limit_bytes === 0) return [];

  const { digest } = node.service;
  const differsOnlyInMemory = node.container?.digest === change.from_digest;
  const isKnownToNeedRestart = node.container?.digest_needing_restart === digest;
  if (!differsOnlyInMemory || isKnownToNeedRestart) return [];

  const limitMemory: Operation = {
    kind: 'limitMemory',
    ...observedContainerRef(node),
    digest,
    bytes: change.new_limit_bytes,
  };
  return [nodeStep(node, 'set', describeMemoryChange(change), [limitMemory])];
}

/**
 * Returns the planner rule that sends SQL to fix one part of the configuration, on the nodes that the run may change.
 */
export const sqlReconcileRule =
  (action: SqlStepAction): Rule =>
  view => {
    const reconciler: SqlConfigReconciler<SqlReconcilerStatement> =
      SQL_RECONCILERS_BY_ACTION[action];
    const differences = reconciler
      .differences(view)
      .filter(
        ({ nodeOrHost }) =>
          nodeOrHost === null || typeof nodeOrHost === 'string' || nodeOrHost.isSelectedForRun,
      );

    const steps = differences.map(difference => reconcileStep(action, difference));
    return runStepsDecisionOrNull(differences[0]?.waveTitle ?? '', steps);
  };

/** Gives live settings to the nodes whose restart this run leaves for later. It follows the rules that restart nodes. */
export const setAheadOfRestartRule: Rule = view => {
  const differences = settingsAheadOfRestart(view);
  const steps = differences.map(difference => reconcileStep('set', difference));
  return runStepsDecisionOrNull(differences[0]?.waveTitle ?? '', steps);
};

function reconcileStep(
  action: SqlStepAction,
  difference: SqlConfigDifference<SqlReconcilerStatement>,
): Step {
  const { nodeOrHost, reason, statement, operationsBefore = [], operationsAfter = [] } = difference;
  const operations = [...operationsBefore, { kind: 'sql', statement } as const, ...operationsAfter];

  return nodeOrHost === null || typeof nodeOrHost === 'string'
    ? machineStep(nodeOrHost, action, reason, operations)
    : nodeStep(nodeOrHost, action, reason, operations);
}

/**
 * Disables a rule during an upgrade or downgrade, when every node restarts anyway, and the temporary tablet balancing
 * settings must not change.
 */
export const skipDuringReleaseChange =
  (rule: Rule): Rule =>
  view => {
    const isUnderWay = pendingVersionChange(view) !== null && waitingVersionChange(view) === null;
    return isUnderWay || isBalancingSuspended(view) ? null : rule(view);
  };
