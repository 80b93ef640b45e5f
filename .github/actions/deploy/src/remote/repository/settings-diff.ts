import { releaseOn } from '#compiler/contract/canary.ts';
import { declaresLoadLimit } from '../../planner/world/disks/load-limit.ts';
import type { DefaultSourcesByNode } from '../../planner/world/settings/default-sources.ts';
import {
  describeContainerDefinitionChanges,
  describeFileChanges,
  isKeyValueFile,
} from '../../planner/world/settings/describe-changes.ts';
import { findJournalSkippingChanges } from '../../planner/world/settings/journal-skipping.ts';
import { findLeaderSettings } from '../../planner/world/settings/leader-settings.ts';
import {
  confPath,
  findLiveSettingChanges,
  findMemoryChanges,
  type MachineFileReader,
} from '../../planner/world/settings/live-changes.ts';
import {
  findNodeContainer,
  findReachedMachine,
  nodeKey,
  type World,
} from '../../planner/world/world.ts';
import type { DesiredState } from './desired-state.ts';

/** Returns lookups for the text of each file: as this deploy wants it, and as the machine has it now. */
export function desiredAndDeployedFileReaders(
  { filesByHost }: DesiredState,
  { hosts }: World,
): { readonly declaredText: MachineFileReader; readonly deployedText: MachineFileReader } {
  const declaredText: MachineFileReader = (address, path) =>
    filesByHost.get(address)?.get(path)?.toString('utf8');
  const deployedText: MachineFileReader = (address, path) => {
    const machine = hosts[address];
    if (machine?.known !== true) return undefined;

    return machine.value.differing_file_texts?.[path] ?? declaredText(address, path);
  };

  return { declaredText, deployedText };
}

/**
 * Compares the conf, env and Compose files on the machines with those of this deploy. Hand edits are left out, so that they
 * turn no live change into a restart.
 * @param answers of running nodes. Without them, a deleted line gets the default of the declared release
 */
export function diffSettingsAgainstMachines(
  desired: DesiredState,
  world: World,
  answers: DefaultSourcesByNode = {},
  secrets: readonly string[] = [],
): Pick<
  World,
  | 'change_texts_by_conf'
  | 'definition_changes_by_node'
  | 'live_changes_by_node'
  | 'memory_changes_by_node'
  | 'journal_skipping_by_fe'
  | 'leader_settings_by_fe'
  | 'declares_load_limit'
> {
  const { cluster, digests: recordedDigests = new Map() } = desired;
  const { hosts } = world;
  const { declaredText, deployedText: textInPlace } = desiredAndDeployedFileReaders(desired, world);
  const deployedText: MachineFileReader = (address, path) => {
    const editedFiles = findReachedMachine(hosts, address)?.edited_files;
    const edited = editedFiles?.find(file => file.path === path && file.current_text !== null);
    return edited?.uploaded_text ?? textInPlace(address, path);
  };
  const runningMemoryLimit = (address: string, { name }: { readonly name: string }): number =>
    findNodeContainer(hosts, nodeKey(address, name))?.memory_limit_bytes ?? 0;

  const declaresLimit = cluster.hosts.some(host =>
    declaresLoadLimit(declaredText(host.address, confPath(host, 'starrocks-fe')) ?? ''),
  );

  return {
    ...(declaresLimit && { declares_load_limit: true }),
    change_texts_by_conf: describeKeyValueFileChanges(
      cluster,
      { declaredText, deployedText },
      answers,
      secrets,
    ),
    journal_skipping_by_fe: findJournalSkippingChanges(
      cluster,
      { declaredText, deployedText: textInPlace },
      { hosts },
    ),
    leader_settings_by_fe: findLeaderSettings(cluster, { declaredText, deployedText }, { hosts }),
    definition_changes_by_node: describeContainerDefinitionChanges(
      cluster.hosts,
      {
        declaredText,
        deployedText,
      },
      secrets,
    ),
    live_changes_by_node: findLiveSettingChanges(
      cluster,
      { declaredText, deployedText, recordedDigests },
      { hosts },
      answers,
    ),
    memory_changes_by_node: findMemoryChanges(
      cluster,
      { declaredText, deployedText, runningMemoryLimitBytes: runningMemoryLimit, recordedDigests },
      { hosts },
    ),
  };
}

/** Returns a description of each conf or env file that changes, by `address/path`. */
function describeKeyValueFileChanges(
  cluster: DesiredState['cluster'],
  { declaredText, deployedText }: ReturnType<typeof desiredAndDeployedFileReaders>,
  answers: DefaultSourcesByNode,
  secrets: readonly string[],
): Record<string, string> {
  const changes: Record<string, string> = {};

  for (const { address, files } of cluster.hosts) {
    for (const { path, service } of files) {
      if (service === null || !isKeyValueFile(path)) continue;

      const before = deployedText(address, path);
      const after = declaredText(address, path);
      if (before === undefined || after === undefined) continue;

      const release = releaseOn(cluster, address, service === 'starrocks-fe' ? 'fe' : 'be');
      const answer = answers[nodeKey(address, service)];
      const change = describeFileChanges(path, answer ?? release, before, after, secrets);
      if (change !== '') changes[`${address}/${path}`] = change;
    }
  }

  return changes;
}
