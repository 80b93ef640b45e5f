/** The cluster models in `operator/model` and in `words` share these helpers for nodes and containers. */
import type {
  Container,
  ObservedMachine,
} from '#deploy/planner/world/machines/observed-machine.ts';

export const FRONTEND = 'starrocks-fe';

export const majorityOf = (count: number): number => Math.floor(count / 2) + 1;

export type MachineChange = (machine: ObservedMachine) => ObservedMachine;

export const changeContainer =
  (service: string, change: Partial<Container>): MachineChange =>
  machine => ({
    ...machine,
    containers: machine.containers.map(one =>
      one.service === service ? { ...one, ...change } : one,
    ),
  });
