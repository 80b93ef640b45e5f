import { dirname, resolve } from 'node:path';
import {
  localCommand,
  localPath,
  spellCommand,
  withClusterInCommands,
} from '#compiler/base/command-text.ts';
import { plural } from '#compiler/base/message-text.ts';
import { enclosingClusterFolder, repositoryRootOf } from '#compiler/command/find-clusters.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { newerPatchOrEndOfLifeNotice } from '#compiler/releases/upgrade-path.ts';
import { DeployError, nullOnDeployError } from '../../base/error.ts';
import { runProgram } from '../../base/run-program.ts';
import { readSecret } from '../../base/secret-sources.ts';
import type { Assessment } from '../../diagnose/assessment/assessment.ts';
import { untrustedHostNames } from '../../diagnose/host-keys.ts';
import {
  type CheckFix,
  checkAsJson,
  lineFix,
  type MachineCheck,
  NO_FIX,
  toMachineCheck,
} from '../../diagnose/machine-checks.ts';
import { outdatedWorkflows } from '../../features/install/outdated-workflows.ts';
import { gitHubSecretsOf, readOurWorkflows } from '../../features/install/workflow-secrets.ts';
import type { CheckLevel } from '../../planner/conditions/condition.ts';
import { describeDataFolders } from '../../planner/review/headline.ts';
import { ROOT_USER } from '../../planner/world/nodes/placement.ts';
import { environmentOfCluster } from '../../remote/github/environments.ts';
import { gitUrlHost, gitUrlRepository } from '../../remote/github/server.ts';
import {
  assertGeneratedIsFresh,
  readDeclaredCluster,
} from '../../remote/repository/check-generated.ts';
import { readDesiredState } from '../../remote/repository/desired-state.ts';
import { readKnownHosts } from '../../remote/repository/known-hosts-file.ts';
import { variableInUse } from '../../remote/repository/secrets.ts';
import { countUncommittedFiles } from '../../remote/repository/working-tree.ts';
import { describeKeys } from '../../remote/ssh/credentials.ts';
import { readSshSettings } from '../../remote/ssh/ssh-config.ts';
import {
  checksSummary,
  type DoctorCheck,
  detailedCheckLines,
  HERE,
  hostsToPrepare,
  passedCheckLines,
  renderDoctorSummary,
} from '../../report/doctor-report.ts';
import { outcomeOfInspection } from '../../report/outcome-by-assessment.ts';
import { wrapText } from '../../report/terminal-text.ts';
import { assessNow } from '../../run/health/assess-now.ts';
import { type MachineCheckResults, MachineExaminer } from '../../run/machines/machine-examiner.ts';
import { SET_ROOT_PASSWORD_HINT } from '../../run/make-report.ts';
import { prepareRun, prepareRunWithoutSql } from '../../run/prepare-run.ts';
import { hintForSilentMachine, type OwnNetwork, readOwnNetwork } from '../bridge-advice.ts';
import type { CommandDefinition } from '../command.ts';
import { gitHubSetupSteps } from '../github-setup/commands.ts';
import { checkOperatorsInCheckout } from '../github-setup/operator-checks.ts';
import {
  type ClusterWithWorkflows,
  checkPassedSecrets,
  passSecretsInWorkflows,
} from '../github-setup/secret-checks.ts';
import { checkGitHubSettings } from '../github-setup/settings.ts';
import { SHARED_OPTIONS, withRunOptions } from '../options.ts';
import { printNotice } from '../output.ts';
import { fixableProblems, prepareMachines } from '../prepare-machines.ts';
import {
  exitCodeOfOutcome,
  runInputFromCliOptions,
  type TerminalOptions,
  terminalColour,
} from '../run-in-terminal.ts';
import { loadUserSshKeys } from '../user-keys.ts';

