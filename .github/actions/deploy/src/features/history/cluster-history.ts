import { abbreviateList } from '#compiler/base/message-text.ts';
import { DeployError, nullOnDeployError, type Problem } from '../../base/error.ts';
import { readOnlyView, requestIncludesHost } from '../../planner/world/cluster-view.ts';
import { findReachedMachine, type World } from '../../planner/world/world.ts';
import { desiredAndDeployedFileReaders } from '../../remote/repository/settings-diff.ts';
import { addressRangeText } from '../../report/addresses.ts';
import { ClusterMachines, initialObservedState } from '../../run/machines/cluster-machines.ts';
import { addFactsOfRunningNodes, hasLeader } from '../../run/plan/planner-facts.ts';
import {
  readRecordsOfHosts,
  runsOfChosenHosts,
  withOpenRunRecords,
} from '../../run/records/audit-records.ts';
import type { RunOptions } from '../../run/run-state.ts';
import type { ClusterHistory } from './history-screen.ts';
import { type MachineTraces, readMachineTraces } from './traces.ts';
import { findUnrecordedEvents } from './unrecorded-events.ts';

/**
 * Reads the runs of the chosen machines, and what has happened there without a run. It asks all machines, because the
 * record that explains an event may be on another one. It needs neither an FE nor the password.
 * @returns also the problems of the chosen machines that did not answer
 */
export async function readClusterHistory(
  options: RunOptions,
): Promise<ClusterHistory & { readonly problems: readonly Problem[] }> {
  const { cluster } = options.desired;
  const isChosen = (address: string) => requestIncludesHost(options.request, address);

  await using machines = new ClusterMachines(options);
  const hosts = await machines.observeMachines();
  const runs = withOpenRunRecords(
    await readRecordsOfHosts(machines, cluster.hosts),
    cluster,
    hosts,
  );
  const unreached = [...machines.unreached];
  const { world, whyNoSettings } = await askCluster(
    options,
    machines,
    initialObservedState(hosts, null),
  );
  const tracesByAddress = await readTraces(options, machines, world);

  const events = findUnrecordedEvents({
    view: readOnlyView(cluster, world),
    texts: desiredAndDeployedFileReaders(options.desired, world),
    secrets: options.secrets,
    runs,
    tracesByAddress,
    nowMs: Date.now(),
  });

  const unreadSources = cluster.hosts.flatMap(({ address }) =>
    (tracesByAddress.get(address)?.unreadLogs ?? ['records and logs']).map(source => ({
      source,
      address,
    })),
  );
  const settingGaps =
    whyNoSettings === null
      ? []
      : [`The running settings were not read: ${whyNoSettings.replace(/\.$/, '')}.`];
  const sourceGaps = [...Map.groupBy(unreadSources, ({ source }) => source)].map(
    ([source, sources]) =>
      `Not read, or only in part: ${source} of ${addressRangeText(sources.map(({ address }) => address))}.`,
  );
  const gaps = [...settingGaps, ...sourceGaps];

  return {
    runs: runsOfChosenHosts(runs, options.request),
    events: events.filter(event => event.hosts.some(isChosen)),
    gaps,
    problems: unreached.flatMap(([address, { problem }]) => (isChosen(address) ? problem : [])),
  };
}

/** Adds the leader's rows and the running settings, as far as they can be read. */
async function askCluster(
  options: RunOptions,
  machines: ClusterMachines,
  worldOfMachines: World,
): Promise<{ readonly world: World; readonly whyNoSettings: string | null }> {
  const { password_env, password_by_default } = options.desired.cluster;
  const lacksPassword = password_env !== null && !password_by_default && options.password === null;
  let world = worldOfMachines;
  let failure = lacksPassword ? `${password_env} is not set` : null;
  const updateWorld = async (work: Promise<World>): Promise<void> => {
    try {
      world = await work;
    } catch (error) {
      if (!(error instanceof DeployError)) throw error;
      failure ??= error.problem.message;
    }
  };

  if (failure === null)
    await updateWorld(machines.observe(world, { machines: [], probedHosts: 'all' }));
  if (!hasLeader(world)) return { world, whyNoSettings: failure ?? 'no leader answers' };

  // `stop` reads the settings too, but neither goes through all tables nor waits for the BEs' reports.
  await updateWorld(
    addFactsOfRunningNodes({ ...options, mode: 'stop', dryRun: false }, machines, world),
  );

  const silentNodes = Object.entries(world.setting_drift_by_node ?? {}).flatMap(([key, drift]) =>
    drift.known ? [] : key,
  );
  const silence =
    silentNodes.length > 0 ? `${abbreviateList(silentNodes, 3)} did not show them` : null;
  return { world, whyNoSettings: failure ?? silence };
}

/** Leaves out the machines that do not answer. */
async function readTraces(
  { desired, secrets }: RunOptions,
  machines: ClusterMachines,
  world: World,
): Promise<Map<string, MachineTraces>> {
  const entries = desired.cluster.hosts.map(async host => {
    const machine = findReachedMachine(world.hosts, host.address);
    const traces =
      machine &&
      (await nullOnDeployError(readMachineTraces(machines.connections, host, machine, secrets)));
    return traces ? [[host.address, traces] as const] : [];
  });
  return new Map((await Promise.all(entries)).flat());
}
