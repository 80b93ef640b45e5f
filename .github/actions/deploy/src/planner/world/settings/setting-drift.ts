import { type KnownOrUnknown, knownValue } from '#compiler/base/known-or-unknown.ts';
import { abbreviateList } from '#compiler/base/message-text.ts';
import { releaseOn } from '#compiler/contract/canary.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { USER_CONF_SECTION_HEADING } from '#compiler/emit/conf.ts';
import {
  certainDefault,
  SETTINGS_NODES_CHANGE_THEMSELVES,
  settingDefault,
} from '#compiler/releases/live-settings.ts';
import { isCompilerOwnedKey } from '#compiler/rules/conf.ts';
import { HIDDEN_VALUE, hideIfSecret, suggestEnvName } from '#compiler/rules/secret-detection.ts';
import { declaredReleaseOf } from '../canary/canary.ts';
import {
  type ClusterNode,
  type ClusterView,
  isContainerUpToDate,
  observedReleases,
  readOnlyView,
} from '../cluster-view.ts';
import { hasUpgradeOverrides } from '../disks/node-data.ts';
import { countNodesByNoun, nodeNounOf } from '../nodes/placement.ts';
import { IMAGE_WRITER_SETTING, UPGRADE_SETTING_NAMES } from '../releases/upgrade-overrides.ts';
import { defaultReplicasOn } from '../replicas/replica-counts.ts';
import { findNodeContainer, type SettingDrift, type World } from '../world.ts';
import type { ConfTexts, RunningSetting } from './conf-sources.ts';
import { confValueEqualsReportedValue, toConfSyntax } from './conf-values.ts';
import type { DefaultSources, DefaultSourcesByNode } from './default-sources.ts';
import { editedSettingNames, handEditsInForce } from './hand-edits.ts';
import {
  confPath,
  liveValuesOfOutdatedNode,
  type MachineFileReader,
  sameOnAllFrontendsPredicate,
  valueForLiveSettingChange,
} from './live-changes.ts';
import { parseCompiledConf } from './parse-conf.ts';

function differingSettingsOf(
  { setting_drift_by_node }: World,
  key: string,
): readonly SettingDrift[] {
  const drift = setting_drift_by_node?.[key];
  return drift?.known === true ? drift.value : [];
}

export const settingDriftOfNode = (world: World, key: string): readonly SettingDrift[] =>
  differingSettingsOf(world, key).filter(({ is_undeployed }) => is_undeployed !== true);

/** Returns the new values of cluster.yaml that the running node lacks, and could take without its new container. */
export const lackingLiveSettings = (world: World, key: string): readonly SettingDrift[] =>
  differingSettingsOf(world, key).filter(
    ({ is_undeployed, value_to_send }) => is_undeployed && value_to_send !== undefined,
  );

export const handEditsOfNode = (world: World, key: string): readonly SettingDrift[] =>
  settingDriftOfNode(world, key).filter(({ is_hand_edit }) => is_hand_edit === true);

/** Returns the world in which the node with this key has these settings as declared. */
export function withSettingDriftCleared(
  world: World,
  key: string,
  names: readonly string[],
): World {
  const drift = differingSettingsOf(world, key);
  if (drift.length === 0) return world;

  const left = knownValue(drift.filter(({ name }) => !names.includes(name)));
  return { ...world, setting_drift_by_node: { ...world.setting_drift_by_node, [key]: left } };
}

/** Forgets the setting drift of nodes that have stopped, because a node starts with the values of its conf file. */
export function forgetDriftOfStoppedNodes(world: World, hasEnded: (key: string) => boolean): World {
  const entries = Object.entries(world.setting_drift_by_node ?? {});
  const left = entries.filter(([key]) => !hasEnded(key));
  return left.length === entries.length
    ? world
    : { ...world, setting_drift_by_node: Object.fromEntries(left) };
}