export const DOCTOR_COMMAND: CommandDefinition = {
  name: 'doctor',
  summary: 'list what is missing for the first deploy, and the command that fixes it',
  group: 'deploy',
  onlyReads: ({ fix }) => fix !== true,
  npmScriptDocs: [
    {
      description:
        'lists what the first deploy still needs; `--fix` [prepares the machines](prepare-machines.md), and `--github` checks the [settings on GitHub](github.md#set-up-github)',
    },
  ],
  clusterSelection: 'each',
  declareOptions: command =>
    withRunOptions(command)
      .option(...SHARED_OPTIONS.details)
      .option(
        '--fix',
        'prepare the machines: Docker, settings, clock; lists everything, and asks once. With --github: let the workflows pass the secrets of cluster.yaml',
      )
      .option('--yes', 'do not ask, because you agree to what --fix lists')
      .option(
        '--github',
        'only the settings on GitHub that the workflows need, and the commands that create them',
      ),
  run: doctor,
};

interface DoctorOptions extends TerminalOptions {
  /** `--fix`: install and configure what the machines lack, after one confirmation. With `--github`, edit the workflows. */
  readonly fix?: boolean;
  /** `--github`: check only the repository's settings on GitHub, and print the commands that set them up. */
  readonly github?: boolean;
}

const printLines = (lines: readonly string[]): void =>
  void process.stdout.write(`${lines.join('\n')}\n`);

const exitCodeOfChecks = (
  checks: readonly MachineCheck[],
  assessment: Assessment | null = null,
): number =>
  exitCodeOfOutcome(
    outcomeOfInspection({ hasFault: checks.some(({ level }) => level === 'fail'), assessment }),
  );

/**
 * Checks this checkout and the cluster's machines, and prints what is missing for the first deploy.
 * @returns the exit code: 0 if nothing is missing, 2 if something has to be fixed; 1 if clients cannot read or
 * write. An error that prevents the checks is thrown, and gives 1 too
 */
async function doctor(options: DoctorOptions): Promise<number> {
  if (options.github === true) return printGitHubChecks(options);

  const localChecks = await checkLocalSetup(options);
  const isBlocked = localChecks.some(
    ({ level, check }) => level === 'fail' && BLOCKING_CHECKS.has(check),
  );
  const results = isBlocked ? null : await examineAndFix(options);
  const assessment = results === null ? null : await assessDeployedCluster(options, results);
  const ofMachines = results === null ? [] : machineChecks(results, await readOwnNetwork());
  const remoteChecks = withClusterInCommands([...outageChecks(assessment), ...ofMachines]);
  const github = await gitHubSummary(options);

  const allChecks = [...localChecks, ...remoteChecks, ...github.checks];
  if (options.json === true) {
    printLines([JSON.stringify(allChecks.map(checkAsJson), null, 2)]);
    return exitCodeOfChecks(allChecks, assessment);
  }

  const machineLines =
    results === null ? [] : [...dataFolderLines(results), ...offerToFixLines(results)];
  const closingLines = [...machineLines, ...github.lines];
  if (process.stdout.isTTY && options.details !== true) {
    printLines([
      renderDoctorSummary([...localChecks, ...remoteChecks], closingLines, terminalColour()),
    ]);
  } else {
    printLines([
      ...detailedCheckLines(localChecks),
      ...passedCheckLines(remoteChecks),
      ...detailedCheckLines(remoteChecks),
      '',
      checksSummary([...localChecks, ...remoteChecks]),
      ...closingLines,
    ]);
  }
  return exitCodeOfChecks(allChecks, assessment);
}

/** Returns null before the first deploy, and without the password, which `checkPassword` asks for. */
async function assessDeployedCluster(
  options: DoctorOptions,
  { machines }: MachineCheckResults,
): Promise<Assessment | null> {
  if (machines.every(({ machine }) => machine.containers.length === 0)) return null;

  const input = await runInputFromCliOptions('status', options);
  const run = await nullOnDeployError(
    prepareRun(input, process.env, () => undefined, new AbortController().signal),
  );
  return run && assessNow(run);
}

function outageChecks(assessment: Assessment | null): DoctorCheck[] {
  if (assessment?.state !== 'outage') return [];
  const seen = assessment.verdict.join(' ');
  return [
    {
      host: 'cluster',
      check: 'reads and writes',
      level: 'fail',
      seen,
      fix: lineFix(spellCommand('diagnose')),
    },
  ];
}

const dataFolderLines = ({ machines }: MachineCheckResults): string[] => {
  const machinesByAddress = new Map(machines.map(({ host, machine }) => [host.address, machine]));
  const hosts = machines.map(({ host }) => host);
  return describeDataFolders(hosts, address => machinesByAddress.get(address)).flatMap(text =>
    wrapText(text, 0),
  );
};

