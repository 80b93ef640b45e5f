import { parseDocument } from 'yaml';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { envKeysOutsideDigest, withoutEnvKeys } from '#compiler/emit/env-files.ts';
import { holdsSecret } from '#compiler/rules/secret-detection.ts';
import { redactText } from '../../../base/safe-text/redact.ts';
import { nodeServicesOf } from '../nodes/placement.ts';
import { nodeKey } from '../world.ts';
import type { DefaultSources } from './default-sources.ts';
import { diffLiveSettings } from './live-changes.ts';
import { parseCompiledConf } from './parse-conf.ts';

/** Whether the file has lines `key = value`. */
export const isKeyValueFile = (path: string): boolean => /\.(conf|env)$/.test(path);

/** A change whose values have more characters than this, such as JVM options, is shown without its values. */
const MAX_VALUES_LENGTH = 60;

const CHANGES_SHOWN = 3;

/**
 * Names the settings that differ between two versions of a conf file or env file: `qe_max_connection 4096 → 4097`.
 * @returns '' if no setting differs
 */
export const describeSettingChanges = (
  before: string,
  after: string,
  secrets: readonly string[] = [],
): string =>
  describeValueChanges(parseCompiledConf(before, {}), parseCompiledConf(after, {}), secrets);

/**
 * Like `describeSettingChanges`, for a machine's file. If only some lines need a restart, it says which.
 * @param release the declared one, or the answers of the running node
 */
export function describeFileChanges(
  path: string,
  release: string | DefaultSources,
  before: string,
  after: string,
  secrets: readonly string[] = [],
): string {
  if (path.endsWith('.env')) {
    const unread = envKeysOutsideDigest(path);
    return describeSettingChanges(
      withoutEnvKeys(before, unread),
      withoutEnvKeys(after, unread),
      secrets,
    );
  }

  const node = path.endsWith('/fe.conf') ? 'fe' : 'be';
  const defaults = typeof release === 'string' ? { release } : release;
  const live = diffLiveSettings(node, defaults, {
    deployedConfText: before,
    declaredConfText: after,
    settingsBeingChanged: [],
  });

  const describeChangesOf = (isIncluded: (name: string) => boolean): string => {
    const valuesIn = (text: string) =>
      new Map([...parseCompiledConf(text, {})].filter(([name]) => isIncluded(name)));
    return describeValueChanges(valuesIn(before), valuesIn(after), secrets);
  };
  const liveChanges = describeChangesOf(name => name in live);
  const restartChanges = describeChangesOf(name => !(name in live));

  return liveChanges && restartChanges
    ? `${restartChanges} needs the restart, but ${liveChanges} does not`
    : describeSettingChanges(before, after, secrets);
}

/**
 * Names the values that differ between two maps, such as `qe_max_connection 4096 → 4097`; '' if none does.
 * @param secrets a value with one of these is not shown, whatever its name is
 */
export function describeValueChanges(
  before: ReadonlyMap<string, string>,
  after: ReadonlyMap<string, string>,
  secrets: readonly string[],
): string {
  const names = [...new Set([...before.keys(), ...after.keys()])].filter(
    name => before.get(name) !== after.get(name),
  );
  const changes = [
    ...new Set(names.map(name => describeChange(name, before.get(name), after.get(name), secrets))),
  ];

  const moreNote =
    changes.length > CHANGES_SHOWN ? ` and ${changes.length - CHANGES_SHOWN} more settings` : '';
  return `${changes.slice(0, CHANGES_SHOWN).join(', ')}${moreNote}`;
}

/** The variables of the env files that people know by another name, which is their key in cluster.yaml. */
const KEYS_BY_VARIABLE: ReadonlyMap<string, string> = new Map([
  ['DEFAULT_REPLICATION_NUM', 'default_replication_num'],
  ['FE_HEAP_MIB', 'heap'],
  ['BE_MEM_LIMIT', 'mem_limit'],
  ['BE_STORAGE_ROOT_PATH', 'be.storage'],
  ['BE_STORAGE_PATHS', 'be.storage'],
]);

/** Bytes in the unit of the variables that hold a size as a bare number. */
const UNITS_BY_VARIABLE: Readonly<Record<string, number>> = {
  FE_HEAP_MIB: 2 ** 20,
  BE_MEM_LIMIT: 1,
};

/** Returns a size as cluster.yaml would have it. It is not rounded to G, so that a small change still shows. */
function withUnit(variable: string, value: string | undefined): string | undefined {
  const mib = ((UNITS_BY_VARIABLE[variable] ?? Number.NaN) * Number(value || Number.NaN)) / 2 ** 20;
  if (!Number.isInteger(mib)) return value;
  return mib % 1024 === 0 ? `${mib / 1024}G` : `${mib}M`;
}

