import { mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';

/** After a kill, the old or the new file is there, and never a part of one. */
export function writeWhole(path: string, content: string | Buffer, mode = 0o666): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(`${path}.next`, content, { mode });
  renameSync(`${path}.next`, path);
}