function offerToFixLines(results: MachineCheckResults): string[] {
  const fixableChecks = fixableProblems(results);
  if (fixableChecks.length === 0) return [];

  const changeCount = new Set(fixableChecks.map(({ result }) => result.name)).size;
  const machinesText = plural(hostsToPrepare(fixableChecks).length, 'machine');
  return [
    `To prepare ${machinesText} (${plural(changeCount, 'change')}, asks first): ${spellCommand('doctor --fix')}`,
  ];
}

/** Examines the machines, and with `--fix` prepares them. */
async function examineAndFix(options: DoctorOptions): Promise<MachineCheckResults> {
  await using examiner = new MachineExaminer(
    await prepareRunWithoutSql(await runInputFromCliOptions('status', options), process.env),
  );
  const results = await examiner.look();
  if (options.fix !== true) return results;

  if (fixableProblems(results).length === 0)
    process.stderr.write('There is nothing that --fix could do.\n');
  return (await prepareMachines(examiner, results, options)) ?? results;
}

function machineChecks(
  { machines, errorsByAddress }: MachineCheckResults,
  own: OwnNetwork,
): DoctorCheck[] {
  // `checkLocalSetup` already reports unknown host keys, once for all machines.
  const unreached = [...errorsByAddress].filter(
    ([, { problem }]) => problem.code !== 'E_HOST_KEY_UNKNOWN',
  );
  return [
    ...unreached.map(([host, { problem }]): DoctorCheck => {
      const { code, message: seen } = problem;
      const isSilent = code === 'E_UNREACHABLE' || code === 'E_SSH_TIMEOUT';
      const hint = isSilent ? hintForSilentMachine(host, problem.hint, own) : problem.hint;
      return { host, check: 'reached over SSH', level: 'fail', seen, fix: lineFix(hint) };
    }),
    ...machines.flatMap(({ host, conditionResults }) =>
      conditionResults.map(result => ({
        ...toMachineCheck(host.address, result),
        ...(result.changes && { changes: result.changes }),
      })),
    ),
  ];
}

/** Prints the checks of the settings on GitHub, and the commands that make these settings. */
async function printGitHubChecks(options: DoctorOptions): Promise<number> {
  const cluster = await readDeclaredCluster(options.cluster, options.generated);
  if (options.fix === true && cluster !== null) fixWorkflows(options, cluster);

  const checkout = withWorkflows(options, cluster);
  const settings = await gitHubChecks(options, checkout);
  const isUnread = settings.every(({ level }) => level === 'unknown');
  const inCheckout = isUnread
    ? [
        ...checkPassedSecrets(checkout),
        ...checkOperatorsInCheckout(repositoryRootOf(options.cluster)),
      ]
    : [];
  const checks = [...settings, ...inCheckout, ...checkWorkflows(options)];

  const secrets = gitHubSecretsOf(checkout.cluster, checkout.workflows);
  const steps = isUnread ? ['', ...gitHubSetupSteps(environmentOf(options), secrets)] : [];
  printLines(
    options.json === true
      ? [JSON.stringify(checks.map(checkAsJson), null, 2)]
      : [...detailedCheckLines(checks), ...steps],
  );
  return exitCodeOfChecks(checks);
}

function fixWorkflows(options: DoctorOptions, cluster: ClusterJson): void {
  const paths = passSecretsInWorkflows(repositoryRootOf(options.cluster), cluster);
  if (paths.length > 0)
    printNotice(
      `Added the secrets of ${cluster.cluster} to ${paths.join(', ')}. Commit these files.`,
    );
}

const withWorkflows = (
  options: DoctorOptions,
  cluster: ClusterJson | null,
): ClusterWithWorkflows => ({
  cluster,
  workflows: readOurWorkflows(repositoryRootOf(options.cluster)),
});

const gitHubChecks = async (
  options: DoctorOptions,
  checkout: ClusterWithWorkflows,
): Promise<MachineCheck[]> =>
  checkGitHubSettings(
    { ...(await readOrigin(options)), ...checkout, environment: environmentOf(options) },
    process.env,
  );

