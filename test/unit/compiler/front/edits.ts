/** Edits of every key of cluster.yaml, and what the compiler makes of them. `npm run docs` tries them too. */
import { parse } from 'yaml';
import { compile } from '#compiler/compile.ts';
import type {
  BeService,
  ClusterJson,
  CompiledHost,
  FeService,
} from '#compiler/contract/cluster-json.ts';
import { admissionsOf } from '#compiler/firewall/admissions.ts';
import {
  type KeyChangeImpact,
  type KeyChangeImpactKind,
  type SchemaKey,
  schemaKeys,
} from '#compiler/schema/keys.ts';
import type { BaseAndHeadConfigs } from '#deploy/planner/review/review.ts';
import { isProxy } from '#deploy/planner/world/nodes/placement.ts';
import { nodeKey } from '#deploy/planner/world/world.ts';

/** A mapping that only holds other keys: its own edit is the edits of those. */
export const holdsOnly = ({ types, path }: SchemaKey): boolean =>
  types.join() === 'object' && schemaKeys().some(({ parentPath }) => parentPath === path);

type Value = unknown;
type Tried = readonly (readonly [before: Value, after: Value])[];

const bothWays = (a: Value, b: Value): Tried => [
  [a, b],
  [b, a],
];

const ports = bothWays(19060, 29060);
const amounts = bothWays('6G', '8G');

/** Plain machines, one that keeps FE and BE whatever the defaults say, and the last one, which `hosts[]` means. */
const HOSTS = [
  { address: '192.168.1.10', fe: 'follower', be: {} },
  { address: '192.168.1.11' },
  { address: '192.168.1.12' },
  { address: '192.168.1.13' },
];

const keysFrom = (name: string) => ({
  'aws.s3.access_key': `${name}_ID`,
  'aws.s3.secret_key': `${name}_KEY`,
});

/** Edits of a key by its path, or else by its name, where the example of the schema is not enough. */
export const TRIED: Readonly<Record<string, Tried>> = {
  cluster: bothWays('analytics', 'reports'),
  version: bothWays('3.3.17', '3.3.18'),
  'starrocks.canary.version': bothWays('3.3.19', '3.3.20'),
  'starrocks.canary.hosts': bothWays(['192.168.1.12'], ['192.168.1.13']),
  'starrocks.canary.image': bothWays(undefined, 'mirror:5000/be:3.3.19'),
  password: [[false, true], ...bothWays(true, 'ANALYTICS_ROOT_PASSWORD')],
  master_host: bothWays('192.168.1.10', '192.168.1.11'),
  hosts: bothWays(HOSTS, [...HOSTS, '192.168.1.14']),
  address: bothWays('192.168.1.13', '192.168.1.14'),
  fe: [
    ...bothWays('follower', 'none'),
    ...bothWays('follower', 'observer'),
    ...bothWays('observer', 'none'),
  ],
  be: bothWays({}, 'none'),
  cn: bothWays(true, 'none'),
  cache: [...bothWays(undefined, ['/ssd1/cn']), ...bothWays(['/ssd1/cn'], ['/ssd2/cn'])],
  count: bothWays(1, 2),
  instances: bothWays([{}], [{}, {}]),
  storage: [[[{ path: '/disk1/be' }], [{ path: '/disk1/be' }, { path: '/disk2/be' }]]],
  path: bothWays('/disk1/be', '/disk2/be'),
  medium: [[undefined, 'SSD'], ...bothWays('HDD', 'SSD')],
  capacity: [[undefined, '1T'], ...bothWays('500G', '1T')],
  mem_limit: bothWays('10G', '12G'),
  'images.fe': bothWays('mirror:5000/fe:3.3.17', 'mirror:5000/fe:3.3.18'),
  'images.be': bothWays('mirror:5000/be:3.3.17', 'mirror:5000/be:3.3.18'),
  'images.login.user': bothWays('ci', 'deploy'),
  'images.login.password': bothWays('REGISTRY_PASSWORD', 'HUB_PASSWORD'),
  'monitoring.host': bothWays('192.168.1.12', '192.168.1.13'),
  'clients.hosts': bothWays(
    ['192.168.1.11', '192.168.1.12'],
    ['192.168.1.11', '192.168.1.12', '192.168.1.13'],
  ),
  'clients.address': [
    ...bothWays(undefined, '192.168.1.100'),
    ...bothWays('192.168.1.100', '192.168.1.101'),
  ],
  'shared_data.location': bothWays('hdfs://10.0.0.9:8020/a', 'hdfs://10.0.0.9:8020/b'),
  backup: bothWays(undefined, false),
  'backup.location': bothWays('s3://backups/a', 's3://backups/b'),
  'backup.properties': bothWays(
    { 'aws.s3.region': 'eu-central-1' },
    { 'aws.s3.region': 'eu-west-1' },
  ),
  'backup.secrets': bothWays(keysFrom('BACKUP'), keysFrom('S3')),
  default_replication_num: bothWays(1, 2),
  be_port: ports,
  be_http_port: ports,
  heartbeat_service_port: ports,
  brpc_port: ports,
  starlet_port: ports,
  http_port: ports,
  rpc_port: ports,
  query_port: ports,
  edit_log_port: ports,
  core: [...bothWays(undefined, 0), ...bothWays(0, -1)],
  fe_cpus: [...bothWays(undefined, 4), ...bothWays(4, 0.5)],
  be_cpus: bothWays(4, 16),
  location: [[undefined, 'rack:r1'], ...bothWays('rack:r1', 'rack:r2')],
  memory: [...bothWays(undefined, '96G'), ...bothWays('96G', '128G')],
  fe_heap: amounts,
  fe_conf: [[undefined, { max_query_retry_time: 3 }], ...bothWays({ max_query_retry_time: 3 }, {})],
  fe_env: [
    ...bothWays(undefined, { TZ: 'UTC' }),
    ...bothWays({ TZ: 'UTC' }, { TZ: 'Asia/Shanghai' }),
  ],
  be_files: [
    ...bothWays({ 'a.xml': '<a/>\n' }, { 'a.xml': '<b/>\n' }),
    ...bothWays({ '/etc/krb5.conf': '/etc/krb5.conf' }, { '/etc/krb5.conf': '/srv/krb5.conf' }),
  ],
  fe_meta: [
    ...bothWays(undefined, '/data/fe/meta'),
    ...bothWays('/data/fe/meta', '/disk2/fe/meta'),
  ],
  host: bothWays('gate', 'bastion.internal'),
};

