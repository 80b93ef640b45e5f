import { hostFolder } from '#compiler/contract/address.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { plural } from '#compiler/diagnostics/counted.ts';
import { containerChangesSince } from '#compiler/emit/kept-digests.ts';
import { placementsOf } from '../world/place.ts';
import type { BaseAndHead } from './sides.ts';

/**
 * Describes what an update of this program changes for nodes that it does not restart: `3 BEs take over shorter logs at
 * their next restart`.
 * @returns '' if no node waits for anything
 */
export function describeChangesAtNextRestart({ base, head, baseFiles, headFiles }: BaseAndHead): string {
  if (base === null) return '';
  const changes = containerChangesSince(baseFiles);
  const before = digestsOf(base);
  const changed = (address: string, path: string): boolean =>
    withoutComments(baseFiles, address, path) !== withoutComments(headFiles, address, path);
  const { frontends, backends } = placementsOf(head.hosts);
  const waiting = [...frontends, ...backends].filter(
    ({ key, host, service }) =>
      before.get(key) === service.digest &&
      host.files.some(file => file.service === service.name && changed(host.address, file.path)),
  );
  const parts = (['fe', 'be'] as const).flatMap(kind => {
    const nodes = waiting.filter(({ service }) => service.kind === kind).length;
    const brings = changes.filter(change => change.kind === kind).map(change => change.brings);
    if (nodes === 0 || brings.length === 0) return [];
    // A longer list would push the end of the sentence off the screen.
    const what = brings.length > 2 ? plural(brings.length, 'change') : brings.join(' and ');
    return [`${plural(nodes, kind.toUpperCase())} ${nodes === 1 ? 'takes' : 'take'} over ${what}`];
  });
  return parts.length === 0 ? '' : `${parts.join(', ')} at ${waiting.length === 1 ? 'its' : 'their'} next restart`;
}

const digestsOf = ({ hosts }: ClusterJson): ReadonlyMap<string, string> => {
  const { frontends, backends } = placementsOf(hosts);
  return new Map([...frontends, ...backends].map(({ key, service }) => [key, service.digest]));
};

/** The text of a file without comments and blank lines. */
const withoutComments = (files: ReadonlyMap<string, string>, address: string, path: string): string =>
  (files.get(`${hostFolder(address)}/${path}`) ?? '').replace(/^\s*(#.*)?\n/gm, '');
