import { abbreviateList } from '#compiler/base/message-text.ts';
import { type CanaryChange, canaryChanges, releaseOn } from '#compiler/contract/canary.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { Step } from '../world/step.ts';

const MAX_LISTED_HOSTS = 3;

/**
 * Returns the clauses of a headline that say which nodes get another release, and what becomes of the canary.
 * @param base the cluster as it runs
 */
export function releaseClauses(
  base: ClusterJson,
  head: ClusterJson,
  steps: readonly Step[],
): string[] {
  const isOfCanary = ({ host, service }: Step): boolean =>
    /^starrocks-(be|cn)/.test(service ?? '') &&
    [base, head].some(side => releaseOn(side, host ?? '', 'be') !== side.version);
  const verb = (['upgrade', 'downgrade'] as const).find(action =>
    steps.some(step => step.action === action && !isOfCanary(step)),
  );
  const changes = canaryChanges(base, head);

  const promotion = changes.some(({ kind }) => kind === 'promote') ? 'promotes the canary: ' : '';
  const ofCluster =
    verb === undefined
      ? []
      : [`${promotion}${verb}s StarRocks from ${base.version} to ${head.version}`];

  // A change that waits, for the restart window for example, has no steps.
  const hasSteps = ({ hosts }: CanaryChange): boolean =>
    steps.some(
      step =>
        ['upgrade', 'downgrade', 'add'].includes(step.action) &&
        isOfCanary(step) &&
        hosts.includes(step.host ?? ''),
    );
  const ofCanary = changes
    .filter(change => change.kind !== 'promote' && hasSteps(change))
    .map(({ kind, version, hosts }) => {
      const action = kind === 'start' ? 'starts a' : 'takes back the';
      return `${action} canary of StarRocks ${version} on ${abbreviateList(hosts, MAX_LISTED_HOSTS)}`;
    });

  return [...ofCluster, ...ofCanary];
}
