/** Finds out which secrets a run changes, and names them by their environment variables. */

import { quoteCommand } from '#compiler/base/command-text.ts';
import { joinWithAnd } from '#compiler/base/message-text.ts';
import { DEPLOY, type RemedyPlace, way } from '#compiler/base/way-out.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { nullOnDeployError, type Problem } from '../../base/error.ts';
import type { PlannerIntent, Verb } from '../../base/verbs.ts';
import { keepsItsSecrets } from '../../planner/due/now/what-runs-now.ts';
import type { Plan } from '../../planner/plan/plan.ts';
import { unableToLeadProblems } from '../../planner/rules/settings/able-to-lead.ts';
import { buildView, EMPTY_RUN_PROGRESS, readOnlyView } from '../../planner/world/cluster-view.ts';
import { planProblem, type Refusal } from '../../planner/world/refusal.ts';
import {
  adviceForOutdatedSecrets,
  bucketKeyVariables,
  describeOutdatedSecrets,
} from '../../planner/world/settings/outdated-secrets.ts';
import { nodeKey, type World } from '../../planner/world/world.ts';
import {
  declaredSecretsOf,
  type NodeSecrets,
  readSecretsFiles,
  type SecretChanges,
} from '../../remote/machine/settings/node-secrets.ts';
import { outdatedApprovalProblem } from '../inputs/approval.ts';
import type { ClusterMachines } from '../machines/cluster-machines.ts';
import type { RunOptions, RunSecrets } from '../run-state.ts';

/**
 * Compares the run's secrets with those of the cluster. It reads the nodes' secrets only for a plan with steps.
 * @throws DeployError if a locked machine cannot tell them
 */
export async function compareSecrets(
  options: RunOptions,
  machines: ClusterMachines,
  world: World,
  { waves }: Pick<Plan, 'waves'>,
): Promise<RunSecrets> {
  const steps = waves.flatMap(wave => wave.steps);
  if (steps.length > 0) await readNodeSecrets(options.desired.cluster, machines, world);

  const { nodeSecrets } = machines;
  const { renewing, keeping } = startingNodesOf({ waves }, nodeSecrets);

  const ofBucket = compareBucketKeys(options, world);
  const { hosts, service } = options.request;
  return {
    scope: {
      ...(hosts !== null && { host: [...hosts].join(',') }),
      ...(service !== null && { service }),
    },
    ofNodes: nodeSecrets.changesAtStartOf(renewing),
    waiting: nodeSecrets.changesAtStartOf(keeping).changed,
    ofBucket: steps.some(({ action }) => action === 'volume')
      ? ofBucket
      : { ...ofBucket, changed: [], fresh: [] },
  };
}

/** Returns the nodes that the plan starts: with the secrets of the run, and with those that they have. */
function startingNodesOf(
  { waves }: Pick<Plan, 'waves'>,
  nodeSecrets: NodeSecrets,
): Record<'renewing' | 'keeping', Set<string>> {
  const operations = waves.flatMap(({ steps }) => steps.flatMap(step => step.operations));
  const nodesWith = (kind: 'activate' | 'restart'): string[] =>
    operations.flatMap(operation =>
      operation.kind === kind ? nodeKey(operation.host, operation.service) : [],
    );

  const restarting = nodesWith('restart');
  const renewing = new Set([
    ...nodesWith('activate'),
    ...restarting.filter(node => !nodeSecrets.keepsFileAtRestart(node)),
  ]);
  return { renewing, keeping: new Set(restarting.filter(node => !renewing.has(node))) };
}

/** Refuses a plan that gives an FE a secret with which it cannot lead. Call `compareSecrets` first, which reads them. */
export function checkSecretsLetFrontendsLead(
  { desired, request }: Pick<RunOptions, 'desired' | 'request'>,
  { nodeSecrets }: Pick<ClusterMachines, 'nodeSecrets'>,
  world: World,
  plan: Pick<Plan, 'waves'>,
): Refusal[] {
  const starting = startingNodesOf(plan, nodeSecrets).renewing;
  if (starting.size === 0) return [];

  return unableToLeadProblems(
    buildView({ desired: desired.cluster, world, request, progress: EMPTY_RUN_PROGRESS }),
    {
      stored: node => nodeSecrets.storedFileOf(node),
      atStart: node =>
        starting.has(node) ? nodeSecrets.fileForEarlierDefinition(node) : undefined,
    },
  );
}

async function readNodeSecrets(
  desired: ClusterJson,
  machines: ClusterMachines,
  world: World,
): Promise<void> {
  const view = readOnlyView(desired, world);
  const keeping = [...view.frontends, ...view.backends].filter(keepsItsSecrets);
  machines.nodeSecrets.keepFilesOf(keeping.map(({ key }) => key));

  const hostsWithSecrets = desired.hosts.filter(
    host => declaredSecretsOf(host).length > 0 && world.hosts[host.address]?.known === true,
  );
  await Promise.all(
    hostsWithSecrets.map(host => {
      const reading = readSecretsFiles(machines.connections, host).then(files =>
        machines.nodeSecrets.addFiles(files),
      );
      return machines.lockedHosts.has(host.address) ? reading : nullOnDeployError(reading);
    }),
  );
}

