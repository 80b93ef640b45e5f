/** Plays a day: an operator makes its change with the program's own commands, and takes the first way out of each refusal. */
import type { Advice, WayOut } from '#compiler/base/way-out.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import schema from '#compiler/schema/keys.json' with { type: 'json' };
import type { Problem } from '#deploy/base/error.ts';
import type { Consent } from '#deploy/base/verbs.ts';
import { exitCodeOfReport } from '#deploy/cli/run-in-terminal.ts';
import { withConsents } from '#deploy/planner/world/consent.ts';
import { reachedMachines } from '#deploy/planner/world/world.ts';
import { renderRunAsPlainText } from '#deploy/report/run-log.ts';
import { executeRun } from '#deploy/run/run.ts';
import {
  cluster,
  deployed,
  emptyMachine,
  type HostSketch,
} from '../../unit/planner/plan/worlds.ts';
import { runOptions } from '../../unit/run/run-options.ts';
import { SHAPES } from '../words/scene.ts';
import {
  afterHeartbeats,
  containerOf,
  isRunning,
  nodesOf,
  nodesOfKind,
  type Site,
  withContainer,
} from '../words/site.ts';
import { atSite, currentStage } from '../words/stage.ts';
import { settingsOf, unknownStatements } from '../words/starrocks.ts';
import type { Day } from './day.ts';
import { beginScene, currentScene, elapsedMs, pass, START_MS } from './scene.ts';
import { quorumOf } from './tables.ts';
import type { Run, Trace, Way } from './trace.ts';
import { Warehouse } from './warehouse.ts';

export type Screens = 'with screens' | 'quiet';

const [OLD_RELEASE, NEW_RELEASE] = ['4.1.7', '4.1.8'];
const HOUR_MS = 3_600_000;
const MOST_RUNS = 6;
/** The operator looks again after this time if StarRocks still moves tablets. */
const DRAIN_PAUSE_MS = 600_000;

/** Those of the version that is judged. */
const DEFAULT_TIMEOUTS = Object.fromEntries(
  Object.entries(schema.properties.timeouts.properties).map(([key, one]) => [key, one.default]),
) as ClusterJson['timeouts'];

const EDITS: Partial<Record<Day['change'], HostSketch>> = {
  'BE setting': { be_conf: 'x' },
  'FE setting': { fe_conf: 'x' },
};

function declare({ shape, change }: Day, when: 'before' | 'after'): ClusterJson {
  const sketches: readonly HostSketch[] = SHAPES[shape];
  const hasFurtherBackend = change === (when === 'before' ? 'drain' : 'new machine');
  const hosts = [...sketches, ...(hasFurtherBackend ? [{ fe: null }] : [])];
  return cluster(
    hosts.map(host => ({ ...host, ...(when === 'after' && EDITS[change]) })),
    {
      version: change === 'upgrade' && when === 'after' ? NEW_RELEASE : OLD_RELEASE,
      default_replication_num: Math.min(3, sketches.filter(({ be }) => be !== 0).length),
      timeouts: DEFAULT_TIMEOUTS,
    },
  );
}

interface Beginning {
  readonly site: Site;
  readonly removedHosts: ClusterJson['hosts'];
}

const beginnings = new Map<string, Beginning>();

