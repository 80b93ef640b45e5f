import type { DeployError } from '../error.ts';
import { historyCommand, parseHistory } from '../machine/history.ts';
import type { AuditRecord } from '../report/run-report.ts';
import { requestedHosts } from './chosen-hosts.ts';
import { clusterMachinesAt } from './fleet.ts';
import type { RunOptions } from './run-state.ts';

export interface RunHistory {
  /** Newest first, each run once. */
  readonly runs: readonly (AuditRecord & { readonly hosts: readonly string[] })[];
  /** Why machines could not be asked, by address. */
  readonly unreached: ReadonlyMap<string, DeployError>;
}

/** Reads the records that the chosen machines keep of the runs that changed them. */
export async function readRunHistory(options: RunOptions): Promise<RunHistory> {
  const hosts = requestedHosts(options);
  const machines = clusterMachinesAt(hosts, options);
  const runs = new Map<string, AuditRecord & { hosts: string[] }>();
  try {
    await machines.observeMachines();
    for (const host of hosts) {
      if (host.maintenance || machines.unreached.has(host.address)) continue;
      const { stdout } = await machines.connections.exec(host, historyCommand(host));
      for (const record of parseHistory(stdout).flatMap(parseRecord)) {
        const key = `${record.started} ${record.run}`;
        const known = runs.get(key);
        if (known === undefined) runs.set(key, { ...record, hosts: [host.address] });
        else known.hosts.push(host.address);
      }
    }
  } finally {
    await machines.close();
  }
  const newestFirst = [...runs.values()].sort((a, b) => (a.started < b.started ? 1 : -1));
  return { runs: newestFirst, unreached: machines.unreached };
}

/** Skips a record that this program did not write. */
function parseRecord(text: string): AuditRecord[] {
  try {
    const record = JSON.parse(text);
    const whole = record?.format === 1 && typeof record.started === 'string' && Array.isArray(record.steps);
    return whole ? [record] : [];
  } catch {
    return [];
  }
}