/** Whether the node's container has stopped or restarted between two observations of its machine. */
export function hasProcessEndedBetween(
  before: World['hosts'],
  after: World['hosts'],
  key: string,
): boolean {
  const earlier = findNodeContainer(before, key);
  const later = findNodeContainer(after, key);
  return later?.state !== 'running' || later.started_at !== earlier?.started_at;
}

/** Whether somebody has certainly changed a setting that cluster.yaml does not mention. */
export const isSetByHand = ({ is_in_conf_file, may_be_default }: SettingDrift): boolean =>
  !is_in_conf_file && !may_be_default;

/** A setting that has drifted to the same value on several FEs, or on several BEs. */
export interface DriftGroup extends SettingDrift {
  readonly nodes: readonly ClusterNode[];
  /** Names the nodes for a message: `the FE on 10.0.0.1`, or `30 BEs (10.0.0.1, 10.0.0.2, 10.0.0.3 and 27 more)`. */
  readonly nodesText: string;
  /** A sentence with the line of cluster.yaml that would keep the value. */
  readonly howToKeepValue: string;
}

/** Groups the nodes by drifted setting and value. Includes only the drift for which `counts` returns true. */
export function groupDrift(
  view: ClusterView,
  counts: (drift: SettingDrift, node: ClusterNode) => boolean,
): DriftGroup[] {
  const drifts = [...view.frontends, ...view.backends].flatMap(node =>
    settingDriftOfNode(view.world, node.key).flatMap(drift =>
      counts(drift, node) ? [{ node, drift }] : [],
    ),
  );
  const groups = Map.groupBy(drifts, ({ node, drift }) =>
    JSON.stringify([node.service.kind, drift]),
  );

  return [...groups.values()].map(group => {
    const [{ node, drift }] = group;
    const nodes = group.map(member => member.node);
    return {
      ...drift,
      nodes,
      nodesText: describeNodes(nodes),
      howToKeepValue: howToKeep(drift, node.service.kind),
    };
  });
}

function howToKeep(
  { name, running_value, may_be_default }: SettingDrift,
  kind: 'fe' | 'be',
): string {
  if (isCompilerOwnedKey(name))
    return `The compiler writes this setting, so \`${kind}_conf\` cannot keep it.`;

  const when = may_be_default ? 'Unless that is the default of its release' : 'To keep it';
  if (running_value === HIDDEN_VALUE) {
    const variable = suggestEnvName(name);
    return `${when}, put the secret into the environment variable ${variable}, and write \`${name}: ${variable}\` under \`${kind}_secrets\` in cluster.yaml.`;
  }

  const value = /^[\w.%/-]+$/.test(running_value) ? running_value : JSON.stringify(running_value);
  return `${when}, write \`${name}: ${value}\` under \`${kind}_conf\` in cluster.yaml.`;
}

/** Names nodes for a message, such as `2 BEs (10.0.0.1, 10.0.0.2)`. */
export function describeNodes(nodes: readonly ClusterNode[]): string {
  const services = nodes.map(({ service }) => service.name);
  const hosts = abbreviateList([...new Set(nodes.map(({ host }) => host.address))], 3);
  return nodes.length === 1
    ? `the ${nodeNounOf(services[0] ?? null)} on ${hosts}`
    : `${countNodesByNoun(services)} (${hosts})`;
}

/** The runtime settings that each node reports, by `address/service`. */
export type RunningSettings = Readonly<Record<string, KnownOrUnknown<readonly RunningSetting[]>>>;

/** Returns the text of the node's conf file; '' if it is unknown. */
export const confOf = ({ host, service }: ClusterNode, texts: MachineFileReader): string =>
  texts(host.address, confPath(host, service.name)) ?? '';

