import { adviceForGitHub } from '#compiler/base/command-text.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { secretsIn } from '#compiler/rules/secret-detection.ts';
import { DeployError } from '../../base/error.ts';
import { disguisedForms } from '../../base/safe-text/redact.ts';
import {
  fetchedSecrets,
  readSecret,
  secretWithoutTrailingNewline,
  sourceVariablesOf,
} from '../../base/secret-sources.ts';
import { VERB_DESCRIPTIONS, type Verb } from '../../base/verbs.ts';
import { nodeServicesOf } from '../../planner/world/nodes/placement.ts';
import { parseCompiledConf } from '../../planner/world/settings/parse-conf.ts';
import type { ProcessEnvironment } from '../github/client.ts';
import { accountVariablesOf, comparesAccounts } from './account-passwords.ts';
import type { DesiredState } from './desired-state.ts';

/** Returns the name of a variable for one cluster alone: `STARROCKS_PASSWORD__STAGING`. */
export const ownVariableName = (name: string, cluster: string): string =>
  `${name}__${cluster.toUpperCase().replaceAll('-', '_')}`;

/**
 * Returns the variable from which a cluster takes a secret: its own if that is set, else `name`. Its own counts even if
 * it is empty, so that a failed lookup in a script never falls back to the secret of another cluster.
 */
export function variableInUse(
  name: string,
  { cluster }: Pick<ClusterJson, 'cluster'>,
  env: ProcessEnvironment,
): string {
  const own = ownVariableName(name, cluster);
  return sourceVariablesOf(own).some(variable => env[variable] !== undefined) ? own : name;
}

/** Reads a secret of a cluster from its variable, file or command; '' if it is unset. @throws DeployError E_SECRET_MISSING */
export const readClusterSecret = (
  name: string,
  cluster: Pick<ClusterJson, 'cluster'>,
  env: ProcessEnvironment,
): string => readSecret(variableInUse(name, cluster, env), env);

/** Returns the environment variables that cluster.yaml names for secrets, except that of the StarRocks password. */
const secretVariablesByUse = ({ hosts, registry_login, shared_data, backup }: ClusterJson) => ({
  inConf: hosts.flatMap(nodeServicesOf).flatMap(({ secrets = {} }) => Object.values(secrets)),
  ofRegistry: registry_login === undefined ? [] : [registry_login.password_env],
  ofVolume: Object.values(shared_data?.secrets ?? {}),
  ofBackup: Object.values(backup?.secrets ?? {}),
});

/** Returns all environment variables that cluster.yaml names for secrets. */
export const secretVariablesOf = (cluster: ClusterJson): string[] => [
  ...new Set(
    [
      cluster.password_env ?? [],
      ...Object.values(secretVariablesByUse(cluster)),
      cluster.notify_env ?? [],
    ].flat(),
  ),
  ...accountVariablesOf(cluster),
];

interface RunKind {
  readonly mode: Verb;
  readonly dryRun: boolean;
}

/** Whether a run can have something to tell the webhook of `notify`. */
export const mayTellTeam = ({ mode, dryRun }: RunKind): boolean =>
  !dryRun && VERB_DESCRIPTIONS[mode].kind !== 'observe';

/**
 * Returns the variables without which a run refuses to begin, except that of the StarRocks password.
 * - A backup or a restore requires those of `backup.secrets`.
 * - A run that starts services requires those of `fe_secrets`, `be_secrets` and `images.login`.
 * - A deploy also requires those of `shared_data.secrets`.
 * @returns null for all other runs, including the dry run of a deploy
 */
function requiredVariablesOf({ mode, dryRun }: RunKind, cluster: ClusterJson): string[] | null {
  const { inConf, ofRegistry, ofVolume, ofBackup } = secretVariablesByUse(cluster);
  const { usesBucket, startsServices, appliesWholeClusterYaml } = VERB_DESCRIPTIONS[mode];

  if (usesBucket) return ofBackup;
  if (!startsServices || dryRun) return null;

  return [...inConf, ...ofRegistry, ...(appliesWholeClusterYaml ? ofVolume : [])];
}

/**
 * Returns the variables that a workflow must give to a run. Besides the required ones, the plan of a deploy needs the
 * keys of the storage volume, or it misses their change. And `drift` needs those of the backups, to read their age.
 */
export function secretVariablesNeededBy(run: RunKind, cluster: ClusterJson): string[] {
  const { ofVolume, ofBackup } = secretVariablesByUse(cluster);
  const { isPreview, appliesWholeClusterYaml, watchesDrift } = VERB_DESCRIPTIONS[run.mode];

  return [
    ...(cluster.password_env === null || cluster.password_by_default ? [] : [cluster.password_env]),
    ...(requiredVariablesOf(run, cluster) ?? []),
    ...(isPreview || appliesWholeClusterYaml ? [...ofVolume, ...accountVariablesOf(cluster)] : []),
    ...(watchesDrift ? ofBackup : []),
    ...(cluster.notify_env !== undefined && mayTellTeam(run) ? [cluster.notify_env] : []),
  ];
}