type Tree = Readonly<Record<string, Value>>;

/** cluster.yaml is JSON here, which YAML reads too. Few replicas and an outage allowed: every edit can be carried out. */
export const PLAIN: Tree = {
  cluster: 'analytics',
  starrocks: { version: '3.3.18' },
  master_host: '192.168.1.10',
  default_replication_num: 1,
  allow_outage: true,
  hosts: HOSTS,
};

/** Memory is shared out differently where its sum is known. */
const MEASURED: Tree = {
  ...PLAIN,
  defaults: { resources: { memory: '64G' }, be: { mem_limit: '20G' } },
};

/** On object storage, machines have compute nodes and no BEs. */
const SHARED: Tree = {
  ...PLAIN,
  hosts: HOSTS.map(({ address }) => address),
  shared_data: { location: 'hdfs://10.0.0.9:8020/a' },
};

const BACKED_UP: Tree = {
  ...PLAIN,
  backup: {
    location: 's3://backups/a',
    properties: { 'aws.s3.region': 'eu-central-1' },
    secrets: keysFrom('BACKUP'),
  },
};

const WATCHED: Tree = { ...PLAIN, monitoring: { host: '192.168.1.13' } };

const PROXIED: Tree = {
  ...PLAIN,
  clients: { hosts: ['192.168.1.12', '192.168.1.13'], address: '192.168.1.100' },
};

/** What must stand beside a key that is written into a mapping of this name. */
const BESIDE: Readonly<Record<string, Tree>> = {
  storage: { path: '/disk1/be' },
  bastion: { host: 'gate' },
  canary: { version: '3.3.19', hosts: ['192.168.1.13'] },
  login: { user: 'ci', password: 'REGISTRY_PASSWORD' },
};

