import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { hasNoNodes } from './place.ts';
import type { ObservedMachine } from './world.ts';

/**
 * Returns whether the SSH user lacks the rights of root where a deploy needs them: to use Docker, to write the folders, or
 * to see whose ports are open. Every other problem of that machine may come from this one.
 */
export const lacksRoot = (host: CompiledHost, { visitor, docker, disks, listeners }: ObservedMachine): boolean =>
  visitor === true &&
  !hasNoNodes(host) &&
  ((!docker.known && /permission denied/.test(docker.reason)) ||
    disks.some(({ access }) => access === 'forbidden') ||
    listeners.some(({ owner }) => owner === '?'));

export const becomeRootHint = ({ ssh }: CompiledHost): string =>
  `write \`ssh: { user: ${ssh.user}, sudo: true }\` into cluster.yaml, or log in as root`;
