import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { Option } from 'commander';
import { compileWithBriefOutput } from '#compiler/command/compile-command.ts';
import { enclosingClusterFolder } from '#compiler/command/find-clusters.ts';
import { mysqlCommand } from '#compiler/emit/mysql-command.ts';
import { DeployError, nullOnDeployError } from '../../base/error.ts';
import { escapeControlCharacters } from '../../base/safe-text/visible.ts';
import { untrustedHostNames } from '../../diagnose/host-keys.ts';
import { userOwnedStarterFiles } from '../../features/install/owner-files.ts';
import { PRETTIER_IGNORE } from '../../features/install/prettier-ignore.ts';
import { MACHINE_CONDITIONS } from '../../planner/conditions/all-conditions.ts';
import { proxyEndpointOf } from '../../planner/world/machines/virtual-ip.ts';
import { assertGeneratedIsFresh } from '../../remote/repository/check-generated.ts';
import { readDesiredState } from '../../remote/repository/desired-state.ts';
import { readKnownHosts } from '../../remote/repository/known-hosts-file.ts';
import { countUncommittedFiles } from '../../remote/repository/working-tree.ts';
import { problemText } from '../../report/note-renderers.ts';
import type { RunReport } from '../../report/run-report.ts';
import { isPlanRefused } from '../../report/run-result.ts';
import { encodeApproval } from '../../run/inputs/approval.ts';
import { MachineExaminer } from '../../run/machines/machine-examiner.ts';
import { prepareRunWithoutSql } from '../../run/prepare-run.ts';
import { findScheduledWork } from '../../run/windows/scheduled-deploy.ts';
import { askYesNo } from '../ask.ts';
import { printLine, printNotice } from '../output.ts';
import { prepareMachines } from '../prepare-machines.ts';
import {
  addMutatingCommandOptions,
  defineClusterCommand,
  deployApprovedSteps,
  runClusterCommandInTerminal,
  runInputFromCliOptions,
  runWithProgress,
  type TerminalOptions,
} from '../run-in-terminal.ts';
import { readSavedPlan } from '../saved-plan.ts';
import { trustHostKeys } from './trust.ts';

export const PLAN_COMMAND = defineClusterCommand('plan', {
  group: 'deploy',
  npmScriptDocs: [{ description: 'shows what a deploy would do now' }],
});

export const DEPLOY_COMMAND = defineClusterCommand('deploy', {
  group: 'deploy',
  npmScriptDocs: [
    {
      description:
        'shows the plan, asks, and [deploys](deploy.md) with a live view; `--hosts A,B` deploys some machines, and `--dry-run` changes nothing',
    },
  ],
  declareOptions: command =>
    addMutatingCommandOptions(command)
      .addOption(
        new Option(
          '--plan <file>',
          'take only the steps of this output of `plan --json`, and ask nothing',
        ).conflicts('dryRun'),
      )
      .option(
        '--ignore-window',
        'restart and remove nodes now, whatever restart_window says; needs --reason',
      )
      .addOption(
        new Option(
          '--only-waiting',
          'for a timer: take the approved steps that wait for restart_window, if it is open',
        ).conflicts([
          'plan',
          'ignoreWindow',
          'hosts',
          'service',
          'revertSecrets',
          'reason',
          'allowOutage',
          'interruptJobs',
        ]),
      ),
  run: deploy,
});

interface DeployOptions extends TerminalOptions {
  /** The file with the approved plan. */
  readonly plan?: string;
}

async function deploy(options: DeployOptions): Promise<number> {
  if (options.onlyWaiting === true) return deployWaitingSteps(options);
  if (options.plan === undefined) return planAndDeploy(options);
  return deployApprovedSteps(
    options,
    encodeApproval(await readSavedPlan(options.plan, options.generated)),
  );
}

async function deployWaitingSteps(options: TerminalOptions): Promise<number> {
  const work = await findScheduledWork(
    await runInputFromCliOptions('deploy', options),
    process.env,
  );
  if (work.kind === 'deploy')
    return deployApprovedSteps(
      { ...options, reason: work.input.reason },
      work.input.encodedApproval,
    );

  const { cluster, message } = work;
  const report = { format: 1, mode: 'deploy', cluster, outcome: 'idle', headline: message };
  printLine(options.json === true ? JSON.stringify(report, null, 2) : message);
  return 0;
}

