import type { SourceFinding } from '../diagnostics/finding.ts';
import { type ClusterDraft, type DraftHost, storageBesOf } from './draft.ts';

/** Refuses a host without a service, and finds settings of BEs that the host does not have. */
export function checkServices({ hosts, monitoring, clients, shared_data }: ClusterDraft): SourceFinding[] {
  const beside = new Set([monitoring?.host, ...(clients?.hosts ?? [])].map(host => host?.value));
  return hosts.flatMap(host => [
    ...surplusInstances(host),
    ...(beside.has(host.address?.value) ? [] : checkHasService(host)),
    // With `shared_data`, another rule refuses these ports.
    ...(shared_data === undefined ? checkPortsWithoutBe(host) : []),
  ]);
}

function checkPortsWithoutBe(host: DraftHost): SourceFinding[] {
  if (host.ports === undefined || storageBesOf(host).length > 0) return [];
  const message = `\`ports\` has no effect: ${host.address?.value ?? 'this host'} has no BE.`;
  const hint = host.be.length > 0 ? 'Write the ports of the compute node under `cn.ports`.' : 'Delete the line.';
  return [{ code: 'W_PORTS', at: host.ports, message, hint }];
}

function surplusInstances(host: DraftHost): SourceFinding[] {
  const { surplus } = host;
  if (surplus === undefined) return [];
  const count = storageBesOf(host).length;
  const message = `\`instances\` has an entry for BE ${count}, but \`count\` is ${count}, and the first BE is BE 0.`;
  return [{ code: 'E_BE_INSTANCES', at: surplus, message, hint: 'Raise `count`, or delete the entry.' }];
}

function checkHasService({ fe, be, at, address }: DraftHost): SourceFinding[] {
  if (fe !== null || be.length > 0) return [];
  const message = `${address?.value ?? 'This host'} has no FE, no BE and no compute node.`;
  return [{ code: 'E_NO_SERVICE', at, message, hint: 'Give it one of them, or delete the entry.' }];
}
