import { abbreviateList, plural } from '#compiler/diagnostics/message-text.ts';
import {
  allBackends,
  allFrontends,
  type BeNode,
  type ClusterNode,
  type ClusterView,
  type FeNode,
  isComputeNode,
  isNodeUp,
  isRunningOrRestarting,
} from '../world/cluster-view.ts';
import { recoveringFrontend, takeVoterCensus, votesByMetadata } from '../world/lost-majority.ts';
import type { RecoveryPhase } from '../world/node-data.ts';
import type { Operation } from '../world/operation.ts';
import { backendsToCompare, hasReportedTablets } from '../world/recovery-facts.ts';
import type { LaggingPartition, MetadataGap } from '../world/recovery-types.ts';
import type { PlannerDecision, Step, StepAction } from '../world/step.ts';
import { updateBackendAddressesRule } from './new-address.ts';
import {
  needsContainerForRecovery,
  recoveryLossProblem,
  uncomparedProblems,
  whyRecoveryCannotBegin,
  whyRecoveryCannotGoOn,
  whySurvivorCannotStart,
} from './recover-refusals.ts';
import { refusalsOfRun } from './refusals.ts';
import { refuseIfAnyProblems, runStepsDecisionOrNull } from './rule.ts';
import { awaitNodes } from './start-nodes.ts';
import {
  machineStep,
  moveDataAndComposeUpOperations,
  nodeStep,
  pullImageOperation,
  restartOperation,
  stopOperation,
  uploadFilesOperation,
} from './step-builders.ts';
import { waitLimit } from './wait-limit.ts';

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
  const census = takeVoterCensus(v, v.request.recovery?.lost);
  const [newest, ...others] = census.survivors.toSorted(
    (a, b) => journalEnd(v, b) - journalEnd(v, a) || Number(votesByMetadata(b)) - Number(votesByMetadata(a)),
  );
  const refusal = refuseIfAnyProblems(whyRecoveryCannotBegin(v, census));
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
  const reason = `it has the ${others.length === 0 ? 'only' : 'newest'} metadata, which is copied first`;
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
      .filter(node => node !== survivor && (isRunningOrRestarting(node) || node.container?.state === 'paused'))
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
  if (phase !== 'reset' && isNodeUp(survivor, v.progress)) return null;
  return awaitNodes([survivor], 'starrocks-fe', waitLimit(v, 'fe_ready'));
}

/** Makes new FEs of the others, once the chosen metadata has proved to work. */
function clearOtherFrontends(v: ClusterView, survivor: FeNode): PlannerDecision | null {
  const steps = allFrontends(v).flatMap(node => {
    const [fe, host] = [node.machine?.fe, node.host.address];
    if (node === survivor || fe === undefined) return [];
    if (fe.metadata === 'empty' && fe.state.joined_cluster_id === null) return [];
    // The list of FEs comes first: the founding FE must never find itself empty and alone.
    const operations: Operation[] = [
      { kind: 'writeState', host, peers: [survivor.host.address] },
      ...(fe.metadata === 'empty' ? [] : [{ kind: 'asideMetadata', host, reason: 'recover' } as const]),
      { kind: 'retire', host, service: 'starrocks-fe', folders: [] },
    ];
    return nodeStep(node, fe.metadata === 'empty' ? 'remember' : 'aside', 'the next deploy joins it', operations, [
      { kind: 'not-a-member', node: node.key },
    ]);
  });
  return runStepsDecisionOrNull('take the other FEs out', steps);
}

/** A BE remembers the number of the last election until it restarts, and refuses a leader that has missed some. */
const refusesLeader = ({ row }: BeNode): boolean => row?.alive === false && /Out-dated epoch/i.test(row.err_msg);

