import { spawnSync } from 'node:child_process';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  knownValue,
  unknownWithCause,
  unknownWithReason,
} from '#compiler/base/known-or-unknown.ts';
import { shellQuote } from '#compiler/base/shell-words.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import {
  checkAsJson,
  evaluateAllMachineConditions,
  evaluatePreflight,
  runMachineChecks,
} from '#deploy/diagnose/machine-checks.ts';
import { MACHINE_CONDITIONS } from '#deploy/planner/conditions/all-conditions.ts';
import { type MachineChange, shellCommandOfChanges } from '#deploy/planner/conditions/condition.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import type { ObservedMachine } from '#deploy/planner/world/machines/observed-machine.ts';
import { allServicesOf } from '#deploy/planner/world/nodes/placement.ts';
import { reachedMachines, type World } from '#deploy/planner/world/world.ts';
import { cluster, emptyWorld, everything } from '../plan/worlds.ts';
import {
  checksOf,
  desired,
  dockerOf,
  examined,
  good,
  type Lack,
  lacking,
  other,
  wellMachine,
  withExtraNeeds,
  withoutRights,
} from './examined.ts';

/** Both machines watch the cluster too. */
const two = withExtraNeeds(cluster([{ tools: '' }, { tools: '' }]));

/** Two new machines: on the first one, all these things are wrong. */
function machineWith(lacks: readonly Lack[]) {
  const images = Object.fromEntries(
    two.hosts.flatMap(allServicesOf).map(({ image }) => [image, 'sha256:a']),
  );
  const machine: ObservedMachine = Object.assign(
    {},
    wellMachine(),
    { image_ids_by_reference: images },
    ...lacks.map(one => one.machine),
  );
  const answer = {
    containers: {},
    logs: [],
    machineFacts: Object.assign({}, good, ...lacks.map(one => one.facts)),
    connectResultsByTarget: Object.assign({}, ...lacks.map(one => one.reach)),
  };
  const world: World = {
    ...emptyWorld(two),
    hosts: {
      '10.0.0.1': knownValue(machine),
      '10.0.0.2': knownValue({ ...wellMachine(), image_ids_by_reference: images }),
    },
  };
  return { answer, world };
}

/** What `doctor` finds on both machines. */
function foundOnBoth(lacks: readonly Lack[]) {
  const { answer, world } = machineWith(lacks);
  const fleet = { desired: two, machines: reachedMachines(world.hosts) };
  const answers = [answer, { machineFacts: good, connectResultsByTarget: {} }];
  return two.hosts
    .flatMap((host, at) => {
      const machine = fleet.machines.get(host.address) ?? wellMachine();
      return runMachineChecks({ host, machine, fleet, probeAnswer: answers[at] ?? answer }).map(
        checkAsJson,
      );
    })
    .filter(({ level }) => level === 'fail' || level === 'warn');
}

const found = (lacks: readonly Lack[]) =>
  foundOnBoth(lacks).filter(({ host }) => host === '10.0.0.1');

/** What a first deploy says before it changes anything: the refusals of its plan, or else what the machine answers. */
function told(lacks: readonly Lack[]): string[] {
  const { answer, world } = machineWith(lacks);
  const { problems } = makePlan(two, world, everything);
  const asked = evaluatePreflight(
    { cluster: two, filesByHost: new Map() },
    world,
    new Map([['10.0.0.1', answer]]),
  );
  const { warnings } = problems.length > 0 ? { warnings: [] } : asked;
  return [
    ...(problems.length > 0 ? problems : asked.problems).map(
      ({ message, hint }) => `${message} ${hint}`,
    ),
    ...warnings,
  ];
}

