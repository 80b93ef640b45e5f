import type { BeService, ClusterJson, CompiledHost, FeService } from '#compiler/contract/cluster-json.ts';
import { USER_CONF_SECTION_HEADING } from '#compiler/emit/conf.ts';
import { isContainerDigestCurrent, type RecordedDigestsByService } from '#compiler/emit/kept-digests.ts';
import { RenderCache } from '#compiler/emit/render-cache.ts';
import { digestInputsFromHostFolder } from '#compiler/emit/service-digest.ts';
import { beEnvPrefix } from '#compiler/emit/service-folders.ts';
import { confValueKind } from '#compiler/releases/known-settings.ts';
import { type FeOrBe, settingDefault, takesEffectWithoutRestart } from '#compiler/releases/live-settings.ts';
import { holdsSecret } from '#compiler/rules/secret-detection.ts';
import { nodeServicesOf, servicePlacementsOf } from '../nodes/placement.ts';
import { findNodeContainer, type LiveSettingChange, type MemoryChange, nodeKey, type World } from '../world.ts';
import { parseCompiledConf, parseConfBoolean, toConfSyntax } from './conf-values.ts';

/** Returns the text of a machine's file; undefined if there is none or it is not known. */
export type MachineFileReader = (address: string, path: string) => string | undefined;

/**
 * Returns the settings that running nodes can take without a restart, by node key. A node that also differs in anything
 * else is left out: it restarts, and gets the new settings that way.
 * @param sources.deployedText reads the files that the nodes started with, or have taken live since
 */
export function findLiveSettingChanges(
  desired: ClusterJson,
  { declaredText, deployedText, recordedDigests }: Omit<LiveChangeSources, 'runningMemoryLimitBytes'>,
  world: Pick<World, 'hosts'>,
): Readonly<Record<string, LiveSettingChange>> {
  const { hosts, version } = desired;
  const shared = new RenderCache();
  const found: Record<string, LiveSettingChange> = {};
  for (const host of hosts) {
    for (const { name, kind, digest } of nodeServicesOf(host)) {
      const key = nodeKey(host.address, name);
      const { digest: from, settings_being_changed = [] } = findNodeContainer(world.hosts, key) ?? {};
      const path = confPath(host, name);
      const [before, after] = [deployedText(host.address, path), declaredText(host.address, path)];
      if (from === undefined || before === undefined || after === undefined) continue;
      if (from === digest && settings_being_changed.length === 0) continue;
      const envPath = `${name}.env`;
      const [oldEnv = '', env = ''] = [deployedText(host.address, envPath), declaredText(host.address, envPath)];
      const diff = (deployedConfText: string, declaredConfText: string) =>
        diffLiveSettings(kind, version, {
          deployedConfText,
          declaredConfText,
          settingsBeingChanged: settings_being_changed,
        });
      const [was, is] = [withVariables(before, oldEnv), withVariables(after, env)];
      const settings = diff(was, is);
      const names = Object.keys(settings);
      if (names.length === 0) continue;
      const lines = parseCompiledConf(after, {});
      const variableOfSetting = (one: string) => /^\$\{(\w+)\}$/.exec(lines.get(one) ?? '')?.[1];
      const variables = names.flatMap(one => variableOfSetting(one) ?? []);
      const texts = new Map(host.files.map(file => [file.path, declaredText(host.address, file.path) ?? '']));
      const isOf = (one: string, confText: string, envText: string) => {
        const all = digestInputsFromHostFolder(
          host,
          name,
          new Map([...texts, [path, confText], [envPath, envText]]),
          shared,
        );
        return isContainerDigestCurrent(one, all, version, recordedDigests.get(`${host.address} ${name}`) ?? []);
      };
      // The change is live only if putting the old values back gives exactly the container's digest.
      const oldLines = withOld(after, before, new Set(names.filter(one => variableOfSetting(one) === undefined)));
      if (!isOf(digest, after, env) || !isOf(from, oldLines, withOldVariables(env, oldEnv, variables))) continue;
      found[key] = {
        from_digest: from,
        to_digest: digest,
        conf_path: path,
        ...(variables.length > 0 && { env_path: envPath }),
        settings,
        rollback_values: diff(is, was),
      };
    }
  }
  const isForAll = sameOnAllFrontendsPredicate(desired, declaredText);
  return Object.fromEntries(
    Object.entries(found).filter(
      ([key, { settings }]) => !key.endsWith('/starrocks-fe') || Object.entries(settings).every(isForAll),
    ),
  );
}