/** Returns the healthy cluster, whose cluster.yaml has the change already. */
function beginningOf(day: Day): Beginning {
  const key = `${day.shape}, ${day.change}`;
  const known = beginnings.get(key);
  if (known !== undefined) return known;

  const [before, desired] = [declare(day, 'before'), declare(day, 'after')];
  const installed: Site = {
    desired,
    nodes: nodesOf(before),
    tables: [],
    nowMs: START_MS - HOUR_MS,
    machines: Object.fromEntries([
      ...desired.hosts.map(({ address }) => [address, emptyMachine()]),
      ...reachedMachines(deployed(before).hosts),
    ]),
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
  const started_at = new Date(installed.nowMs).toISOString();
  const started = installed.nodes.reduce(
    (site, node) => withContainer(site, node, { started_at }),
    installed,
  );

  const beginning = {
    site: afterHeartbeats(started, HOUR_MS),
    removedHosts: before.hosts.slice(desired.hosts.length),
  };
  beginnings.set(key, beginning);
  return beginning;
}

function readWay(remedies: WayOut): Way {
  const [first] = remedies;
  const isAlone = remedies.length === 1;
  if (first !== undefined && 'wait' in first) return { kind: 'wait, and run again' };
  if (isAlone && first !== undefined && 'key' in first && first.key === 'accept_warnings')
    return { kind: 'accept tables', entries: String('value' in first && first.value).split(', ') };

  const options = isAlone && first !== undefined && 'run' in first ? first.options : undefined;
  const name = Object.keys(options ?? {}).at(-1);
  return name === undefined
    ? { kind: 'other', remedies: JSON.stringify(remedies) }
    : { kind: 'option', name };
}

async function runOnce(
  { change }: Day,
  { options, accepted }: Pick<Run, 'options' | 'accepted'>,
  screens: Screens,
): Promise<Run> {
  const declared = { ...currentStage().site.desired, accept_warnings: accepted };
  const byHand = (change === 'restart' || change === 'reboot') && {
    mode: change,
    reason: 'a drill',
    request: { hosts: null, service: null, intent: change },
  };
  const progress: string[] = [];
  const note = (line: string): void => {
    if (screens === 'with screens' && !progress.at(-1)?.endsWith(line))
      progress.push(`${(elapsedMs() / 1000).toFixed(1).padStart(8)} s  ${line}`);
  };

  const beganMs = elapsedMs();
  Object.assign(currentScene(), { waitsSinceMs: beganMs, statementCount: 0 });
  const report = await executeRun(
    runOptions(withConsents(declared, options as Consent[]), {
      parallelism: 32,
      onProgress: ({ activity }) => activity !== null && note(activity),
      ...byHand,
    }),
    async () => ({ advice: [], findings: [] }),
  );

  const problem: (Problem & Partial<Advice>) | undefined =
    report.problems[0] ?? report.waiting?.[0];
  const error = report.findings.find(({ severity }) => severity === 'error');
  const [remedies] = problem?.ways_out ?? [];
  return {
    beganMs,
    endedMs: elapsedMs(),
    options,
    accepted,
    exitCode: exitCodeOfReport(report),
    statementCount: currentScene().statementCount,
    leavesDrain: report.outcome === 'draining',
    complaint: problem ? `${problem.code} ${problem.message}` : (error?.message ?? ''),
    firstWay: remedies === undefined ? null : readWay(remedies),
    screen:
      screens === 'quiet' ? '' : [...progress, renderRunAsPlainText(report, 'never')].join('\n'),
  };
}

async function operate(day: Day, screens: Screens): Promise<Run[]> {
  const runs: Run[] = [];
  let options: readonly string[] = [];
  let accepted: readonly string[] = [];
  while (runs.length < MOST_RUNS) {
    const run: Run = await runOnce(day, { options, accepted }, screens);
    runs.push(run);

    const { firstWay: way, leavesDrain, exitCode } = run;
    if (exitCode === 0 && !leavesDrain) break;

    if (way?.kind === 'option') options = [...run.options, way.name];
    else if (way?.kind === 'accept tables') accepted = [...run.accepted, ...way.entries];
    else if (way?.kind === 'wait, and run again')
      pass(currentScene().warehouse.busyUntilMs - elapsedMs());
    else if (leavesDrain) pass(DRAIN_PAUSE_MS);
    else break;
    pass(1000);
  }
  return runs;
}

function leftToDo({ change }: Day, site: Site, { routineLoads }: Warehouse): string[] {
  const declared = site.desired.hosts.flatMap(({ address, fe, be }) =>
    [...(fe === null ? [] : [fe]), ...be].map(({ name, digest }) => ({
      key: `${address}/${name}`,
      digest,
    })),
  );
  const isDone = ({ key, digest }: (typeof declared)[number]): boolean => {
    const node = site.nodes.find(one => one.key === key);
    const container = node && isRunning(site, node) ? containerOf(site, node) : undefined;
    const mustRestart = change === 'restart' || change === 'reboot';
    return (
      container?.digest === digest && (!mustRestart || Date.parse(container.started_at) > START_MS)
    );
  };

  return [
    ...declared.filter(node => !isDone(node)).map(({ key }) => `${key} lacks the change`),
    ...site.nodes
      .filter(({ key }) => declared.every(node => node.key !== key))
      .map(({ key }) => `${key} is still a member`),
    ...Object.entries(site.frontends).flatMap(([host, { blacklist }]) => [
      ...blacklist.map(id => `${host} has the BE ${id} on its blacklist`),
      ...(settingsOf(site, host)['tablet_sched_max_scheduling_tablets'] === '0'
        ? [`${host} would repair no tablet`]
        : []),
    ]),
    ...routineLoads
      .filter(({ pauseReason }) => pauseReason !== null)
      .map(({ name }) => `the routine load ${name} is paused`),
  ];
}

/** @throws if the program has sent a statement that the model does not know */
export async function playDay(day: Day, screens: Screens = 'quiet'): Promise<Trace> {
  const { site: first, removedHosts } = beginningOf(day);
  const { result: runs, site } = await atSite(first, () => {
    const warehouse = new Warehouse(day);
    beginScene({
      warehouse,
      removedHosts,
      stopsMs: [],
      statementCount: 0,
      polls: day.polls,
      waitsSinceMs: 0,
    });
    return operate(day, screens);
  });
  const unknown = unknownStatements.splice(0);
  if (unknown.length > 0)
    throw new Error(`teach starrocks.ts these statements: ${[...new Set(unknown)].join('; ')}`);

  const { warehouse, stopsMs } = currentScene();
  return {
    followers: nodesOfKind(site, 'follower').length,
    defaultReplicas: site.desired.default_replication_num,
    tables: warehouse.tables.map(table => ({
      name: table.name,
      needsEveryReplica: quorumOf(table) === table.replicas,
      hasRowsSinceMs: table.hasRowsSinceMs,
    })),
    runs,
    work: warehouse.history,
    stopsMs,
    leftToDo: leftToDo(day, site, warehouse),
  };
}
