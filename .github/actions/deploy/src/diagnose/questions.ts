import type { ClusterJson, CompiledHost, ServiceName } from '#compiler/contract/cluster-json.ts';
import { beName } from '#compiler/emit/service-folders.ts';
import { type Way, waysBetween, waysTo } from '../conditions/ways.ts';
import type { Question } from '../machine/probe.ts';
import { containersOf } from '../world/place.ts';
import { lookAt, missesData, type Node, UNTOUCHED, up, type View } from '../world/situation.ts';
import type { World } from '../world/world.ts';

/** Returns the unhealthy nodes, except those on machines in maintenance. */
export const unhealthy = (v: View): Node[] =>
  [...v.frontends, ...v.backends].filter(
    node => !node.host.maintenance && !up(node, UNTOUCHED) && !(v.rows === null && isWellAlone(node)),
  );

/** While no FE leads there are no rows, so a BE counts as healthy if it answers and has its data. */
const isWellAlone = (node: Node): boolean => node.service.kind === 'be' && node.answers === true && !missesData(node);

/**
 * StarRocks' own log files survive the container. The container's log has the lines of fe.log and all lines of a BE.
 */
const FILES: Readonly<Record<'fe' | 'be' | 'cn', readonly string[]>> = {
  fe: ['fe.log', 'fe.warn.log', 'fe.out'],
  be: ['be.INFO', 'be.WARNING', 'be.out'],
  cn: ['cn.INFO', 'cn.WARNING', 'cn.out'],
};

function logsOf(node: Pick<Node, 'service'>, lines: number): Question[] {
  const { name, kind } = node.service;
  const folder = node.service.folders.find(({ use }) => use === 'log')?.host;
  const files = folder === undefined ? [] : FILES[name === beName('cn') ? 'cn' : kind];
  return [
    { kind: 'log', service: name, lines },
    ...files.map((file): Question => ({ kind: 'file', name: `${name}/${file}`, path: `${folder}/${file}`, lines })),
  ];
}

const LINES = 300;
const WANTED_LINES = 2000;

/** Questions for the verb `logs`: the last lines of the services on one machine. */
export const logQuestions = (host: CompiledHost, service: ServiceName | null): Question[] =>
  containersOf(host)
    .filter(one => service === null || one.name === service)
    .flatMap(one =>
      'data' in one ? { kind: 'log', service: one.name, lines: WANTED_LINES } : logsOf({ service: one }, WANTED_LINES),
    );

/**
 * Returns the questions for each machine whose answers tell the causes apart. The machine that needs a connection tests
 * it.
 */
export function questions(desired: ClusterJson, world: World): Map<string, Question[]> {
  const v = lookAt(desired, world);
  const asked = new Map<string, Question[]>();
  const ask = (address: string, ...more: Question[]) => {
    const there = asked.get(address) ?? [];
    const fresh = more.filter(one => !there.some(other => JSON.stringify(other) === JSON.stringify(one)));
    asked.set(address, [...there, ...fresh]);
  };
  for (const node of unhealthy(v)) {
    const { address, deploy_dir } = node.host;
    ask(address, { kind: 'machine', address, folder: deploy_dir });
    ask(address, { kind: 'container', service: node.service.name }, ...logsOf(node, LINES));
    for (const { from, to, port } of routes(v, node)) ask(from, { kind: 'tcp', address: to, port });
  }
  for (const { from, to, port } of waysBetween(v)) ask(from, { kind: 'tcp', address: to, port });
  return asked;
}

/** Returns the connections between machines that this node needs. */
export function routes(v: View, node: Node): Way[] {
  const here = node.host.address;
  const others = v.frontends.filter(other => other.host.address !== here && other.machine !== null);
  // Prefer the leader, because the node needs that FE most.
  const [peer] = others.toSorted(
    (a, b) => Number(b.host.address === v.rows?.leader) - Number(a.host.address === v.rows?.leader),
  );
  if (peer === undefined) return [];
  const there = peer.host.address;
  const { fe_ports: fe } = v.desired;
  const { service } = node;
  return service.kind === 'fe'
    ? [
        ...waysTo(fe, here, there, ['edit_log_port', 'http_port', 'rpc_port', 'query_port']),
        ...waysTo(fe, there, here, ['edit_log_port', 'http_port']),
      ]
    : [
        ...waysTo(fe, here, there, ['query_port', 'rpc_port']),
        ...waysTo(service.ports, there, here, ['heartbeat_service_port', 'be_port', 'brpc_port']),
      ];
}
