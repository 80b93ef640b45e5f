import { quoteCommand } from '../base/command-text.ts';
import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { HOST_SCHEMA } from '../schema/cluster-yaml.ts';
import { applyDefaults } from '../schema/settings.ts';
import type { Located, Span } from '../source/node.ts';
import { checkMalformedIpv4Server } from './addresses.ts';
import type { UnvalidatedCluster } from './unvalidated-cluster.ts';

/** Refuses a truncated host key, which would later look as if a different machine answered. */
function checkHostKey(key: Located<string> | undefined): ClusterYamlFinding[] {
  if (key === undefined) return [];

  const beginsLikeKey = /\b(ssh-|ecdsa-)\S+ \S/.test(key.value);
  if (!beginsLikeKey || extractHostKey(key.value) !== undefined) return [];

  return [
    {
      code: 'E_FORMAT',
      at: key.at,
      message: 'This host key is cut off.',
      hint: `Copy the whole line, or delete it: ${quoteCommand('trust')} learns the key.`,
    },
  ];
}

/**
 * Refuses mistyped SSH addresses and host keys. Also refuses two hosts with the same SSH server, because a deploy would
 * put both nodes on one machine.
 */
export function checkSsh({ hosts }: UnvalidatedCluster): ClusterYamlFinding[] {
  const hostsByServer = new Map<string, { place: Span; hasSshHost: boolean }>();

  return hosts.flatMap(({ address, ssh, at }): ClusterYamlFinding[] => {
    const malformed = [
      ...[ssh.ssh_host, ssh.bastion.host].flatMap(checkMalformedIpv4Server),
      ...[ssh.host_key, ssh.bastion.host_key].flatMap(checkHostKey),
    ];
    if (malformed.length > 0) return malformed;

    const server = ssh.ssh_host?.value ?? address?.value;
    if (server === undefined) return [];

    const { port, bastion } = applyDefaults(HOST_SCHEMA.properties.ssh, ssh);
    const key = JSON.stringify([server.toLowerCase(), port, bastion.host]);
    const place = ssh.ssh_host?.at ?? at;
    const hasSshHost = ssh.ssh_host !== undefined;
    const first = hostsByServer.get(key);
    if (first === undefined) {
      hostsByServer.set(key, { place, hasSshHost });
      return [];
    }

    // `checkHostAddresses` reports an address that is written twice.
    if (!hasSshHost && !first.hasSshHost) return [];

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

const FINGERPRINT = /(?:^|\s)(SHA256:[A-Za-z0-9+/]{43})=?(?:\s|$)/;
const PUBLIC_KEY =
  /(?:^|\s)(ssh-ed25519|ssh-rsa|ecdsa-sha2-nistp\d+)\s+([A-Za-z0-9+/][A-Za-z0-9+/=\s]*)/;

/**
 * Returns a host key without the text around it: the comment of a .pub file, the host of a known_hosts line, or the
 * size that `ssh-keygen -l` prints before a fingerprint. A key that was folded over lines is joined.
 * @returns undefined if there is no whole key in the text
 */
function extractHostKey(written: string): string | undefined {
  const fingerprint = FINGERPRINT.exec(written)?.[1];
  if (fingerprint !== undefined) return fingerprint;

  const [, type, base64 = ''] = PUBLIC_KEY.exec(written) ?? [];
  // Look at no more than 64 pieces of a folded key: even a key of 16,384 bits has only 45 lines of 64 characters.
  const words = base64.trim().split(/\s+/).slice(0, 64);
  const whole = words.map((_, index) => words.slice(0, index + 1).join('')).find(isCompleteKey);
  return whole === undefined ? undefined : `${type} ${whole}`;
}

export const normalizeHostKey = (written: string): string => extractHostKey(written) ?? written;

/**
 * Whether a key is complete. It consists of strings, each after its length in four bytes (RFC 4253), and the last one
 * must end exactly where the key ends.
 */
function isCompleteKey(base64: string): boolean {
  if (!/^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/.test(base64)) return false;

  const bytes = Uint8Array.from(atob(base64), character => character.charCodeAt(0));
  const view = new DataView(bytes.buffer);

  let offset = 0;
  let stringCount = 0;
  while (offset + 4 <= bytes.length) {
    offset += 4 + view.getUint32(offset);
    stringCount += 1;
  }

  return offset === bytes.length && stringCount > 1;
}
