import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { basename, dirname, join, resolve, sep } from 'node:path';
import { readPreviousClusterJson } from '../contract/read-cluster-json.ts';

/** The part of cluster.json that `readPreviousClusterJson` has validated. */
interface Ports {
  fe_ports: object;
  hosts: { address: string; be: { index: number | string; ports: object }[] }[];
}

/**
 * Returns the last compile's cluster.json, with its ports replaced by those committed on the main branch. The compiler
 * reuses earlier ports, and must not reuse one that somebody only tried locally and that was never deployed.
 * @param file path of that cluster.json
 * @param text its content; null if the file does not exist
 */
export function clusterJsonWithMainBranchPorts(file: string, text: string | null): string | null {
  const last = readPreviousClusterJson(text).json as Ports | undefined;
  const main = last && (readPreviousClusterJson(committed(file)).json as Ports | undefined);
  if (last === undefined || main === undefined) return text;
  const hosts = last.hosts.map(host => {
    const known = main.hosts.find(({ address }) => address === host.address)?.be ?? [];
    return {
      ...host,
      be: host.be.map(be => ({ ...be, ports: known.find(({ index }) => index === be.index)?.ports ?? be.ports })),
    };
  });
  return JSON.stringify({ ...last, fe_ports: main.fe_ports, hosts });
}

/**
 * Whether the file is outside any git repository, or in one that has no commit yet. The compiler then treats the ports
 * in it as never deployed, and may change them. Returns false if git is missing or refuses to answer.
 */
export function hasNoGitHistory(file: string): boolean {
  const folder = dirname(resolve(file));
  const parents = folder.split(sep).map((_, at, all) => all.slice(0, at + 1).join(sep));
  if (!parents.some(parent => existsSync(join(`${parent}${sep}`, '.git')))) return true;
  return git(file, 'rev-parse', '--git-dir') !== null && git(file, 'rev-parse', '--verify', '--quiet', 'HEAD') === null;
}

/** The file as of the newest commit that this branch and the main branch share; null if git has none. */
function committed(file: string): string | null {
  // The workflows deploy main. origin/HEAD exists only after `git clone`, and origin/main only after a push.
  const base = (branch: string): string | null => git(file, 'merge-base', 'HEAD', branch);
  const shared = base('origin/HEAD') ?? base('origin/main') ?? base('main') ?? base('master');
  return git(file, 'show', `${shared?.trim() ?? 'HEAD'}:./${basename(file)}`);
}

/** Runs git in the folder of a file. Returns its output, or null if it fails. */
function git(file: string, ...words: string[]): string | null {
  const folder = dirname(resolve(file));
  const { status, stdout } = spawnSync('git', ['-C', folder, ...words], { encoding: 'utf8', maxBuffer: 2 ** 28 });
  return status === 0 ? stdout : null;
}
