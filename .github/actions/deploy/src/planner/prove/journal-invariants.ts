import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { MANY_RESTARTS } from '#compiler/health/crash-checks.ts';
import { majority } from '../world/nodes/member-rows.ts';
import type { Operation } from '../world/operation.ts';
import { findReachedMachine, isNodeResponding, nodeKey, type World } from '../world/world.ts';

/** Reports an FE that loses a setting for skipping journal entries while its image is still the one from before. */
export function skippedEntryViolations(world: World, operation: Operation): string[] {
  if (
    (operation.kind !== 'activate' && operation.kind !== 'settle') ||
    operation.service !== 'starrocks-fe'
  )
    return [];

  const change = world.journal_skipping_by_fe?.[operation.host];
  const machine = findReachedMachine(world.hosts, operation.host);
  if (change === undefined || machine?.fe.metadata !== 'whole') return [];

  const hasDefinitionAlready = machine.containers.some(({ digest }) => digest === operation.digest);
  // A new container replaces one that has crashed in two steps, between which there is none.
  const hasCrashed = machine.containers.every(
    container => container.service !== operation.service || container.restarts >= MANY_RESTARTS,
  );
  const isCorrected =
    change.skips_more &&
    hasCrashed &&
    !isNodeResponding(world.node_answers, nodeKey(operation.host, operation.service));

  const losesSetting =
    Object.keys(change.removed_values).length > 0 && !hasDefinitionAlready && !isCorrected;
  return losesSetting && machine.fe.image_journal_id === change.image_journal_id
    ? ['an FE stops skipping journal entries that no image has replaced']
    : [];
}

/**
 * Whether the FE on `host` keeps crashing, and no leader can be elected with the followers that have a container and do
 * not. Only another release of the FEs can end that.
 */
export function crashesWithMostFollowers(
  desired: ClusterJson,
  world: World,
  host: string,
): boolean {
  const hasFailed = (address: string): boolean => {
    const machine = findReachedMachine(world.hosts, address);
    if (
      machine === undefined ||
      isNodeResponding(world.node_answers, nodeKey(address, 'starrocks-fe'))
    )
      return false;

    const container = machine.containers.find(({ service }) => service === 'starrocks-fe');
    return (
      container === undefined ||
      container.restarts >= MANY_RESTARTS ||
      machine.fe.metadata !== 'whole'
    );
  };
  const votes = (address: string, declaredRole: string | undefined): boolean =>
    (findReachedMachine(world.hosts, address)?.fe.role ?? declaredRole?.toUpperCase()) ===
    'FOLLOWER';

  const followers = [...desired.hosts, ...world.leaving_hosts].filter(
    ({ address, fe }) => fe !== null && votes(address, fe.role),
  );
  const workingFollowers = followers.filter(({ address }) => !hasFailed(address));
  return (
    !world.cluster.known && hasFailed(host) && workingFollowers.length < majority(followers.length)
  );
}
