import { readFile } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import type { ClusterJson, ServiceName } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../base/error.ts';
import { readInputValue } from '../base/input-kinds.ts';
import { createLogMasker } from '../base/safe-text/mask-logs.ts';
import { readSecret, secretWithoutTrailingNewline } from '../base/secret-sources.ts';
import { splitList } from '../base/split-list.ts';
import {
  type Consent,
  inputsOfVerb,
  VERB_DESCRIPTIONS,
  type Verb,
  type VerbInput,
} from '../base/verbs.ts';
import { parseClusterKnownHosts } from '../diagnose/host-keys.ts';
import type { RunRequest } from '../planner/world/cluster-view.ts';
import { withConsents } from '../planner/world/consent.ts';
import { allServicesOf, isProxyOrMonitoringService } from '../planner/world/nodes/placement.ts';
import type { ProcessEnvironment } from '../remote/github/client.ts';
import { assertGeneratedIsFresh } from '../remote/repository/check-generated.ts';
import { readDeclaredState } from '../remote/repository/declared-state.ts';
import { type DesiredState, readDeployableState } from '../remote/repository/desired-state.ts';
import { parseExternalBackupSource } from '../remote/repository/external-backups.ts';
import { headOfMain, readProvenance } from '../remote/repository/provenance.ts';
import {
  readServiceSecrets,
  secretValuesToMask,
  variableInUse,
} from '../remote/repository/secrets.ts';
import { newSshCounters } from '../remote/ssh/counters.ts';
import { keyringOf, type SshCredentials } from '../remote/ssh/credentials.ts';
import type { ProgressCallback } from './converge-types.ts';
import { decodeApproval } from './inputs/approval.ts';
import { selectHostsByAddress } from './inputs/chosen-hosts.ts';
import { emptyPasswordVariableError } from './inputs/missing-password.ts';
import { rejectInputsNotTaken } from './inputs/verb-inputs.ts';
import { readAccountPasswords } from './plan/manage-accounts.ts';
import type { RunOptions, WindowUse } from './run-state.ts';

/** The inputs of a run, from command-line options or from a workflow step, before they are validated. */
export interface RunInput {
  readonly mode: Verb;
  readonly generatedFolder: string;
  /** The cluster file that `generatedFolder` must match; null if there is none (a copied folder). */
  readonly clusterFile: string | null;
  readonly knownHostsFile: string;
  readonly credentials: SshCredentials;
  /** The StarRocks password; null to read it from the variable that cluster.yaml names. Ignored if it names none. */
  readonly starrocksPassword: string | null;
  /** A token for GitHub's API, in a workflow. */
  readonly githubToken: string | null;
  /** The addresses of the hosts to which the run is limited; [] for all hosts. */
  readonly hosts: readonly string[];
  /** Name of a service, or '' for all. */
  readonly service: string;
  /** Why the run was started, in the user's words, for the audit record; '' if no reason was given. */
  readonly reason: string;
  /** The output `approval` of a plan, or '' to allow every step that is necessary. */
  readonly encodedApproval: string;
  /** In a workflow: who started the run, and who approved it. */
  readonly authorization?: string;
  readonly dryRun: boolean;
  /** Write rows while nodes restart, and read them back at the end. */
  readonly checkWrites: boolean;
  readonly parallelism: number;
  /** Limits that replace those of cluster.yaml in this run: `lock=60 fe_ready=900`, or ''. */
  readonly timeoutOverrides: string;
  /** `reboot`: a shell command for each machine before it reboots; '' or absent for none. */
  readonly beforeRebootCommand?: string;
  /** `recover`: addresses of the machines that are gone, separated by commas or blanks. */
  readonly lostHosts?: string;
  /** `recover`: give up what the metadata has missed. */
  readonly acceptsLoss?: boolean;
  /** Give the cluster the secrets of this run even if an earlier run has replaced them. */
  readonly revertsSecrets?: boolean;
  /** The harms that the person accepts for this run. */
  readonly consents?: readonly Consent[];
  /** Only for `deploy`. */
  readonly windowUse?: WindowUse;
  /** `backup` and `restore`: names, separated by commas or blanks; '' or absent for the choice of cluster.yaml. */
  readonly databaseNames?: string;
  /** `restore`: the name of a backup, or the folder of another cluster's backups; '' or absent for the newest. */
  readonly restoreSource?: string;
  /** `restore`: `all`, a database, or a table such as `sales.orders`. */
  readonly what?: string;
}

