import { setTimeout as sleep } from 'node:timers/promises';
import type { RunReport } from '#deploy/report/run-report.ts';
import { auditedStatements, statementsByFrequency } from '../e2e/audit-log.ts';
import { clusterYaml } from '../e2e/cluster-yaml.ts';
import { storyRelease } from '../e2e/played-releases.ts';
import { Project } from '../e2e/project.ts';
import { CLIENT_DATABASE, WritingClient } from '../e2e/writing-client.ts';
import { ask } from '../faults/ask.ts';
import { labAvailable } from '../lab/available.ts';
import { must } from '../lab/hardship.ts';
import { type Lab, type LabHost, startLab } from '../lab/lab.ts';
import { isReal } from '../lab/real-images.ts';
import { importReleases, importStarRocks } from '../lab/starrocks-images.ts';
import { importProxies } from '../lab/tool-images.ts';
import { rounds } from './median.ts';
import { besideOverlappingLoaders } from './overlapping-loaders.ts';
import { isStatementOfClient, PROXY_PORTS, underSteadyClient } from './steady-client.ts';
import { isHealthy, measuredLines, restarted } from './under-writes.ts';
import { timed, until, waitForOwnTables } from './waits.ts';

const TARGETS = { statementsPerSecond: 1.5, timesTheSteps: 1.1 };

/** The stand-in keeps StarRocks' own periods, and its nodes need about as long to start as real ones. */
const REAL_PACE = { STANDIN_SPEED: '1', STANDIN_START_MS: '20000' };

interface Stage {
  readonly lab: Lab;
  readonly project: Project;
  /** The machines that have a BE. The first one also has the proxy. */
  readonly backends: readonly LabHost[];
}

/** A restart of the leader of three FEs and one BE, beside `docker restart` of the leader. At the end, under long loads. */
export const leaderTurn = (): AsyncGenerator<string> =>
  onCluster([storyRelease()], 1, async function* (stage) {
    const restartOnly = async (host: LabHost) =>
      stage.project.run('restart', {
        service: 'starrocks-fe',
        hosts: [host.address],
        reason: 'a benchmark',
      });

    for (const round of rounds(3)) {
      const leader = await leaderOf(stage.lab);
      yield* ourLines(stage, `round ${round}, starrocks-ha restart`, () => restartOnly(leader));

      const nextLeader = await leaderOf(stage.lab);
      yield* plainLines(stage, `round ${round}, docker restart`, () =>
        restartedFe(stage.lab, nextLeader),
      );
    }

    const { address } = stage.lab.host(0);
    const [[report, seconds], { transactions, failures }] = await besideOverlappingLoaders(
      [address, address],
      CLIENT_DATABASE,
      async () => timed(restartOnly(await leaderOf(stage.lab))),
    );
    yield `beside two loaders that overlap: ${report.outcome} after ${seconds.toFixed(0)} s; ${failures.length} requests of ${transactions} transactions failed`;
    yield* [...failures, ...report.dangers].map(line => `  ${line}`);
  });

/**
 * A change of all nodes of three FEs and three BEs, beside `docker restart` of one after the other. The change is a patch
 * upgrade, and every second round goes back. Without a second release it is a rolling restart.
 */
export const rolloutCost = (releases: readonly [string] | readonly [string, string]) =>
  onCluster(releases, 3, async function* (stage) {
    const { lab, project } = stage;
    if (isReal) await waitForOwnTables(lab);

    for (const round of rounds(1)) {
      const version = releases[round % releases.length] ?? '';
      if (releases.length === 2) declare(stage, version);
      yield* releases.length === 2
        ? ourLines(stage, `round ${round}, to ${version}`, () => project.run('deploy'))
        : ourLines(stage, `round ${round}, starrocks-ha restart`, () =>
            project.run('restart', { reason: 'a benchmark' }),
          );

      yield* plainLines(stage, `round ${round}, docker restart`, async () => {
        for (const host of lab.hosts)
          if (!((await until(() => isHealthy(lab))) && (await restarted(host)))) return false;

        const leader = await leaderOf(lab);
        for (const host of [...lab.hosts.filter(other => other !== leader), leader])
          if (!(await restartedFe(lab, host))) return false;
        return true;
      });
    }
  });

