import type { Finding } from '../diagnostics/finding.ts';
import type { Placed } from '../source/span.ts';
import { areKnown, isAddress, kindOf } from './addresses.ts';
import type { Draft } from './draft.ts';

/** Refuses an address under a key such as `monitoring.host` that is not among the hosts. */
export function checkDeclared(
  { value, at }: Placed<string>,
  { hosts, shared_data }: Draft,
  { code, key }: Pick<Finding, 'code'> & { readonly key: string },
): Finding[] {
  if (!areKnown(hosts) || hosts.some(({ address }) => address?.value === value)) return [];
  const alone = `{ address: ${value}, fe: none, ${shared_data === undefined ? 'be' : 'cn'}: none }`;
  const hint =
    isAddress(value) && hosts.every(({ address }) => kindOf(address?.value ?? '') === kindOf(value))
      ? `Add \`${alone}\` to \`hosts\`, or write the address of one of them.`
      : 'Write the address of one of the hosts.';
  return [{ code, at, message: `\`${key}\` is ${value}, which is not among the hosts.`, hint }];
}
