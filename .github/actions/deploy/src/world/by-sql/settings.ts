import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import { blacklistedIds } from '../blacklists.ts';
import { confPath } from '../live-changes.ts';
import { identityOf } from '../place.ts';
import { driftOf, withoutDrift } from '../setting-drift.ts';
import { computing, current, type Node, reachable, up, type View } from '../situation.ts';
import { type Container, type LiveChange, nodeKey, type World } from '../world.ts';
import type { DeclaredBySql, SqlDifference } from './entry.ts';

/** Gives settings to a running node, which keeps them until it ends. An FE hands them on to all others. */
export interface SetSettings {
  readonly kind: 'setSettings';
  readonly service: ServiceName;
  /** Its address, and the port by which the cluster knows it. */
  readonly node: { readonly host: string; readonly port: number };
  readonly settings: Readonly<Record<string, string>>;
  /** Digest of the container, and that of the service with these settings. */
  readonly expects: string;
  readonly digest: string;
  /** No other node has these values yet: the statement ends only when this one has stayed well with them. */
  readonly trial?: true;
}

/**
 * Running nodes get the lines of their conf files that they can take over, so that they need no restart. They get a line
 * again if their running value differs from it.
 */
export const settings: DeclaredBySql<SetSettings> = {
  kind: 'setSettings',
  title: 'change settings of SERVICE on HOST live',
  text: 'changing settings of',
  differences(v) {
    const all = inTrialOrder(v).flatMap(node => differenceOf(v, node) ?? []);
    const first = all.find(({ statement }) => valuesOf(statement).some(one => !v.memory.tried?.includes(one)));
    if (first === undefined) return all;
    return [{ ...first, wave: 'try settings on one node first', statement: { ...first.statement, trial: true } }];
  },
  after: withSettings,
  // The key also has the digest and the changing settings of each container.
  proofKey: ({ setting_drift }) => JSON.stringify(setting_drift) ?? '',
};

/** Only ends the drift. `settle` records new lines, and until then everybody goes by the conf file. */
export function withSettings(world: World, { node, service, settings: values }: SetSettings): World {
  return withoutDrift(world, nodeKey(node.host, service), Object.keys(values));
}

/** Returns one text for each value of the statement, which is the same for all FEs, and for all BEs. */
export const valuesOf = ({ service, settings: values }: SetSettings): string[] =>
  Object.entries(values).map(([name, value]) => `${service === 'starrocks-fe' ? 'fe' : 'be'} ${name} = ${value}`);

/** Many settings act only on the leader, or only on a BE with tablets: another node would stay well with any value. */
const inTrialOrder = ({ frontends, backends, rows }: View): Node[] => [
  ...frontends.toSorted((a, b) => Number(b.host.address === rows?.leader) - Number(a.host.address === rows?.leader)),
  ...backends.toSorted((a, b) => Number(computing(a)) - Number(computing(b))),
];

/** Whether this run can give settings to the running node. */
export function takesSettings(v: View, node: Node): boolean {
  const { service, container, row } = node;
  if (!reachable(node) || !up(node, v.memory) || container === null || row === null) return false;
  if (container.declines === service.digest) return false;
  // An FE sends no statement to a BE on its blacklist.
  if ('id' in row && blacklistedIds(v.world).has(row.id)) return false;
  // An FE hands a statement on to all others.
  return service.kind === 'fe' ? v.frontends.every(one => one.selected || one.host.maintenance) : mayUpdate(v, row);
}

function differenceOf(v: View, node: Node): SqlDifference<SetSettings> | null {
  const { key, host, service, container } = node;
  const change = changeOf(v, node);
  // Any other node restarts.
  if (container === null || (change === null && !current(node))) return null;
  const drift = driftOf(v.world, key).flatMap(({ live, ...one }) => (live === undefined ? [] : [{ ...one, live }]));
  const values = { ...Object.fromEntries(drift.map(({ name, live }) => [name, live])), ...change?.settings };
  if (Object.keys(values).length === 0 || !takesSettings(v, node)) return null;
  const [path, expects, digest] = [change?.path ?? confPath(host, service.name), container.digest, service.digest];
  const again = Object.entries(change?.settings ?? {}).filter(([name]) => drift.every(one => one.name !== name));
  const reasons = [
    ...(current(node)
      ? again.map(([name, value]) => `${name} = ${value} again`)
      : [v.world.changed_settings?.[`${host.address}/${path}`] ?? `${path} differs`]),
    ...drift.map(({ name, running, expected }) => `${name} ${running} → ${expected}`),
  ];
  const process = { host: host.address, service: service.name, expects, started_at: container.started_at };
  return {
    wave: 'change settings without a restart',
    at: node,
    reason: reasons.join(', '),
    first: [{ kind: 'announce', ...process, settings: Object.keys(values) }],
    statement: {
      kind: 'setSettings',
      service: service.name,
      node: identityOf(node),
      settings: values,
      expects,
      digest,
    },
    last: [{ kind: 'settle', ...process, digest, path }],
  };
}

/** Returns the lines that the container lacks, if it lacks nothing else. */
function changeOf({ world }: View, node: Node): LiveChange | null {
  const { container, service } = node;
  const change = world.live_changes?.[node.key];
  if (container === null || (current(node) && !isChanging(container))) return null;
  return change?.from === container.digest && change.to === service.digest ? change : null;
}

const isChanging = ({ changing = [] }: Container): boolean => changing.length > 0;

/**
 * Only root may change settings of BEs unless somebody has granted it (ColumnPrivilege.java), and a session reaches only the
 * nodes of its own warehouse.
 */
const mayUpdate = ({ desired }: View, { raw }: NonNullable<Node['row']>): boolean =>
  desired.user === undefined && /^(default_warehouse)?$/.test(raw['WarehouseName'] ?? '');
