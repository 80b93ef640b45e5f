import { byHand, RUN_AGAIN, way } from '#compiler/base/way-out.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { Problem } from '../../base/error.ts';
import { VERB_DESCRIPTIONS } from '../../base/verbs.ts';
import { compareUnmanagedContainersWithConfig } from '../../diagnose/container-differences.ts';
import { desiredStateDigest, unapprovedSteps } from '../../planner/plan/approval.ts';
import { makeLockablePlan } from '../../planner/plan/lockable-plan.ts';
import type { Plan } from '../../planner/plan/plan.ts';
import { provePlan } from '../../planner/prove/prove.ts';
import { SQL_RECONCILERS_BY_ACTION } from '../../planner/world/by-sql/reconcilers.ts';
import { consentsOf } from '../../planner/world/consent.ts';
import { hasFilesOfCluster } from '../../planner/world/deployed-state.ts';
import type { PostponedChange } from '../../planner/world/step.ts';
import type { World } from '../../planner/world/world.ts';
import { DeployedHistory } from '../../remote/repository/deployed-history.ts';
import { isShallowClone } from '../../remote/repository/git-history.ts';
import {
  assertSameRepoAndNewerCommit,
  describeUnmergedDeploy,
  hasDeployedCommit,
} from '../../remote/repository/provenance.ts';
import { addressRangeText } from '../../report/addresses.ts';
import { outdatedApprovalProblem, unapprovedStepsProblem } from '../inputs/approval.ts';
import { checkBootstrapHasPassword } from '../inputs/missing-password.ts';
import { omitSideEffectsOfUnreachableHosts } from '../machines/unreached-problems.ts';
import { hostsWithReplaceableMarker, hostsWrittenByPlan } from '../records/record-commit.ts';
import type { RunOptions, RunState } from '../run-state.ts';

/**
 * Checks that this run may replace the last deploy on the machines, and then plans from their observed state.
 * @throws DeployError if a machine has a deployment that this run must not replace
 */
export async function checkLastDeployAndPlan(options: RunOptions, world: World): Promise<Plan> {
  const plan = planOfRun(options, world);
  await checkRunMayDeploy(options, world, plan);
  return plan;
}

export const planOfRun = ({ desired, request }: RunOptions, world: World): Plan =>
  makeLockablePlan(desired.cluster, world, request);

/** @throws DeployError if the run lacks the password for a new cluster, or must not replace the last deploy */
export async function checkRunMayDeploy(
  options: RunOptions,
  world: World,
  plan: Plan,
): Promise<void> {
  checkBootstrapHasPassword(options.desired.cluster, options.password, plan);
  await checkMarkers(options, world, plan);
}

/** `status` must answer from an outdated clone too, and the remote repository may share the cluster's outage. */
const REMOTE_LIMIT_MS = 3000;

/** @throws DeployError E_OTHER_REPOSITORY, E_NOT_A_DESCENDANT */
export async function checkMarkers(
  options: RunOptions,
  world: World,
  plan: Pick<Plan, 'waves'>,
): Promise<void> {
  const { desired, cloneFolder, provenance, mode } = options;
  const history = new DeployedHistory(options.generatedFolder);
  const onlyLooks = VERB_DESCRIPTIONS[mode].kind === 'observe';
  let headCommit: Promise<string | null> | undefined;
  const head = () => {
    headCommit ??= options.headOfMain(onlyLooks ? REMOTE_LIMIT_MS : undefined);
    return headCommit;
  };

  // Most machines have the same commit, and each question to git is a process.
  const ancestors = new Set<string>();

  for (const address of hostsWithReplaceableMarker(options, plan)) {
    const answer = world.hosts[address];
    if (answer?.known !== true || answer.value.last_deploy?.cluster !== desired.cluster.cluster)
      continue;

    const marker = answer.value.last_deploy;
    if (
      ancestors.has(marker.commit) ||
      (await hasDeployedCommit(cloneFolder, provenance, marker))
    ) {
      ancestors.add(marker.commit);
      continue;
    }

    const isOnMachine = (cluster: ClusterJson): boolean =>
      hasFilesOfCluster(cluster, address, answer.value);
    const hasDeployedState = async (): Promise<boolean> => {
      if ((mode === 'start' || mode === 'stop') && isOnMachine(desired.cluster)) return true;
      if (await history.contains(marker, desired.cluster)) return true;

      // One machine's files say nothing about variables or other machines, so they count only in an up-to-date checkout.
      const isUpToDate = await history.isUpToDate(marker, await head());
      return isUpToDate && (await history.findSince(marker, isOnMachine)) !== null;
    };

    await assertSameRepoAndNewerCommit(cloneFolder, provenance, address, marker, {
      hasDeployedState,
      head,
    });
  }
}

/** SQL that concerns no single node applies a part of cluster.yaml that no machine has in its files. */
const changesWholeCluster = ({ waves }: Plan): boolean =>
  waves.some(({ steps }) =>
    steps.some(({ action, service }) => action in SQL_RECONCILERS_BY_ACTION && service === null),
  );

