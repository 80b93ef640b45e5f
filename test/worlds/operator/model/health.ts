import { knownValue } from '#compiler/base/known-or-unknown.ts';
import { machineOf } from '../../../unit/planner/plan/worlds.ts';
import { undone } from '../../undone.ts';
import type { SimulatedCluster } from './cluster.ts';

/** Lists the nodes that truly do not work, or are not as declared. A machine in maintenance is left out. */
export function troublesOfNodes(cluster: SimulatedCluster): string[] {
  const { repository, away, world, fullFolders, rows } = cluster;
  const { desired } = repository;
  if (rows === null) return ['no FE leads'];
  const hosts = desired.hosts.filter(({ maintenance }) => !maintenance);
  const declared = new Set(
    desired.hosts.flatMap(({ address, fe, be }) =>
      [fe?.ports.edit_log_port, ...be.map(one => one.ports.heartbeat_service_port)].map(
        port => `${address}:${port}`,
      ),
    ),
  );
  const isExempt = (address: string) =>
    desired.hosts.some(one => one.maintenance && one.address === address);
  const members = [
    ...rows.frontends.map(row => [row.host, row.edit_log_port] as const),
    ...rows.backends.map(row => [row.host, row.heartbeat_port] as const),
  ];
  const machines = Object.fromEntries(
    hosts.map(({ address }) => [address, knownValue(machineOf(world, address))]),
  );
  return [
    ...hosts.flatMap(({ address }) => (away.has(address) ? `${address} is away` : [])),
    ...undone(desired, desired, { ...world, hosts: machines }).map(({ text }) => text),
    ...members.flatMap(([host, port]) =>
      declared.has(`${host}:${port}`) || isExempt(host)
        ? []
        : `${host}:${port} is a member too many`,
    ),
    ...hosts.flatMap(({ address, fe, be }) => [
      ...be.flatMap(({ name }) =>
        machineOf(world, address).be[name]?.lost_folders === undefined
          ? []
          : `${address}/${name} runs without its data`,
      ),
      ...(fe !== null && fullFolders.get(address) === fe.folders[0]?.host
        ? [`${address}/${fe.name} has no room`]
        : []),
    ]),
    ...rows.frontends.flatMap(({ host }) =>
      cluster.frontendsRefusingSql.has(host) && !isExempt(host)
        ? `the FE on ${host} refuses SQL`
        : [],
    ),
    ...(cluster.isFromSnapshot ? ['the metadata is older than the data of the BEs'] : []),
    ...(cluster.takesWrites ? [] : ['the recovery has not ended']),
    ...(world.upgrade_overrides_by_fe[rows.leader ?? '']?.tablet_sched_disable_balance === 'true'
      ? ['balancing is off']
      : []),
  ];
}

/** Names something that a person still has to repair. A machine in maintenance need only work. */
export function leftToDo(cluster: SimulatedCluster): string | undefined {
  const { frontends = [], backends = [] } = cluster.rows ?? {};
  return [
    ...troublesOfNodes(cluster),
    ...[...frontends, ...backends].flatMap(row =>
      row.alive ? [] : `a member on ${row.host} is dead`,
    ),
    ...(cluster.tablets.areWhole ? [] : ['tablets lack replicas']),
  ][0];
}
