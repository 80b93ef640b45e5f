import { APP_ENV_FILE_NAME, type CompiledHost } from '#compiler/contract/cluster-json.ts';
import { command, way } from '#compiler/health/way-out.ts';
import { HIDDEN_VALUE } from '#compiler/rules/secret-detection.ts';
import type { SqlConfigDifference, SqlConfigReconciler } from '../world/by-sql/reconciler-types.ts';
import {
  SQL_RECONCILERS_BY_ACTION,
  type SqlReconcilerStatement,
  type SqlStepAction,
} from '../world/by-sql/reconcilers.ts';
import { canChangeSettingsLive } from '../world/by-sql/settings.ts';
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
} from '../world/cluster-view.ts';
import { isKeyValueFile } from '../world/describe-changes.ts';
import { memoize } from '../world/memoize.ts';
import { isContainerRunning, isServing } from '../world/node-state.ts';
import type { ObservedMachine } from '../world/observed-machine.ts';
import type { Operation } from '../world/operation.ts';
import { adviceForOutdatedSecrets, isHeldByOutdatedKeys } from '../world/outdated-secrets.ts';
import { hasNoNodes } from '../world/placement.ts';
import { placeOfNode, planProblem, type Refusal } from '../world/refusal.ts';
import { type DriftGroup, groupDrift, handEditsOfNode } from '../world/setting-drift.ts';
import type { PlannerDecision, Step } from '../world/step.ts';
import { nodeKey, type SettingDrift } from '../world/world.ts';
import { pendingVersionChange } from './release-turns.ts';
import { describeMemoryChange } from './restart-reasons.ts';
import { postponeChanges, type Rule, runStepsDecisionOrNull } from './rule.ts';
import { machineStep, nodeStep, observedContainerRef } from './step-builders.ts';
import { isBalancingSuspended } from './upgrade.ts';

/**
 * Reports as postponed the running settings that differ from cluster.yaml and that this run cannot fix, because they
 * need a restart and none is planned.
 */
export function postponeUnfixableSettingDriftRule(v: ClusterView): PlannerDecision | null {
  if (v.world.setting_drift_by_node === undefined) return null;
  const needsRestart = ({ is_in_conf_file, value_to_send }: SettingDrift, node: ClusterNode): boolean =>
    is_in_conf_file &&
    isSelectedAndReachable(node) &&
    isContainerUpToDate(node) &&
    (value_to_send === undefined || !canChangeSettingsLive(v, node));
  const left = groupDrift(v, (drift, node) => drift.is_hand_edit !== true && needsRestart(drift, node));
  const edits = groupDrift(v, (drift, node) => drift.is_hand_edit === true && needsRestart(drift, node));
  const problems = left.map(({ name, running_value, expected_value, nodes, nodesText, howToKeepValue }) =>
    planProblem(
      'E_SETTING_DRIFT',
      nodes.length === 1 ? (nodes[0]?.host.address ?? null) : null,
      `${name} is ${running_value} instead of ${expected_value} on ${nodesText}, and this run cannot set it back without a restart.`,
      way`A restart reverts it: ${command('restart')}. ${howToKeepValue}`,
    ),
  );
  const all = [...problems, ...edits.map(handEditProblem)];
  return all.length === 0 ? null : postponeChanges(all);
}

function handEditProblem({ name, nodes, nodesText, running_value }: DriftGroup): Refusal {
  const howToKeep =
    running_value === HIDDEN_VALUE
      ? `name an environment variable with that secret under \`${nodes[0]?.service.kind}_secrets\``
      : 'write it into cluster.yaml';
  const [only] = nodes.length === 1 ? nodes : [];
  return planProblem(
    'E_SETTING_DRIFT',
    only?.host.address ?? null,
    `${name} was edited by hand for ${nodesText}. Only a restart sets it back, and a deploy restarts no node for that.`,
    way`Run ${command('restart', only && placeOfNode(only))} to undo the hand edit. To keep the edit, ${howToKeep}.`,
  );
}