/** The file with a value at the path; of a list, in its last entry. */
function withValue(tree: Tree, [step = '', ...rest]: readonly string[], value: Value): Tree {
  const name = step.replace('[]', '');
  if (rest.length === 0) return { ...tree, [name]: value };
  const there = tree[name];
  const inside = (of: Value): Tree => withValue({ ...BESIDE[name], ...(of as Tree) }, rest, value);
  if (!step.endsWith('[]')) return { ...tree, [name]: inside(there) };
  const entries: readonly Value[] = Array.isArray(there) ? there : [{}];
  return { ...tree, [name]: [...entries.slice(0, -1), inside(entries.at(-1))] };
}

/** The files that a compile has left beside its cluster.json. */
const textsOf = new WeakMap<ClusterJson, ReadonlyMap<string, string>>();

function compiled(file: Tree, before: ClusterJson | null): ClusterJson {
  const left =
    before === null
      ? { previous: null }
      : {
          previous: JSON.stringify(before),
          digestsFileText: textsOf.get(before)?.get('digests.txt') ?? null,
        };
  const { clusterJson, files, diagnostics } = compile({
    file: 'cluster.yaml',
    text: JSON.stringify(file),
    ...left,
  });
  if (clusterJson === null) throw new Error(diagnostics.map(({ message }) => message).join('\n'));
  textsOf.set(clusterJson, new Map([...(files ?? [])].map(([path, { text }]) => [path, text])));
  return clusterJson;
}

export interface Edited {
  readonly before: ClusterJson;
  readonly after: ClusterJson;
}

export const pullRequestOf = ({ before, after }: Edited): BaseAndHeadConfigs => ({
  base: before,
  head: after,
  baseTextsByPath: textsOf.get(before) ?? new Map(),
  headTextsByPath: textsOf.get(after) ?? new Map(),
});

/** Most edits begin with the same file. */
const beginnings = new Map<string, ClusterJson>();

export function edit(file: Tree, path: string, from: Value, to: Value): Edited {
  const steps = path.split('.');
  const first = withValue(file, steps, from);
  const before = beginnings.get(JSON.stringify(first)) ?? compiled(first, null);
  beginnings.set(JSON.stringify(first), before);
  return { before, after: compiled(withValue(file, steps, to), before) };
}

const compiledEdits = new Map<string, readonly Edited[]>();

/** Every edit that is tried of a key: without other edits, its example is written and taken out again. */
export function editsOf(key: SchemaKey): readonly Edited[] {
  const { path, name, examples } = key;
  const tried = TRIED[path] ?? TRIED[name] ?? bothWays(undefined, examples[0]);
  const edits =
    compiledEdits.get(path) ??
    filesFor(key).flatMap(file => tried.map(([from, to]) => edit(file, path, from, to)));
  compiledEdits.set(path, edits);
  return edits;
}

/** Writes out the default of a key, and takes it out again. Returns [] if the schema has only words for it. */
export function editsOfDefault(key: SchemaKey): readonly Edited[] {
  const value = key.default === 'none' && key.types.includes('array') ? [] : parseAsDefault(key);
  const [file] = filesFor(key);
  // A bucket cannot do without these two.
  const isNeeded = ['backup.properties', 'backup.secrets'].includes(key.path);
  return value === undefined || file === undefined || isNeeded
    ? []
    : bothWays(undefined, value).map(([from, to]) => edit(file, key.path, from, to));
}

function parseAsDefault({ default: text }: SchemaKey): Value {
  if (text === null || !/^(true|false|-?\d+|\{\}|\[\])$/.test(text)) return undefined;
  return parse(text);
}

function filesFor({ path, name, changeImpact: described }: SchemaKey): readonly Tree[] {
  const special = { shared_data: SHARED, backup: BACKED_UP, clients: PROXIED }[
    path.split('.')[0] ?? ''
  ];
  // Memory of one NUMA node needs a limit in bytes.
  const all = name === 'memory_nodes' ? [MEASURED] : [PLAIN, MEASURED];
  const usual = special === undefined ? all : [special];
  return described?.class === 'tools'
    ? [WATCHED]
    : described?.class === 'proxy'
      ? [PROXIED]
      : usual;
}

const servicesOf = ({ fe, be }: CompiledHost): (FeService | BeService)[] => [
  ...(fe === null ? [] : [fe]),
  ...be,
];

