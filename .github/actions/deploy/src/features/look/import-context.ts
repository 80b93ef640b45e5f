import { parseHandWrittenConf } from '../../planner/world/settings/parse-conf.ts';
import { hostPathOf } from '../../remote/machine/nodes/docker-inspect.ts';
import type {
  InventoryContainer,
  MachineInventory,
  RunningNode,
} from '../../remote/machine/observation/inventory-types.ts';
import type { ClusterSurvey } from '../../remote/starrocks/survey-types.ts';
import type { MachineMembers } from './members-by-machine.ts';

/** The facts about one machine from which its entry under `hosts` in cluster.yaml is made. */
export interface HostImportContext {
  readonly machine: MachineMembers;
  readonly cluster: ClusterSurvey;
  /** The facts that were read from the machine over SSH; null if it was not inspected. */
  readonly inventory: MachineInventory | null;
  readonly release: string;
  /** Adds a note for the user about something that the imported cluster.yaml omits, or that must be checked. */
  readonly addNote: (text: string) => void;
}

/**
 * Translates a path inside a container into the path on the host machine; null if no mount covers it. Without a
 * container, the path is returned as it is.
 */
export const containerPathToHostPath = (
  path: string,
  container: InventoryContainer | null,
): string | null =>
  container === null ? path : hostPathOf(path, container.mount_sources_by_target);

/** Returns the storage folders of the machine's BEs, as these see them. Leaves out those that could not be read. */
export const backendDiskPaths = ({ machine, cluster }: HostImportContext): string[] =>
  machine.backends.flatMap(({ id }) => {
    const disks = cluster.disks[id];
    return disks?.known === true ? disks.value.map(({ path }) => path) : [];
  });

/** Returns the settings in a running node's conf file, with variables expanded; null if the file could not be read. */
export const parseRunningNodeConf = (
  node: RunningNode | undefined,
): ReadonlyMap<string, string> | null =>
  node?.confText == null
    ? null
    : parseHandWrittenConf(node.kind, node.confText, {
        ...node.env,
        STARROCKS_HOME: node.starRocksHome,
      });
