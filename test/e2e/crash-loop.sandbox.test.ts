import { afterAll, beforeAll, expect, it } from 'vitest';
import { Sandbox } from '../sandbox/sandbox.ts';
import { epilogue } from './epilogue.ts';
import { OLDEST_RELEASE } from './played-releases.ts';
import { Project } from './project.ts';

let sandbox: Sandbox;
let project: Project;

beforeAll(async () => {
  sandbox = await Sandbox.start({
    hosts: 1,
    first: 1,
    network: '127.0.17',
    // From 4.0 on, a BE ignores the setting that crashes it here.
    version: OLDEST_RELEASE,
    env: { STANDIN_SPEED: '20', STANDIN_START_MS: '300' },
  });
  project = new Project(sandbox.privateKey);
});

afterAll(async () => {
  await sandbox?.stop();
  project?.remove();
});

/** Seconds that the deploy would otherwise wait for the BE: longer than this test may take. */
const LIMIT = 300;

const yaml = (conf: string): string =>
  sandbox.clusterYaml(
    `default_replication_num: 1\nallow_outage: true\ntimeouts: { be_ready: ${LIMIT} }\n`,
    () => conf,
  );

it('a BE in a crash loop is reported long before the timeout, with the cause and the log line that shows it', async () => {
  project.compile(yaml(''));
  expect((await project.run('deploy')).outcome).toBe('changed');
  // The first line needs a restart. The compiler does not know the second key.
  project.compile(yaml(', be_conf: { be_service_threads: 65, custom_build_limit: 1.5 }'));
  const { outcome, problems, diagnoses } = await project.run('deploy');
  expect([outcome, problems.map(one => one.code)]).toEqual(['failed', ['E_NOT_READY']]);
  expect(problems[0]?.message).toMatch(/starrocks-be stops soon after each start: \d+ times/);
  expect(problems[0]?.hint).toContain('The process does not understand a line of its conf.');
  expect(problems[0]?.detail?.join('\n')).toContain(
    "Invalid value of config 'custom_build_limit': ' 1.5'",
  );
  expect(diagnoses[0]?.code).toBe('D_CONF');
});

it('`diagnose` names the crash of an FE that works again', async () => {
  project.compile(yaml(''));
  expect((await project.run('deploy')).outcome).toBe('changed');
  expect((await project.run('diagnose')).dangers).not.toContainEqual(
    expect.stringContaining('exited'),
  );

  const [host] = sandbox.hosts;
  const crashOnce = `mkdir ${host?.folder}/crashed && echo java.lang.OutOfMemoryError: Java heap space && exit 1`;
  await host?.run(
    `sed -i '1a ${crashOnce}' ${host.deployDir}/run/bin/fe-entrypoint.sh && docker stop starrocks-fe && docker start starrocks-fe`,
  );
  await expect
    .poll(() => project.run('diagnose'), { timeout: 90_000, interval: 2000 })
    .toMatchObject({
      outcome: 'converged',
      dangers: expect.arrayContaining([
        expect.stringMatching(/starrocks-fe exited.*Java heap space.*fe_heap/),
      ]),
    });
});

epilogue(() => ({ hosts: sandbox.hosts, project }));
