/** Plays a scene: builds its site with real runs of the program, lets the trouble happen, and runs the commands. */
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { reachedMachines } from '#deploy/planner/world/world.ts';
import { cluster, deployed, type HostSketch } from '../../unit/planner/plan/worlds.ts';
import { READER, runCommand, runVerb, screensOfReport } from './commands.ts';
import { FRONTEND } from './nodes.ts';
import { withBlacklisted } from './operations.ts';
import { type Scene, SHAPES } from './scene.ts';
import type { Moment, Screen } from './screen.ts';
import {
  afterHeartbeats,
  isRunning,
  type Node,
  nodesOf,
  nodesOfKind,
  type OpenRun,
  type Site,
  type Table,
  withContainer,
  withDeadMachine,
  withMachine,
  withoutFrontendProcess,
} from './site.ts';
import { atSite } from './stage.ts';
import { hasDeclaredDefinition } from './truth.ts';

const [OLD_RELEASE, NEW_RELEASE] = ['4.0.4', '4.1.8'];
const FIRST_DAY_MS = Date.parse('2026-12-01T08:00:00Z');
const [MINUTE_MS, HOUR_MS] = [60_000, 3_600_000];

type Layout = Pick<Scene, 'shape' | 'tables'>;
type Change = NonNullable<Scene['change']>;

function declare({ shape }: Layout, more: HostSketch, version = OLD_RELEASE): ClusterJson {
  const sketches: readonly HostSketch[] = SHAPES[shape];
  const default_replication_num = Math.min(3, sketches.filter(({ be }) => be !== 0).length);
  const hosts = sketches.map(sketch => ({ ...sketch, ...more }));
  return cluster(hosts, { version, default_replication_num, allow_outage: true });
}

const changed = (layout: Layout, kind: Change['kind']): ClusterJson =>
  kind === 'upgrade'
    ? declare(layout, { app: 'x' }, NEW_RELEASE)
    : declare(layout, { app: 'x', fe_conf: 'x', be_conf: 'x' });

/** A tablet has at most one replica on each machine. */
function tablesOf({ tables }: Layout, nodes: readonly Node[], replicas: number): Table[] {
  const backends = nodes.filter(({ kind }) => kind === 'be');
  const tablet = (first: number, count: number): string[] =>
    [...backends.slice(first), ...backends.slice(0, first)]
      .filter((node, at, all) => all.findIndex(({ host }) => host === node.host) === at)
      .slice(0, count)
      .map(({ id }) => id);
  const pair = Math.min(2, replicas);

  const further: Record<Layout['tables'], Table[]> = {
    alike: [],
    mixed: [
      { name: 'scratch', replicas: 1, tablets: [tablet(backends.length - 1, 1)] },
      { name: 'visits', replicas: pair, tablets: [tablet(1, pair)] },
    ],
    special: [
      { name: 'ledger', replicas, tablets: [tablet(1, replicas)], trait: 'write_quorum ALL' },
      { name: 'parts', replicas, tablets: [tablet(0, replicas)], trait: 'colocated' },
      { name: 'events', replicas, tablets: [tablet(0, replicas)], trait: 'daily partitions' },
      { name: 'totals', replicas, tablets: [tablet(0, replicas)], trait: 'materialized view' },
    ],
  };

  return [
    { name: 'orders', replicas, tablets: backends.map((_, at) => tablet(at, replicas)) },
    { name: 'prices', replicas, tablets: [tablet(0, replicas)] },
    ...further[tables],
  ];
}

const remembered = new Map<string, Promise<unknown>>();

/** Runs take most of the time, and many scenes begin with the same one. */
function once<T>(key: readonly unknown[], make: () => Promise<T>): Promise<T> {
  const text = key.join();
  if (!remembered.has(text)) remembered.set(text, make());
  return remembered.get(text) as Promise<T>;
}

