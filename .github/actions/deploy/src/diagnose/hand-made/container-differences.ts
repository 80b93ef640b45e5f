import { parse } from 'yaml';
import { isAppEnvVariable, isUnusedScript } from '#compiler/emit/service-digest.ts';
import { isReservedEnvName } from '#compiler/rules/environment.ts';
import { holdsSecret } from '#compiler/rules/secret-detection.ts';
import type { HandMadeContainer } from '../../planner/world/world.ts';

/** How reports name the `ulimits` of cluster.yaml for which this tool sets no default. */
const LIMITS = { core: 'limit on core files', memlock: 'limit on locked memory', stack: 'limit on stacks' };

/** The part of a service in the compiled docker-compose.yml that its user has written into cluster.yaml. */
interface ComposeService {
  readonly command?: readonly string[];
  readonly volumes?: readonly (string | { readonly source: string; readonly target: string })[];
  readonly environment?: readonly string[];
  readonly cpu_quota?: number;
  readonly cpuset?: string;
  readonly 'x-memory-nodes'?: string;
  readonly ulimits?: Readonly<Record<string, { readonly hard: number | string }>>;
}

/**
 * Returns a phrase for each difference between a manually started container and the one that a deploy would create. The
 * phrases never quote the values of environment variables, because some are secrets.
 * @param compose the text of the compiled docker-compose.yml
 * @param secrets names of the environment variables through which a deploy passes secrets
 */
export function containerDifferences(
  hand: HandMadeContainer,
  compose: string,
  secrets: readonly string[] = [],
): string[] {
  const service = serviceOf(hand.service, compose);
  const kind = hand.service === 'starrocks-fe' ? 'fe' : 'be';
  const cpus = service.cpu_quota === undefined ? undefined : service.cpu_quota / 100_000;
  return [
    ...userDifference(hand.user, service.command ?? []),
    ...environmentDifferences(hand, service, { kind, secrets }),
    ...limitDifference('CPU limit', `resources.${kind}_cpus`, hand.cpus, cpus),
    ...(kind === 'be' ? limitDifference('set of CPUs', 'be.cpuset', hand.cpuset, service.cpuset) : []),
    ...limitDifference(
      'set of NUMA nodes',
      kind === 'be' ? 'be.memory_nodes' : 'resources.memory_nodes',
      hand.memory_nodes,
      service['x-memory-nodes'],
    ),
    ...Object.entries(LIMITS).flatMap(([name, words]) =>
      limitDifference(words, `ulimits.${name}`, hand.limits?.[name], service.ulimits?.[name]?.hard),
    ),
    ...lostHostNames(hand.extra_hosts ?? [], service.command ?? []),
    ...lostMounts(hand, mountsOf(service), kind),
  ];
}

/**
 * Returns a phrase if the existing container runs as another user than its replacement would.
 * @param command the new container's command, in which the user id follows the path of as-user.sh
 */
function userDifference(is = 'root', command: readonly string[]): string[] {
  const wanted = command[command.findIndex(word => word.endsWith('/as-user.sh')) + 1] ?? '';
  const next = /^\d+(:\d+)?$/.test(wanted) ? wanted : 'root';
  const first = (user: string): string => user.replace(/^(root|0)$/, '0').split(':')[0] ?? '';
  return first(is) === first(next) ? [] : [`it runs as the user ${is}, and the next one as ${next}: see \`run_as\``];
}

/** Returns the mounts of a Compose service, as a map from the path in the container to the path on the machine. */
const mountsOf = ({ volumes = [] }: ComposeService): ReadonlyMap<string, string> =>
  new Map(
    volumes.map(volume => {
      if (typeof volume === 'object') return [volume.target, volume.source] as const;
      const [source = '', target = ''] = volume.split(':');
      return [target, source] as const;
    }),
  );

/**
 * Matches the container paths that this tool mounts itself. They are not reported as lost mounts; the data folders
 * among them are compared separately when the container is taken over.
 */
const MANAGED_MOUNT =
  /^\/opt\/starrocks\/(fe|be|cn)(\/(meta|log|plugins|spill|storage(-\d+)?|conf(\/(fe|be|cn)\.conf)?))?$|^\/etc\/hosts$/;