/** A commit that the person wants. It waits for the yes to the plan: a push would propose a declined change again. */
type PendingCommit = () => Promise<void>;

function planAndDeploy(options: TerminalOptions): Promise<number> {
  let pendingCommit: PendingCommit | null = null;
  return runClusterCommandInTerminal('deploy', options, {
    plan: async planOptions => {
      const plan = await prepareAndPlan(planOptions);
      // Some changes need no step, such as `maintenance: true`.
      const isChange = (plan.waves.length > 0 || plan.uncommitted === true) && !isPlanRefused(plan);
      pendingCommit = isChange
        ? await offerCommit(planOptions, `${plan.cluster}: ${plan.headline ?? 'deploy'}`)
        : null;
      return pendingCommit === null ? plan : { ...plan, uncommitted: false };
    },
    afterConsent: async () => pendingCommit?.(),
    afterSuccess: printConnectCommand,
  });
}

/**
 * Plans the deploy with a dry run. Where needed, also offers to compile cluster.yaml, to trust new host keys and to
 * prepare the machines.
 */
async function prepareAndPlan(options: TerminalOptions): Promise<RunReport> {
  await prepareCheckout(options);
  const plan = () => runWithProgress('deploy', { ...options, dryRun: true });
  const firstPlan = await plan();
  return (await prepareMachinesOfPlan(options, firstPlan)) ? plan() : firstPlan;
}

/** Only the deploy that bootstraps a cluster says how to connect. Later, people have their own users. */
async function printConnectCommand(
  { generated }: TerminalOptions,
  { waves }: RunReport,
): Promise<void> {
  if (!waves.some(({ steps }) => steps.some(({ action }) => action === 'found'))) return;

  const { cluster } = await readDesiredState(generated);
  process.stdout.write(`To connect: ${mysqlCommand(cluster, proxyEndpointOf(cluster.hosts))}\n`);
}

/** Offers to compile cluster.yaml and to trust unknown host keys, if a deploy would be refused without that. */
async function prepareCheckout(options: TerminalOptions): Promise<void> {
  const { cluster, generated, knownHosts } = options;
  if (await shouldCompile(cluster, generated)) compileWithBriefOutput({ cluster, out: generated });

  const desired = await nullOnDeployError(readDesiredState(generated));
  if (desired === null) return;
  const known = await readKnownHosts(knownHosts);
  if (untrustedHostNames(desired.cluster, known).length > 0) await trustHostKeys(options);
}

async function shouldCompile(cluster: string, generated: string): Promise<boolean> {
  try {
    await assertGeneratedIsFresh(cluster, generated);
    return false;
  } catch (error) {
    if (!(error instanceof DeployError)) throw error;

    const { code } = error.problem;
    // Compile an invalid cluster.yaml without asking, because the compiler then prints each error with its line.
    if (code === 'E_INVALID_CLUSTER') return true;
    if (code !== 'E_STALE_GENERATED') return false;
    if (!existsSync(join(generated, 'cluster.json'))) return true;
    return askYesNo(`${cluster} is not compiled into ${generated} yet. Compile it now?`, 'yes');
  }
}

const isMachineRefusal = (code: string): boolean =>
  MACHINE_CONDITIONS.some(({ refusalCode }) => refusalCode === code);

/** Steps that bring the first node of the cluster to a machine. */
const FIRST_NODE_ACTIONS: ReadonlySet<string> = new Set(['found', 'join', 'add']);