/** Checks the GitHub settings, and sums them up in at most one line, because not every user deploys from GitHub. */
async function gitHubSummary(
  options: DoctorOptions,
): Promise<{ checks: MachineCheck[]; lines: string[] }> {
  const cluster = await readDeclaredCluster(options.cluster, options.generated);
  const checks = await gitHubChecks(options, withWorkflows(options, cluster));
  const hasOrigin = (await readOrigin(options)).repository !== null;
  const detailsCommand = spellCommand('doctor --github');

  const missingCount = checks.filter(({ level }) => level === 'fail').length;
  if (missingCount > 0)
    return {
      checks,
      lines: [
        `${plural(missingCount, 'setting is', 'settings are')} missing on GitHub: ${detailsCommand}`,
      ],
    };

  const isUnknown = checks.some(({ level }) => level === 'unknown');
  return {
    checks,
    lines:
      hasOrigin && isUnknown ? [`For the settings that the workflows need: ${detailsCommand}`] : [],
  };
}

/** Returns the name of the GitHub environment that the workflows use for this cluster. */
function environmentOf({ cluster }: TerminalOptions): string {
  const folder = enclosingClusterFolder(dirname(resolve(cluster)))?.folderName;
  return environmentOfCluster(folder ?? '');
}

async function readOrigin({ cluster }: TerminalOptions) {
  const words = ['-C', dirname(resolve(cluster)), 'remote', 'get-url', 'origin'];
  const url = (await nullOnDeployError(runProgram('git', words)))?.stdout ?? '';
  return { repository: gitUrlRepository(url), host: await realHostOfGitUrl(url) };
}

/** Returns the host of a git URL. Resolves an alias from ~/.ssh/config, such as `github.com-work`. */
async function realHostOfGitUrl(url: string): Promise<string | null> {
  const host = gitUrlHost(url);
  if (host === null || /^https?:/i.test(url)) return host;

  const realHost = gitUrlHost(`ssh://${(await readSshSettings({ host })).hostName}/`);
  return realHost === 'github.com' || !host.includes('.') ? realHost : host;
}

function checkWorkflows({ cluster }: TerminalOptions): MachineCheck[] {
  const names = outdatedWorkflows(repositoryRootOf(cluster));
  if (names.length === 0) return [];

  const finding = `are older than the program: ${names.join(', ')}`;
  return [localCheck('workflows', 'warn', finding, lineFix(spellCommand('update')))];
}

const localCheck = (
  check: string,
  level: CheckLevel,
  seen: string,
  fix: CheckFix,
): MachineCheck => ({
  host: HERE,
  check,
  level,
  seen,
  fix: level === 'ok' ? NO_FIX : fix,
});

const COMPILE_CHECK = 'cluster.yaml compiles to generated/';
const KEY_CHECK = 'private key';
/** If one of these checks fails, no machine can be reached. */
const BLOCKING_CHECKS: ReadonlySet<string> = new Set([COMPILE_CHECK, KEY_CHECK]);

/** Runs the checks that need no machine. */
export async function checkLocalSetup(options: TerminalOptions): Promise<MachineCheck[]> {
  const compileCheck = await checkByTrying(COMPILE_CHECK, async () => {
    await assertGeneratedIsFresh(options.cluster, options.generated);
    return 'fresh';
  });
  if (compileCheck.level !== 'ok') return [compileCheck];

  const { cluster } = await readDesiredState(options.generated);
  return [
    compileCheck,
    await checkPrivateKey(cluster, options),
    checkPassword(cluster),
    await checkHostKeys(cluster, options),
    ...(cluster.images_over_ssh ? [await checkLocalDocker()] : []),
    checkRelease(cluster),
    await checkCommitted(options),
    ...checkWorkflows(options),
    ...checkOperatorsInCheckout(repositoryRootOf(options.cluster)),
  ];
}

/** Returns a check that passes with the text that `work` returns, or fails with the DeployError that it throws. */
async function checkByTrying(check: string, work: () => Promise<string>): Promise<MachineCheck> {
  try {
    return localCheck(check, 'ok', await work(), NO_FIX);
  } catch (error) {
    if (!(error instanceof DeployError)) throw error;
    return localCheck(check, 'fail', error.problem.message, lineFix(error.problem.hint));
  }
}

