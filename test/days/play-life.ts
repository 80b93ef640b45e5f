import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, vi } from 'vitest';
import { Project } from '../e2e/project.ts';
import { WritingClient } from '../e2e/writing-client.ts';
import { startLab } from '../lab/lab.ts';
import { isReal, patience } from '../lab/real-images.ts';
import { type S3Server, startS3 } from '../sandbox/s3.ts';
import { backendPlacesIn } from './cluster-file.ts';
import { filesOfLife, type Life, transitionsOf } from './life.ts';
import { LifeMachines, SECRETS } from './life-machines.ts';
import { LifeRepository } from './life-repository.ts';
import { type CommitResult, describeCommit, isRight, lineOfCommit } from './life-results.ts';
import { replicasOf } from './ordinary-yaml.ts';
import { DEPLOY_WORDS, type LivingCluster, PlayedCommit } from './play-commit.ts';
import { NOT_PLAYED } from './summary.ts';

interface Place {
  /** The release with which the life begins, and the next one if the run has it. */
  readonly releases: readonly string[];
  /** Gets life.json, and a log of each commit. */
  readonly folder: string;
  /** The program of an earlier version. */
  readonly bundle?: string;
}

/** Plays a life in a lab of its own. It ends early if a commit has failed, and the cluster cannot be rescued. */
export async function playLife(
  life: Life,
  { releases, folder, bundle }: Place,
): Promise<CommitResult[]> {
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'life.json'), `${JSON.stringify(life)}\n`);
  const [{ first }, files] = [life, filesOfLife(life)];
  const spare = Math.max(...files.map(({ hosts }) => hosts.length));
  const lab = await startLab({
    hosts: spare + 1 + Number(first.features.includes('bastion')),
    docker: true,
  });
  const [machines, project] = [new LifeMachines(lab, first), new Project(lab.privateKey)];
  let s3: S3Server | undefined;
  let client: WritingClient | undefined;
  try {
    await machines.prepare(files, releases);
    if (first.features.includes('object storage'))
      s3 = await startS3({ address: lab.subnet.replace('.0/24', '.1'), bucket: 'lake' });
    project.env = {
      ...SECRETS,
      ...(s3 && { S3_ID: s3.keys.access_key, S3_KEY: s3.keys.secret_key }),
    };
    const stage = {
      machines: lab.hosts,
      releases,
      s3Endpoint: s3?.endpoint ?? null,
      lacksFirewallKey: bundle !== undefined,
    };
    const repository = new LifeRepository(project, stage, bundle);
    repository.logFile = join(folder, 'commit-0.txt');
    client = await bootstrap(life, machines, repository);
    const [clusterId = ''] = (await machines.look()).clusterIds;
    const results = await playCommits(
      life,
      { machines, repository, client, first, clusterId, spare },
      folder,
    );
    if (!results.every(isRight)) machines.keepLogs(folder);
    // A version may take a rejected statement for an unknown fact and go on, so its results would prove too little.
    if (!isReal)
      expect(
        machines.rejectedStatements().join('\n'),
        'statements that the stand-in has rejected',
      ).toBe('');
    return results;
  } catch (error) {
    return [{ ...notPlayed(error as Error), what: 'the bootstrap', seconds: 0, rows: 0 }];
  } finally {
    client?.stop();
    project.remove();
    await s3?.stop();
    await lab.stop();
  }
}

const notPlayed = ({ stack }: Error) => ({ end: NOT_PLAYED, why: `${stack}`, codes: [] }) as const;

/** Builds the healthy cluster. Returns its client, which writes a row each second from now on. */
async function bootstrap(
  life: Life,
  machines: LifeMachines,
  repository: LifeRepository,
): Promise<WritingClient> {
  const { resting, ...first } = life.first;
  const succeeds = async (words: readonly string[]) =>
    expect(await repository.run(words), words[0]).toMatchObject({ exitCode: 0 });
  await repository.commit(first, 'the new cluster');
  await succeeds(DEPLOY_WORDS);
  if (await machines.electLeader(first, life.leader))
    await vi.waitFor(() => succeeds(['status', '--json']), {
      timeout: patience(90_000),
      interval: patience(500),
    });
  if (resting !== undefined) await repository.commit(life.first, 'a machine goes into maintenance');
  await repository.markDeployed();

  const replicas = replicasOf(first);
  // The stand-in's own table takes a replica on each BE that joins, up to three, and would keep a BE from leaving.
  const hasSample = !isReal && !first.features.includes('object storage');
  if (hasSample && filesOfLife(life).some(file => backendPlacesIn(file).length < 3))
    await machines.sql(
      `ALTER TABLE \`shop\`.\`orders\` MODIFY PARTITION (*) SET ("replication_num" = "${replicas}")`,
    );
  return WritingClient.begin(
    machines.lab.hosts,
    '',
    { replicas },
    { send: machines.sqlAt.bind(machines), pauseMs: 1000 },
  );
}

async function playCommits(
  life: Life,
  cluster: LivingCluster,
  folder: string,
): Promise<CommitResult[]> {
  const results: CommitResult[] = [];
  const transitions = transitionsOf(life);
  for (const [index, transition] of transitions.entries()) {
    const [begun, written] = [performance.now(), cluster.client.written];
    cluster.repository.logFile = join(folder, `commit-${index + 1}.txt`);
    const played = new PlayedCommit(cluster, transition);
    const result = {
      ...(await played.play().catch(notPlayed)),
      what: describeCommit(transition),
      seconds: Math.round((performance.now() - begun) / 1000),
      rows: cluster.client.written - written,
    };
    results.push(result);
    appendFileSync(join(folder, 'ends.txt'), `${lineOfCommit(result, index)}\n`);
    if (isRight(result) || transition === transitions.at(-1)) continue;
    if (!(await played.rescue().catch(() => false))) break;
  }
  return results;
}
