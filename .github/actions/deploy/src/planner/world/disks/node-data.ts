import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import type { CanaryRecord } from '../canary/canary-types.ts';
import type { FrontendRow } from '../nodes/status-rows.ts';
import type { SettingsOverriddenForUpgrade } from '../releases/upgrade-overrides.ts';
import type { LoadLimit } from './load-limit.ts';

/**
 * A copy of a node's data in the new folder to which cluster.yaml moves it. Until the container mounts the copy,
 * `ObservedMachine.fe` and `ObservedMachine.be` still describe the old folder.
 */
export interface DataFolderCopy {
  /** The new folder. */
  readonly path: string;
  /** The old folder. */
  readonly old_folder: string;
  /** The name that the old folder gets once the node works with the copy. */
  readonly old_folder_renamed_to: string;
  /**
   * `begun`: much may still be missing. `near`: only changes of the last hour are missing. `whole`: nothing is missing,
   * because the node was stopped before the last files were copied.
   */
  readonly state: 'begun' | 'near' | 'whole';
  /** Tablets that the BE held when it was copied; absent for an FE. */
  readonly tablet_count?: number;
}

/** Metadata of an FE. `whole`: ROLE, VERSION and a bdb/ with data exist. `partial`: only some of that exists. */
export interface FeData {
  readonly metadata: 'empty' | 'partial' | 'whole';
  /** Journal id of the newest metadata image; null if there is none. */
  readonly image_journal_id: number | null;
  /** The file of that image; absent without one, or if the FE has just replaced it. */
  readonly image_file?: { readonly bytes: number; readonly age_seconds: number };
  /** Journal id of the newest image that describes the object storage; absent if the cluster has no such storage. */
  readonly storage_image_journal_id?: number | null;
  /** clusterId in the VERSION file. */
  readonly cluster_id: string | null;
  /** The metadata is that of a cluster on object storage. */
  readonly shared_data?: true;
  /** Name and role in the ROLE file; absent if it does not have them. */
  readonly node_name?: string;
  readonly role?: 'FOLLOWER' | 'OBSERVER';
  readonly state: FeState;
  /** Absent unless `recover` has chosen this metadata, and has not ended. */
  readonly recovery?: RecoveryPhase;
  /** Absent if the machine knows this as the metadata with which the FE last ran. */
  readonly possibly_older_folders?: readonly PossiblyOlderFolder[];
  /** The copies of this metadata that release changes have left beside it, the oldest first; absent without any. */
  readonly metadata_copies?: readonly MetadataCopy[];
  /** The newest release that the cluster has run, as a run has recorded it in this metadata after a rollback. */
  readonly newest_release_run?: string;
}

/** A copy of an FE's metadata from the moment at which the FE left a release. */
export interface MetadataCopy {
  readonly release: string;
  /** Journal id of the newest image in the copy; null if it has none. */
  readonly image_journal_id: number | null;
}

/** While an FE's machine has this record, the FE starts with `checkpoint_only_on_leader`. */
export interface ImageGuard {
  /** The cluster's own value of that setting, which comes back after the release change. */
  readonly own_setting: boolean;
  /** A release that has written the metadata during this release change, or may have, and that some FE cannot load. */
  readonly newer_writer?: string;
}

/**
 * How the FE starts during a recovery. `reset`: it makes itself the only member, and its start script then sets `hold`.
 * In both, it takes no writes and lets no BE drop an unknown tablet. `done`: as usual.
 */
export const RECOVERY_PHASES = ['reset', 'hold', 'done'] as const;
export type RecoveryPhase = (typeof RECOVERY_PHASES)[number];

/** A folder with data of a node, which may be an older copy than the node last ran with. */
export interface PossiblyOlderFolder {
  /** The folder that holds the stamp: a storage folder, or `image/` of the metadata. */
  readonly path: string;
  /**
   * `stamp`: state/ has this stamp, and the folder a lower one. `write`: the machine has no record of the node, and
   * the last write in the folder was at this time. Both are seconds since 1970.
   */
  readonly evidence: 'stamp' | 'write';
  readonly epoch_seconds: number;
}

/**
 * Whether the FE still has the metadata from before somebody dropped it and added it again. Its new row has another
 * name, and it never becomes ready with the old metadata (seen on a real FE). False for an FE that has joined.
 */
