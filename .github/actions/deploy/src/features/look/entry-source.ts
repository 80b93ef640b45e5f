import { parseHandWrittenConf } from '../../planner/world/conf-values.ts';
import { hostPathOf } from '../../remote/machine/container-paths.ts';
import type { InventoryContainer, MachineInventory, RunningNode } from '../../remote/machine/machine-seen.ts';
import type { ClusterSurvey } from '../../remote/starrocks/survey-types.ts';
import type { MachineMembers } from '../../report/cluster-members.ts';

/** The facts about one machine from which its entry under `hosts` in cluster.yaml is made. */
export interface HostImportFacts {
  readonly machine: MachineMembers;
  readonly cluster: ClusterSurvey;
  /** null if the machine was not seen over SSH. */
  readonly seen: MachineInventory | null;
  readonly release: string;
  /** Takes a sentence about something that cluster.yaml does not say, or that a person must check. */
  readonly note: (text: string) => void;
}

/** Returns the path on the machine of a path that a process sees; null if it is in the container's own layer. */
export const pathOnMachine = (path: string, container: InventoryContainer | null): string | null =>
  container === null ? path : hostPathOf(path, container.mounts);

/** Returns the settings in the conf file of a node as it reads them; null if the file could not be read. */
export const runningConf = (node: RunningNode | undefined): ReadonlyMap<string, string> | null =>
  node?.conf == null ? null : parseHandWrittenConf(node.kind, node.conf, { ...node.env, STARROCKS_HOME: node.home });