/** Gets every BE that has data to report its tablets to the recovered FE. */
function gatherBackends(v: ClusterView): PlannerDecision | null {
  const needed = backendsToCompare(v);
  const steps = allBackends(v).flatMap(node => {
    const hasNoDefinition = !v.backends.includes(node) && needsContainerForRecovery(node);
    if (node.row === null || node.machine === null || hasNoDefinition || wasStartedByRun(v, node)) return [];
    if (!needed.includes(node) && !(isComputeNode(node) && refusesLeader(node))) return [];
    if (isRunningOrRestarting(node) && !needsContainerForRecovery(node) && !refusesLeader(node)) return [];
    const reason = refusesLeader(node) ? 'it remembers an election that the metadata has missed' : 'it has data';
    return nodeStep(node, 'wake', reason, startOperations(node));
  });
  const silent = needed.filter(({ row }) => !hasReportedTablets(row));
  const decision = updateBackendAddressesRule(v) ?? runStepsDecisionOrNull('start BEs', steps);
  if (decision !== null || silent[0] === undefined) return decision;
  return {
    kind: 'wait',
    reason: `the leader has the list of tablets of ${silent.map(({ key }) => key).join(', ')}`,
    hosts_to_observe: silent.map(({ host }) => host.address),
    service: silent[0].service.name,
    ...waitLimit(v, 'be_ready'),
  };
}

const tableOf = ({ database, table }: LaggingPartition): string => `${database}.${table}`;

const tablesOf = (partitions: readonly LaggingPartition[]): string =>
  abbreviateList([...new Set(partitions.map(tableOf))], 20);

/** Lets the FE take writes, but only when it has the versions of the BEs, and a person has seen what is lost. */
function closeGap(v: ClusterView, survivor: FeNode): PlannerDecision | null {
  const { gap } = v.world.recovery ?? {};
  const waitUntil = (reason: string): PlannerDecision => ({
    kind: 'wait',
    reason,
    hosts_to_observe: [],
    service: null,
    ...waitLimit(v, 'be_ready'),
  });
  if (gap === undefined) return waitUntil('the versions of the FE and the BEs are compared');
  if (!gap.known) return refuseIfAnyProblems(uncomparedProblems(v, gap.reason));
  const having = (state: LaggingPartition['state']) => gap.value.partitions.filter(one => one.state === state);
  if (having('whole').length > 0) return raiseVersions(having('whole'));
  if (having('publishing').length > 0)
    return waitUntil(`StarRocks has published its committed writes into ${tablesOf(having('publishing'))}`);
  const losses = describeLosses(v, gap.value);
  if (losses.length > 0 && v.request.recovery?.acceptsLoss !== true)
    return refuseIfAnyProblems([recoveryLossProblem(v, survivor, losses)]);
  const torn = having('torn').length === 0 ? [] : [raiseOperation(having('torn'))];
  const operations = [...torn, markPhase(survivor, 'done'), restartOperation(survivor)];
  return oneStep(
    'allow writes',
    losses.length === 0
      ? nodeStep(survivor, 'reopen', 'once it has the versions of the BEs, and knows all their tablets', operations)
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

function describeLosses({ desired }: ClusterView, { partitions, unknown_tablets }: MetadataGap): string[] {
  return [
    ...unknown_tablets.map(
      ({ owner, tablet_ids, row_count }) =>
        `the BEs will drop ${plural(tablet_ids.length, 'tablet')} of ${owner}${row_count === null ? '' : ` with ${plural(row_count, 'row')}`} (${abbreviateList(tablet_ids, 5)})`,
    ),
    ...partitions.map(
      one =>
        `partition ${one.id} of ${tableOf(one)} will be unreadable, because only some of its tablets have version ${one.be_version}`,
    ),
    ...(desired.shared_data === undefined
      ? []
      : ['versions on object storage cannot be compared, so writes that the metadata has missed are lost']),
  ];
}

/** Returns what a person must know before these steps, one sentence each. */
export function recoveryDangers(steps: readonly Step[]): string[] {
  const has = (action: StepAction): boolean => steps.some(step => step.action === action);
  return [
    ...(has('recover')
      ? [
          'Tables, partitions, users and grants that only the lost FEs knew are lost, and so are rows that only the lost BEs had.',
          'Keep the lost machines off, or wipe them. An old FE that still runs, has an older start script, or starts while it cannot reach the new leader can stop that leader, or lead a second cluster.',
        ]
      : []),
    ...(has('discard')
      ? [
          'Create no table or partition for 5 minutes afterwards: it could get the id of a tablet that the BEs have yet to drop.',
        ]
      : []),
  ];
}
