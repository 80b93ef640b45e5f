import { parse } from 'yaml';
import type { CompiledHost, ServiceName } from '../contract/cluster-json.ts';
import { HOME_IN_DEFAULTS } from '../releases/known-settings.ts';
import { certainDefault } from '../releases/live-settings.ts';
import {
  linesWithoutCommentsOrBlanks,
  mountedFileDigest,
  toHashedLayout,
  withoutConfinement,
} from '../stored/earlier-digests.ts';
import { HTTP_LOGIN_CONF_DEFAULTS, USER_CONF_SECTION_HEADING } from './conf.ts';
import { canonicalJson } from './declared-digests.ts';
import { type EnvValues, envKeysOutsideDigest, withoutEnvKeys } from './env-files.ts';
import type { MountedFile } from './mounted-file.ts';
import { isConfFile, STARROCKS_ROOT } from './service-folders.ts';
import { sha256 } from './sha256.ts';

export interface ServiceDigestInputs {
  readonly name: ServiceName;
  /** JSON of the service, with `${NAME}` for the variables of .env. */
  readonly definitionJson: string;
  /** The variables of .env, without the digests. */
  readonly env: EnvValues;
  readonly deploy_dir: string;
  readonly files: readonly MountedFile[];
}

export const ENV_FILE = /^[^/]+\.env$/;

/** The capacity of a storage folder, which StarRocks ignores. */
const CAPACITY = /,capacity:\d+/g;

/**
 * Returns the digest of a service that is new or has changed. It covers the service as Compose renders it, the files
 * that it mounts, and its env without the variables for joining the cluster, all in a layout that never changes.
 */
export const serviceDigest = (inputs: ServiceDigestInputs): string =>
  sha256(digestInput(inputs, renderDefinition(inputs), mountedFileDigest));

/** Returns a Compose service as JSON for hashing. It omits the digest label, because a digest cannot cover itself. */
export const composeServiceJson = (service: object): string =>
  JSON.stringify(service, (key, value) => (key === 'starrocks-ha.digest' ? undefined : value));

/** Returns the text that a digest is the hash of. */
export function digestInput(
  { name, files }: ServiceDigestInputs,
  definition: string,
  fileDigest: (path: string, text: string) => string,
): string {
  const mounted = files
    .filter(file => file.services.includes(name))
    .map(({ path, text }) =>
      ENV_FILE.test(path)
        ? [path, toHashedLayout(path, withoutEnvKeys(text, envKeysOutsideDigest(path)))]
        : [path, fileDigest(path, text)],
    )
    .sort(([a = ''], [b = '']) => (a < b ? -1 : 1));
  return JSON.stringify([definition, mounted]);
}

/**
 * Returns a Compose service with its .env variables filled in and its paths made absolute, as `docker compose config`
 * does. A change of deploy_dir therefore changes the digest too.
 */
