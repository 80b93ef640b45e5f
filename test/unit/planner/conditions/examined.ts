import { knownValue, unknownWithCause } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { checkAsJson, runMachineChecks } from '#deploy/diagnose/machine-checks.ts';
import { currentBootUnitsFact } from '#deploy/planner/conditions/boot-units.ts';
import type { ConnectResult, MachineCheckInput } from '#deploy/planner/conditions/condition.ts';
import type { ObservedMachine } from '#deploy/planner/world/machines/observed-machine.ts';
import { cluster, emptyMachine } from '../plan/worlds.ts';

const EXTRA_NEEDS = {
  memory_nodes: '0',
  machine_files: [{ host: '/srv/a.jar', container: '/opt/a.jar' }],
};

/** The same cluster, whose BEs use the memory of one NUMA node, and mount a file of the machine. */
export const withExtraNeeds = (of: ClusterJson): ClusterJson => ({
  ...of,
  hosts: of.hosts.map(host => ({ ...host, be: host.be.map(be => ({ ...be, ...EXTRA_NEEDS })) })),
});

export const desired = withExtraNeeds(cluster([{}]));

/** What probe.sh says of a machine on which nothing is missing. */
export const good: Readonly<Record<string, string>> = {
  sudo: 'yes',
  docker_package: 'docker-ce',
  docker_conf: 'none',
  docker_swarm: 'inactive',
  routes_beside_docker: 'eth0 00000000 00000000;docker0 000011AC 0000FFFF;',
  ntp_client: 'none',
  swap_used_kib: '0',
  missing_tools: '',
  system: 'ubuntu debian 24.04',
  forwards: 'yes',
  cpus: '16',
  avx2: 'yes',
  swap_kib: '0',
  swappiness: '0',
  overcommit_memory: '1',
  max_map_count: '262144',
  huge_pages: 'always [madvise] never',
  somaxconn: '4096',
  tcp_abort_on_overflow: '1',
  threads_max: '200000',
  pid_max: '4194304',
  nr_open: '1048576',
  client_ports: '32768\t60999',
  reserved_ports: '',
  clock_synchronised: 'yes',
  reverse_lookup: 'answers',
  selinux: 'absent',
  data_disks: '/dev/sda1 82149512 /;/dev/sdb 82149512 /data;',
  file_system: 'xfs',
  folder_entries: './',
  open_folders: '',
  inodes_free: '16318693',
  mount_options: 'rw,relatime',
  firewall: '',
  docker_restarts_at_boot: 'enabled',
  live_restore: 'true',
  boot_units: desired.hosts.map(currentBootUnitsFact).join(),
  docker_space: '82149512 /var/lib/docker',
  docker_nofile: '1048576',
  docker_caps: '000001ffffffffff',
  last_oom_kill: '',
  numa_kib: '0 67108864 1 67108864 ',
  late_settings: 'vm.max_map_count=2000000=/etc/sysctl.d/99-sysctl.conf;',
  hosts_template: '',
  passing_lines: '',
  disks_by_device: '',
  own_addresses: Array.from({ length: 120 }, (_, at) => `10.0.0.${at + 1}`).join(' '),
};

const GB = 1e9;
const disk = (path: string) => ({
  path,
  free_bytes: 500 * GB,
  total_bytes: 1000 * GB,
  access: 'writable' as const,
});

export const dockerOf = (
  engine_version: string,
  compose_version = '2.40.0',
): Pick<ObservedMachine, 'docker'> => ({
  docker: knownValue({ engine_version, compose_version }),
});

/** A machine with all that it needs. */
export const wellMachine = (): ObservedMachine => ({
  ...emptyMachine(),
  ...dockerOf('28.5.2'),
  disks: [
    '/opt/starrocks-ha',
    '/opt/starrocks-ha/data/fe/meta',
    '/opt/starrocks-ha/data/be-0/storage',
  ].map(disk),
  image_ids_by_reference: {
    'starrocks/fe-ubuntu:3.3.18': 'sha256:a',
    'starrocks/be-ubuntu:3.3.18': 'sha256:b',
  },
});

/** What one machine lacks. */
export interface Lack {
  readonly facts?: Readonly<Record<string, string>>;
  readonly machine?: Partial<ObservedMachine>;
  readonly reach?: Readonly<Record<string, ConnectResult>>;
}

