import type { SourceFinding } from '../diagnostics/finding.ts';
import type { Located } from '../source/span.ts';
import { addressKind, allAddressesValid, isMachineAddress } from './addresses.ts';
import type { ClusterDraft } from './draft.ts';

/** Refuses an address under a key such as `monitoring.host` that is not among the hosts. */
export function checkIsAmongHosts(
  { value, at }: Located<string>,
  { hosts, shared_data }: ClusterDraft,
  { code, key }: Pick<SourceFinding, 'code'> & { readonly key: string },
): SourceFinding[] {
  if (!allAddressesValid(hosts) || hosts.some(({ address }) => address?.value === value)) return [];
  const alone = `{ address: ${value}, fe: none, ${shared_data === undefined ? 'be' : 'cn'}: none }`;
  const hint =
    isMachineAddress(value) && hosts.every(({ address }) => addressKind(address?.value ?? '') === addressKind(value))
      ? `Add \`${alone}\` to \`hosts\`, or write the address of one of them.`
      : 'Write the address of one of the hosts.';
  return [{ code, at, message: `\`${key}\` is ${value}, which is not among the hosts.`, hint }];
}