/** Reads everything that a run needs, and checks it. @throws DeployError for a problem that a person must fix first */
export async function prepareRun(
  input: RunInput,
  env: ProcessEnvironment,
  onProgress: ProgressCallback,
  signal: AbortSignal,
): Promise<RunOptions> {
  checkVerbInputs(input);
  const { desired: declared, warnings } = await readStateForVerb(input);
  const { consents = [] } = input;
  const limited = withTimeouts(declared, input.timeoutOverrides);
  const desired = { ...limited, cluster: withConsents(limited.cluster, consents) };

  const { credentials } = input;
  // Parse the SSH key now: if it is invalid, the run fails once here instead of once for every machine.
  const { keys } = keyringOf(credentials);

  const cloneFolder = dirname(resolve(input.generatedFolder));
  const password = passwordOf(desired.cluster, input.starrocksPassword, env);
  const externalBackups =
    input.mode === 'restore'
      ? parseExternalBackupSource(input.restoreSource ?? '', desired.cluster, env)
      : null;
  const service_secrets =
    externalBackups === null ? readServiceSecrets(desired.cluster, input, env) : {};
  const secrets = secretValuesToMask(desired, env, [
    ...keys.flatMap(key => key.secrets),
    ...[input.starrocksPassword, password, input.githubToken].flatMap(secret => secret ?? []),
    ...Object.values(externalBackups?.secrets ?? {}),
  ]);

  const databases = splitList(input.databaseNames ?? '');
  const counters = newSshCounters();
  const configPaths = [
    input.generatedFolder,
    ...(input.clusterFile === null ? [] : [input.clusterFile]),
  ].map(file => resolve(file));

  return {
    mode: input.mode,
    desired,
    warnings: [
      ...warnings,
      ...ignoredWindowWarnings(input, desired.cluster),
      ...consents.map(name => CONSENT_WARNINGS[name]),
    ],
    provenance: await readProvenance(cloneFolder, env, configPaths),
    generatedFolder: input.generatedFolder,
    cloneFolder,
    headOfMain: limitMs => headOfMain(cloneFolder, env, input.githubToken, limitMs),
    request: requestOf(input, desired, secrets),
    approval: decodeApproval(input.encodedApproval),
    reason: requireReasonIfManualRun(input, env),
    ...(input.authorization !== undefined && { authorization: input.authorization }),
    ...(input.windowUse !== undefined && { windowUse: input.windowUse }),
    dryRun: input.dryRun,
    checkWrites: input.checkWrites,
    sshOptions: {
      credentials,
      knownHosts: parseClusterKnownHosts(
        desired.cluster,
        await readFile(input.knownHostsFile, 'utf8').catch(() => ''),
      ),
      counters,
      signal,
    },
    password,
    service_secrets,
    account_passwords: readAccountPasswords(desired.cluster, input, env),
    ...(externalBackups !== null && { externalBackups }),
    ...(databases.length > 0 && { databases }),
    parallelism: input.parallelism,
    onProgress,
    signal,
    secrets,
    counters: () => {
      const { requestsByOperation, ...totals } = counters;
      return { ...totals, ...requestsByOperation };
    },
  };
}

/** The approver reads this, and the record of the run keeps it. */
const ignoredWindowWarnings = (
  { windowUse }: RunInput,
  { restart_window }: ClusterJson,
): string[] =>
  windowUse === 'ignore' && restart_window !== undefined
    ? [`This deploy ignores restart_window: ${restart_window}.`]
    : [];

const CONSENT_WARNINGS: Readonly<Record<Consent, string>> = {
  'allow-outage': 'This run was given `allow-outage`, so its steps may cause an outage.',
  'interrupt-jobs': 'This run was given `interrupt-jobs`, so its restarts may break running jobs.',
};

/** Prepares a run that sends no SQL, and so needs no password, and that shows no progress. */
export const prepareRunWithoutSql = (
  input: RunInput,
  env: ProcessEnvironment,
): Promise<RunOptions> =>
  prepareRun(
    { ...input, starrocksPassword: '' },
    env,
    () => undefined,
    new AbortController().signal,
  );

/** Returns the inputs that say what a run acts on, by the names that people know; '' for one that is not given. */
export const verbInputsOf = (input: RunInput): Readonly<Record<VerbInput, string>> => ({
  hosts: input.hosts.join(', '),
  service: input.service,
  before: input.beforeRebootCommand ?? '',
  what: input.what ?? '',
  from: input.restoreSource ?? '',
  databases: input.databaseNames ?? '',
  lost: input.lostHosts ?? '',
  'accept-loss': input.acceptsLoss === true ? 'yes' : '',
  'revert-secrets': input.revertsSecrets === true ? 'yes' : '',
  'ignore-window': input.windowUse === 'ignore' ? 'yes' : '',
  'allow-outage': input.consents?.includes('allow-outage') ? 'yes' : '',
  'interrupt-jobs': input.consents?.includes('interrupt-jobs') ? 'yes' : '',
});

/** @throws DeployError E_INPUT for an input that the verb does not take */
export const checkVerbInputs = (input: RunInput): void =>
  rejectInputsNotTaken(input.mode, inputsOfVerb(input.mode), name => verbInputsOf(input)[name]);

