import { joinWithAnd } from '#compiler/base/message-text.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { nullOnDeployError } from '../../base/error.ts';
import { escapeControlCharacters } from '../../base/safe-text/visible.ts';
import type { ObservedMachine } from '../../planner/world/machines/observed-machine.ts';
import { nodeServicesOf } from '../../planner/world/nodes/placement.ts';
import { stepTitle } from '../../planner/world/step.ts';
import { findReachedMachine, type World } from '../../planner/world/world.ts';
import type { AuditRecord } from '../../report/run-report.ts';
import type { ClusterMachines } from '../machines/cluster-machines.ts';
import { readAuditRecords } from '../records/audit-records.ts';

/** Says who has stopped nodes with `stop`, and why. Only a machine with a stopped container is asked for its records. */
export async function stoppedNodeWarnings(
  hosts: readonly CompiledHost[],
  machines: ClusterMachines,
  world: World,
): Promise<string[]> {
  const warnings = hosts.map(async host => {
    const machine = findReachedMachine(world.hosts, host.address);
    const hasExitedContainer = machine?.containers.some(({ state }) => state === 'exited') === true;
    if (!hasExitedContainer) return [];

    const records = await nullOnDeployError(readAuditRecords(machines, host));
    return describeStops(host, machine, records ?? []);
  });
  return (await Promise.all(warnings)).flat();
}

/** @param records those of this machine, newest first */
export function describeStops(
  host: CompiledHost,
  machine: ObservedMachine,
  records: readonly AuditRecord[],
): string[] {
  const stops = nodeServicesOf(host).flatMap(({ name }) => {
    const container = machine.containers.find(({ service }) => service === name);
    if (container?.state !== 'exited') return [];

    const startedMs = Date.parse(container.started_at) - machine.clock_skew_ms;
    const title = stepTitle({ action: 'stop', host: host.address, service: name });
    const record = records.find(
      ({ mode, ended, steps }) =>
        mode === 'stop' &&
        Date.parse(ended) > startedMs &&
        steps.some(step => step.title === title && step.outcome === 'done'),
    );
    return record === undefined ? [] : { name, record };
  });

  return [...Map.groupBy(stops, ({ record }) => record)].map(([{ actor, ended, why }, nodes]) => {
    const services = joinWithAnd(nodes.map(({ name }) => name));
    const time = ended.slice(0, 16).replace('T', ' ');
    const reason = why === null ? '' : `: "${why}"`;
    return escapeControlCharacters(
      `${actor || 'Somebody'} stopped ${services} on ${host.address} at ${time} UTC${reason}. A deploy starts stopped nodes. To keep them down, set \`maintenance: true\` for that host.`,
    );
  });
}