function describeChange(
  variable: string,
  before: string | undefined,
  after: string | undefined,
  secrets: readonly string[],
): string {
  const oldValue = withUnit(variable, before);
  const newValue = withUnit(variable, after);
  const name = KEYS_BY_VARIABLE.get(variable) ?? variable;
  // These values are paths inside the container, which nobody has written.
  if (name === 'be.storage') return `a change to ${name}`;

  const values = [oldValue ?? '', newValue ?? ''];
  const isSecret = (value: string): boolean =>
    holdsSecret(name, value) || redactText(value, secrets) !== value;
  if (values.some(isSecret) || values.join('').length > MAX_VALUES_LENGTH)
    return `a change to ${name}`;
  if (oldValue === undefined) return `${name} = ${newValue}`;
  return `${name} ${oldValue} → ${newValue ?? 'default'}`;
}

/** The files of a machine from which Compose makes its containers. */
export const CONTAINER_DEFINITION_FILES: readonly string[] = ['docker-compose.yml', '.env'];

/** Returns the text of a machine's file; undefined if there is none or it is not known. */
type ReadDefinitionFile = (address: string, path: string) => string | undefined;

type Keys = Readonly<Record<string, unknown>>;

/**
 * Describes the changed values in each node's container definition, such as `FLAG true → True`, by `address/service`.
 * Leaves out nodes without a change, and nodes whose old definition is unknown.
 */
export function describeContainerDefinitionChanges(
  hosts: readonly CompiledHost[],
  {
    deployedText,
    declaredText,
  }: { readonly deployedText: ReadDefinitionFile; readonly declaredText: ReadDefinitionFile },
  secrets: readonly string[] = [],
): Readonly<Record<string, string>> {
  // Machines of the same shape have the same Compose file.
  const servicesByCompose = new Map<string, Keys>();
  const valuesIn = ([compose = '', env = '']: readonly (string | undefined)[], service: string) => {
    const services = servicesByCompose.get(compose) ?? servicesIn(compose);
    servicesByCompose.set(compose, services);
    return services[service] === undefined
      ? undefined
      : valuesOf(keysOf(services[service]), parseCompiledConf(env, {}));
  };

  const changes = hosts.flatMap(host => {
    const before = CONTAINER_DEFINITION_FILES.map(path => deployedText(host.address, path));
    const after = CONTAINER_DEFINITION_FILES.map(path => declaredText(host.address, path));
    if (before.every((text, index) => text === after[index])) return [];

    return nodeServicesOf(host).flatMap(({ name }) => {
      const oldValues = valuesIn(before, name);
      const newValues = valuesIn(after, name);
      if (oldValues === undefined || newValues === undefined) return [];

      const change = describeValueChanges(oldValues, newValues, secrets);
      return change === '' ? [] : [[nodeKey(host.address, name), change] as const];
    });
  });
  return Object.fromEntries(changes);
}

export const keysOf = (value: unknown): Keys =>
  typeof value === 'object' && value !== null ? (value as Keys) : {};

/** Returns the `services` mapping of a Compose file; {} if the file is damaged and cannot be parsed. */
export function servicesIn(compose: string): Keys {
  try {
    const document = parseDocument(compose);
    return document.errors.length > 0 ? {} : keysOf(keysOf(document.toJS())['services']);
  } catch {
    return {};
  }
}

/**
 * Returns a Compose service's variables, user, names, CPU settings and ulimits, by name. Leaves out the image and the memory
 * limit, because a plan describes those separately.
 */
function valuesOf(service: Keys, env: ReadonlyMap<string, string>): Map<string, string> {
  const {
    environment,
    ulimits,
    command,
    cpuset,
    cpu_quota,
    'x-memory-nodes': memory_nodes,
  } = service;

  // `environment` is a list in a compiled file, but a mapping in one that `docker compose config` saved on a machine.
  const variables = Array.isArray(environment)
    ? environment.map(line => String(line).split(/=(.*)/s))
    : Object.entries(keysOf(environment));

  const words = Array.isArray(command) ? command.map(String) : [];
  const run_as = words.find((_, index) => words[index - 1]?.endsWith('/as-user.sh'));
  const namesIndex = words.findIndex(word => word.endsWith('/with-names.sh'));
  const extra_hosts =
    namesIndex < 0 ? undefined : words.slice(namesIndex + 1, words.indexOf('--')).join(', ');
  const limits = Object.entries(keysOf(ulimits)).map(([name, limit]) => [
    name,
    keysOf(limit)['hard'] ?? limit,
  ]);

  const filledIn = (value: unknown): string =>
    String(value).replace(/\$\$|\$\{(\w+)\}/g, (whole, name?: string) =>
      name === undefined ? '$' : (env.get(name) ?? whole),
    );

  const options = Object.entries({ run_as, extra_hosts, cpuset, memory_nodes, cpu_quota });
  return new Map(
    [...variables, ...options, ...limits].flatMap(([name, value]) =>
      value === undefined ? [] : [[String(name), filledIn(value)] as const],
    ),
  );
}
