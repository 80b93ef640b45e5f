import { knownValue } from '#compiler/base/known-or-unknown.ts';
import { plural } from '#compiler/base/message-text.ts';
import { judgeHealth, unreadNodeFacts } from '#compiler/health/health-checks.ts';
import { CLOCK_IS_SYNCHRONISED } from '../../planner/conditions/clock.ts';
import {
  fixForCondition,
  formatFixAdvice,
  type MachineCondition,
  type ProbedHost,
} from '../../planner/conditions/condition.ts';
import {
  HAS_NO_MEMORY_KILLS,
  HUGE_PAGES_ARE_NOT_FORCED,
  SWAP_IS_OFF,
} from '../../planner/conditions/hardware-and-kernel.ts';
import { javaOptionsOf } from '../../planner/world/settings/java-options.ts';
import { parseHandWrittenConf } from '../../planner/world/settings/parse-conf.ts';
import type {
  InventoryByAddress,
  MachineInventory,
  RunningNode,
} from '../../remote/machine/observation/inventory-types.ts';
import type { SettingValues } from '../../remote/starrocks/survey-types.ts';
import { addressRangeText } from '../../report/addresses.ts';
import { mergeSentencesAcrossHosts } from '../../report/note.ts';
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
    ...conditionFindings(reached),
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

/** The conditions of `doctor` whose failure can kill or stall a node, by the code of their finding. */
const CONDITIONS: Readonly<Record<string, MachineCondition<ProbedHost>>> = {
  'oom-kills': HAS_NO_MEMORY_KILLS,
  swap: SWAP_IS_OFF,
  'huge-pages': HUGE_PAGES_ARE_NOT_FORCED,
  clock: CLOCK_IS_SYNCHRONISED,
};

function conditionFindings(reached: ReachedMachines): AssessmentFinding[] {
  const addresses = new Set(reached.map(([address]) => address));
  const probedHosts = reached.map(
    ([address, { probeFactsByName }]): ProbedHost => ({
      host: { address },
      probeAnswer: { machineFacts: probeFactsByName, connectResultsByTarget: {} },
    }),
  );

  return Object.entries(CONDITIONS).flatMap(([code, condition]) => {
    const faults = probedHosts.flatMap(probed => {
      const text = condition.findFault(probed);
      return text ? { text, todo: formatFixAdvice(fixForCondition(condition, probed)) } : [];
    });

    return [...Map.groupBy(faults, ({ todo }) => todo)].map(([todo, alike]) => {
      const sentences = mergeSentencesAcrossHosts(
        alike.map(({ text }) => text),
        addresses,
      );
      return warningFinding(code, [...sentences, condition.whyItMatters].join(' '), todo);
    });
  });
}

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
        machine.nodes
          .filter(node => node.kind === kind)
          .map(node => [address, settingsOf(node)] as const),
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
