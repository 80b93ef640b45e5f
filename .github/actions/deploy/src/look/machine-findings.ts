import { plural } from '#compiler/diagnostics/counted.ts';
import { gb, META_FLOOR } from '../conditions/disks.ts';
import { HUGE_PAGES } from '../conditions/kernel.ts';
import type { MachineSeen, MachinesSeen, RunningNode } from '../machine/machine-seen.ts';
import { addressRange } from '../report/address-range.ts';
import type { Settings } from '../starrocks/cluster-seen.ts';
import { confAsRead, javaLine } from '../world/conf-values.ts';
import { bad, type Finding, warning } from './findings.ts';
import { differingSettings, worded } from './settings-differ.ts';

type Reached = readonly (readonly [address: string, machine: MachineSeen])[];

/** Returns everything that is wrong or risky on the machines themselves. */
export function machineFindings(machines: MachinesSeen): Finding[] {
  const reached = Object.entries(machines).flatMap(([address, one]) =>
    one.known ? [[address, one.value] as const] : [],
  );
  return [...metadataDisks(reached), ...kernel(reached), ...differences(reached), ...withoutContainer(reached)];
}

const metadataDisks = (reached: Reached): Finding[] =>
  reached.flatMap(([address, { nodes }]) =>
    nodes.flatMap(({ meta }) => {
      if (meta === null || meta.free >= 2 * META_FLOOR) return [];
      const text = `The disk with the metadata of the FE on ${address} (${meta.path}) has ${gb(meta.free)} free.`;
      const todo = `Below ${gb(META_FLOOR)} the FE stops.`;
      return [meta.free < META_FLOOR ? bad('meta-disk', text, todo) : warning('meta-disk', text, todo)];
    }),
  );

/** Settings that end or stall StarRocks, from its documentation (environment_configurations.md). */
const KERNEL: readonly (readonly [code: string, is: (facts: Settings) => boolean, text: string, todo: string])[] = [
  [
    'oom-kills',
    facts => !['', '?', undefined].includes(facts['last_oom_kill']),
    'The kernel killed processes to free memory',
    'dmesg names them.',
  ],
  ['swap', facts => Number(facts['swap_kib']) > 0, 'Swap is used', 'sudo swapoff -a, and take it out of /etc/fstab.'],
  [
    'huge-pages',
    facts => facts['huge_pages']?.includes('[always]') === true,
    'Transparent huge pages are set to always',
    `echo madvise | sudo tee ${HUGE_PAGES}`,
  ],
  [
    'clock',
    facts => facts['clock_synchronised'] === 'no',
    'Nobody sets the clock',
    'FEs stop when clocks differ by 5 s.',
  ],
];

const kernel = (reached: Reached): Finding[] =>
  KERNEL.flatMap(([code, is, text, todo]) => {
    const hosts = reached.flatMap(([address, { facts }]) => (is(facts) ? [address] : []));
    return hosts.length === 0 ? [] : [warning(code, `${text} on ${addressRange(hosts)}.`, todo)];
  });

const FACTS = [
  'swappiness',
  'overcommit_memory',
  'max_map_count',
  'huge_pages',
  'somaxconn',
  'cpus',
  'zone',
  'file_system',
];

function differences(reached: Reached): Finding[] {
  const facts = new Map(
    reached.map(([address, machine]) => [
      address,
      Object.fromEntries(FACTS.map(name => [name, machine.facts[name] ?? '?'])),
    ]),
  );
  const nodes = (kind: RunningNode['kind']): Map<string, Settings> =>
    new Map(
      reached.flatMap(([address, machine]) =>
        machine.nodes.filter(node => node.kind === kind).map(node => [address, settingsOf(node)] as const),
      ),
    );
  return [
    ...differingSettings(facts).map(one => warning('machines-differ', `Machines differ in ${worded(one)}`)),
    ...differingSettings(nodes('fe')).map(one => warning('fe-settings', `FEs differ in ${worded(one)}`)),
    ...differingSettings(nodes('be')).map(one => warning('be-settings', `BEs differ in ${worded(one)}`)),
  ];
}

/** Returns the settings that StarRocks itself does not show. */
const settingsOf = ({ kind, conf, limits, container }: RunningNode): Settings => ({
  ...jvmOptions(javaLine(confAsRead(kind, conf ?? '', {}))),
  'open files': limits.nofile,
  image: container?.image ?? 'no container',
});

/** Options such as `-Xmx8192m` and `-Dname=value` have a value. All others get the value `set`. */
const jvmOptions = (line: string): Settings =>
  Object.fromEntries(
    line.split(/[\s"']+/).flatMap(option => {
      const [, name, value] = /^(-Xm[xsn]|-[^=]+)=?(.*)$/.exec(option) ?? [];
      return name === undefined ? [] : [[name, value || 'set'] as const];
    }),
  );

function withoutContainer(reached: Reached): Finding[] {
  const plain = reached.flatMap(([address, { nodes }]) =>
    nodes.filter(({ container }) => container === null).map(node => ({ ...node, address })),
  );
  const [first] = plain;
  if (first === undefined) return [];
  const how = first.unit === '' ? 'started by hand or by StarGo' : `by ${first.unit}`;
  const text = `${plural(plain.length, 'node')} run without a container on ${addressRange(plain.map(({ address }) => address))}, such as ${first.home} (${how}).`;
  return [warning('no-container', text)];
}
