/** `npm run test:vm`: builds the VMs' disk once, and plays the story in a closed network namespace. Needs root. */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { makeKeys } from '../lab/keys.ts';

const VM_BASE = '/var/tmp/starrocks-vm';

function run(program: string, ...words: string[]): void {
  const { status } = spawnSync(program, words, {
    stdio: 'inherit',
    env: { ...process.env, VM_BASE, TEST_WORKERS: '1' },
  });
  if (status !== 0) process.exit(status ?? 1);
}

if (!existsSync(`${VM_BASE}/disk`)) {
  rmSync(VM_BASE, { recursive: true, force: true });
  mkdirSync(VM_BASE);
  const [key] = await makeKeys(VM_BASE, ['admin']);
  run('bash', 'test/vm/build-disk.sh', VM_BASE, key?.publicKey ?? '');
}

const vitest = [
  'node_modules/vitest/vitest.mjs',
  'run',
  '--config',
  'test/vitest.config.ts',
  '--project',
  'vm',
  '--bail',
  '1',
];
run(
  'unshare',
  '--net',
  '--pid',
  '--fork',
  '--kill-child',
  '--mount-proc',
  'node',
  ...vitest,
  ...process.argv.slice(2),
);