async function readStateForVerb({
  mode,
  clusterFile,
  generatedFolder,
}: RunInput): ReturnType<typeof readDeclaredState> {
  if (!VERB_DESCRIPTIONS[mode].deploysFiles) return readDeclaredState(clusterFile, generatedFolder);

  const desired = await readDeployableState(generatedFolder);
  if (clusterFile !== null) await assertGeneratedIsFresh(clusterFile, generatedFolder);
  return { desired, warnings: [] };
}

/** Replaces limits of cluster.yaml with those of this run. @throws DeployError E_INPUT */
function withTimeouts({ cluster, ...rest }: DesiredState, overrides: string): DesiredState {
  const limits = splitList(readInputValue('limits', overrides, 'timeouts')).map(limit => {
    const [name, seconds] = limit.split('=');
    return [name, Number(seconds)];
  });

  return {
    ...rest,
    cluster: { ...cluster, timeouts: { ...cluster.timeouts, ...Object.fromEntries(limits) } },
  };
}

/**
 * Returns the StarRocks password for this run. Returns null if cluster.yaml declares none, even if one is given,
 * because setting it would lock out everybody who logs in without a password. Under the default, the variable may be
 * empty: only the cluster can tell whether the run needs it.
 */
function passwordOf(
  cluster: ClusterJson,
  given: string | null,
  env: ProcessEnvironment,
): string | null {
  // Commands that send no SQL pass '', because they need no password.
  if (cluster.password_env === null || given === '') return null;

  const variable = variableInUse(cluster.password_env, cluster, env);
  const value = secretWithoutTrailingNewline(given ?? readSecret(variable, env));
  if (!value && cluster.password_by_default) return null;
  if (!value) throw emptyPasswordVariableError(variable);
  if (/[\r\n]/.test(value)) {
    throw new DeployError({
      code: 'E_INPUT',
      message: `The StarRocks password in ${variable} has more than one line.`,
      hint: 'Give the password alone, on one line.',
    });
  }

  return value;
}

export function requestOf(
  {
    mode,
    hosts,
    service,
    beforeRebootCommand = '',
    lostHosts = '',
    acceptsLoss = false,
    revertsSecrets,
  }: RunInput,
  { cluster }: DesiredState,
  secrets: readonly string[],
): RunRequest {
  const { intent } = VERB_DESCRIPTIONS[mode];

  // A host to drop is no longer in cluster.yaml.
  if (intent !== 'drop') selectHostsByAddress(cluster, hosts);
  if (intent !== 'converge' && isProxyOrMonitoringService(service)) {
    throw new DeployError({
      code: 'E_INPUT',
      message: `${service} is not a node of the cluster, so ${mode} does not know it.`,
      hint: 'Deploy: that starts it.',
    });
  }

  return {
    hosts: hosts.length === 0 ? null : new Set(hosts),
    service: serviceOf(service, cluster),
    intent,
    ...(revertsSecrets === true && { revertsSecrets }),
    ...(beforeRebootCommand.trim() !== '' && {
      commandBeforeReboot: beforeRebootCommand,
      maskedCommand: createLogMasker(secrets)(beforeRebootCommand),
    }),
    ...(intent === 'recover' && { recovery: { lost: new Set(splitList(lostHosts)), acceptsLoss } }),
  };
}

function serviceOf(requested: string, { hosts }: ClusterJson): ServiceName | null {
  if (requested === '') return null;

  const names = [...new Set(hosts.flatMap(allServicesOf).map(service => service.name))];
  const service = names.find(name => name === requested);
  if (service !== undefined) return service;

  throw new DeployError({
    code: 'E_UNKNOWN_SERVICE',
    message: `No host in cluster.yaml has a service named ${JSON.stringify(requested)}.`,
    hint: `Choose among ${names.join(', ')}.`,
  });
}

/** Returns the reason for this run; null if it needs none. @throws DeployError E_NO_REASON */
export function requireReasonIfManualRun(
  { mode, reason, dryRun, encodedApproval, windowUse }: RunInput,
  env: ProcessEnvironment,
): string | null {
  const givenReason = reason.trim();
  if (givenReason !== '') return givenReason;

  // A normal deploy needs no reason, because its commit explains it. A deploy that somebody starts by hand in a
  // workflow, without an approved plan, is a repair and needs one.
  const isManualDeploy =
    VERB_DESCRIPTIONS[mode].appliesWholeClusterYaml &&
    encodedApproval === '' &&
    env['GITHUB_EVENT_NAME'] === 'workflow_dispatch';
  const needsReason =
    isManualDeploy || windowUse === 'ignore' || VERB_DESCRIPTIONS[mode].needsReason;
  if (dryRun || !needsReason) return null;

  throw new DeployError({
    code: 'E_NO_REASON',
    message: `${mode} changes the cluster by hand and needs a reason.`,
    hint: 'Give the reason in a few words (--reason, or the input reason). The record of the run keeps it.',
  });
}
