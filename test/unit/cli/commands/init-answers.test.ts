import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { dialogue } from '../../../e2e/dialogue.ts';
import { Sandbox } from '../../../sandbox/sandbox.ts';
import { installCommand, runInstalled } from '../installed.ts';

let home: string;
let env: Readonly<Record<string, string>>;

beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'starrocks-ha-answers-'));
  env = installCommand(home);
});
afterEach(() => rmSync(home, { recursive: true }));

const type = (line: string, answers: Readonly<Record<string, string>>) =>
  dialogue(['sh', '-c', `stty cols 80 && ${line}`], answers, { cwd: home, env });

it('if the person writes nothing, `init` says so, and prints options that give the same answers', async () => {
  mkdirSync(join(home, 'shop'));
  writeFileSync(join(home, 'shop/notes.txt'), '');
  const { code, text } = await type("starrocks-ha init shop --ssh-user ada --data '/srv/data'", {
    Addresses: '127.0.0.241-243',
    'Write them?': '',
  });
  expect([code, text]).toEqual([1, expect.stringContaining('Nothing was written.')]);
  expect(existsSync(join(home, 'shop/cluster.yaml'))).toBe(false);
  const [options = ''] = /--name .*/.exec(text) ?? [];
  expect(text.split('\r\n').filter(line => line.length > 80 && !line.includes(options))).toEqual(
    [],
  );
  expect(runInstalled(home, env, 'init', 'shop', ...options.split(' ')).code).toBe(0);
  expect(readFileSync(join(home, 'shop/cluster.yaml'), 'utf8')).toMatch(
    /ada.*\/srv\/data.*241.*242.*243/s,
  );
  expect(runInstalled(home, env, 'init', 'shop', '--hosts', '127.0.0.244').stderr).toContain(
    'ignores --hosts',
  );
});

it("`init --cluster` tries the first cluster's SSH port, and says what follows from declined fingerprints", async () => {
  const sandbox = await Sandbox.start({ hosts: 1, first: 1, network: '127.0.241', bare: true });
  try {
    const { address, sshPort } = sandbox.host(0);
    runInstalled(
      home,
      env,
      'init',
      '--name',
      'shop',
      '--hosts',
      '127.0.0.241',
      '--ssh-port',
      String(sshPort),
    );
    const { code, text } = await type(`starrocks-ha init --cluster staging --hosts ${address}`, {
      fingerprints: '',
      'SSH user': '',
      'Folder for the data': '',
      'Who loads data?': '10.0.5.0/24, 10.0.6.7',
      'Write this file?': '',
    });
    expect([code, text]).toEqual([0, expect.stringContaining('no host key is saved')]);
    expect(text).not.toContain('cannot log in');
    expect(readFileSync(join(home, 'clusters/staging/cluster.yaml'), 'utf8')).toContain(
      `port: ${sshPort}`,
    );
    expect(readFileSync(join(home, 'clusters/staging/cluster.yaml'), 'utf8')).toMatch(
      /loaders:\s+- 10.0.5.0\/24\s+- 10.0.6.7/,
    );
  } finally {
    await sandbox.stop();
  }
});
