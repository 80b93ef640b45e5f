import { type ClusterReleases, releaseOn } from '#compiler/contract/canary.ts';
import type {
  BeService,
  ClusterJson,
  CompiledHost,
  FeService,
} from '#compiler/contract/cluster-json.ts';
import { USER_CONF_SECTION_HEADING } from '#compiler/emit/conf.ts';
import {
  isContainerDigestCurrent,
  type RecordedDigestsByService,
} from '#compiler/emit/kept-digests.ts';
import { digestInputsFromHostFolder } from '#compiler/emit/service-digest.ts';
import { beEnvPrefix } from '#compiler/emit/service-folders.ts';
import { confValueKind } from '#compiler/releases/known-settings.ts';
import {
  certainDefault,
  type FeOrBe,
  takesEffectWithoutRestart,
} from '#compiler/releases/live-settings.ts';
import { holdsSecret } from '#compiler/rules/secret-detection.ts';
import type { Container } from '../machines/observed-machine.ts';
import { nodeServicesOf, type ServicePlacement, servicePlacementsOf } from '../nodes/placement.ts';
import {
  findNodeContainer,
  type LiveSettingChange,
  type MemoryChange,
  nodeKey,
  type World,
} from '../world.ts';
import { parseConfBoolean, toConfSyntax } from './conf-values.ts';
import type { DefaultSources, DefaultSourcesByNode } from './default-sources.ts';
import { parseCompiledConf } from './parse-conf.ts';

/** Returns the text of a machine's file; undefined if there is none or it is not known. */
export type MachineFileReader = (address: string, path: string) => string | undefined;

/**
 * Returns the settings that running nodes can take without a restart, by node key. A node that also differs in anything
 * else is left out: it restarts, and gets the new settings that way.
 * @param sources.deployedText reads the files that the nodes started with, or have taken live since
 */
export function findLiveSettingChanges(
  desired: ClusterJson,
  texts: ConfSources,
  world: Pick<World, 'hosts'>,
  answers: DefaultSourcesByNode = {},
): Readonly<Record<string, LiveSettingChange>> {
  const sources: DigestSources = { ...texts, releases: desired };
  const isSameOnAllFrontends = sameOnAllFrontendsPredicate(desired, texts.declaredText);
  const changesByKey: Record<string, LiveSettingChange> = {};

  for (const host of desired.hosts) {
    for (const service of nodeServicesOf(host)) {
      const key = nodeKey(host.address, service.name);
      const container = findNodeContainer(world.hosts, key);
      const defaults = answers[key] ?? { release: releaseOn(desired, host.address, service.kind) };
      const change =
        container === undefined
          ? null
          : liveChangeOf(sources, { host, service }, container, defaults);
      if (change === null) continue;

      const suitsOtherNodes =
        service.kind !== 'fe' || Object.entries(change.settings).every(isSameOnAllFrontends);
      if (suitsOtherNodes) changesByKey[key] = change;
    }
  }

  return changesByKey;
}

type ConfSources = Omit<LiveChangeSources, 'runningMemoryLimitBytes'>;

/** Everything that the digest of a node's container is computed from. */
interface DigestSources extends ConfSources {
  readonly releases: ClusterReleases;
}

type DeclaredNode = Pick<ServicePlacement, 'host' | 'service'>;

/** Whether the node's declared files give this digest, once the files in `replacedTexts` have those texts. */
function givesDigest(
  { declaredText, recordedDigests, releases }: DigestSources,
  { host, service: { name, kind } }: DeclaredNode,
  digest: string,
  replacedTexts: Readonly<Record<string, string>>,
): boolean {
  const texts = new Map(
    host.files.map(({ path }) => [path, declaredText(host.address, path) ?? '']),
  );
  for (const [path, text] of Object.entries(replacedTexts)) texts.set(path, text);

  const inputs = digestInputsFromHostFolder(host, name, texts);
  return isContainerDigestCurrent(
    digest,
    inputs,
    releaseOn(releases, host.address, kind),
    recordedDigests.get(`${host.address} ${name}`) ?? [],
  );
}

