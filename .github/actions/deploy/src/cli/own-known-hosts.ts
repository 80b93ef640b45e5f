import { readFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { readKnownHosts } from '../repository/known-hosts-file.ts';
import { type KnownHosts, parseKnownHosts } from '../ssh/known-hosts.ts';

/**
 * Reads the host keys that the project and the person at the terminal trust: `file`, and ~/.ssh/known_hosts. A missing
 * file has none.
 * @throws DeployError E_KNOWN_HOSTS with the line
 */
export async function readProjectAndUserKnownHosts(file: string): Promise<KnownHosts> {
  const own = await readFile(join(homedir(), '.ssh', 'known_hosts'), 'utf8').catch(() => '');
  return [...(await readKnownHosts(file)), ...own.split('\n').flatMap(parseLineOrSkip)];
}

/** Skips broken lines, as OpenSSH does, and lines of certificate authorities, which name no host key. */
function parseLineOrSkip(line: string): KnownHosts {
  try {
    return parseKnownHosts(line);
  } catch {
    return [];
  }
}
