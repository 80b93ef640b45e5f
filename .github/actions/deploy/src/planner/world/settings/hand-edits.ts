/*
 * A node reads its conf file and its env file when it starts. So a hand edit stays in force after the file is put back,
 * until the node gets the declared value by SQL, or restarts. No deploy restarts a node for that: the review of a commit
 * cannot know of the edit, and somebody may have made it in an incident.
 */

import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { envKeysOutsideDigest, withoutEnvKeys } from '#compiler/emit/env-files.ts';
import { settingDefault } from '#compiler/releases/live-settings.ts';
import { hideIfSecret } from '#compiler/rules/secret-detection.ts';
import { declaredReleaseOf } from '../canary/canary.ts';
import {
  type ClusterNode,
  isContainerUpToDate,
  observedReleases,
  readOnlyView,
  staleFiles,
} from '../cluster-view.ts';
import type { EditedFile } from '../machines/observed-machine.ts';
import { isContainerRunning } from '../nodes/node-state.ts';
import { reachedMachines, type SettingDrift, type World } from '../world.ts';
import type { ConfTexts, RunningSetting } from './conf-sources.ts';
import { confValueEqualsReportedValue } from './conf-values.ts';
import { describeValueChanges } from './describe-changes.ts';
import { valueForLiveSettingChange } from './live-changes.ts';
import { parseCompiledConf, parseHandWrittenConf } from './parse-conf.ts';

export const hasEditedFiles = ({ hosts }: World): boolean =>
  [...reachedMachines(hosts).values()].some(({ edited_files }) => edited_files !== undefined);

const editedFilesOf = ({ machine, service }: ClusterNode): EditedFile[] =>
  machine?.edited_files?.filter(file => file.service === service.name) ?? [];

/** An adopted container reads none of our files. */
export function staleFilesOf({ host, service, machine, container }: ClusterNode): string[] {
  if (machine === null || container === null || container.is_adopted === true) return [];

  const stale = staleFiles(host, machine);
  return host.files.flatMap(file =>
    file.service === service.name && stale.includes(file.path) ? file.path : [],
  );
}

interface EditedLine {
  readonly name: string;
  /** Undefined without a line. */
  readonly declared: string | undefined;
  readonly edited: string | undefined;
}

/**
 * Returns the lines in which one text of the file differs from cluster.yaml and from our last upload. Leaves out the
 * variables that a node reads only to join the cluster.
 */
function editedLines(
  node: ClusterNode,
  file: EditedFile,
  text: string | null,
  texts: ConfTexts,
): EditedLine[] {
  const { path, uploaded_text } = file;
  // Without the upload, a hand edit looks like a change of cluster.yaml.
  if (text === null || (uploaded_text === null && !isContainerUpToDate(node))) return [];

  const linesOf = (fileText = ''): Map<string, string> =>
    path.endsWith('.env')
      ? parseCompiledConf(withoutEnvKeys(fileText, envKeysOutsideDigest(path)), {})
      : parseHandWrittenConf(node.service.kind, fileText, {});
  const declared = linesOf(texts.declaredText(node.host.address, path));
  const edited = linesOf(text);
  const uploaded = uploaded_text === null ? declared : linesOf(uploaded_text);

  return [...new Set([...declared.keys(), ...edited.keys()])]
    .map(name => ({ name, declared: declared.get(name), edited: edited.get(name) }))
    .filter(line => line.edited !== line.declared && line.edited !== uploaded.get(line.name));
}

/** Returns the node's files that have edited lines now, each with a text such as `qe_slow_log_ms 5000 → 3000`. */
export const changesByHand = (
  node: ClusterNode,
  texts: ConfTexts,
  secrets: readonly string[],
): { path: string; changes: string }[] =>
  editedFilesOf(node).flatMap(file => {
    const lines = editedLines(node, file, file.current_text, texts);
    if (lines.length === 0) return [];

    const valuesOf = (side: 'declared' | 'edited') =>
      new Map(
        lines.flatMap(({ name, [side]: value }) =>
          value === undefined ? [] : [[name, value] as const],
        ),
      );
    return {
      path: file.path,
      changes: describeValueChanges(valuesOf('declared'), valuesOf('edited'), secrets),
    };
  });

