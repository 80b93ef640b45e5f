import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { USER_LINES_HEADING } from '#compiler/emit/conf.ts';
import { isMutableSetting, SELF_ADJUSTED_SETTINGS, settingDefault } from '#compiler/releases/live-settings.ts';
import { hideIfSecret } from '#compiler/rules/secret-conf.ts';
import { matchesShownValue, parseCompiledConf, toConfSyntax } from './conf-values.ts';
import { confPath, liveSettingValue, type MachineFileReader, sharedByAllFrontends } from './live-changes.ts';
import { type ClusterNode, isUpToDate, observedReleases, readOnlyView } from './situation.ts';
import { type Known, known, type SettingDrift, UPGRADE_SWITCHES, type World } from './world.ts';

/** A setting that a node takes while it runs, as the node shows it. */
export interface RunningSetting {
  readonly name: string;
  /** Older names, which a conf file may use. */
  readonly aliases: readonly string[];
  readonly value: string;
  /** Only a BE shows it. */
  readonly byDefault?: string;
}

/** By node key. */
export type RunningSettings = Readonly<Record<string, Known<readonly RunningSetting[]>>>;

interface ConfTexts {
  readonly wanted: MachineFileReader;
  readonly now: MachineFileReader;
}

const confOf = ({ host, service }: ClusterNode, texts: MachineFileReader): string =>
  texts(host.address, confPath(host, service.name)) ?? '';

/** Returns the names in the conf files of all BEs. */
export const declaredBeSettings = (desired: ClusterJson, world: World, { wanted }: ConfTexts): string[] => {
  const texts = new Set(readOnlyView(desired, world).backends.map(node => confOf(node, wanted)));
  return [...new Set([...texts].flatMap(text => [...parseCompiledConf(text, {}).keys()]))];
};

/** Compares the values of the running nodes with their declared conf files. */
export function findSettingDrift(
  desired: ClusterJson,
  world: World,
  texts: ConfTexts,
  running: RunningSettings,
): NonNullable<World['setting_drift']> {
  const v = readOnlyView(desired, world);
  const isForAll = sharedByAllFrontends(desired, texts.wanted);
  // While the release changes, a deploy overrides these settings on purpose.
  const isHeld = v.frontends.some(({ machine }) => machine?.fe.state.switches != null || machine?.fe.state.reads_newer);
  const held: readonly string[] = isHeld ? UPGRADE_SWITCHES : [];
  const found = [...v.frontends, ...v.backends].flatMap((node): [string, Known<readonly SettingDrift[]>][] => {
    const shown = running[node.key];
    if (shown === undefined || node.container === null) return [];
    if (!shown.known) return [[node.key, shown]];
    const compare = comparer(desired, node, texts);
    const drift = shown.value
      .flatMap(setting => (held.includes(setting.name) ? [] : compare(setting)))
      .map(({ live, ...one }) =>
        live === undefined || (node.service.kind === 'fe' && !isForAll([one.name, live])) ? one : { ...one, live },
      );
    return drift.length === 0 ? [] : [[node.key, known(drift)]];
  });
  return Object.fromEntries(found);
}

function comparer(
  desired: ClusterJson,
  node: ClusterNode,
  texts: ConfTexts,
): (setting: RunningSetting) => SettingDrift[] {
  const { kind } = node.service;
  const release = observedReleases(node).told ?? desired.version;
  const env = { DEFAULT_REPLICATION_NUM: String(desired.default_replication_num) };
  const text = confOf(node, texts.wanted);
  const [wanted, there] = [parseCompiledConf(text, env), parseCompiledConf(confOf(node, texts.now), env)];
  const ofClusterYaml = parseCompiledConf(text.split(USER_LINES_HEADING)[1] ?? '', {});
  return ({ name, aliases, value, byDefault: shownDefault }) => {
    const lineIn = (conf: ReadonlyMap<string, string>) =>
      [name, ...aliases].map(one => conf.get(one)).find(line => line !== undefined && line !== '');
    const [line, old] = [lineIn(wanted), lineIn(there)];
    // The next deploy changes this line, and its plan says so.
    if (!isUpToDate(node) && line !== old) return [];
    const byDefault =
      shownDefault ?? (isMutableSetting(kind, name, release) ? settingDefault(kind, name, release) : null);
    const expected = line ?? (SELF_ADJUSTED_SETTINGS[kind].has(name) ? null : byDefault);
    // The node fills in variables, and some releases show asterisks for a secret.
    if (expected === null || expected.includes('${') || /^\*+$/.test(value) || matchesShownValue(value, expected))
      return [];
    // A line of the compiler itself waits for the next restart: an adopted or older container has not read it.
    if (lineIn(ofClusterYaml) === undefined && byDefault !== null && matchesShownValue(value, byDefault)) return [];
    const live = line === undefined ? null : liveSettingValue(kind, name, line, release);
    return [
      {
        name,
        running: hideIfSecret(name, toConfSyntax(value)),
        expected: hideIfSecret(name, toConfSyntax(expected)),
        declared: line !== undefined,
        ...(live !== null && { live }),
      },
    ];
  };
}
