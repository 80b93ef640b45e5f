import { afterAll, beforeAll, expect, it } from 'vitest';
import { RECOMMENDED_RELEASE, seriesOf } from '#compiler/releases/release-table.ts';
import { Sandbox } from '../sandbox/sandbox.ts';
import { withStarrocks } from './cluster-yaml.ts';
import { epilogue } from './epilogue.ts';
import { NEXT_PATCH } from './played-releases.ts';
import { Project } from './project.ts';

let sandbox: Sandbox;
let project: Project;

beforeAll(async () => {
  sandbox = await Sandbox.start({
    hosts: 3,
    first: 1,
    network: '127.0.213',
    env: { STANDIN_SPEED: '20', STANDIN_START_MS: '300' },
  });
  project = new Project(sandbox.privateKey);
});

afterAll(async () => {
  await sandbox?.stop();
  project?.remove();
});

const EXIT_AT_ENTRY =
  'echo com.starrocks.journal.JournalInconsistentException: failed to load journal type 12110; exit 255';

it('FEs that were stopped because they all exit at one journal entry get the next patch in one deploy', async () => {
  project.compile(sandbox.clusterYaml());
  expect((await project.run('deploy')).outcome).toBe('changed');
  for (const host of sandbox.hosts) {
    const startScript = `${host.folder}/containers/starrocks-fe/starrocks/fe/bin/start_fe.sh`;
    await host.run(`docker stop starrocks-fe && sed -i '2i ${EXIT_AT_ENTRY}' ${startScript}`);
  }

  const failed = await project.run('deploy');
  expect(failed.problems.map(({ message }) => message)).toEqual([
    expect.stringContaining('has refused its metadata'),
  ]);
  expect(failed.problems[0]?.hint).toContain(`a newer patch of ${seriesOf(RECOMMENDED_RELEASE)}`);

  for (const host of sandbox.hosts) await host.run('docker stop starrocks-fe');
  project.compile(withStarrocks(sandbox.clusterYaml(), { version: NEXT_PATCH }));
  const { outcome, problems } = await project.run('deploy');
  expect([outcome, problems]).toEqual(['changed', []]);
  expect((await project.run('status')).outcome).toBe('converged');
});

epilogue(() => ({ hosts: sandbox.hosts, project }));
