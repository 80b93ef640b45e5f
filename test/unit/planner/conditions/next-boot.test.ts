import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { evaluateAllMachineConditions } from '#deploy/diagnose/machine-checks.ts';
import { type MachineChange, shellCommandOfChanges } from '#deploy/planner/conditions/condition.ts';
import { FIREWALL_LETS_MACHINES_IN } from '#deploy/planner/conditions/firewall.ts';
import { machineFixCommand } from '#deploy/remote/machine/machines/make-change.ts';
import {
  type ProbeQuestion,
  parseProbeAnswer,
  probeCommand,
} from '#deploy/remote/machine/observation/probe.ts';
import { Machine } from '../../remote/machine/machine.ts';
import { examined } from './examined.ts';

let machine: Machine;
beforeEach(() => {
  machine = new Machine('dash', { commands: 'all' });
  machine.variables['MACHINE_ROOT'] = machine.root;
});
afterEach(() => machine.remove());

function write(path: string, text: string): string {
  const whole = join(machine.root, path);
  mkdirSync(dirname(whole), { recursive: true });
  writeFileSync(whole, text);
  return whole;
}

/** What `doctor` finds on a machine that has these files, and lacks nothing else but what `facts` say. */
async function found(facts: Readonly<Record<string, string>> = {}) {
  const asked: ProbeQuestion[] = [
    { kind: 'machine', address: '10.0.0.1', deployFolder: '/', hostNames: ['db-1', 'db-2'] },
  ];
  machine.fakeCommand('getent', 'exit 2');
  const told = parseProbeAnswer(
    asked,
    (await machine.exec(probeCommand(asked))).stdout,
  ).machineFacts;
  const { late_settings = '?', hosts_template = '?', passing_lines = '?' } = told;
  const all = evaluateAllMachineConditions(
    examined({ late_settings, hosts_template, passing_lines, ...facts }),
  );
  return all.filter(({ level }) => level !== 'ok');
}

describe.each([
  ['`doctor --fix`', machineFixCommand],
  [
    'the printed command',
    (change: MachineChange) => shellCommandOfChanges([change]).replace('sudo ', ''),
  ],
])('fixing a machine with %s', (_, command) => {
  it.each(['10.0.0.1 db-1', '10.0.0.1 db-1\n'])(
    'appends each new entry on its own line to a hosts file that contains %j',
    async text => {
      const path = write('hosts', text);
      await machine.exec(
        command({ kind: 'add', path, lines: ['10.0.0.2 db-2', '10.0.0.3 %s\\n'] }),
      );
      expect(readFileSync(path, 'utf8').split(/\n+/)).toEqual([
        '10.0.0.1 db-1',
        '10.0.0.2 db-2',
        '10.0.0.3 %s\\n',
        '',
      ]);
    },
  );
});

describe('`doctor`, on a kernel setting that may be overridden at the next boot,', () => {
  it('reports the later sysctl file that overrides it', async () => {
    write('etc/sysctl.d/90-starrocks.conf', 'vm.max_map_count = 262144\n');
    write(
      'etc/sysctl.conf',
      '#vm.swappiness=60\n -vm/max_map_count= 65530 \nnet.ipv4.ip_forward = 1',
    );
    symlinkSync('../sysctl.conf', join(machine.root, 'etc/sysctl.d/99-sysctl.conf'));
    expect((await found()).map(({ says }) => says)).toEqual([
      expect.stringMatching(
        /^At the next boot of 10\.0\.0\.1, \/etc\/sysctl\.d\/99-sysctl\.conf sets vm\.max_map_count to 65530\. /,
      ),
    ]);
  });

  it('ignores a sysctl file that is read earlier, is masked, or is overridden by a good value', async () => {
    write('etc/sysctl.d/10-early.conf', 'vm.swappiness = 60\n');
    write('usr/lib/sysctl.d/95-vendor.conf', 'vm.overcommit_memory = 0\n');
    write('etc/sysctl.d/95-vendor.conf', '');
    write('etc/sysctl.d/96-old.conf', 'vm.max_map_count = 65530\n');
    write('usr/lib/sysctl.d/97-new.conf', 'vm.max_map_count = 2000000\n');
    expect(await found()).toEqual([]);
  });

  it('also reports an override of the reserved ports', async () => {
    write('etc/sysctl.d/99-ports.conf', 'net.ipv4.ip_local_reserved_ports = 50000\n');
    const [one] = await found({ client_ports: '1024 65535', reserved_ports: '8000-9999' });
    expect(one?.says).toContain('99-ports.conf sets net.ipv4.ip_local_reserved_ports to 50000.');
  });
});

