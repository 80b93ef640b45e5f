/*
 * Two systemd units cover the boots and shutdowns that no run has started. Neither Docker nor a target of the boot waits
 * for them. So a missing disk holds up nothing else, and a restart of Docker stops no node.
 */

import { createHash } from 'node:crypto';
import { quoteCommand } from '#compiler/base/command-text.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { BE_STOP_SECONDS, FE_STOP_SECONDS } from '#compiler/emit/conf.ts';
import { describeEarlierUnits } from '../../stored/machine-records.ts';
import { examinedFoldersOf } from '../world/disks/written-folders.ts';
import script from './boot-nodes.sh';
import { conditionFromShellProbes, type MachineChange, runCommandChange } from './condition.ts';

const START_UNIT = 'starrocks-ha-start.service';
const STOP_UNIT = 'starrocks-ha-stop.service';
export const BOOT_UNITS: readonly string[] = [START_UNIT, STOP_UNIT];

const SCRIPT = '/usr/local/sbin/starrocks-ha-nodes';
const unitPath = (unit: string): string => `/etc/systemd/system/${unit}`;
export const BOOT_FILES: readonly string[] = [SCRIPT, ...BOOT_UNITS.map(unitPath)];

/** Returns the units of all places at which a disk for this folder could be mounted, as `systemd-escape --path` names them. */
function mountUnitsAbove(folder: string): string[] {
  const escaped = folder
    .slice(1)
    .replace(/^\.|[^\w:./]/gu, character =>
      Buffer.from(character).toString('hex').replace(/../g, '\\x$&'),
    );
  const parts = escaped.split('/');
  return parts.map((_, index) => `${parts.slice(0, index + 1).join('-')}.mount`);
}

/** The stop unit needs its order only at the shutdown. An ordinary start would wait for each disk that is still missing. */
const ACTIVATE_STOP_UNIT = ['systemctl', 'start', '--job-mode=ignore-dependencies', STOP_UNIT];

/**
 * Runs after each start of Docker, which may know the containers only once its own disk is there. The script ends at once,
 * and systemd repeats it for as long as a node has to wait. It ends with Docker, because a question to Docker's socket
 * would start Docker again, and before the stop unit acts, because it would undo that unit's work.
 */
const START_UNIT_TEXT = `[Unit]
Description=Start the StarRocks nodes when their disks are mounted
After=docker.service ${STOP_UNIT}
PartOf=docker.service
StartLimitIntervalSec=0
[Service]
ExecStartPre=-/bin/${ACTIVATE_STOP_UNIT.join(' ')}
ExecStart=/bin/sh ${SCRIPT} start
Restart=on-failure
RestartSec=15
[Install]
WantedBy=docker.service`;

/** systemd stops units in the reverse order of their start. A disk with `nofail` is no part of local-fs.target's order. */
const stopUnitText = (host: CompiledHost): string => `[Unit]
Description=Stop the StarRocks nodes before a shutdown
After=docker.service containerd.service network.target network-online.target remote-fs.target
After=${[...new Set(examinedFoldersOf(host).flatMap(mountUnitsAbove))].join(' ')}
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/true
ExecStop=/bin/sh ${SCRIPT} stop
TimeoutStopSec=${BE_STOP_SECONDS + FE_STOP_SECONDS}`;

/** In the order of `BOOT_FILES`. */
const textsOf = (host: CompiledHost): string[] => [
  script.trimEnd(),
  START_UNIT_TEXT,
  stopUnitText(host),
];

/** Returns the fact `boot_units` of a machine that has the current units. */
export function currentBootUnitsFact(host: CompiledHost): string {
  const allTexts = `${textsOf(host).join('\n')}\n`;
  const digest = createHash('sha256').update(allTexts).digest('hex');
  return `${digest} enabled static active`;
}

const installation = (host: CompiledHost): MachineChange[] => [
  ...textsOf(host).map(
    (text, index): MachineChange => ({
      kind: 'write',
      path: BOOT_FILES[index] ?? '',
      lines: text.split('\n'),
    }),
  ),
  runCommandChange('systemctl', 'daemon-reload'),
  // These two also remove links that the units no longer ask for. Neither starts or stops a unit.
  runCommandChange('systemctl', 'reenable', START_UNIT),
  runCommandChange('systemctl', 'disable', STOP_UNIT),
  runCommandChange(...ACTIVATE_STOP_UNIT),
];

export const NODES_FOLLOW_THE_MACHINE = conditionFromShellProbes({
  name: 'nodes stop and start with the machine',
  appliesTo: 'nodes',
  checkedBefore: null,
  refusalCode: null,
  factCommands: {
    boot_units: `[ ! -d "$machine_root/run/systemd/system" ] || { cat ${BOOT_FILES.map(path => `"$machine_root${path}"`).join(' ')} | sha256sum | cut -c 1-64; timeout 5 systemctl is-enabled ${BOOT_UNITS.join(' ')}; timeout 5 systemctl is-active ${STOP_UNIT}; } 2>/dev/null | tr '\\n' ' '`,
  },
  findFault: ({ boot_units }, { host }) => {
    if (boot_units === '') return `${host.address} does not run systemd.`;

    const earlierUnits = describeEarlierUnits(boot_units);
    if (earlierUnits !== null) return `${host.address} has ${earlierUnits}.`;

    const isCurrent = boot_units === currentBootUnitsFact(host);
    return !isCurrent && `${host.address} lacks the current systemd units for its nodes.`;
  },
  whyItMatters:
    'A shutdown may give the nodes no graceful stop, and they may stay down if a disk mounts late.',
  fix: ({ host, probeAnswer }) => {
    const lacksSystemd = probeAnswer?.machineFacts['boot_units'] === '';
    if (lacksSystemd)
      return {
        todo: `Run ${quoteCommand('stop')} for this host before a shutdown, and ${quoteCommand('start')} after the boot`,
        command: '',
      };

    // The files are too long for a command to paste.
    return {
      todo: 'Install two systemd units that stop and start the nodes with the machine',
      command: '',
      changes: installation(host),
    };
  },
});