export const renderDefinition = ({
  definitionJson,
  env,
  deploy_dir,
}: ServiceDigestInputs): string =>
  withoutConfinement(definitionJson)
    // Skip `$$`, Compose's escape for a literal `$`: a name after it is not a variable.
    .replace(/\$\$|\$\{([A-Z0-9_]+)\}/g, (match, name?: string) =>
      name === undefined ? match : String(env[name]),
    )
    // Make paths that begin with `./` absolute. An escaped quote is inside a value, and begins no path.
    .replace(/(?<!\\)"\.\//g, () => `"${deploy_dir}/`);

/**
 * Returns the hash of a service's effective configuration. The hash ignores the
 * order of settings, and settings that have no effect.
 * @param release the StarRocks release, which determines the defaults
 */
export const hashEffectiveConfig = (inputs: ServiceDigestInputs, release: string): string =>
  sha256(effectiveConfigText(inputs, release));

function effectiveConfigText(inputs: ServiceDigestInputs, release: string): string {
  const mounted = inputs.files
    .filter(file => file.services.includes(inputs.name))
    .map(({ path, text }) => {
      if (ENV_FILE.test(path)) return [path, effectiveEnvLines(path, text)];
      if (isConfFile(path)) return [path, effectiveConfLines(path, text, release)];
      return [path, mountedFileDigest(path, text)];
    });

  const definition = JSON.parse(renderDefinition(inputs)) as Definition;
  const referringText = JSON.stringify([definition.command, mounted]);
  return canonicalJson([effectiveDefinition(definition, referringText), mounted.sort()]);
}

function effectiveEnvLines(path: string, text: string): string[] {
  const effective = withoutEnvKeys(text, envKeysOutsideDigest(path)).replace(CAPACITY, '');
  return linesWithoutCommentsOrBlanks(effective).sort();
}

const effectiveConfLines = (path: string, text: string, release: string): string[] =>
  linesWithoutCommentsOrBlanks(withoutDefaultLogin(text))
    .filter(line => {
      const [, name = '', value = ''] = /^(\w+) = (.*)$/.exec(line) ?? [];
      return path !== 'conf/fe/fe.conf' || !repeatsFeDefault(name, value, release);
    })
    .sort();

const DEFAULT_LOGIN_LINE = new RegExp(
  `^(${Object.keys(HTTP_LOGIN_CONF_DEFAULTS).join('|')}) = .*`,
  'gm',
);

/** A running BE may lack the login that the compiler has written. So the same line in `be_conf` is a change. */
function withoutDefaultLogin(text: string): string {
  const [compilerPart = '', ...userPart] = text.split(USER_CONF_SECTION_HEADING);
  return [compilerPart.replace(DEFAULT_LOGIN_LINE, ''), ...userPart].join('');
}

/** A line that the hash leaves out never reaches a running node, so no default of another patch may decide this. */
function repeatsFeDefault(name: string, value: string, release: string): boolean {
  const byDefault = certainDefault('fe', name, release);
  return (
    value === byDefault || value === byDefault?.replace(HOME_IN_DEFAULTS, `${STARROCKS_ROOT}/fe`)
  );
}

type Volume = string | { readonly target: string };

interface Definition {
  readonly command?: readonly string[];
  readonly environment?: readonly string[];
  readonly volumes: readonly Volume[];
}

/**
 * Returns a Compose service in sorted form, without variables and mounted scripts that have no effect.
 * @param referringText all text that may start a script or read a file of the container
 */
function effectiveDefinition(
  { command = [], environment = [], volumes, ...otherKeys }: Definition,
  referringText: string,
): object {
  // The extra hosts appear before `--`, and their order has no effect.
  const extraHostsEnd = command.indexOf('--') + 1;

  return {
    ...otherKeys,
    command: [...command.slice(0, extraHostsEnd).sort(), ...command.slice(extraHostsEnd)],
    environment: environment
      .filter(variable => !isAppEnvVariable(variable.split('=')[0] ?? ''))
      .sort(),
    volumes: volumes
      .filter(volume => typeof volume === 'string' || !isUnusedScript(volume.target, referringText))
      .map(canonicalJson)
      .sort(),
  };
}

/**
 * Collects the inputs of a service's digest from the compiled folder of its machine.
 * @param files texts by path
 */
export function digestInputsFromHostFolder(
  host: CompiledHost,
  name: ServiceName,
  files: ReadonlyMap<string, string>,
): ServiceDigestInputs {
  const { services } = parse(files.get('docker-compose.yml') ?? '{}') as {
    services?: Record<string, object>;
  };
  const definition = composeServiceJson(services?.[name] ?? {});

  const mounted = host.files.flatMap(({ path, mode, service }): MountedFile[] => {
    // A file without a `service` is mounted by several services or by none, so look for its path in the Compose
    // service.
    const isMounted = service === name || (service === null && definition.includes(`/${path}`));
    return isMounted ? [{ path, mode, text: files.get(path) ?? '', services: [name] }] : [];
  });

  const env = parseEnvValues(files.get('.env') ?? '');
  return { name, definitionJson: definition, env, deploy_dir: host.deploy_dir, files: mounted };
}

const parseEnvValues = (text: string): EnvValues =>
  Object.fromEntries(
    text.split('\n').flatMap(line => {
      const [, key, value = ''] = /^(\w+)=(.*)$/.exec(line) ?? [];
      return key === undefined ? [] : [[key, value] as const];
    }),
  );

/**
 * Variables of app.env, which hand-made containers often have. StarRocks does not read them, so adding or removing them
 * restarts nothing.
 */
const APP_ENV_VARIABLES = new Set(['KAFKA_HOST', 'LOCAL_HOST']);

export const isAppEnvVariable = (variable: string): boolean => APP_ENV_VARIABLES.has(variable);

/**
 * Whether a mounted file is a script that nothing refers to, such as the entrypoint of a hand-made container. Adding or
 * removing it restarts nothing.
 * @param referringText all text that could start a script in the container, such as its conf file and its environment
 */
export const isUnusedScript = (target: string, referringText: string): boolean =>
  target.endsWith('.sh') && !referringText.includes(target);
