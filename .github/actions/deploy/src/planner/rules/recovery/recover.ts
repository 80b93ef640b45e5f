import { abbreviateList, plural } from '#compiler/base/message-text.ts';
import {
  allFrontends,
  type BeNode,
  type ClusterNode,
  type ClusterView,
  type FeNode,
  isComputeNode,
} from '../../world/cluster-view.ts';
import type { RecoveryPhase } from '../../world/disks/node-data.ts';
import { isShownAlive } from '../../world/nodes/member-state.ts';
import {
  hasEmptyFolders,
  hasMembershipRecord,
  isRunningOrRestarting,
  isServing,
  mayHaveProcess,
} from '../../world/nodes/node-state.ts';
import { backendsNounOf } from '../../world/nodes/placement.ts';
import type { Operation } from '../../world/operation.ts';
import { backendsWithComparison } from '../../world/recovery/backend-comparison.ts';
import { isCalledLost, recoveringFrontend } from '../../world/recovery/lost-majority.ts';
import { backendsYetToReport } from '../../world/recovery/recovery-facts.ts';
import type { LaggingPartition, MetadataGap } from '../../world/recovery/recovery-types.ts';
import {
  frontendsWithMetadata,
  survivorsOf,
  votesByMetadata,
} from '../../world/recovery/surviving-metadata.ts';
import type { Refusal } from '../../world/refusal.ts';
import { qualifiedTableName } from '../../world/replicas/replica-map.ts';
import type { PlannerDecision, Step } from '../../world/step.ts';
import { giveUpLostDisksStep } from '../disks/lost-disks.ts';
import { closePortsRule } from '../firewall/firewall.ts';
import { updateBackendAddressesRule } from '../machines/new-address.ts';
import { awaitNodes } from '../nodes/start-nodes.ts';
import { refusalsOfRun } from '../refusals.ts';
import { refuseIfAnyProblems, runStepsDecisionOrNull } from '../rule.ts';
import {
  asideMetadataOperation,
  machineStep,
  moveDataAndComposeUpOperations,
  nodeStep,
  pullImageOperation,
  restartOperation,
  retireOperation,
  stopOperation,
  uploadFilesOperation,
} from '../step-builders.ts';
import { waitUntil } from '../wait-limit.ts';
import {
  needsContainerForRecovery,
  uncomparedProblems,
  whyRecoveryCannotBegin,
  whyRecoveryCannotGoOn,
  whySurvivorCannotStart,
} from './recover-refusals.ts';
import {
  canRaiseCounters,
  describeLosses,
  describeUnusedJournals,
  recoveryLossProblem,
} from './recovery-losses.ts';
import { abandonUncomparedBackendsRule, clearStorageOperations } from './uncompared-backends.ts';

/*
 * `recover` makes the FE with the newest metadata the only member, after the majority is gone for good. The phase is
 * kept in that metadata (`RecoveryPhase`), so a run continues a killed one, and never chooses or resets a second time.
 * The next deploy joins the other FEs.
 */

export function recoverRule(view: ClusterView): PlannerDecision | null {
  if (view.progress.has_ended_recovery === true) return null;

  // New addresses are no obstacle here: the recovery is their way out.
  const isSolvedByRecovery = ({ code }: Refusal): boolean =>
    code === 'E_ADDRESS_ALIVE' || (code === 'E_ADDRESS_MOVED' && view.rows === null);
  const refusal = refuseIfAnyProblems(
    refusalsOfRun(view).filter(problem => !isSolvedByRecovery(problem)),
  );
  if (refusal !== null) return refusal;

  const survivor = recoveringFrontend(view);
  return survivor === undefined ? beginRecovery(view) : continueRecovery(view, survivor);
}

const markPhase = ({ host }: FeNode, phase: RecoveryPhase | null): Operation => ({
  kind: 'writeRecovery',
  host: host.address,
  phase,
});

const runOneStep = (title: string, step: Step) => runStepsDecisionOrNull(title, [step]);

