import { mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';

/** Writes a temporary file and renames it, so that a kill leaves the old or the new file, never a partial one. */
export function writeFileAtomically(path: string, content: string | Buffer, mode = 0o666): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(`${path}.next`, content, { mode });
  renameSync(`${path}.next`, path);
}
