import { createHash } from 'node:crypto';
import type { ClusterJson, CompiledHost, ServiceName } from '#compiler/contract/cluster-json.ts';
import type { Consent } from '../../base/verbs.ts';
import { consentsOf, withoutConsents } from '../world/consent.ts';
import { allServicesOf } from '../world/nodes/placement.ts';
import { LOAD_ACTIONS, type Step, type StepAction } from '../world/step.ts';

/** An action that a run may take on a service. Its timing and the definition that it replaces need no approval. */
export interface ApprovedStep {
  readonly host: string | null;
  readonly service: ServiceName | null;
  readonly action: StepAction;
  /** Digest of the service; of the host if the step is about no service; null for the cluster. */
  readonly digest: string | null;
  /** Names what is unavailable during the step; null if nothing is. */
  readonly outage: string | null;
}

/** The steps that a person approved. A deploy may do any part of them and nothing else. */
export interface Approval {
  readonly format: 1;
  /** SHA-256 of cluster.json, which holds the hash of every file: it identifies the approved generated/. */
  readonly tree: string;
  /** Digest of the plan, so that people can compare two plans. */
  readonly digest: string;
  readonly steps: readonly ApprovedStep[];
  /** The environment variables whose secrets the run may change; absent if there are none. */
  readonly secrets?: readonly string[];
  /** The harms that the run may accept beyond those of cluster.yaml; absent if there are none. */
  readonly consents?: readonly Consent[];
}

interface Waves {
  readonly waves: readonly { readonly steps: readonly Step[] }[];
}

const sha256 = (value: unknown): string =>
  createHash('sha256').update(JSON.stringify(value)).digest('hex');

/**
 * Returns a hash that identifies generated/. It hashes cluster.json, because the hosts' files lack the labels, policies
 * and SSH settings.
 */
export const desiredStateDigest = (desired: ClusterJson): string =>
  sha256(withoutConsents(desired));

export const approvalForPlan = (
  desired: ClusterJson,
  { waves, digest }: { readonly digest: string } & Waves,
  secrets: readonly string[] = [],
): Approval => ({
  format: 1,
  tree: desiredStateDigest(desired),
  digest,
  steps: toApprovedSteps(desired, stepsOf(waves)),
  ...(secrets.length > 0 && { secrets }),
  ...(consentsOf(desired).length > 0 && { consents: consentsOf(desired) }),
});

/**
 * Returns the hash that identifies a plan for approval. It covers the compiled configuration and the steps, but not
 * which FE leads, or the health and releases of the nodes.
 */
export const planDigest = (desired: ClusterJson, waves: Waves['waves']): string =>
  sha256([desiredStateDigest(desired), toApprovedSteps(desired, stepsOf(waves))]);

/** The steps that the approval does not cover. The wave of a step does not matter. */
export function unapprovedSteps(
  approval: Approval,
  desired: ClusterJson,
  steps: readonly Step[],
): ApprovedStep[] {
  const approvedKeys = new Set(approval.steps.flatMap(keysCoveredBy));
  const approvedHosts = new Set(approval.steps.map(step => step.host));
  const endsRecovery = approval.steps.some(
    ({ action }) => action === 'reopen' || action === 'discard',
  );

  return toApprovedSteps(desired, steps).filter(step => {
    // A killed run may leave only the files of an approved host to refresh.
    if (step.action === 'refresh' && approvedHosts.has(step.host)) return false;

    // Only the recovered FE shows which BEs it knows, and under which addresses.
    if (['readdress', 'abandon', 'clear'].includes(step.action) && endsRecovery) return false;

    return !approvedKeys.has(approvalKey(step));
  });
}

/** An approved outage also covers the same step without an outage. An approved restart also covers a live change. */
function keysCoveredBy(step: ApprovedStep): string[] {
  const keys = [approvalKey(step), approvalKey({ ...step, outage: null })];

  const isRestart = EQUIVALENT_ACTIONS[step.action] === 'restart' || step.action === 'restart';
  if (isRestart) keys.push(approvalKey({ ...step, action: 'set', outage: null }));

  return keys;
}

/**
 * Actions that need the same approval as another one. Either way, the node ends up with its new container definition;
 * its current state decides only how.
 */
const EQUIVALENT_ACTIONS: Partial<Record<StepAction, StepAction>> = {
  start: 'restart',
  replace: 'restart',
  move: 'restart',
  upgrade: 'restart',
  downgrade: 'restart',
  register: 'add',
  join: 'add',
};

const approvalKey = ({ host, service, action, digest, outage }: ApprovedStep): string =>
  JSON.stringify([host, service, EQUIVALENT_ACTIONS[action] ?? action, digest, outage]);

/**
 * These steps only support approved ones. Their number depends on the live cluster, or on secrets that the plan did not
 * know, so no approval lists them.
 */
const AUXILIARY_ACTIONS: ReadonlySet<StepAction> = new Set([
  ...([
    'prepare',
    'filter',
    'remember',
    'claim',
    'close',
    'reserve',
    'enrol',
    'exempt',
    'track',
    'note',
    'hold',
    'resume',
    'image',
    'guard',
    'confine',
    'unconfine',
    'memo',
    'volume',
    'replicate',
    'copy',
    'rename',
    'readmit',
    'halt',
    'wake',
    'raise',
    'record',
    'conclude',
  ] as const),
  ...LOAD_ACTIONS,
]);

export const needsApproval = ({ action }: Step): boolean => !AUXILIARY_ACTIONS.has(action);

const stepsOf = (waves: Waves['waves']): Step[] => waves.flatMap(wave => [...wave.steps]);

const declaredDigestOf = (
  host: CompiledHost | undefined,
  { service }: Pick<Step, 'service'>,
): string | null =>
  host === undefined
    ? null
    : (allServicesOf(host).find(({ name }) => name === service)?.digest ?? host.digest);

/** Whether a step that was approved for another commit means the same in this one. */
export const isForDeclaredDefinition = ({ hosts }: ClusterJson, step: ApprovedStep): boolean =>
  declaredDigestOf(
    hosts.find(({ address }) => address === step.host),
    step,
  ) === step.digest;

/** The steps in the form of an approval, sorted and without duplicates: the same steps always give the same digest. */
function toApprovedSteps(desired: ClusterJson, steps: readonly Step[]): ApprovedStep[] {
  const hostsByAddress = new Map(desired.hosts.map(host => [host.address, host]));

  const approvedSteps = steps.filter(needsApproval).map((step): ApprovedStep => {
    const digest = declaredDigestOf(hostsByAddress.get(step.host ?? ''), step);
    return {
      host: step.host,
      service: step.service,
      action: step.action,
      digest,
      outage: step.outage,
    };
  });

  const sortedByKey = approvedSteps
    .map(step => [approvalKey(step), step] as const)
    .sort(([a], [b]) => (a < b ? -1 : 1));
  return [...new Map(sortedByKey).values()];
}