export function postponeVolumeWithOutdatedKeysRule({ rows }: ClusterView): PlannerDecision | null {
  if (!isHeldByOutdatedKeys(rows?.volume)) return null;

  const message = 'The new properties of `shared_data` are not set, because the bucket keys of this run are outdated.';
  return postponeChanges([planProblem('E_SECRET_OUTDATED', null, message, adviceForOutdatedSecrets('deploy'))]);
}

/** Replaces files whose change needs no restart, such as identity keys and app.env. */
export function replaceFilesWithoutRestartRule(v: ClusterView): PlannerDecision | null {
  const steps = selectedMachines(v).flatMap(({ host, machine }): Step[] => {
    // Skip machines without FE or BE: `updateFilesOnNodelessMachinesRule` handles them, because their files must be
    // uploaded first.
    if (hasNoNodes(host)) return [];
    return replaceFilesStep(
      host,
      filesReplaceableWithoutRestart(v, host, machine),
      outdatedServicesByHost(v).has(host.address) || filesWithHandEdits(v, host).length > 0,
    );
  });
  return runStepsDecisionOrNull('refresh files without a restart', steps);
}

/**
 * Returns the step that replaces files of one machine; none if there are none.
 * @param partly whether its other files must stay as they are
 * @param before operations that must come first
 */
export function replaceFilesStep(
  host: CompiledHost,
  paths: readonly string[],
  partly: boolean,
  before: readonly Operation[] = [],
): Step[] {
  if (paths.length === 0) return [];
  const which = paths.length > 4 ? `${paths.length} files` : paths.join(', ');
  const refresh: Operation = {
    kind: 'refresh',
    host: host.address,
    digest: host.digest,
    ...(partly && { only_paths: paths }),
  };
  return [machineStep(host.address, 'refresh', `${which} differ`, [...before, refresh])];
}

/** Services that do not run as declared yet, by the address of their machine. */
const outdatedServicesByHost = memoize((v: ClusterView): ReadonlyMap<string, ReadonlySet<string>> => {
  const differs = (node: ClusterNode) => !isContainerUpToDate(node);
  const frontends = v.frontends.filter(node => differs(node) || frontendRoleDiffers(node));
  const found = new Map<string, Set<string>>();
  for (const { host, service } of [...frontends, ...v.backends.filter(differs)])
    found.set(host.address, (found.get(host.address) ?? new Set()).add(service.name));
  return found;
});

/** The conf and env files of a node that runs with a hand edit stay, so that the node keeps the edit after a crash. */
const filesWithHandEdits = ({ world }: ClusterView, { address, files }: CompiledHost): string[] =>
  files.flatMap(({ path, service }) =>
    service !== null && isKeyValueFile(path) && handEditsOfNode(world, nodeKey(address, service)).length > 0
      ? path
      : [],
  );

/**
 * Returns the changed files that can be replaced now, because no service with a pending restart reads them. Docker may
 * restart such a service at any time, and it must then find the files of its old definition.
 */
export function filesReplaceableWithoutRestart(
  v: ClusterView,
  host: CompiledHost,
  machine: ObservedMachine,
): readonly string[] {
  const changed = staleFiles(host, machine);
  const edited = changed.length === 0 ? [] : filesWithHandEdits(v, host);
  const stale = changed.filter(path => !edited.includes(path));
  const waiting = outdatedServicesByHost(v).get(host.address);
  if (stale.length === 0 || waiting === undefined) return stale;
  const free = host.files.filter(({ path, service }) =>
    service === null ? path === APP_ENV_FILE_NAME : !waiting.has(service),
  );
  const paths = new Set(free.map(({ path }) => path));
  return stale.filter(path => paths.has(path));
}

/**
 * Saves the list of FEs on each FE's machine. An FE that loses its metadata needs this list to find the others while
 * the founding host is down.
 */
