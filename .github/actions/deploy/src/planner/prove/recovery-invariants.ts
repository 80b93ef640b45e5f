import { hostPort } from '#compiler/contract/address.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { ObservedMachine } from '../world/machines/observed-machine.ts';
import type { Operation } from '../world/operation.ts';
import type { SqlStatement } from '../world/sql-operations.ts';
import type { Step } from '../world/step.ts';
import { findReachedMachine, reachedMachines, type World } from '../world/world.ts';

/**
 * Checks a change of a recovery's phase, and the statements about BEs that a recovery has not compared.
 * @param world right before the operation
 */
export function recoveryViolations(desired: ClusterJson, world: World, operation: Operation, step: Step): string[] {
  if (operation.kind === 'sql') return uncomparedBackendViolations(desired, world, operation.statement);
  if (operation.kind !== 'writeRecovery') return [];
  const { host, phase } = operation;
  const machines = [...reachedMachines(world.hosts)];
  const others = machines.flatMap(([address, machine]) => (address === host ? [] : machine));
  const runsFrontend = ({ containers }: ObservedMachine): boolean =>
    containers.some(({ service, state }) => service === 'starrocks-fe' && ['running', 'restarting'].includes(state));
  const broken = (rules: Readonly<Record<string, boolean>>): string[] => Object.keys(rules).filter(text => rules[text]);
  const earlier = step.operations.slice(0, step.operations.indexOf(operation));
  if (phase === 'reset') {
    return broken({
      'the FEs are reset while one leads': world.cluster.known,
      'the FEs are reset while another one runs': others.some(runsFrontend),
      'the FEs are reset a second time': machines.some(
        ([address, { fe }]) => fe.recovery !== undefined && (address === host || fe.recovery !== 'reset'),
      ),
      'metadata is reset that was not copied': earlier.every(({ kind }) => kind !== 'copyMetadata'),
    });
  }
  if (findReachedMachine(world.hosts, host)?.fe.recovery === 'done') return [];
  const { gap } = world.recovery ?? {};
  const raisesCounters = earlier.some(one => one.kind === 'sql' && one.statement.kind === 'raiseCounters');
  return broken({
    'writes begin before the FE has the versions of the BEs': gap?.known !== true || gap.value.partitions.length > 0,
    'BEs drop tablets, and nobody was asked':
      gap?.known === true && gap.value.unknown_tablets.length > 0 && step.action !== 'discard',
    'writes begin while a BE is a member that was not compared':
      world.cluster.known &&
      world.cluster.value.backends.some(row => row.is_compute_node !== true && row.last_tablet_report === undefined),
    'writes begin with AUTO_INCREMENT ids that rows may have':
      gap?.known === true &&
      step.action !== 'discard' &&
      (gap.value.unread_counters.length > 0 || (gap.value.counters.length > 0 && !raisesCounters)),
  });
}

const isOnRecord = ({ hosts }: World, host: string, port: number): boolean =>
  [...reachedMachines(hosts).values()].some(({ fe }) => fe.state.uncompared_backends?.includes(hostPort(host, port)));

/** Such a BE can return under any address and port. */
export const hasUncomparedBackends = ({ hosts }: World): boolean =>
  [...reachedMachines(hosts).values()].some(({ fe }) => (fe.state.uncompared_backends ?? []).length > 0);

function uncomparedBackendViolations(desired: ClusterJson, world: World, statement: SqlStatement): string[] {
  if (statement.kind !== 'abandonBackend' && statement.kind !== 'addBackend') return [];
  const { host, port } = statement;
  if (statement.kind === 'abandonBackend')
    return isOnRecord(world, host, port) ? [] : ['a BE is dropped uncompared, and no machine has that on record'];
  const service = desired.hosts
    .find(({ address }) => address === host)
    ?.be.find(({ ports }) => ports.heartbeat_service_port === port);
  const storage = service && findReachedMachine(world.hosts, host)?.be[service.name]?.storage;
  return (storage ?? 'empty') !== 'empty' && hasUncomparedBackends(world)
    ? ['a BE joins with data that a recovery has not compared']
    : [];
}

/** Whether the only FE is being recovered. The cluster is out of service then, so a restart takes nothing from it. */
export const isOutOfServiceForRecovery = ({ cluster, hosts }: World): boolean =>
  cluster.known &&
  cluster.value.frontends.every(({ host }) => findReachedMachine(hosts, host)?.fe.recovery !== undefined);
