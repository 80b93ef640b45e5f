/*
 * A node reads its conf file and its env file when it starts. So a hand edit stays in force after the file is put back,
 * until the node gets the declared value by SQL, or restarts. The edited file is the only record of that, and so it
 * stays until then.
 */

import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { envKeysForJoiningCluster, withoutEnvKeys } from '#compiler/emit/env-files.ts';
import { settingDefault } from '#compiler/releases/live-settings.ts';
import { hideIfSecret } from '#compiler/rules/secret-detection.ts';
import { type ClusterNode, isContainerUpToDate, observedReleases, readOnlyView, staleFiles } from './cluster-view.ts';
import type { ConfTexts, RunningSetting } from './conf-sources.ts';
import { confValueEqualsReportedValue, parseCompiledConf, parseHandWrittenConf } from './conf-values.ts';
import { describeValueChanges, isKeyValueFile } from './describe-changes.ts';
import { valueForLiveSettingChange } from './live-changes.ts';
import { isContainerRunning } from './node-state.ts';
import type { SettingDrift, World } from './world.ts';

/** Returns the node's conf and env files with lines that no change of cluster.yaml explains. */
export const filesWithOtherLines = (node: ClusterNode, world: World, texts: ConfTexts): string[] =>
  staleFilesOf(node).filter(path => isKeyValueFile(path) && otherLines(node, path, world, texts).length > 0);

/** An adopted container reads none of our files. */
export function staleFilesOf({ host, service, machine, container }: ClusterNode): string[] {
  if (machine === null || container === null || container.is_adopted === true) return [];
  const stale = staleFiles(host, machine);
  return host.files.flatMap(file => (file.service === service.name && stale.includes(file.path) ? file.path : []));
}

interface DifferingLine {
  readonly name: string;
  /** Undefined without a line. */
  readonly declared: string | undefined;
  readonly edited: string | undefined;
}

/** Returns [] for a node that restarts anyway, because it then drops every edit. */
function otherLines(node: ClusterNode, path: string, world: World, texts: ConfTexts): DifferingLine[] {
  const change = world.live_changes_by_node?.[node.key];
  if (!isContainerUpToDate(node) && change === undefined) return [];
  const [declared, edited] = declaredAndEditedLines(node, path, texts);
  // A variable has the name of its setting in capitals.
  return [...new Set([...declared.keys(), ...edited.keys()])]
    .filter(name => change?.settings[name.toLowerCase()] === undefined)
    .map(name => ({ name, declared: declared.get(name), edited: edited.get(name) }))
    .filter(line => line.declared !== line.edited);
}

/** Leaves out the variables that a node reads only to join the cluster. */
function declaredAndEditedLines({ host, service }: ClusterNode, path: string, texts: ConfTexts) {
  const linesOf = (text = ''): Map<string, string> =>
    path.endsWith('.env')
      ? parseCompiledConf(withoutEnvKeys(text, envKeysForJoiningCluster(path)), {})
      : parseHandWrittenConf(service.kind, text, {});
  return [linesOf(texts.declaredText(host.address, path)), linesOf(texts.deployedText(host.address, path))] as const;
}

/** Returns one sentence for each edited file, with its lines and the place of its copy. */
export function describeHandEdits(desired: ClusterJson, world: World, texts: ConfTexts): string[] {
  const { frontends, backends } = readOnlyView(desired, world);
  return [...frontends, ...backends].flatMap(node =>
    (world.edited_files_by_node?.[node.key] ?? []).map(({ path }) => {
      const { address, deploy_dir } = node.host;
      const lines = describeValueChanges(...declaredAndEditedLines(node, path, texts));
      return `${path} on ${address} was edited by hand, and differs from cluster.yaml: ${lines}. A deploy undoes that, and keeps a copy in ${deploy_dir}/replaced/.`;
    }),
  );
}

/** The names of the edited settings, which a BE shows only if it is asked for them. */
export const editedSettingNames = (node: ClusterNode, world: World, texts: ConfTexts): string[] =>
  (world.edited_files_by_node?.[node.key] ?? []).flatMap(({ path }) =>
    path.endsWith('.conf') ? otherLines(node, path, world, texts).flatMap(({ name }) => name.match(/^\w+$/) ?? []) : [],
  );

/**
 * Returns the edited lines that are in force in the running node. If the node does not show a value, such as its JVM
 * options, the line is in force if the node has started since the edit.
 * @param shown the settings that the node reports; [] if it has not
 */
export function handEditsInForce(
  { desired, world, texts }: { readonly desired: ClusterJson; readonly world: World; readonly texts: ConfTexts },
  node: ClusterNode,
  shown: readonly RunningSetting[],
): SettingDrift[] {
  if (!isContainerRunning(node)) return [];
  const { kind } = node.service;
  const release = observedReleases(node).reported ?? desired.version;
  return (world.edited_files_by_node?.[node.key] ?? []).flatMap(({ path, predates_start }) =>
    otherLines(node, path, world, texts).flatMap(({ name, declared, edited }): SettingDrift[] => {
      const isConf = path.endsWith('.conf');
      const setting = isConf ? shown.find(one => one.name === name || one.aliases.includes(name)) : undefined;
      const byDefault = setting?.defaultValue ?? settingDefault(kind, name, release) ?? undefined;
      const isSo = setting && runsWith(setting, edited ?? byDefault);
      const isAsDeclared = setting && runsWith(setting, declared ?? byDefault);
      if (isAsDeclared === true || !(isSo === true || predates_start)) return [];
      const live = setting === undefined ? null : valueForLiveSettingChange(kind, name, declared, release);
      return [
        {
          name,
          running_value: hideIfSecret(name, edited ?? 'default'),
          expected_value: hideIfSecret(name, declared ?? 'default'),
          is_in_conf_file: true,
          is_hand_edit: true,
          ...(live !== null && { value_to_send: live }),
        },
      ];
    }),
  );
}

const runsWith = ({ value }: RunningSetting, written: string | undefined): boolean =>
  written !== undefined && confValueEqualsReportedValue(value, written);
