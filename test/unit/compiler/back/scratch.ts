import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll } from 'vitest';

/** A folder for files that another program checks. It is removed after the tests around the call. */
export function scratch(files: ReadonlyMap<string, { readonly text: string }> = new Map()) {
  const root = mkdtempSync(join(tmpdir(), 'starrocks-ha-scratch-'));
  afterAll(() => rmSync(root, { recursive: true }));
  /** Returns the absolute path. */
  const save = (path: string, text: string): string => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
    return join(root, path);
  };
  for (const [path, { text }] of files) save(path, text);
  return { root, save };
}
