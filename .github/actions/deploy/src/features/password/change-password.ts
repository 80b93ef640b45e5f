import { adviceForGitHub, quoteCommand } from '#compiler/base/command-text.ts';
import { ROOT_PASSWORD_VARIABLE } from '#compiler/base/password-variables.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { DeployError, type Problem } from '../../base/error.ts';
import {
  isSecretGiven,
  readSecret,
  secretWithoutTrailingNewline,
} from '../../base/secret-sources.ts';
import { ROOT_USER } from '../../planner/world/nodes/placement.ts';
import type { ClusterStatusRows } from '../../planner/world/nodes/status-rows.ts';
import type { ProcessEnvironment } from '../../remote/github/client.ts';
import { readDeclaredState } from '../../remote/repository/declared-state.ts';
import { secretValuesToMask, variableInUse } from '../../remote/repository/secrets.ts';
import {
  type FeQueryOptions,
  type MachineRoute,
  observeCluster,
  sqlAccessToFe,
} from '../../remote/starrocks/cluster-state.ts';
import { LOST_PASSWORD_HINT } from '../../remote/starrocks/session/login.ts';
import {
  RETRY_SENTINEL,
  type RetryPolicy,
  withRetries,
} from '../../remote/starrocks/session/retry.ts';
import { auditRecord, recordOfBegunTask } from '../../report/audit-record.ts';
import type { HostReport, RunReport } from '../../report/run-report.ts';
import {
  awaitWithCancellationDeadline,
  releaseLocksAndDisconnect,
} from '../../run/cancellation.ts';
import { withAssessmentAfterTask } from '../../run/health/assess-now.ts';
import {
  type ClusterMachines,
  clusterMachinesForHosts,
  initialObservedState,
} from '../../run/machines/cluster-machines.ts';
import { lockHosts } from '../../run/machines/locks.ts';
import { unreachedMachineProblems } from '../../run/machines/unreached-problems.ts';
import { buildRunReport } from '../../run/make-report.ts';
import { checkVerbInputs, prepareRun, type RunInput } from '../../run/prepare-run.ts';
import { awaitRecord } from '../../run/records/audit-records.ts';
import { keepTaskRecord } from '../../run/records/task-records.ts';
import { newRunState, type RunOptions } from '../../run/run-state.ts';
import { TaskStepTracker } from '../../run/task-steps.ts';
import {
  findWorkingPassword,
  type PasswordChange,
  passwordWeakness,
  replacePassword,
} from './replace-password.ts';

/** A user's old and new password, with the environment variables that hold them. */
export interface PasswordChangeRequest extends PasswordChange {
  readonly user: string;
  readonly oldPasswordEnvName: string;
  readonly newPasswordEnvName: string;
  /** The passwords that the person typed at a prompt, because their variables are not set. */
  readonly typed?: { readonly old: boolean; readonly new: boolean };
}

/** Whose password a command needs: that of the user as which deploys log in, or root's. Without a deploy user, both are one. */
export type PasswordOwner = 'deploys' | 'root';

/** Returns the cluster as if cluster.yaml named the owner as its user, with the variable of the owner's password. */
export function withLoginOf(owner: PasswordOwner, cluster: ClusterJson): ClusterJson {
  const { user, ...asRoot } = cluster;
  return owner === 'root' && user !== undefined
    ? { ...asRoot, password_env: ROOT_PASSWORD_VARIABLE }
    : cluster;
}

/**
 * Changes the password of root or of the deploy user, and verifies it by logging in at every FE. If the
 * run is killed, the next one finishes the change.
 * @throws DeployError for a problem that a person must fix first
 */
