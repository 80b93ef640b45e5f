/** The limit at which the leader refuses loads, so that tablets leave room for the metadata on their disk. */
import { HARD_LIMIT } from '#compiler/health/backend-checks.ts';

const GIB = 2 ** 30;

/**
 * The leader refuses loads into a disk that is more than `percent` full, and has less than `reserve_bytes` free
 * (DiskInfo.exceedLimit). One limit holds for the disks of all BEs.
 */
export interface LoadLimit {
  readonly percent: number;
  readonly reserve_bytes: number;
}

export const STARROCKS_LOAD_LIMIT: LoadLimit = {
  percent: HARD_LIMIT.storage_usage_hard_limit_percent,
  reserve_bytes: HARD_LIMIT.storage_usage_hard_limit_reserve_bytes,
};

/** An FE stops below 5 GiB of free space. The rest is for the loads that run until a BE next reports its disks. */
const ROOM_BYTES = 8 * GIB;

/** Keeps the room for the metadata on every disk, and no more. */
export const SMALL_DISK_LIMIT: LoadLimit = { percent: 25, reserve_bytes: ROOM_BYTES };

/** Returns the free bytes below which the leader refuses loads into a disk of this size. */
export const roomKeptBy = ({ percent, reserve_bytes }: LoadLimit, diskBytes: number): number =>
  Math.min(reserve_bytes, (diskBytes * (100 - percent)) / 100);

const isSmall = (diskBytes: number): boolean =>
  roomKeptBy(STARROCKS_LOAD_LIMIT, diskBytes) < ROOM_BYTES;

/** Returns the limit that fe-entrypoint.sh chooses until a deploy has saved one. It sees only the disk of the metadata. */
export const loadLimitOfStartScript = (metaDiskBytes: number): LoadLimit =>
  isSmall(metaDiskBytes) ? SMALL_DISK_LIMIT : STARROCKS_LOAD_LIMIT;

/**
 * Returns a limit that keeps room for the metadata on each shared disk, and on no disk less than StarRocks would. So
 * the smallest shared disk decides the percentage, and the largest disk the reserve.
 * @param sharedDisks the sizes in bytes of the disks with both metadata and tablets
 * @param tabletDisks the sizes of all disks with tablets
 */
export function loadLimitForDisks(
  sharedDisks: readonly number[],
  tabletDisks: readonly number[],
): LoadLimit {
  if (!sharedDisks.some(isSmall)) return STARROCKS_LOAD_LIMIT;
  if (tabletDisks.every(isSmall)) return SMALL_DISK_LIMIT;

  const percent = Math.floor(100 - (100 * ROOM_BYTES) / Math.min(...sharedDisks));
  const reserveBytes = roomKeptBy(STARROCKS_LOAD_LIMIT, Math.max(...tabletDisks));
  return {
    percent: Math.max(SMALL_DISK_LIMIT.percent, percent),
    reserve_bytes: Math.ceil(reserveBytes / GIB) * GIB,
  };
}

/** Whether this limit refuses loads into a disk that has room by StarRocks' own limit, and for the metadata too. */
export const refusesDiskWithRoom = (
  limit: LoadLimit,
  { free_bytes, total_bytes }: { readonly free_bytes: number; readonly total_bytes: number },
): boolean =>
  free_bytes < roomKeptBy(limit, total_bytes) &&
  free_bytes >= Math.max(ROOM_BYTES, roomKeptBy(STARROCKS_LOAD_LIMIT, total_bytes));

/** Whether the text of an fe.conf has a limit of its own, perhaps under its older name. It then holds. */
export const declaresLoadLimit = (conf: string): boolean =>
  /^storage_(usage_hard_limit|flood_stage)_/m.test(conf);