/** Returns the number of the last entry in the FE's journal; -1 if it is unknown. */
function journalEnd({ world }: ClusterView, { host }: FeNode): number {
  const end = world.recovery?.journal_ends_by_host?.[host.address];
  return end?.known === true ? end.value : -1;
}

/** Returns the survivor with the newest journal. Of equal journals, that of a follower wins. */
function newestSurvivor(view: ClusterView): FeNode | undefined {
  const newestFirst = (a: FeNode, b: FeNode) => journalEnd(view, b) - journalEnd(view, a);
  const followersFirst = (a: FeNode, b: FeNode) =>
    Number(votesByMetadata(b)) - Number(votesByMetadata(a));

  const survivors = survivorsOf(view, view.request.recovery?.lost);
  return survivors.toSorted((a, b) => newestFirst(a, b) || followersFirst(a, b))[0];
}

function beginRecovery(view: ClusterView): PlannerDecision | null {
  const refusal = refuseIfAnyProblems(whyRecoveryCannotBegin(view));
  if (refusal !== null) return refusal;

  const newest = newestSurvivor(view);
  if (newest === undefined) return null;

  return (
    refuseIfAnyProblems(whySurvivorCannotStart(view, newest)) ??
    stopOtherFrontends(view, newest) ??
    runOneStep('choose the metadata', chooseMetadataStep(view, newest))
  );
}

function chooseMetadataStep(view: ClusterView, survivor: FeNode): Step {
  const { address, digest, files } = survivor.host;

  // A start script of an older version knows no phases.
  const scripts = files.map(({ path }) => path).filter(path => path.startsWith('run/bin/'));
  const operations: Operation[] = [
    {
      kind: 'copyMetadata',
      host: address,
      release: 'recover',
      expected_digest: survivor.container?.digest ?? '',
    },
    uploadFilesOperation(survivor.host),
    { kind: 'refresh', host: address, digest, only_paths: scripts },
    markPhase(survivor, 'reset'),
  ];

  const concession = isCalledLost(view, address) ? 'although --lost names it, ' : '';
  const reason = `${concession}${describeWhyChosen(view, address)}, which is copied first`;
  return nodeStep(survivor, 'recover', reason, operations);
}

function describeWhyChosen(view: ClusterView, address: string): string {
  const givesUpJournal = describeUnusedJournals(view.world, address).length > 0;
  if (givesUpJournal) return 'it has the newest metadata that is not given up';
  return frontendsWithMetadata(view).length === 1
    ? 'it has the only metadata'
    : 'it has the newest metadata';
}

/** An empty FE that waits would join at once, and one with metadata would cost the new leader its majority. */
function stopOtherFrontends(view: ClusterView, survivor: FeNode): PlannerDecision | null {
  const running = allFrontends(view).filter(node => node !== survivor && mayHaveProcess(node));

  const steps = running.map(node =>
    nodeStep(node, 'stop', 'only one FE may run during a recovery', [stopOperation(node)]),
  );
  return runStepsDecisionOrNull('stop the other FEs', steps);
}

function continueRecovery(view: ClusterView, survivor: FeNode): PlannerDecision | null {
  const decisionForFrontends =
    refuseIfAnyProblems(whyRecoveryCannotGoOn(view, survivor)) ??
    closePortsRule(view) ??
    stopOtherFrontends(view, survivor) ??
    startSurvivor(view, survivor) ??
    clearOtherFrontends(view, survivor);
  if (decisionForFrontends !== null) return decisionForFrontends;

  const holdsWritesBack = survivor.machine?.fe.recovery === 'hold';
  if (holdsWritesBack) return gatherBackends(view) ?? closeGap(view, survivor);

  const step = nodeStep(survivor, 'conclude', 'it leads and takes writes', [
    markPhase(survivor, null),
  ]);
  return runOneStep('end the recovery', step);
}