function lostMounts(
  { mounts, conf, env }: HandMadeContainer,
  wanted: ReadonlyMap<string, string>,
  kind: 'fe' | 'be',
): string[] {
  // Mounts of the data, log and spill folders that the conf names are not lost: cluster.yaml has separate keys for
  // them.
  const folders = (conf ?? '').match(/^\s*(storage_root_path|\w+_dir)\s*=.*$/gm)?.join('\n') ?? '';
  const named = [conf ?? '', ...Object.values(env)].join('\n');
  const lost = Object.entries(mounts).filter(
    ([target]) =>
      !isUnusedScript(target, named) && !MANAGED_MOUNT.test(target) && !wanted.has(target) && !folders.includes(target),
  );
  return lost.map(([target, source]) => {
    const name = target.replace(`/opt/starrocks/${kind}/conf/`, '');
    return `it would lose ${target}; keep it with \`${kind}_files: { ${name}: ${source} }\``;
  });
}

/**
 * Returns a phrase that lists the container's extra /etc/hosts entries (`name:address`) that its replacement would
 * lack. The replacement gets its entries as `address name` arguments of its command.
 */
function lostHostNames(given: readonly string[], command: readonly string[]): string[] {
  const wanted = new Set(command);
  const lost = given.filter(entry => {
    const [name = '', ...address] = entry.split(/[:=]/);
    return !wanted.has(`${address.join(':').replace(/^\[|\]$/g, '')} ${name}`);
  });
  return lost.length === 0 ? [] : [`it would lose the names ${lost.join(', ')}; keep them with \`extra_hosts\``];
}

function serviceOf(name: string, compose: string): ComposeService {
  const file = parse(compose) as { services?: Readonly<Record<string, ComposeService>> } | null;
  return file?.services?.[name] ?? {};
}

const SPILL_PATH = '/opt/starrocks/be/spill';

/**
 * Reports the spill folder of a hand-made BE, if it is on the machine and the new container would not use it. A spill
 * folder inside the container does not matter.
 * @param folder what the conf file of the running BE names
 */
export function describeSpillFolderMismatch(hand: HandMadeContainer, compose: string, folder: string): string[] {
  const at = Object.keys(hand.mounts).find(mount => folder === mount || folder.startsWith(`${mount}/`));
  if (at === undefined) return [];
  const is = `${hand.mounts[at]}${folder.slice(at.length)}`;
  return mountsOf(serviceOf(hand.service, compose)).get(SPILL_PATH) === is
    ? []
    : [`it spills to ${is}; keep that with \`folders.be_spill\``];
}

function environmentDifferences(
  { env, env_of_image }: HandMadeContainer,
  service: ComposeService,
  { kind, secrets }: { readonly kind: 'fe' | 'be'; readonly secrets: readonly string[] },
): string[] {
  const key = `${kind}_env`;
  const wanted = new Map(
    (service.environment ?? []).map(line => {
      const [name = '', ...value] = line.replaceAll('$$', () => '$').split('=');
      return [name, value.join('=')] as const;
    }),
  );
  const names = [...new Set([...Object.keys(env), ...wanted.keys()])].filter(
    // Skip the variables that come from the image: the new container gets them too.
    name =>
      !isReservedEnvName(name) &&
      !secrets.includes(name) &&
      (wanted.has(name) || !isAppEnvVariable(name)) &&
      env[name] !== wanted.get(name) &&
      (wanted.has(name) || !env_of_image.includes(name)),
  );
  return names.map(name => {
    const keeps = holdsSecret(name, env[name] ?? '') ? `${kind}_secrets` : key;
    if (!wanted.has(name)) return `it would lose the environment variable ${name}; keep it with \`${keeps}\``;
    if (env[name] === undefined) return `it has no environment variable ${name}, which \`${key}\` sets`;
    return `its environment variable ${name} has another value than \`${key}\` gives it`;
  });
}

type Limit = number | string | undefined;

const limitDifference = (name: string, key: string, is: Limit, wanted: Limit): string[] =>
  is === wanted ? [] : [`its ${name} (\`${key}\`) is ${is ?? 'unset'} instead of ${wanted ?? 'unset'}`];
