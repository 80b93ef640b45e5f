import { lookup } from 'node:dns/promises';
import { isIP, isIPv6 } from 'node:net';
import { addressOf } from '../process/host-names.ts';
import { isAtLeast } from '../process/release.ts';
import { codeOf } from '../wire/json-lines.ts';
import { analyzing } from './sql-error.ts';

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

/** NetUtils.resolveHostInfoFromHostPort; before 3.3, StarRocks cuts at every colon. The port is '' if there is none. */
export function splitHostPort(
  text: string,
  release: string,
): readonly [host: string, port: string] {
  const form = isAtLeast(release, '3.3.0') ? /^(?:\[(.*)\]|(.*)):([^:]*)$/ : /^()([^:]*):([^:]*)$/;
  const [, inBrackets, plain = '', port = ''] = form.exec(text) ?? [];
  return [inBrackets || plain, port];
}

/** NetUtils.getHostPortInAccessibleFormat */
export const hostPortText = (host: string, port: number): string =>
  `${isIPv6(host) ? `[${host}]` : host}:${port}`;

/**
 * `host:port` of a statement. An FE that runs by address makes one of a name, and one by name keeps it
 * (SystemInfoService.validateHostAndPort).
 */
export async function readHostPort(
  text: string,
  release: string,
  byName = false,
): Promise<HostPort> {
  const [host, port] = splitHostPort(text.trim(), release);
  if (port === '') throw analyzing(`Invalid host port: ${text}`);
  if (host === '') throw analyzing('Host is null');
  const number = Number(port);
  if (!Number.isInteger(number) || number <= 0 || number >= 65536) {
    const detail = `Getting analyzing error. Detail message: Port is out of range: ${port}.`;
    throw analyzing(`Encounter unknown exception: ${detail}`);
  }
  return { host: byName ? host : await address(host), port: number };
}

async function address(host: string): Promise<string> {
  if (isIP(addressOf(host)) !== 0) return addressOf(host);
  try {
    return (await lookup(host, 4)).address;
  } catch (error) {
    const why =
      codeOf(error) === 'EAI_AGAIN'
        ? 'Temporary failure in name resolution'
        : 'Name or service not known';
    throw analyzing(`Unknown host: ${host}: ${why}`);
  }
}
