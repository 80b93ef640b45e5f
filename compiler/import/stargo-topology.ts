import { addressIn } from '../forms/address.ts';
import type { Ledger } from './ledger.ts';
import { isKeys, type Keys, keysOf } from './mapping.ts';
import { feRoleOf, type Role, type Server, Unclear } from './server.ts';

const lists: Readonly<Record<string, Role>> = { fe_servers: 'fe', be_servers: 'be', cn_servers: 'cn' };

/** An inventory may have a group `fe_servers` too, but not as a list. */
export const isStarGo = (root: Keys): boolean =>
  Object.keys(lists).some(part => Object.hasOwn(root, part) && !isGroup(root[part]));

const isGroup = (value: unknown): boolean =>
  value === '' || ['hosts', 'children', 'vars'].some(key => key in keysOf(value));

/**
 * Finds the servers in a topology of StarGo.
 * @throws Unclear if an entry names no machine
 */
export function serversOfTopology(root: Keys, ledger: Ledger): Server[] {
  const isRead = ([part, value]: [string, unknown]): boolean =>
    Object.hasOwn(lists, part) || (part === 'global' && isKeys(value));
  const others = Object.entries(root).filter(entry => !isRead(entry));
  ledger.enter({ part: 'the file', machine: null }, Object.fromEntries(others));
  const shared = ledger.enter({ part: 'global', machine: null }, keysOf(root['global']));
  return Object.entries(lists).flatMap(([part, kind]) =>
    [root[part] || []].flat().map((entry, index): Server => {
      const { host, ...keys } = isKeys(entry) ? entry : { host: entry };
      if (typeof host !== 'string' || host === '') throw new Unclear(`Entry ${index + 1} of ${part} has no \`host\`.`);
      const address = addressIn(host) ?? host;
      const settings = [...ledger.enter({ part, machine: address }, keys), ...shared];
      const role = kind === 'fe' ? ledger.take(settings, ['role'], feRoleOf) : undefined;
      return { role: role ?? kind, address, origin: part, settings };
    }),
  );
}
