import { textsOf } from '../repository/settings-to-change.ts';
import { declaredBeSettings, settingDrift } from '../world/running-settings.ts';
import type { World } from '../world/world.ts';
import type { Machines } from './fleet.ts';
import { isLed } from './leaving.ts';
import type { RunOptions } from './run-state.ts';

/** Adds the settings whose running values differ from cluster.yaml. */
export async function withSettingDrift({ desired }: RunOptions, machines: Machines, world: World): Promise<World> {
  if (!isLed(world)) return world;
  const texts = textsOf(desired, world);
  const running = await machines.live.runningSettings(world, declaredBeSettings(desired.cluster, world, texts));
  return { ...world, setting_drift: settingDrift(desired.cluster, world, texts, running) };
}
