import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { compareReleases, releaseWithoutBuild } from '#compiler/releases/order.ts';
import { settingsBlockingDowngrade } from '#compiler/releases/path.ts';
import type { IrreversibleSetting } from '#compiler/releases/release-table.ts';
import type { World } from '../world/world.ts';
import { commitsChanging } from './git-history.ts';

/**
 * Before a downgrade, finds the settings with which BEs have written data that the declared release cannot read. A
 * setting counts if it is on now or was ever in cluster.yaml, because the data stays.
 * @param generated the compiled folder, inside a clone
 * @param running returns the names and values of these settings on the running BEs
 * @returns the names of the settings; empty unless this is a downgrade
 */
export async function findDowngradeBlockers(
  generated: string,
  { version }: ClusterJson,
  { cluster }: World,
  running: (names: readonly string[]) => Promise<readonly (readonly [name: string, value: string])[]>,
): Promise<readonly string[]> {
  const releases = cluster.known
    ? cluster.value.backends.flatMap(row => row.version ?? []).map(releaseWithoutBuild)
    : [];
  const newest = releases.toSorted(compareReleases).at(-1);
  const closing = newest === undefined ? [] : settingsBlockingDowngrade(newest, version);
  if (closing.length === 0) return [];
  const now = await running(closing.map(({ name }) => name));
  const isOn = (one: IrreversibleSetting): boolean =>
    now.some(([name, value]) => name === one.name && (value === one.value || (value === '1' && one.value === 'true')));
  const found = await Promise.all(closing.map(async one => isOn(one) || (await wasWritten(generated, one))));
  return closing.filter((_, at) => found[at]).map(({ name }) => name);
}

const wasWritten = async (generated: string, { name, value }: IrreversibleSetting): Promise<boolean> =>
  (await commitsChanging(generated, 'hosts', `-S${name} = ${value}`, 1)).length > 0;
