import { readFile } from 'node:fs/promises';
import { type KnownHosts, parseKnownHosts } from '../ssh/known-hosts.ts';

/** All clusters of a repository share one file of host keys. */
export const KNOWN_HOSTS_FILE = '.github/known_hosts';

/**
 * Reads a known_hosts file. A missing file counts as empty.
 * @throws DeployError E_KNOWN_HOSTS with the line
 */
export const readKnownHosts = async (file: string): Promise<KnownHosts> =>
  parseKnownHosts(await readFile(file, 'utf8').catch(() => ''));
