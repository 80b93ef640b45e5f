import { appendFileSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ask } from '../faults/ask.ts';
import { Sandbox } from '../sandbox/sandbox.ts';
import { becomes } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { Project } from './project.ts';

let sandbox: Sandbox;
let project: Project;

const env = {
  STANDIN_SPEED: '12',
  STANDIN_TABLETS: '60',
  STANDIN_FATAL_SETTING: 'compact_threads=32',
  STANDIN_OWN_DEFAULT: 'object_storage_request_timeout_ms=777',
};

beforeAll(async () => {
  sandbox = await Sandbox.start({ hosts: 3, first: 71, env });
  project = new Project(sandbox.privateKey);
  declare('');
  expect((await project.run('deploy')).problems).toEqual([]);
}, 300_000);

afterAll(async () => {
  await sandbox?.stop();
  project?.remove();
});

/** @param more further keys of each machine, each after a comma */
function declare(more: string, topLines = ''): void {
  project.compile(sandbox.clusterYaml(`${topLines}timeouts: { query: 60 }\n`, () => more));
  project.commit('another cluster.yaml');
}

const containers = () =>
  sandbox.hosts.flatMap(({ engine }) =>
    engine.containers.map(({ id, startedAt }) => `${id} ${startedAt}`),
  );
const valueOn = async (address: string, name: string) =>
  (await ask(address, `ADMIN SHOW FRONTEND CONFIG LIKE '${name}'`))?.[0]?.['Value'];
const valuesOf = (name: string) =>
  Promise.all(sandbox.hosts.map(({ address }) => valueOn(address, name)));

async function restartFrontend(): Promise<void> {
  await sandbox.host(1).run('docker restart starrocks-fe');
  await becomes(
    async () =>
      (await project.run('status')).findings.filter(({ severity }) => severity === 'error'),
    [],
  );
}

describe('a setting that StarRocks can change at runtime', { timeout: 300_000 }, () => {
  it('reaches all FEs without a restart, and the next deploy finds nothing to do', async () => {
    const before = containers();
    declare(', fe_conf: { qe_slow_log_ms: 3000 }');
    const { problems, headline, steps } = await project.run('deploy');
    expect([problems, headline]).toEqual([
      [],
      'sets qe_slow_log_ms = 3000 live on 3 FEs; restarts no node',
    ]);
    expect(steps.filter(({ outcome }) => outcome !== 'done')).toEqual([]);
    expect(await valuesOf('qe_slow_log_ms')).toEqual(['3000', '3000', '3000']);
    expect((await project.run('deploy')).outcome).toBe('unchanged');
    for (const { engine, deployDir } of sandbox.hosts) {
      const args = ['compose', '--project-directory', deployDir, 'up', '-d'];
      expect((await engine.docker(args, '/')).code).toBe(0);
    }
    expect(containers()).toEqual(before);
  });

  it('reaches all BEs without a restart', async () => {
    const before = containers();
    declare(', fe_conf: { qe_slow_log_ms: 3000 }, be_conf: { tablet_max_versions: 900 }');
    const { problems, headline } = await project.run('deploy');
    expect([problems, headline]).toEqual([
      [],
      'sets tablet_max_versions = 900 live on 3 BEs; restarts no node',
    ]);
    expect((await project.run('deploy')).outcome).toBe('unchanged');
    expect(containers()).toEqual(before);
  });

  it('gets the default that the BEs report, and not that of the table, when its line is deleted', async () => {
    const before = containers();
    const others = ', fe_conf: { qe_slow_log_ms: 3000 }, be_conf: { tablet_max_versions: 900';
    declare(`${others}, object_storage_request_timeout_ms: 30000 }`);
    expect((await project.run('deploy')).problems).toEqual([]);
    declare(`${others} }`);
    expect((await project.run('deploy')).problems).toEqual([]);

    const rows = await ask(
      sandbox.host(0).address,
      "SELECT NAME, VALUE FROM information_schema.be_configs WHERE NAME IN ('object_storage_request_timeout_ms')",
    );
    expect(rows?.map(row => row['VALUE'])).toEqual(['777', '777', '777']);
    expect(containers()).toEqual(before);
  });

  it('keeps its value after an FE crashes', async () => {
    const [{ engine, address } = sandbox.host(0)] = sandbox.hosts;
    process.kill(
      engine.containers.find(({ service }) => service.name === 'starrocks-fe')?.pid ?? 0,
      'SIGKILL',
    );
    await expect
      .poll(() => valueOn(address, 'qe_slow_log_ms').catch(() => null), { timeout: 60_000 })
      .toBe('3000');
    expect((await project.run('deploy')).outcome).toBe('unchanged');
  });

  it('fails the deploy with a hint if every FE refuses it, and a revert also resets the settings changed with it', async () => {
    const before = containers();
    declare(', fe_conf: { qe_slow_log_ms: 4000, authentication_chain: ldap }');
    const { problems } = await project.run('deploy');
    expect(problems[0]).toMatchObject({
      code: 'E_SETTING_VALUE',
      hint: expect.stringContaining('Write another value into cluster.yaml'),
    });
    declare(', fe_conf: { qe_slow_log_ms: 3000 }');
    expect((await project.run('deploy')).problems).toEqual([]);
    expect(await valuesOf('qe_slow_log_ms')).toEqual(['3000', '3000', '3000']);
    expect(containers()).toEqual(before);
  });

  it('goes back to its default when it is removed from cluster.yaml', async () => {
    const before = containers();
    declare('');
    expect((await project.run('deploy')).problems).toEqual([]);
    expect(await valuesOf('qe_slow_log_ms')).toEqual(['5000', '5000', '5000']);
    expect(containers()).toEqual(before);
    for (const { deployDir } of sandbox.hosts)
      expect(readFileSync(join(deployDir, 'state/live'), 'utf8')).toBe('');
  });

  it('also if it is `default_replication_num`, which an FE keeps after a crash', async () => {
    const before = containers();
    declare('', 'default_replication_num: 2\n');
    const { problems, headline } = await project.run('deploy');
    expect([problems, headline, containers()]).toEqual([
      [],
      expect.stringContaining('3 → 2 live on 3 FEs'),
      before,
    ]);
    await restartFrontend();
    expect(await valuesOf('default_replication_num')).toEqual(['2', '2', '2']);
    expect((await project.run('deploy')).outcome).toBe('unchanged');
    declare('');
    expect((await project.run('deploy')).problems).toEqual([]);
    expect(await valuesOf('default_replication_num')).toEqual(['3', '3', '3']);
  });

  it('that crashes a BE reaches only one BE, which comes back with the old value', async () => {
    const before = containers();
    declare(', be_conf: { compact_threads: 32 }');
    const { problems, outcome, backends } = await project.run('deploy');
    expect([outcome, problems]).toMatchObject([
      'failed',
      [
        {
          code: 'E_SETTING_HARMS',
          message: expect.stringMatching(/compact_threads = 32\. It works with its old/),
        },
      ],
    ]);
    expect(containers().filter(one => !before.includes(one))).toHaveLength(1);
    expect(backends.map(row => row['Alive'])).toEqual(['true', 'true', 'true']);
    for (const { deployDir } of sandbox.hosts)
      expect(readFileSync(join(deployDir, 'conf/be/be.conf'), 'utf8')).not.toContain(
        'compact_threads',
      );
    declare('');
    // The failed run is unfinished until a deploy ends it.
    expect(await project.run('deploy')).toMatchObject({ problems: [], steps: [] });
    expect((await project.run('drift')).outcome).toBe('converged');
  });
});

