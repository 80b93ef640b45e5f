import type { SourceFinding } from '../diagnostics/finding.ts';
import { nearestMatch } from '../diagnostics/nearest.ts';
import { addressKind, allAddressesValid, isMachineAddress } from './addresses.ts';
import type { ClusterDraft } from './draft.ts';

/** Checks that master_host is one of the hosts and has a follower, because an observer cannot found a cluster. */
export function checkMasterHost({ master_host, hosts }: ClusterDraft): SourceFinding[] {
  if (master_host === undefined || !isMachineAddress(master_host.value) || hosts.length === 0) return [];
  const { value, at } = master_host;
  const host = hosts.find(({ address }) => address?.value === value);
  // `checkHostAddresses` already reports a mix of names, IPv4 and IPv6.
  const isAlike = hosts.some(({ address }) => addressKind(address?.value ?? '') === addressKind(value));
  if (host === undefined && !(allAddressesValid(hosts) && isAlike)) return [];
  if (host === undefined) {
    const near = nearestMatch(
      value,
      hosts.flatMap(({ address }) => address?.value ?? []),
    );
    const hint =
      near === undefined
        ? 'Write the address of one of the hosts, or add this one to `hosts`.'
        : `Did you mean ${near}?`;
    return [{ code: 'E_MASTER_HOST', at, message: `\`master_host\` is ${value}, which is not among the hosts.`, hint }];
  }
  if (host.fe === 'follower') return [];
  const carries = host.fe === null ? 'has no FE' : 'has an observer, which does not vote';
  return [
    {
      code: 'E_MASTER_HOST',
      at,
      message: `\`master_host\` is ${value}, but that host ${carries}.`,
      hint: 'Give it `fe: follower`, or name a host that has it.',
      related: [{ at: host.at, message: 'this host' }],
    },
  ];
}
