import { isIpv6, isNameAddress, shortIpv6 } from '#compiler/contract/address.ts';
import { RESTART_TUNING } from '#compiler/emit/conf.ts';
import { bePortNames, defaultPort } from '#compiler/ports/names.ts';
import { isFeDefault } from '#compiler/releases/fe-default.ts';
import { settingDefault } from '#compiler/releases/live-settings.ts';

/** The node whose setting is compared, and its cluster. */
export interface SettingContext {
  readonly kind: 'fe' | 'be';
  readonly release: string;
  readonly address: string;
  /** Number of BEs in the cluster. */
  readonly backends: number;
}

/** Defaults of the keys that the compiler writes into be.conf (config.h). */
const BE_DEFAULTS: Readonly<Record<string, string>> = {
  ...Object.fromEntries(bePortNames.map(name => [name, String(defaultPort(name))])),
  mem_limit: '90%',
};

const RESTART_SETTINGS = new Map<string, string>(Object.entries(RESTART_TUNING));

/** Paths in a container say nothing without its mounts: the folders themselves are compared. */
const FOLDER_KEYS = new Set(['meta_dir', 'storage_root_path']);

/**
 * Whether a node would run in the same way with either value. A missing value means StarRocks' default.
 * @param found value in the conf file of the hand-made container
 * @param wanted value in the compiled one
 */
export function isEquivalentSetting(
  key: string,
  found: string | undefined,
  wanted: string | undefined,
  { kind, release, address, backends }: SettingContext,
): boolean {
  if (found === wanted || FOLDER_KEYS.has(key)) return true;
  // The deploy itself drops a BE after its drain, so StarRocks need not.
  if (key === 'drop_backend_after_decommission') return true;
  // If the user has not chosen a value, the node loses nothing when it takes ours at its next restart.
  if (wanted !== undefined && wanted === RESTART_SETTINGS.get(key))
    return found === undefined || found === settingDefault(kind, key, release);
  // A node that is registered by name uses the address of that name, whatever the networks are.
  if (key === 'priority_networks' && isNameAddress(address)) return true;
  // Without networks, a node takes an IPv4 address.
  if (key === 'priority_networks')
    return found === undefined ? !isIpv6(address) : found.split(';').some(one => networkContains(one, address));
  // With fewer BEs than replicas, no table can be created, so the higher number has no use.
  if (key === 'default_replication_num' && Math.min(Number(found ?? 3), backends) === Number(wanted)) return true;
  if (found !== undefined && wanted !== undefined) return false;
  const only = found ?? wanted ?? '';
  return kind === 'fe' ? isFeDefault(key, only, release) === true : BE_DEFAULTS[key] === only;
}

/** Returns the 32 or 128 bits of an IP address as text. */
function bitsOf(address: string): string {
  const binary = (parts: readonly string[], base: number, width: number): string =>
    parts.map(part => Number.parseInt(part, base).toString(2).padStart(width, '0')).join('');
  const ipv6 = shortIpv6(address);
  if (ipv6 === undefined) return binary(address.split('.'), 10, 8);
  const [front = '', back = ''] = ipv6.split('::').map(half => binary(half.match(/\w+/g) ?? [], 16, 16));
  return front.padEnd(128 - back.length, '0') + back;
}

/** Tells whether `10.0.0.0/24`, `fd00::/64` or a plain address contains an address. */
function networkContains(network: string, address: string): boolean {
  const [base = '', length = '128'] = network.trim().split('/');
  if (!(Number(length) >= 0)) return false;
  const [wanted, found] = [bitsOf(base), bitsOf(address)];
  return wanted.length === found.length && found.startsWith(wanted.slice(0, Number(length)));
}