describe('doctor and a deploy', () => {
  it.each(lacking)(
    'report a failed "%s" check with the same message and the same fix',
    (check, lack, level, seen, fix) => {
      const [one, ...more] = found([lack]);
      expect(one).toEqual({
        host: '10.0.0.1',
        check,
        level,
        seen: expect.stringContaining(seen),
        mend: expect.stringContaining(fix),
      });
      // A machine with too little for its nodes is a small one, too.
      expect(more.map(({ check }) => check).filter(name => name !== 'memory')).toEqual([]);
      const deploy = told([lack]);
      if (MACHINE_CONDITIONS.find(({ name }) => name === check)?.checkedBefore === null)
        expect(deploy).toEqual([]);
      else if (check !== 'SSH server forwards ports') {
        expect(deploy).toEqual([expect.stringContaining(one?.seen ?? '')]);
        const [, todo = ''] = /# (.*)$/.exec(one?.mend ?? '') ?? [];
        expect(deploy).toEqual([expect.stringContaining(todo)]);
      }
    },
  );

  it('have a test case for every machine check', () => {
    // names.test.ts has machines with names, and machine-checks.test.ts has machines that only have a proxy or Prometheus.
    const ofTools = [
      'Prometheus reaches the nodes',
      'HAProxy reaches the FEs',
      'address of clients is free',
      'address of clients is in a network of the machine',
    ];
    // folders.test.ts has machines with further disks.
    // closed-folders.test.ts has machines with real folders.
    const ofModes = [
      'folders are closed to other accounts',
      'shared folders are closed to other accounts',
    ];
    const elsewhere = [...ofTools, ...ofModes, 'new folders are not on the root disk'];
    const others = MACHINE_CONDITIONS.filter(
      ({ appliesTo, name }) => appliesTo !== 'named' && !elsewhere.includes(name),
    );
    expect(others.map(({ name }) => name).toSorted()).toEqual(
      lacking.map(([check]) => check).toSorted(),
    );
  });

  it('never contradict each other, whatever is wrong at the same time', async () => {
    const lacks = fc.subarray(lacking.map(([, lack]) => lack));
    await fc.assert(
      fc.property(lacks, wrong => {
        const checks = foundOnBoth(wrong);
        for (const sentence of told(wrong))
          expect(
            checks.filter(({ seen }) => sentence.includes(seen)).map(({ level }) => level),
          ).not.toEqual([]);
      }),
      { numRuns: 500 },
    );
  });
});

it('a machine with a cluster in another deploy_dir gets one refusal, which offers neither `adopt` nor other ports', () => {
  const machine = {
    neighbour_cluster: 'billing',
    foreign_starrocks: ['the container starrocks-fe of the cluster billing of this program'],
    listeners: [{ port: 9030, owner_process: 'java (9)', service: null }],
  };
  expect(told([{ machine }])).toEqual([
    expect.stringMatching(/belongs to the cluster billing.* name another machine/),
  ]);
});

