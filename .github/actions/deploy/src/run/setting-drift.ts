import { wantedAndCurrentTexts } from '../repository/settings-to-change.ts';
import { declaredBeSettings, findSettingDrift } from '../world/running-settings.ts';
import type { World } from '../world/world.ts';
import type { ClusterMachines } from './fleet.ts';
import { hasLeader } from './leaving.ts';
import type { RunOptions } from './run-state.ts';

/** Adds the settings whose running values differ from cluster.yaml. */
export async function withSettingDrift(
  { desired }: RunOptions,
  machines: ClusterMachines,
  world: World,
): Promise<World> {
  if (!hasLeader(world)) return world;
  const texts = wantedAndCurrentTexts(desired, world);
  const running = await machines.live.runningSettings(world, declaredBeSettings(desired.cluster, world, texts));
  return { ...world, setting_drift: findSettingDrift(desired.cluster, world, texts, running) };
}
