import { cpSync, existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Cluster } from '../e2e/cluster.ts';
import { killedAt } from '../e2e/killed-runner.ts';
import { RECOVERY_DEFAULTS } from '../e2e/recovery-commands.ts';
import type { WritingClient } from '../e2e/writing-client.ts';
import { type Lab, type LabHost, startLab } from '../lab/lab.ts';
import { importReleases, importStarRocks, QUICK } from '../lab/starrocks-images.ts';
import { drafts } from '../worlds/declared.ts';
import { Harm } from '../worlds/operator/harm.ts';
import { endOf, liveThrough, stageAfter } from '../worlds/operator/model/simulated-day.ts';
import { Operator } from '../worlds/operator/operator.ts';
import { LabJudge } from './judge.ts';
import { type LabDay, recipeOf } from './lab-days.ts';
import { LabRepository } from './lab-repository.ts';
import { LabSite, QUIET_MS } from './lab-site.ts';
import { Machines } from './machines.ts';
import { giveItAPast, type Setting } from './past.ts';
import { type DayResult, isFailure, NOT_PLAYED } from './summary.ts';
import { type Sight, Witness } from './witness.ts';

/** For the machines that the operator replaces or adds. */
const SPARE_MACHINES = 3;
const LATER_OPERATIONS = 8;

type End = Pick<DayResult, 'end' | 'why'>;

/**
 * Plays a day in a lab of its own. Writes its story into the folder, and after a failure the reports and logs too.
 * @param releases the release with which the day begins, and the next one if the run has it
 */
export async function playDay(
  day: LabDay,
  releases: readonly string[],
  folder: string,
): Promise<DayResult> {
  const begun = performance.now();
  const predicted = await liveThrough(day);
  const evidence = join(folder, 'evidence');
  mkdirSync(evidence, { recursive: true });
  const played = new PlayedDay(day, evidence);
  try {
    const { end, why } = await played.play(releases).catch(endOfError);
    const seconds = Math.round((performance.now() - begun) / 1000);
    const result = {
      end,
      why,
      predicted: endOf(predicted),
      seconds,
      story: played.story,
      ...played.rows,
    };
    writeFileSync(
      join(folder, 'story.txt'),
      `${[JSON.stringify(day), ...played.story, `${end} ${why}`].join('\n')}\n`,
    );
    writeFileSync(
      join(folder, 'predicted.txt'),
      `${[...predicted.story, result.predicted].join('\n')}\n`,
    );
    if (isFailure(result)) await played.keepLogs();
    else rmSync(evidence, { recursive: true });
    return result;
  } finally {
    await played.remove();
  }
}

const endOfError = (error: Error): End =>
  error instanceof Harm
    ? { end: `harm: ${error.kind}`, why: error.message }
    : { end: NOT_PLAYED, why: `${error.stack}` };

/** Returns the step in which the model's runner is killed, and the next ones, because a real run may not need it. */
function stepsToKillIn({ killed, ...day }: LabDay): string[] {
  if (killed === null) return [];
  const stepAfter = (operations: number) =>
    stageAfter({ ...day, faults: [], killed: { ...killed, operations } }).interruptedStep ?? [];
  return Array.from({ length: LATER_OPERATIONS }, (_, later) => killed.operations + later).flatMap(
    stepAfter,
  );
}

class PlayedDay {
  readonly story: string[] = [];
  readonly #day: LabDay;
  readonly #folder: string;
  readonly #begun = performance.now();
  #lab: Lab | undefined;
  #cluster: Cluster<LabHost> | undefined;
  #client: WritingClient | undefined;
  #judge: LabJudge | undefined;

  constructor(day: LabDay, folder: string) {
    this.#day = day;
    this.#folder = folder;
  }