describe('in `doctor`, a machine', () => {
  it('that meets every requirement passes all of the more than thirty checks', () => {
    const checked = checksOf();
    expect(checked.filter(one => one.level !== 'ok')).toEqual([]);
    expect(checked.length).toBeGreaterThan(30);
    expect(new Set(checked.map(one => one.check)).size).toBe(checked.length);
  });

  it.each([
    ['yes', /^# To be root there, write `ssh: \{ user: root, sudo: true \}`/],
    ['no', /sudoers\.d\/starrocks-ha {3}# To be root there, write `ssh:/],
  ])('whose SSH user lacks root gets only that finding; sudo allowed: %s', (sudo, mend) => {
    const docker = unknownWithCause(
      'forbidden',
      'the SSH user may not use it (permission denied on its socket)',
    );
    expect(
      checksOf({ sudo, swap_kib: '9' }, { ...wellMachine(), docker, is_without_root: true }),
    ).toEqual([
      {
        host: '10.0.0.1',
        check: 'root, or sudo without a password',
        level: 'fail',
        seen: expect.stringMatching(
          /^root is not root on 10\.0\.0\.1\. .*the group docker is not enough/,
        ),
        mend: expect.stringMatching(mend),
      },
    ]);
  });

  it('that belongs to another cluster gets only that finding', () => {
    const lacks = [
      { machine: { last_deploy: other, foreign_starrocks: ['the container x'], memory_bytes: 1 } },
    ];
    expect(found(lacks).map(({ check }) => check)).toEqual(['belongs to no other cluster']);
  });

  it('that gave no probe answer has its checks marked unknown, not passed or failed', () => {
    const { probeAnswer: _, ...silent } = examined({}, { ...wellMachine(), disks: [] });
    const levels = new Map(runMachineChecks(silent).map(one => [one.check, one.level]));
    const unasked = lacking.flatMap(([check, { facts }]) => (facts === undefined ? [] : [check]));
    const asRoot = unasked.filter(check => check !== 'root, or sudo without a password');
    for (const check of [...asRoot, 'deploy_dir can be written', 'reaches the other machines'])
      expect([check, levels.get(check)]).toEqual([check, 'unknown']);
  });

  it('without a BE skips the checks that only a BE needs', () => {
    const names = checksOf({ avx2: 'no' }, wellMachine(), cluster([{ be: 0 }])).map(
      one => one.check,
    );
    expect(names).not.toContain('AVX2');
    expect(names).not.toContain('vm.max_map_count');
  });

  it('that only runs monitoring needs Docker, but not the memory or kernel settings of a node', () => {
    const idle = cluster([{ fe: null, be: 0, tools: '' }]);
    const small = { ...wellMachine(), memory_bytes: 2 ** 30 };
    const checked = checksOf(
      { cpus: '1', swap_kib: '99', swappiness: '60', huge_pages: '[always]' },
      small,
      idle,
    );
    expect(
      checked.filter(({ level }) => level !== 'ok').map(({ check, seen }) => [check, seen]),
    ).toEqual([
      ['images', expect.stringContaining('prometheus:13.3.3, alertmanager:13.3.3, grafana:13.3.3')],
    ]);
    expect(checked.map(({ check }) => check)).toContain('Docker Engine');
  });

  it.each([
    ['19.03.15', 'warn'],
    ['20.10.10', 'ok'],
    ['26.1.5+dfsg1', 'ok'],
    ['dev', 'unknown'],
  ])('with Docker %s gets %s for its version', (version, level) => {
    const checked = checksOf({}, { ...wellMachine(), ...dockerOf(version) });
    expect(checked.find(({ check }) => check === 'version of Docker')?.level).toBe(level);
  });

  it('passes with a low open-files limit if Docker may raise it', () => {
    const limits = checksOf({ docker_nofile: '1024' }).find(
      one => one.check === 'limits that Docker may give',
    );
    expect(limits?.level).toBe('ok');
  });
});

describe("the check of Docker's ulimits", () => {
  it('passes a low limit if cluster.yaml lowers the requirement to match', () => {
    const low = { docker_nofile: '20000', docker_caps: '00000000a80425fb' };
    const files = new Map([['.env', Buffer.from('NOFILE=20000\n')]]);
    expect(checksOf(low, wellMachine(), desired, files).filter(one => one.level !== 'ok')).toEqual(
      [],
    );
  });
});

describe("the free-space check of a BE's disk", () => {
  const used = (version: string, free: number) => {
    const disk = {
      path: '/opt/starrocks-ha/data/be-0/storage',
      free_bytes: free,
      total_bytes: 100 * 1e9,
      access: 'writable' as const,
    };
    const machine: ObservedMachine = {
      ...wellMachine(),
      disks: [...wellMachine().disks.filter(one => one.path !== disk.path), disk],
      be: { 'starrocks-be': { storage: 'whole', cluster_id: '7', joined_cluster_id: '7' } },
    };
    const from = { ...desired, version };
    return checksOf({}, machine, from).find(one => one.check === 'disks of the BE storage')?.level;
  };

  it('does not judge the root disk in place of a disk that is not mounted', () => {
    const disks = wellMachine().disks.map(disk => ({ ...disk, free_bytes: 19e9 }));
    const checked = checksOf(
      {},
      { ...wellMachine(), disks, unmounted_folders: disks.map(({ path }) => path) },
    );
    expect(checked.find(({ check }) => check === 'disks of the BE storage')?.level).toBe('unknown');
  });

  it('allows as little as a tenth free from StarRocks 4.0 on, where the data cache may fill the disk', () => {
    expect([used('4.1.8', 15e9), used('4.1.8', 9e9), used('3.5.12', 15e9)]).toEqual([
      'ok',
      'warn',
      'warn',
    ]);
  });
});

describe('the install advice of `doctor` fits the Linux distribution', () => {
  const bare = {
    ...wellMachine(),
    docker: unknownWithCause('not-installed', 'docker is not installed'),
  };
  const old = {
    ...wellMachine(),
    docker: unknownWithCause('no-compose', 'the Compose plugin (docker compose, v2) is missing'),
  };
  const mend = (system: string, machine: ObservedMachine, check: string, facts = {}) =>
    checksOf({ system, ...facts }, machine)
      .find(one => one.check === check)
      ?.mend.replace(/ *# .*/, '');

  it.each([
    [
      'ubuntu debian 24.04',
      'sudo apt-get install -y docker.io docker-compose-v2 && sudo systemctl enable --now docker',
    ],
    [
      'debian 13',
      'sudo apt-get install -y docker.io docker-compose docker-cli && sudo systemctl enable --now docker',
    ],
    ['debian 12', "/linux/debian/gpg && printf '%s\\n' 'Types: deb' 'URIs: "],
    [
      'rocky rhel centos fedora 9.5',
      '/linux/centos/docker-ce.repo && sudo dnf install -y docker-ce ',
    ],
    ['rhel fedora 9.5', '/linux/rhel/docker-ce.repo && sudo dnf install -y docker-ce '],
    ['rhel fedora 8.7', '/linux/rhel/docker-ce.repo && sudo dnf install -y docker-ce '],
    ['fedora 42', '/linux/fedora/docker-ce.repo && sudo dnf install -y docker-ce '],
    ['amzn fedora 2023', ''],
    ['', ''],
  ])('on "%s" it gives the right command for Docker, or none', (system, command) => {
    const line = mend(system, bare, 'Docker Engine');
    if (command === '') expect(line).toBe('');
    else expect(line).toContain(command);
  });

  it.each(['amzn fedora 2023', 'ol fedora 9.5', 'sles suse 15.6'])(
    'on %s it says that Docker must be installed by hand',
    system => {
      const todo = (of: string) =>
        checksOf({ system: of }, bare).find(one => one.check === 'Docker Engine')?.mend;
      expect(todo(system)).toMatch(/by hand: `doctor --fix` does that only on .*Ubuntu.* https:/);
      expect(todo('')).not.toContain('by hand');
    },
  );

  it.each([
    ['rocky rhel centos fedora 10.1', '6.12.0-124.el10_1.x86_64', true],
    ['rhel centos fedora 10.0', '6.12.0-55.el10_0.aarch64', true],
    ['centos rhel fedora 10', '6.12.0-170.el10.x86_64', true],
    ['almalinux rhel centos fedora 10.2', '', false],
    ['rocky rhel centos fedora 9.6', '5.14.0-570.el9_6.x86_64', false],
    ['fedora 42', '6.14.0-63.fc42.x86_64', false],
  ])(
    'on "%s" with the kernel "%s", Docker gets its module before it starts: %s',
    (system, kernel, isNeeded) => {
      const stopped = { ...wellMachine(), docker: unknownWithReason('it does not run') };
      for (const machine of [bare, stopped]) {
        const checks = checksOf({ system, kernel_without_addrtype: kernel }, machine);
        const line = checks.find(({ check }) => check === 'Docker Engine')?.mend ?? '';
        expect(
          line.includes(`dnf install -y kernel-modules-extra-${kernel}; sudo systemctl enable`),
        ).toBe(isNeeded);
      }
    },
  );

  it.each([
    ['debian 11', {}, 'its release has ended'],
    ['centos rhel fedora 7', {}, 'its release has ended'],
    ['rhel fedora 7.9', {}, 'its release has ended'],
    ['rhel fedora 8.10', { runc_package: 'installed' }, 'conflict with runc'],
  ])('on "%s" with %j it leaves Docker to a person, and says why', (system, facts, reason) => {
    const results = evaluateAllMachineConditions(examined({ system, ...facts }, bare));
    const docker = results.find(({ name }) => name === 'Docker Engine');
    expect([docker?.todo, docker?.command, docker?.changes]).toEqual([
      expect.stringContaining(reason),
      '',
      undefined,
    ]);
  });

  it('it leaves an existing Docker daemon.json alone', () => {
    expect(mend('debian 13', bare, 'Docker Engine')).toContain('/etc/docker/daemon.json');
    expect(mend('debian 13', bare, 'Docker Engine', { docker_conf: 'own' })).not.toContain(
      'daemon.json',
    );
  });

  it.each([
    ['ubuntu debian 24.04', 'docker-ce', /install -y docker-compose-plugin$/],
    ['ubuntu debian 24.04', 'docker.io', /install -y docker-compose-v2$/],
    ['debian 12', 'docker-ce', /install -y docker-compose-plugin$/],
    ['debian 12', 'docker.io', /^$/],
    ['rhel fedora 9.5', 'docker-ce', /^sudo dnf install -y docker-compose-plugin$/],
    ['rhel fedora 9.5', '', /^$/],
  ])(
    'on %s with the Docker package "%s" it gives the right command for Compose, or none',
    (system, docker_package, command) => {
      expect(mend(system, old, 'Docker Engine', { docker_package })).toMatch(command);
    },
  );

  it.each([
    ['rhel fedora 9.5', 'sudo dnf install -y chrony && sudo systemctl enable --now chronyd'],
    ['sles suse 15.6', 'sudo zypper install -y chrony && sudo systemctl enable --now chronyd'],
    [
      'debian 12',
      'sudo apt-get update; sudo apt-get install -y chrony && sudo systemctl enable --now chrony',
    ],
  ])('on %s it gives the right command for chrony', (system, command) => {
    expect(mend(system, wellMachine(), 'clock is synchronised', { clock_synchronised: 'no' })).toBe(
      command,
    );
  });

  it.each([
    ['off', 'sudo timedatectl set-ntp true'],
    // It reaches no time server: another one would not either.
    ['on', ''],
  ])('it does not replace an installed NTP client that is %s', (ntp_client, command) => {
    const facts = { clock_synchronised: 'no', ntp_client };
    expect(mend('debian 12', wellMachine(), 'clock is synchronised', facts)).toBe(command);
  });
});

const shell = 'dash';
const shellErrors = (input: string): string =>
  spawnSync(shell, ['-n'], { input }).stderr.toString();

describe('the fix command that `doctor` prints', () => {
  it('is valid shell syntax for every check', () => {
    for (const { check, mend } of lacking.flatMap(([, lack]) => found([lack])))
      expect([check, shellErrors(mend)]).toEqual([check, '']);
  });

  it('has no line break, which a screen would show as a backslash and an n', () => {
    const onDebian = lacking.flatMap(([, lack]) =>
      found([lack, { facts: { system: 'debian 12' } }]),
    );
    expect(onDebian.filter(({ mend }) => mend.includes('\n'))).toEqual([]);
  });

  it.each([
    [
      'firewalld ',
      'sudo firewall-cmd --permanent',
      'address=10.0.0.2 port port=9010 protocol=tcp accept',
      '10.0.0.3',
    ],
    [
      'ufw ',
      'sudo ufw allow proto tcp from 10.0.0.3 to any port 8030,8040,8060,9010,9020,9030,9050,9060 ',
    ],
  ])(
    "opens this machine's ports in %sfor the other machines of the cluster",
    (firewall, ...words) => {
      const three = cluster([{}, {}, {}]);
      const mend =
        checksOf({ firewall }, wellMachine(), three).find(one => one.check === 'firewall')?.mend ??
        '';
      for (const word of words) expect(mend).toContain(word);
      expect(shellErrors(mend)).toBe('');
    },
  );

  it('shell-quotes paths and user names from cluster.yaml', () => {
    const [host] = cluster([{}]).hosts;
    if (host === undefined) throw new Error('there is a host');
    const hostile = {
      ...host,
      deploy_dir: "/srv/$(reboot)'; x",
      ssh: { ...host.ssh, user: 'a; reboot' },
    };
    const disks = [
      { path: hostile.deploy_dir, free_bytes: 1, total_bytes: 1, access: 'forbidden' as const },
    ];
    const from: ClusterJson = { ...desired, hosts: [hostile] };
    const facts = { inodes_free: '1', mount_options: 'noexec', selinux: 'Enforcing', sudo: 'no' };
    const mendOf = (name: string, machine: ObservedMachine) =>
      checksOf(facts, machine, from).find(({ check }) => check === name)?.mend;
    for (const check of [
      'deploy_dir can be written',
      'inodes',
      'SELinux',
      'deploy_dir allows programs',
    ])
      expect(mendOf(check, { ...wellMachine(), disks })).toContain("'/srv/$(reboot)'\\''; x'");
    const visitor = { ...wellMachine(), ...withoutRights };
    expect(mendOf('root, or sudo without a password', visitor)).toContain(
      shellQuote('a;\\ reboot ALL=(ALL) NOPASSWD: ALL'),
    );
  });
});

describe('`doctor --fix`', () => {
  const changesOf = (facts: Readonly<Record<string, string>>, machine = wellMachine()) =>
    evaluateAllMachineConditions(examined(facts, machine)).flatMap(({ changes = [] }) => changes);

  it('never reboots, restarts, kills or removes anything', () => {
    const hurts = /\b(reboot|restart|kill|rm|remount|makestep|sshd|prune|purge|remove)\b/;
    // This script acts only at a boot or shutdown, which boot-units.test.ts shows.
    const isBootScript = (change: MachineChange) =>
      'path' in change && change.path.endsWith('/starrocks-ha-nodes');
    const all = lacking.flatMap(([check, { facts, machine }]) =>
      changesOf(facts ?? {}, { ...wellMachine(), ...machine })
        .filter(change => !isBootScript(change))
        .map(change => `${check}: ${JSON.stringify(change)}`),
    );
    expect(all.length).toBeGreaterThan(10);
    expect(all.filter(change => hurts.test(change))).toEqual([]);
  });

  it.each([
    ['switches swap off only while nothing is in it', { swap_kib: '9', swap_used_kib: '5' }],
    [
      'lets containers outlive Docker only outside of a swarm',
      { live_restore: 'false', docker_swarm: 'active' },
    ],
    [
      'changes no settings of Docker that somebody has written',
      { live_restore: 'false', docker_conf: 'own' },
    ],
  ])('%s', (_what, facts) => {
    expect(changesOf(facts)).toEqual([]);
  });

  it('opens firewall ports only if the firewall blocks other machines of the cluster', () => {
    const firewall = 'ufw ';
    const three = cluster([{}, {}, {}]);
    const level = (shut_out: string, of = three) =>
      checksOf({ firewall, shut_out }, wellMachine(), of).find(({ check }) => check === 'firewall')
        ?.level;
    expect([level('yes'), level('no'), level('?', desired)]).toEqual(['warn', 'ok', 'ok']);
    const changes = (facts: Readonly<Record<string, string>>) =>
      evaluateAllMachineConditions(examined(facts, wellMachine(), three)).flatMap(
        one => one.changes ?? [],
      );
    expect(changes({ firewall, shut_out: 'yes' })).toHaveLength(2);
    expect(changes({ firewall })).toEqual([]);
  });

  it('opens to each machine only the ports that it needs, in rules that ufw accepts', () => {
    const mixed = cluster([{ be: 4 }, { fe: null }, { fe: null, be: 0, tools: '' }, { be: 0 }]);
    const results = evaluateAllMachineConditions(
      examined({ firewall: 'ufw ', shut_out: 'yes' }, wellMachine(), mixed),
    );
    const rules = (results.find(({ name }) => name === 'firewall')?.changes ?? []).map(change =>
      'commandWords' in change ? `${change.commandWords[5]} ${change.commandWords.at(-1)}` : '',
    );
    expect(rules).toEqual([
      '10.0.0.2 8030,8040,8041,8042,8043,8060,8061,8062,8063,9020,9030,9060,9061,9062,9063',
      '10.0.0.3 8030,8040,8041,8042,8043',
      '10.0.0.4 8030,8040,8041,8042,8043,8060,8061,8062,8063,9010,9020,9030,9050,9051,9052',
      '10.0.0.4 9053,9060,9061,9062,9063',
    ]);
  });

  it('applies the same kernel settings as the printed command', () => {
    const settings = changesOf({ swappiness: '60', overcommit_memory: '0' });
    expect(settings).toEqual([
      { kind: 'setting', name: 'vm.swappiness', value: '0' },
      { kind: 'setting', name: 'vm.overcommit_memory', value: '1' },
    ]);
    expect(shellCommandOfChanges(settings)).toBe(
      "printf '%s\\n' '' 'vm.swappiness = 0' 'vm.overcommit_memory = 1' | sudo tee -a /etc/sysctl.d/90-starrocks.conf && sudo sysctl -p /etc/sysctl.d/90-starrocks.conf",
    );
  });
});
