import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { compareReleases, releaseOf } from '#compiler/releases/order.ts';
import { closesWayBack } from '#compiler/releases/path.ts';
import type { OneWay } from '#compiler/releases/release-table.ts';
import type { World } from '../world/world.ts';
import { commitsOf } from './git-history.ts';

/**
 * Finds settings with which BEs have written data that the declared release cannot read. Looks only if the cluster is to go
 * back. A setting counts that is on now, or that cluster.yaml once had: the data stays.
 * @param generated the folder of this deploy, inside a clone
 * @param running returns the values of these settings on the BEs that run, with their names
 * @returns names of the settings
 */
export async function oneWay(
  generated: string,
  { version }: ClusterJson,
  { cluster }: World,
  running: (names: readonly string[]) => Promise<readonly (readonly [name: string, value: string])[]>,
): Promise<readonly string[]> {
  const releases = cluster.known ? cluster.value.backends.flatMap(row => row.version ?? []).map(releaseOf) : [];
  const newest = releases.toSorted(compareReleases).at(-1);
  const closing = newest === undefined ? [] : closesWayBack(newest, version);
  if (closing.length === 0) return [];
  const now = await running(closing.map(({ name }) => name));
  const isOn = (one: OneWay): boolean =>
    now.some(([name, value]) => name === one.name && (value === one.value || (value === '1' && one.value === 'true')));
  const found = await Promise.all(closing.map(async one => isOn(one) || (await wasWritten(generated, one))));
  return closing.filter((_, at) => found[at]).map(({ name }) => name);
}

const wasWritten = async (generated: string, { name, value }: OneWay): Promise<boolean> =>
  (await commitsOf(generated, 'hosts', `-S${name} = ${value}`, 1)).length > 0;