function startOperations(node: ClusterNode): Operation[] {
  if (!needsContainerForRecovery(node)) return [restartOperation(node)];

  return [
    uploadFilesOperation(node.host),
    pullImageOperation(node.host, node.service.image),
    ...moveDataAndComposeUpOperations(node),
  ];
}

const wasStartedByRun = ({ progress }: ClusterView, { key }: ClusterNode): boolean =>
  key in progress.started_nodes;

function startSurvivor(view: ClusterView, survivor: FeNode): PlannerDecision | null {
  const phase = survivor.machine?.fe.recovery;

  // A run may have been killed between the mark and the restart that ends the hold.
  const mayLackLastRestart = phase === 'done' && !wasStartedByRun(view, survivor);
  if (!isRunningOrRestarting(survivor) || mayLackLastRestart) {
    const reason = phase === 'done' ? 'it leads alone' : 'it leads alone, and takes no writes yet';
    return runOneStep(
      'start the recovered FE',
      nodeStep(survivor, 'wake', reason, startOperations(survivor)),
    );
  }

  const isReady = phase !== 'reset' && isServing(survivor);
  return isReady ? null : awaitNodes(view, [survivor]);
}

/** Makes new FEs of the others, once the chosen metadata has proved to work. */
function clearOtherFrontends(view: ClusterView, survivor: FeNode): PlannerDecision | null {
  const otherFrontends = allFrontends(view).filter(
    node => node !== survivor && node.machine !== null,
  );

  const steps = otherFrontends.flatMap(node => {
    const isEmpty = hasEmptyFolders(node);
    if (isEmpty && !hasMembershipRecord(node)) return [];

    // The list of FEs comes first: the founding FE must never find itself empty and alone.
    const operations: Operation[] = [
      { kind: 'writeState', host: node.host.address, peers: [survivor.host.address] },
      ...(isEmpty ? [] : [asideMetadataOperation(node, 'recover')]),
      retireOperation(node),
    ];
    const action = isEmpty ? 'remember' : 'aside';
    return nodeStep(node, action, 'the next deploy joins it', operations, [
      { kind: 'not-a-member', node: node.key },
    ]);
  });
  return runStepsDecisionOrNull('take the other FEs out', steps);
}

/** A BE remembers the number of the last election until it restarts, and refuses a leader that has missed some. */
const refusesLeader = ({ row }: BeNode): boolean =>
  row !== null && !isShownAlive(row) && /Out-dated epoch/i.test(row.err_msg);

/** Gets every BE that has data to report its tablets to the recovered FE, and empties the caches of compute nodes. */
function gatherBackends(view: ClusterView): PlannerDecision | null {
  const addressUpdate = updateBackendAddressesRule(view);
  if (addressUpdate !== null) return addressUpdate;

  const startSteps = backendsWithComparison(view, 'compare')
    .filter(node => node.row !== null && !wasStartedByRun(view, node))
    .flatMap(startBackendSteps);
  if (startSteps.length > 0)
    return runStepsDecisionOrNull(`start ${backendsNounOf(startSteps)}`, startSteps);

  const silentBackends = backendsYetToReport(view);
  if (silentBackends.length > 0) {
    const reason = `the leader has the list of tablets of ${silentBackends.map(({ key }) => key).join(', ')}`;
    return waitUntil(view, 'be_ready', reason, silentBackends);
  }

  const [damaged] = backendsWithComparison(view, 'forget-disks');
  return damaged === undefined
    ? null
    : runOneStep('give up lost disks', giveUpLostDisksStep(damaged));
}

/** Returns the step that starts or restarts the BE for the recovered FE; [] if it can run on as it is. */
function startBackendSteps(node: BeNode): Step[] {
  if (isComputeNode(node)) {
    // With a version in its cache, a compute node reports a write of that version as done (lake::publish_version).
    const reason = 'its cache may hold versions that the metadata has missed, and moves aside';
    return [
      nodeStep(node, 'wake', reason, [...clearStorageOperations(node), ...startOperations(node)]),
    ];
  }

  const canRunOn =
    isRunningOrRestarting(node) && !needsContainerForRecovery(node) && !refusesLeader(node);
  if (canRunOn) return [];

  const reason = refusesLeader(node)
    ? 'it remembers an election that the metadata has missed'
    : 'it has data';
  return [nodeStep(node, 'wake', reason, startOperations(node))];
}

