import { ACCESS_CONDITIONS } from './access.ts';
import { NODES_FOLLOW_THE_MACHINE } from './boot-units.ts';
import { CLOCK_CONDITIONS } from './clock.ts';
import type { MachineCondition } from './condition.ts';
import { DISK_CONDITIONS } from './disks.ts';
import { DOCKER_CONDITIONS } from './docker.ts';
import { HARDWARE_CONDITIONS, KERNEL_CONDITIONS } from './hardware-and-kernel.ts';
import { CONTAINER_HOSTS_FILE_IS_CURRENT, HOST_NAMES_RESOLVE } from './host-names.ts';
import { NETWORK_CONDITIONS } from './network.ts';
import { NEW_FOLDER_CONDITIONS } from './new-folders.ts';
import { SURVIVES_REBOOT_CONDITIONS } from './next-boot.ts';
import { OPEN_FOLDER_CONDITIONS } from './open-folders.ts';
import { CAN_FILTER_PACKETS } from './packet-filter.ts';
import { PORT_CONDITIONS } from './ports.ts';

/** Everything that must be true of a machine. */
export const MACHINE_CONDITIONS: readonly MachineCondition[] = [
  ...ACCESS_CONDITIONS,
  ...DOCKER_CONDITIONS,
  ...DISK_CONDITIONS,
  ...NEW_FOLDER_CONDITIONS,
  ...OPEN_FOLDER_CONDITIONS,
  ...HARDWARE_CONDITIONS,
  ...KERNEL_CONDITIONS,
  ...CLOCK_CONDITIONS,
  HOST_NAMES_RESOLVE,
  CONTAINER_HOSTS_FILE_IS_CURRENT,
  ...NETWORK_CONDITIONS,
  ...PORT_CONDITIONS,
  CAN_FILTER_PACKETS,
  ...SURVIVES_REBOOT_CONDITIONS,
  NODES_FOLLOW_THE_MACHINE,
];
