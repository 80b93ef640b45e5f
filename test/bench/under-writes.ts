import { parseTabletTotals, SHOW_STATISTIC } from '#deploy/remote/starrocks/tablets/statistic.ts';
import { interruptionText } from '#deploy/report/interruption-text.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import type { RunInput } from '#deploy/run/prepare-run.ts';
import { type ClusterOptions, clusterYaml } from '../e2e/cluster-yaml.ts';
import { storyRelease, storyReleases } from '../e2e/played-releases.ts';
import { Project } from '../e2e/project.ts';
import { WritingClient } from '../e2e/writing-client.ts';
import { ask } from '../faults/ask.ts';
import { labAvailable } from '../lab/available.ts';
import { must } from '../lab/hardship.ts';
import { type Lab, type LabHost, startLab } from '../lab/lab.ts';
import { isReal } from '../lab/real-images.ts';
import { importReleases, importStarRocks } from '../lab/starrocks-images.ts';
import { median, rounds } from './median.ts';
import {
  failuresText,
  KINDS,
  longestPause,
  type Sent,
  underSteadyClient,
} from './steady-client.ts';
import { timed, until, waitForOwnTables } from './waits.ts';

interface Shape {
  readonly machines: number;
  readonly options: ClusterOptions;
}

const THREE_OF_EACH: Shape = { machines: 3, options: {} };

/** One FE, because only BEs restart. Its shorter delay lets a new cluster spread StarRocks' own tables sooner. */
const THREE_RACKS: Shape = {
  machines: 6,
  options: {
    host: (_host, at) => ({
      labels: { location: `rack:r${(at % 3) + 1}` },
      ...(at > 0 && { fe: 'none' }),
    }),
    defaults: { fe_conf: { tablet_sched_repair_delay_factor_second: '1' } },
  },
};

interface Stage {
  readonly shape: Shape;
  readonly lab: Lab;
  readonly project: Project;
}

/** A rollout, and what the client beside it has met. */
interface Measured {
  readonly isWhole: boolean;
  readonly seconds: number;
  readonly sent: readonly Sent[];
}

interface Deployed extends Measured {
  readonly report: RunReport;
  /** Seconds that the plan expected. */
  readonly estimate: number;
}

/** StarRocks' own values of the settings that the compiler changes for restarts of BEs. */
const UNTUNED = {
  fe_conf: { tablet_sched_checker_interval_seconds: '20' },
  be_conf: {
    graceful_exit_wait_for_frontend_heartbeat: 'false',
    loop_count_wait_fragments_finish: '2',
  },
} as const;

/**
 * A rolling restart of three BEs under steady writes, beside `docker restart` of one after the other: first with our
 * settings, and then with those of StarRocks.
 */
export function restartsOfBackends(): AsyncGenerator<string> {
  const version = storyRelease();
  return onCluster([version], THREE_OF_EACH, async function* (stage) {
    const [ours, tuned, untuned]: [Deployed[], Measured[], Measured[]] = [[], [], []];
    for (const round of rounds(5)) {
      const run = await deployed(stage, 'restart', {
        service: 'starrocks-be',
        reason: 'a benchmark',
      });
      yield* runLines(`round ${round}`, run);
      const byHand = await restartedByHand(stage.lab);
      yield* measuredLines(`round ${round}, the plain way with our settings`, byHand);
      ours.push(run);
      tuned.push(byHand);
    }
    await deployQuietly(stage, { version, defaults: UNTUNED });
    for (const round of rounds(5)) {
      const byHand = await restartedByHand(stage.lab);
      yield* measuredLines(`round ${round}, the plain way with StarRocks' settings`, byHand);
      untuned.push(byHand);
    }
    const ratio = (plain: readonly Measured[]) =>
      (usualSeconds(ours) / usualSeconds(plain)).toFixed(2);
    yield `a rolling restart of all BEs: ${totalText(ours)}`;
    yield `the plain way with our settings: ${totalText(tuned)}; ours takes ${ratio(tuned)} times as long`;
    yield `the plain way with StarRocks' settings: ${totalText(untuned)}; ours takes ${ratio(untuned)} times as long`;
    yield estimateText(ours);
  });
}