/** Returns a healthy cluster, an hour after a deploy that has left its record. */
export const healthySite = (layout: Layout): Promise<Site> =>
  once([layout.shape, layout.tables], async () => {
    const first = declare(layout, {});
    const nodes = nodesOf(first);
    const installed: Site = {
      desired: declare(layout, { app: 'x' }),
      nodes,
      tables: tablesOf(layout, nodes, first.default_replication_num),
      nowMs: FIRST_DAY_MS,
      machines: Object.fromEntries(reachedMachines(deployed(first).hosts)),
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
    const started_at = new Date(FIRST_DAY_MS).toISOString();
    const started = nodes.reduce(
      (site, node) => withContainer(site, node, { started_at }),
      installed,
    );
    const running = afterHeartbeats(started, HOUR_MS);
    const { site } = await atSite(running, () => runVerb(running, 'eve', {}));
    return afterHeartbeats(site, HOUR_MS);
  });

/** Deploys the change. Returns each state that its operations pass through, and its end. */
async function deploy(layout: Layout, kind: Change['kind'], cancelAt: number | null) {
  const run: OpenRun = {
    state: 'alive',
    actor: 'ada',
    hasOnlyPrepared: true,
    release: kind === 'upgrade' ? NEW_RELEASE : null,
    stopped: [],
  };
  const before = { ...(await healthySite(layout)), desired: changed(layout, kind), run };
  const states: Site[] = [];
  const cancel = new AbortController();
  const { result: report, site } = await atSite(
    before,
    () => runVerb(before, run.actor, { signal: cancel.signal }),
    state => {
      if (states.length === cancelAt) cancel.abort();
      states.push(state);
    },
  );

  if (cancelAt === null && report.outcome !== 'changed')
    throw new Error(
      `the ${kind} of ${layout.shape} has failed: ${JSON.stringify([report.problems, report.findings])}`,
    );
  const end = {
    ...site,
    run:
      report.outcome === 'changed'
        ? null
        : site.run && { ...site.run, state: 'cancelled' as const },
  };
  return { states, end: { site: end, screens: screensOfReport('deploy', report) } };
}

/** Returns the site that the deploy leaves, with the last screens of a run that could print them. */
async function afterChange(layout: Layout, { kind, run, at }: Change): Promise<Moment> {
  if (run === 'not-begun')
    return {
      site: { ...(await healthySite(layout)), desired: changed(layout, kind) },
      screens: [],
    };

  const key = [layout.shape, layout.tables, kind];
  const { states } = await once(key, () => deploy(layout, kind, null));
  const index = at % states.length;
  if (run === 'cancelled')
    return once([...key, index], async () => (await deploy(layout, kind, index)).end);

  const site = states[index] as Site;
  if (run === 'alive') return { site, screens: [] };
  const unlocked = Object.keys(site.machines).reduce(
    (after, host) => withMachine(after, host, machine => ({ ...machine, lock: null })),
    site,
  );
  return { site: { ...unlocked, run: site.run && { ...site.run, state: 'killed' } }, screens: [] };
}

const pick = <T>(all: readonly T[], at: number): T | undefined => all[at % all.length];

function withProcessEnded(
  site: Site,
  node: Node,
  change: Parameters<typeof withContainer>[2],
): Site {
  const ended = node.service === FRONTEND ? withoutFrontendProcess(site, node.host) : site;
  return withContainer(ended, node, change);
}

function withFault(site: Site, { kind, at }: Scene['faults'][number]): Site {
  const kinds = {
    'fe-crashes': ['follower', 'observer'],
    'machine-dies': ALL_KINDS,
    'node-restarts': ALL_KINDS,
  } as const;
  const candidates = nodesOfKind(
    site,
    ...(kind in kinds ? kinds[kind as keyof typeof kinds] : (['be'] as const)),
  );
  const node = pick(
    candidates.filter(one => isRunning(site, one)),
    at,
  );
  if (node === undefined) return site;

  const frontends = Object.keys(site.frontends);
  switch (kind) {
    case 'be-crashes':
    case 'fe-crashes':
      return withProcessEnded(site, node, {
        state: 'exited',
        health: 'unhealthy',
        exit: { code: 137, oom_killed: false },
      });
    case 'machine-dies':
      return withDeadMachine(site, node.host);
    case 'node-restarts': {
      const noticed = afterHeartbeats(withProcessEnded(site, node, { state: 'exited' }), MINUTE_MS);
      const started_at = new Date(noticed.nowMs).toISOString();
      // Every other return of the only follower is from a snapshot of its machine.
      const isFromSnapshot =
        at % 2 === 1 &&
        nodesOfKind(site, 'follower').every(one => one === node) &&
        nodesOfKind(site, 'be').some(({ host }) => host !== node.host);
      return withContainer({ ...noticed, ...(isFromSnapshot && { isFromSnapshot }) }, node, {
        state: 'running',
        health: 'starting',
        restarts: 1,
        started_at,
      });
    }
    case 'blacklisted':
      return withBlacklisted(site, frontends, node.id);
    case 'blacklisted-on-one-fe':
      return withBlacklisted(site, [pick(frontends, at >> 1) ?? ''], node.id);
    case 'replicas-lag': {
      // A write succeeds only with a majority, so it can leave only a minority behind.
      const mayLag = site.lagging.length === 0 && site.tables.every(({ replicas }) => replicas > 2);
      return mayLag ? { ...site, lagging: [node.id] } : site;
    }
  }
}

const ALL_KINDS = ['follower', 'observer', 'be'] as const;

function withHiding(site: Site, { kind, at }: Scene['hidden'][number]): Site {
  const { hidden, machines, nodes } = site;
  const { host = '', key = '' } = pick(nodes, at) ?? {};
  const more = {
    ssh: { ssh: [...hidden.ssh, host] },
    docker: { docker: [...hidden.docker, host] },
    'every-docker': { docker: Object.keys(machines) },
    answer: { answers: [...hidden.answers, key] },
    tablets: { tablets: true },
    blacklists: { blacklists: true },
  };
  return { ...site, hidden: { ...hidden, ...more[kind] } };
}

/** A run that was killed after its last step needs only to be taken off the list of open runs. */
const isRunClosed = (site: Site): boolean =>
  site.run?.stopped.length === 0 &&
  site.nodes.every(node => hasDeclaredDefinition(site, node)) &&
  site.machines[site.leader ?? '']?.open_runs?.runs.length === 0;

/** Somebody else deploys, which may finish the open run, or fail in its turn. */
async function deployAgain(before: Site): Promise<Moment> {
  const { screens, site, hasChanged } = await runCommand(before, 'deploy');
  if (screens.every(({ exitCode }) => exitCode === 0))
    return { screens, site: { ...site, run: null } };
  if (!hasChanged) return { screens, site: isRunClosed(site) ? { ...site, run: null } : site };

  const release = site.desired.version === NEW_RELEASE ? NEW_RELEASE : null;
  return {
    screens,
    site: {
      ...site,
      run: {
        state: 'failed',
        actor: READER,
        hasOnlyPrepared: false,
        release,
        stopped: site.run?.stopped ?? [],
      },
    },
  };
}

export async function playScene(scene: Scene): Promise<Moment[]> {
  const start =
    scene.change === null
      ? { site: await healthySite(scene), screens: [] }
      : await afterChange(scene, scene.change);

  const struck = scene.faults.reduce(
    (site, fault) => withFault(afterHeartbeats(site, MINUTE_MS), fault),
    start.site,
  );
  const waitedMs = scene.since === 'an hour' ? HOUR_MS : MINUTE_MS;
  const waited =
    scene.since === 'none'
      ? { ...struck, nowMs: struck.nowMs + 1000 }
      : afterHeartbeats(struck, waitedMs);
  const site = scene.hidden.reduce(withHiding, waited);

  const looks: Screen[] = [];
  const ends: Moment[] = [];
  for (const command of scene.commands) {
    if (command !== 'deploy') looks.push(...(await runCommand(site, command)).screens);
    else if (site.run?.state !== 'alive') ends.push(await deployAgain(site));
  }
  return [start, { site, screens: looks }, ...ends].filter(({ screens }) => screens.length > 0);
}
