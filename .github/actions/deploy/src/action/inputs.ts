import { existsSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { quoteCommand } from '#compiler/base/command-text.ts';
import {
  type ClusterLocation,
  clusterLocation,
  findClusters,
} from '#compiler/command/find-clusters.ts';
import { DeployError } from '../base/error.ts';
import { splitList } from '../base/split-list.ts';
import { CONSENTS, type Verb } from '../base/verbs.ts';
import type { ClusterCommandInput } from '../features/dispatch.ts';
import { KNOWN_HOSTS_FILE } from '../remote/repository/known-hosts-file.ts';
import { clusterNamed, repositoryClusters } from '../remote/repository/repository-clusters.ts';
import { booleanInput, invalidInputError, secretInput, stepInput } from './job.ts';

/** The files of a cluster in the checkout. */
export type ClusterFiles = Pick<ClusterLocation, 'clusterYamlPath' | 'generatedFolder'>;

const filesAtTop = (): ClusterFiles => ({
  clusterYamlPath: clusterLocation('.', null).clusterYamlPath,
  generatedFolder: 'generated',
});

/** Returns the files that the step's inputs name. The default is the cluster in the repository's root folder. */
const namedFiles = (): ClusterFiles => ({
  clusterYamlPath: stepInput('cluster') || filesAtTop().clusterYamlPath,
  generatedFolder: stepInput('generated') || filesAtTop().generatedFolder,
});

/** Returns the one cluster that the step is about. */
export function clusterFromStepInputs(): ClusterFiles {
  const files = namedFiles();
  const name = stepInput('cluster-name');

  // If the repository has clusters only in subfolders, call `clusterNamed` even without a name, because its error lists
  // the clusters to choose from.
  const hasOnlySubfolders =
    isDeepStrictEqual(files, filesAtTop()) &&
    !existsSync(files.clusterYamlPath) &&
    findClusters('.').length > 0;
  return name !== '' || hasOnlySubfolders ? clusterNamed(name, repositoryClusters('.')) : files;
}

/** Returns every cluster of the repository. Returns [] if the step's inputs select one cluster, or if there is none. */
export const allClustersIfNoneSelected = (): readonly ClusterLocation[] =>
  isDeepStrictEqual(namedFiles(), filesAtTop()) && stepInput('cluster-name') === ''
    ? repositoryClusters('.')
    : [];

export const clusterFilesToProcess = (
  clusters: readonly ClusterLocation[],
): readonly ClusterFiles[] => (clusters.length === 0 ? [clusterFromStepInputs()] : clusters);

export const readKnownHostsPathInput = (): string => stepInput('known-hosts') || KNOWN_HOSTS_FILE;

export const readHostsInput = (): string[] => splitList(stepInput('hosts'));

/** @param why a sentence that says why the key should be there */
export const missingKeyError = (why = ''): DeployError =>
  new DeployError({
    code: 'E_INPUT',
    message:
      `The input ssh-key is empty: is the secret set, in the environment that this job names? ${why}`.trimEnd(),
    hint: `${quoteCommand('doctor --github')} checks the settings, and prints the commands that fix them.`,
  });

/** Older servers allow a workflow ten inputs, so `recover` shares `hosts` and `what` with other verbs. */
function recoveryInputs(): Pick<
  ClusterCommandInput,
  'hosts' | 'what' | 'lostHosts' | 'acceptsLoss'
> {
  const what = stepInput('what');
  if (what !== '' && what !== 'accept-loss')
    throw invalidInputError('what', 'must be empty or accept-loss for recover');

  return { hosts: [], what: '', lostHosts: stepInput('hosts'), acceptsLoss: what !== '' };
}

/** The form has no room for more fields, so `what` takes the options without a value. Other words stay, to be refused. */
function flagsInWhat(): Pick<
  ClusterCommandInput,
  'what' | 'revertsSecrets' | 'windowUse' | 'consents'
> {
  const words = splitList(stepInput('what'));
  const flags: readonly string[] = ['revert-secrets', 'ignore-window', ...CONSENTS];
  const consents = CONSENTS.filter(name => words.includes(name));

  return {
    what: words.every(word => flags.includes(word)) ? '' : stepInput('what'),
    ...(words.includes('revert-secrets') && { revertsSecrets: true }),
    ...(words.includes('ignore-window') && { windowUse: 'ignore' }),
    ...(consents.length > 0 && { consents }),
  };
}

export function runInputFromActionInputs(mode: Verb): ClusterCommandInput {
  const privateKey = secretInput('ssh-key');
  if (privateKey === null) throw missingKeyError();

  const { clusterYamlPath, generatedFolder } = clusterFromStepInputs();
  return {
    mode,
    generatedFolder,
    clusterFile: clusterYamlPath,
    knownHostsFile: readKnownHostsPathInput(),
    credentials: { privateKey, passphrase: secretInput('ssh-passphrase') },
    starrocksPassword: secretInput('starrocks-password'),
    githubToken: secretInput('github-token'),
    hosts: readHostsInput(),
    service: stepInput('service'),
    reason: stepInput('reason'),
    encodedApproval: stepInput('approved'),
    dryRun: booleanInput('dry-run'),
    checkWrites: booleanInput('check-writes'),
    parallelism: Math.max(1, Number(stepInput('parallelism') || 32)),
    timeoutOverrides: stepInput('timeouts'),
    beforeRebootCommand: stepInput('before'),
    databaseNames: stepInput('databases'),
    restoreSource: stepInput('from'),
    ...(mode === 'restore' ? { what: stepInput('what') } : flagsInWhat()),
    ...(mode === 'recover' && recoveryInputs()),
    getNewPassword: async () => ({ envName: null, value: secretInput('starrocks-password-new') }),
  };
}
