/** Prints `SOURCE FREE_KIB MOUNT` for each file system, with a semicolon behind it. */
export const LIST_DISKS_COMMAND = `df -Pk 2>/dev/null | awk 'NR > 1 { printf "%s %s %s;", $1, $4, $6 }'`;

/** File systems without a disk, and places that are not for data. */
const NO_DISK = /^(tmpfs|devtmpfs|udev|shm|none|efivarfs|squashfs|\/dev\/loop\d+)$/;
const NOT_FOR_DATA = /^\/(boot|dev|proc|run|sys|snap|tmp|var\/lib\/docker)(\/|$)/;

/** Returns the free bytes of the disks that could hold data, by the place where each is mounted. */
export function parseDataDisks(printed: string): ReadonlyMap<string, number> {
  const disks = [...printed.matchAll(/(\S+) (\d+) (\/[^;]*);/g)].filter(
    ([, source = '', , mount = '']) => !NO_DISK.test(source) && !NOT_FOR_DATA.test(mount),
  );
  return new Map(disks.map(([, , free, mount = '']) => [mount, Number(free) * 1024]));
}