/** Returns the names of the BE settings that have a line, lose it, were edited, or may be half changed. */
export const declaredBeSettingNames = (
  desired: ClusterJson,
  world: World,
  texts: ConfTexts,
): string[] => {
  const { backends } = readOnlyView(desired, world);
  const confTexts = new Set(
    backends.flatMap(node => [confOf(node, texts.declaredText), confOf(node, texts.deployedText)]),
  );
  const declaredNames = [...confTexts].flatMap(text => [...parseCompiledConf(text, {}).keys()]);
  const editedNames = backends.flatMap(node => editedSettingNames(node, texts));
  const changingNames = backends.flatMap(
    ({ container }) => container?.settings_being_changed ?? [],
  );
  return [...new Set([...declaredNames, ...editedNames, ...changingNames])];
};

function defaultSourcesOf(
  desired: ClusterJson,
  node: ClusterNode,
  running: RunningSettings,
): Required<DefaultSources> {
  const shown = running[node.key];
  const defaults = (shown?.known === true ? shown.value : []).flatMap(({ name, defaultValue }) =>
    defaultValue === undefined ? [] : [[name, defaultValue] as const],
  );
  return {
    release: observedReleases(node).reported ?? declaredReleaseOf({ desired }, node),
    shownDefaults: new Map(defaults),
  };
}

/** Finds the nodes that run another release than the declared one, or report a default that the tables do not have. */
export function findAnswersBeyondTables(
  desired: ClusterJson,
  world: World,
  running: RunningSettings,
): DefaultSourcesByNode {
  const { frontends, backends } = readOnlyView(desired, world);

  return Object.fromEntries(
    [...frontends, ...backends].flatMap(node => {
      const { kind } = node.service;
      const declared = releaseOn(desired, node.host.address, kind);
      const sources = defaultSourcesOf(desired, node, running);
      const isAsInTables =
        sources.release === declared &&
        [...sources.shownDefaults].every(
          ([name, value]) => value === certainDefault(kind, name, declared),
        );
      return isAsInTables ? [] : [[node.key, sources] as const];
    }),
  );
}

/** Compares the values of the running nodes with their declared conf files. */
export function findSettingDrift(
  desired: ClusterJson,
  world: World,
  texts: ConfTexts,
  running: RunningSettings,
): NonNullable<World['setting_drift_by_node']> {
  const { frontends, backends } = readOnlyView(desired, world);
  const isSameOnAllFrontends = sameOnAllFrontendsPredicate(desired, texts.declaredText);
  // While the release changes, a deploy overrides these settings on purpose.
  const isReleaseChanging = frontends.some(
    ({ machine }) => machine !== null && hasUpgradeOverrides(machine.fe.state),
  );
  const overriddenNames: readonly string[] = isReleaseChanging
    ? [...UPGRADE_SETTING_NAMES, IMAGE_WRITER_SETTING]
    : [];

  const entries = [...frontends, ...backends].flatMap(
    (node): [string, KnownOrUnknown<readonly SettingDrift[]>][] => {
      if (node.container === null) return [];

      const shown = running[node.key];
      const settings = shown?.known === true ? shown.value : [];
      const edits = handEditsInForce({ desired, texts }, node, settings);
      if (edits.length === 0 && shown?.known !== true)
        return shown === undefined ? [] : [[node.key, shown]];

      const driftOf = driftFinder(desired, node, texts);
      const skippedNames = [...overriddenNames, ...edits.map(({ name }) => name)];
      const comparedSettings = settings.filter(
        ({ isImmutable, name }) => !isImmutable && !skippedNames.includes(name),
      );
      const ahead = liveValuesOfOutdatedNode(node, defaultSourcesOf(desired, node, running), texts);
      const differenceOf = (setting: RunningSetting): SettingDrift[] => {
        const value = ahead[setting.name];
        return value === undefined ? driftOf(setting) : undeployedValue(setting, value);
      };
      const drifts = [...comparedSettings.flatMap(differenceOf), ...edits].map(
        ({ value_to_send, ...drift }) => {
          if (value_to_send === undefined) return drift;

          const maySend =
            node.service.kind !== 'fe' || isSameOnAllFrontends([drift.name, value_to_send]);
          return maySend ? { ...drift, value_to_send } : drift;
        },
      );
      return drifts.length === 0 ? [] : [[node.key, knownValue(drifts)]];
    },
  );

  return Object.fromEntries(entries);
}

