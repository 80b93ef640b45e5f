import { abbreviateList, plural } from '#compiler/diagnostics/message-text.ts';
import { backendsWithComparison } from '../world/backend-comparison.ts';
import {
  allFrontends,
  type BeNode,
  type ClusterNode,
  type ClusterView,
  type FeNode,
  isComputeNode,
} from '../world/cluster-view.ts';
import { isCalledLost, recoveringFrontend } from '../world/lost-majority.ts';
import { isShownAlive } from '../world/member-state.ts';
import type { RecoveryPhase } from '../world/node-data.ts';
import {
  hasEmptyFolders,
  hasMembershipRecord,
  isRunningOrRestarting,
  isServing,
  mayHaveProcess,
} from '../world/node-state.ts';
import type { Operation } from '../world/operation.ts';
import { backendsNounOf } from '../world/placement.ts';
import { backendsYetToReport } from '../world/recovery-facts.ts';
import type { LaggingPartition } from '../world/recovery-types.ts';
import { qualifiedTableName } from '../world/replica-map.ts';
import type { PlannerDecision, Step } from '../world/step.ts';
import { frontendsWithMetadata, survivorsOf, votesByMetadata } from '../world/surviving-metadata.ts';
import { giveUpLostDisksStep } from './lost-disks.ts';
import { updateBackendAddressesRule } from './new-address.ts';
import {
  needsContainerForRecovery,
  uncomparedProblems,
  whyRecoveryCannotBegin,
  whyRecoveryCannotGoOn,
  whySurvivorCannotStart,
} from './recover-refusals.ts';
import { canRaiseCounters, describeLosses, describeUnusedJournals, recoveryLossProblem } from './recovery-losses.ts';
import { refusalsOfRun } from './refusals.ts';
import { refuseIfAnyProblems, runStepsDecisionOrNull } from './rule.ts';
import { awaitNodes } from './start-nodes.ts';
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
} from './step-builders.ts';
import { abandonUncomparedBackendsRule, clearStorageOperations } from './uncompared-backends.ts';
import { waitUntil } from './wait-limit.ts';

/*
 * `recover` makes the FE with the newest metadata the only member, after the majority is gone for good. The phase is
 * kept in that metadata (`RecoveryPhase`), so a run continues a killed one, and never chooses or resets a second time.
 * The next deploy joins the other FEs.
 */

export function recoverRule(v: ClusterView): PlannerDecision | null {
  if (v.progress.has_ended_recovery === true) return null;
  // New addresses are no obstacle here: the recovery is their way out.
  const unsafe = refusalsOfRun(v).filter(
    ({ code }) => code !== 'E_ADDRESS_ALIVE' && (v.rows !== null || code !== 'E_ADDRESS_MOVED'),
  );
  const survivor = recoveringFrontend(v);
  return refuseIfAnyProblems(unsafe) ?? (survivor === undefined ? begin(v) : goOn(v, survivor));
}

const markPhase = ({ host }: FeNode, phase: RecoveryPhase | null): Operation => ({
  kind: 'writeRecovery',
  host: host.address,
  phase,
});

const oneStep = (title: string, step: Step) => runStepsDecisionOrNull(title, [step]);

function journalEnd({ world }: ClusterView, { host }: FeNode): number {
  const end = world.recovery?.journal_ends_by_host?.[host.address];
  return end?.known === true ? end.value : -1;
}

function begin(v: ClusterView): PlannerDecision | null {
  const [newest] = survivorsOf(v, v.request.recovery?.lost).toSorted(
    (a, b) => journalEnd(v, b) - journalEnd(v, a) || Number(votesByMetadata(b)) - Number(votesByMetadata(a)),
  );
  const refusal = refuseIfAnyProblems(whyRecoveryCannotBegin(v));
  if (refusal !== null || newest === undefined) return refusal;
  const { address: host, digest, files } = newest.host;
  // A start script of an older version knows no phases.
  const scripts = files.map(({ path }) => path).filter(path => path.startsWith('run/bin/'));
  const operations: Operation[] = [
    { kind: 'copyMetadata', host, release: 'recover', expected_digest: newest.container?.digest ?? '' },
    uploadFilesOperation(newest.host),
    { kind: 'refresh', host, digest, only_paths: scripts },
    markPhase(newest, 'reset'),
  ];
  const rank = frontendsWithMetadata(v).length === 1 ? 'only' : 'newest';
  const [unused] = describeUnusedJournals(v.world, host);
  const choice =
    unused === undefined ? `it has the ${rank} metadata` : 'it has the newest metadata that is not given up';
  const reason = `${isCalledLost(v, host) ? 'although --lost names it, ' : ''}${choice}, which is copied first`;
  return (
    refuseIfAnyProblems(whySurvivorCannotStart(v, newest)) ??
    stopOtherFrontends(v, newest) ??
    oneStep('choose the metadata', nodeStep(newest, 'recover', reason, operations))
  );
}

