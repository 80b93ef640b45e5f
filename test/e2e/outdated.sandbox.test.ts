import { execFile, execFileSync } from 'node:child_process';
import { appendFileSync, readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { describe, expect, it } from 'vitest';
import { encodeApproval } from '#deploy/run/inputs/approval.ts';
import { program } from '../program.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import { epilogue } from './epilogue.ts';

const cluster = await clusterInSandbox();
const { project } = cluster;
const onMachine = (path: string) => `${cluster.host(0).deployDir}/${path}`;
const git = (...words: string[]) =>
  execFileSync('git', ['-C', project.folder, ...words], { encoding: 'utf8' });
const transcript = (name: string) => readFileSync(`test/stand-in/transcripts/4.1/${name}`, 'utf8');

function declare(query_timeout: number, machines = 2): void {
  cluster.declare({
    hosts: cluster.hosts.slice(0, machines),
    host: (_, index) => (index === 0 ? {} : { fe: 'none', be: 'none', cn: true }),
    defaults: { be_secrets: { LAKE_SECRET: 'LAKE' } },
    more: { default_replication_num: 1, allow_outage: true, variables: { query_timeout } },
  });
  project.commit('Merge pull request #8 from acme/tune\n\nMore capacity');
}

const command = async (...words: string[]) =>
  (
    await promisify(execFile)('node', [...program(), ...words, '--identity', project.keepKey()], {
      cwd: project.folder,
      maxBuffer: 2 ** 26,
    })
  ).stdout;

describe('a checkout that has not pulled', () => {
  it('cannot undo a deploy that has sent only SQL, not even with --hosts', async () => {
    project.env = { LAKE: 'first-value' };
    declare(100);
    await cluster.deploy();
    git('branch', 'outdated');
    declare(900);
    await cluster.deploy();

    git('switch', '-q', 'outdated');
    for (const hosts of [[], [cluster.host(1).address]])
      expect((await cluster.run('deploy', { hosts })).problems).toMatchObject([
        { code: 'E_NOT_A_DESCENDANT' },
      ]);
    git('switch', '-q', '-');
  });
});

describe("a node's secret", () => {
  const restart = (more = {}) =>
    cluster.run('restart', {
      hosts: [cluster.host(0).address],
      service: 'starrocks-be',
      reason: 'test',
      ...more,
    });
  const stored = (file = onMachine('state/be/secrets')) =>
    /^LAKE_SECRET=(.*)/m.exec(readFileSync(file, 'utf8'))?.[1];

  it('changes only if the approved plan has named it', async () => {
    const approved = async () => {
      const { approval } = await restart({ dryRun: true });
      return { encodedApproval: approval && encodeApproval(approval) };
    };
    const before = await approved();
    project.env = { LAKE: 'second-value' };
    expect([(await restart(before)).problems, stored()]).toMatchObject([
      [{ code: 'E_NOT_APPROVED' }],
      'first-value',
    ]);

    const { record } = await restart(await approved());
    expect([record?.headline, stored()]).toEqual([
      `changes the secret in LAKE; restarts 1 BE on ${cluster.host(0).address}`,
      'second-value',
    ]);
  });

  it('stays when a run has the replaced value, and reaches a new machine', async () => {
    project.env = { LAKE: 'first-value' };
    const { outcome, waiting } = await restart();
    expect([outcome, stored()]).toEqual(['differs', 'second-value']);
    expect(waiting).toMatchObject([
      { code: 'E_SECRET_OUTDATED', message: expect.stringMatching(/^LAKE is outdated/) },
    ]);

    declare(900, 3);
    await cluster.deploy();
    expect(stored(`${cluster.host(2).deployDir}/state/cn/secrets`)).toBe('second-value');
  });

  it('goes back on purpose', async () => {
    expect([(await restart({ revertsSecrets: true })).outcome, stored()]).toEqual([
      'changed',
      'first-value',
    ]);
  });
});

describe('history', () => {
  it('keeps the run that added a machine that has left, with the title of its pull request', async () => {
    declare(900);
    await cluster.deploy();
    const runs = JSON.parse(await command('history', '--json', '--since', 'yesterday'));
    expect(runs).toContainEqual(
      expect.objectContaining({
        subject: 'More capacity (#8)',
        headline: expect.stringContaining(`adds ${cluster.host(2).address}`),
      }),
    );
  });

  it("finds each SET GLOBAL in a real FE's audit log, with its user", async () => {
    // The machine's clock is known only to a second, and this must not count as a part of the last run.
    const time = new Date(Date.now() + 5000).toISOString().replace('T', ' ');
    appendFileSync(
      onMachine('log/fe/fe.audit.log'),
      transcript('set-global-audit.txt').replace(/^\d\S+ \S+/gm, time),
    );
    expect((await command('history')).match(/(?<=SET GLOBAL ).*/g)?.sort()).toEqual([
      'insert_timeout = 99, by root',
      'pipeline_dop = 1, by root',
      'query_timeout = 11, by root',
      'time_zone = …, by root',
      'wait_timeout = 77, by root',
    ]);
  });
});

describe('the secrets that a real FE has logged', () => {
  it.each([[[]], [['--json']], [['--grep', 'ZZ']], [['--since', '2020-01-01']]])(
    'are not in `logs` with %j',
    async options => {
      appendFileSync(onMachine('log/fe/fe.log'), transcript('logged-secrets.txt'));
      const output = await command('logs', ...options);
      expect([output.includes('aws.s3.secret_key=***'), output.match(/ZZ\d\d/g)]).toEqual([
        true,
        null,
      ]);
    },
  );

  it('are not in the folder for support, which git ignores', async () => {
    await command('logs', '--out', 'support');
    const log = readFileSync(
      `${project.folder}/support/${cluster.host(0).address}/starrocks-fe/fe.log`,
      'utf8',
    );
    expect([log.includes('aws.s3.secret_key=***'), log.match(/ZZ\d\d/g)]).toEqual([true, null]);
    expect(git('status', '--porcelain', 'support')).toBe('');
  });
});

epilogue(() => cluster);