describe('`doctor`, on /etc/hosts,', () => {
  const TEMPLATE = '/etc/cloud/templates/hosts.debian.tmpl';
  const MANAGED = `# manage_etc_hosts is True. Change\n# ${TEMPLATE}\n127.0.1.1 db-1\n`;
  const LINES = '10.0.0.2 db-2 two\n10.0.0.1\tstarrocks-10-0-0-1\n10.0.0.9 kafka\n';

  it("copies the cluster's lines into the template if cloud-init regenerates the file", async () => {
    write('etc/hosts', `${MANAGED}${LINES}`);
    write(TEMPLATE, '127.0.1.1 {{fqdn}}\n');
    const lines = ['10.0.0.2 db-2 two', '10.0.0.1 starrocks-10-0-0-1'];
    expect(await found()).toMatchObject([
      {
        says: expect.stringContaining('cloud-init'),
        changes: [{ kind: 'add', path: TEMPLATE, lines }],
      },
    ]);
    write(TEMPLATE, lines.join('\n'));
    expect(await found()).toEqual([]);
  });

  it('adds a new line to both the file and its cloud-init template', async () => {
    write('etc/hosts', MANAGED);
    write(TEMPLATE, '');
    const [one] = await found({ reverse_lookup: 'hangs' });
    expect(one?.changes).toMatchObject([{ path: '/etc/hosts' }, { path: TEMPLATE }]);
  });

  it('only warns, without a fix, if the cloud-init template is not found', async () => {
    write('etc/hosts', `${MANAGED}${LINES}`);
    expect(await found()).toMatchObject([
      { says: expect.stringContaining('cloud-init'), command: '' },
    ]);
  });

  it('reports nothing if cloud-init does not manage the file', async () => {
    write('etc/hosts', LINES);
    write(TEMPLATE, '');
    expect(await found()).toEqual([]);
  });
});

it('the fix for swap also masks swap.target, so that systemd cannot switch it on again', () => {
  const [swap] = evaluateAllMachineConditions(examined({ swap_kib: '9' })).filter(
    ({ level }) => level !== 'ok',
  );
  expect(swap?.command).toContain('sudo systemctl mask swap.target');
});

it('a fix that writes a file keeps a copy of another text there, and none of its own', async () => {
  const path = write('etc/docker.sources', 'mine\n');
  const command = machineFixCommand({ kind: 'write', path, lines: ['ours'] });
  for (const _ of [1, 2]) expect((await machine.exec(command)).exitCode).toBe(0);
  const texts = readdirSync(dirname(path)).map(name =>
    readFileSync(join(dirname(path), name), 'utf8'),
  );
  expect(texts).toEqual(['ours\n', 'mine\n']);
});

it("`doctor` warns of the cluster's disks that /etc/fstab names by device, and of no others", async () => {
  const lines = [
    '/dev/sda1 /',
    '/dev/nvme1n1 /srv/',
    '/dev/sdb /sr',
    'UUID=1 /srv/a',
    '/dev/mapper/v /srv/a/b',
  ];
  write(
    'etc/fstab',
    [...lines, '#/dev/sdc /srv'].map(line => `${line} ext4 defaults 0 0\n`).join(''),
  );
  const asked: ProbeQuestion[] = [
    { kind: 'machine', address: '10.0.0.1', deployFolder: '/srv/a/b', hostNames: [] },
  ];
  const { machineFacts } = parseProbeAnswer(
    asked,
    (await machine.exec(probeCommand(asked))).stdout,
  );
  expect(machineFacts['disks_by_device']).toBe('/dev/nvme1n1 /srv;');
});

it.each([
  ['yes', 'ufw'],
  ['no', ''],
])(
  'with ENABLED=%s, `doctor` finds the firewall %j, although the unit of ufw is always active',
  async (enabled, name) => {
    write('etc/ufw/ufw.conf', `ENABLED=${enabled}\n`);
    machine.fakeCommand('systemctl', '[ "$3" = ufw ]');
    const probe = FIREWALL_LETS_MACHINES_IN.factCommands?.['firewall'];
    expect((await machine.exec(`machine_root=${machine.root}; ${probe}`)).stdout.trim()).toBe(name);
  },
);
