import type { KnownOrUnknown } from '#compiler/base/known-or-unknown.ts';

/** The StarRocks processes and the basic facts of one machine, read over SSH. */
export interface MachineInventory {
  /** Answers of probe.sh about the kernel, memory and clock; '?' if the machine could not tell. */
  readonly probeFactsByName: Readonly<Record<string, string>>;
  /** Every FE, BE and CN that runs there. */
  readonly nodes: readonly RunningNode[];
  /** Absent if the machine could not tell. */
  readonly memory_bytes?: number;
  /** Whether the inventory ran as root. If not, it may have missed StarRocks processes. */
  readonly ranAsRoot: boolean;
}

export type InventoryByAddress = Readonly<Record<string, KnownOrUnknown<MachineInventory>>>;

export interface RunningNode {
  readonly kind: 'fe' | 'be' | 'cn';
  /** STARROCKS_HOME, as the process sees it. */
  readonly starRocksHome: string;
  /** null for a process outside of containers. */
  readonly container: InventoryContainer | null;
  /** The systemd unit that started it; '' if there is none. */
  readonly systemdUnit: string;
  /** Text of fe.conf, be.conf or cn.conf; null if it could not be read. */
  readonly confText: string | null;
  readonly env: Readonly<Record<string, string>>;
  /** The zone that the process's /etc/localtime links to; absent if that is no link. */
  readonly timeZone?: string;
  readonly limits: { readonly nofile: string; readonly nproc: string };
  /** The process's user and group ids, as `998:998`; '' if unknown. */
  readonly user: string;
  /** The CPUs and NUMA nodes that the process is bound to, as `0-15`; '' for all. */
  readonly cpuset: string;
  readonly memory_nodes: string;
  /** The metadata folder of an FE as the process sees it, with the free and total bytes of its disk. */
  readonly metadataFolder: {
    readonly path: string;
    readonly free_bytes: number;
    readonly total_bytes: number;
  } | null;
}

export interface InventoryContainer {
  readonly name: string;
  readonly image: string;
  /** `host`, or a network's name. */
  readonly network: string;
  /** Path on the machine by path in the container. */
  readonly mount_sources_by_target: Readonly<Record<string, string>>;
  /** The variables that were set for the container, without those from its image. */
  readonly env: Readonly<Record<string, string>>;
  /** Absent if it has no limit. */
  readonly memory_limit_bytes?: number;
  /** Entries of the container's /etc/hosts that `docker run --add-host` added. */
  readonly extra_hosts: readonly (readonly [name: string, address: string])[];
}
