import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { nodeServicesOf } from '#deploy/planner/world/nodes/placement.ts';
import { nodeKey, type World } from '#deploy/planner/world/world.ts';
import { stopped } from '../unit/planner/plan/worlds.ts';

/** Gives every second machine whose address the edits changed that address, with all that is on it. */
export function readdressed(was: ClusterJson, now: ClusterJson, world: World): World {
  const without = ({ hosts }: ClusterJson, others: ClusterJson): CompiledHost[] =>
    hosts.filter(({ address }) => others.hosts.every(other => other.address !== address));
  const [gone, added] = [without(was, now), without(now, was)];
  return gone.reduce((at, old) => {
    const host = added.find(one => shape(one) === shape(old));
    const leads = at.cluster.known && at.cluster.value.leader === old.address;
    const isNumber = Number(old.address.split('.').at(-1)) % 2 === 0;
    return host === undefined || leads || !isNumber ? at : movedTo(host, old, at);
  }, world);
}

const shape = (host: CompiledHost): string =>
  JSON.stringify(
    nodeServicesOf(host).map(service => [
      service.name,
      'role' in service ? service.role : service.ports,
    ]),
  );

function movedTo({ address }: CompiledHost, old: CompiledHost, world: World): World {
  if (world.hosts[old.address]?.known !== true) return world;
  const still = nodeServicesOf(old).reduce((at, { name }) => stopped(at, old.address, name), world);
  const machine = still.hosts[old.address];
  if (machine?.known !== true) return world;
  const texts = Object.fromEntries(
    nodeServicesOf(old).map(({ name }) => [`${name}.env`, `HOST_IP=${old.address}\n`]),
  );
  const silent = nodeServicesOf(old).map(
    ({ name }) => [nodeKey(address, name), knownValue(false)] as const,
  );
  return {
    ...still,
    hosts: {
      ...still.hosts,
      [old.address]: unknownWithReason('no route'),
      [address]: knownValue({ ...machine.value, file_hashes: {}, differing_file_texts: texts }),
    },
    node_answers: { ...still.node_answers, ...Object.fromEntries(silent) },
  };
}