function checkPrivateKey(
  cluster: ClusterJson,
  { identity }: TerminalOptions,
): Promise<MachineCheck> {
  return checkByTrying(KEY_CHECK, async () => {
    const usualKeys = await loadUserSshKeys(identity, cluster.cluster);
    const [firstHost] = cluster.hosts;
    const configuredKeys = firstHost && (await usualKeys.sshConfig?.keysFor(firstHost.ssh));
    return `${describeKeys(configuredKeys ?? usualKeys)} can be used`;
  });
}

function checkPassword(cluster: ClusterJson): MachineCheck {
  if (cluster.password_env === null) {
    const finding = 'none: anyone who reaches an FE can log in';
    return localCheck('password of root', 'warn', finding, lineFix(SET_ROOT_PASSWORD_HINT));
  }

  const variable = variableInUse(cluster.password_env, cluster, process.env);
  const name = `password of ${cluster.user ?? ROOT_USER}`;
  let isSet: boolean;
  try {
    isSet = readSecret(variable, process.env) !== '';
  } catch (error) {
    if (!(error instanceof DeployError)) throw error;
    return localCheck(name, 'fail', error.message, lineFix(error.problem.hint));
  }

  // Under the default, a running cluster may have no password, and then works without the variable.
  const levelIfUnset = cluster.password_by_default ? 'warn' : 'fail';
  return localCheck(name, isSet ? 'ok' : levelIfUnset, `${variable} is ${isSet ? '' : 'not '}set`, {
    todo: 'A workflow reads the secret STARROCKS_PASSWORD.',
    command: `export ${variable}=…`,
  });
}

async function checkHostKeys(
  cluster: ClusterJson,
  { knownHosts }: TerminalOptions,
): Promise<MachineCheck> {
  const missing = untrustedHostNames(cluster, await readKnownHosts(knownHosts));
  return localCheck(
    'host keys',
    missing.length === 0 ? 'ok' : 'fail',
    missing.length === 0
      ? 'every machine has one'
      : `unknown for ${missing.join(', ')}, checked after that`,
    lineFix(spellCommand('trust')),
  );
}

function checkRelease({ version }: ClusterJson): MachineCheck {
  const advice = newerPatchOrEndOfLifeNotice(version);
  return localCheck(
    'StarRocks release',
    advice.length === 0 ? 'ok' : 'warn',
    advice.join(' ') || version,
    lineFix('Write it as `starrocks.version`, and deploy.'),
  );
}

/** Only warns, because a deploy needs no Docker here while the machines have their images. */
async function checkLocalDocker(): Promise<MachineCheck> {
  const answer = await nullOnDeployError(
    runProgram('docker', ['version', '--format', '{{.Server.Version}}']),
  );
  const isRunning = answer?.exitCode === 0;
  return localCheck(
    'Docker',
    isRunning ? 'ok' : 'warn',
    isRunning
      ? 'can send the images'
      : 'does not answer on this computer, so `images.over_ssh` cannot send an image',
    lineFix('Install or start Docker here, and let your user reach it.'),
  );
}

/** Checks for uncommitted files, which a deploy of main would not see. */
async function checkCommitted({
  cluster,
  generated,
  knownHosts,
}: TerminalOptions): Promise<MachineCheck> {
  const files = [cluster, generated, knownHosts].map(file => resolve(file));
  const uncommitted = await countUncommittedFiles(dirname(resolve(cluster)), files).catch(
    (error: unknown) => {
      if (error instanceof DeployError) return error;
      throw error;
    },
  );

  if (uncommitted instanceof DeployError)
    return localCheck(
      'git',
      'warn',
      uncommitted.problem.message,
      lineFix(uncommitted.problem.hint),
    );
  if (uncommitted === null)
    return localCheck(
      'git',
      'warn',
      'this is not a git repository',
      lineFix('git init -b main && git add . && git commit'),
    );

  return localCheck(
    'all is committed',
    uncommitted === 0 ? 'ok' : 'warn',
    uncommitted === 0 ? 'yes' : `no, ${plural(uncommitted, 'file has', 'files have')} changes`,
    lineFix(
      `${localCommand('git', 'add', ...[cluster, generated, knownHosts].map(localPath))} && git commit`,
    ),
  );
}
