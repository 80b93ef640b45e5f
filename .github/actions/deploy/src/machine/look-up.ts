import { isIpv6 } from '#compiler/contract/address.ts';
import { shellQuote } from '../ssh/quote.ts';

/**
 * Resolves all names in parallel, because an unknown name may take as long as the name server's timeout.
 * @param asked the machine's address; it decides between IPv4 and IPv6 answers
 */
export const resolveNamesCommand = (names: readonly string[], asked: string): string =>
  `sh -c ${shellQuote(RESOLVE_SCRIPT)} ${isIpv6(asked) ? 'ahostsv6' : 'ahostsv4'} ${names.map(shellQuote).join(' ')}`;

const RESOLVE_SCRIPT = 'for name; do echo "$name $(timeout 4 getent "$0" -- "$name" | head -n 1)" & done; wait';

/**
 * Returns the address of each name that was resolved.
 * @param asked the machine's address. It replaces a loopback answer: some machines map their own name to 127.0.1.1
 */
export const parseResolvedNames = (text: string, asked: string): ReadonlyMap<string, string> =>
  new Map(
    text.split('\n').flatMap(line => {
      const [, name, address] = /^(\S+) (\d+\.\d+\.\d+\.\d+|[\da-f]+:[\da-f:]+)\s/.exec(line) ?? [];
      if (name === undefined || address === undefined) return [];
      return [[name, address === '127.0.1.1' || address === '127.0.0.1' ? asked : address] as const];
    }),
  );