/** Returns the machines that may need preparation: those new to the cluster, and those that lack a requirement. */
function machinesToPrepare({
  hosts,
  waves,
  problems,
  waiting = [],
  frontends,
}: RunReport): string[] {
  const refusedHosts = [...problems, ...waiting].flatMap(({ code, host }) =>
    isMachineRefusal(code) && host ? [host] : [],
  );
  const steps = waves.flatMap(wave => wave.steps);

  const isBootstrap =
    steps.some(({ action }) => action === 'found') ||
    (frontends.length === 0 && refusedHosts.length > 0);
  if (isBootstrap) return hosts.map(({ address }) => address);

  const newHosts = steps.flatMap(({ action, host }) =>
    FIRST_NODE_ACTIONS.has(action) && host ? [host] : [],
  );
  return [...new Set([...refusedHosts, ...newHosts])];
}

/**
 * Offers to fix missing requirements, such as Docker, on the machines that the plan needs.
 * @returns whether a machine was changed, in which case the plan may be out of date
 */
async function prepareMachinesOfPlan(options: TerminalOptions, plan: RunReport): Promise<boolean> {
  const hosts = machinesToPrepare(plan);
  if (hosts.length === 0) return false;

  // `status` would refuse the options that only a deploy takes, such as a consent.
  const { cluster, generated, knownHosts, identity, timeouts } = options;
  const input = await runInputFromCliOptions('status', {
    cluster,
    generated,
    knownHosts,
    ...(identity !== undefined && { identity }),
    ...(timeouts !== undefined && { timeouts }),
    hosts: hosts.join(','),
  });
  await using examiner = new MachineExaminer(await prepareRunWithoutSql(input, process.env));
  return (await prepareMachines(examiner, await examiner.look(), {})) !== null;
}

/**
 * Offers to commit what is about to be deployed.
 * @param subject of the commit
 * @returns null if there is nothing to commit, or the person says no
 */
async function offerCommit(
  options: TerminalOptions,
  subject: string,
): Promise<PendingCommit | null> {
  const folder = dirname(resolve(options.cluster));
  const files = [options.cluster, options.generated, options.knownHosts]
    .map(file => resolve(file))
    .filter(existsSync);
  const uncommittedCount = await countUncommittedFiles(folder, files).catch((error: unknown) => {
    if (!(error instanceof DeployError)) throw error;
    // The run has already warned of a missing git.
    if (error.problem.code === 'E_GIT') printNotice(`warning: ${problemText(error.problem)}`);
    return 0;
  });
  if (uncommittedCount === 0) return null;

  const isNew = uncommittedCount === null;
  const question = isNew
    ? 'This folder is not in git yet. Put it there, with a first commit?'
    : 'This change is uncommitted. Commit it?';
  if (!(await askYesNo(question, 'yes'))) {
    printNotice('This change stays uncommitted.');
    return null;
  }

  return async () => {
    const error = commitFiles(folder, files, subject, isNew);
    if (error !== null) printNotice(`${error}This change stays uncommitted.`);
  };
}

/** Commits the files, after `git init` if `isNew`. Returns null on success, or git's error message. */
function commitFiles(
  folder: string,
  files: readonly string[],
  subject: string,
  isNew: boolean,
): string | null {
  const top = isNew ? (enclosingClusterFolder(folder)?.repositoryRoot ?? folder) : folder;
  // Let git inherit standard input, because a signing key or a commit hook may prompt the user.
  const git = (...words: string[]) =>
    spawnSync('git', words, { cwd: top, encoding: 'utf8', stdio: ['inherit', 'ignore', 'pipe'] });
  const starterFiles = isNew
    ? ['.github', PRETTIER_IGNORE, ...userOwnedStarterFiles('').keys()]
        .map(path => join(top, path))
        .filter(existsSync)
    : [];
  const paths = [...new Set([...files, ...starterFiles])];

  // Name the first branch main, because the workflows deploy that branch. Old git versions lack `--initial-branch`.
  if (isNew && git('init', '-q').status === 0) git('symbolic-ref', 'HEAD', 'refs/heads/main');
  const added = git('add', '--', ...paths);
  const { status, stderr, error } =
    added.status === 0 ? git('commit', '-q', '-m', subject, '--', ...paths) : added;
  if (status === 0) return null;

  const firstLines = (error?.message ?? stderr).trim().split('\n').slice(0, 4);
  return `git: ${escapeControlCharacters(firstLines.join(' '))}\n`;
}