/** An empty FE that waits would join at once, and one with metadata would cost the new leader its majority. */
const stopOtherFrontends = (v: ClusterView, survivor: FeNode): PlannerDecision | null =>
  runStepsDecisionOrNull(
    'stop the other FEs',
    allFrontends(v)
      .filter(node => node !== survivor && mayHaveProcess(node))
      .map(node => nodeStep(node, 'stop', 'only one FE may run during a recovery', [stopOperation(node)])),
  );

function goOn(v: ClusterView, survivor: FeNode): PlannerDecision | null {
  const decision =
    refuseIfAnyProblems(whyRecoveryCannotGoOn(v, survivor)) ??
    stopOtherFrontends(v, survivor) ??
    startSurvivor(v, survivor) ??
    clearOtherFrontends(v, survivor);
  if (decision !== null) return decision;
  if (survivor.machine?.fe.recovery === 'hold') return gatherBackends(v) ?? closeGap(v, survivor);
  return oneStep(
    'end the recovery',
    nodeStep(survivor, 'conclude', 'it leads and takes writes', [markPhase(survivor, null)]),
  );
}

const startOperations = (node: ClusterNode): Operation[] =>
  needsContainerForRecovery(node)
    ? [
        uploadFilesOperation(node.host),
        pullImageOperation(node.host, node.service.image),
        ...moveDataAndComposeUpOperations(node),
      ]
    : [restartOperation(node)];

const wasStartedByRun = ({ progress }: ClusterView, { key }: ClusterNode): boolean => key in progress.started_nodes;

function startSurvivor(v: ClusterView, survivor: FeNode): PlannerDecision | null {
  const phase = survivor.machine?.fe.recovery;
  // A run may have been killed between the mark and the restart that ends the hold.
  if (!isRunningOrRestarting(survivor) || (phase === 'done' && !wasStartedByRun(v, survivor))) {
    const reason = `it leads alone${phase === 'done' ? '' : ', and takes no writes yet'}`;
    return oneStep('start the recovered FE', nodeStep(survivor, 'wake', reason, startOperations(survivor)));
  }
  if (phase !== 'reset' && isServing(survivor)) return null;
  return awaitNodes(v, [survivor]);
}

/** Makes new FEs of the others, once the chosen metadata has proved to work. */
function clearOtherFrontends(v: ClusterView, survivor: FeNode): PlannerDecision | null {
  const steps = allFrontends(v).flatMap(node => {
    const [isEmpty, host] = [hasEmptyFolders(node), node.host.address];
    if (node === survivor || node.machine === null || (isEmpty && !hasMembershipRecord(node))) return [];
    // The list of FEs comes first: the founding FE must never find itself empty and alone.
    const operations: Operation[] = [
      { kind: 'writeState', host, peers: [survivor.host.address] },
      ...(isEmpty ? [] : [asideMetadataOperation(node, 'recover')]),
      retireOperation(node),
    ];
    return nodeStep(node, isEmpty ? 'remember' : 'aside', 'the next deploy joins it', operations, [
      { kind: 'not-a-member', node: node.key },
    ]);
  });
  return runStepsDecisionOrNull('take the other FEs out', steps);
}

/** A BE remembers the number of the last election until it restarts, and refuses a leader that has missed some. */
const refusesLeader = ({ row }: BeNode): boolean =>
  row !== null && !isShownAlive(row) && /Out-dated epoch/i.test(row.err_msg);