export async function changePassword(
  input: RunInput,
  { envName, value, isTyped = false, owner = 'deploys' }: NewPassword,
  {
    env,
    onProgress,
    signal,
  }: Pick<RunOptions, 'onProgress' | 'signal'> & { readonly env: ProcessEnvironment },
): Promise<RunReport> {
  const { desired } = await readDeclaredState(input.clusterFile, input.generatedFolder);
  const cluster = withLoginOf(owner, desired.cluster);
  const { user = ROOT_USER, password_env } = cluster;
  if (password_env === null) throw undeclaredPasswordError();
  checkVerbInputs(input);

  const oldVariable = variableInUse(password_env, cluster, env);
  const newVariable = variableInUse(envName ?? newPasswordEnvName(password_env), cluster, env);
  const newPassword = readNewPassword(value ?? readSecret(newVariable, env), newVariable);

  // Use an empty old password if none is given, because the user may have no password yet.
  const starrocksPassword = secretWithoutTrailingNewline(
    input.starrocksPassword ?? readSecret(oldVariable, env),
  );
  const options = await prepareRun({ ...input, starrocksPassword }, env, onProgress, signal);

  const secrets = [...options.secrets, ...secretValuesToMask(options.desired, {}, [newPassword])];
  const report = await runPasswordChange(
    { ...options, secrets },
    {
      user,
      oldPassword: options.password,
      newPassword,
      oldPasswordEnvName: oldVariable,
      newPasswordEnvName: newVariable,
      typed: { old: isTyped && !isSecretGiven(oldVariable, env), new: isTyped },
    },
  );

  const asOwner = { ...options.desired, cluster: withLoginOf(owner, options.desired.cluster) };
  return withAssessmentAfterTask(report, {
    ...options,
    desired: asOwner,
    password: newPassword,
    secrets,
  });
}

interface PasswordProgress {
  /** The steps of the password change; empty if the user already has the new password. */
  readonly steps: TaskStepTracker;
  hosts: readonly HostReport[];
  readonly problems: Problem[];
  readonly notes: string[];
  /** After a change of the deploy user's password: whether root accepts that user's old one. */
  rootHasOldPassword?: boolean;
}

interface PasswordRun {
  readonly options: RunOptions;
  readonly change: PasswordChangeRequest;
  readonly machines: ClusterMachines;
  /** How to log in to an FE, with the old password. */
  readonly login: FeQueryOptions;
  readonly progress: PasswordProgress;
  readonly started: Date;
  /** How long to retry the login at an FE that has not yet replayed the password change. */
  readonly replayRetryPolicy: RetryPolicy;
}

/**
 * How long to wait for a follower FE to replay the password change from the leader. It usually takes under a second.
 */
const REPLAY_RETRY_POLICY: RetryPolicy = { limitMs: 30_000, pauseMs: 500 };

/** Changes the password and returns the report. Problems go into the report; only bugs in this program are thrown. */
export async function runPasswordChange(
  options: RunOptions,
  change: PasswordChangeRequest,
  replayRetryPolicy = REPLAY_RETRY_POLICY,
): Promise<RunReport> {
  const { desired, signal, secrets, provenance } = options;
  const started = new Date();
  // Connect only to machines with an FE, because only FEs check passwords.
  const frontends = desired.cluster.hosts.filter(({ fe }) => fe !== null);
  const machines = clusterMachinesForHosts(frontends, { ...options, password: change.oldPassword });

  const progress: PasswordProgress = {
    steps: new TaskStepTracker(),
    hosts: [],
    problems: [],
    notes: [],
  };
  const { timeouts, fe_ports } = desired.cluster;
  const login = {
    user: change.user,
    password: change.oldPassword,
    secrets,
    query_port: fe_ports.query_port,
    timeoutMs: timeouts.query * 1000,
  };
  const run: PasswordRun = {
    options,
    change,
    machines,
    login,
    progress,
    started,
    replayRetryPolicy,
  };

  try {
    await awaitWithCancellationDeadline(signal, changeAndVerify(run), CANCELLED_PROBLEM, problem =>
      progress.problems.push(problem),
    );
    const report = buildPasswordReport(run, started);
    if (!progress.steps.hasBegun) return report;

    const record = auditRecord(report, provenance.repository, null);
    const lockedHosts = frontends.filter(({ address }) => machines.lockedHosts.has(address));
    const recordWarnings = await awaitRecord(
      keepTaskRecord(machines.connections, lockedHosts, record),
      signal,
    );
    return { ...report, dangers: [...report.dangers, ...recordWarnings], record };
  } finally {
    await releaseLocksAndDisconnect(machines, signal);
  }
}

