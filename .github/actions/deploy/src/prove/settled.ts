import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { Operation } from '../world/operation.ts';
import type { World } from '../world/world.ts';

/** Settings that tell a node where its data and its peers are. It reads them only when it starts. */
const READ_AT_START = /_port$|_dir$|_path$|^(run_mode|priority_networks|mem_limit|cluster_id)$|^[A-Z]/;

/** A container may be recorded under a new digest only if its process has just received the settings that differ. */
export function liveChangeViolations(
  { hosts }: ClusterJson,
  world: World,
  { host, service }: Extract<Operation, { kind: 'settle' }>,
  before: readonly Operation[],
): string[] {
  const set = before.flatMap(one =>
    one.kind === 'sql' && one.statement.kind === 'setSettings' && one.statement.node.host === host ? one.statement : [],
  );
  const names = set.flatMap(one => (one.service === service ? Object.keys(one.settings) : []));
  const announced = new Set(
    before.flatMap(one =>
      one.kind === 'announce' && one.host === host && one.service === service ? one.settings : [],
    ),
  );
  const answer = world.hosts[host];
  const container = answer?.known === true ? answer.value.containers.find(one => one.service === service) : undefined;
  const there = hosts.find(({ address }) => address === host);
  const declared = [there?.fe, ...(there?.be ?? [])].find(one => one?.name === service);
  return [
    ...(names.length === 0 ? ['settings pass for changed that the node was not given'] : []),
    ...(names.some(name => !announced.has(name))
      ? ['settings change live, and nobody would know of them if the run were killed']
      : []),
    ...(names.some(name => READ_AT_START.test(name))
      ? ['a setting changes live that a node reads only at its start']
      : []),
    ...(container?.state !== 'running' || container.image !== declared?.image
      ? ['a node passes for changed that needs a restart']
      : []),
  ];
}
