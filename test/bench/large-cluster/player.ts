/** Runs `plan` and `status` in memory, on a healthy cluster of any size. */
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { simulateClusterAtBaseCommit } from '#deploy/planner/review/review.ts';
import { reachedMachines } from '#deploy/planner/world/world.ts';
import { runVerb, screensOfReport } from '../../worlds/words/commands.ts';
import { afterHeartbeats, type Node, type Site } from '../../worlds/words/site.ts';
import { atSite } from '../../worlds/words/stage.ts';

const STARTED_MS = Date.parse('2026-12-01T08:00:00Z');

export function healthySiteOf(desired: ClusterJson): Site {
  const nodes = desired.hosts.flatMap(({ address: host, fe, be }, at): Node[] =>
    [...(fe === null ? [] : [fe]), ...be].map(({ name: service }) => ({
      key: `${host}/${service}`,
      host,
      service,
      index: 0,
      ...(service === fe?.name ? { kind: fe.role, id: '' } : { kind: 'be', id: `${10_000 + at}` }),
    })),
  );
  const ids = nodes.flatMap(({ id }) => id || []);
  const started_at = new Date(STARTED_MS).toISOString();
  const machines = [...reachedMachines(simulateClusterAtBaseCommit(desired, desired).hosts)].map(
    ([address, machine]) => [
      address,
      { ...machine, containers: machine.containers.map(one => ({ ...one, started_at })) },
    ],
  );

  const site: Site = {
    desired,
    nodes,
    tables: [{ name: 'orders', replicas: 3, tablets: [ids.slice(0, 3)] }],
    nowMs: STARTED_MS,
    machines: Object.fromEntries(machines),
    deadHosts: [],
    leader: null,
    frontends: {},
    lastLedMs: 0,
    heartbeats: {},
    lagging: [],
    hidden: { ssh: [], docker: [], answers: [], tablets: false, blacklists: false },
    records: {},
    logged: [],
    run: null,
  };
  return afterHeartbeats(site, 3_600_000);
}

/** Returns the exit code, and the screen of a terminal. */
export async function runAt(site: Site, mode: 'plan' | 'status'): Promise<[number, string]> {
  const provenance = { repository: 'this repository', commit: '', run: '', actor: 'ada' };
  const options = { provenance, ...(mode === 'plan' ? { dryRun: true } : { mode }) };
  const { result } = await atSite(site, () => runVerb(site, 'ada', options));
  const [{ exitCode = 1, text = '' } = {}] = screensOfReport('status', result);
  return [exitCode, text];
}