/** Returns one sentence for each edited file, with its lines and the place of its copy. */
export function describeHandEdits(
  desired: ClusterJson,
  world: World,
  texts: ConfTexts,
  secrets: readonly string[],
): string[] {
  const { frontends, backends } = readOnlyView(desired, world);
  return [...frontends, ...backends].flatMap(node =>
    changesByHand(node, texts, secrets).map(({ path, changes }) => {
      const { address, deploy_dir } = node.host;
      const isStartUnknown = editedFilesOf(node).some(
        file => file.path === path && file.is_start_unknown,
      );
      const doubt = isStartUnknown
        ? ' The file is newer than the start of its node, which may run with an earlier edit until it restarts.'
        : '';
      return `${path} on ${address} was edited by hand, and differs from cluster.yaml: ${changes}. The run that puts the file back keeps a copy in ${deploy_dir}/replaced/.${doubt}`;
    }),
  );
}

/** The names of the edited settings, which a BE shows only if it is asked for them. */
export const editedSettingNames = (node: ClusterNode, texts: ConfTexts): string[] =>
  editedFilesOf(node)
    .filter(({ path }) => path.endsWith('.conf'))
    .flatMap(file =>
      [file.current_text, file.loaded_text].flatMap(text => editedLines(node, file, text, texts)),
    )
    .flatMap(({ name }) => name.match(/^\w+$/) ?? []);

/**
 * Returns the edited lines that are in force in the running node. If the node does not show a value, such as its JVM
 * options, the line is in force if the node has started with it.
 * @param shown the settings that the node reports; [] if it has not
 */
export function handEditsInForce(
  { desired, texts }: { readonly desired: ClusterJson; readonly texts: ConfTexts },
  node: ClusterNode,
  shown: readonly RunningSetting[],
): SettingDrift[] {
  if (!isContainerRunning(node)) return [];

  const { kind } = node.service;
  const release = observedReleases(node).reported ?? declaredReleaseOf({ desired }, node);

  const edits = editedFilesOf(node).flatMap(file => {
    const current = editedLines(node, file, file.current_text, texts);
    const loaded = editedLines(node, file, file.loaded_text, texts);

    return [...loaded, ...current].flatMap((line): SettingDrift[] => {
      const { declared, edited } = line;
      // A variable has the name of its setting in capitals.
      const name = file.path.endsWith('.env') ? line.name.toLowerCase() : line.name;
      const setting = shown.find(
        running => running.name === name || running.aliases.includes(name),
      );
      const byDefault = setting?.defaultValue ?? settingDefault(kind, name, release) ?? undefined;
      if (runsWith(setting, declared ?? byDefault)) return [];

      const live = valueForLiveSettingChange(
        kind,
        name,
        declared ?? setting?.defaultValue,
        release,
      );
      const mayBeUndoneBySql =
        live !== null && current.every(currentLine => currentLine.name !== line.name);
      const isInForce =
        runsWith(setting, edited ?? byDefault) || (loaded.includes(line) && !mayBeUndoneBySql);
      if (!isInForce) return [];

      return [
        {
          name: setting === undefined ? line.name : name,
          running_value: hideIfSecret(name, edited ?? 'default'),
          expected_value: hideIfSecret(name, declared ?? 'default'),
          is_in_conf_file: true,
          is_hand_edit: true,
          ...(setting !== undefined && live !== null && { value_to_send: live }),
        },
      ];
    });
  });

  return [...new Map(edits.map(drift => [drift.name, drift])).values()];
}

const runsWith = (setting: RunningSetting | undefined, written: string | undefined): boolean =>
  setting !== undefined &&
  written !== undefined &&
  confValueEqualsReportedValue(setting.value, written);
