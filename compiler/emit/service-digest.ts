import { parse } from 'yaml';
import type { CompiledHost, ServiceName } from '../contract/cluster-json.ts';
import { isFeDefault } from '../releases/known-settings.ts';
import { canonicalJson } from './declared-digests.ts';
import { type EnvValues, envKeysForJoiningCluster, withoutEnvKeys } from './env-files.ts';
import {
  CONF_LINES_ONLY_IN_V010,
  composeServiceAsInV010,
  fileDigestAsInV010,
  linesWithoutCommentsOrBlanks,
  toV020FileLayout,
} from './legacy-digests.ts';
import type { MountedFile } from './mounted-file.ts';
import { composeServiceJson, type RenderCache } from './render-cache.ts';
import { isConfFile } from './service-folders.ts';
import { sha256 } from './sha256.ts';

export interface ServiceDigestInputs {
  readonly name: ServiceName;
  /** JSON of the service, with `${NAME}` for the variables of .env. */
  readonly definitionJson: string;
  /** The variables of .env, without the digests. */
  readonly env: EnvValues;
  readonly deploy_dir: string;
  readonly files: readonly MountedFile[];
  readonly cache: RenderCache;
}

const ENV_FILE = /^[^/]+\.env$/;

/** The capacity of a storage folder, which StarRocks ignores. */
const CAPACITY = /,capacity:\d+/g;

/**
 * Returns the digest of a service that is new or has changed. It covers the service as Compose renders it, the files
 * that it mounts, and its env without the variables for joining the cluster, all in the layout of release 0.2.0.
 */
export const serviceDigest = (of: ServiceDigestInputs): string => serviceDigestHasher(of)(serviceAddress(of));

/** Returns a service's digest for a machine's address. One function serves all machines that differ only in address. */
export type AddressToDigestFunction = (address: string) => string;

export const serviceDigestHasher = (of: ServiceDigestInputs): AddressToDigestFunction =>
  hashPerAddress(of, 'service', any =>
    digestInput(any, renderDefinition(any), (path, text) => of.cache.fileDigest(path, text)),
  );

/** Matches the HOST_IP line, the only line in which the files of otherwise equal machines differ. */
const OWN_ADDRESS = /^HOST_IP=([\w.:-]+)$/m;

/** Returns the address of the machine; '' for a service without an env file. */
export const serviceAddress = ({ name, files }: ServiceDigestInputs): string =>
  OWN_ADDRESS.exec(files.find(file => file.services.includes(name) && ENV_FILE.test(file.path))?.text ?? '')?.[1] ?? '';

/** Returns the file with HOST_IP set to this address, if it is an env file. */
export const replaceHostIpInEnvFile = (file: MountedFile, address: string): MountedFile =>
  ENV_FILE.test(file.path) ? { ...file, text: file.text.replace(OWN_ADDRESS, () => `HOST_IP=${address}`) } : file;

/**
 * Placeholder for the HOST_IP line. A definition may contain the same text, so only the last match is replaced: the env
 * file comes last, and no real value in it can look like this.
 */
const ANY_ADDRESS = 'HOST_IP=<any>';

/**
 * Returns a function that hashes the result of `make` for an address. `make` runs once for all machines that differ
 * only in their address.
 * @param what part of the cache key; it must cover all inputs of `make` other than `of`
 * @param make must keep the HOST_IP line as it is
 */
function hashPerAddress(
  of: ServiceDigestInputs,
  what: string,
  make: (of: ServiceDigestInputs) => string,
): AddressToDigestFunction {
  const { name, definitionJson, cache } = of;
  const own = of.files.filter(file => file.services.includes(name));
  const env = own.find(({ path }) => ENV_FILE.test(path));
  const [line] = OWN_ADDRESS.exec(env?.text ?? '') ?? [];
  if (env === undefined || line === undefined) return () => sha256(make(of));
  const any = { ...env, text: env.text.replace(line, ANY_ADDRESS) };
  const texts = own.map(file => [file.path, file === env ? any.text : cache.sha256(file.text)]);
  const made = cache.once(definitionJson, JSON.stringify([what, name, of.env, of.deploy_dir, texts]), () =>
    make({ ...of, files: own.map(file => (file === env ? any : file)) }),
  );
  const at = made.lastIndexOf(ANY_ADDRESS);
  return address => sha256(`${made.slice(0, at)}HOST_IP=${address}${made.slice(at + ANY_ADDRESS.length)}`);
}

/** Whether release 0.1.0 gave this digest to a service with these settings. */
export function isDigestFromV010(given: string, of: ServiceDigestInputs): boolean {
  const [, address = ''] = OWN_ADDRESS.exec(of.files.find(({ path }) => ENV_FILE.test(path))?.text ?? '') ?? [];
  const definition = composeServiceAsInV010(renderDefinition(of), address);
  return CONF_LINES_ONLY_IN_V010.some(
    lines => given === sha256(digestInput(of, definition, (path, text) => fileDigestAsInV010(path, text, lines))),
  );
}

