import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { isBuiltin } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { compile } from '#compiler/compile.ts';
import { program } from '../program.ts';

const [built = ''] = program();

it.each(['index.cjs', 'licenses.txt'])(
  'dist/%s matches a fresh bundle of the sources: fix it with `npm run bundle`',
  async file => {
    const fresh = await readFile(join(dirname(built), file), 'utf8');
    const committed = await readFile(join('.github/actions/deploy/dist', file), 'utf8');
    expect(committed === fresh).toBe(true);
  },
);

it('the bundle loads no package from the repository in which it runs with the secrets', () => {
  const loaded = [
    ...readFileSync(built, 'utf8').matchAll(/(?<![\w'`])(?:__)?require\("([^"]+)"\)/g),
  ].map(([, name = '']) => name);
  expect(loaded).toContain('node:fs');
  expect(loaded.filter(name => !isBuiltin(name))).toEqual([]);
});

it.runIf(process.platform === 'linux')(
  "the bundled `compile` works under a `ulimit -v` too low for the SSH library's WebAssembly",
  async () => {
    const folder = await mkdtemp(join(tmpdir(), 'starrocks-ha-dist-'));
    try {
      const command = [process.execPath, built, 'compile', '--out', join(folder, 'generated')];
      const { status, stderr } = spawnSync(
        'bash',
        ['-c', 'ulimit -v 8000000 && exec "$@"', 'bash', ...command],
        {
          encoding: 'utf8',
        },
      );
      expect([status, stderr.slice(0, 200)]).toEqual([0, '']);
    } finally {
      await rm(folder, { recursive: true });
    }
  },
);

it("the bundle's precompiled validators report the same cluster.yaml mistakes as the sources", async () => {
  const folder = await mkdtemp(join(tmpdir(), 'starrocks-ha-dist-'));
  const text = `cluster: Two Words
starrocks: { version: 4.1.8, pasword: X }
master_host: 10.0.0.1
hosts: [{ address: 10.0.0.1, fe: folower, ssh: { port: 70000 } }]
timeouts: { lock: soon }
`;
  try {
    await writeFile(join(folder, 'cluster.yaml'), text);
    const { stderr } = spawnSync(process.execPath, [built, 'compile'], {
      cwd: folder,
      encoding: 'utf8',
    });
    const { diagnostics } = compile({ file: 'cluster.yaml', text, previous: null });
    const sentences = diagnostics.flatMap(({ message, hint }) => [message, hint]);
    expect(diagnostics.length).toBeGreaterThan(3);
    expect(
      sentences.filter(sentence => !stderr.replaceAll(/\s+/g, ' ').includes(sentence)),
    ).toEqual([]);
  } finally {
    await rm(folder, { recursive: true });
  }
});
