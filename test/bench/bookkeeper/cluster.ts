import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { $ } from 'zx';
import type { RunReport } from '#deploy/report/run-report.ts';
import { bundle } from '../../../.github/actions/deploy/build.ts';
import { clusterYaml } from '../../e2e/cluster-yaml.ts';
import { storyRelease } from '../../e2e/played-releases.ts';
import { Project } from '../../e2e/project.ts';
import { query, type Row } from '../../faults/ask.ts';
import { type Lab, type LabHost, startLab } from '../../lab/lab.ts';
import { isReal } from '../../lab/real-images.ts';
import { timed, waitUntil } from '../waits.ts';
import { giveIdlePriority } from './idle-priority.ts';
import { importBookkeepers } from './image.ts';
import type { Order } from './main.ts';

export interface CommandRun {
  readonly code: number | null;
  readonly report: RunReport;
  readonly seconds: number;
  /** The peak of the process's resident memory. */
  readonly megabytes: number;
}

/** A BE counts as dead for long after this time, instead of 15 minutes. */
export const TOLERATED_SECONDS = 60;

const FE_CONF = {
  tablet_sched_be_down_tolerate_time_s: TOLERATED_SECONDS,
  tablet_sched_repair_delay_factor_second: 1,
  // Bookkeepers answer no query.
  enable_statistic_collect: false,
};

const version = storyRelease();

/** One real FE and four bookkeepers. Each command is a process of its own, as in a terminal. */
export class BookkeepingCluster {
  readonly lab: Lab;
  readonly #project: Project;
  readonly #program: string;
  #commandPrefix: readonly string[] = [];

  constructor(lab: Lab, project: Project, program: string) {
    this.lab = lab;
    this.#project = project;
    this.#program = program;
  }

  get frontend(): LabHost {
    return this.lab.host(0);
  }

  sql(statement: string): Promise<Row[]> {
    return query(this.frontend.address, statement, { limitMs: 120_000 });
  }

  /** Returns the row of SHOW BACKENDS. */
  async backend({ address }: LabHost): Promise<Row> {
    const row = (await this.sql('SHOW BACKENDS')).find(({ IP }) => IP === address);
    if (row === undefined) throw new Error(`${address} has no BE.`);
    return row;
  }

  /** Returns a column of the last row of `/statistic`. It is right only while nobody else asks. */
  async total(column: string): Promise<number> {
    return Number((await this.sql("SHOW PROC '/statistic'")).at(-1)?.[column]);
  }

  settle(): Promise<void> {
    return waitUntil(
      'all tablets are healthy',
      async () => (await this.total('UnhealthyTabletNum')) === 0,
    );
  }

  async configure(key: string, value: number | boolean): Promise<void> {
    await this.sql(`ADMIN SET FRONTEND CONFIG ("${key}" = "${value}")`);
  }

  async tell(hosts: readonly LabHost[], order: Order): Promise<void> {
    for (const { address } of hosts)
      await (
        await fetch(`http://${address}:8040/books`, { method: 'POST', body: JSON.stringify(order) })
      ).json();
  }

  async declare(hosts: readonly LabHost[]): Promise<void> {
    const frontend = { resources: { memory: '10G', fe_heap: '5G' } };
    const text = clusterYaml(this.lab, {
      version,
      hosts,
      host: (_host, at) => (at === 0 ? frontend : { fe: 'none' }),
      defaults: { fe_conf: FE_CONF },
    });
    writeFileSync(join(this.#project.folder, 'cluster.yaml'), text);
    writeFileSync(join(this.#project.folder, 'known_hosts'), this.lab.knownHosts);
    await $({
      cwd: this.#project.folder,
      quiet: true,
    })`${process.execPath} ${this.#program} compile`;
    this.#project.commit('Change the cluster');
  }

  /** Runs `work` while neither the commands nor the other machines can take processor time from the FE's machine. */
  async *withFrontendFirst(work: AsyncGenerator<string>): AsyncGenerator<string> {
    const priority = await giveIdlePriority([this.lab.host(1), ...this.lab.hosts.slice(2)]);
    this.#commandPrefix = priority.commandPrefix;
    try {
      yield* work;
    } finally {
      this.#commandPrefix = [];
      priority.end();
    }
  }

  run(...words: readonly string[]): Promise<CommandRun> {
    return this.runWith(this.#program, [...words, '--yes']);
  }

  /** @param program the path of a bundle */
  async runWith(program: string, words: readonly string[]): Promise<CommandRun> {
    const env = { ...process.env, SSH_PRIVATE_KEY: this.lab.privateKey };
    const node = [
      ...this.#commandPrefix,
      process.execPath,
      '--require',
      join(import.meta.dirname, 'print-peak.cjs'),
    ];
    const inProject = $({
      cwd: this.#project.folder,
      env,
      quiet: true,
      nothrow: true,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    const [{ exitCode, stdout, stderr }, seconds] = await timed(
      inProject`${node} ${program} ${words} --known-hosts known_hosts --json`,
    );
    if (stdout === '') throw new Error(`${words.join(' ')} gave no report: ${stderr}`);
    const megabytes = Math.ceil((Number(/VmHWM:\s*(\d+)/.exec(stderr)?.[1]) * 1024) / 1e6);
    return { code: exitCode, report: JSON.parse(stdout), seconds, megabytes };
  }
}

/** Runs `work` on a new cluster. `BENCH_PROGRAM` names another bundle than today's, such as that of an older version. */
export async function* onBookkeepers(
  work: (cluster: BookkeepingCluster) => AsyncGenerator<string>,
): AsyncGenerator<string> {
  if (!isReal)
    return yield 'not measured: it needs a real FE, so run it with `npm run test:real -- --bench NAME`';
  const lab = await startLab({ hosts: 4, docker: true });
  const [project, folder] = [
    new Project(lab.privateKey),
    mkdtempSync(join(tmpdir(), 'starrocks-ha-bench-')),
  ];
  try {
    const other = process.env['BENCH_PROGRAM'];
    if (other === undefined) await bundle(folder);
    const cluster = new BookkeepingCluster(
      lab,
      project,
      resolve(other ?? join(folder, 'index.cjs')),
    );
    await importBookkeepers(lab, version);
    await cluster.declare(lab.hosts);
    const [problem] = (await cluster.run('deploy')).report.problems;
    if (problem !== undefined) throw new Error(problem.message);
    yield* work(cluster);
  } finally {
    project.remove();
    rmSync(folder, { recursive: true });
    await lab.stop();
  }
}