/** Also returns the variables without which a run works, but sees less: the nodes' secrets for a plan, and the bucket keys for `drift`. */
export function secretVariablesUsedBy(run: RunKind, cluster: ClusterJson): string[] {
  const { inConf, ofVolume } = secretVariablesByUse(cluster);
  const { isPreview, startsServices, watchesDrift } = VERB_DESCRIPTIONS[run.mode];

  return [
    ...secretVariablesNeededBy(run, cluster),
    ...(cluster.password_env !== null && cluster.password_by_default ? [cluster.password_env] : []),
    ...(isPreview || startsServices ? inConf : []),
    ...(watchesDrift ? ofVolume : []),
    ...(comparesAccounts(run.mode) ? accountVariablesOf(cluster) : []),
  ];
}

/** Returns the variables that a run can do without, but compares with the cluster, or masks in the nodes' logs. */
function optionalVariablesOf({ mode }: RunKind, cluster: ClusterJson): string[] {
  const { inConf, ofVolume, ofBackup } = secretVariablesByUse(cluster);
  const { kind, examinesCluster, deploysFiles, startsServices } = VERB_DESCRIPTIONS[mode];

  if (kind === 'observe' || examinesCluster) return [...inConf, ...ofVolume, ...ofBackup];
  return deploysFiles || startsServices ? [...inConf, ...ofVolume] : [];
}

/**
 * Reads the secrets that this run requires from the environment variables that cluster.yaml names. A run that requires
 * none gets those of the nodes, the storage volume and the backups, if they are set. It fetches them from a file or a
 * command only if it has a use for them.
 * @throws DeployError E_SECRET_MISSING, E_INPUT
 */
export function readServiceSecrets(
  cluster: ClusterJson,
  run: RunKind,
  env: ProcessEnvironment,
): Readonly<Record<string, string>> {
  const { inConf, ofVolume, ofBackup } = secretVariablesByUse(cluster);
  const readEntry = (name: string) => [name, readClusterSecret(name, cluster, env)] as const;

  const required = requiredVariablesOf(run, cluster);
  if (required === null) {
    const used = optionalVariablesOf(run, cluster);
    const optional = [...inConf, ...ofVolume, ...ofBackup]
      .filter(name => used.includes(name) || env[variableInUse(name, cluster, env)])
      .map(readEntry);
    return Object.fromEntries(optional.filter(([, value]) => value !== ''));
  }

  const values = [...new Set(required)].map(readEntry);
  const missing = values
    .filter(([, value]) => value === '')
    .map(([name]) => variableInUse(name, cluster, env));
  if (missing.length > 0) {
    const [first = ''] = missing;
    throw new DeployError({
      code: 'E_SECRET_MISSING',
      message: `cluster.yaml reads secrets from ${missing.join(', ')}, but this run has no such environment variable.`,
      hint: adviceForGitHub(
        `Set it; in a workflow, write \`${first}: \${{ secrets.${first} }}\` under \`env\` of the step that runs the Action.`,
        'Add it to the variables of this job.',
      ),
    });
  }

  const { usesBucket } = VERB_DESCRIPTIONS[run.mode];
  const multiLine = values.find(
    ([name, value]) => !usesBucket && inConf.includes(name) && /[\r\n\0]/.test(value),
  );
  if (multiLine === undefined) return Object.fromEntries(values);

  throw new DeployError({
    code: 'E_INPUT',
    message: `The secret in ${variableInUse(multiLine[0], cluster, env)} has more than one line, which a conf file cannot hold.`,
    hint: 'Put a secret of several lines into a file on the machines, and name that under `fe_files`.',
  });
}

/**
 * Matches the secret values from conf files that are safe to mask. Masking a short value or plain words would also hit
 * ordinary text.
 */
const CAN_BE_MASKED = /^(?=.*[^a-z]).{8,}$/;

/**
 * Whether the compiled files have this text, as a name, an address, a path or a word. Nodes print those all the time,
 * so the places of the masks would give a secret of that text away.
 */
export const isInCompiledFiles = ({ cluster, filesByHost }: DesiredState, text: string): boolean =>
  JSON.stringify(cluster).includes(text) ||
  filesByHost.values().some(files => files.values().some(bytes => bytes.includes(text)));

/**
 * Returns the values to mask in text from outside: the secrets in `env` that cluster.yaml names, those that files
 * and commands have given so far, and those in conf files. Of a secret that the compiled files have anyway, it returns
 * only the hash and the base64 forms.
 * @param others further secrets of this run
 */
export function secretValuesToMask(
  desired: DesiredState,
  env: ProcessEnvironment,
  others: readonly string[] = [],
): string[] {
  // The passwords of `accounts` reach no node, and a thousand masks would slow every connection.
  const { accounts: _, ...cluster } = desired.cluster;
  const names = secretVariablesOf(cluster).flatMap(name => [
    name,
    ownVariableName(name, cluster.cluster),
  ]);
  const given = new Set([
    ...others,
    ...fetchedSecrets(env),
    ...names.map(name => secretWithoutTrailingNewline(env[name])),
  ]);
  const values = [...given]
    .filter(value => value !== '')
    .flatMap(value => (isInCompiledFiles(desired, value) ? disguisedForms(value) : value));
  return [...values, ...confSecrets(desired)];
}

function confSecrets({ filesByHost }: DesiredState): string[] {
  const values = [...filesByHost.values()].flatMap(host =>
    [...host].flatMap(([path, bytes]) =>
      path.endsWith('.conf') ? secretsOfFile(bytes.toString('utf8')) : [],
    ),
  );
  return [...new Set(values)].filter(value => CAN_BE_MASKED.test(value));
}

const secretsOfFile = (conf: string): string[] =>
  [...parseCompiledConf(conf, {})].flatMap(setting => secretsIn(...setting));
