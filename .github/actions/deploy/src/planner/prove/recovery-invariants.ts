import type { ObservedMachine } from '../world/observed-machine.ts';
import type { Operation } from '../world/operation.ts';
import type { Step } from '../world/step.ts';
import { findReachedMachine, reachedMachines, type World } from '../world/world.ts';

/**
 * Checks a change of a recovery's phase.
 * @param world right before the operation
 */
export function recoveryViolations(world: World, operation: Operation, step: Step): string[] {
  if (operation.kind !== 'writeRecovery') return [];
  const { host, phase } = operation;
  const machines = [...reachedMachines(world.hosts)];
  const others = machines.flatMap(([address, machine]) => (address === host ? [] : machine));
  const runsFrontend = ({ containers }: ObservedMachine): boolean =>
    containers.some(({ service, state }) => service === 'starrocks-fe' && ['running', 'restarting'].includes(state));
  const broken = (rules: Readonly<Record<string, boolean>>): string[] => Object.keys(rules).filter(text => rules[text]);
  if (phase === 'reset') {
    const earlier = step.operations.slice(0, step.operations.indexOf(operation));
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
  return broken({
    'writes begin before the FE has the versions of the BEs': gap?.known !== true || gap.value.partitions.length > 0,
    'BEs drop tablets, and nobody was asked':
      gap?.known === true && gap.value.unknown_tablets.length > 0 && step.action !== 'discard',
  });
}

/** Whether the only FE is being recovered. The cluster is out of service then, so a restart takes nothing from it. */
export const isOutOfServiceForRecovery = ({ cluster, hosts }: World): boolean =>
  cluster.known &&
  cluster.value.frontends.every(({ host }) => findReachedMachine(hosts, host)?.fe.recovery !== undefined);