export const hasMetadataOfDroppedFe = (fe: FeData | undefined, row: FrontendRow | null): boolean =>
  fe?.metadata === 'whole' &&
  fe.node_name !== undefined &&
  row !== null &&
  !row.join &&
  row.name !== fe.node_name;

/**
 * The facts about an FE that are saved in its machine's `state/` folder. Each is stored twice, and one copy suffices.
 */
export interface FeState {
  /** Id of the cluster that the FE was a member of; '' if it never learnt the id. */
  readonly joined_cluster_id: string | null;
  readonly joining: boolean;
  readonly founding: boolean;
  /** The start script found metadata that it must not use, and waits until it is moved aside. */
  readonly metadata_refused: boolean;
  /** Addresses of other FEs in the cluster. */
  readonly peers: readonly string[];
  /** `address:port` of the BEs that a recovery has dropped without comparing them; absent if there are none. */
  readonly uncompared_backends?: readonly string[];
  /** The limit that a deploy has chosen for full disks; absent if the start script chooses it. */
  readonly load_limit?: LoadLimit;
  /** The text of this machine's `LoadRecord`; absent if it has none. */
  readonly load_record?: string;
  /** The saved tablet balancing settings from before an upgrade or downgrade; null if neither is under way. */
  readonly settings_before_upgrade: SettingsOverriddenForUpgrade | null;
  /** UnhealthyTabletNum from before the release change; absent if it was not saved. */
  readonly unhealthy_tablets_before?: number;
  /** A downgrade is under way: the FE starts with the setting that lets it read the journal of a newer leader. */
  readonly reads_newer_journal?: true;
  /** Absent unless the FEs run different releases, or are about to. */
  readonly image_guard?: ImageGuard;
  /** The FE has led or written an image with its present release, while its machine had that guard. */
  readonly has_written_under_guard?: true;
  /** The canary that a deploy has started; absent once it is promoted or taken back. */
  readonly canary?: CanaryRecord;
  /** The settings that the FE has logged as changed since its start; absent if its start script keeps no such list. */
  readonly changed_settings?: readonly string[];
}

/** Whether a release change has overridden settings of this FE, and has not restored them yet. */
export const hasUpgradeOverrides = (state: FeState): boolean =>
  state.settings_before_upgrade != null ||
  state.reads_newer_journal === true ||
  state.image_guard !== undefined;

/** The state of a BE's storage folders. `storage` is `partial` if only some of them have a cluster id. */
export interface BeData {
  readonly storage: 'empty' | 'partial' | 'whole';
  readonly cluster_id: string | null;
  readonly joined_cluster_id: string | null;
  /** Storage folders that had data and are empty now; absent if there are none. */
  readonly lost_folders?: readonly LostFolder[];
  /** Absent if the machine knows these as the folders with which the BE last ran. */
  readonly possibly_older_folders?: readonly PossiblyOlderFolder[];
  /** The random id that state/ has for this member. Only a copy of its machine has the same one. */
  readonly owner_id?: string;
  /** The BE is a member, and its machine has no id for it yet: it has started with an older start script. */
  readonly is_unclaimed?: true;
  /** Absent unless this tool has begun to drain the BE. */
  readonly drain?: Drain;
  /** Addresses of the FEs that a run has asked to blacklist the BE; absent once the run has removed the entries. */
  readonly blacklisted_on_fes?: readonly string[];
  /** The node last started with `enable_http_auth`. */
  readonly has_http_login?: true;
  /** The addresses for whose sake the node starts without that setting; absent if there are none. */
  readonly readers_without_login?: readonly string[];
}

/** The tablets that a BE held when its drain began, and the seconds since then. */
export interface Drain {
  readonly initial_tablet_count: number;
  readonly elapsed_seconds: number;
}

/** A data folder whose disk has probably changed places with another one. */
export interface MisplacedFolder {
  readonly service: ServiceName;
  readonly path: string;
  /** The folder is empty, and its data is in this one. Absent if it holds the data of another node. */
  readonly found_in?: string;
  /** The BE's folders agree on an id that no other BE has, so the id in state/ may be the outdated one. */
  readonly differs_only_from_state?: true;
}

export interface LostFolder {
  /** Absolute path on the machine. */
  readonly path: string;
  /** /etc/fstab names a disk for the folder, and that disk is not mounted: its data may be intact. */
  readonly unmounted: boolean;
}
