import { parseIpAddress } from '../forms/address.ts';
import type { ImportLedger } from './ledger.ts';
import { asPlainMapping, isPlainMapping, type PlainMapping } from './mapping.ts';
import { feRoleFromWord, ImportError, type ImportedRole, type ImportedServer } from './server.ts';

const STARGO_SERVER_LISTS: Readonly<Record<string, ImportedRole>> = {
  fe_servers: 'fe',
  be_servers: 'be',
  cn_servers: 'cn',
};

/** An inventory may have a group `fe_servers` too, but not as a list. */
export const isStarGoTopology = (root: PlainMapping): boolean =>
  Object.keys(STARGO_SERVER_LISTS).some(part => Object.hasOwn(root, part) && !isGroup(root[part]));

const isGroup = (value: unknown): boolean =>
  value === '' || ['hosts', 'children', 'vars'].some(key => key in asPlainMapping(value));

/**
 * Finds the servers in a topology of StarGo.
 * @throws Unclear if an entry names no machine
 */
export function serversOfTopology(root: PlainMapping, ledger: ImportLedger): ImportedServer[] {
  const isRead = ([part, value]: [string, unknown]): boolean =>
    Object.hasOwn(STARGO_SERVER_LISTS, part) || (part === 'global' && isPlainMapping(value));
  const others = Object.entries(root).filter(entry => !isRead(entry));
  ledger.enter({ part: 'the file', machine: null }, Object.fromEntries(others));
  const shared = ledger.enter({ part: 'global', machine: null }, asPlainMapping(root['global']));
  return Object.entries(STARGO_SERVER_LISTS).flatMap(([part, kind]) =>
    [root[part] || []].flat().map((entry, index): ImportedServer => {
      const { host, ...keys } = isPlainMapping(entry) ? entry : { host: entry };
      if (typeof host !== 'string' || host === '')
        throw new ImportError(`Entry ${index + 1} of ${part} has no \`host\`.`);
      const address = parseIpAddress(host) ?? host;
      const settings = [...ledger.enter({ part, machine: address }, keys), ...shared];
      const role = kind === 'fe' ? ledger.take(settings, ['role'], feRoleFromWord) : undefined;
      return { role: role ?? kind, address, origin: part, settings };
    }),
  );
}
