import { shellQuote } from '../../base/shell-text.ts';
import {
  automaticFix,
  type ConditionFix,
  conditionFromShellProbes,
  type MachineCondition,
  manualFix,
  numericProbeCheck,
  runCommandChange,
} from './condition.ts';

export const sysctlFix = (name: string, value: string | number): ConditionFix =>
  automaticFix(`Set ${name}, also for the time after a reboot`, [{ kind: 'setting', name, value: String(value) }]);

/** Returns the probe command that prints the value of a sysctl on a machine. */
export const readSysctlCommand = (name: string): string => `value /proc/sys/${name.replaceAll('.', '/')}`;

export const HUGE_PAGES_FILE = '/sys/kernel/mm/transparent_hugepage/enabled';
/** The tmpfiles.d file from which systemd sets transparent huge pages at each boot. */
const AT_BOOT = '/etc/tmpfiles.d/starrocks.conf';

type Range = readonly [least: number, most: number];

/** Builds the condition that a sysctl is within a range. Its fix sets the lowest value of that range. */
function sysctlCondition(
  sysctl: string,
  on: MachineCondition['on'],
  [least, most]: Range,
  why: string,
): MachineCondition {
  const fact = (sysctl.split('.').at(-1) ?? '').replace('-', '_');
  return conditionFromShellProbes({
    name: sysctl,
    on,
    before: null,
    refuses: null,
    why,
    asks: { [fact]: readSysctlCommand(sysctl) },
    wrong: numericProbeCheck(
      fact,
      (value, { host }) => (value < least || value > most) && `${sysctl} is ${value} on ${host.address}, not ${least}.`,
    ),
    fix: sysctlFix(sysctl, least),
  });
}

const { POSITIVE_INFINITY: ANY } = Number;

/** The conditions on kernel settings. The recommended values come from StarRocks' environment_configurations.md. */
export const KERNEL_CONDITIONS: readonly MachineCondition[] = [
  conditionFromShellProbes({
    name: 'swap is off',
    on: 'nodes',
    before: 'add',
    refuses: null,
    asks: { swap_kib: `awk 'NR > 1 { sum += $3 } END { print sum + 0 }' /proc/swaps 2>/dev/null` },
    wrong: numericProbeCheck(
      'swap_kib',
      (size, { host }) => size > 0 && `${host.address} has ${Math.ceil(size / 1024)} MiB of swap.`,
    ),
    why: 'A node in swap may answer so late that the cluster counts it as dead.',
    fixAsks: { swap_used_kib: `awk 'NR > 1 { sum += $4 } END { print sum + 0 }' /proc/swaps 2>/dev/null` },
    fix: ({ answer }) => {
      const fix = automaticFix('Switch swap off, also in /etc/fstab', [
        runCommandChange('swapoff', '-a'),
        runCommandChange('sed', '-i', '/^[^#].*[[:blank:]]swap[[:blank:]]/s/^/#/', '/etc/fstab'),
        // systemd also finds swap by itself: zram, and partitions of that type once /etc/fstab names none.
        { kind: 'try', words: ['systemctl', 'mask', 'swap.target'] },
      ]);
      // Switching swap off moves its pages into memory, which may be too small for them.
      return answer?.machine['swap_used_kib'] === '0' ? fix : manualFix(fix);
    },
  }),
  sysctlCondition('vm.swappiness', 'nodes', [0, 10], 'Linux may then move the memory of nodes to the disk.'),
  sysctlCondition('vm.overcommit_memory', 'be', [1, 1], 'A BE may then get no memory although some is free.'),
  {
    ...sysctlCondition(
      'vm.max_map_count',
      'be',
      [262_144, ANY],
      'A BE under load ends when it may not map more memory.',
    ),
    before: 'add',
  },
  conditionFromShellProbes({
    name: 'transparent huge pages',
    on: 'nodes',
    before: 'add',
    refuses: null,
    asks: { huge_pages: `value ${HUGE_PAGES_FILE}` },
    wrong: ({ huge_pages: seen }, { host }) =>
      seen.includes('[always]') && `Transparent huge pages are set to always on ${host.address}.`,
    why: 'They slow down how nodes get and free memory.',
    fix: automaticFix('Let programs choose whether they use transparent huge pages', [
      { kind: 'write', path: AT_BOOT, lines: [`w ${HUGE_PAGES_FILE} - - - - madvise`] },
      runCommandChange('systemd-tmpfiles', '--create', AT_BOOT),
    ]),
  }),
  sysctlCondition('net.core.somaxconn', 'nodes', [1024, ANY], 'A busy node then loses new connections.'),
  sysctlCondition(
    'net.ipv4.tcp_abort_on_overflow',
    'nodes',
    [1, 1],
    'Clients of a busy node then wait and do not try again.',
  ),
  sysctlCondition('kernel.threads-max', 'nodes', [120_000, ANY], 'A busy node may then get no new thread.'),
  sysctlCondition('kernel.pid_max', 'nodes', [200_000, ANY], 'A busy node may then get no new thread.'),
  {
    ...sysctlCondition('fs.nr_open', 'nodes', [1_048_576, ANY], 'Containers ask for 655350 open files.'),
    name: 'open files',
  },
  conditionFromShellProbes({
    name: 'SELinux',
    on: 'all',
    before: null,
    refuses: null,
    asks: { selinux: 'timeout 3 getenforce 2>/dev/null || echo absent' },
    wrong: ({ selinux: mode }, { host }) => /enforcing/i.test(mode) && `SELinux is enforcing on ${host.address}.`,
    why: 'Containers can only write folders with the label container_file_t.',
    fix: ({ host: { deploy_dir: folder } }) => ({
      todo: 'Give them that label',
      command: `sudo chcon -Rt container_file_t ${shellQuote(folder)}`,
    }),
  }),
];