async function changeAndVerify(run: PasswordRun): Promise<void> {
  const { options, change, machines, login, progress } = run;
  const showActivity = (text: string | null) =>
    options.onProgress({ host: null, service: null, activity: text });

  showActivity('observing');
  const hosts = await machines.observeMachines();
  const fes = machines.liveCluster.frontends();
  const leader = await findLeader(fes, run);

  if (leader.password === null && options.desired.cluster.password_by_default)
    throw undeclaredPasswordError();

  if (leader.password !== change.newPassword) {
    await checkPasswordPolicy(leader, run);
    const step = passwordStep(leader, change);
    progress.steps.plan([step]);
    if (options.dryRun) return;

    // Lock the machines: a deploy that ran during the change would lose its login.
    await lockHosts(options, machines, initialObservedState(hosts, leader.statusRows), []);
    if (options.signal.aborted) throw new DeployError(CANCELLED_PROBLEM);
    await recordBegin(run, step.title);
    showActivity(step.title);
    await progress.steps.next(() =>
      replacePassword(sqlAccessToFe(leader.route, login), change).then(() => null),
    );
  }

  showActivity('logging in at every FE');
  progress.hosts = await loginEverywhere(fes, run, leader.statusRows);
  for (const { address, outcome, why } of progress.hosts) {
    if (outcome === 'failed') progress.problems.push(laggingFeProblem(address, run));
    if (outcome === 'not-reached' || outcome === 'maintenance')
      progress.notes.push(unaskedFeNote(address, why));
  }

  if (change.user !== ROOT_USER && change.oldPassword !== null) {
    const ofRoot = await findWorkingPassword(leader.route, { ...login, user: ROOT_USER }, [
      change.oldPassword,
    ]);
    progress.rootHasOldPassword =
      ofRoot !== 'another' && ofRoot.known && ofRoot.value === change.oldPassword;
  }

  showActivity(null);
}

/** After a kill, only this record tells that the password may be the new one. */
async function recordBegin(
  { options, machines, started }: PasswordRun,
  title: string,
): Promise<void> {
  const { desired, mode, provenance } = options;
  const run = { cluster: desired.cluster.cluster, mode, started: started.toISOString() };
  const lockedHosts = desired.cluster.hosts.filter(({ address }) =>
    machines.lockedHosts.has(address),
  );
  await keepTaskRecord(
    machines.connections,
    lockedHosts,
    recordOfBegunTask(run, title, provenance),
  );
}

interface Leader {
  readonly statusRows: ClusterStatusRows;
  /** The leader; or, if its machine was not reached, another FE, which forwards statements to the leader. */
  readonly route: MachineRoute;
  readonly password: string | null;
}

/**
 * Finds the leader FE, and the password that it accepts now.
 * @throws DeployError E_PASSWORD_WRONG, E_NO_LEADER, or the reason why no machine was reached
 */
async function findLeader(
  fes: readonly MachineRoute[],
  { machines, change, login }: PasswordRun,
): Promise<Leader> {
  const attempts = await Promise.all(
    fes.map(async route => ({
      route,
      password: await findWorkingPassword(route, login, [change.oldPassword, change.newPassword]),
    })),
  );
  const rejectingFes = attempts
    .filter(({ password }) => password === 'another')
    .map(({ route }) => route.address);

  const reasons: string[] = [];
  for (const { route, password } of attempts) {
    if (password === 'another') continue;
    if (!password.known) {
      reasons.push(`${route.address}: ${password.reason}`);
      continue;
    }

    const rows = await observeCluster([route], { ...login, password: password.value });
    if (!rows.known) {
      reasons.push(`${route.address}: ${rows.reason}`);
      continue;
    }

    const { leader } = rows.value;
    if (leader !== null && rejectingFes.includes(leader)) throw wrongPasswordError(change);

    const atLeader = attempts.find(attempt => attempt.route.address === leader);
    if (atLeader === undefined || atLeader.password === 'another' || !atLeader.password.known)
      return { statusRows: rows.value, route, password: password.value };
    return { statusRows: rows.value, route: atLeader.route, password: atLeader.password.value };
  }

  if (rejectingFes.length > 0) throw wrongPasswordError(change);
  const [firstProblem, ...otherProblems] = unreachedMachineProblems(machines.unreached, null);
  if (attempts.length > 0 || firstProblem === undefined) throw noLeaderError(change.user, reasons);
  throw new DeployError({
    ...firstProblem,
    step: 'password',
    detail: otherProblems.map(({ message }) => message),
  });
}

/** Checks the new password against StarRocks' password rule. @throws DeployError E_NEW_PASSWORD if it is too weak */
async function checkPasswordPolicy(
  { route, password }: Leader,
  { change, login }: PasswordRun,
): Promise<void> {
  const weakness = await passwordWeakness(route, { ...login, password }, change.newPassword);
  if (weakness === null) return;
  throw newPasswordError(
    `the one in ${change.newPasswordEnvName} ${weakness}`,
    'fe.conf says enable_validate_password: give another one.',
  );
}