/** A change to the next patch release under steady writes. Every second round goes back. */
export function changeOfRelease(): AsyncGenerator<string> {
  const releases = storyReleases();
  return onCluster(releases, THREE_OF_EACH, async function* (stage) {
    const runs: Deployed[] = [];
    for (const round of rounds(1)) {
      const version = releases[round % 2] ?? '';
      declare(stage, { version });
      const run = await deployed(stage, 'deploy', { checkWrites: true });
      yield* runLines(`round ${round}, to ${version}`, run);
      runs.push(run);
    }
    yield `a change of the patch release: ${totalText(runs)}`;
    yield `failed at BEs: ${failuresText(runs.flatMap(sentAtBackends))}`;
    yield `the longest pause of writes: ${runs.map(pauseText).join('; ')}`;
    yield estimateText(runs);
  });
}

/** A rolling restart of six BEs in three racks under steady writes: a rack at a time, beside one BE at a time. */
export function restartsByRack(): AsyncGenerator<string> {
  const version = storyRelease();
  const restart = async (
    stage: Stage,
    more: NonNullable<ClusterOptions['more']>,
  ): Promise<Deployed> => {
    await deployQuietly(stage, { version, more });
    return deployed(stage, 'restart', { service: 'starrocks-be', reason: 'a benchmark' });
  };
  return onCluster([version], THREE_RACKS, async function* (stage) {
    const [together, single]: [Deployed[], Deployed[]] = [[], []];
    for (const round of rounds(3)) {
      const byRack = await restart(stage, { max_unavailable: 2 });
      yield* runLines(`round ${round}, max_unavailable: 2, ${wavesText(byRack)}`, byRack);
      const oneByOne = await restart(stage, {});
      yield* runLines(`round ${round}, without it, ${wavesText(oneByOne)}`, oneByOne);
      together.push(byRack);
      single.push(oneByOne);
    }
    yield `a rack at a time: ${totalText(together)}`;
    yield `one BE at a time: ${totalText(single)}`;
    yield `a rack at a time takes ${(usualSeconds(together) / usualSeconds(single)).toFixed(2)} of the time`;
    yield estimateText([...together, ...single]);
  });
}

/** Counts the waves that ran, not those of the plan: restarts that overlap are one wave. */
function wavesText({ report }: Deployed): string {
  const restarts = report.steps.filter(
    ({ title, outcome }) => title.startsWith('restart ') && outcome === 'done',
  );
  const firsts = restarts.filter(({ started }, at) =>
    restarts.slice(0, at).every(({ ended }) => String(ended) <= String(started)),
  );
  return `${restarts.length} BEs in ${firsts.length} waves`;
}

/** Runs `work` on a new cluster that has the tables of the client. */
async function* onCluster(
  releases: readonly [string] | readonly [string, string],
  shape: Shape,
  work: (stage: Stage) => AsyncGenerator<string>,
): AsyncGenerator<string> {
  const available = await labAvailable();
  if (!available.ok) return yield `not measured: ${available.why}`;
  const lab = await startLab({ hosts: shape.machines, docker: true });
  const stage = { lab, shape, project: new Project(lab.privateKey) };
  try {
    await (releases.length === 1
      ? importStarRocks(lab, releases[0])
      : importReleases(lab, releases));
    await deployQuietly(stage, { version: releases[0] });
    (await WritingClient.begin(lab.hosts)).stop();
    if (isReal) await waitForOwnTables(lab);
    yield isReal
      ? `StarRocks ${releases[0]}`
      : 'the stand-in, whose periods are shorter than the plan expects';
    yield* work(stage);
  } finally {
    stage.project.remove();
    await lab.stop();
  }
}

function declare({ lab, shape, project }: Stage, options: ClusterOptions): void {
  project.compile(clusterYaml(lab, { ...shape.options, ...options }));
  project.commit('Change the cluster');
}

/** Deploys without a client, and measures nothing. */
async function deployQuietly(stage: Stage, options: ClusterOptions): Promise<void> {
  declare(stage, options);
  const [problem] = (await stage.project.run('deploy')).problems;
  if (problem !== undefined) throw new Error(problem.message);
}

async function deployed(
  { lab, project }: Stage,
  mode: RunInput['mode'],
  input: Partial<RunInput>,
): Promise<Deployed> {
  await settle(lab);
  const { timeline } = await project.run(mode, { ...input, dryRun: true });
  const [[report, seconds], sent] = await underSteadyClient(lab.hosts, () =>
    timed(project.run(mode, input)),
  );
  const estimate = Math.max(0, ...timeline.map(({ to }) => to));
  return { isWhole: report.outcome === 'changed', seconds, sent, report, estimate };
}

