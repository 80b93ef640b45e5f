import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { nullOnDeployError, type Problem } from '../../base/error.ts';
import { VERB_DESCRIPTIONS } from '../../base/verbs.ts';
import { diagnoseCluster } from '../../diagnose/diagnose.ts';
import { causeText, type Diagnosis } from '../../diagnose/diagnosis.ts';
import { probesForDiagnosis, probesForServiceLogs } from '../../diagnose/evidence.ts';
import { evaluatePreflight, probesForPreflightChecks } from '../../diagnose/machine-checks.ts';
import { describePacketFilters } from '../../diagnose/packet-filters.ts';
import { describeExit, probesForExits, recentlyExitedNodes } from '../../diagnose/recent-exits.ts';
import type { Plan } from '../../planner/plan/plan.ts';
import type { Deviation } from '../../planner/verify/deviation.ts';
import { readOnlyView } from '../../planner/world/cluster-view.ts';
import { RESTART_ACTIONS } from '../../planner/world/step.ts';
import { nodeKey, type World } from '../../planner/world/world.ts';
import {
  type ProbeAnswer,
  type ProbeQuestion,
  parseProbeAnswer,
  probeCommand,
} from '../../remote/machine/observation/probe.ts';
import type { FetchedLog } from '../../report/run-report.ts';
import { requestedHosts } from '../inputs/chosen-hosts.ts';
import type { ClusterMachines } from '../machines/cluster-machines.ts';
import { stateAfterLostNetwork } from '../machines/lost-network.ts';
import { type RunOptions, type RunState, updateRunState } from '../run-state.ts';
import { readReplicasForAssessment } from './run-assessment.ts';
import { withOwnStopAsCause } from './unfinished-work.ts';

/**
 * Finds the causes of the cluster's troubles: for the verbs that examine it, after a run has failed in a step, and when
 * a plan has found errors. Also finds out which tables suffer from them.
 */
export async function diagnoseRun(
  options: RunOptions,
  machines: ClusterMachines,
  state: RunState,
): Promise<void> {
  const { mode, desired } = options;
  const { kind, examinesCluster } = VERB_DESCRIPTIONS[mode];
  const hasErrorFinding = state.findings.some(({ severity }) => severity === 'error');
  const hasTrouble = mode === 'diagnose' || state.problems.length > 0 || hasErrorFinding;
  if (hasTrouble && (await machines.connections.haveAllEnded())) {
    Object.assign(state, stateAfterLostNetwork(state));
    return;
  }

  await readReplicasForAssessment(options, machines, state);

  const hasFailed = state.problems.some(
    ({ code }) => state.records.length > 0 || code === 'E_NOT_READY',
  );
  const isUnhealthy = hasFailed || (hasErrorFinding && kind !== 'change');
  const examines = examinesCluster === true && state.explicitOutcome !== 'locked';
  const { world } = state;
  if (world === null || !(examines || isUnhealthy)) return;

  const answers =
    state.earlyProbeAnswers ??
    (await probeMachines(options, machines, probesForDiagnosis(desired.cluster, world)));
  const diagnoses = diagnoseCluster(desired.cluster, world, answers, restartReasons(state)).map(
    diagnosis => withOwnStopAsCause(withHintOfLogin(diagnosis, machines), state),
  );

  // Other reports list the undeployed changes, the failed health checks and the failed logins themselves.
  const isReportedElsewhere = ({ code, check, node }: Diagnosis): boolean =>
    code === 'D_NOT_DEPLOYED' ||
    state.findings.some(finding => finding.kind === check) ||
    (!isUnhealthy && machines.unreached.has(node));
  state.diagnoses =
    mode === 'diagnose'
      ? diagnoses
      : diagnoses.filter(diagnosis => !isReportedElsewhere(diagnosis));
  state.findings = addDiagnosesToFindings(state.findings, state.diagnoses);

  if (mode === 'diagnose') {
    // Clear the problems, because the diagnoses already name the machines that were not reached.
    state.problems = [];
    state.explicitOutcome = diagnoses.length > 0 ? 'differs' : 'converged';
  }

  // An unattended check says nothing of a single crash or a port scan, because neither needs a person.
  if (examines && kind === 'observe')
    updateRunState(state, { notes: await describePastEvents(options, machines, world, state) });
}

/** Returns warnings about the nodes that have exited lately, and about the packet filters. */
async function describePastEvents(
  options: RunOptions,
  machines: ClusterMachines,
  world: World,
  { started, diagnoses, plan }: RunState,
): Promise<string[]> {
  const view = readOnlyView(options.desired.cluster, world);
  const exitedNodes = recentlyExitedNodes(view, started).filter(
    ({ key }) => !diagnoses.some(({ node, code }) => node === key && code === 'D_CRASHES'),
  );

  const lastLines = await probeMachines(options, machines, probesForExits(exitedNodes));
  return [
    ...exitedNodes.map(node => describeExit(view, node, lastLines)),
    ...describePacketFilters(
      view,
      plan?.waves.flatMap(({ steps }) => steps),
    ),
  ];
}

/** These codes stand for several causes each. The error of the login has seen which one it is. */
function withHintOfLogin(diagnosis: Diagnosis, machines: ClusterMachines): Diagnosis {
  if (!['D_LOGIN', 'D_SUDO', 'D_BASTION'].includes(diagnosis.code)) return diagnosis;
  const problem = machines.unreached.get(diagnosis.node)?.problem;
  return problem === undefined
    ? diagnosis
    : { ...diagnosis, seen: problem.message, todo: problem.hint };
}

