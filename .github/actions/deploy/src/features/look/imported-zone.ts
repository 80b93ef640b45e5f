import { isRefusedZone, zoneNameOfJavaZone } from '#compiler/rules/time-zones.ts';
import type { RunningNode } from '../../remote/machine/observation/inventory-types.ts';
import type { HostImportContext } from './import-context.ts';

const UTC = /^(Etc\/)?(UTC|UCT|GMT([+-]?0+(:00)?)?|Universal|Zulu|Greenwich)$/;

/**
 * Returns the `TZ` with which a container of ours has the time zone that a node has now. A node without a container takes
 * its zone from the machine, and StarRocks' images have UTC.
 * @param node undefined if nobody saw the node on its machine
 * @returns undefined if the container needs no other `TZ` than the node's own container has, if any
 */
export function importedTimeZone(
  kind: 'fe' | 'be',
  node: RunningNode | undefined,
  { machine, cluster, addNote }: HostImportContext,
): string | undefined {
  if (node !== undefined && bringsItsZoneAlong(node)) return undefined;

  const zonesOfFes = cluster.fe_time_zones ?? {};
  const reported = zonesOfFes[machine.address];
  const seen = node === undefined ? undefined : zoneOfProcess(node);
  const known = kind === 'fe' ? (reported ?? seen) : (seen ?? reported);
  const zone = known ?? Object.values(zonesOfFes)[0];

  if (zone === undefined) {
    addNote(
      'the time zone of some nodes is not known, so they will run in UTC: write another one as `TZ`',
    );
    return undefined;
  }

  if (known === undefined && !UTC.test(zone))
    addNote(`nodes whose time zone is not known get ${zone}, which is that of an FE`);
  if (UTC.test(zone)) return undefined;
  return kind === 'be' && zone === seen && !zone.startsWith('Etc/')
    ? zone
    : zoneNameOfJavaZone(zone);
}

/** Whether the zone comes from something that the import keeps: a variable, a mount, a JVM option or a custom image. */
function bringsItsZoneAlong({ kind, container, confText }: RunningNode): boolean {
  if (container === null) return false;

  const { env, image, mount_sources_by_target: mounts } = container;
  if (env['TZ'] !== undefined) return !isRefusedZone(env['TZ']);

  // The import keeps neither the image nor the mounts of a compute node.
  if (kind === 'cn') return false;

  const isCustomImage = isPinnedImage(image) && !/^starrocks\/(fe|be|cn)-ubuntu:/.test(image);
  const mountsZone = '/etc/localtime' in mounts || '/etc/timezone' in mounts;
  return (
    isCustomImage ||
    mountsZone ||
    (kind === 'fe' && /^[^#\n]*-Duser\.timezone=/m.test(confText ?? ''))
  );
}

/** Whether the name of an image has an exact release or a digest. The import leaves out any other. */
export const isPinnedImage = (image: string): boolean => /:\d+\.\d+\.\d+|@sha256:/.test(image);

/** A `TZ` that names a file, such as `:/etc/localtime`, would name another file in a container. */
function zoneOfProcess({ container, env, timeZone }: RunningNode): string | undefined {
  const variable = env['TZ']?.replace(/^:?(.*\/zoneinfo\/)?/, '');
  if (variable !== undefined && !variable.startsWith('/')) return variable || 'UTC';

  // The link in such a container still names the zone of the image.
  if (container !== null && '/etc/localtime' in container.mount_sources_by_target) return undefined;

  // A machine may have a copy of the zone's file, which has no name.
  return timeZone ?? (container === null ? undefined : 'UTC');
}
