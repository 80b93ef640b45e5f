import { expect, test } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { machineFindings } from '#deploy/features/look/machine-findings.ts';
import type {
  MachineInventory,
  RunningNode,
} from '#deploy/remote/machine/observation/inventory-types.ts';
import { node } from './seen.ts';

const fe = (more: Partial<RunningNode> = {}): RunningNode =>
  node('fe', {
    confText: 'JAVA_OPTS = "-Xmx8192m -XX:+UseG1GC -Dsun.security.krb5.debug=true"\n',
    ...more,
  });

const machine = (
  nodes: readonly RunningNode[],
  facts: Record<string, string> = {},
): MachineInventory => ({
  probeFactsByName: {
    last_oom_kill: '',
    swap_kib: '0',
    huge_pages: 'always [madvise] never',
    swappiness: '0',
    ...facts,
  },
  nodes,
  ranAsRoot: true,
});

const told = (...machines: MachineInventory[]): string[] =>
  machineFindings({
    '10.0.0.99': unknownWithReason('SSH does not answer'),
    ...Object.fromEntries(machines.map((one, at) => [`10.0.0.${11 + at}`, knownValue(one)])),
  }).map(({ level, code, text }) => `${level} ${code}: ${text}`);

test('identical, well-configured machines have no findings', () => {
  expect(told(machine([fe()]), machine([fe()]))).toEqual([]);
});

test('a nearly full FE metadata disk is reported as a warning or an error, depending on free space', () => {
  const meta = (free: number) =>
    machine([
      fe({ metadataFolder: { path: '/data/fe/meta', free_bytes: free, total_bytes: 100e9 } }),
    ]);
  expect(told(meta(5.3e9), meta(9e9), meta(11e9))).toEqual([
    'bad meta-disk: The disk of /data/fe/meta on 10.0.0.11 has 4.9 GiB free.',
    'warning meta-disk: The disk of /data/fe/meta on 10.0.0.12 has 8.3 GiB free.',
  ]);
});

test('swap and huge pages are each reported once for all affected machines', () => {
  const swapping = machine([], { swap_kib: '1000', huge_pages: '[always] madvise never' });
  expect(told(swapping, swapping)).toEqual([
    expect.stringMatching(
      /^warning swap: 10\.0\.0\.11 has 1000 KiB of swap\. The same on 10\.0\.0\.12\./,
    ),
    expect.stringMatching(
      /^warning huge-pages: .* always on 10\.0\.0\.11\. The same on 10\.0\.0\.12\./,
    ),
  ]);
});

test('swap that is in use may be switched off only if the memory can take it, as `doctor` says', () => {
  const adviceWith = (swap_used_kib: string) =>
    machineFindings({
      '10.0.0.11': knownValue(machine([], { swap_kib: '1000', swap_used_kib })),
    })[0]?.todo;
  expect(adviceWith('0')).toMatch(/^Switch swap off.*sudo swapoff -a/);
  expect(adviceWith('900')).toMatch(/^If `free -h` shows more available memory.*sudo swapoff -a/);
});

test('differences in JVM options, limits and kernel settings are reported without showing secrets', () => {
  const other = fe({
    confText:
      'JAVA_OPTS="-Xmx4096m -XX:+UseG1GC -Dsun.security.krb5.debug=true -Djavax.net.ssl.trustStorePassword=hunter2"',
    limits: { nofile: '1024', nproc: '65535' },
  });
  expect(told(machine([fe()]), machine([fe()]), machine([other], { swappiness: '60' }))).toEqual([
    'warning machines-differ: Machines differ in swappiness: 0, but 60 on 10.0.0.13.',
    'warning fe-settings: FEs differ in -Djavax.net.ssl.trustStorePassword: the default, but a secret on 10.0.0.13.',
    'warning fe-settings: FEs differ in -Xmx: 8192m, but 4096m on 10.0.0.13.',
    'warning fe-settings: FEs differ in open files: 655350, but 1024 on 10.0.0.13.',
  ]);
});

test('the JVM options that are compared are those that the start script uses', () => {
  const later = fe({
    confText: `${fe().confText}JAVA_OPTS_FOR_JDK_11 = "-Xmx4096m -XX:+UseG1GC -Dsun.security.krb5.debug=true"\n`,
  });
  expect(told(machine([fe()]), machine([fe()]), machine([later]))).toEqual([
    'warning fe-settings: FEs differ in -Xmx: 8192m, but 4096m on 10.0.0.13.',
  ]);
});

test('StarRocks running outside containers is reported with the systemd unit that started it', () => {
  const plain = { container: null, starRocksHome: '/home/sr/fe' };
  expect(
    told(machine([fe({ ...plain, systemdUnit: 'starrocks-fe.service' })]), machine([fe(plain)])),
  ).toEqual([
    'warning no-container: 2 nodes run without a container on 10.0.0.11–12, such as /home/sr/fe (by starrocks-fe.service).',
  ]);
});