describe('a line that somebody adds to fe.conf', { timeout: 300_000 }, () => {
  const edit = (line: string) =>
    appendFileSync(join(sandbox.host(1).deployDir, 'conf/fe/fe.conf'), `${line}\n`);

  /** Deploys, and returns how many containers have started for that. */
  async function undo(): Promise<number> {
    const before = containers();
    expect((await project.run('deploy')).problems).toEqual([]);
    const { outcome, dangers } = await project.run('drift');
    expect([outcome, dangers]).toEqual(['converged', []]);
    return containers().filter(one => !before.includes(one)).length;
  }

  it('is named with the place of its copy, and undone without a restart if the FE has not loaded it', async () => {
    const folder = join(sandbox.host(1).deployDir, 'replaced/');
    edit('qe_max_connection = 77');
    const { dangers } = await project.run('status');
    expect(dangers).toEqual([
      expect.stringMatching(new RegExp(`qe_max_connection = 77.*${folder}`)),
      // Earlier tests have crashed these two.
      expect.stringContaining('/starrocks-fe exited, and Docker restarted it'),
      expect.stringContaining('/starrocks-be exited, and Docker restarted it'),
    ]);
    expect(await undo()).toBe(0);
    expect(readdirSync(join(folder, 'conf/fe'))).toHaveLength(1);
  });

  it('is undone by SQL if the FE has loaded it', async () => {
    edit('qe_slow_log_ms = 8000');
    await restartFrontend();
    expect([await undo(), await valuesOf('qe_slow_log_ms')]).toEqual([0, ['5000', '5000', '5000']]);
  });

  it('waits for `restart` if the FE has loaded it, and SQL cannot change it', async () => {
    edit('qe_max_connection = 78');
    await restartFrontend();
    edit('# more connections during the incident');
    const before = containers();
    declare(', fe_conf: { qe_slow_log_ms: 3000 }');
    for (const verb of ['deploy', 'status'] as const)
      expect(await project.run(verb)).toMatchObject({
        problems: [],
        waiting: [{ code: 'E_SETTING_DRIFT' }],
      });
    expect([containers(), await valuesOf('qe_slow_log_ms')]).toEqual([
      before,
      ['3000', '3000', '3000'],
    ]);
    edit('qe_max_connection = 79');
    const request = {
      hosts: [sandbox.host(1).address],
      service: 'starrocks-fe',
      reason: 'hand edit',
    } as const;
    expect((await project.run('restart', request)).problems).toEqual([]);
    expect((await project.run('drift')).outcome).toBe('converged');
    expect(await valuesOf('qe_max_connection')).not.toContain('78');
  });
});

epilogue(() => ({ hosts: sandbox.hosts, project }));