const passwordStep = (
  { password }: Leader,
  { user, newPasswordEnvName }: PasswordChangeRequest,
) => ({
  title: `set ${user}'s password`,
  reason: `${user} ${password === null ? 'has none yet, and gets' : 'gets'} the one in ${newPasswordEnvName}`,
});

/**
 * Tests the new password by logging in at every FE of the cluster with a new connection.
 * @returns the outcome for each FE
 */
async function loginEverywhere(
  fes: readonly MachineRoute[],
  run: PasswordRun,
  { frontends }: ClusterStatusRows,
): Promise<HostReport[]> {
  const registered = frontends.map(({ host }) => host);
  const declared = run.options.desired.cluster.hosts.map(({ address }) => address);

  const addresses = new Set([
    ...declared.filter(address => registered.includes(address)),
    ...registered,
  ]);

  return Promise.all(
    [...addresses].map(async address => {
      const route = fes.find(fe => fe.address === address);
      const login =
        route === undefined ? unreachedLoginResult(address, run) : await loginAt(route, run);
      return { address, services: ['starrocks-fe'], ...login };
    }),
  );
}

type LoginResult = Pick<HostReport, 'outcome' | 'why'>;

function loginAt(
  route: MachineRoute,
  { change, login, progress, replayRetryPolicy }: PasswordRun,
): Promise<LoginResult> {
  return withRetries<LoginResult>(replayRetryPolicy, async isLate => {
    const password = await findWorkingPassword(route, login, [
      change.newPassword,
      change.oldPassword,
    ]);
    if (password !== 'another' && !password.known)
      return { outcome: 'not-reached', why: password.reason };
    if (password !== 'another' && password.value === change.newPassword)
      return {
        outcome: progress.steps.hasBegun ? 'applied' : 'unchanged',
        why: `${change.user} logs in with the new password`,
      };
    return isLate()
      ? { outcome: 'failed', why: `${change.user} does not log in with the new password` }
      : RETRY_SENTINEL;
  });
}

function unreachedLoginResult(address: string, { options, machines }: PasswordRun): LoginResult {
  const host = options.desired.cluster.hosts.find(declared => declared.address === address);
  if (host === undefined) return { outcome: 'not-reached', why: 'it is not in cluster.yaml' };
  if (host.maintenance) return { outcome: 'maintenance', why: 'it is in maintenance' };

  const why = machines.unreached.get(address)?.problem.message.replace(/\.$/, '');
  return { outcome: 'not-reached', why: why ?? 'its machine was not reached' };
}

function buildPasswordReport(run: PasswordRun, started: Date): RunReport {
  const { options, machines, progress } = run;
  const { steps, hosts, problems, notes } = progress;
  const outcome = steps.outcome(problems, 'converged');
  const report = buildRunReport(options, machines, { ...newRunState(), started, problems, notes });
  return {
    ...report,
    outcome,
    steps: steps.all,
    // If no FE was asked, keep the general host reports, which say why.
    hosts: hosts.length === 0 && problems.length > 0 ? report.hosts : hosts,
    ...(outcome === 'changed' || outcome === 'converged'
      ? { todo: `${nextStepSentence(run)}${rootSentence(run)}` }
      : {}),
  };
}

/** The GitHub secret from which the workflows read the password, whichever environment variable cluster.yaml names. */
const GITHUB_SECRET_NAME = 'STARROCKS_PASSWORD';

/** Says what has become of root's password when the deploy user's has changed, with a space before the sentence. */
function rootSentence({ change, progress }: PasswordRun): string {
  if (change.user === ROOT_USER) return '';

  const state = progress.rootHasOldPassword
    ? 'root still accepts the old password'
    : "root's password has not changed";
  return ` ${state}: ${quoteCommand('password', '--root')} changes it.`;
}