const withDisk = (path: string, change: Partial<ObservedMachine['disks'][number]>): Lack => ({
  machine: {
    disks: wellMachine().disks.map(one => (one.path === path ? { ...one, ...change } : one)),
  },
});
export const other = { cluster: 'billing', repository: 'a/b', commit: '', run: '', time: '' };

/** Of an SSH user who does not see whose ports are open. */
export const withoutRights: Partial<ObservedMachine> = {
  is_without_root: true,
  listeners: [{ port: 22, owner_process: '?', service: null }],
};

/** Check, what the machine lacks, how bad that is, a part of what is seen, and a part of what fixes it. */
export const lacking: readonly (readonly [string, Lack, string, string, string])[] = [
  [
    'belongs to no other cluster',
    { machine: { last_deploy: other } },
    'fail',
    'the cluster billing (a/b)',
    'Correct the',
  ],
  [
    'root, or sudo without a password',
    { machine: withoutRights, facts: { sudo: 'no' } },
    'fail',
    'root is not root on 10.0.0.1',
    " 'root ALL=(ALL) NOPASSWD: ALL'",
  ],
  [
    'has its address',
    { facts: { own_addresses: '127.0.0.1 172.31.0.9 fd000000000000000000000000000009 ' } },
    ...(['fail', 'It has 172.31.0.9, fd00::9.', 'ssh_host'] as const),
  ],
  [
    'disks keep their places at the next boot',
    { facts: { disks_by_device: '/dev/nvme1n1 /data1;' } },
    ...(['warn', '/dev/nvme1n1 at /data1', 'UUID='] as const),
  ],
  [
    'no other StarRocks',
    { machine: { foreign_starrocks: ['the container theirs (x)'] } },
    'fail',
    'theirs',
    'adopt',
  ],
  [
    'nobody else deploys',
    { machine: { lock: { run: 'run 7', actor: 'you', commit: '', since: '' } } },
    ...(['warn', 'run 7', 'unlock'] as const),
  ],
  [
    'Docker Engine',
    { machine: { docker: unknownWithCause('not-installed', 'docker is not installed') } },
    'fail',
    'not installed',
    'docker.io',
  ],
  [
    'Compose v2',
    { machine: dockerOf('28.5.2', '1.29.2') },
    ...(['fail', '1.29.2', 'docker-compose-plugin'] as const),
  ],
  [
    'version of Docker',
    { machine: dockerOf('20.10.9+dfsg1') },
    'warn',
    'is 20.10.9.',
    'Upgrade Docker Engine',
  ],
  [
    'files that containers mount',
    { machine: { missing_files: ['/srv/a.jar'] } },
    ...(['fail', 'lacks /srv/a.jar, which starrocks-be mounts', 'Put the file there'] as const),
  ],
  [
    'nodes stop and start with the machine',
    { facts: { boot_units: 'e3b0c442 not-found not-found inactive' } },
    ...(['warn', 'lacks the current systemd units', 'Install two systemd units'] as const),
  ],
  [
    'Docker starts at boot',
    { facts: { docker_restarts_at_boot: 'disabled' } },
    'warn',
    'disabled',
    'enable docker',
  ],
  [
    'containers outlive Docker',
    { facts: { live_restore: 'false' } },
    'warn',
    'stop with Docker',
    'live-restore',
  ],
  [
    'limits that Docker may give',
    { facts: { docker_nofile: '20000', docker_caps: '00000000a80425fb' } },
    ...(['warn', '20000 open files, but containers ask for 655350', 'LimitNOFILE'] as const),
  ],
  [
    'images',
    { machine: { image_ids_by_reference: {} } },
    ...([
      'warn',
      'starrocks/fe-ubuntu:3.3.18',
      "docker pull 'starrocks/be-ubuntu:3.3.18'",
    ] as const),
  ],
  [
    'space for images',
    { facts: { docker_space: '1000000 /var/lib/containerd' } },
    'warn',
    '/var/lib/containerd on 10.0.0.1 has 976.5 MiB',
    'docker image prune',
  ],
  [
    'programs that a deploy uses',
    { facts: { missing_tools: 'flock tar' } },
    'fail',
    'no flock, no tar',
    'util-linux',
  ],
  [
    'disk of deploy_dir is mounted',
    { machine: { unmounted_folders: ['/opt/starrocks-ha'] } },
    ...(['fail', 'has a disk for /opt/starrocks-ha that', 'sudo mount -a'] as const),
  ],
  [
    'disks for data are mounted',
    { machine: { unmounted_folders: ['/data1/be'] } },
    ...(['fail', 'has a disk for /data1/be that', 'sudo mount -a'] as const),
  ],
  [
    'data is not on a small root disk',
    {
      ...withDisk('/opt/starrocks-ha/data/be-0/storage', { free_bytes: 30e9, mount_point: '/' }),
      facts: { data_disks: '/dev/sda1 30000000 /;/dev/sdb 900000000 /data;tmpfs 999999999 /run;' },
    },
    ...([
      'warn',
      '27.9 GiB free, and /data has 858.3 GiB. To use that, write `be: { storage: [{ path: /data/be }] }`',
      'df -h',
    ] as const),
  ],
  [
    'deploy_dir can be written',
    withDisk('/opt/starrocks-ha', { access: 'forbidden' }),
    ...([
      'fail',
      'cannot write /opt/starrocks-ha',
      'install -d -o root /opt/starrocks-ha',
    ] as const),
  ],
  [
    'deploy_dir allows programs',
    { facts: { mount_options: 'rw,noexec' } },
    'warn',
    'noexec',
    'remount,exec',
  ],
  [
    'disk of the FE metadata',
    withDisk('/opt/starrocks-ha/data/fe/meta', { free_bytes: 5.3e9 }),
    ...(['fail', '4.9 GiB', 'du -xh'] as const),
  ],
  [
    'disks of the BE storage',
    withDisk('/opt/starrocks-ha/data/be-0/storage', { free_bytes: 1e9 }),
    ...(['warn', '953.6 MiB', 'df -h'] as const),
  ],
  [
    'disks of logs, caches and spilled rows',
    withDisk('/opt/starrocks-ha', { free_bytes: 2e8 }),
    ...(['warn', '/opt/starrocks-ha on 10.0.0.1 has 190.7 MiB', 'df -h'] as const),
  ],
  [
    'new folders hold no other files',
    { facts: { folder_entries: './notes/.ssh/././' } },
    ...([
      'warn',
      '/opt/starrocks-ha on 10.0.0.1 already holds .ssh and notes.',
      'a folder of its own',
    ] as const),
  ],
  ['inodes', { facts: { inodes_free: '12' } }, 'warn', '12', 'df -i'],
  [
    'file system is mounted read-write',
    withDisk('/opt/starrocks-ha', { access: 'read-only' }),
    ...(['fail', '/opt/starrocks-ha on 10.0.0.1', 'remount,rw'] as const),
  ],
  ['file system', { facts: { file_system: 'btrfs' } }, 'warn', 'btrfs', 'lsblk'],
  ['AVX2', { facts: { avx2: 'no' } }, 'fail', 'no AVX2', 'avx2'],
  ['processors', { facts: { cpus: '2' } }, 'warn', '2 processors', 'nproc'],
  [
    'memory of NUMA nodes',
    { facts: { numa_kib: '1 67108864 ' } },
    ...(['fail', 'no memory on NUMA node 0, which starrocks-be', 'numactl --hardware'] as const),
  ],
  [
    'memory for FEs and BEs',
    { machine: { memory_bytes: 2 ** 31 } },
    'fail',
    'need 3 GiB',
    'mem_limit',
  ],
  ['memory', { machine: { memory_bytes: 2 ** 32 } }, 'warn', 'has 4 GiB', 'free -h'],
  [
    'memory kills',
    { facts: { last_oom_kill: 'Out of memory: Killed process 7 (java)' } },
    ...(['warn', '(java)', 'dmesg'] as const),
  ],
  ['swap is off', { facts: { swap_kib: '2097152' } }, 'warn', '2 GiB', 'swapoff -a'],
  ['vm.swappiness', { facts: { swappiness: '60' } }, 'warn', '60', 'vm.swappiness = 0'],
  [
    'vm.overcommit_memory',
    { facts: { overcommit_memory: '0' } },
    'warn',
    '0',
    'vm.overcommit_memory = 1',
  ],
  [
    'vm.max_map_count',
    { facts: { max_map_count: '65530' } },
    'warn',
    '65530',
    'vm.max_map_count = 262144',
  ],
  [
    'transparent huge pages',
    { facts: { huge_pages: '[always] madvise never' } },
    ...(['warn', 'always', 'transparent_hugepage'] as const),
  ],
  [
    'net.core.somaxconn',
    { facts: { somaxconn: '128' } },
    'warn',
    '128',
    'net.core.somaxconn = 1024',
  ],
  [
    'net.ipv4.tcp_abort_on_overflow',
    { facts: { tcp_abort_on_overflow: '0' } },
    ...(['warn', '0', 'tcp_abort_on_overflow = 1'] as const),
  ],
  [
    'kernel.threads-max',
    { facts: { threads_max: '1000' } },
    'warn',
    '1000',
    'kernel.threads-max = 120000',
  ],
  ['kernel.pid_max', { facts: { pid_max: '32768' } }, 'warn', '32768', 'kernel.pid_max = 200000'],
  ['open files', { facts: { nr_open: '20000' } }, 'warn', '20000', 'fs.nr_open = 1048576'],
  ['SELinux', { facts: { selinux: 'Enforcing' } }, 'warn', 'enforcing', 'container_file_t'],
  [
    'clock is synchronised',
    { facts: { clock_synchronised: 'no' } },
    'warn',
    'No NTP client',
    'chrony',
  ],
  [
    'clock agrees with this one',
    { machine: { clock_skew_ms: -9000 } },
    'fail',
    '9.0 s away',
    'chronyc',
  ],
  [
    'SSH server forwards ports',
    { facts: { forwards: 'no' } },
    'fail',
    'forwards no ports',
    'AllowTcpForwarding local',
  ],
  [
    'reverse look-up of its own address',
    { facts: { reverse_lookup: 'hangs' } },
    ...(['warn', 'does not answer', '/etc/hosts'] as const),
  ],
  [
    'reaches the other machines',
    { reach: { '10.0.0.2:9010': 'timeout', '10.0.0.2:9030': 'refused' } },
    ...([
      'fail',
      '10.0.0.1 cannot reach 10.0.0.2:9010 (edit_log_port).',
      'Open these ports',
    ] as const),
  ],
  [
    "Docker's bridges hide nobody",
    { facts: { routes_beside_docker: 'docker0 0000000A 0000FFFF;' } },
    ...([
      'fail',
      'docker0 (10.0.0.0/16) on 10.0.0.1 hides the machine 10.0.0.2.',
      '"bip"',
    ] as const),
  ],
  ['firewall', { facts: { firewall: 'firewalld ' } }, 'warn', 'firewalld', '9010'],
  [
    'ports are free',
    { machine: { listeners: [{ port: 9030, owner_process: 'mysqld (9)', service: null }] } },
    ...([
      'fail',
      'query_port 9030 of starrocks-fe on 10.0.0.1 is in use by mysqld (9).',
      'Stop that program',
    ] as const),
  ],
  [
    'can have a packet filter',
    { machine: { network: { addresses: [], connected: [], obstacle: 'no-program' } } },
    ...([
      'fail',
      '10.0.0.1 has neither nft nor iptables.',
      'Install the package nftables',
    ] as const),
  ],
  [
    'ports are not given to clients',
    { facts: { client_ports: '9000\t65535', reserved_ports: '9020-9050,9061' } },
    ...(['warn', '9060, 9070', "'net.ipv4.ip_local_reserved_ports = 9020-9050,9061,"] as const),
  ],
  [
    'settings outlast the next boot',
    { facts: { late_settings: 'vm.swappiness=60=/etc/sysctl.d/99-sysctl.conf;' } },
    ...(['warn', '99-sysctl.conf sets vm.swappiness to 60', 'Remove the setting'] as const),
  ],
  [
    'names outlast the next boot',
    {
      facts: {
        passing_lines: '10.0.0.1 starrocks-10-0-0-1;',
        hosts_template: '/etc/cloud/templates/hosts.suse.tmpl',
      },
    },
    ...([
      'warn',
      'without starrocks-10-0-0-1',
      'tee -a /etc/cloud/templates/hosts.suse.tmpl',
    ] as const),
  ],
];

/** The first machine of this cluster, where no other has answered. */
export function examined(
  facts: Readonly<Record<string, string>> = {},
  machine: ObservedMachine = wellMachine(),
  from: ClusterJson = desired,
  files: ReadonlyMap<string, Buffer> = new Map(),
): MachineCheckInput {
  const [host] = from.hosts;
  if (host === undefined) throw new Error('there is a host');
  const fleet = { desired: from, machines: new Map([[host.address, machine]]) };
  return {
    host,
    machine,
    fleet,
    probeAnswer: {
      machineFacts: { ...good, boot_units: currentBootUnitsFact(host), ...facts },
      connectResultsByTarget: {},
    },
    files,
  };
}

export const checksOf = (...what: Parameters<typeof examined>) =>
  runMachineChecks(examined(...what)).map(checkAsJson);
