import { groupBy } from '../../base/group-by.ts';
import { sqlReconcilers } from '../world/by-sql/table.ts';
import type { ClusterNode, ClusterView } from '../world/cluster-view.ts';
import { memoize } from '../world/memoize.ts';
import { describeNodes, groupDrift } from '../world/setting-drift.ts';
import type { Deviation } from './deviation.ts';

const keyOf = (nodes: readonly ClusterNode[]): string | null => (nodes.length === 1 ? (nodes[0]?.key ?? null) : null);

/**
 * Warns of settings that somebody changed on running nodes, and that cluster.yaml does not mention. A deploy does not
 * reset them, because somebody may depend on them.
 */
export const manuallyChangedSettingWarnings = (v: ClusterView): Deviation[] =>
  groupDrift(v, ({ declared }) => !declared).map(({ name, running, expected, nodes, where, toKeep }) => ({
    kind: 'set-by-hand',
    severity: 'warning',
    node: keyOf(nodes),
    expected: `${name} at its default${expected === '' ? '' : ` of ${expected}`}`,
    found: `${running || 'an empty value'}${nodes.length === 1 ? '' : ` on ${where}`}`,
    hint: `The next restart takes it back. ${toKeep}`,
  }));

/** Returns a warning for running settings and global variables that could not be read, and so were not compared. */
export const unreadableSettingDeviations = (v: ClusterView): Deviation[] => [
  ...unreadOfNodes(v),
  ...(v.desired.variables !== undefined && v.rows?.variables === undefined ? [UNREAD_VARIABLES] : []),
];

const UNREAD_VARIABLES: Deviation = {
  kind: 'settings-unread',
  severity: 'warning',
  node: null,
  expected: 'the values of its global variables',
  found: 'none, because StarRocks did not tell them',
  hint: 'Look again later: this run has neither compared nor set them.',
};

function unreadOfNodes({ frontends, backends, world }: ClusterView): Deviation[] {
  const unread = [...frontends, ...backends].flatMap(node => {
    const drift = world.setting_drift?.[node.key];
    return drift?.known === false ? [{ node, reason: drift.reason }] : [];
  });
  return [...groupBy(unread, ({ node, reason }) => `${node.service.kind} ${reason}`).values()].map(group => {
    const nodes = group.map(({ node }) => node);
    return {
      kind: 'settings-unread',
      severity: 'warning',
      node: keyOf(nodes),
      expected: `the running settings of ${describeNodes(nodes)}`,
      found: `none, because ${group[0].reason}`,
      hint: 'Look again later: this run has compared only their conf files.',
    };
  });
}

const byNode = memoize((v: ClusterView) => {
  const differences = sqlReconcilers.flatMap(([, entry]) => entry.differences(v));
  const all = differences.flatMap(({ at, finding }): Deviation[] => {
    const node = at === null || typeof at === 'string' ? at : at.key;
    return finding === undefined ? [] : [{ severity: 'error', node, ...finding }];
  });
  return groupBy(all, ({ node }) => node ?? '');
});

/**
 * Returns the deviations in configuration that is applied with SQL, such as root's password or a location label.
 * @param node `address/service`; null for the whole cluster
 */
export const sqlManagedConfigDeviations = (v: ClusterView, node: string | null): readonly Deviation[] =>
  byNode(v).get(node ?? '') ?? [];
