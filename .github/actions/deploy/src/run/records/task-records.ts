/*
 * Records of tasks, which are the runs that do not use the planner, such as a restore or `exec`. Each kind has a folder
 * of its own on a machine, so that neither nightly backups nor `exec` in a loop push out the records of deploys.
 */
import { createHash } from 'node:crypto';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { nullOnDeployError } from '../../base/error.ts';
import { type TaskRecordFile, writeTaskRecord } from '../../remote/machine/records/history.ts';
import type { StreamingConnection } from '../../remote/ssh/connection.ts';
import { runKey } from '../../report/audit-record.ts';
import type { AuditRecord } from '../../report/run-report.ts';

/**
 * Writes a record on these machines, in place of an earlier record of the same run.
 * @returns the addresses of the machines on which that has failed
 */
export async function keepTaskRecord(
  connections: { reached(address: string): Pick<StreamingConnection, 'attach'> },
  hosts: readonly CompiledHost[],
  record: AuditRecord,
  onNewMachine: TaskRecordFile['onNewMachine'] = 'skip',
): Promise<string[]> {
  const id = createHash('sha256').update(runKey(record)).digest('hex').slice(0, 8);
  const name = `${record.started.replaceAll(/[-:.]/g, '')}-${id}`;
  const file = { kind: record.mode, name, text: `${JSON.stringify(record)}\n`, onNewMachine };

  const write = async (host: CompiledHost) =>
    writeTaskRecord(connections.reached(host.address), host, file);
  const written = await Promise.all(hosts.map(host => nullOnDeployError(write(host))));
  return hosts.flatMap(({ address }, index) => (written[index] === true ? [] : address));
}
