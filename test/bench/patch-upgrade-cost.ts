import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import type { RunReport } from '#deploy/report/run-report.ts';
import { bundle } from '../../.github/actions/deploy/build.ts';
import { auditedStatements, statementsByFrequency } from '../e2e/audit-log.ts';
import { clusterYaml } from '../e2e/cluster-yaml.ts';
import { storyReleases } from '../e2e/played-releases.ts';
import { Project } from '../e2e/project.ts';
import { WritingClient } from '../e2e/writing-client.ts';
import { labAvailable } from '../lab/available.ts';
import { type Lab, startLab } from '../lab/lab.ts';
import { isReal } from '../lab/real-images.ts';
import { importReleases } from '../lab/starrocks-images.ts';
import { rounds } from './median.ts';
import { bundleOfCommit } from './older-bundle.ts';
import { failuresText, isStatementOfClient, underSteadyClient } from './steady-client.ts';
import { timed } from './waits.ts';

/** The last release that logged in for each question, and asked for everything five times a second. */
const OLDER = { release: '0.10.0', commit: '6d2b1d24' };
const TARGETS = { shareOfStatements: 0.1, timesTheSteps: 1.25 };
/** In a younger cluster, a restart waits until StarRocks has copied its own tables. */
const LEAST_AGE_MS = 600_000;
/** A restarted BE counts for others only after its second tablet report, and it reports once a minute. */
const TWO_REPORTS_MS = 130_000;

interface Stage {
  readonly lab: Lab;
  readonly project: Project;
}

interface Cost {
  readonly statements: readonly string[];
  /** From the start of the command to its end. */
  readonly seconds: number;
  readonly report: RunReport;
  readonly failures: string;
}

/**
 * A patch upgrade of three FEs and three BEs under steady writes, by 0.10.0 and then by today's bundle, on one cluster.
 * The FEs' audit logs count the statements.
 */
export async function* patchUpgradeCost(): AsyncGenerator<string> {
  const available = await labAvailable();
  if (!available.ok) return yield `not measured: ${available.why}`;

  const releases = storyReleases();
  const [from, to] = releases;
  const folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-bench-'));
  const lab = await startLab({ hosts: 3, docker: true });
  const stage = { lab, project: new Project(lab.privateKey) };
  try {
    await importReleases(lab, releases);
    const older = bundleOfCommit(OLDER.commit);
    await declare(stage, older, from);
    await deploy(stage, older);
    const grownUp = sleep(isReal ? LEAST_AGE_MS : 0);
    (await WritingClient.begin(lab.hosts)).stop();
    await grownUp;

    yield isReal
      ? `StarRocks ${from} to ${to}`
      : 'the stand-in, whose nodes restart much faster than real ones';
    const before = await costOfChange(stage, older, to);
    yield* costLines(OLDER.release, before);

    for (const round of rounds(1)) {
      await bundle(folder);
      const today = join(folder, 'index.cjs');
      yield* costLines(`round ${round}, the way back`, await costOfChange(stage, today, from));

      await sleep(isReal ? TWO_REPORTS_MS : 0);
      const now = await costOfChange(stage, today, to);
      yield* costLines(`round ${round}, today`, now);
      yield `statements: ${(now.statements.length / before.statements.length).toFixed(3)} of ${OLDER.release}'s (target: at most ${TARGETS.shareOfStatements})`;
      yield `time: ${timesTheSteps(now)} times the nodes' steps (target: at most ${TARGETS.timesTheSteps}); ${OLDER.release}: ${timesTheSteps(before)}`;
    }
  } finally {
    stage.project.remove();
    await lab.stop();
    rmSync(folder, { recursive: true, force: true });
  }
}

/** @throws unless the command ends with 0 */
async function runProgram(
  { lab, project }: Stage,
  program: string,
  words: readonly string[],
): Promise<string> {
  const env = { ...process.env, SSH_PRIVATE_KEY: lab.privateKey };
  const options = { cwd: project.folder, env, maxBuffer: 2 ** 26 };
  return (await promisify(execFile)(process.execPath, [program, ...words], options)).stdout;
}

async function declare(stage: Stage, program: string, version: string): Promise<void> {
  writeFileSync(join(stage.project.folder, 'cluster.yaml'), clusterYaml(stage.lab, { version }));
  await runProgram(stage, program, ['compile']);
  stage.project.commit(`Declare ${version}`);
}

const deploy = async (stage: Stage, program: string): Promise<RunReport> =>
  JSON.parse(await runProgram(stage, program, ['deploy', '--yes', '--json']));

async function costOfChange(stage: Stage, program: string, version: string): Promise<Cost> {
  await declare(stage, program, version);

  const beganAtMs = Date.now();
  const [[report, seconds], sent] = await underSteadyClient(stage.lab.hosts, () =>
    timed(deploy(stage, program)),
  );

  const audited = await auditedStatements(stage.lab.hosts, beganAtMs);
  const statements = audited.filter(statement => !isStatementOfClient(statement));
  if (statements.length === audited.length)
    throw new Error("The audit logs lack the client's statements.");
  return { statements, seconds, report, failures: failuresText(sent) };
}

const secondsBetween = (begin: string | null, end: string | null): number =>
  (Date.parse(end ?? '') - Date.parse(begin ?? '')) / 1000;

/** A node's step lasts until the leader shows that node alive again. */
const secondsOfNodeSteps = ({ report }: Cost): number =>
  report.steps
    .filter(({ title }) => /^(up|down)grade /.test(title))
    .reduce((sum, { started, ended }) => sum + secondsBetween(started, ended), 0);

const timesTheSteps = (cost: Cost): string => (cost.seconds / secondsOfNodeSteps(cost)).toFixed(2);

function costLines(name: string, cost: Cost): string[] {
  const { statements, seconds, report, failures } = cost;
  const since = (time: string | null) =>
    secondsBetween(report.started, time).toFixed(1).padStart(6);
  return [
    `${name}: ${statements.length} statements in ${seconds.toFixed(0)} s, of which the nodes' steps took ${secondsOfNodeSteps(cost).toFixed(0)} s`,
    `  the client: failed ${failures}`,
    ...statementsByFrequency(statements)
      .slice(0, 20)
      .map(line => `  ${line}`),
    ...report.steps.map(
      ({ started, ended, title }) => `  ${since(started)} to ${since(ended)} s: ${title}`,
    ),
  ];
}