const variablesIn = (env: string): Record<string, string> => Object.fromEntries(parseCompiledConf(env, {}));

/** Returns the lines of a conf file with the values that StarRocks fills in from the node's env file. */
const withVariables = (conf: string, env: string): string =>
  [...parseCompiledConf(conf, variablesIn(env))].map(([name, value]) => `${name} = ${value}`).join('\n');

/** Returns the env file `text` with the named variables put back to their values in `old`. */
function withOldVariables(text: string, old: string, names: readonly string[]): string {
  const values = variablesIn(old);
  return text.replace(/^(\w+)=.*$/gm, (line, name: string) =>
    names.includes(name) ? `${name}=${values[name]}` : line,
  );
}

export const confPath = ({ files }: CompiledHost, name: string): string =>
  files.find(({ path, service }) => service === name && /^conf\/.*\.conf$/.test(path))?.path ?? '';

/**
 * Returns a test of whether cluster.yaml gives a setting this value on every FE. StarRocks sets a value on all FEs at
 * once, so a single FE that must keep another value rules a live change out.
 */
export function sameOnAllFrontendsPredicate(
  { hosts, version }: ClusterJson,
  declaredText: MachineFileReader,
): (setting: readonly [name: string, value: string]) => boolean {
  const frontends = hosts.filter(({ fe }) => fe !== null);
  const values = frontends.map(host =>
    parseCompiledConf(
      declaredText(host.address, confPath(host, 'starrocks-fe')) ?? '',
      variablesIn(declaredText(host.address, 'starrocks-fe.env') ?? ''),
    ),
  );
  return ([name, value]) => values.every(of => shownAs('fe', name, of.get(name), version) === value);
}

/**
 * Returns the settings that differ and that a running node can take over.
 * @param confs.settingsBeingChanged settings that a killed run may have changed in the process, whatever its conf file
 * says
 */
export function diffLiveSettings(
  node: FeOrBe,
  release: string,
  {
    deployedConfText,
    declaredConfText,
    settingsBeingChanged,
  }: {
    readonly deployedConfText: string;
    readonly declaredConfText: string;
    readonly settingsBeingChanged: readonly string[];
  },
): Readonly<Record<string, string>> {
  const [was, is] = [parseCompiledConf(deployedConfText, {}), parseCompiledConf(declaredConfText, {})];
  const differing = [...was.keys(), ...is.keys()].filter(name => was.get(name) !== is.get(name));
  const names = [...new Set([...differing, ...settingsBeingChanged])];
  return Object.fromEntries(
    names.flatMap(name => {
      const value = holdsSecret(name, was.get(name) ?? '')
        ? null
        : valueForLiveSettingChange(node, name, is.get(name), release);
      return value === null ? [] : [[name, value] as const];
    }),
  );
}

/**
 * Returns the value that a running node is to get for a line of its conf file; null if that line needs a restart.
 * @param written undefined without a line, which means the default
 */
export const valueForLiveSettingChange = (
  node: FeOrBe,
  name: string,
  written: string | undefined,
  release: string,
): string | null =>
  holdsSecret(name, written ?? '') || !takesEffectWithoutRestart(node, name, release)
    ? null
    : shownAs(node, name, written, release);

/** Matches values that mean the same in SQL and in a conf file: no quotes, variables, escapes or surrounding blanks. */
const PLAIN = /^[\w.,:;/@%+=~*()-]+( [\w.,:;/@%+=~*()-]+)*$/;
const FORMS = { truth: /^(true|false)$/, whole: /^(0|-?[1-9]\d*)$/, number: /^-?(0|[1-9]\d*)(\.\d+)?$/, memory: PLAIN };

/**
 * Returns a value in the form in which StarRocks shows it.
 * @param written in the conf file; undefined without a line, which means the default
 * @returns null if a running node might read it in another way than one that starts
 */
