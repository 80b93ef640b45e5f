import type { ClusterView, FeNode } from '../cluster-view.ts';
import { allFrontends } from '../cluster-view.ts';
import { findOriginal, movedFrom } from '../machines/moved-machines.ts';
import { memoize } from '../memoize.ts';
import { clusterIdOf, hasWholeFolders, memberClusterIdOf } from '../nodes/node-state.ts';

/*
 * Without a leader, only the FEs' machines tell who was a member, and whose metadata is left. Each machine has the
 * metadata of its own FE, and a list of the other followers that a deploy has saved there.
 */

/** Addresses of the machines that a person calls lost. */
export type CalledLost = ReadonlySet<string>;

export const NOBODY: CalledLost = new Set();

/** Whether the FE is a follower according to its metadata. cluster.yaml may already declare another role. */
export const votesByMetadata = ({ machine, service }: FeNode): boolean =>
  (machine?.fe.role ?? service.role.toUpperCase()) === 'FOLLOWER';

/** Whether more BEs belong to another cluster than to the one of this FE's metadata. */
export function isOutnumberedByOtherCluster(view: ClusterView, node: FeNode): boolean {
  const ids = view.backends.flatMap(backend => memberClusterIdOf(backend) || []);
  const count = (id: string | null) => ids.filter(backendId => backendId === id).length;
  return hasWholeFolders(node) && ids.some(id => count(id) > count(clusterIdOf(node)));
}

/** Returns the FEs that have whole metadata of this cluster, even if it is an older copy. */
export const frontendsWithMetadata = memoize((view: ClusterView): readonly FeNode[] =>
  allFrontends(view).filter(
    node =>
      hasWholeFolders(node) &&
      findOriginal(view, node) === null &&
      !['half-joined', 'foreign'].includes(node.state.data) &&
      !isOutnumberedByOtherCluster(view, node),
  ),
);

/** Returns the FEs that have the metadata with which they last ran. */
export const frontendsWithCurrentMetadata = (view: ClusterView): readonly FeNode[] =>
  frontendsWithMetadata(view).filter(node => node.state.data !== 'older');

/**
 * Returns today's addresses of the followers on the saved lists. Only a machine with current metadata is believed, and
 * one that is called lost only if there is no other.
 */
export function listedFollowers(view: ClusterView, calledLost: CalledLost): ReadonlySet<string> {
  const current = frontendsWithCurrentMetadata(view);
  const kept = current.filter(({ host }) => !calledLost.has(host.address));
  const listed = (kept.length > 0 ? kept : current).flatMap(
    node => node.machine?.fe.state.peers ?? [],
  );

  const currentAddressOf = (peer: string): string =>
    allFrontends(view).find(node => movedFrom(view, node) === peer)?.host.address ?? peer;
  return new Set(listed.map(currentAddressOf));
}

/**
 * Returns the FEs whose metadata a recovery may take: also observers, moved FEs, and older copies if nothing else is
 * left. A person may name the wrong machine. So an FE that is called lost stays a survivor, unless it keeps exiting or
 * the other machines no longer list it.
 */
export function survivorsOf(view: ClusterView, calledLost = NOBODY): readonly FeNode[] {
  const current = frontendsWithCurrentMetadata(view);
  if (current.length === 0) return frontendsWithMetadata(view);

  const isKept = ({ host }: FeNode): boolean => !calledLost.has(host.address);
  const listed = listedFollowers(view, calledLost);
  const isMember = ({ host }: FeNode): boolean => listed.has(host.address) || !current.some(isKept);
  return current.filter(node => isKept(node) || (isMember(node) && !node.state.keepsExiting));
}
