import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';

const folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-secrets-'));
afterAll(() => rmSync(folder, { recursive: true }));

const run = (file: string) =>
  spawnSync(
    'bash',
    ['compiler/scripts/with-secrets.sh', join(folder, file), 'printenv', 'SECRET_A', 'SECRET_B'],
    {
      encoding: 'utf8',
    },
  );

it('with-secrets.sh passes secrets to the program unchanged, and runs no shell code in them', () => {
  const secret = ` it's "$(touch pwned)" \`id\` = $HOME \\ # `;
  writeFileSync(join(folder, 'secrets'), `SECRET_A=${secret}\nSECRET_B=b\n`);
  expect(run('secrets')).toMatchObject({ stdout: `${secret}\nb\n`, stderr: '', status: 0 });
});

it('with-secrets.sh fails if the secrets file is missing, and says that a deploy writes it', () => {
  const { status, stderr } = run('nowhere');
  expect(status).toBe(1);
  expect(stderr).toContain('nowhere is missing. A deploy writes it');
});