/** Returns the text that a digest is the hash of. */
function digestInput(
  { name, files }: ServiceDigestInputs,
  definition: string,
  fileDigest: (path: string, text: string) => string,
): string {
  const mounted = files
    .filter(file => file.services.includes(name))
    .map(({ path, text }) =>
      ENV_FILE.test(path)
        ? [path, toV020FileLayout(path, withoutEnvKeys(text, envKeysForJoiningCluster(path)))]
        : [path, fileDigest(path, text)],
    )
    .sort(([a = ''], [b = '']) => (a < b ? -1 : 1));
  return JSON.stringify([definition, mounted]);
}

/**
 * Returns a Compose service with its .env variables filled in and its paths made absolute, as `docker compose config`
 * does. A change of deploy_dir therefore changes the digest too.
 */
const renderDefinition = ({ definitionJson, env, deploy_dir }: ServiceDigestInputs): string =>
  definitionJson
    // Skip `$$`, Compose's escape for a literal `$`: a name after it is not a variable.
    .replace(/\$\$|\$\{([A-Z0-9_]+)\}/g, (all, name?: string) => (name === undefined ? all : String(env[name])))
    // Make paths that begin with `./` absolute. An escaped quote is inside a value, and begins no path.
    .replace(/(?<!\\)"\.\//g, () => `"${deploy_dir}/`);

/**
 * Returns a function that hashes a service's effective configuration for a machine's address. The hash ignores the
 * order of settings, and settings that have no effect.
 * @param release the StarRocks release, which determines the defaults
 */
export const effectiveConfigHasher = (of: ServiceDigestInputs, release: string): AddressToDigestFunction =>
  hashPerAddress(of, `effect on ${release}`, any => effectText(any, release));

function effectText(of: ServiceDigestInputs, release: string): string {
  const mounted = of.files
    .filter(file => file.services.includes(of.name))
    .map(({ path, text }) => {
      if (ENV_FILE.test(path))
        return [
          path,
          linesWithoutCommentsOrBlanks(
            withoutEnvKeys(text, envKeysForJoiningCluster(path)).replace(CAPACITY, ''),
          ).sort(),
        ];
      return [path, isConfFile(path) ? effectiveLines(path, text, release) : of.cache.fileDigest(path, text)];
    });
  const definition = JSON.parse(renderDefinition(of)) as Definition;
  return canonicalJson([
    effectiveDefinition(definition, JSON.stringify([definition.command, mounted])),
    mounted.sort(),
  ]);
}

const effectiveLines = (path: string, text: string, release: string): string[] =>
  linesWithoutCommentsOrBlanks(text)
    .filter(line => {
      const [, name = '', value = ''] = /^(\w+) = (.*)$/.exec(line) ?? [];
      return path !== 'conf/fe/fe.conf' || isFeDefault(name, value, release) !== true;
    })
    .sort();

type Volume = string | { readonly target: string };

interface Definition {
  readonly command?: readonly string[];
  readonly environment?: readonly string[];
  readonly volumes: readonly Volume[];
}

/**
 * Returns a Compose service in sorted form, without variables and mounted scripts that have no effect.
 * @param named all text that may start a script or read a file of the container
 */
function effectiveDefinition(
  { command = [], environment = [], volumes, ...others }: Definition,
  named: string,
): object {
  const names = command.indexOf('--');
  return {
    ...others,
    command: [...command.slice(0, names + 1).sort(), ...command.slice(names + 1)],
    environment: environment.filter(variable => !isAppEnvVariable(variable.split('=')[0] ?? '')).sort(),
    volumes: volumes
      .filter(one => typeof one === 'string' || !isUnusedScript(one.target, named))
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
  cache: RenderCache,
): ServiceDigestInputs {
  const { services } = parse(files.get('docker-compose.yml') ?? '{}') as { services?: Record<string, object> };
  const definition = composeServiceJson(services?.[name] ?? {});
  const mounted = host.files.flatMap(({ path, mode, service }): MountedFile[] => {
    // A file without a `service` is mounted by several services or by none, so look for its path in the Compose
    // service.
    const isMounted = service === name || (service === null && definition.includes(`/${path}`));
    return isMounted ? [{ path, mode, text: files.get(path) ?? '', services: [name] }] : [];
  });
  const env = envOf(files.get('.env') ?? '');
  return { name, definitionJson: definition, env, deploy_dir: host.deploy_dir, files: mounted, cache };
}

const envOf = (text: string): EnvValues =>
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
 * @param named all text that could start a script in the container, such as its conf file and its environment
 */
export const isUnusedScript = (target: string, named: string): boolean =>
  target.endsWith('.sh') && !named.includes(target);