function compareBucketKeys(
  { desired, service_secrets = {} }: RunOptions,
  { cluster }: World,
): SecretChanges {
  const variables = bucketKeyVariables(desired.cluster.shared_data?.secrets);
  const volume = cluster.known ? cluster.value.volume : undefined;
  const isCompared = volume !== undefined && variables.every(name => name in service_secrets);

  return {
    changed: volume?.keys_of_run === 'new' ? variables : [],
    outdated: volume?.keys_of_run === 'outdated' ? variables : [],
    fresh: volume?.keys_of_run === 'new' ? variables : [],
    unknown: isCompared ? [] : variables,
  };
}

/** Returns the first clauses of a headline. They come first, because `history` cuts a long headline. */
export const secretClauses = ({ ofBucket, ofNodes }: RunSecrets): string[] => [
  ...(ofBucket.changed.length === 0
    ? []
    : [`replaces the bucket keys (${ofBucket.changed.join(', ')})`]),
  ...(ofNodes.changed.length === 0
    ? []
    : [`changes the secret in ${joinWithAnd(ofNodes.changed)}`]),
];

function outdatedProblem(
  { outdated }: SecretChanges,
  verb: 'deploy' | 'restart',
  scope: RemedyPlace,
): Refusal[] {
  if (outdated.length === 0) return [];
  return [
    planProblem(
      'E_SECRET_OUTDATED',
      null,
      describeOutdatedSecrets(outdated),
      adviceForOutdatedSecrets(verb, scope),
    ),
  ];
}

/** Returns what a run leaves undone because it keeps the cluster's secrets. Only a deploy sets bucket keys. */
export const withheldSecrets = (
  { ofBucket, ofNodes, waiting, scope }: RunSecrets,
  intent: PlannerIntent,
): Refusal[] => [
  ...(intent === 'converge' ? outdatedProblem(ofBucket, 'deploy', scope) : []),
  ...outdatedProblem(ofNodes, 'restart', scope),
  ...waitingSecretProblem(waiting),
];

function waitingSecretProblem(variables: readonly string[]): Refusal[] {
  if (variables.length === 0) return [];

  const message = `The new secret in ${joinWithAnd(variables)} waits with settings that are not deployed yet, because they may work only together.`;
  return [
    planProblem(
      'E_SECRET_WAITS',
      null,
      message,
      way`${DEPLOY}: the node gets both when a deploy or its scheduled run restarts it.`,
    ),
  ];
}

/** Refuses a run that has both new and replaced values. Only a person knows whether they belong together. */
export function checkSecretsAreOneSet(
  { ofBucket, ofNodes, scope }: RunSecrets,
  verb: Verb,
): Refusal | null {
  const outdated = [...new Set([...ofBucket.outdated, ...ofNodes.outdated])];
  const fresh = [...new Set([...ofBucket.fresh, ...ofNodes.fresh])];
  if (outdated.length === 0 || fresh.length === 0) return null;

  const message = `This run has a new secret in ${joinWithAnd(fresh)}, and a replaced one in ${joinWithAnd(outdated)}. They may not work together.`;
  const advice = adviceForOutdatedSecrets(
    verb === 'deploy' || verb === 'start' ? verb : 'restart',
    scope,
  );
  return planProblem('E_SECRET_OUTDATED', null, message, advice);
}

/** Warns of outdated secrets in a run that only looks ahead. A run that changes the cluster lists them as left undone. */
export function outdatedSecretWarnings(secrets: RunSecrets, verb: Verb): string[] {
  const mixed = checkSecretsAreOneSet(secrets, verb);
  const problems = mixed === null ? withheldSecrets(secrets, 'converge') : [mixed];
  return problems.map(({ message, hint }) => `${message} ${hint}`);
}

export function secretWarnings(
  { backup }: ClusterJson,
  { ofBucket, ofNodes }: RunSecrets,
): string[] {
  const warnings: string[] = [];

  if (ofNodes.unknown.length > 0)
    warnings.push(
      `This plan lacks ${joinWithAnd(ofNodes.unknown)}, so it cannot tell whether the nodes start with other secrets.`,
    );
  if (ofBucket.changed.length > 0 && Object.keys(backup?.secrets ?? {}).length > 0)
    warnings.push(
      `A deploy gives the snapshots no new keys. If they use the old ones, run ${quoteCommand('backup')} with the new keys before you revoke those.`,
    );
  return warnings;
}

/** Returns the secrets that the approval of a plan lets a run change: those that it has named, or could not compare. */
export const approvableSecrets = ({ ofBucket, ofNodes }: RunSecrets): string[] =>
  [ofBucket, ofNodes].flatMap(({ changed, unknown }) => [...changed, ...unknown]);

/** Somebody can edit a GitHub secret while a run waits for its approval. */
export function checkSecretsAreApproved(
  { approval }: Pick<RunOptions, 'approval'>,
  { ofBucket, ofNodes }: RunSecrets,
): Problem | null {
  if (approval === null) return null;

  const changed = [...ofBucket.changed, ...ofNodes.changed];
  const unapproved = changed.filter(name => approval.secrets?.includes(name) !== true);
  if (unapproved.length === 0) return null;
  return outdatedApprovalProblem(
    `The approved plan did not change the secret in ${joinWithAnd(unapproved)}.`,
  );
}
