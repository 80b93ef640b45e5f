import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { VERB_DESCRIPTIONS, VERB_NAMES } from '#deploy/base/verbs.ts';
import { CHOICES } from '../check/verbs-table.ts';
import { clusterInSandbox } from '../e2e/cluster-in-sandbox.ts';
import { clusterYaml } from '../e2e/cluster-yaml.ts';
import { query } from '../faults/ask.ts';
import { GitHubServer } from '../github/server.ts';
import { type S3Server, startS3 } from '../sandbox/s3.ts';
import { hasTools, type Ran, Repository } from './act.ts';

const KEYS = { BACKUP_ACCESS_KEY: 'of-a-test', BACKUP_SECRET_KEY: 'secret/of the+bucket' };
const PASSWORDS = {
  STARROCKS_PASSWORD: 'marked+first/password',
  STARROCKS_PASSWORD_NEW: 'marked+second/password',
};

const cluster = await clusterInSandbox({ env: { STANDIN_TABLES: 'none', STANDIN_SPEED: '4' } });

describe.skipIf(!hasTools)('manually dispatched workflows, under a real runner', () => {
  let api: GitHubServer;
  let s3: S3Server;
  let repository: Repository;

  function declare(more: object = {}): void {
    const backup = {
      location: 's3://backups/of/all',
      properties: { 'aws.s3.endpoint': s3.endpoint },
      secrets: {
        'aws.s3.access_key': 'BACKUP_ACCESS_KEY',
        'aws.s3.secret_key': 'BACKUP_SECRET_KEY',
      },
    };
    repository.compile(clusterYaml(cluster, { password: true, more: { backup, ...more } }));
    repository.commit('the cluster');
    repository.push();
  }

  beforeAll(async () => {
    api = await GitHubServer.start();
    api.settings.administrators.add('ada');
    const keys = { access_key: KEYS.BACKUP_ACCESS_KEY, secret_key: KEYS.BACKUP_SECRET_KEY };
    s3 = await startS3({ address: '127.0.64.51', bucket: 'backups', keys });
    const key = readFileSync(cluster.project.keepKey(), 'utf8');
    repository = new Repository(api, { SSH_PRIVATE_KEY: key, ...KEYS, ...PASSWORDS });
    declare();
  });

  afterEach(() => {
    repository.reviewer = async () => true;
  });

  afterAll(async () => {
    repository?.remove();
    await s3?.stop();
    await api?.stop();
  });

  const repair = (verb: string, more: object = {}): Promise<Ran> =>
    repository.act('workflow_dispatch', 'repair.yml', {
      ref: 'refs/heads/main',
      inputs: { verb, 'dry-run': 'false', reason: 'a test', ...more },
    });

  const APPROVED = { plan: 'success', approve: 'success', repair: 'success' };
  const LOOKED = { plan: 'success', approve: 'skipped', repair: 'skipped' };

  const sql = (statement: string) =>
    query(cluster.host(0).address, statement, {
      password: PASSWORDS.STARROCKS_PASSWORD,
      limitMs: 30_000,
    });

  /** Starts a verb twice: the reviewer rejects the first run, which must change nothing, and approves the second. */
  async function rejectedThenApproved(verb: string, more: object = {}): Promise<Ran> {
    const before = await cluster.containers();
    repository.reviewer = async () => false;
    const rejected = await repair(verb, more);
    expect(rejected.jobs, rejected.log).toEqual({
      plan: 'success',
      approve: 'failure',
      repair: 'skipped',
    });
    expect(rejected.outputs['plan.outcome']).not.toBe('changed');
    // In trouble, the verdict is a paragraph between the heading and the request.
    expect(rejected.summaries.join('\n')).toMatch(
      new RegExp(
        `## ⏳ Waiting for approval: nothing was changed yet\n\n(.+\n\n)?ada asks for an approval of \`${verb}\``,
      ),
    );
    expect(await cluster.containers()).toEqual(before);
    repository.reviewer = async () => true;
    const approved = await repair(verb, more);
    expect(approved.jobs, approved.log).toEqual(APPROVED);
    return approved;
  }

  const outcomeOf = async (verb: string, more: object = {}) =>
    (await rejectedThenApproved(verb, more)).outputs['repair.outcome'];

  it('deploy waits for its approval', async () => {
    expect(await outcomeOf('deploy')).toBe('changed');
  });

  const looking = [
    ...VERB_NAMES.filter(verb => VERB_DESCRIPTIONS[verb].kind !== 'change'),
    'history',
    'destroy',
  ];

  it.each(looking.filter(verb => CHOICES.includes(verb)))(
    '%s is read-only and needs no approval',
    async verb => {
      const { jobs, log } = await repair(verb);
      expect(jobs, log).toEqual(LOOKED);
    },
  );

  it('a dry run needs no approval', async () => {
    const { jobs, outputs, log } = await repair('stop', { 'dry-run': 'true' });
    expect([jobs, outputs['plan.outcome']], log).toEqual([LOOKED, 'differs']);
  });

  it.each(['register', 'drop', 'adopt', 'unlock'])('%s waits for its approval', async verb => {
    expect(await outcomeOf(verb)).toBe('converged');
  });

  it('restart waits for its approval', async () => {
    expect(
      await outcomeOf('restart', { hosts: cluster.host(2).address, service: 'starrocks-be' }),
    ).toBe('changed');
  });

  it('reboot waits for its approval, and the reviewer sees the plan and the command', async () => {
    const { address, folder } = cluster.host(2);
    const { summaries } = await rejectedThenApproved('reboot', {
      hosts: address,
      before: 'echo once >>patched',
    });
    expect(summaries[0]).toContain('```sh\necho once >>patched\n```');
    expect(summaries[0]).toContain(`reboot ${address}`);
    expect(readFileSync(join(folder, 'patched'), 'utf8')).toBe('once\n');
  });

  it.each(['stop', 'start'])('%s waits for its approval', async verb => {
    expect(await outcomeOf(verb, { hosts: cluster.host(2).address, service: 'starrocks-be' })).toBe(
      'changed',
    );
  });

  it('a repair fails, and changes nothing, if main has changed the cluster since its plan', async () => {
    const before = await cluster.containers();
    repository.reviewer = async () => {
      declare({ timeouts: { drain: 77 } });
      return true;
    };
    const { jobs, log } = await repair('restart', {
      hosts: cluster.host(2).address,
      service: 'starrocks-be',
    });
    expect([jobs, log]).toEqual([
      { ...APPROVED, repair: 'failure' },
      expect.stringContaining('E_NOT_APPROVED'),
    ]);
    expect(await cluster.containers()).toEqual(before);
  });

  it('backup waits for its approval', async () => {
    await sql('CREATE DATABASE sales');
    await sql('CREATE TABLE sales.orders (id BIGINT)');
    await sql('INSERT INTO sales.orders VALUES (7)');
    expect(await outcomeOf('backup')).toBe('changed');
  });

  it('the workflow `backup` needs an approval when started by hand, but not on its nightly schedule', async () => {
    repository.reviewer = async () => false;
    const byHand = await repository.act('workflow_dispatch', 'backup.yml', {
      ref: 'refs/heads/main',
    });
    expect([byHand.jobs['approve'], byHand.outputs['backup.outcome']], byHand.log).toEqual([
      'failure',
      undefined,
    ]);
    const { jobs, log } = await repository.act('schedule', 'backup.yml', {
      ref: 'refs/heads/main',
      schedule: 'x',
    });
    expect(jobs, log).toEqual({ clusters: 'success', approve: 'skipped', backup: 'success' });
  });

  it('a dry run of restore without a target lists the backups', async () => {
    const { jobs, summaries, log } = await repair('restore', { 'dry-run': 'true' });
    expect([jobs, summaries.join('\n')], log).toEqual([
      LOOKED,
      expect.stringMatching(/\d{8}T\d{6}Z +1 database, 1 table/),
    ]);
  });

  it('restore waits for its approval', async () => {
    await sql('INSERT INTO sales.orders VALUES (8)');
    expect(await outcomeOf('restore', { what: 'sales.orders' })).toBe('changed');
    const rows = await sql(
      'SELECT COUNT(DISTINCT id) AS found FROM sales.orders_restored WHERE id <= 99',
    );
    expect(rows).toEqual([{ found: '1' }]);
  });

  it('password waits for its approval', async () => {
    expect(await outcomeOf('password')).toBe('changed');
    const key = readFileSync(cluster.project.keepKey(), 'utf8');
    repository.setSecrets({
      SSH_PRIVATE_KEY: key,
      ...KEYS,
      STARROCKS_PASSWORD: PASSWORDS.STARROCKS_PASSWORD_NEW,
    });
  });

  it('every command that is not known to be read-only needs an approval', async () => {
    const told = [
      'deploy',
      'register',
      'drop',
      'adopt',
      'unlock',
      'restart',
      'reboot',
      'stop',
      'start',
    ];
    const others = CHOICES.filter(
      verb => ![...looking, ...told, 'backup', 'restore', 'password'].includes(verb),
    );
    repository.reviewer = async () => false;
    for (const verb of others) {
      const { jobs, outputs } = await repair(verb);
      expect([verb, jobs['repair'], outputs['plan.needs-approval']]).toEqual([
        verb,
        'skipped',
        'true',
      ]);
    }
  });

  it('unlock asks for an approval even if a machine does not answer', async () => {
    await cluster.host(2).kill();
    repository.reviewer = async () => false;
    const { jobs, summaries, log } = await repair('unlock');
    expect(jobs, log).toEqual({ plan: 'success', approve: 'failure', repair: 'skipped' });
    expect(summaries[0]).toContain('❌');
  });
});