const listTablesOf = (partitions: readonly LaggingPartition[]): string =>
  abbreviateList([...new Set(partitions.map(qualifiedTableName))], 20);

const partitionsInState = (
  gap: MetadataGap,
  wanted: LaggingPartition['state'],
): LaggingPartition[] => gap.partitions.filter(({ state }) => state === wanted);

/** Lets the FE take writes, but only when it has the versions of the BEs, and a person has seen what is lost. */
function closeGap(view: ClusterView, survivor: FeNode): PlannerDecision | null {
  const comparison = view.world.recovery?.gap;
  if (comparison === undefined)
    return waitUntil(view, 'be_ready', 'the versions of the FE and the BEs are compared');
  if (!comparison.known) return refuseIfAnyProblems(uncomparedProblems(view, comparison.reason));
  const gap = comparison.value;

  const wholePartitions = partitionsInState(gap, 'whole');
  if (wholePartitions.length > 0) return raiseVersions(wholePartitions);

  const publishingPartitions = partitionsInState(gap, 'publishing');
  if (publishingPartitions.length > 0) {
    const reason = `StarRocks has published its committed writes into ${listTablesOf(publishingPartitions)}`;
    return waitUntil(view, 'be_ready', reason);
  }

  const losses = describeLosses(view, survivor, gap);
  const needsConsent = losses.length > 0 && view.request.recovery?.acceptsLoss !== true;
  if (needsConsent) return refuseIfAnyProblems([recoveryLossProblem(view, survivor, gap)]);

  const abandonment = abandonUncomparedBackendsRule(view);
  if (abandonment !== null) return abandonment;

  return runOneStep('allow writes', allowWritesStep(survivor, gap, losses));
}

/** @param losses the losses that a person has accepted, one clause each */
function allowWritesStep(survivor: FeNode, gap: MetadataGap, losses: readonly string[]): Step {
  const counters = canRaiseCounters(survivor) ? gap.counters : [];
  const tornPartitions = partitionsInState(gap, 'torn');

  const highest_id = gap.unknown_tablets
    .flatMap(({ tablet_ids }) => tablet_ids)
    .reduce((highest, id) => Math.max(highest, Number(id)), 0);

  const operations: Operation[] = [];
  if (highest_id > 0)
    operations.push({ kind: 'sql', statement: { kind: 'skipCatalogIds', highest_id } });
  if (counters.length > 0)
    operations.push({ kind: 'sql', statement: { kind: 'raiseCounters', counters } });
  if (tornPartitions.length > 0) operations.push(raiseVersionsOperation(tornPartitions));
  operations.push(markPhase(survivor, 'done'), restartOperation(survivor));

  if (losses.length > 0)
    return nodeStep(survivor, 'discard', abbreviateList(losses, 20), operations);

  const reason = 'once it has the versions and AUTO_INCREMENT ids of the BEs that remain';
  return nodeStep(survivor, 'reopen', reason, operations);
}

const raiseVersionsOperation = (partitions: readonly LaggingPartition[]): Operation => ({
  kind: 'sql',
  statement: { kind: 'raiseVersions', partitions },
});

function raiseVersions(partitions: readonly LaggingPartition[]): PlannerDecision | null {
  const missedWrites = partitions.reduce(
    (sum, { be_version, fe_version }) => sum + be_version - fe_version,
    0,
  );
  const reason = `the metadata has missed ${plural(missedWrites, 'write')} into ${listTablesOf(partitions)}`;

  const step = machineStep(null, 'raise', reason, [raiseVersionsOperation(partitions)]);
  return runOneStep('take the versions of the BEs', step);
}