function nextStepSentence({ options, change }: PasswordRun): string {
  const { user, oldPassword, newPassword, oldPasswordEnvName, newPasswordEnvName, typed } = change;
  const { user: deployUser = ROOT_USER } = options.desired.cluster;
  if (user !== deployUser)
    return `Keep it in your password manager. Deploys log in as ${deployUser}, and do not need it.`;
  if (typed?.old)
    return `If GitHub deploys this cluster, put the password into its secret ${GITHUB_SECRET_NAME}: until then, deploys there fail with E_PASSWORD_WRONG.`;
  if (oldPassword === newPassword)
    return `${oldPasswordEnvName} holds it too, so nothing is left to do.`;

  const secret =
    oldPasswordEnvName === GITHUB_SECRET_NAME ? 'the secret' : `the secret ${GITHUB_SECRET_NAME}`;
  return `Now put it into ${oldPasswordEnvName}, in your shell and in ${adviceForGitHub(`${secret} on GitHub`, 'the variables of your CI system')}: until then, every deploy fails with E_PASSWORD_WRONG.${typed?.new ? '' : ` Then delete ${newPasswordEnvName}.`}`;
}

const undeclaredPasswordError = () =>
  new DeployError({
    code: 'E_PASSWORD_MISSING',
    message: 'cluster.yaml does not say that root has a password.',
    hint: 'Write `password: true` under `starrocks`, and compile. A deploy then gives root the password in STARROCKS_PASSWORD, if it has none.',
  });

const wrongPasswordError = ({
  user,
  oldPassword,
  oldPasswordEnvName,
  newPasswordEnvName,
}: PasswordChangeRequest) =>
  new DeployError({
    code: 'E_PASSWORD_WRONG',
    message:
      oldPassword === null
        ? `The StarRocks user ${user} has a password, but ${oldPasswordEnvName} is empty, and the one in ${newPasswordEnvName} is wrong.`
        : `The StarRocks user ${user} has neither the password in ${oldPasswordEnvName} nor the one in ${newPasswordEnvName}.`,
    hint: `Put the password that ${user} has now into ${oldPasswordEnvName}, and run this again.${user === ROOT_USER ? LOST_PASSWORD_HINT : ' If the user does not exist yet, deploy first.'}`,
  });

const noLeaderError = (user: string, reasons: readonly string[]) =>
  new DeployError({
    code: 'E_NO_LEADER',
    message: `The password of ${user} was not changed, because no FE returned the leader's rows (${reasons.join('; ')}).`,
    hint: `Start the FEs that are down. ${quoteCommand('diagnose')} says why they are.`,
  });

const laggingFeProblem = (address: string, run: PasswordRun): Problem => ({
  code: 'E_PASSWORD_WRONG',
  host: address,
  step: 'verify',
  message: `The leader has the new password of ${run.change.user}, but this FE did not take it within ${run.replayRetryPolicy.limitMs / 1000} s.`,
  hint: `It lags behind the leader: ${quoteCommand('diagnose')} says why. ${nextStepSentence(run)}`,
});

const unaskedFeNote = (address: string, why: string): string =>
  `The FE on ${address} could not be asked (${why}). It gets the new password as soon as it follows the leader again.`;

const CANCELLED_PROBLEM: Problem = {
  code: 'E_CANCELLED',
  host: null,
  step: null,
  message: 'The run was cancelled before every FE was asked for the new password.',
  hint: 'Run it again: it finds out which password is in effect, and continues.',
};

export interface NewPassword {
  /** The environment variable that holds the password; null for the default from `newPasswordEnvName`. */
  readonly envName: string | null;
  /** The password itself, from a prompt or an input of a workflow; null: read the variable. */
  readonly value: string | null;
  readonly isTyped?: boolean;
  readonly owner?: PasswordOwner;
}

/** Returns the default environment variable for the new password. */
export const newPasswordEnvName = (oldVariable: string): string => `${oldVariable}_NEW`;

/**
 * Normalizes the new password in the same way as a later deploy will when it reads the secret, and validates it.
 * @throws DeployError E_NEW_PASSWORD if people or programs could not log in with it
 */
export function readNewPassword(value: string | undefined, variable: string): string {
  const password = secretWithoutTrailingNewline(value);
  if (password === '')
    throw newPasswordError(
      `${variable} is empty`,
      `Put the new password into the environment variable ${variable}.`,
    );
  if (/\p{Cc}/u.test(password))
    throw newPasswordError(
      `${variable} has several lines or a control character`,
      'Give the password alone, on one line.',
    );
  if (password.trim() !== password)
    throw newPasswordError(
      `${variable} begins or ends with a space`,
      'Remove the space: other programs may not keep it.',
    );
  return password;
}

const newPasswordError = (reason: string, hint: string): DeployError =>
  new DeployError({
    code: 'E_NEW_PASSWORD',
    message: `The password was not changed: ${reason}.`,
    hint,
  });
