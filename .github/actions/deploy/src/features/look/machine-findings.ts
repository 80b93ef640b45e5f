import { knownValue } from '#compiler/contract/known-or-unknown.ts';
import { plural } from '#compiler/diagnostics/message-text.ts';
import { judgeHealth, unreadNodeFacts } from '#compiler/health/health-checks.ts';
import { HUGE_PAGES_FILE } from '../../planner/conditions/hardware-and-kernel.ts';
import { javaOptionsOf, parseHandWrittenConf } from '../../planner/world/settings/conf-values.ts';
import type {
  InventoryByAddress,
  MachineInventory,
  RunningNode,
} from '../../remote/machine/observation/inventory-types.ts';
import type { SettingValues } from '../../remote/starrocks/survey-types.ts';
import { addressRangeText } from '../../report/addresses.ts';
import {
  type AssessmentFinding,
  differingSettings,
  differingSettingText,
  findingsOfHealthChecks,
  warningFinding,
} from './findings.ts';

type ReachedMachines = readonly (readonly [address: string, machine: MachineInventory])[];

/** Returns everything that is wrong or risky on the machines themselves. */
export function machineFindings(machines: InventoryByAddress): AssessmentFinding[] {
  const reached = Object.entries(machines).flatMap(([address, one]) =>
    one.known ? [[address, one.value] as const] : [],
  );
  return [
    ...metadataDiskFindings(reached),
    ...kernelFindings(reached),
    ...differenceFindings(reached),
    ...noContainerFindings(reached),
  ];
}

const metadataDiskFindings = (reached: ReachedMachines): AssessmentFinding[] =>
  reached.flatMap(([address, { nodes }]) =>
    nodes.flatMap(({ metadataFolder }) =>
      metadataFolder === null
        ? []
        : findingsOfHealthChecks(
            judgeHealth('fe', { ...unreadNodeFacts(address), disks: knownValue([metadataFolder]) }),
          ),
    ),
  );

/**
 * Checks for operating system conditions that can kill or stall StarRocks, according to its documentation
 * (environment_configurations.md).
 */
const KERNEL_CHECKS: readonly (readonly [
  code: string,
  is: (facts: SettingValues) => boolean,
  text: string,
  todo: string,
])[] = [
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
    `echo madvise | sudo tee ${HUGE_PAGES_FILE}`,
  ],
  [
    'clock',
    facts => facts['clock_synchronised'] === 'no',
    'The clock is not synchronised',
    'FEs stop when clocks differ by 5 s.',
  ],
];

const kernelFindings = (reached: ReachedMachines): AssessmentFinding[] =>
  KERNEL_CHECKS.flatMap(([code, is, text, todo]) => {
    const hosts = reached.flatMap(([address, { probeFactsByName }]) => (is(probeFactsByName) ? [address] : []));
    return hosts.length === 0 ? [] : [warningFinding(code, `${text} on ${addressRangeText(hosts)}.`, todo)];
  });

const COMPARED_FACTS = [
  'swappiness',
  'overcommit_memory',
  'max_map_count',
  'huge_pages',
  'somaxconn',
  'cpus',
  'zone',
  'file_system',
];

function differenceFindings(reached: ReachedMachines): AssessmentFinding[] {
  const facts = new Map(
    reached.map(([address, machine]) => [
      address,
      Object.fromEntries(COMPARED_FACTS.map(name => [name, machine.probeFactsByName[name] ?? '?'])),
    ]),
  );
  const nodes = (kind: RunningNode['kind']): Map<string, SettingValues> =>
    new Map(
      reached.flatMap(([address, machine]) =>
        machine.nodes.filter(node => node.kind === kind).map(node => [address, settingsOf(node)] as const),
      ),
    );
  return [
    ...differingSettings(facts).map(one =>
      warningFinding('machines-differ', `Machines differ in ${differingSettingText(one)}`),
    ),
    ...differingSettings(nodes('fe')).map(one =>
      warningFinding('fe-settings', `FEs differ in ${differingSettingText(one)}`),
    ),
    ...differingSettings(nodes('be')).map(one =>
      warningFinding('be-settings', `BEs differ in ${differingSettingText(one)}`),
    ),
  ];
}

/** Returns a node's settings that StarRocks does not report: its JVM options, its open-file limit and its image. */
const settingsOf = ({ kind, confText, limits, container }: RunningNode): SettingValues => ({
  ...parseJvmOptions(javaOptionsOf(parseHandWrittenConf(kind, confText ?? '', {}))),
  'open files': limits.nofile,
  image: container?.image ?? 'no container',
});

/** Parses JVM options into names and values, as for `-Xmx8192m` and `-Dname=value`. Flags get the value `set`. */
const parseJvmOptions = (line: string): SettingValues =>
  Object.fromEntries(
    line.split(/[\s"']+/).flatMap(option => {
      const [, name, value] = /^(-Xm[xsn]|-[^=]+)=?(.*)$/.exec(option) ?? [];
      return name === undefined ? [] : [[name, value || 'set'] as const];
    }),
  );

function noContainerFindings(reached: ReachedMachines): AssessmentFinding[] {
  const plain = reached.flatMap(([address, { nodes }]) =>
    nodes.filter(({ container }) => container === null).map(node => ({ ...node, address })),
  );
  const [first] = plain;
  if (first === undefined) return [];
  const how = first.systemdUnit === '' ? 'started by hand or by StarGo' : `by ${first.systemdUnit}`;
  const text = `${plural(plain.length, 'node')} run without a container on ${addressRangeText(plain.map(({ address }) => address))}, such as ${first.starRocksHome} (${how}).`;
  return [warningFinding('no-container', text)];
}
