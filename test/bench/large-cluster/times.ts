import { compile } from '#compiler/compile.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { PREVIOUS_VERSION } from '../../old-release.ts';
import { loadAtSite } from '../../worlds/words/bundle.ts';
import { manyHosts } from '../many-hosts.ts';
import type * as player from './player.ts';

const HARNESS = {
  folder: import.meta.dirname,
  replaced: {
    'remote/machine/observation/probe.ts': ['parseProbeAnswer', 'probeCommand'],
    'planner/prove/prove.ts': ['provePlan'],
    'remote/machine/observation/observation.ts': [
      'parseObservedMachine',
      'readMachineStateCommand',
    ],
  },
};

function compiled(text: string): ClusterJson {
  const { clusterJson } = compile({ file: 'cluster.yaml', text, previous: null });
  if (clusterJson === null) throw new Error('the cluster does not compile');
  return clusterJson;
}

/**
 * Processor time of `status`, of an idle `plan`, and of a `plan` that restarts every BE, with the default filter. The
 * machines and StarRocks are a model in this process, whose time is included.
 * @throws if a command grows faster than the cluster
 */
export async function* growthOfRuns(): AsyncIterable<string> {
  const version = process.env['BENCH_PREVIOUS'] === undefined ? undefined : PREVIOUS_VERSION;
  const { healthySiteOf, runAt } = await loadAtSite<typeof player>(HARNESS, version);
  const secondsByName = new Map<string, number[]>();

  // The first size only warms the compiler of JavaScript up.
  for (const machines of [10, 10, 100, 1000]) {
    const text = manyHosts(machines, '4.1.8').replace('4.1.8', '$&, password: false');
    const site = healthySiteOf(compiled(text));
    const changed = compiled(text.replace('{ fe: none }', '{ fe: none, be_env: { TZ: UTC } }'));

    for (const [name, mode, at, wanted] of [
      ['status', 'status', site, 0],
      ['idle plan', 'plan', site, 0],
      ['plan of a restart', 'plan', { ...site, desired: changed }, 2],
    ] as const) {
      const before = process.cpuUsage();
      const [exitCode, screen] = await runAt(at, mode);
      const { user, system } = process.cpuUsage(before);
      if (exitCode !== wanted) throw new Error(`${name} ended with ${exitCode}:\n${screen}`);
      secondsByName.set(name, [...(secondsByName.get(name) ?? []), (user + system) / 1e6]);
    }
  }

  const tooSteep: string[] = [];
  for (const [name, [, ...seconds]] of secondsByName) {
    const [, hundred = 0, thousand = 0] = seconds;
    yield `${name}: ${seconds.map(one => one.toFixed(2)).join(', ')} s for 10, 100 and 1,000 machines`;
    // Before a restart, each machine tries a connection to each other one.
    if (thousand > 10 * hundred && name !== 'plan of a restart') tooSteep.push(name);
  }
  if (tooSteep.length > 0) throw new Error(`These grow faster than the cluster: ${tooSteep}`);
}
