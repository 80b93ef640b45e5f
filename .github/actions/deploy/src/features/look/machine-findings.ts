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
  const reached = Object.entries(machines).flatMap(([address, machine]) =>
    machine.known ? [[address, machine.value] as const] : [],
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
    nodes.flatMap(({ metadataFolder }) => {
      if (metadataFolder === null) return [];

      const facts = { ...unreadNodeFacts(address), disks: knownValue([metadataFolder]) };
      return findingsOfHealthChecks(judgeHealth('fe', facts));
    }),
  );

interface KernelCheck extends Omit<AssessmentFinding, 'level'> {
  readonly applies: (facts: SettingValues) => boolean;
}

/**
 * Checks for operating system conditions that can kill or stall StarRocks, according to its documentation
 * (environment_configurations.md).
 */
const KERNEL_CHECKS: readonly KernelCheck[] = [
  {
    code: 'oom-kills',
    applies: facts => !['', '?', undefined].includes(facts['last_oom_kill']),
    text: 'The kernel killed processes to free memory',
    todo: 'dmesg names them.',
  },
  {
    code: 'swap',
    applies: facts => Number(facts['swap_kib']) > 0,
    text: 'Swap is used',
    todo: 'sudo swapoff -a, and take it out of /etc/fstab.',
  },
  {
    code: 'huge-pages',
    applies: facts => facts['huge_pages']?.includes('[always]') === true,
    text: 'Transparent huge pages are set to always',
    todo: `echo madvise | sudo tee ${HUGE_PAGES_FILE}`,
  },
  {
    code: 'clock',
    applies: facts => facts['clock_synchronised'] === 'no',
    text: 'The clock is not synchronised',
    todo: 'FEs stop when clocks differ by 5 s.',
  },
];

const kernelFindings = (reached: ReachedMachines): AssessmentFinding[] =>
  KERNEL_CHECKS.flatMap(({ code, applies, text, todo }) => {
    const hosts = reached.flatMap(([address, { probeFactsByName }]) => (applies(probeFactsByName) ? [address] : []));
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
  const factsByMachine = new Map(
    reached.map(([address, machine]) => [
      address,
      Object.fromEntries(COMPARED_FACTS.map(name => [name, machine.probeFactsByName[name] ?? '?'])),
    ]),
  );
  const settingsByNode = (kind: RunningNode['kind']): Map<string, SettingValues> =>
    new Map(
      reached.flatMap(([address, machine]) =>
        machine.nodes.filter(node => node.kind === kind).map(node => [address, settingsOf(node)] as const),
      ),
    );

  const findings = (code: string, subject: string, settings: ReadonlyMap<string, SettingValues>) =>
    differingSettings(settings).map(setting =>
      warningFinding(code, `${subject} differ in ${differingSettingText(setting)}`),
    );
  return [
    ...findings('machines-differ', 'Machines', factsByMachine),
    ...findings('fe-settings', 'FEs', settingsByNode('fe')),
    ...findings('be-settings', 'BEs', settingsByNode('be')),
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
  const bareNodes = reached.flatMap(([address, { nodes }]) =>
    nodes.filter(({ container }) => container === null).map(node => ({ ...node, address })),
  );
  const [first] = bareNodes;
  if (first === undefined) return [];

  const hosts = addressRangeText(bareNodes.map(({ address }) => address));
  const how = first.systemdUnit === '' ? 'started by hand or by StarGo' : `by ${first.systemdUnit}`;
  const text = `${plural(bareNodes.length, 'node')} run without a container on ${hosts}, such as ${first.starRocksHome} (${how}).`;
  return [warningFinding('no-container', text)];
}
