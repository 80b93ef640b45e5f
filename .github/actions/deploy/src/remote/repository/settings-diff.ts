import {
  describeContainerDefinitionChanges,
  describeFileChanges,
  isKeyValueFile,
} from '../../planner/world/describe-changes.ts';
import { findLiveSettingChanges, findMemoryChanges, type MachineFileReader } from '../../planner/world/live-changes.ts';
import { findNodeContainer, nodeKey, type World } from '../../planner/world/world.ts';
import type { DesiredState } from './desired-state.ts';

/** Returns lookups for the text of each file: as this deploy wants it, and as the machine has it now. */
export function desiredAndDeployedFileReaders(
  { files }: DesiredState,
  { hosts }: World,
): { readonly wanted: MachineFileReader; readonly now: MachineFileReader } {
  const wanted: MachineFileReader = (address, path) => files.get(address)?.get(path)?.toString('utf8');
  const now: MachineFileReader = (address, path) => {
    const machine = hosts[address];
    return machine?.known === true ? (machine.value.texts?.[path] ?? wanted(address, path)) : undefined;
  };
  return { wanted, now };
}

/** Compares the conf, env and Compose files on the machines with those of this deploy. */
export function diffSettingsAgainstMachines(
  desired: DesiredState,
  world: World,
): Pick<World, 'changed_settings' | 'changed_definitions' | 'live_changes' | 'memory_changes'> {
  const { cluster, digests: known = new Map() } = desired;
  const { hosts } = world;
  const { wanted, now } = desiredAndDeployedFileReaders(desired, world);
  const changed = cluster.hosts.flatMap(({ address, files: declared }) =>
    declared.flatMap(({ path, service }) => {
      const [before, after] =
        service === null || !isKeyValueFile(path) ? [] : [now(address, path), wanted(address, path)];
      const change =
        before === undefined || after === undefined ? '' : describeFileChanges(path, cluster.version, before, after);
      return change === '' ? [] : [[`${address}/${path}`, change] as const];
    }),
  );
  const limitNow = (address: string, { name }: { readonly name: string }): number =>
    findNodeContainer(hosts, nodeKey(address, name))?.memory ?? 0;
  return {
    changed_settings: Object.fromEntries(changed),
    changed_definitions: describeContainerDefinitionChanges(cluster.hosts, { now, wanted }),
    live_changes: findLiveSettingChanges(cluster, { wanted, now, known }, { hosts }),
    memory_changes: findMemoryChanges(cluster, { wanted, now, limitNow, known }, { hosts }),
  };
}
