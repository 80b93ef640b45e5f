import { afterAll, beforeAll, expect } from 'vitest';
import type { RunReport } from '#deploy/report/run-report.ts';
import { type Lab, type LabHost, startLab } from '../lab/lab.ts';
import { importReleases, importStarRocks } from '../lab/starrocks-images.ts';
import { becomes, Cluster, type Options } from './cluster.ts';
import { WritingClient } from './writing-client.ts';

/** Warnings about the disks of this machine, or about what a story declares. No release of StarRocks causes them. */
const OF_THE_SURROUNDINGS =
  /^(meta-disk|disk-filling|certificate|connections|no-(new|proven)-backup)$/;

/** Lines of `fe_conf`. Without them, StarRocks lets 15 minutes pass before it copies the replicas of a dead BE. */
export const QUICK_TABLET_REPAIR = {
  tablet_sched_checker_interval_seconds: '2',
  tablet_sched_repair_delay_factor_second: '1',
  tablet_sched_consecutive_full_clone_delay_sec: '1',
  tablet_sched_be_down_tolerate_time_s: '30',
} as const;

/**
 * A cluster on the machines of a lab. After its first deploy, it must have no warning. From then on, it has tables with
 * rows and a client that writes all the time. After each deploy, it must have every row that it has acknowledged.
 */
export class LabCluster extends Cluster<LabHost> {
  #client: Promise<WritingClient> | null = null;

  /** Returns the client, and starts it first if none writes yet. */
  client(): Promise<WritingClient> {
    this.#client ??= WritingClient.begin(this.hosts, this.project.env['STARROCKS_PASSWORD']);
    return this.#client;
  }

  async expectAllRows(): Promise<void> {
    expect(await (await this.client()).lostRows(), 'acknowledged rows that are gone').toBe(0);
  }

  override async deploy(): Promise<RunReport> {
    const isUntouched = this.#client === null;
    const report = await super.deploy();
    await this.expectAllRows();
    if (isUntouched) await becomes(() => this.#warnings(), []);
    return report;
  }

  async #warnings(): Promise<RunReport['findings']> {
    const { findings } = await this.run('status');
    return findings.filter(
      ({ kind, severity }) => severity === 'warning' && !OF_THE_SURROUNDINGS.test(kind),
    );
  }

  override wipe(): Promise<void> {
    this.#stopClient();
    return super.wipe();
  }

  override remove(): void {
    this.#stopClient();
    super.remove();
  }

  #stopClient(): void {
    // A client that could not begin has failed its test already.
    this.#client?.then(client => client.stop()).catch(() => undefined);
    this.#client = null;
  }

  /** Creates the table `scratch.single` with one row in one replica, and returns the machine that has it. */
  async createSingleReplica(frontend: LabHost): Promise<LabHost> {
    const sql = (statement: string) => this.sql(frontend, statement);
    await sql('CREATE DATABASE scratch');
    await sql(
      'CREATE TABLE scratch.single (id BIGINT NOT NULL) DUPLICATE KEY (id) DISTRIBUTED BY HASH (id) BUCKETS 1 PROPERTIES ("replication_num" = "1")',
    );
    await sql('INSERT INTO scratch.single VALUES (1)');
    const [replica] = await sql('ADMIN SHOW REPLICA STATUS FROM `scratch`.`single`');
    return this.at(
      (await sql('SHOW BACKENDS')).find(row => row['BackendId'] === replica?.['BackendId'])?.['IP'],
    );
  }
}

interface Wanted extends Pick<Options<LabHost>, 'limits' | 'watch'> {
  readonly machines: number;
  /** The release of the cluster. */
  readonly version: string;
  /** A second release, whose images the machines have too. */
  readonly next?: string;
}

/** Gives the suite that calls it a lab of its own. `ready` gets the cluster before the first test; nothing is deployed yet. */
export function inOwnLab(
  { machines, next, ...options }: Wanted,
  ready: (cluster: LabCluster, lab: Lab) => unknown,
): void {
  let lab: Lab | undefined;
  let cluster: LabCluster | undefined;

  beforeAll(async () => {
    lab = await startLab({ hosts: machines, docker: true });
    await (next === undefined
      ? importStarRocks(lab, options.version)
      : importReleases(lab, [options.version, next]));
    cluster = new LabCluster(lab, options);
    await ready(cluster, lab);
  });

  afterAll(async () => {
    cluster?.remove();
    await lab?.stop();
  });
}
