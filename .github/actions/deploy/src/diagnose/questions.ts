import type { ClusterJson, CompiledHost, ServiceName } from '#compiler/contract/cluster-json.ts';
import { beServiceName } from '#compiler/emit/service-folders.ts';
import { type Route, routesBetweenNodes, routesTo } from '../conditions/ways.ts';
import type { ProbeQuestion } from '../machine/probe.ts';
import { allServicesOf } from '../world/place.ts';
import {
  type ClusterNode,
  type ClusterView,
  EMPTY_RUN_MEMORY,
  hasLostData,
  isNodeUp,
  readOnlyView,
} from '../world/situation.ts';
import type { World } from '../world/world.ts';

/** Returns the unhealthy nodes, except those on machines in maintenance. */
export const unhealthyNodes = (v: ClusterView): ClusterNode[] =>
  [...v.frontends, ...v.backends].filter(
    node => !node.host.maintenance && !isNodeUp(node, EMPTY_RUN_MEMORY) && !(v.rows === null && isWellAlone(node)),
  );

/** While no FE leads there are no rows, so a BE counts as healthy if it answers and has its data. */
const isWellAlone = (node: ClusterNode): boolean =>
  node.service.kind === 'be' && node.answers === true && !hasLostData(node);

/**
 * StarRocks' own log files survive the container. The container's log has the lines of fe.log and all lines of a BE.
 */
const FILES: Readonly<Record<'fe' | 'be' | 'cn', readonly string[]>> = {
  fe: ['fe.log', 'fe.warn.log', 'fe.out'],
  be: ['be.INFO', 'be.WARNING', 'be.out'],
  cn: ['cn.INFO', 'cn.WARNING', 'cn.out'],
};

function logsOf(node: Pick<ClusterNode, 'service'>, lines: number): ProbeQuestion[] {
  const { name, kind } = node.service;
  const folder = node.service.folders.find(({ use }) => use === 'log')?.host;
  const files = folder === undefined ? [] : FILES[name === beServiceName('cn') ? 'cn' : kind];
  return [
    { kind: 'log', service: name, lines },
    ...files.map(
      (file): ProbeQuestion => ({ kind: 'file', name: `${name}/${file}`, path: `${folder}/${file}`, lines }),
    ),
  ];
}

const LINES = 300;
const WANTED_LINES = 2000;

/** Questions for the verb `logs`: the last lines of the services on one machine. */
export const logQuestions = (host: CompiledHost, service: ServiceName | null): ProbeQuestion[] =>
  allServicesOf(host)
    .filter(one => service === null || one.name === service)
    .flatMap(one =>
      'data' in one ? { kind: 'log', service: one.name, lines: WANTED_LINES } : logsOf({ service: one }, WANTED_LINES),
    );

/**
 * Returns the questions for each machine whose answers tell the causes apart. The machine that needs a connection tests
 * it.
 */
export function diagnosisQuestions(desired: ClusterJson, world: World): Map<string, ProbeQuestion[]> {
  const v = readOnlyView(desired, world);
  const asked = new Map<string, ProbeQuestion[]>();
  const ask = (address: string, ...more: ProbeQuestion[]) => {
    const there = asked.get(address) ?? [];
    const fresh = more.filter(one => !there.some(other => JSON.stringify(other) === JSON.stringify(one)));
    asked.set(address, [...there, ...fresh]);
  };
  for (const node of unhealthyNodes(v)) {
    const { address, deploy_dir } = node.host;
    ask(address, { kind: 'machine', address, folder: deploy_dir });
    ask(address, { kind: 'container', service: node.service.name }, ...logsOf(node, LINES));
    for (const { from, to, port } of routesOfNode(v, node)) ask(from, { kind: 'tcp', address: to, port });
  }
  for (const { from, to, port } of routesBetweenNodes(v)) ask(from, { kind: 'tcp', address: to, port });
  return asked;
}

/** Returns the connections between machines that this node needs. */
export function routesOfNode(v: ClusterView, node: ClusterNode): Route[] {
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
        ...routesTo(fe, here, there, ['edit_log_port', 'http_port', 'rpc_port', 'query_port']),
        ...routesTo(fe, there, here, ['edit_log_port', 'http_port']),
      ]
    : [
        ...routesTo(fe, here, there, ['query_port', 'rpc_port']),
        ...routesTo(service.ports, there, here, ['heartbeat_service_port', 'be_port', 'brpc_port']),
      ];
}
