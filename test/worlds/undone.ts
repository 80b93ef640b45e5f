import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { removedServicesByHost } from '#deploy/planner/review/review.ts';
import { isBackendAt } from '#deploy/planner/world/nodes/status-rows.ts';
import { nodeKey, type World } from '#deploy/planner/world/world.ts';

export interface Undone {
  /** null for the cluster as a whole. */
  readonly host: string | null;
  readonly text: string;
  /** An FE has yet to leave, or to change its role. */
  readonly isChangeOfFrontends?: true;
}

const on = (host: string | null, texts: readonly string[]): Undone[] =>
  texts.map(text => ({ host, text }));

/** Lists what is not as declared on the machines that can be observed. Tablets may take days to leave. */
export function undone(desired: ClusterJson, was: ClusterJson, world: World): Undone[] {
  if (!world.cluster.known) return on(null, ['no leader answers']);
  const rows = world.cluster.value;
  const looked = desired.hosts.filter(host => world.hosts[host.address]?.known === true);
  const volumeDiffers = rows.volume === null || rows.volume?.is_up_to_date === false;
  return [
    ...looked.flatMap(host => (host.fe === null ? [] : frontend(host, host.fe, world))),
    ...looked.flatMap(host => host.be.flatMap(be => on(host.address, backend(host, be, world)))),
    ...looked.flatMap(host =>
      (host.tools ?? []).flatMap(tool => on(host.address, container(host, tool, world))),
    ),
    ...unwatched(desired, world),
    ...removedServicesByHost(was, desired)
      .filter(host => !host.maintenance)
      .flatMap(host => left(host, world)),
    ...on(
      null,
      volumeDiffers && looked.some(({ fe }) => fe !== null)
        ? ['the volume is not as declared']
        : [],
    ),
    ...on(
      null,
      rows.root_lacks_password && desired.password_env !== null ? ['root has no password'] : [],
    ),
  ];
}

function frontend(host: CompiledHost, fe: NonNullable<CompiledHost['fe']>, world: World): Undone[] {
  const key = nodeKey(host.address, fe.name);
  const row = world.cluster.known
    ? world.cluster.value.frontends.find(one => one.host === host.address)
    : undefined;
  if (row === undefined) return on(host.address, [`${key} has no row`, `${key} does not run`]);
  const otherRole: Undone = {
    host: host.address,
    text: `${key} has the other role`,
    isChangeOfFrontends: true,
  };
  return [
    ...((row.role === 'OBSERVER') === (fe.role === 'observer') ? [] : [otherRole]),
    ...on(host.address, [
      ...(row.alive && row.join ? [] : [`${key} is not alive`]),
      ...container(host, fe, world),
    ]),
  ];
}

function backend(host: CompiledHost, be: CompiledHost['be'][number], world: World): string[] {
  const key = nodeKey(host.address, be.name);
  const port = be.ports.heartbeat_service_port;
  const row = world.cluster.known
    ? world.cluster.value.backends.find(one => isBackendAt(one, { host: host.address, port }))
    : undefined;
  if (row === undefined) return [`${key} has no row`, `${key} does not run`];
  return [
    ...(row.alive ? [] : [`${key} is not alive`]),
    ...(row.system_decommissioned ? [`${key} drains`] : []),
    ...(host.location === null || be.index === 'cn' || row.location === host.location
      ? []
      : [`${key} has the label ${row.location}`]),
    ...container(host, be, world),
  ];
}

function container(
  { address }: CompiledHost,
  { name, digest }: { readonly name: string; readonly digest: string },
  world: World,
): string[] {
  const answer = world.hosts[address];
  const found =
    answer?.known === true ? answer.value.containers.find(one => one.service === name) : undefined;
  if (found?.state !== 'running') return [`${nodeKey(address, name)} does not run`];
  return found.digest === digest ? [] : [`${nodeKey(address, name)} is not as declared`];
}

/** Tools of an earlier cluster.yaml that still run. */
const unwatched = (desired: ClusterJson, { hosts }: World): Undone[] =>
  Object.entries(hosts).flatMap(([address, machine]) => {
    const declared = desired.hosts.find(host => host.address === address)?.tools ?? [];
    const there = machine.known ? machine.value.containers.map(({ service }) => service) : [];
    return there
      .filter(
        service =>
          /prometheus|alertmanager|grafana/.test(service) &&
          declared.every(({ name }) => name !== service),
      )
      .map(service => ({ host: address, text: `${nodeKey(address, service)} runs on` }));
  });

/** A BE whose tablets still leave is fine, and so is one that waits for its unreachable machine. */
function left({ address, fe, be }: CompiledHost, world: World): Undone[] {
  if (!world.cluster.known) return [];
  const { frontends, backends } = world.cluster.value;
  const member: Undone = {
    host: address,
    text: `${address}/starrocks-fe is still a member`,
    isChangeOfFrontends: true,
  };
  const ports = be.map(one => one.ports.heartbeat_service_port);
  return [
    ...(fe !== null && frontends.some(row => row.host === address) ? [member] : []),
    ...backends
      .filter(row => row.host === address && ports.includes(row.heartbeat_port))
      .filter(row => !row.system_decommissioned || row.tablet_num === 0)
      .map(row => ({
        host: address,
        text: `${address}:${row.heartbeat_port} still takes tablets`,
      })),
  ];
}
