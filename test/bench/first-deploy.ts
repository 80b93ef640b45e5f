import { setTimeout as sleep } from 'node:timers/promises';
import { clusterYaml } from '../e2e/cluster-yaml.ts';
import { copyCommand } from '../e2e/copy-command.ts';
import { storyRelease } from '../e2e/played-releases.ts';
import { Project } from '../e2e/project.ts';
import { ask, query } from '../faults/ask.ts';
import { labAvailable } from '../lab/available.ts';
import { must } from '../lab/hardship.ts';
import type { Variables } from '../lab/host.ts';
import { type Lab, startLab } from '../lab/lab.ts';
import { patience } from '../lab/real-images.ts';
import { importStarRocks } from '../lab/starrocks-images.ts';
import { median, rounds } from './median.ts';

/** Milliseconds until ports open, as real FEs were seen to (10 to 16 s). */
const REAL_PACE = 13_000;

/** The first deploy of 3 FEs and 3 BEs, beside the same machines started by hand all at once. */
export async function* firstDeploy(): AsyncGenerator<string> {
  const available = await labAvailable();
  if (!available.ok) return yield `not measured: ${available.why}`;
  const cluster = {
    version: storyRelease(),
    env: { STANDIN_START_MS: String(REAL_PACE) },
  };
  const ratios: number[] = [];
  for (const round of rounds(3)) {
    const plain = await onNewMachines(cluster, byHand);
    const { report, refusals } = await onNewMachines(cluster, async (project, lab) => ({
      report: await project.run('deploy'),
      refusals: await refusalsOfTable(lab),
    }));
    const after = (time: string | null): number =>
      (Date.parse(time ?? '') - Date.parse(report.started)) / 1000;
    const ours = after(report.ended);
    ratios.push(ours / plain);
    yield `round ${round}: by hand ${plain.toFixed(1)} s; deploy: ${report.outcome} in ${ours.toFixed(1)} s`;
    for (const { title, started, ended } of report.steps)
      yield `  ${after(started).toFixed(1)} to ${after(ended).toFixed(1)} s: ${title}`;
    if (refusals.length > 0)
      yield `  CREATE TABLE then failed ${refusals.length} times, 0.5 s apart: ${refusals[0]}`;
  }
  yield `a first deploy: ${median(ratios.sort((a, b) => a - b)).toFixed(2)} times the start of all at once by hand (median)`;
}

interface NewCluster {
  readonly version: string;
  /** For the stand-in. */
  readonly env: Variables;
}

async function onNewMachines<T>(
  { version, env }: NewCluster,
  measure: (project: Project, lab: Lab) => Promise<T>,
): Promise<T> {
  const lab = await startLab({ hosts: 3, docker: true });
  const project = new Project(lab.privateKey);
  try {
    await importStarRocks(lab, version, env);
    project.env = {};
    project.compile(clusterYaml(lab, { version, password: false }));
    return await measure(project, lab);
  } finally {
    project.remove();
    await lab.stop();
  }
}

/** Returns the seconds until the founding FE shows all nodes alive. */
async function byHand(project: Project, { hosts }: Lab): Promise<number> {
  const start = performance.now();
  await Promise.all(
    hosts.map(host =>
      must(host, `${copyCommand(project, host)} && cd ${host.deployDir} && docker compose up -d`),
    ),
  );
  const alive = async (nodes: string): Promise<number> =>
    ((await ask(hosts[0]?.address ?? '', `SHOW ${nodes}`)) ?? []).filter(
      ({ Alive }) => Alive === 'true',
    ).length;
  while ((await alive('FRONTENDS')) + (await alive('BACKENDS')) < 2 * hosts.length) {
    if (performance.now() - start > patience(180_000))
      throw new Error('The nodes that were started by hand form no cluster.');
    await sleep(200);
  }
  return (performance.now() - start) / 1000;
}

/** Tries to make a table for up to two minutes. Returns why StarRocks refused it, once for each time. */
async function refusalsOfTable(lab: Lab): Promise<string[]> {
  const sql = (statement: string) => query(lab.host(0).address, statement, { limitMs: 60_000 });
  await sql('CREATE DATABASE sales');
  const refusals: string[] = [];
  while (refusals.length < 240) {
    try {
      await sql('CREATE TABLE sales.orders (id BIGINT) DISTRIBUTED BY HASH (id) BUCKETS 3');
      break;
    } catch (error) {
      refusals.push(String(error));
      await sleep(500);
    }
  }
  return refusals;
}
