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
export function recoveryViolations(
  desired: ClusterJson,
  world: World,
  operation: Operation,
  step: Step,
): string[] {
  if (operation.kind === 'sql')
    return uncomparedBackendViolations(desired, world, operation.statement);
  if (operation.kind !== 'writeRecovery') return [];

  const earlierOperations = step.operations.slice(0, step.operations.indexOf(operation));
  if (operation.phase === 'reset') return resetViolations(world, operation.host, earlierOperations);

  const isDoneAlready = findReachedMachine(world.hosts, operation.host)?.fe.recovery === 'done';
  return isDoneAlready ? [] : earlyWriteViolations(world, step, earlierOperations);
}

const runsFrontend = ({ containers }: ObservedMachine): boolean =>
  containers.some(
    ({ service, state }) => service === 'starrocks-fe' && ['running', 'restarting'].includes(state),
  );

/** Checks that the FE on `host` may become the only member of the group of FEs. */
function resetViolations(
  world: World,
  host: string,
  earlierOperations: readonly Operation[],
): string[] {
  const machines = [...reachedMachines(world.hosts)];
  const otherFrontendRuns = machines.some(
    ([address, machine]) => address !== host && runsFrontend(machine),
  );
  const wasResetBefore = machines.some(
    ([address, { fe }]) =>
      fe.recovery !== undefined && (address === host || fe.recovery !== 'reset'),
  );
  const isCopied = earlierOperations.some(({ kind }) => kind === 'copyMetadata');

  const violations: string[] = [];
  if (world.cluster.known) violations.push('the FEs are reset while one leads');
  if (otherFrontendRuns) violations.push('the FEs are reset while another one runs');
  if (wasResetBefore) violations.push('the FEs are reset a second time');
  if (!isCopied) violations.push('metadata is reset that was not copied');
  return violations;
}

/** Checks that the recovered FE agrees with the BEs, before it takes writes. */
function earlyWriteViolations(
  world: World,
  step: Step,
  earlierOperations: readonly Operation[],
): string[] {
  const gap = world.recovery?.gap?.known === true ? world.recovery.gap.value : null;
  const isLossAccepted = step.action === 'discard';
  const hasUncomparedMember =
    world.cluster.known &&
    world.cluster.value.backends.some(
      row => row.is_compute_node !== true && row.last_tablet_report === undefined,
    );
  const hasSent = (kind: SqlStatement['kind']): boolean =>
    earlierOperations.some(
      operation => operation.kind === 'sql' && operation.statement.kind === kind,
    );
  const mayReuseIds =
    gap !== null &&
    (gap.unread_counters.length > 0 || (gap.counters.length > 0 && !hasSent('raiseCounters')));

  const violations: string[] = [];
  if (gap === null || gap.partitions.length > 0)
    violations.push('writes begin before the FE has the versions of the BEs');
  if (gap !== null && gap.unknown_tablets.length > 0 && !isLossAccepted)
    violations.push('BEs drop tablets, and nobody was asked');
  if (gap !== null && gap.unknown_tablets.length > 0 && !hasSent('skipCatalogIds'))
    violations.push('a new tablet may get the id of one that a BE still has');
  if (hasUncomparedMember)
    violations.push('writes begin while a BE is a member that was not compared');
  if (mayReuseIds && !isLossAccepted)
    violations.push('writes begin with AUTO_INCREMENT ids that rows may have');
  return violations;
}

const isOnRecord = ({ hosts }: World, host: string, port: number): boolean =>
  [...reachedMachines(hosts).values()].some(({ fe }) =>
    fe.state.uncompared_backends?.includes(hostPort(host, port)),
  );

/** Whether a recovery has dropped a BE without comparing it. Such a BE can return under any address and port. */
export const hasUncomparedBackends = ({ hosts }: World): boolean =>
  [...reachedMachines(hosts).values()].some(
    ({ fe }) => (fe.state.uncompared_backends ?? []).length > 0,
  );

function uncomparedBackendViolations(
  desired: ClusterJson,
  world: World,
  statement: SqlStatement,
): string[] {
  if (statement.kind !== 'abandonBackend' && statement.kind !== 'addBackend') return [];

  const { host, port } = statement;
  if (statement.kind === 'abandonBackend')
    return isOnRecord(world, host, port)
      ? []
      : ['a BE is dropped uncompared, and no machine has that on record'];

  const service = desired.hosts
    .find(({ address }) => address === host)
    ?.be.find(({ ports }) => ports.heartbeat_service_port === port);
  const storage = service && findReachedMachine(world.hosts, host)?.be[service.name]?.storage;
  const hasData = (storage ?? 'empty') !== 'empty';
  return hasData && hasUncomparedBackends(world)
    ? ['a BE joins with data that a recovery has not compared']
    : [];
}

/** Whether the only FE is being recovered. The cluster is out of service then, so a restart takes nothing from it. */
export const isOutOfServiceForRecovery = ({ cluster, hosts }: World): boolean =>
  cluster.known &&
  cluster.value.frontends.every(
    ({ host }) => findReachedMachine(hosts, host)?.fe.recovery !== undefined,
  );
