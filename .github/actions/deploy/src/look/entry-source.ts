import type { HostEntry } from '#compiler/schema/written.ts';
import type { ContainerSeen, MachineSeen, RunningNode } from '../machine/machine-seen.ts';
import { mountedAt } from '../machine/mounted-at.ts';
import type { ClusterSeen } from '../starrocks/cluster-seen.ts';
import { confAsRead } from '../world/conf-values.ts';
import type { Machine } from './machine.ts';

export type { HostEntry };

/** Everything from which the entry of one machine is made. */
export interface EntrySource {
  readonly machine: Machine;
  readonly cluster: ClusterSeen;
  /** null if the machine was not seen over SSH. */
  readonly seen: MachineSeen | null;
  readonly release: string;
  /** Takes a sentence about something that cluster.yaml does not say, or that a person must check. */
  readonly note: (text: string) => void;
}

/** Returns the path on the machine of a path that a process sees; null if it is in the container's own layer. */
export const onMachine = (path: string, container: ContainerSeen | null): string | null =>
  container === null ? path : mountedAt(path, container.mounts);

/** Returns the settings in the conf file of a node as it reads them; null if the file could not be read. */
export const confOf = (node: RunningNode | undefined): ReadonlyMap<string, string> | null =>
  node?.conf == null ? null : confAsRead(node.kind, node.conf, { ...node.env, STARROCKS_HOME: node.home });
