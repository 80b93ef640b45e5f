import { abbreviateList, plural } from '#compiler/diagnostics/counted.ts';
import { groupBy } from '../group-by.ts';
import type { ClusterNode, ClusterView } from './situation.ts';
import { containerAt, known, type SettingDrift, type World } from './world.ts';

export function driftOf({ setting_drift }: World, key: string): readonly SettingDrift[] {
  const drift = setting_drift?.[key];
  return drift?.known === true ? drift.value : [];
}

/** Returns the world in which the node with this key has these settings as declared. */
export function withoutDrift(world: World, key: string, names: readonly string[]): World {
  const drift = driftOf(world, key);
  if (drift.length === 0) return world;
  const left = known(drift.filter(({ name }) => !names.includes(name)));
  return { ...world, setting_drift: { ...world.setting_drift, [key]: left } };
}

/** Forgets the values of the nodes whose process has ended: the next one has those of its conf file. */
export function withoutEndedProcesses(world: World, hasEnded: (key: string) => boolean): World {
  const all = Object.entries(world.setting_drift ?? {});
  const left = all.filter(([key]) => !hasEnded(key));
  return left.length === all.length ? world : { ...world, setting_drift: Object.fromEntries(left) };
}

/** Whether the node's container has stopped or restarted between two observations of its machine. */
export function hasProcessEndedBetween(before: World['hosts'], after: World['hosts'], key: string): boolean {
  const [was, is] = [containerAt(before, key), containerAt(after, key)];
  return is?.state !== 'running' || is.started_at !== was?.started_at;
}

/** One running value that some FEs, or some BEs, have in common. */
export interface DriftGroup extends SettingDrift {
  readonly nodes: readonly ClusterNode[];
  /** `the FE on 10.0.0.1`, `30 BEs (10.0.0.1, 10.0.0.2, 10.0.0.3 and 27 more)` */
  readonly where: string;
  /** One sentence with the line of cluster.yaml that would keep the value. */
  readonly toKeep: string;
}

/** Returns each running value once, with all nodes that have it. */
export function groupDrift(v: ClusterView, counts: (drift: SettingDrift, node: ClusterNode) => boolean): DriftGroup[] {
  const all = [...v.frontends, ...v.backends].flatMap(node =>
    driftOf(v.world, node.key).flatMap(drift => (counts(drift, node) ? [{ node, drift }] : [])),
  );
  const groups = groupBy(all, ({ node, drift }) => JSON.stringify([node.service.kind, drift]));
  return [...groups.values()].map(group => {
    const [{ node, drift }] = group;
    const nodes = group.map(one => one.node);
    const line = `${drift.name}: ${/^[\w.%/-]+$/.test(drift.running) ? drift.running : JSON.stringify(drift.running)}`;
    const toKeep = `To keep it, write \`${line}\` under \`${node.service.kind}_conf\` in cluster.yaml.`;
    return { ...drift, nodes, where: describeNodes(nodes), toKeep };
  });
}

/** @param nodes all FEs, or all BEs */
export function describeNodes(nodes: readonly ClusterNode[]): string {
  const kind = nodes[0]?.service.kind.toUpperCase() ?? '';
  const hosts = abbreviateList([...new Set(nodes.map(({ host }) => host.address))], 3);
  return nodes.length === 1 ? `the ${kind} on ${hosts}` : `${plural(nodes.length, kind)} (${hosts})`;
}