/** Returns a warning for each deploy from another branch that this plan may undo. */
export async function undoneDeployWarnings(
  options: RunOptions,
  world: World,
  plan: Plan,
): Promise<string[]> {
  if (options.request.intent !== 'converge') return [];

  const isWholeCluster = changesWholeCluster(plan);
  const writtenHosts = hostsWrittenByPlan(options, plan);
  const deployedMachines = Object.entries(world.hosts).flatMap(([address, answer]) => {
    const machine = answer.known && writtenHosts.has(address) ? answer.value : null;
    return machine?.last_deploy ? [{ address, machine, marker: machine.last_deploy }] : [];
  });

  const history = new DeployedHistory(options.generatedFolder);
  const warnings = [...Map.groupBy(deployedMachines, ({ marker }) => marker.commit).values()].map(
    async machines => {
      const [{ marker }] = machines;
      const deploy = await describeUnmergedDeploy(
        options.generatedFolder,
        options.provenance,
        marker,
      );
      if (deploy === null || (await history.contains(marker, options.desired.cluster))) return [];

      const isOnMachines = (cluster: ClusterJson): boolean =>
        machines.every(({ address, machine }) => hasFilesOfCluster(cluster, address, machine));
      if (!isWholeCluster && (await history.findSince(marker, isOnMachines)) !== null) return [];

      const addresses = addressRangeText(machines.map(({ address }) => address));
      return `The files on ${addresses} are from ${deploy}. That commit is not on main, so this plan undoes its changes, unless main has them too. To keep them, merge it first.`;
    },
  );

  return (await Promise.all(warnings)).flat();
}

/** The codes of refusals that say that git's history does not have a node. */
const NOT_IN_HISTORY: ReadonlySet<string> = new Set([
  'E_UNKNOWN_MEMBER',
  'E_UNDECLARED',
  'E_COMPUTE_NODES',
]);

/** In a shallow clone, the commit that has removed such a node may only be missing. So fetching it comes first. */
export async function withAdviceForShallowClone(
  { generatedFolder }: Pick<RunOptions, 'generatedFolder'>,
  { problems, postponed }: Pick<RunState, 'problems' | 'postponed'>,
): Promise<Pick<RunState, 'problems' | 'postponed'>> {
  const isNotInHistory = ({ code }: Problem): boolean => NOT_IN_HISTORY.has(code);
  const mayLackCommits =
    [...problems, ...postponed].some(isNotInHistory) && (await isShallowClone(generatedFolder));
  if (!mayLackCommits) return { problems, postponed };

  const fetchAdvice = way`This clone is shallow, so it lacks older commits. Run ${byHand('other', '`git fetch --unshallow`')}, and ${RUN_AGAIN}.`;
  const withFetchAdvice = <P extends Problem>(problem: P): P =>
    isNotInHistory(problem) ? { ...problem, ...fetchAdvice } : problem;
  return { problems: problems.map(withFetchAdvice), postponed: postponed.map(withFetchAdvice) };
}

/**
 * For the `adopt` command, adds to `world` how the conf files of manually started containers differ from the compiled
 * ones. For other commands, returns `world` unchanged.
 */
export const compareConfWhenAdopting = (
  { mode, desired, secrets }: RunOptions,
  world: World,
): World =>
  VERB_DESCRIPTIONS[mode].intent === 'adopt'
    ? compareUnmanagedContainersWithConfig(desired, world, secrets)
    : world;

const hasChangedSinceApproval = ({ approval, desired }: RunOptions): boolean =>
  approval !== null && desiredStateDigest(desired.cluster) !== approval.tree;

/** Returns true for a deploy if main has a newer commit than the approved one. No later run takes over a repair. */
export const isSupersededByNewerCommit = (options: RunOptions): boolean =>
  VERB_DESCRIPTIONS[options.mode].appliesWholeClusterYaml === true &&
  hasChangedSinceApproval(options);

export function checkPlanIsApproved(options: RunOptions, { waves }: Plan): Problem | null {
  const { approval, desired } = options;
  if (approval === null) return null;
  if (hasChangedSinceApproval(options))
    return outdatedApprovalProblem('generated/ has changed since the approval.');

  const [unapprovedConsent] = consentsOf(desired.cluster).filter(
    name => !approval.consents?.includes(name),
  );
  if (unapprovedConsent !== undefined)
    return outdatedApprovalProblem(`The approved plan was made without \`${unapprovedConsent}\`.`);

  const steps = waves.flatMap(wave => wave.steps);
  const unapproved = unapprovedSteps(approval, desired.cluster, steps);
  return unapproved.length === 0 ? null : unapprovedStepsProblem(unapproved, approval);
}

export function checkPlanIsSafe(
  { desired, request, onProgress }: RunOptions,
  world: World,
  plan: Plan,
): Problem | null {
  const { coverageText, problem } = provePlan(desired.cluster, world, request, plan);
  if (coverageText !== null && problem === null)
    onProgress({ host: null, service: null, activity: `plan checked: ${coverageText}` });
  return problem;
}

/** The reasons why a deploy would take none of its steps, or only some. */
export type Obstacles = Pick<Plan, 'problems' | 'postponed'>;

/**
 * For `status`, returns all obstacles as postponed changes, because they are not failures of the cluster.
 * @param reportedProblems the problems that the report already has; their hosts are not reported again
 */
export function obstaclesAsPostponed(
  { problems, postponed }: Obstacles,
  reportedProblems: readonly Problem[],
): PostponedChange[] {
  const reportedHosts = new Set(reportedProblems.map(({ host }) => host));
  const obstacles: PostponedChange[] = [
    ...postponed,
    ...omitSideEffectsOfUnreachableHosts(problems, reportedProblems),
  ];
  return obstacles
    .filter(({ host }) => !reportedHosts.has(host))
    .map(({ broken: _, ...problem }) => problem);
}