/**
 * Probes for `diagnoseRun` while the health checks read their facts, since either can take seconds. Returns null for a verb
 * that probes only after a failure.
 */
export async function probeForDiagnosisEarly(
  options: RunOptions,
  machines: ClusterMachines,
  world: World,
): Promise<ReadonlyMap<string, ProbeAnswer> | null> {
  if (VERB_DESCRIPTIONS[options.mode].examinesCluster !== true) return null;
  return probeMachines(options, machines, probesForDiagnosis(options.desired.cluster, world));
}

/** Returns why this run has restarted nodes, by node key. */
function restartReasons({ records }: RunState): ReadonlyMap<string, string> {
  const reasonsByNode = new Map<string, string>();
  for (const { step, outcome } of records) {
    const isBegunRestart = outcome !== 'not-begun' && RESTART_ACTIONS.has(step.action);
    if (isBegunRestart && step.host !== null && step.service !== null)
      reasonsByNode.set(nodeKey(step.host, step.service), step.reason);
  }
  return reasonsByNode;
}

export async function collectLogs(
  options: RunOptions,
  machines: ClusterMachines,
): Promise<FetchedLog[]> {
  const { service } = options.request;
  const hosts = requestedHosts(options).filter(({ maintenance }) => !maintenance);
  const questionsByAddress = new Map(
    hosts.map(host => [host.address, probesForServiceLogs(host, service)]),
  );
  const answers = await probeMachines(options, machines, questionsByAddress);

  return [...answers].flatMap(([address, { logs }]) =>
    logs.map(({ name, text }) => ({ name: `${address}/${name}`, text })),
  );
}

/**
 * Checks the requirements of the machines that the plan deploys to for the first time or restarts a node on. Runs
 * before anything is changed.
 * @returns problems that must stop the run, and warnings for its report
 */
export async function preflight(
  options: RunOptions,
  machines: ClusterMachines,
  world: World,
  { waves }: Plan,
): Promise<{ readonly problems: readonly Problem[]; readonly notes: readonly string[] }> {
  const { cluster } = options.desired;
  const probesByAddress = probesForPreflightChecks(cluster, world, waves);
  if (probesByAddress.size === 0) return { problems: [], notes: [] };

  const touched = new Set(waves.flatMap(({ steps }) => steps.map(({ host }) => host)));
  const hostsToOpen = cluster.hosts.filter(
    ({ address }) => probesByAddress.has(address) && touched.has(address),
  );
  // While the machines are probed, also open the shell sessions that the deploy needs later. That changes nothing on
  // the machines, and saves a round trip.
  const [answers] = await Promise.all([
    probeMachines(options, machines, probesByAddress),
    ...hostsToOpen.map(host => nullOnDeployError(machines.open(host))),
  ]);

  const { problems, warnings: notes } = evaluatePreflight(options.desired, world, answers);
  return { problems, notes };
}

/**
 * Returns the warnings of `preflight` for a plan that is only shown, because the person can act on them only before the
 * run. It tries no connection between the machines.
 */
export async function preflightWarnings(
  options: RunOptions,
  machines: ClusterMachines,
  world: World,
  { waves }: Plan,
): Promise<readonly string[]> {
  const localProbes = [...probesForPreflightChecks(options.desired.cluster, world, waves)].map(
    ([address, questions]) =>
      [address, questions.filter(({ kind }) => kind === 'machine')] as const,
  );
  const answers = await probeMachines(options, machines, new Map(localProbes));
  return evaluatePreflight(options.desired, world, answers).warnings;
}

/**
 * Runs the probe script on each machine in `probesByAddress`, and returns the answers by address. Machines that do not answer
 * are left out, because the report already names them.
 */
async function probeMachines(
  { desired, secrets }: RunOptions,
  machines: ClusterMachines,
  probesByAddress: ReadonlyMap<string, readonly ProbeQuestion[]>,
): Promise<Map<string, ProbeAnswer>> {
  const requests = desired.cluster.hosts
    .map(host => ({ host, questions: probesByAddress.get(host.address) ?? [] }))
    .filter(({ questions }) => questions.length > 0);
  const probe = async (host: CompiledHost, questions: readonly ProbeQuestion[]) => {
    const { stdout } = await machines.connections.exec(
      host,
      probeCommand(questions, desired.cluster.timeouts),
    );
    return [host.address, parseProbeAnswer(questions, stdout, secrets)] as const;
  };

  const answers = await Promise.all(
    requests.map(({ host, questions }) => nullOnDeployError(probe(host, questions))),
  );
  return new Map(answers.filter(answer => answer !== null));
}

/** Replaces the generic hint of a dead or silent node with its diagnosed cause and fix. */
export const addDiagnosesToFindings = (
  findings: readonly Deviation[],
  diagnoses: readonly Diagnosis[],
): readonly Deviation[] =>
  findings.map(finding => {
    const [host] = finding.node?.split('/') ?? [];
    const diagnosis = diagnoses.find(({ node }) => node === finding.node || node === host);
    if (diagnosis === undefined || (finding.kind !== 'dead' && finding.kind !== 'silent'))
      return finding;
    return { ...finding, hint: `${causeText(diagnosis)} ${diagnosis.todo}` };
  });
