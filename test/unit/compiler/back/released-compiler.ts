import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { buildSync } from 'esbuild';
import type { compile } from '#compiler/compile.ts';

/** A shallow clone lacks the commits of earlier releases. */
export const hasCommit = (commit: string): boolean =>
  spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`]).status === 0;

/** Bundles and loads the compiler of a commit. */
export async function compilerOf(commit: string): Promise<typeof compile> {
  const root = mkdtempSync(join(tmpdir(), 'starrocks-ha-released-'));
  try {
    const archive = execFileSync('git', ['archive', commit, 'compiler', 'package.json'], {
      maxBuffer: 2 ** 26,
    });
    execFileSync('tar', ['-x', '-C', root], { input: archive });
    symlinkSync(resolve('node_modules'), join(root, 'node_modules'));
    const outfile = join(root, 'compile.cjs');
    buildSync({
      entryPoints: [join(root, 'compiler/compile.ts')],
      outfile,
      bundle: true,
      platform: 'node',
      format: 'cjs',
      loader: { '.sh': 'text', '.lua': 'text', '.yml': 'text' },
    });
    return (await import(outfile)).default.compile;
  } finally {
    rmSync(root, { recursive: true });
  }
}
