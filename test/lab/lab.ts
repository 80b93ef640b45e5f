import { copyFile, mkdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { labRoot } from './available.ts';
import { makeDisk } from './disk.ts';
import { keepNodeLogs } from './evidence.ts';
import { hostOf, type Image, type LabHost, type Machine } from './host.ts';
import { type KeyPair, makeKeys } from './keys.ts';
import { ip, shell } from './shell.ts';
import {
  addressOf,
  bastionAddress,
  bridges,
  innerCable,
  outerCable,
  type Site,
  siteOf,
} from './site.ts';

export { users } from './disk.ts';
export type { CommandResult, LabHost } from './host.ts';

export interface LabOptions {
  /** 1 to 100. */
  readonly hosts: number;
  /** true for a Docker Engine on every host, false for an SSH server only. */
  readonly docker: boolean;
  /** `one`: this machine reaches the hosts only through another machine. */
  readonly bastion?: 'none' | 'one';
  /** `ipv6`: the hosts have no IPv4 address but loopback, and no bastion. */
  readonly addresses?: 'ipv4' | 'ipv6';
}

export interface Lab {
  /** Exists only on this machine's bridge and in the lab's namespaces. */
  readonly subnet: string;
  readonly hosts: readonly LabHost[];
  /** An address of their network that no host has. */
  readonly freeAddress: string;
  /** The host with this index. */
  host(index: number): LabHost;
  readonly bastion: LabHost | null;
  /** OpenSSH private key that root and the users of the lab log in with. */
  readonly privateKey: string;
  readonly privateKeyFile: string;
  /** Lines of a known_hosts file for all hosts. */
  readonly knownHosts: string;
  /** Imports it into every engine. */
  importImage(image: Image): Promise<void>;
  /** Ends and removes the whole lab. May be repeated. */
  stop(): Promise<void>;
}

/**
 * Starts the machines of a lab and waits until each answers. First removes what killed runs left. Throws and leaves
 * nothing behind if a machine does not boot.
 */
export async function startLab(options: LabOptions): Promise<Lab> {
  await mkdir(labRoot, { recursive: true });
  const claim = join(import.meta.dirname, 'claim.sh');
  const claimed = await shell`flock ${labRoot} bash ${claim} ${labRoot} ${process.pid}`;
  const site = siteOf(
    Number(claimed.stdout),
    options.addresses === 'ipv6' ? 'ipv6' : options.bastion === 'one' ? 'hidden' : 'open',
  );
  try {
    return await build(site, options);
  } catch (error) {
    await remove(site);
    throw error;
  }
}

/** Removes what killed runs have left. */
export async function removeAbandonedLabs(): Promise<void> {
  await shell`flock ${labRoot} bash ${join(import.meta.dirname, 'sweep.sh')} ${labRoot}`;
}

async function build(site: Site, options: LabOptions): Promise<Lab> {
  await ip(...bridges(site));
  if (options.docker) await copyFile(process.execPath, nodeOf(site));
  const names = Array.from({ length: options.hosts }, (_, index) => `host-${index + 1}`);
  if (site.hidden) names.push('bastion');
  const [client, ...keys] = await makeKeys(site.folder, ['client', ...names]);
  if (client === undefined) throw new Error('no key was made');
  const entries = names.map((name, index) => `${addressOf(site, index)} ${name}`);
  const all = await Promise.all(
    keys.map(async (key, index) => {
      const machine = machineOf(site, options, index, key);
      await makeDisk(machine, {
        hosts: entries,
        authorizedKey: client.publicKey,
        hostKeyFile: key.file,
      });
      return hostOf(machine);
    }),
  );
  await Promise.all(all.map(host => host.boot()));
  const hosts = all.slice(0, options.hosts);
  return {
    subnet: site.ipv6 === null ? `${site.network}.0/24` : `${site.ipv6}/64`,
    hosts,
    freeAddress: addressOf(site, all.length),
    host: index => {
      const found = hosts[index];
      if (found === undefined) throw new Error(`the lab has no host ${index}`);
      return found;
    },
    bastion: all[options.hosts] ?? null,
    privateKey: await readFile(client.file, 'utf8'),
    privateKeyFile: client.file,
    knownHosts: all.map(host => `${host.address} ${host.hostKey}\n`).join(''),
    importImage: async image => {
      await Promise.all(hosts.map(host => host.importImage(image)));
    },
    stop: async () => {
      await keepNodeLogs(all);
      await Promise.all(all.map(host => host.kill()));
      await remove(site);
    },
  };
}

const nodeOf = (site: Site): string => join(site.folder, 'node');

/** Returns the host with this index; the bastion comes after the last host. */
function machineOf(site: Site, options: LabOptions, index: number, key: KeyPair): Machine {
  const isBastion = index === options.hosts;
  const name = isBastion ? 'bastion' : `host-${index + 1}`;
  return {
    name,
    address: isBastion ? bastionAddress(site) : addressOf(site, index),
    hostKey: key.publicKey,
    state: join(site.folder, name),
    node: nodeOf(site),
    namespace: `${site.name}-${index + 1}`,
    cables: [innerCable(site, index), ...(isBastion ? [outerCable(site)] : [])],
    docker: options.docker && !isBastion,
  };
}

async function remove(site: Site): Promise<void> {
  await shell`bash ${join(import.meta.dirname, 'remove.sh')} ${site.folder}`;
}