const servicesByKey = ({ hosts }: ClusterJson) =>
  new Map(
    hosts.flatMap(host =>
      servicesOf(host).map(service => [nodeKey(host.address, service.name), service] as const),
    ),
  );

/** An FE of another role is another node. */
const nodesOf = (of: ClusterJson) =>
  new Map(
    [...servicesByKey(of)].map(([key, service]) => [
      service.kind === 'fe' ? `${key} ${service.role}` : key,
      service,
    ]),
  );

/** Where the tools run that watch the cluster, or the proxies of clients, and what they read when they start. */
const toolsOf = ({ hosts }: ClusterJson, proxies: boolean): string =>
  JSON.stringify(
    hosts.flatMap(({ address, tools = [] }) =>
      tools.filter(({ name }) => isProxy(name) === proxies).map(({ digest }) => [address, digest]),
    ),
  );

interface Change {
  readonly class: Exclude<KeyChangeImpactKind, 'immutable'>;
  /** Of nodes that are there before and after. */
  readonly services: KeyChangeImpact['services'];
  /** Machines of which any file differs, or any node. */
  readonly hosts: readonly string[];
}

/** What an edit changes, by what is compiled alone. */
export function changeOf({ before, after }: Edited): Change {
  const [old, now] = [nodesOf(before), nodesOf(after)];
  const there = [...now].flatMap(([key, service]) => {
    const was = old.get(key);
    return was === undefined ? [] : [{ was, service }];
  });
  const anew = there
    .filter(({ was, service }) => was.digest !== service.digest)
    .map(({ service }) => service.kind);
  const contents = (of: ClusterJson) =>
    new Map(of.hosts.map(({ address, digest }) => [address, digest]));
  const [oldContents, contentsNow] = [contents(before), contents(after)];
  const addresses = [...new Set([...oldContents.keys(), ...contentsNow.keys()])];
  const hosts = addresses.filter(address => oldContents.get(address) !== contentsNow.get(address));
  const bySql = (of: ClusterJson) =>
    JSON.stringify([
      of.user,
      of.password_env,
      of.shared_data,
      of.variables,
      of.accounts,
      of.hosts.map(({ location }) => location),
    ]);
  const services = named(anew);
  const change = (name: Change['class']): Change => ({ class: name, services, hosts });
  if (old.size !== there.length || now.size !== there.length) return change('membership');
  if (there.some(({ was, service }) => was.image !== service.image)) return change('rolling');
  if (services === 'FE' && before.default_replication_num !== after.default_replication_num)
    return { ...change('setting'), services: null };
  if (services !== null) return change('restart');
  if (toolsOf(before, false) !== toolsOf(after, false)) return change('tools');
  if (toolsOf(before, true) !== toolsOf(after, true)) return change('proxy');
  const filterOf = ({ firewall }: ClusterJson) =>
    JSON.stringify(firewall && admissionsOf(firewall));
  if (hosts.length > 0 || filterOf(before) !== filterOf(after)) return change('refresh');
  return change(bySql(before) === bySql(after) ? 'none' : 'live');
}

export function named(kinds: readonly ('fe' | 'be')[]): KeyChangeImpact['services'] {
  const [fe, be] = [kinds.includes('fe'), kinds.includes('be')];
  if (fe && be) return 'BE and FE';
  return fe ? 'FE' : be ? 'BE' : null;
}

/** Returns what is wrong with `x-edit` in the schema. It tries only the keys whose example is enough. */
export function misjudged(): string[] {
  const keys = schemaKeys().filter(({ path, name }) => (TRIED[path] ?? TRIED[name]) === undefined);
  // A key of a host means the same in `defaults`.
  return [...new Map(keys.map(key => [`${key.name} ${key.description}`, key])).values()].flatMap(
    key => {
      const { path, changeImpact: said } = key;
      if (said === null) return holdsOnly(key) ? [] : `${path} lacks its x-edit.`;
      if (said.class === 'immutable') return [];
      const found = editsOf(key).map(changeOf);
      const other = found.find(
        is =>
          is.class !== said.class || (!said.redistributesMemory && is.services !== said.services),
      );
      return other === undefined
        ? []
        : `${path}: the class of its x-edit must be ${other.class} (${other.services}).`;
    },
  );
}