async function* onCluster(
  releases: readonly [string] | readonly [string, string],
  backendCount: number,
  work: (stage: Stage) => AsyncGenerator<string>,
): AsyncGenerator<string> {
  const available = await labAvailable();
  if (!available.ok) return yield `not measured: ${available.why}`;

  const lab = await startLab({ hosts: 3, docker: true });
  const project = new Project(lab.privateKey);
  const stage = { lab, project, backends: lab.hosts.slice(0, backendCount) };
  try {
    await importProxies(lab);
    await (releases.length === 1
      ? importStarRocks(lab, releases[0], REAL_PACE)
      : importReleases(lab, releases, REAL_PACE));
    declare(stage, releases[0]);
    const [problem] = (await project.run('deploy')).problems;
    if (problem !== undefined) throw new Error(problem.message);
    (await WritingClient.begin(lab.hosts)).stop();

    yield isReal ? `StarRocks ${releases[0]}` : 'the stand-in, with the periods of StarRocks';
    yield* work(stage);
  } finally {
    project.remove();
    await lab.stop();
  }
}

function declare({ lab, project, backends }: Stage, version: string): void {
  project.compile(
    clusterYaml(lab, {
      version,
      host: (_, index) => (index < backends.length ? {} : { be: 'none' }),
      more: {
        clients: { hosts: [lab.host(0).address] },
        default_replication_num: backends.length,
      },
    }),
  );
  project.commit(`Declare ${version}`);
}

const throughProxy = <T>({ lab }: Stage, work: () => Promise<T>) =>
  underSteadyClient([lab.host(0)], () => timed(work()), { ports: PROXY_PORTS });

async function* plainLines(
  stage: Stage,
  name: string,
  restart: () => Promise<boolean>,
): AsyncGenerator<string> {
  const [[isWhole, seconds], sent] = await throughProxy(stage, restart);
  yield* measuredLines(name, { isWhole, seconds, sent });
}

async function* ourLines(
  stage: Stage,
  name: string,
  run: () => Promise<RunReport>,
): AsyncGenerator<string> {
  // A BE counts for others only after its second tablet report, and it reports once a minute.
  if (isReal && stage.backends.length > 1) await sleep(130_000);

  const beganAtMs = Date.now();
  const [[report, seconds], sent] = await throughProxy(stage, run);
  yield* measuredLines(name, { isWhole: report.outcome === 'changed', seconds, sent });
  yield* report.problems.map(({ code, message }) => `  ${code}: ${message}`);

  const audited = await auditedStatements(stage.lab.hosts, beganAtMs);
  const statements = audited.filter(statement => !isStatementOfClient(statement));
  if (statements.length === audited.length)
    throw new Error("The audit logs lack the client's statements.");

  const secondsAt = (time: string | null) =>
    (Date.parse(time ?? '') - Date.parse(report.started)) / 1000;
  const stepSeconds = report.steps
    .filter(({ title }) => /^(upgrade|downgrade|restart) /.test(title))
    .reduce((sum, { started, ended }) => sum + secondsAt(ended) - secondsAt(started), 0);

  yield `  ${(statements.length / seconds).toFixed(2)} statements a second, ${statements.length} in all (target: at most ${TARGETS.statementsPerSecond})`;
  yield `  ${(seconds / stepSeconds).toFixed(2)} times the nodes' own steps of ${stepSeconds.toFixed(0)} s (target: at most ${TARGETS.timesTheSteps})`;
  yield* statementsByFrequency(statements)
    .slice(0, 16)
    .map(line => `    ${line}`);
  yield* report.steps.map(
    ({ started, ended, title }) =>
      `    ${secondsAt(started).toFixed(1)} to ${secondsAt(ended).toFixed(1)} s: ${title}`,
  );
}

const frontendRows = async (lab: Lab, without?: LabHost) =>
  (await ask(lab.hosts.find(host => host !== without)?.address ?? '', 'SHOW FRONTENDS')) ?? [];

async function leaderOf(lab: Lab): Promise<LabHost> {
  const row = (await frontendRows(lab)).find(({ Role }) => Role === 'LEADER');
  const leader = lab.hosts.find(({ address }) => address === row?.['IP']);
  if (leader === undefined) throw new Error('No FE leads.');
  return leader;
}

/** Returns whether the leader showed the FE alive again in time. */
async function restartedFe(lab: Lab, host: LabHost): Promise<boolean> {
  const row = async () => (await frontendRows(lab, host)).find(({ IP }) => IP === host.address);
  const before = (await row())?.['StartTime'];
  await must(host, 'docker restart starrocks-fe');
  return until(async () => {
    const now = await row();
    return now?.['Alive'] === 'true' && now['StartTime'] !== before;
  });
}