/** Returns null if the container lacks no live setting, or differs from its definition in anything else too. */
function liveChangeOf(
  sources: DigestSources,
  node: DeclaredNode,
  container: Container,
  defaults: DefaultSources,
): LiveSettingChange | null {
  const { declaredText, deployedText } = sources;
  const { host, service } = node;
  const { settings_being_changed: settingsBeingChanged = [] } = container;

  const path = confPath(host, service.name);
  const oldConf = deployedText(host.address, path);
  const newConf = declaredText(host.address, path);
  if (oldConf === undefined || newConf === undefined) return null;
  if (container.digest === service.digest && settingsBeingChanged.length === 0) return null;

  const envPath = `${service.name}.env`;
  const oldEnv = deployedText(host.address, envPath) ?? '';
  const newEnv = declaredText(host.address, envPath) ?? '';
  const oldValues = withVariables(oldConf, oldEnv);
  const newValues = withVariables(newConf, newEnv);
  const diff = (deployedConfText: string, declaredConfText: string) =>
    diffLiveSettings(service.kind, defaults, {
      deployedConfText,
      declaredConfText,
      settingsBeingChanged,
    });

  const settings = diff(oldValues, newValues);
  const names = Object.keys(settings);
  if (names.length === 0 || names.some(name => belongsToSecret(service, name))) return null;

  const lines = parseCompiledConf(newConf, {});
  const variableOfSetting = (name: string) => /^\$\{(\w+)\}$/.exec(lines.get(name) ?? '')?.[1];
  const variables = names.flatMap(name => variableOfSetting(name) ?? []);
  const literalNames = new Set(names.filter(name => variableOfSetting(name) === undefined));

  // The change is live only if putting the old values back gives exactly the container's digest.
  const isLive =
    givesDigest(sources, node, service.digest, { [path]: newConf, [envPath]: newEnv }) &&
    givesDigest(sources, node, container.digest, {
      [path]: withOldLines(newConf, oldConf, literalNames),
      [envPath]: withOldVariables(newEnv, oldEnv, variables),
    });
  if (!isLive) return null;

  return {
    from_digest: container.digest,
    to_digest: service.digest,
    conf_path: path,
    ...(variables.length > 0 && { env_path: envPath }),
    settings,
    rollback_values: diff(newValues, oldValues),
  };
}

/** Returns the first words of a name, such as `aws` of `aws_s3_region`. Many unrelated names begin with `default`. */
const topicOf = (name: string, wordCount: number): string =>
  name
    .toLowerCase()
    .replace(/^(secret_)?(default_)?/, '')
    .split('_', wordCount)
    .join('_');

/** A node gets its secrets only when it starts. So a setting that may belong to one, such as a user, is never set live. */
const belongsToSecret = ({ secrets = {} }: Service, setting: string): boolean =>
  Object.keys(secrets).some(secret => topicOf(secret, 1) === topicOf(setting, 1));

/**
 * Returns the declared values that a node with an outdated container can take while it runs; {} for any other node. A
 * setting waits for the restart if it has the topic of a line that needs one, because the two may work only together.
 */
export function liveValuesOfOutdatedNode(
  { host, service, container }: DeclaredNode & { readonly container: Container | null },
  defaults: DefaultSources,
  { declaredText, deployedText }: Pick<ConfSources, 'declaredText' | 'deployedText'>,
): Readonly<Record<string, string>> {
  if (container === null || container.digest === service.digest) return {};

  const confBy = (read: MachineFileReader): string =>
    withVariables(
      read(host.address, confPath(host, service.name)) ?? '',
      read(host.address, `${service.name}.env`) ?? '',
    );
  const deployedConfText = confBy(deployedText);
  const declaredConfText = confBy(declaredText);
  const settingsBeingChanged = container.settings_being_changed ?? [];
  const live = diffLiveSettings(service.kind, defaults, {
    deployedConfText,
    declaredConfText,
    settingsBeingChanged,
  });

  const waiting = differingNames(deployedConfText, declaredConfText).filter(
    name => live[name] === undefined,
  );
  const isUnrelated = (name: string): boolean =>
    !belongsToSecret(service, name) &&
    waiting.every(other => topicOf(other, 2) !== topicOf(name, 2));
  return Object.fromEntries(Object.entries(live).filter(([name]) => isUnrelated(name)));
}

function differingNames(deployedConfText: string, declaredConfText: string): string[] {
  const deployed = parseCompiledConf(deployedConfText, {});
  const declared = parseCompiledConf(declaredConfText, {});
  return [...deployed.keys(), ...declared.keys()].filter(
    name => deployed.get(name) !== declared.get(name),
  );
}

const variablesIn = (env: string): Record<string, string> =>
  Object.fromEntries(parseCompiledConf(env, {}));

/** Returns the lines of a conf file with the values that StarRocks fills in from the node's env file. */
const withVariables = (conf: string, env: string): string =>
  [...parseCompiledConf(conf, variablesIn(env))]
    .map(([name, value]) => `${name} = ${value}`)
    .join('\n');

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
  const confs = frontends.map(host =>
    parseCompiledConf(
      declaredText(host.address, confPath(host, 'starrocks-fe')) ?? '',
      variablesIn(declaredText(host.address, 'starrocks-fe.env') ?? ''),
    ),
  );
  return ([name, value]) =>
    confs.every(conf => shownAs('fe', name, conf.get(name), version) === value);
}

