import { type KnownOrUnknown, knownValue } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { jsonField, parseJson } from '#compiler/contract/read-cluster-json.ts';
import {
  compareReleases,
  type IrreversibleSetting,
  releaseWithoutBuild,
} from '#compiler/releases/release-table.ts';
import { settingsBlockingDowngrade } from '#compiler/releases/upgrade-path.ts';
import type { BackendRow } from '../../planner/world/nodes/status-rows.ts';
import type { World } from '../../planner/world/world.ts';
import { commitsChangingPath, readClusterJsonAtCommit } from './git-history.ts';

/**
 * Finds the location labels that BEs still have although they were removed from cluster.yaml. Ignores labels that were
 * set by hand with SQL.
 * @param generated the compiled folder, inside a clone
 * @returns labels by address
 */
export async function findRemovedLocationLabels(
  generated: string,
  desired: ClusterJson,
  { cluster }: World,
): Promise<Readonly<Record<string, string>>> {
  const rows = cluster.known ? cluster.value.backends : [];
  const hostsWithoutLabel = new Set(
    desired.hosts.flatMap(host => (host.location === null ? [host.address] : [])),
  );
  const labels = new Map(
    rows.flatMap(row =>
      row.location && hostsWithoutLabel.has(row.host) ? [[row.host, row.location]] : [],
    ),
  );

  const removedLabels = await Promise.all(
    [...labels].map(async ([address, label]) =>
      (await wasLabelDeclared(generated, address, label)) ? [[address, label]] : [],
    ),
  );
  return Object.fromEntries(removedLabels.flat());
}

/** Whether cluster.yaml once gave this label to this machine. */
async function wasLabelDeclared(
  generated: string,
  address: string,
  label: string,
): Promise<boolean> {
  for (const commit of await commitsChangingPath(
    generated,
    'cluster.json',
    `-S${JSON.stringify(label)}`,
  )) {
    for (const revision of [`${commit}^`, commit]) {
      const json = await readClusterJsonAtCommit(generated, revision);
      if (json !== null && locationIn(json, address) === label) return true;
    }
  }

  return false;
}

/** Returns a host's location label from a cluster.json. That field has the same form in every release. */
function locationIn(clusterJson: string, address: string): unknown {
  const json = parseJson(clusterJson);
  const hosts = typeof json === 'object' && json !== null && 'hosts' in json ? json.hosts : [];
  return Array.isArray(hosts) ? hosts.find(host => host?.address === address)?.location : undefined;
}

/**
 * The `git log` option that finds commits that changed a global variable in cluster.json. It matches by indentation:
 * few other lines have a string value at this depth.
 */
const VARIABLE_LINE_FILTER = '-G^    "[a-z0-9_]+": "';

/**
 * Finds the global variables that were removed from cluster.yaml, with the values that they had there.
 * @param generated the compiled folder, inside a clone
 */
export async function findRemovedGlobalVariables(
  generated: string,
  desired: ClusterJson,
): Promise<Pick<World, 'old_values_by_variable'>> {
  const commits = await commitsChangingPath(generated, 'cluster.json', VARIABLE_LINE_FILTER);
  const texts = await Promise.all(
    commits.map(commit => readClusterJsonAtCommit(generated, commit)),
  );

  const oldValues = new Map<string, string[]>();
  for (const text of texts) {
    for (const [name, value] of Object.entries(
      jsonField(parseJson(text ?? ''), 'variables') ?? {},
    )) {
      const isRemoved = desired.variables?.[name] === undefined;
      if (isRemoved) oldValues.set(name, [...(oldValues.get(name) ?? []), String(value)]);
    }
  }

  return oldValues.size === 0 ? {} : { old_values_by_variable: Object.fromEntries(oldValues) };
}

/** @param generated the compiled folder, inside a clone */
export const hasEverDeclaredAccounts = async (generated: string): Promise<boolean> =>
  (await commitsChangingPath(generated, 'cluster.json', '-G^  "accounts": ', 1)).length > 0;

/**
 * Before a downgrade, finds the settings with which BEs have written data that the declared release cannot read. A
 * setting counts if it is on now or was ever in cluster.yaml, because the data stays.
 * @param generated the compiled folder, inside a clone
 * @param readRunningValues returns the names and values of these settings on the running BEs
 * @returns the names of the settings; empty unless this is a downgrade; unknown if git has none and the BEs do not tell
 */
export async function findDowngradeBlockers(
  generated: string,
  { version }: ClusterJson,
  { cluster }: World,
  readRunningValues: (
    names: readonly string[],
  ) => Promise<KnownOrUnknown<readonly (readonly [name: string, value: string])[]>>,
): Promise<KnownOrUnknown<readonly string[]>> {
  const releases = cluster.known
    ? cluster.value.backends.flatMap(row => row.version ?? []).map(releaseWithoutBuild)
    : [];
  const newest = releases.toSorted(compareReleases).at(-1);
  const settings = newest === undefined ? [] : settingsBlockingDowngrade(newest, version);
  if (settings.length === 0) return knownValue([]);

  // BEs that crash with the newer release cannot tell, and must be able to roll back.
  const runsNewest = (backend: BackendRow): boolean =>
    backend.alive && backend.version !== null && releaseWithoutBuild(backend.version) === newest;
  const canTell = cluster.known && cluster.value.backends.some(runsNewest);
  const running = canTell
    ? await readRunningValues(settings.map(({ name }) => name))
    : knownValue([]);

  const isOn = (setting: IrreversibleSetting): boolean =>
    running.known &&
    running.value.some(([name, value]) => name === setting.name && switchesOn(value, setting));
  const isBlocking = await Promise.all(
    settings.map(async setting => isOn(setting) || (await wasSettingDeclared(generated, setting))),
  );

  const names = settings.filter((_, index) => isBlocking[index]).map(({ name }) => name);
  return running.known || names.length > 0 ? knownValue(names) : running;
}

const switchesOn = (value: string, setting: IrreversibleSetting): boolean =>
  value === setting.value || (value === '1' && setting.value === 'true');

const wasSettingDeclared = async (
  generated: string,
  { name, value }: IrreversibleSetting,
): Promise<boolean> =>
  (await commitsChangingPath(generated, 'hosts', `-S${name} = ${value}`, 1)).length > 0;