function undeployedValue({ name, value: shown }: RunningSetting, value: string): SettingDrift[] {
  if (confValueEqualsReportedValue(shown, value)) return [];

  const values = {
    running_value: toConfSyntax(shown),
    expected_value: value,
    value_to_send: value,
  };
  return [{ name, ...values, is_in_conf_file: true, is_undeployed: true }];
}

/**
 * Returns the names of the settings that were changed since this FE started. Returns null if that is not known: its
 * container is adopted or older than the list, or its conf file keeps such changes out of fe.log.
 */
function changedSinceStart(
  { machine }: ClusterNode,
  conf: ReadonlyMap<string, string>,
): readonly string[] | null {
  const isLogged =
    /^info$/i.test(conf.get('sys_log_level') ?? 'INFO') &&
    conf.get('sys_log_to_console') !== 'true';
  return isLogged ? (machine?.fe.state.changed_settings ?? null) : null;
}

/** Returns a function that compares one running setting of this node with its conf file. Its result is [] if they agree. */
function driftFinder(
  desired: ClusterJson,
  node: ClusterNode,
  texts: ConfTexts,
): (setting: RunningSetting) => SettingDrift[] {
  const { kind } = node.service;
  const release = observedReleases(node).reported ?? declaredReleaseOf({ desired }, node);
  const withReplicas = (count = desired.default_replication_num) => ({
    DEFAULT_REPLICATION_NUM: String(count),
  });

  const text = confOf(node, texts.declaredText);
  const declaredConf = parseCompiledConf(text, withReplicas());
  const deployedReplicas = defaultReplicasOn(node.host.address, texts.deployedText);
  const deployedConf = parseCompiledConf(
    confOf(node, texts.deployedText),
    withReplicas(deployedReplicas),
  );
  const userConf = parseCompiledConf(text.split(USER_CONF_SECTION_HEADING)[1] ?? '', {});
  const changed = kind === 'fe' ? changedSinceStart(node, deployedConf) : null;

  return ({ name, aliases, value, defaultValue: shownDefault }) => {
    const names = [name, ...aliases];
    const lineIn = (conf: ReadonlyMap<string, string>) =>
      names.map(key => conf.get(key)).find(line => line !== undefined && line !== '');
    const line = lineIn(declaredConf);

    // The next deploy changes this line, and its plan says so.
    if (!isContainerUpToDate(node) && line !== lineIn(deployedConf)) return [];
    // Without a line and without a change, the value is the FE's default, whatever our table says.
    if (line === undefined && changed !== null && !names.some(key => changed.includes(key)))
      return [];

    const byDefault = shownDefault ?? settingDefault(kind, name, release);
    const expected = line ?? (SETTINGS_NODES_CHANGE_THEMSELVES[kind].has(name) ? null : byDefault);
    // The node expands `${…}` itself, and some releases mask secrets with asterisks.
    const isComparable = expected !== null && !expected.includes('${') && !/^\*+$/.test(value);
    if (!isComparable || confValueEqualsReportedValue(value, expected)) return [];

    // A line that the compiler adds, not the user, is no drift while the node has the default: an adopted or older
    // container reads that line at its next restart.
    if (
      lineIn(userConf) === undefined &&
      byDefault !== null &&
      confValueEqualsReportedValue(value, byDefault)
    )
      return [];

    const live = line === undefined ? null : valueForLiveSettingChange(kind, name, line, release);
    return [
      {
        name,
        running_value: hideIfSecret(name, toConfSyntax(value)),
        expected_value: hideIfSecret(name, toConfSyntax(expected)),
        is_in_conf_file: line !== undefined,
        ...(live !== null && { value_to_send: live }),
        ...(line === undefined &&
          shownDefault === undefined &&
          changed === null && { may_be_default: true as const }),
      },
    ];
  };
}