/**
 * Returns the settings that differ and that a running node can take over.
 * @param confs.settingsBeingChanged settings that a killed run may have changed in the process, whatever its conf file
 * says
 */
export function diffLiveSettings(
  node: FeOrBe,
  { release, shownDefaults }: DefaultSources,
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
  const deployed = parseCompiledConf(deployedConfText, {});
  const declared = parseCompiledConf(declaredConfText, {});
  const names = [
    ...new Set([...differingNames(deployedConfText, declaredConfText), ...settingsBeingChanged]),
  ];

  return Object.fromEntries(
    names.flatMap(name => {
      const value = holdsSecret(name, deployed.get(name) ?? '')
        ? null
        : valueForLiveSettingChange(
            node,
            name,
            declared.get(name) ?? shownDefaults?.get(name),
            release,
          );
      return value === null ? [] : [[name, value] as const];
    }),
  );
}

/**
 * Returns the value that a running node is to get for a line of its conf file; null if that line needs a restart.
 * @param written undefined without a line, which means the default. If that is not certain, the node restarts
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

/** Matches values that mean the same in SQL and in a conf file: no quotes, variables, escapes or surrounding spaces. */
const PLAIN = /^[\w.,:;/@%+=~*()-]+( [\w.,:;/@%+=~*()-]+)*$/;
const FORMS = {
  truth: /^(true|false)$/,
  whole: /^(0|-?[1-9]\d*)$/,
  number: /^-?(0|[1-9]\d*)(\.\d+)?$/,
  memory: PLAIN,
};

/**
 * Returns a value in the form in which StarRocks shows it.
 * @param written in the conf file; undefined without a line, which means the default
 * @returns null if a running node might read it in another way than one that starts
 */
function shownAs(
  node: FeOrBe,
  name: string,
  written: string | undefined,
  release: string,
): string | null {
  const byDefault = certainDefault(node, name, release);
  const value = written ?? (byDefault == null ? null : toConfSyntax(byDefault));
  if (value === null) return null;

  const kind = confValueKind(`${node}_conf`, name, release);
  const shown = kind === 'truth' ? String(parseConfBoolean(value)) : value;
  return PLAIN.test(shown) && (kind === undefined || FORMS[kind].test(shown)) ? shown : null;
}

/**
 * Returns the conf file `text` with the named settings put back to their lines in `old`. In both files, these settings
 * must be lines from cluster.yaml.
 */
function withOldLines(text: string, old: string, names: ReadonlySet<string>): string {
  const isNamed = (line: string): boolean => names.has(/^\s*([\w.]+)\s*=/.exec(line)?.[1] ?? '');
  const [above = '', below = ''] = text.split(`\n${USER_CONF_SECTION_HEADING}\n`);
  const lines = [
    ...below.split('\n').filter(line => line !== '' && !isNamed(line)),
    ...old.split('\n').filter(isNamed),
  ];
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
  desired: ClusterJson,
  { declaredText, deployedText, runningMemoryLimitBytes, recordedDigests }: LiveChangeSources,
  world: Pick<World, 'hosts'>,
): Readonly<Record<string, MemoryChange>> {
  const sources: DigestSources = { declaredText, deployedText, recordedDigests, releases: desired };
  const changesByKey: Record<string, MemoryChange> = {};

  for (const node of servicePlacementsOf(desired.hosts).nodes) {
    const { host, service, key } = node;
    const runningDigest = findNodeContainer(world.hosts, key)?.digest;
    if (runningDigest === undefined || runningDigest === service.digest) continue;

    const env = declaredText(host.address, '.env') ?? '';
    const oldLimit = runningMemoryLimitBytes(host.address, service);
    const newLimit = memoryLimitInEnv(env, service);
    const envPath = `${service.name}.env`;
    const keepsShare =
      shareIn(deployedText(host.address, envPath)) === shareIn(declaredText(host.address, envPath));
    if (oldLimit === newLimit && keepsShare) continue;

    const limitGivesDigest = (limit: number, digest: string): boolean =>
      givesDigest(sources, node, digest, {
        '.env': env.replace(lineOf(service), `${variableOf(service)}=${limit}`),
      });
    const isOnlyDifference =
      keepsShare &&
      limitGivesDigest(oldLimit, runningDigest) &&
      limitGivesDigest(newLimit, service.digest);
    changesByKey[key] = {
      old_limit_bytes: oldLimit,
      new_limit_bytes: newLimit,
      ...(isOnlyDifference && { from_digest: runningDigest }),
    };
  }

  return changesByKey;
}
