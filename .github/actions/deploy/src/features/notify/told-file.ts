/** Where `drift` remembers what it has told, if there is no drift issue. The machines cannot: they may be the finding. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { sha256 } from '#compiler/emit/sha256.ts';
import type { ProcessEnvironment } from '../../remote/github/client.ts';

/** Two repositories may have clusters of one name. */
export function toldFileOf({ cluster, master_host }: ClusterJson, env: ProcessEnvironment): string {
  const folder = env['XDG_STATE_HOME'] || env['LOCALAPPDATA'] || join(homedir(), '.local', 'state');
  return join(folder, 'starrocks-ha', `told-${cluster}-${sha256(master_host).slice(0, 8)}.json`);
}

/** A file that is missing or damaged only repeats a message. */
export function readToldFile(path: string): string[] {
  try {
    return JSON.parse(readFileSync(path, 'utf8')).told.map(String);
  } catch {
    return [];
  }
}

/** Replaces the ids in the file, and warns if it cannot. */
export function writeToldFile(
  path: string,
  told: readonly string[],
  warn: (text: string) => void,
): void {
  if (told.join() === readToldFile(path).join()) return;

  try {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, `${JSON.stringify({ format: 1, told })}\n`);
  } catch (error) {
    warn(
      `${path} cannot be written (${(error as NodeJS.ErrnoException).code}), so the next check repeats its findings. Set XDG_STATE_HOME to a folder that this user can write.`,
    );
  }
}