  get rows(): Pick<DayResult, 'rows' | 'lostRows'> {
    return { rows: this.#client?.written ?? 0, lostRows: this.#judge?.lostRows ?? 0 };
  }

  async play(releases: readonly string[]): Promise<End> {
    const [setting, machines] = await this.#setUp(releases);
    const { day, cluster, repository, witness } = setting;
    this.#tell(`the cluster gets its past: ${day.past}`);
    const client = await giveItAPast(setting);
    const judge = new LabJudge(client);
    [this.#client, this.#judge] = [client, judge];

    const before = await this.#changeAndStrike(setting, machines, client);
    const aftermath = { ...setting, machines, judge, before, tables: client.tables };
    const site = new LabSite({ ...aftermath, log: this.story, folder: this.#folder });
    await witness.watch(repository.declaration, QUIET_MS.usual);
    this.#tell('the operator arrives');
    const ending = await new Operator(site, this.story, day.mistake).work();

    this.#tell('the judge reads the rows');
    if (ending.kind !== 'healthy') await machines.bringAllBack();
    const end = { end: endOf({ ...ending, story: [] }), why: 'why' in ending ? ending.why : '' };
    try {
      const excused = await judge.judgeRows(site.lostTables);
      if (excused.length > 0) this.#tell(`the judge excuses earlier rows of ${excused.join(', ')}`);
    } catch (error) {
      // A dead end fails the day anyway, and is often why no table can be read.
      if (error instanceof Harm || ending.kind !== 'dead-end') throw error;
      return { ...end, why: `${end.why}; the rows cannot be read: ${(error as Error).message}` };
    }
    if (ending.kind !== 'healthy') return end;
    this.#tell('the epilogue');
    const hosts = cluster.hosts.filter(({ address }) =>
      site.addresses('machines').includes(address),
    );
    await judge.judgeEpilogue({ hosts, project: cluster.project }, client);
    judge.judgeClusterIds(await witness.look(repository.declaration));
    return end;
  }

  async #setUp([release = '', next]: readonly string[]): Promise<[Setting, Machines]> {
    const day = this.#day;
    const { was, now } = drafts(recipeOf(day));
    const lab = await startLab({ hosts: now.hosts.length + SPARE_MACHINES, docker: true });
    this.#lab = lab;
    const variables = { ...QUICK, ...RECOVERY_DEFAULTS.fe_env };
    const releases =
      was.release === now.release || next === undefined
        ? ([release] as const)
        : ([release, next] as const);
    await (releases.length === 1
      ? importStarRocks(lab, release, variables)
      : importReleases(lab, releases, variables));
    const [cluster, machines] = [new Cluster(lab), new Machines(lab.hosts)];
    this.#cluster = cluster;
    const password = day.password ? 'password of a bad day' : '';
    if (day.password) cluster.project.env = { STARROCKS_PASSWORD: password };
    const repository = new LabRepository(day, lab.hosts, releases);
    return [
      { day, lab, cluster, repository, witness: new Witness(() => machines.running, password) },
      machines,
    ];
  }

  /** Kills the runner in the step, and strikes the nodes, that the simulator has chosen. Returns the last sight before. */
  async #changeAndStrike(
    setting: Setting,
    machines: Machines,
    client: WritingClient,
  ): Promise<Sight> {
    const { day, cluster, repository } = setting;
    const { victims } = stageAfter(day);
    const commit = (edit: (() => void) | null) => {
      edit?.();
      cluster.declare(repository.clusterOptions);
    };
    const morning = await this.#survey(setting);
    if (morning === null) throw new Error('The cluster has no leader before its change.');
    this.#judge?.judgeClusterIds(morning);

    this.#tell(`the change begins: ${JSON.stringify(day.edits)}`);
    commit(() => repository.changeAgain());
    const steps = stepsToKillIn(day).map(title => repository.inLab(title));
    let step: string | undefined;
    const hasBegun = (said: string) => {
      step = steps.find(title => said.includes(title));
      return step !== undefined;
    };
    const outcome = await killedAt(cluster.project, { test: hasBegun }).then(
      () => `the runner is killed in: ${step}`,
      (error: Error) => {
        writeFileSync(join(this.#folder, '0-deploy.txt'), error.message);
        return `the run ends by itself${steps.length === 0 ? '' : `, without the step: ${steps[0]}`}`;
      },
    );
    this.#tell(outcome);
    if (day.killed?.reverted) {
      this.story.push('> revert');
      commit(repository.prepare({ edit: 'revert-to-deployed' }, undefined));
    }

    const before = (await this.#survey(setting)) ?? morning;
    for (const [index, { kind, at }] of day.faults.entries()) {
      const [address = cluster.host(0).address, service = ''] =
        repository.inLab(victims[index] ?? '').match(/[^/]+/g) ?? [];
      const choice = kind === 'majority-dies' ? (day.lagging ?? at) : at;
      const laggingBehind = day.lagging === undefined ? undefined : client;
      const blow = { host: cluster.at(address), service, at: choice, before, laggingBehind };
      this.story.push(`! ${kind} ${await machines.strike(kind, blow)}`);
      if (kind === 'machine-dies-and-gets-maintenance')
        commit(repository.prepare({ edit: 'set', key: 'maintenance', value: true }, address));
    }
    if (before.members?.frontends.every(row => machines.destroyed.has(`${row['IP']}/starrocks-fe`)))
      throw new Error('The faults have destroyed all metadata, which they did not in the model.');
    return before;
  }

  /** Returns the members, and where the tablets are; null without a leader. */
  async #survey({ witness, repository }: Setting): Promise<Sight | null> {
    const sight = await witness.look(repository.declaration);
    return sight.tablets && sight;
  }

  #tell(what: string): void {
    this.story.push(`# ${Math.round((performance.now() - this.#begun) / 1000)} s: ${what}`);
    writeFileSync(join(this.#folder, 'progress.txt'), `${this.story.join('\n')}\n`);
  }

  /** Copies cluster.yaml, and the logs of each machine that has had nodes. */
  async keepLogs(): Promise<void> {
    const file = join(this.#cluster?.project.folder ?? '/nowhere', 'cluster.yaml');
    if (existsSync(file)) cpSync(file, join(this.#folder, 'cluster.yaml'));
    for (const host of this.#lab?.hosts ?? []) {
      // Whether it runs or not, a machine shows its disk after a boot.
      await host.kill();
      await host.boot();
      const log = `${host.deployDir}/log`;
      await host.run(`for name in $(docker ps -a --format '{{.Names}}'); do
        mkdir -p ${log} && docker logs --tail 2000 "$name" >"${log}/$name.txt" 2>&1; done`);
      const folder = join(host.root, log);
      if (existsSync(folder))
        cpSync(folder, join(this.#folder, host.address), {
          recursive: true,
          verbatimSymlinks: true,
        });
      await host.kill();
    }
  }

  async remove(): Promise<void> {
    this.#client?.stop();
    this.#cluster?.remove();
    await this.#lab?.stop();
  }
}