export function saveFrontendPeerListsRule(v: ClusterView): PlannerDecision | null {
  const steps = v.frontends.filter(isSelectedAndReachable).flatMap((node): Step[] => {
    const peers = peerFrontendsFor(v, node.host.address);
    const { missingPeers, formerPeers } = peerListDifference(v, node, peers);
    if (missingPeers.length + formerPeers.length === 0) return [];
    const reasons = [
      ...(missingPeers.length > 0 ? [`it does not know ${missingPeers.join(', ')} yet`] : []),
      ...(formerPeers.length > 0 ? [`${formerPeers.join(', ')} left the cluster`] : []),
    ];
    return [nodeStep(node, 'remember', reasons.join(', '), [{ kind: 'writeState', host: node.host.address, peers }])];
  });
  return runStepsDecisionOrNull('save the list of FEs', steps);
}

/**
 * Returns the FEs that the machine's saved list lacks, and the listed ones that have left the cluster. The latter must
 * be removed, because another cluster may answer at their addresses one day.
 */
export function peerListDifference(
  v: ClusterView,
  { machine }: ClusterNode,
  peers: readonly string[],
): { missingPeers: string[]; formerPeers: string[] } {
  const remembered = machine?.fe.state.peers ?? [];
  const members = new Set(v.rows?.frontends.map(row => row.host));
  return {
    missingPeers: peers.filter(peer => !remembered.includes(peer)),
    formerPeers: remembered.filter(peer => !members.has(peer)),
  };
}

/**
 * Whether the node's memory change must wait, because a BE that is being removed still uses memory on the same machine.
 */
export const mustWaitForFreedMemory = (v: ClusterView, node: ClusterNode): boolean =>
  v.world.memory_changes_by_node?.[node.key] !== undefined &&
  isServing(node) &&
  v.leavingBackends.some(
    one => one.host.address === node.host.address && isSelectedAndReachable(one) && isContainerRunning(one),
  );

/** Changes the memory limits of running containers that need nothing else. */
export function applyMemoryLimitsRule(v: ClusterView): PlannerDecision | null {
  const steps = [...v.frontends, ...v.backends].flatMap((node): Step[] => {
    const change = v.world.memory_changes_by_node?.[node.key];
    if (
      change === undefined ||
      !needsNewContainerDefinition(node) ||
      !isContainerRunning(node) ||
      mustWaitForFreedMemory(v, node)
    )
      return [];
    // `docker update` cannot take a limit away.
    if (change.new_limit_bytes === 0) return [];
    const { digest } = node.service;
    if (node.container?.digest !== change.from_digest || node.container?.digest_needing_restart === digest) return [];
    return [
      nodeStep(node, 'set', describeMemoryChange(change), [
        { kind: 'limitMemory', ...observedContainerRef(node), digest, bytes: change.new_limit_bytes },
      ]),
    ];
  });
  return runStepsDecisionOrNull('change memory limits without a restart', steps);
}

/**
 * Returns the planner rule that sends SQL to fix one part of the configuration, on the nodes that the run may change.
 */
export const sqlReconcileRule =
  (action: SqlStepAction): Rule =>
  v => {
    const entry: SqlConfigReconciler<SqlReconcilerStatement> = SQL_RECONCILERS_BY_ACTION[action];
    const chosen = entry
      .differences(v)
      .filter(({ nodeOrHost }) => nodeOrHost === null || typeof nodeOrHost === 'string' || nodeOrHost.isSelectedForRun);
    return runStepsDecisionOrNull(
      chosen[0]?.waveTitle ?? '',
      chosen.map(difference => stepFor(action, difference)),
    );
  };

function stepFor(action: SqlStepAction, difference: SqlConfigDifference<SqlReconcilerStatement>): Step {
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
  v =>
    pendingVersionChange(v) !== null || isBalancingSuspended(v) ? null : rule(v);