function shownAs(node: FeOrBe, name: string, written: string | undefined, release: string): string | null {
  const byDefault = settingDefault(node, name, release);
  const value = written ?? (byDefault == null ? null : toConfSyntax(byDefault));
  if (value === null) return null;
  const kind = confValueKind(`${node}_conf`, name);
  const shown = kind === 'truth' ? String(parseConfBoolean(value)) : value;
  return PLAIN.test(shown) && (kind === undefined || FORMS[kind].test(shown)) ? shown : null;
}

/**
 * Returns the conf file `text` with the named settings put back to their lines in `old`. In both files, these settings
 * must be lines from cluster.yaml.
 */
function withOld(text: string, old: string, names: ReadonlySet<string>): string {
  const isOne = (line: string): boolean => names.has(/^\s*([\w.]+)\s*=/.exec(line)?.[1] ?? '');
  const [above = '', below = ''] = text.split(`\n${USER_CONF_SECTION_HEADING}\n`);
  const lines = [...below.split('\n').filter(line => line !== '' && !isOne(line)), ...old.split('\n').filter(isOne)];
  return lines.length === 0 ? above : [above, USER_CONF_SECTION_HEADING, ...lines, ''].join('\n');
}

type Service = FeService | BeService;

interface LiveChangeSources {
  /** Return the text of a machine's file as declared, and as it is there; undefined if that is unknown. */
  readonly declaredText: (address: string, path: string) => string | undefined;
  readonly deployedText: (address: string, path: string) => string | undefined;
  /** Returns the limit of the container that runs, in bytes; 0 for none. */
  readonly runningMemoryLimitBytes: (address: string, service: Service) => number;
  /** Digests that earlier releases of this program computed. */
  readonly recordedDigests: RecordedDigestsByService;
}

const variableOf = (service: Service): string =>
  `${service.kind === 'fe' ? 'FE' : beEnvPrefix(service.index)}_CONTAINER_MEMORY`;

const lineOf = (service: Service): RegExp => new RegExp(`^${variableOf(service)}=(\\d+)$`, 'm');

/** Reads the limit of a service's container from the .env of its machine, in bytes; 0 for none. */
export const memoryLimitInEnv = (env: string | undefined, service: Service): number =>
  Number(lineOf(service).exec(env ?? '')?.[1] ?? 0);

/** Returns the line of a node's env file that sets the FE's heap or the BE's memory limit. */
const shareIn = (env: string | undefined): string | undefined =>
  /^(?:FE_HEAP_MIB|BE_MEM_LIMIT)=.*$/m.exec(env ?? '')?.[0];

/**
 * Returns the nodes whose share of memory changes, by node key. That happens whenever their machine gains or loses a
 * node.
 */
export function findMemoryChanges(
  { hosts, version }: ClusterJson,
  { declaredText, deployedText, runningMemoryLimitBytes, recordedDigests }: LiveChangeSources,
  world: Pick<World, 'hosts'>,
): Readonly<Record<string, MemoryChange>> {
  const shared = new RenderCache();
  const found: Record<string, MemoryChange> = {};
  for (const { host, service, key } of servicePlacementsOf(hosts).nodes) {
    const { address } = host;
    const { name, digest } = service;
    const from = findNodeContainer(world.hosts, key)?.digest;
    if (from === undefined || from === digest) continue;
    const env = declaredText(address, '.env') ?? '';
    const [before, after] = [runningMemoryLimitBytes(address, service), memoryLimitInEnv(env, service)];
    const keepsShare = shareIn(deployedText(address, `${name}.env`)) === shareIn(declaredText(address, `${name}.env`));
    if (before === after && keepsShare) continue;
    const isOf = (one: string, limit: number): boolean => {
      const texts = new Map(host.files.map(({ path }) => [path, declaredText(address, path) ?? '']));
      texts.set('.env', env.replace(lineOf(service), `${variableOf(service)}=${limit}`));
      return isContainerDigestCurrent(
        one,
        digestInputsFromHostFolder(host, name, texts, shared),
        version,
        recordedDigests.get(`${address} ${name}`) ?? [],
      );
    };
    const isAll = keepsShare && isOf(from, before) && isOf(digest, after);
    found[key] = { old_limit_bytes: before, new_limit_bytes: after, ...(isAll && { from_digest: from }) };
  }
  return found;
}
