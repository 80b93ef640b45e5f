/** Reads for `init` what ~/.ssh/config says about the machines that a person has typed. */
import { isIP } from 'node:net';
import { isRenamedBySshConfig, readSshSettings } from '../remote/ssh/ssh-config.ts';

/** Returns the SSH port for cluster.yaml of each typed machine. */
export const sshPortsOfTypedHosts = (
  typed: readonly string[],
  usualPort: number,
): Promise<number[]> =>
  Promise.all(
    typed.map(async host => {
      const settings = await readSshSettings({ host });
      // The Port of an entry that sends an address elsewhere is the gateway's, not the machine's.
      const isForwarded = isIP(host) !== 0 && isRenamedBySshConfig(settings);
      return isForwarded || settings.port === 22 ? usualPort : settings.port;
    }),
  );

/** Returns advice if several typed names have one address, as the forwarded ports of a gateway do; otherwise null. */
export function describeSharedAddress(
  typed: readonly string[],
  addresses: readonly (string | null)[],
): string | null {
  const namesByAddress = Map.groupBy(
    [...new Set(typed)],
    name => addresses[typed.indexOf(name)] ?? null,
  );
  for (const [address, names] of namesByAddress) {
    if (address !== null && names.length > 1)
      return `${names.join(', ')} have the same address, ${address}. If that is a gateway, add each machine's own address to its Host line in ~/.ssh/config, and type those addresses.`;
  }
  return null;
}
