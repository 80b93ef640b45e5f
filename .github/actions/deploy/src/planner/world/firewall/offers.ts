/** Finds the narrowest value of `firewall` that admits some callers. */

import { compareAddresses } from '#compiler/contract/address.ts';
import { firstAddressOf, isInRange } from '#compiler/contract/network.ts';
import {
  ADMISSION_KEYS,
  type AdmissionKey,
  admissionsOf,
  POWERS_BY_KEY,
} from '#compiler/firewall/admissions.ts';
import type { ClusterView } from '../cluster-view.ts';
import { doAllBackendsAskForLogin } from './http-login.ts';
import type { OutsideCaller } from './wanted-filters.ts';

/** The narrowest key for each address or range that is to be admitted. */
export type Offer = ReadonlyMap<string, AdmissionKey>;

/** A container gets the range of its bridge, because Docker gives it another address at its next start. */
export function offerFor(
  view: ClusterView,
  outsiders: readonly Omit<OutsideCaller, 'port'>[],
): Offer {
  const rangeOf = ({ address, machine }: Omit<OutsideCaller, 'port'>): string =>
    view.machines.get(machine)?.network?.bridges?.find(range => isInRange(address, range)) ??
    address;

  // The widest key of a caller comes last, and holds.
  const byKey = ADMISSION_KEYS.flatMap(key => outsiders.filter(outsider => outsider.key === key));
  return new Map(byKey.map(outsider => [rangeOf(outsider), outsider.key]));
}

/** Returns the line `firewall: …` with the entries of cluster.yaml, and those of the offer. */
export function lineOfOffer({ desired }: ClusterView, offer: Offer): string {
  const written = admissionsOf(desired.firewall);

  const lists = ADMISSION_KEYS.flatMap(key => {
    const added = [...offer.keys()]
      .filter(range => offer.get(range) === key)
      .sort((a, b) => compareAddresses(firstAddressOf(a), firstAddressOf(b)));
    const ranges = [...written[key].filter(range => !offer.has(range)), ...added];
    // YAML takes a colon at the end of a plain text for the sign of a key.
    const entries = ranges.map(range => (range.includes(':') ? `"${range}"` : range));
    return entries.length === 0 ? [] : `${key}: [${entries.join(', ')}]`;
  });
  return `\`firewall: ${lists.length === 0 ? 'true' : `{ ${lists.join(', ')} }`}\``;
}

/** Says what the offered computers can do then, with a sentence for each key. */
export const describePowers = (view: ClusterView, offer: Offer): string[] =>
  ADMISSION_KEYS.filter(key => [...offer.values()].includes(key)).map(key =>
    key === 'loaders' && doAllBackendsAskForLogin(view)
      ? 'A computer in `loaders` can do only what its StarRocks login allows.'
      : `A computer in \`${key}\` can ${POWERS_BY_KEY[key]}, without a login.`,
  );

/** Returns the sentence that comes before an offer which would let a loader change settings; [] for any other offer. */
export const describeProxyFirst = (view: ClusterView, offer: Offer): string[] =>
  [...offer.values()].includes('loaders') && !doAllBackendsAskForLogin(view)
    ? ['Best let loaders use the proxy of `clients`, which gives nothing away.']
    : [];

/** Merges lists that begin with their latest caller, so that the latest callers of each machine come first. */
export const latestFirst = (lists: readonly (readonly OutsideCaller[])[]): OutsideCaller[] =>
  lists
    .flatMap(list => list.map((outsider, rank) => ({ outsider, rank })))
    .sort((a, b) => a.rank - b.rank)
    .map(({ outsider }) => outsider);

/** Returns the addresses that have tried a port that only nodes use. No loader or reader does that, but a port scan does. */
export const callersOfNodePorts = (outsiders: readonly OutsideCaller[]): ReadonlySet<string> =>
  new Set(outsiders.flatMap(({ address, key }) => (key === 'trusted' ? address : [])));
