import type { World } from '../../planner/world/world.ts';
import type { ClusterMachines } from '../cluster-machines.ts';
import type { RunOptions } from '../run-state.ts';
import { type LoadContext, LoadKeeper, type LoadWatch } from './load-keeper.ts';
import { LoadLedger } from './load-ledger.ts';
import { RecoveredLoads } from './recovered-loads.ts';

/** @param world as observed under the lock */
export function loadContextOf(
  { desired, request, onProgress, signal }: RunOptions,
  machines: ClusterMachines,
  world: World,
): LoadContext {
  const ledger = new LoadLedger(desired.cluster.hosts, machines, world);
  return { ledger, loads: machines.liveCluster.loads, intent: request.intent, onProgress, signal };
}

export function watchLoads(options: RunOptions, machines: ClusterMachines, world: World): LoadWatch {
  const context = loadContextOf(options, machines, world);
  return context.intent === 'recover'
    ? new RecoveredLoads(context, options.desired.cluster.user)
    : new LoadKeeper(context, world);
}
