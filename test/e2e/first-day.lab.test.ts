import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { parseDocument } from 'yaml';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { type Lab, startLab, users } from '../lab/lab.ts';
import { importStarRocks } from '../lab/starrocks-images.ts';
import { program } from '../program.ts';
import { LAB_DEFAULTS } from './cluster-yaml.ts';
import { dialogue } from './dialogue.ts';
import { epilogue } from './epilogue.ts';
import { PASSWORD } from './manual-terminal.ts';
import { storyRelease } from './played-releases.ts';
import { allNodesRun } from './result-sentences.ts';

const version = storyRelease();

/**
 * Settings that all machines of a lab share with this one. Each machine gets files in their place; those below `net` are its
 * own.
 */
const SHARED = {
  'vm/swappiness': 60,
  'vm/overcommit_memory': 0,
  'vm/max_map_count': 65_530,
  'kernel/pid_max': 32_768,
};

/** Does what systemd would. */
const SYSTEMCTL = `#!/bin/sh
[ "$*" != "enable --now docker" ] || exec lab-dockerd start
exec /usr/bin/systemctl "$@"
`;

describeInLab('setting up a first cluster on real machines whose Docker is stopped', () => {
  let lab: Lab;
  let home: string;

  beforeAll(async () => {
    home = mkdtempSync(join(tmpdir(), 'first-day-'));
    lab = await startLab({ hosts: 3, docker: true });
    await importStarRocks(lab, version);
    for (const host of lab.hosts) {
      await host.stopDocker();
      writeFileSync(join(host.root, 'usr/local/bin/systemctl'), SYSTEMCTL, { mode: 0o755 });
      const files = Object.entries(SHARED).map(
        ([name, value]) =>
          `mkdir -p /run/sys/$(dirname ${name}) && echo ${value} >/run/sys/${name} && mount --bind /run/sys/${name} /proc/sys/${name}`,
      );
      expect(await host.run(files.join(' && '))).toMatchObject({ code: 0, stderr: '' });
    }
  });
  afterAll(async () => {
    await lab?.stop();
    rmSync(home, { recursive: true, force: true });
  });

  it('needs only `init` and `deploy` to get a running cluster and the address to connect to', async () => {
    const env = { HOME: home, SSH_PRIVATE_KEY: lab.privateKey };
    writeFileSync(join(home, '.gitconfig'), '[user]\nname = ada\nemail = ada@example.org\n');
    const run = (
      words: readonly string[],
      answers: Readonly<Record<string, string>>,
      cwd: string,
    ) => dialogue([process.execPath, ...program(), ...words], answers, { cwd, env });
    const made = await run(
      ['init', 'analytics'],
      {
        'Addresses of its machines': lab.hosts.map(({ address }) => address).join(','),
        "the machines' own fingerprints": 'yes',
        'SSH user [root]': users.sudo,
        'Folder for the data': '',
        'Who loads data?': '',
        'Write them?': '',
      },
      home,
    );
    expect(made.code, made.text).toBe(0);
    const folder = join(home, 'analytics');
    const document = parseDocument(readFileSync(join(folder, 'cluster.yaml'), 'utf8'));
    document.set('starrocks', { version });
    expect(document.toJS()).toMatchObject({ defaults: { ssh: { user: users.sudo, sudo: true } } });
    document.set('defaults', { ssh: { user: users.sudo, sudo: true }, ...LAB_DEFAULTS });
    writeFileSync(join(folder, 'cluster.yaml'), document.toString());
    const deployed = await run(
      ['deploy'],
      {
        'password of root': PASSWORD,
        'Confirm the new password': PASSWORD,
        'Make these changes on 3 machines, as root?': 'y',
        'with a first commit?': '',
        'Do this?': 'y',
      },
      folder,
    );
    expect(deployed.code, deployed.text).toBe(0);
    expect(deployed.text).toContain('Start Docker, also at each boot');
    expect(deployed.text).toContain(allNodesRun(3));
    expect(deployed.text).toContain(`To connect: mysql -h ${lab.host(0).address} -P 9030 -u root`);
    for (const host of lab.hosts) {
      const { stdout } = await host.run(
        'cat /proc/sys/vm/swappiness /proc/sys/net/ipv4/tcp_abort_on_overflow /etc/sysctl.d/90-starrocks.conf',
      );
      expect(stdout).toMatch(/^0\n1\n/);
      expect(stdout).toContain('net.ipv4.tcp_abort_on_overflow = 1');
    }
  });

  epilogue(() => ({
    hosts: lab.hosts,
    project: {
      folder: join(home, 'analytics'),
      env: { HOME: home, SSH_PRIVATE_KEY: lab.privateKey, STARROCKS_PASSWORD: PASSWORD },
    },
  }));
});
