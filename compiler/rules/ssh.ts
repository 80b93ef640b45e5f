import type { SourceFinding } from '../diagnostics/finding.ts';
import { HOST_SCHEMA } from '../schema/cluster-yaml.ts';
import { applyDefaults } from '../schema/settings.ts';
import type { Located, Span } from '../source/span.ts';
import { checkNumericServer } from './addresses.ts';
import type { ClusterDraft } from './draft.ts';
import { extractHostKey } from './host-key.ts';

/** Refuses a truncated host key, which would later look as if a different machine answered. */
const checkHostKey = (key: Located<string> | undefined): SourceFinding[] =>
  key === undefined || !/\b(ssh-|ecdsa-)\S+ \S/.test(key.value) || extractHostKey(key.value) !== undefined
    ? []
    : [
        {
          code: 'E_FORMAT',
          at: key.at,
          message: 'This host key is cut off.',
          hint: 'Copy the whole line, or delete it: `npm run trust` learns the key.',
        },
      ];

/**
 * Refuses mistyped SSH addresses and host keys. Also refuses two hosts with the same SSH server, because a deploy would
 * put both nodes on one machine.
 */
export function checkSsh({ hosts }: ClusterDraft): SourceFinding[] {
  const seen = new Map<string, { place: Span; named: boolean }>();
  return hosts.flatMap(({ address, ssh, at }): SourceFinding[] => {
    const misread = [
      ...[ssh.ssh_host, ssh.bastion.host].flatMap(checkNumericServer),
      ...[ssh.host_key, ssh.bastion.host_key].flatMap(checkHostKey),
    ];
    if (misread.length > 0) return misread;
    const server = ssh.ssh_host?.value ?? address?.value;
    if (server === undefined) return [];
    const { port, bastion } = applyDefaults(HOST_SCHEMA.properties.ssh, ssh);
    const key = JSON.stringify([server.toLowerCase(), port, bastion.host]);
    const place = ssh.ssh_host?.at ?? at;
    const named = ssh.ssh_host !== undefined;
    const first = seen.get(key);
    if (first === undefined) {
      seen.set(key, { place, named });
      return [];
    }
    // `checkAddresses` reports an address that is written twice.
    if (!named && !first.named) return [];
    return [
      {
        code: 'E_SSH_DUPLICATE',
        at: place,
        message: `Another host has the same SSH address (${server}, port ${port}), so both entries would be one machine.`,
        hint: 'Write the `ssh_host` of this machine, or another `port` if one name forwards to several machines.',
        related: [{ at: first.place, message: 'the other host' }],
      },
    ];
  });
}
