import { basename } from 'node:path';
import type { BeService, CompiledHost, ServiceName } from '#compiler/contract/cluster-json.ts';
import type { FolderDisk } from '#compiler/health/health-check.ts';
import type {
  BeData,
  DataFolderCopy,
  FeData,
  LostFolder,
  PossiblyOlderFolder,
} from '../../../planner/world/disks/node-data.ts';
import { RECOVERY_PHASES } from '../../../planner/world/disks/node-data.ts';
import { withObservedRecords } from '../../../planner/world/machines/node-records.ts';
import type {
  Container,
  Disk,
  ObservedMachine,
} from '../../../planner/world/machines/observed-machine.ts';
import { parseMetadataCopies } from '../releases/metadata-copies.ts';
import { splitIntoLineGroups } from '../session/command-output.ts';

/** @param clock the machine's time, in seconds */
export function parseFeData(text: string, clock: number): FeData {
  const value = (key: string): string | null => valueAfter(key, text);
  const meta = value('meta');
  const recovery = RECOVERY_PHASES.find(phase => phase === value('recovery'));
  const [, bytes, written] = /^last-image (\d+) (\d+)$/m.exec(text) ?? [];
  const image_journal_id = value('image') === null ? null : Number(value('image'));
  const cluster_id = /^version clusterId=([0-9-]*)/m.exec(text)?.[1] ?? null;

  const data: FeData = {
    metadata: meta === 'whole' || meta === 'partial' ? meta : 'empty',
    image_journal_id,
    ...(bytes !== undefined && {
      image_file: { bytes: Number(bytes), age_seconds: clock - Number(written) },
    }),
    cluster_id,
    ...parseMetadataCopies(text, { cluster_id, image_journal_id }),
    ...(/^version runMode=shared_data$/m.test(text) && {
      shared_data: true,
      storage_image_journal_id:
        value('storage-image') === null ? null : Number(value('storage-image')),
    }),
    ...roleOf(text),
    ...(recovery !== undefined && { recovery }),
    ...possiblyOlderFoldersOf(text, () => value('joining') === null),
    state: parseFeState(text, clock),
  };
  return withObservedRecords('fe-metadata', data, { facts: text, nowSeconds: clock });
}

/** Returns the rest of the first line that begins with `key`; null if there is no such line. */
const valueAfter = (key: string, text: string): string | null =>
  new RegExp(`^${key} ?(.*)$`, 'm').exec(text)?.[1] ?? null;

function parseFeState(text: string, clock: number): FeData['state'] {
  const value = (key: string): string | null => valueAfter(key, text);
  const peers = [...text.matchAll(/^peer ([\w.:-]+)$/gm)].flatMap(match => match[1] ?? []);
  const loadRecord = value('loads');
  const changedSettings = value('changed-settings');

  const withoutRecords: FeData['state'] = {
    joined_cluster_id: value('member'),
    joining: value('joining') !== null,
    founding: value('founding') !== null,
    metadata_refused: value('refused') !== null,
    peers: [...new Set(peers)].sort(),
    ...(loadRecord !== null && { load_record: loadRecord }),
    settings_before_upgrade: null,
    ...(/^has-written$/m.test(text) && { has_written_under_guard: true }),
    ...(changedSettings !== null && { changed_settings: changedSettings.match(/\w+/g) ?? [] }),
  };
  return withObservedRecords('fe-state', withoutRecords, { facts: text, nowSeconds: clock });
}

/**
 * Finds the data folders that may be older copies.
 * @param text for each folder with data, `age <folder>` and a line `<its stamp>,<that of state/>[,<its last write>]`
 * @param wasUsed whether the node has run with the nth of these folders. A new one has no stamp yet.
 */
function possiblyOlderFoldersOf(
  text: string,
  wasUsed: (nth: number) => boolean,
): Pick<FeData, 'possibly_older_folders'> {
  const ages = [...text.matchAll(/^age (\/.*)\n(.*)$/gm)];

  const folders = ages.flatMap(([, path = '', line = ''], nth): PossiblyOlderFolder[] => {
    const seconds = line.split(',').map(word => (/^\d+$/.test(word) ? Number(word) : 0));
    const [ownStamp = 0, stateStamp = 0, lastWrite = 0] = seconds;

    if (lastWrite > 0) return [{ path, evidence: 'write', epoch_seconds: lastWrite }];
    return ownStamp < stateStamp && wasUsed(nth)
      ? [{ path, evidence: 'stamp', epoch_seconds: stateStamp }]
      : [];
  });

  return folders.length === 0 ? {} : { possibly_older_folders: folders };
}

function roleOf(text: string): Pick<FeData, 'node_name' | 'role'> {
  // Java writes `\:` for each colon of an IPv6 address.
  const value = (key: string): string | undefined =>
    new RegExp(`^role ${key}=([\\w.:\\\\-]+)`, 'm').exec(text)?.[1]?.replaceAll('\\', '');
  const name = value('name');
  const role = value('role');

  return {
    ...(name !== undefined && { node_name: name }),
    ...((role === 'FOLLOWER' || role === 'OBSERVER') && { role }),
  };
}

/** A BE writes the cluster id into its storage folders at its first heartbeat, which comes well within this time. */
const FIRST_HEARTBEAT_MS = 60_000;

/**
 * Returns the machine's folders with which an adopted BE has been running. It has no start script that records them.
 * @param nowMs by the machine's clock
 */
function foldersOfAdoptedBackend(container: Container | undefined, nowMs: number): string[] {
  if (container?.is_adopted !== true || container.state !== 'running') return [];

  const hasJoined = nowMs - Date.parse(container.started_at) > FIRST_HEARTBEAT_MS;
  return hasJoined ? Object.values(container.mount_sources_by_target) : [];
}

