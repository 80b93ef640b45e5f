import {
  automaticFix,
  conditionFromShellProbes,
  evaluateCondition,
  type MachineChange,
  type MachineCheckInput,
  type MachineCondition,
  SYSCTL_FILE,
} from './condition.ts';
import { KERNEL_CONDITIONS, readSysctlCommand } from './hardware-and-kernel.ts';
import { PORT_CONDITIONS } from './ports.ts';

/** A sysctl value that another file sets at boot. That file is read after this tool's own, and so overrides it. */
interface SettingAtNextBoot {
  readonly name: string;
  readonly value: string;
  readonly file: string;
}

/** Reads `NAME=VALUE=FILE;`, as `late_settings` in probe-facts.sh prints it. */
const parseLateSettings = (printed: string): SettingAtNextBoot[] =>
  [...printed.matchAll(/([^=;]+)=([^=;]*)=([^;]+);/g)].map(
    ([, name = '', value = '', file = '']) => ({
      name,
      value,
      file,
    }),
  );

/** Whether a kernel or port condition that holds now would fail once the next boot sets this sysctl value. */
function breaksCondition({ name, value }: SettingAtNextBoot, examined: MachineCheckInput): boolean {
  const { machineFacts = {}, connectResultsByTarget = {} } = examined.probeAnswer ?? {};

  return [...KERNEL_CONDITIONS, ...PORT_CONDITIONS].some(condition => {
    const factCommands = Object.entries(condition.factCommands ?? {});
    const [fact] = factCommands.find(([, command]) => command === readSysctlCommand(name)) ?? [];
    if (fact === undefined) return false;

    const holdsNow = evaluateCondition(condition, examined)?.level === 'ok';
    const probeAnswer = {
      machineFacts: { ...machineFacts, [fact]: value },
      connectResultsByTarget,
    };
    return holdsNow && evaluateCondition(condition, { ...examined, probeAnswer })?.level === 'warn';
  });
}

const SETTINGS_STAY = conditionFromShellProbes({
  name: 'settings outlast the next boot',
  appliesTo: 'all',
  checkedBefore: 'add',
  refusalCode: null,
  factCommands: { late_settings: `late_settings ${SYSCTL_FILE}` },
  findFault: ({ late_settings }, examined) => {
    const undone = parseLateSettings(late_settings)
      .filter(setting => breaksCondition(setting, examined))
      .map(({ name, value, file }) => `${file} sets ${name} to ${value}`);
    return (
      undone.length > 0 && `At the next boot of ${examined.host.address}, ${undone.join(', and ')}.`
    );
  },
  whyItMatters: `Linux reads such a file after ${SYSCTL_FILE}, so its value counts.`,
  // The fix is not automatic: somebody wrote the overriding value on purpose, perhaps for another program.
  fix: { todo: 'Remove the setting from that file, or from the tool that writes it', command: '' },
});

/** The probe that prints the path of cloud-init's template for /etc/hosts. `addToEtcHosts` needs its output. */
export const CLOUD_INIT_HOSTS_TEMPLATE_PROBE = { hosts_template: 'hosts_template' } as const;

function addToTemplate(
  { probeAnswer }: MachineCheckInput,
  lines: readonly string[],
): MachineChange[] {
  const path = probeAnswer?.machineFacts['hosts_template'] ?? '';
  return path.startsWith('/') ? [{ kind: 'add', path, lines }] : [];
}

/** Returns the changes that add these lines to /etc/hosts, and to the template from which cloud-init may rebuild it. */
export const addToEtcHosts = (
  examined: MachineCheckInput,
  lines: readonly string[],
): MachineChange[] =>
  lines.length === 0
    ? []
    : [{ kind: 'add', path: '/etc/hosts', lines }, ...addToTemplate(examined, lines)];

const parseLines = (printed = ''): string[] => printed.split(';').filter(line => line !== '');

const NAMES_STAY = conditionFromShellProbes({
  name: 'names outlast the next boot',
  appliesTo: 'all',
  checkedBefore: 'reboot',
  refusalCode: null,
  factCommands: { passing_lines: 'hosts_lines_lost_at_boot "$host_names"' },
  findFault: ({ passing_lines }, { host }) => {
    const names = parseLines(passing_lines).map(line => line.split(' ')[1]);
    const fault = `At the next boot of ${host.address}, cloud-init rewrites /etc/hosts, without ${names.join(', ')}.`;
    return names.length > 0 && fault;
  },
  whyItMatters: 'The nodes there look up these names.',
  factCommandsOfFix: CLOUD_INIT_HOSTS_TEMPLATE_PROBE,
  fix: examined =>
    automaticFix(
      "Write their lines also into cloud-init's template of /etc/hosts, in /etc/cloud/templates",
      addToTemplate(examined, parseLines(examined.probeAnswer?.machineFacts['passing_lines'])),
    ),
});

const DISKS_STAY = conditionFromShellProbes({
  name: 'disks keep their places at the next boot',
  appliesTo: 'nodes',
  checkedBefore: 'reboot',
  refusalCode: null,
  factCommands: { disks_by_device: 'disks_by_device "$deploy_dir" $node_folders' },
  findFault: ({ disks_by_device }, { host }) => {
    const disks = parseLines(disks_by_device).map(line => line.replace(' ', ' at '));
    return (
      disks.length > 0 &&
      `/etc/fstab on ${host.address} names disks by device: ${disks.join(', ')}.`
    );
  },
  whyItMatters:
    'Linux may give them other names at a boot, and nodes do not start while their disks have changed places.',
  fix: { todo: 'Write `UUID=…` there instead. This shows the UUIDs', command: 'sudo blkid' },
});

/** Conditions about settings that are right now, but that the next boot would undo. */
export const SURVIVES_REBOOT_CONDITIONS: readonly MachineCondition[] = [
  SETTINGS_STAY,
  NAMES_STAY,
  DISKS_STAY,
];
