import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir, userInfo } from 'node:os';
import { delimiter, join } from 'node:path';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { scanAndConfirmHostKeys } from '#deploy/cli/host-keys.ts';
import { askForNewCluster } from '#deploy/cli/new-cluster.ts';
import { newClusterYaml } from '#deploy/features/install/owner-files.ts';
import { atTerminal } from './terminal.ts';

const terminal = atTerminal({ question: /: $/ });

/** `ssh -G` of a person whose ~/.ssh/config knows db-1 and db-2. Nothing listens at their addresses. */
const SSH = `#!/bin/sh
case $3 in
  db-[12]) printf 'user deploy\\nhostname 127.0.94.%s\\nport 2222\\n' "\${3#db-}" ;;
  db-5) printf 'hostname 127.0.94.5\\nport 2205\\n' ;;
  nat-[67] | 127.0.94.[67]) printf 'user root\\nhostname 127.0.94.9\\nport 220%s\\n' "\${3##*[.-]}" ;;
  *) printf 'user ${userInfo().username}\\nhostname %s\\nport 22\\n' "$3" ;;
esac
`;

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-ssh-'));
  writeFileSync(join(folder, 'ssh'), SSH, { mode: 0o755 });
  vi.stubEnv('PATH', `${folder}${delimiter}${process.env['PATH']}`);
  vi.stubEnv('HOME', folder);
  vi.spyOn(process.stdout, 'write').mockReturnValue(true);
});
afterEach(() => rmSync(folder, { recursive: true }));

it('`init` takes the address, the user and the port of an alias from ~/.ssh/config', async () => {
  terminal.answers.push('db-1, db-2', '', '');
  const { cluster } = await askForNewCluster({ allow: '', data: '/data/sr' }, 'analytics');
  expect(cluster).toMatchObject({
    hosts: ['127.0.94.1', '127.0.94.2'],
    ssh: { user: 'deploy', port: 2222 },
  });
});

it('`init` gives each machine its own port', async () => {
  terminal.answers.push('db-1, db-5', '');
  const { cluster } = await askForNewCluster({ allow: '', data: '/data/sr' }, 'analytics');
  expect(newClusterYaml(cluster)).toMatch(
    /port: 2222\n.*- 127.0.94.1\s+- address: 127.0.94.5\s+ssh:\s+port: 2205/s,
  );
});

it('`init` takes neither the address nor a forwarded port of a gateway for the machines behind it', async () => {
  terminal.answers.push('nat-6, nat-7', '127.0.94.6-7', '');
  const { cluster } = await askForNewCluster({ allow: '', data: '/data/sr' }, 'analytics');
  expect(terminal.said).toContain('nat-6, nat-7 have the same address');
  expect([cluster.hosts, cluster.ssh, cluster.sshPorts]).toEqual([
    ['127.0.94.6', '127.0.94.7'],
    undefined,
    undefined,
  ]);
});

it('`init` proposes root as SSH user, not the local user, if ~/.ssh/config has no entry for the machine', async () => {
  terminal.answers.push('127.0.94.3', '');
  const { cluster } = await askForNewCluster({ allow: '', data: '/data/sr' }, 'analytics');
  expect([cluster.hosts, cluster.ssh]).toEqual([['127.0.94.3'], undefined]);
});

it('`init` takes a range of machines and --ssh-port, and points there from a port after an address', async () => {
  terminal.answers.push('127.0.94.3:2200', '127.0.94.3–4', '');
  const { cluster } = await askForNewCluster(
    { allow: '', data: '/data/sr', sshPort: 2200 },
    'analytics',
  );
  expect([cluster.hosts, cluster.ssh]).toEqual([['127.0.94.3', '127.0.94.4'], { port: 2200 }]);
  expect(terminal.said).toContain('--ssh-port');
});

it.each([
  ['yes', 'yes'],
  ['no', 'refused'],
])(
  'the question about fingerprints comes again after `y`, and takes %s',
  async (answer, confirmation) => {
    terminal.answers.push('y', answer);
    const key = { type: 'ssh-ed25519', blob: Buffer.from('key') };
    expect(
      await scanAndConfirmHostKeys([{ host: '127.0.94.3', port: 22 }], async () => key, {}),
    ).toMatchObject({
      confirmation,
    });
  },
);