export function parseBeData(
  text: string,
  host: CompiledHost,
  { containers, nowMs }: { readonly containers: readonly Container[]; readonly nowMs: number },
): [ServiceName, BeData] {
  const name = (/^name (.+)$/m.exec(text)?.[1] ?? 'starrocks-be') as ServiceName;
  const ids = [...text.matchAll(/^folder (.+)$/gm)].flatMap(match => match[1] ?? []);
  const clusterIds = ids.filter(id => id !== '-');
  const storageWithData = clusterIds.length === ids.length ? 'whole' : 'partial';
  const storage = clusterIds.length === 0 ? 'empty' : storageWithData;

  const declared = host.be.find(be => be.name === name);
  const folders = storageFolders(text, ids, declared);
  const container = containers.find(({ service }) => service === name);
  const inUse = foldersOfAdoptedBackend(container, nowMs);
  const lost = folders.flatMap(({ path, unmounted, hadData, hasData }) =>
    (hadData || inUse.includes(path)) && !hasData ? { path, unmounted } : [],
  );

  const owner_id = /^owner (.*)$/m.exec(text)?.[1];

  const data: BeData = {
    storage,
    cluster_id: clusterIds[0] ?? null,
    joined_cluster_id: /^member ?(.*)$/m.exec(text)?.[1] ?? null,
    ...(lost.length === 0 ? {} : { lost_folders: lost }),
    ...possiblyOlderFoldersOf(
      text,
      nth => folders.filter(({ hasData }) => hasData)[nth]?.hadData === true,
    ),
    ...(owner_id !== undefined && (owner_id === '' ? { is_unclaimed: true } : { owner_id })),
    ...(/^has-login$/m.test(text) && { has_http_login: true }),
  };
  return [name, withObservedRecords('be-state', data, { facts: text, nowSeconds: nowMs / 1000 })];
}

interface StorageFolder extends LostFolder {
  /** The machine has recorded that the BE ran with data in this folder. */
  readonly hadData: boolean;
  readonly hasData: boolean;
}

/**
 * Returns the storage folders of a BE.
 * @param ids the cluster id in each storage folder, in the service's order; `-` for a folder without one
 */
function storageFolders(
  text: string,
  ids: readonly string[],
  be: BeService | undefined,
): StorageFolder[] {
  const lines = (word: string) =>
    [...text.matchAll(new RegExp(`^${word} (/.+)$`, 'gm'))].map(([, path = '']) => path);
  const carried = new Set(lines('carried').map(path => basename(path)));
  const unmounted = lines('unmounted');

  return (be?.folders.filter(folder => folder.use === 'storage') ?? []).map(
    ({ host: path, container }, index) => ({
      path,
      unmounted: unmounted.includes(path),
      hadData: carried.has(basename(container)),
      hasData: ids[index] !== '-',
    }),
  );
}

/**
 * A copy of a data folder counts as nearly complete for this many seconds after it last caught up with the original.
 */
const NEAR_SECONDS = 3600;

/**
 * Parses the progress of the data folders that are being copied to a new place.
 * @param text for each folder, a line `copy <folder>` followed by that folder's progress file (move-data.sh)
 * @param clock the machine's time, in seconds
 */
export function parseDataMoveProgress(
  text: string,
  clock: number,
): Pick<ObservedMachine, 'data_copies'> {
  const copies = text.split(/^copy /m).flatMap((part): DataFolderCopy[] => {
    const path = part.split('\n', 1)[0] ?? '';
    const word = (name: string): string | undefined =>
      new RegExp(`^${name} (.+)$`, 'm').exec(part)?.[1];
    const from = word('from');
    const aside = word('aside');
    const tablets = word('tablets');
    if (from === undefined || aside === undefined) return [];

    const isNear = clock - Number(word('near') ?? 0) < NEAR_SECONDS;
    const unfinishedState = isNear ? 'near' : 'begun';
    const state = word('whole') === undefined ? unfinishedState : 'whole';
    return [
      {
        path,
        old_folder: from,
        old_folder_renamed_to: aside,
        state,
        ...(tablets !== undefined && { tablet_count: Number(tablets) }),
      },
    ];
  });

  return copies.length === 0 ? {} : { data_copies: copies };
}

/**
 * Parses the free space and write access of the disks that hold a machine's folders.
 * @param table output of `df -Pk`: a header, then a line for each folder
 */
export function parseDisks(folders: string, table: string): Disk[] {
  const rows = table.split('\n').slice(1);
  return splitIntoLineGroups(folders, 2).map(([path = '', access], index) => ({
    path,
    ...parseDfRow(rows[index] ?? ''),
    access: accessOf(access),
  }));
}

/** @param table one row of `df -Pk` for each line of `folders`, without a heading */
export function parseFormerDisks(folders: string, table: string): FolderDisk[] {
  const rows = table.split('\n');
  return splitIntoLineGroups(folders, 1).map(([path = ''], index) => ({
    path,
    ...parseDfRow(rows[index] ?? ''),
  }));
}

function parseDfRow(row: string): Pick<Disk, 'free_bytes' | 'total_bytes' | 'mount_point'> {
  // Match from the right: the name of a network share may contain blanks.
  const [, total = '0', free = '0', mount] =
    /\s(\d+)\s+\d+\s+(\d+)\s+\d+%\s+(\/.*)/.exec(row) ?? [];
  return {
    free_bytes: Number(free) * 1024,
    total_bytes: Number(total) * 1024,
    ...(mount !== undefined && { mount_point: mount }),
  };
}

const accessOf = (word: string | undefined): Disk['access'] =>
  word === 'writable' || word === 'read-only' ? word : 'forbidden';
