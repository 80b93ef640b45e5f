import { readFileSync } from 'node:fs';

/** The container's copy of /etc/hosts; a container of the sandbox is a folder. */
const file = `${process.env['STARROCKS_ROOT'] ?? ''}/etc/hosts`;

const isNumber = (host: string): boolean => /^[\d.]+$/.test(host) || host.includes(':');

function lines(): readonly (readonly string[])[] {
  try {
    return readFileSync(file, 'utf8')
      .split('\n')
      .map(line => line.replace(/#.*/, '').trim().split(/\s+/));
  } catch {
    return [];
  }
}

/** Returns the address of a name; the name itself if the file does not have it, for the resolver of this machine. */
export const addressOf = (host: string): string =>
  isNumber(host) ? host : (lines().find(([, ...names]) => names.includes(host))?.[0] ?? host);

/** Returns the first name of an address, or the address itself, as Java does. */
export const nameOf = (address: string): string =>
  lines().find(([one]) => one === address)?.[1] ?? address;
