import { createHmac } from 'node:crypto';
import { indexHashedHosts, knownKeysOf, parseKnownHosts } from '#deploy/remote/ssh/known-hosts.ts';
import { keyPair } from '../sandbox/key-pair.ts';
import { median, seconds, shown } from './median.ts';

const address = (index: number): string => `10.${index >> 16}.${(index >> 8) & 255}.${index & 255}`;

/** As `ssh-keyscan -H` hides a name. */
function hashed(name: string, index: number): string {
  const salt = Buffer.alloc(20, String(index));
  return `|1|${salt.toString('base64')}|${createHmac('sha1', salt).update(name).digest('base64')}`;
}

/** Reading a file with three keys of each host, and looking up every host: the ratio is 10 when it is linear. */
export async function lookUpHosts(): Promise<string[]> {
  const keys = Array.from({ length: 3 }, () => keyPair().public.trim());
  const took = (count: number, named: (name: string, index: number) => string) => {
    const names = Array.from({ length: count }, (_, index) => address(index));
    const text = names
      .flatMap((name, index) => keys.map(key => `${named(name, index)} ${key}\n`))
      .join('');
    return seconds(3, () => {
      const known = parseKnownHosts(text);
      indexHashedHosts(
        known,
        names.map(host => ({ host, port: 22 })),
      );
      if (names.some(name => knownKeysOf(known, name, 22).keys.length !== 3))
        throw new Error('a key was not found');
    });
  };
  const small = await took(1000, name => name);
  const large = await took(10_000, name => name);
  return [
    `1,000 hosts: ${shown(small)}`,
    `10,000 hosts: ${shown(large)}, ${(median(large) / median(small)).toFixed(1)} times as long`,
    `10,000 hosts with hashed names, each of which has a salt of its own: ${shown(await took(10_000, hashed))}`,
  ];
}
