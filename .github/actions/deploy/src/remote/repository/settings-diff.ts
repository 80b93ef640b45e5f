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
): { readonly declaredText: MachineFileReader; readonly deployedText: MachineFileReader } {
  const declaredText: MachineFileReader = (address, path) => files.get(address)?.get(path)?.toString('utf8');
  const deployedText: MachineFileReader = (address, path) => {
    const machine = hosts[address];
    return machine?.known === true
      ? (machine.value.differing_file_texts?.[path] ?? declaredText(address, path))
      : undefined;
  };
  return { declaredText, deployedText };
}

/** Compares the conf, env and Compose files on the machines with those of this deploy. */
export function diffSettingsAgainstMachines(
  desired: DesiredState,
  world: World,
): Pick<World, 'changed_settings' | 'changed_definitions' | 'live_setting_changes' | 'memory_changes'> {
  const { cluster, digests: recordedDigests = new Map() } = desired;
  const { hosts } = world;
  const { declaredText, deployedText } = desiredAndDeployedFileReaders(desired, world);
  const changed = cluster.hosts.flatMap(({ address, files: declared }) =>
    declared.flatMap(({ path, service }) => {
      const [before, after] =
        service === null || !isKeyValueFile(path) ? [] : [deployedText(address, path), declaredText(address, path)];
      const change =
        before === undefined || after === undefined ? '' : describeFileChanges(path, cluster.version, before, after);
      return change === '' ? [] : [[`${address}/${path}`, change] as const];
    }),
  );
  const runningMemoryLimit = (address: string, { name }: { readonly name: string }): number =>
    findNodeContainer(hosts, nodeKey(address, name))?.memory ?? 0;
  return {
    changed_settings: Object.fromEntries(changed),
    changed_definitions: describeContainerDefinitionChanges(cluster.hosts, { declaredText, deployedText }),
    live_setting_changes: findLiveSettingChanges(cluster, { declaredText, deployedText, recordedDigests }, { hosts }),
    memory_changes: findMemoryChanges(
      cluster,
      { declaredText, deployedText, runningMemoryLimit, recordedDigests },
      { hosts },
    ),
  };
}
