import { access } from './access.ts';
import { clocks } from './clock.ts';
import type { Condition } from './condition.ts';
import { COPIED_NAMES } from './copied-names.ts';
import { disks } from './disks.ts';
import { docker } from './docker.ts';
import { hardware } from './hardware.ts';
import { kernel } from './kernel.ts';
import { NAMES } from './names.ts';
import { network } from './network.ts';
import { nextBoot } from './next-boot.ts';
import { ports } from './ports.ts';

/** Everything that must be true of a machine. */
export const CONDITIONS: readonly Condition[] = [
  ...access,
  ...docker,
  ...disks,
  ...hardware,
  ...kernel,
  ...clocks,
  NAMES,
  COPIED_NAMES,
  ...network,
  ...ports,
  ...nextBoot,
];