/** Gets every BE that has data to report its tablets to the recovered FE, and empties the caches of compute nodes. */
function gatherBackends(v: ClusterView): PlannerDecision | null {
  const steps = backendsWithComparison(v, 'compare').flatMap(node =>
    node.row === null || wasStartedByRun(v, node) ? [] : wakeBackend(node),
  );
  const silent = backendsYetToReport(v);
  const decision = updateBackendAddressesRule(v) ?? runStepsDecisionOrNull(`start ${backendsNounOf(steps)}`, steps);
  if (decision !== null) return decision;
  if (silent[0] === undefined) {
    const [damaged] = backendsWithComparison(v, 'forget-disks');
    return damaged === undefined ? null : oneStep('give up lost disks', giveUpLostDisksStep(damaged));
  }
  return waitUntil(
    v,
    'be_ready',
    `the leader has the list of tablets of ${silent.map(({ key }) => key).join(', ')}`,
    silent,
  );
}

function wakeBackend(node: BeNode): Step[] {
  if (isComputeNode(node)) {
    // With a version in its cache, a compute node reports a write of that version as done (lake::publish_version).
    const reason = 'its cache may hold versions that the metadata has missed, and moves aside';
    return [nodeStep(node, 'wake', reason, [...clearStorageOperations(node), ...startOperations(node)])];
  }
  if (isRunningOrRestarting(node) && !needsContainerForRecovery(node) && !refusesLeader(node)) return [];
  const reason = refusesLeader(node) ? 'it remembers an election that the metadata has missed' : 'it has data';
  return [nodeStep(node, 'wake', reason, startOperations(node))];
}

const tablesOf = (partitions: readonly LaggingPartition[]): string =>
  abbreviateList([...new Set(partitions.map(qualifiedTableName))], 20);

/** Lets the FE take writes, but only when it has the versions of the BEs, and a person has seen what is lost. */
function closeGap(v: ClusterView, survivor: FeNode): PlannerDecision | null {
  const { gap } = v.world.recovery ?? {};
  if (gap === undefined) return waitUntil(v, 'be_ready', 'the versions of the FE and the BEs are compared');
  if (!gap.known) return refuseIfAnyProblems(uncomparedProblems(v, gap.reason));
  const having = (state: LaggingPartition['state']) => gap.value.partitions.filter(one => one.state === state);
  if (having('whole').length > 0) return raiseVersions(having('whole'));
  if (having('publishing').length > 0)
    return waitUntil(
      v,
      'be_ready',
      `StarRocks has published its committed writes into ${tablesOf(having('publishing'))}`,
    );
  const losses = describeLosses(v, survivor, gap.value);
  if (losses.length > 0 && v.request.recovery?.acceptsLoss !== true)
    return refuseIfAnyProblems([recoveryLossProblem(v, survivor, gap.value)]);
  const abandon = abandonUncomparedBackendsRule(v);
  if (abandon !== null) return abandon;
  const counters = canRaiseCounters(survivor) ? gap.value.counters : [];
  const lift: Operation[] =
    counters.length === 0 ? [] : [{ kind: 'sql', statement: { kind: 'raiseCounters', counters } }];
  const torn = having('torn').length === 0 ? [] : [raiseOperation(having('torn'))];
  const operations = [...lift, ...torn, markPhase(survivor, 'done'), restartOperation(survivor)];
  return oneStep(
    'allow writes',
    losses.length === 0
      ? nodeStep(
          survivor,
          'reopen',
          'once it has the versions and AUTO_INCREMENT ids of the BEs that remain',
          operations,
        )
      : nodeStep(survivor, 'discard', abbreviateList(losses, 20), operations),
  );
}

const raiseOperation = (partitions: readonly LaggingPartition[]): Operation => ({
  kind: 'sql',
  statement: { kind: 'raiseVersions', partitions },
});

function raiseVersions(partitions: readonly LaggingPartition[]): PlannerDecision | null {
  const missed = partitions.reduce((sum, one) => sum + one.be_version - one.fe_version, 0);
  const reason = `the metadata has missed ${plural(missed, 'write')} into ${tablesOf(partitions)}`;
  return oneStep('take the versions of the BEs', machineStep(null, 'raise', reason, [raiseOperation(partitions)]));
}
