import { execFile } from 'node:child_process';
import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { lexer, type Tokens } from 'marked';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { clusterInSandbox } from '../e2e/cluster-in-sandbox.ts';
import { clusterYaml } from '../e2e/cluster-yaml.ts';
import { GitHubServer } from '../github/server.ts';
import { type S3Server, startS3 } from '../sandbox/s3.ts';
import { hasTools, Repository } from './act.ts';

const machines = await clusterInSandbox({ hosts: 1, env: { STANDIN_SPEED: '4' } });

/** The person types one of these when `gh secret set` asks for it. */
const TYPED: Readonly<Record<string, string>> = {
  STARROCKS_PASSWORD: 'password-of-root',
  S3_ID: 'of-a-test',
  S3_KEY: 'secret-of-the-bucket',
  LDAP_PASSWORD: 'password-of-ldap',
  REGISTRY_TOKEN: 'token-of-the-registry',
};

describe.skipIf(!hasTools)(
  'a cluster on object storage, with a conf secret and a registry login',
  () => {
    let api: GitHubServer;
    let s3: S3Server;
    let repository: Repository;
    let summary: string;
    const secrets: Record<string, string> = {};

    beforeAll(async () => {
      api = await GitHubServer.start();
      api.settings.plan = 'team';
      const keys = { access_key: TYPED['S3_ID'] ?? '', secret_key: TYPED['S3_KEY'] ?? '' };
      s3 = await startS3({ address: '127.0.64.19', bucket: 'lake', keys });
      repository = new Repository(api, {}, 'init');
      repository.tool(
        'gh',
        `[ "$2" = user ] && echo ada || { echo "$*"; cat; printf '\\0'; } >>"$HOME/gh"`,
      );
      // A machine of the sandbox admits only one key, so the person has that one already.
      repository.tool('ssh-copy-id', 'true');
      mkdirSync(join(repository.folder, '.ssh'));
      copyFileSync(machines.project.keepKey(), join(repository.folder, '.ssh/starrocks-deploy'));
    });

    afterAll(async () => {
      repository?.remove();
      await s3?.stop();
      await api?.stop();
    });

    function pushAll() {
      repository.commit('a step of the set-up');
      repository.push();
      return repository.act('push', 'deploy.yml', {
        ref: 'refs/heads/main',
        before: '0'.repeat(40),
      });
    }

    /** Runs a printed command in the clone, and does on GitHub what its calls of `gh` would do to a job. */
    async function paste(command: string): Promise<void> {
      const calls = join(repository.folder, 'gh');
      writeFileSync(calls, '');
      const env = {
        PATH: `${repository.folder}/bin:${process.env['PATH']}`,
        HOME: repository.folder,
      };
      const running = promisify(execFile)('bash', ['-c', command], { cwd: repository.clone, env });
      running.child.stdin?.end(TYPED[/^gh secret set (\w+)/.exec(command)?.[1] ?? ''] ?? '');
      await running;
      for (const call of readFileSync(calls, 'utf8').split('\0')) {
        const [, secret, value = ''] = /^secret set (\w+) --env starrocks\n(.*)/s.exec(call) ?? [];
        const [, variable, label = ''] = /^variable set (\w+) --body (\w+)/.exec(call) ?? [];
        const [, ruleset] = /^api -X POST \S+\/rulesets --input -\n(.*)/s.exec(call) ?? [];
        if (secret !== undefined)
          repository.setSecrets(Object.assign(secrets, { [secret]: value }));
        if (variable !== undefined) repository.variables.set(variable, label);
        if (ruleset !== undefined) api.settings.addRuleset(JSON.parse(ruleset));
      }
    }

    it('gets its steps from the first run after `init`, before any compile', async () => {
      const more = {
        images: { login: { user: 'ci', password: 'REGISTRY_TOKEN' } },
        shared_data: {
          location: 's3://lake/starrocks',
          properties: { 'aws.s3.endpoint': s3.endpoint, 'aws.s3.region': 'us-east-1' },
          secrets: { 'aws.s3.access_key': 'S3_ID', 'aws.s3.secret_key': 'S3_KEY' },
        },
      };
      const defaults = {
        fe_secrets: { authentication_ldap_simple_bind_root_pwd: 'LDAP_PASSWORD' },
      };
      repository.write('cluster.yaml', clusterYaml(machines, { password: true, defaults, more }));
      const { jobs, summaries, log } = await pushAll();
      expect(jobs, log).toEqual({
        clusters: 'success',
        plan: 'success',
        approve: 'skipped',
        deploy: 'skipped',
      });
      summary = summaries.join();
    });

    it('is deployed after the printed commands alone', async () => {
      const steps = lexer(summary).flatMap(token =>
        token.type === 'list' ? (token as Tokens.List).items : [],
      );
      for (const { tokens } of steps)
        for (const token of tokens) if (token.type === 'code') await paste(token.text);
      const { jobs, outputs, log } = await pushAll();
      expect(jobs, `${summary}\n${log}`).toEqual({
        clusters: 'success',
        plan: 'success',
        approve: 'success',
        deploy: 'success',
      });
      expect(outputs['deploy.outcome']).toBe('changed');
      const { containers, logins } = machines.host(0).engine;
      const fe = containers.find(({ service }) => service.name === 'starrocks-fe');
      expect(readFileSync(`/proc/${fe?.pid}/environ`, 'utf8')).toContain('=password-of-ldap\0');
      expect([...logins].join()).toContain(btoa('ci:token-of-the-registry'));
      expect(Object.values(TYPED).filter(value => log.includes(value))).toEqual([]);
    });
  },
);
