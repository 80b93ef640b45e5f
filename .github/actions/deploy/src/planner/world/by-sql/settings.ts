import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import { blacklistedIds } from '../blacklists.ts';
import {
  type ClusterNode,
  type ClusterView,
  isComputeNode,
  isNodeUp,
  isSelectedAndReachable,
  isUpToDate,
} from '../cluster-view.ts';
import { confPath } from '../live-changes.ts';
import { nodeIdentity } from '../placement.ts';
import { driftOf, withoutDrift } from '../setting-drift.ts';
import { type Container, type LiveChange, nodeKey, type World } from '../world.ts';
import type { SqlDifference, SqlManagedEntry } from './entry.ts';

/** Changes settings of a running node until its process ends. An FE passes them on to all other FEs. */
export interface SetSettingsStatement {
  readonly kind: 'setSettings';
  readonly service: ServiceName;
  /** The node's address, and the port by which the cluster knows it. */
  readonly node: { readonly host: string; readonly port: number };
  readonly settings: Readonly<Record<string, string>>;
  /** Digest of the container, and that of the service with these settings. */
  readonly expects: string;
  readonly digest: string;
  /**
   * No other node has these values yet, so the operation succeeds only after this node has stayed healthy with them.
   */
  readonly trial?: true;
}

/**
 * Applies the conf lines that a running node can take, so that it needs no restart. A line is applied again if the
 * running value has drifted from it.
 */
export const liveSettingsEntry: SqlManagedEntry<SetSettingsStatement> = {
  kind: 'setSettings',
  title: 'change settings of SERVICE on HOST live',
  text: 'changing settings of',
  differences(v) {
    const all = inTrialOrder(v).flatMap(node => differenceOf(v, node) ?? []);
    const first = all.find(({ statement }) => settingValueKeys(statement).some(one => !v.memory.tried?.includes(one)));
    if (first === undefined) return all;
    return [{ ...first, wave: 'try settings on one node first', statement: { ...first.statement, trial: true } }];
  },
  after: afterSetSettings,
  // The proof's state key already includes the digest and the changing settings of each container.
  proofKey: ({ setting_drift }) => JSON.stringify(setting_drift) ?? '',
};

/** Only removes the drift. New lines count once `settle` has recorded them; until then the conf file decides. */
export function afterSetSettings(world: World, { node, service, settings: values }: SetSettingsStatement): World {
  return withoutDrift(world, nodeKey(node.host, service), Object.keys(values));
}

/**
 * Returns one key for each value of the statement, such as `fe NAME = VALUE`. All FEs share a key, and so do all BEs.
 */
export const settingValueKeys = ({ service, settings: values }: SetSettingsStatement): string[] =>
  Object.entries(values).map(([name, value]) => `${service === 'starrocks-fe' ? 'fe' : 'be'} ${name} = ${value}`);

/**
 * Orders the nodes for the trial: the leader first, compute nodes last. Many settings act only on the leader, or only
 * on a BE with tablets, so another node would stay healthy with any value.
 */
const inTrialOrder = ({ frontends, backends, rows }: ClusterView): ClusterNode[] => [
  ...frontends.toSorted((a, b) => Number(b.host.address === rows?.leader) - Number(a.host.address === rows?.leader)),
  ...backends.toSorted((a, b) => Number(isComputeNode(a)) - Number(isComputeNode(b))),
];

/** Whether this run can change settings of the running node by SQL. */
export function canSetLive(v: ClusterView, node: ClusterNode): boolean {
  const { service, container, row } = node;
  if (!isSelectedAndReachable(node) || !isNodeUp(node, v.memory) || container === null || row === null) return false;
  if (container.declines === service.digest) return false;
  // An FE sends no statement to a BE on its blacklist.
  if ('id' in row && blacklistedIds(v.world).has(row.id)) return false;
  // An FE passes the statement on to all other FEs, so the run must be allowed to change them all.
  return service.kind === 'fe' ? v.frontends.every(one => one.selected || one.host.maintenance) : mayUpdate(v, row);
}

function differenceOf(v: ClusterView, node: ClusterNode): SqlDifference<SetSettingsStatement> | null {
  const { key, host, service, container } = node;
  const change = changeOf(v, node);
  // A node that differs in more than live settings restarts instead.
  if (container === null || (change === null && !isUpToDate(node))) return null;
  const drift = driftOf(v.world, key).flatMap(({ live, ...one }) => (live === undefined ? [] : [{ ...one, live }]));
  const values = { ...Object.fromEntries(drift.map(({ name, live }) => [name, live])), ...change?.settings };
  if (Object.keys(values).length === 0 || !canSetLive(v, node)) return null;
  const [path, expects, digest] = [change?.path ?? confPath(host, service.name), container.digest, service.digest];
  const again = Object.entries(change?.settings ?? {}).filter(([name]) => drift.every(one => one.name !== name));
  const reasons = [
    ...(isUpToDate(node)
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
      node: nodeIdentity(node),
      settings: values,
      expects,
      digest,
    },
    last: [{ kind: 'settle', ...process, digest, path }],
  };
}

/** Returns the conf lines that the container lacks; null if it lacks none, or differs in anything else. */
function changeOf({ world }: ClusterView, node: ClusterNode): LiveChange | null {
  const { container, service } = node;
  const change = world.live_changes?.[node.key];
  if (container === null || (isUpToDate(node) && !isChanging(container))) return null;
  return change?.from === container.digest && change.to === service.digest ? change : null;
}

const isChanging = ({ changing = [] }: Container): boolean => changing.length > 0;

/**
 * Only root may change settings of BEs unless somebody has granted it (ColumnPrivilege.java), and a session reaches
 * only the nodes of its own warehouse.
 */
const mayUpdate = ({ desired }: ClusterView, { raw }: NonNullable<ClusterNode['row']>): boolean =>
  desired.user === undefined && /^(default_warehouse)?$/.test(raw['WarehouseName'] ?? '');
