import { existsSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { type ClusterPlace, findClusters, placeOf } from '#compiler/command/find-clusters.ts';
import type { VerbInput } from '../dispatch.ts';
import { listedIn } from '../listed-in.ts';
import { KNOWN_HOSTS } from '../repository/known-hosts-file.ts';
import { clusterNamed, repositoryClusters } from '../repository/repository-clusters.ts';
import type { Verb } from '../verbs.ts';
import { badInput, input, isOn, secret, whole } from './job.ts';

/** The files of a cluster in the checkout. */
export type Files = Pick<ClusterPlace, 'file' | 'generated'>;

const atTop = (): Files => ({ file: placeOf('.', null).file, generated: 'generated' });

/** Returns the files that the workflow names, which are by default those of the cluster at the top. */
const namedFiles = (): Files => ({
  file: input('cluster') || atTop().file,
  generated: input('generated') || atTop().generated,
});

/** Returns the one cluster that the step is about. */
export function chosenCluster(): Files {
  const [files, name] = [namedFiles(), input('cluster-name')];
  // Without a cluster at the top, an error about its files would not say which clusters there are.
  const isNone = isDeepStrictEqual(files, atTop()) && !existsSync(files.file) && findClusters('.').length > 0;
  return name !== '' || isNone ? clusterNamed(name, repositoryClusters('.')) : files;
}

/** Returns every cluster of the repository; [] if the workflow names one, or there is none. */
export const allClusters = (): readonly ClusterPlace[] =>
  isDeepStrictEqual(namedFiles(), atTop()) && input('cluster-name') === '' ? repositoryClusters('.') : [];

export const orChosen = (all: readonly ClusterPlace[]): readonly Files[] =>
  all.length === 0 ? [chosenCluster()] : all;

export const knownHosts = (): string => input('known-hosts') || KNOWN_HOSTS;

export const hosts = (): string[] => listedIn(input('hosts'));

export function runInput(mode: Verb): VerbInput {
  const privateKey = secret('ssh-key');
  if (privateKey === null) {
    throw badInput('ssh-key', 'is empty: is the secret set, in the environment that this job names?');
  }
  const { file, generated } = chosenCluster();
  return {
    mode,
    generated,
    clusterFile: file,
    knownHosts: knownHosts(),
    credentials: { privateKey, passphrase: secret('ssh-passphrase') },
    password: secret('starrocks-password'),
    token: secret('github-token'),
    hosts: hosts(),
    service: input('service'),
    reason: input('reason'),
    approved: input('approved'),
    dryRun: isOn('dry-run'),
    checkWrites: isOn('check-writes'),
    parallelism: Math.max(1, whole('parallelism') ?? 32),
    timeouts: input('timeouts'),
    before: input('before'),
    databases: input('databases'),
    from: input('from'),
    what: input('what'),
    getNewPassword: async () => ({ variable: null, value: secret('starrocks-password-new') }),
  };
}