async function restartedByHand(lab: Lab): Promise<Measured> {
  await settle(lab);
  const restartAll = async (): Promise<boolean> => {
    for (const host of lab.hosts)
      if (!((await until(() => isHealthy(lab))) && (await restarted(host)))) return false;
    return true;
  };
  const [[isWhole, seconds], sent] = await underSteadyClient(lab.hosts, () => timed(restartAll()));
  return { isWhole, seconds, sent };
}

/** Returns whether the leader showed the BE alive again in time. */
export async function restarted(host: LabHost): Promise<boolean> {
  const row = async () =>
    (await ask(host.address, 'SHOW BACKENDS'))?.find(({ IP }) => IP === host.address);
  const before = (await row())?.['LastStartTime'];
  await must(host, 'docker restart starrocks-be');
  return until(async () => {
    const now = await row();
    return now?.['Alive'] === 'true' && now['LastStartTime'] !== before;
  });
}

/** Each rollout begins with healthy tablets, which they become soonest while nobody writes. */
async function settle(lab: Lab): Promise<void> {
  if (!(await until(() => isHealthy(lab))))
    throw new Error('The tablets stay unhealthy, although nobody writes.');
}

export async function isHealthy(lab: Lab): Promise<boolean> {
  const totals = parseTabletTotals((await ask(lab.host(0).address, SHOW_STATISTIC)) ?? []);
  return totals.known && totals.value.unhealthy === 0;
}

/** Returns the statements that ended while the node that the run had last begun to change was a BE. */
function sentAtBackends({ report, sent }: Deployed): Sent[] {
  const steps = report.steps.filter(({ title }) => /^(up|down)grade /.test(title));
  const changing = (at: number) =>
    steps.findLast(({ started }) => Date.parse(started ?? '') <= at)?.service;
  return sent.filter(({ end }) => changing(end) === 'starrocks-be');
}

export function measuredLines(name: string, { isWhole, seconds, sent }: Measured): string[] {
  const failed = sent.filter(({ error }) => error !== null);
  const pauses = KINDS.map(kind => `${kind} ${longestPause(sent, kind).toFixed(1)} s`);
  const firsts = KINDS.flatMap(kind => failed.filter(one => one.kind === kind).slice(0, 3));
  return [
    `${name}: ${isWhole ? 'ended' : 'DID NOT END'} after ${seconds.toFixed(0)} s`,
    `  the client: failed ${failuresText(sent)}; longest pauses: ${pauses.join(', ')}`,
    ...firsts.map(
      ({ kind, end, error }) =>
        `    ${new Date(end).toISOString()} ${kind}: ${error?.slice(0, 160)}`,
    ),
  ];
}

function runLines(name: string, run: Deployed): string[] {
  const { interruption, problems, steps } = run.report;
  return [
    ...measuredLines(name, run),
    ...(interruption === undefined ? [] : [`  the report: ${interruptionText(interruption)}`]),
    ...problems.map(({ code, message }) => `  ${code}: ${message}`),
    ...(run.sent.some(({ error }) => error !== null)
      ? steps.map(step => `    ${step.started} ${step.title}`)
      : []),
  ];
}

const usualSeconds = (all: readonly Measured[]): number =>
  median(all.map(one => one.seconds).sort((a, b) => a - b));

const totalText = (all: readonly Measured[]): string =>
  `${all.filter(one => one.isWhole).length} of ${all.length} ended in one run, in ${usualSeconds(all).toFixed(0)} s (median); failed ${failuresText(all.flatMap(one => one.sent))}`;

function pauseText({ report: { interruption }, sent }: Deployed): string {
  const reported = [interruption?.inserts, interruption?.loads].map(
    one => one?.pauses.longest_seconds ?? Number.NaN,
  );
  const felt = Math.max(longestPause(sent, 'INSERTs'), longestPause(sent, 'loads'));
  return `${Math.max(...reported).toFixed(1)} s in the report, ${felt.toFixed(1)} s for the client`;
}

function estimateText(runs: readonly Deployed[]): string {
  const each = runs.map(({ estimate, seconds }) => {
    const off = Math.round((100 * (estimate - seconds)) / seconds);
    return `${estimate} s for ${seconds.toFixed(0)} s (${off > 0 ? '+' : ''}${off} %)`;
  });
  return `the plan's estimate: ${each.join(', ')}`;
}
