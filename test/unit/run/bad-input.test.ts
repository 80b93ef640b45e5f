import { appendFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { Project } from '../../e2e/project.ts';
import { keyPair } from '../../sandbox/key-pair.ts';
import { problemOf } from '../problem-of.ts';

/** What a deploy says to a clone that is not in order: before any machine is asked, and never with a stack trace. */
let project: Project;
const at = (path: string): string => join(project.folder, path);

beforeEach(() => {
  project = new Project(keyPair().private);
  project.compile(`cluster: analytics
starrocks: { version: 3.3.18 }
master_host: 192.0.2.1
hosts: [192.0.2.1, 192.0.2.2, 192.0.2.3]
`);
});

afterEach(() => project.remove());

async function refused(input: Parameters<Project['prepare']>[1] = {}): Promise<unknown> {
  const { code, message, hint } = await problemOf(project.prepare('deploy', input));
  return { code, message: message.replaceAll(project.folder, '~'), hint };
}

describe('generated/', () => {
  it('in order is taken', async () => {
    expect((await project.prepare('deploy')).desired.cluster.hosts.length).toBe(3);
  });

  it('that is not there', async () => {
    rmSync(project.generated, { recursive: true });
    expect(await refused()).toMatchSnapshot({ code: 'E_NO_GENERATED' });
  });

  it('whose cluster.json is no JSON', async () => {
    writeFileSync(at('generated/cluster.json'), '{ "format": 1,');
    expect(await refused()).toMatchSnapshot({
      code: 'E_GENERATED_BROKEN',
      message: expect.stringMatching(/^~\/generated\/cluster\.json cannot be used: .*JSON/),
    });
  });

  it('whose cluster.json lacks what the contract names, with the place', async () => {
    const whole = JSON.parse(readFileSync(at('generated/cluster.json'), 'utf8'));
    delete whole.hosts[1].deploy_dir;
    writeFileSync(at('generated/cluster.json'), JSON.stringify(whole));
    expect(await refused()).toMatchObject({
      code: 'E_GENERATED_BROKEN',
      message: expect.stringMatching(/^~\/generated\/cluster\.json cannot be used: .*hosts.1.*deploy_dir/),
    });
  });

  it('of which files are missing, all of them told', async () => {
    rmSync(at('generated/hosts/192.0.2.2/docker-compose.yml'));
    rmSync(at('generated/hosts/192.0.2.3/app.env'));
    expect(await refused()).toMatchSnapshot({ code: 'E_STALE_GENERATED' });
  });

  it('that somebody edited, with the file', async () => {
    appendFileSync(at('generated/hosts/192.0.2.1/conf/fe/fe.conf'), 'qe_max_connection = 1\n');
    expect(await refused()).toMatchSnapshot({
      code: 'E_STALE_GENERATED',
      message: '~/generated/hosts/192.0.2.1/conf/fe/fe.conf is not what the compiler wrote.',
    });
  });

  it('that is not what cluster.yaml compiles to', async () => {
    writeFileSync(at('cluster.yaml'), readFileSync(at('cluster.yaml'), 'utf8').replace('3.3.18', '3.3.19'));
    expect(await refused()).toMatchSnapshot({
      code: 'E_STALE_GENERATED',
      message: expect.stringMatching(
        /^~\/generated is not up to date with ~\/cluster\.yaml: .*hosts\/192\.0\.2\.1\/\.env.* differ\.$/,
      ),
    });
  });
});

describe('cluster.yaml', () => {
  it('that is not there', async () => {
    rmSync(at('cluster.yaml'));
    expect(await refused()).toMatchSnapshot({ code: 'E_NO_CLUSTER_FILE' });
  });

  it('with mistakes, the first with its place, and how many more', async () => {
    writeFileSync(
      at('cluster.yaml'),
      readFileSync(at('cluster.yaml'), 'utf8').replace('192.0.2.3]', '192.0.2.300, db4]'),
    );
    expect(await refused()).toMatchSnapshot({
      code: 'E_INVALID_CLUSTER',
      message: expect.stringMatching(/^~\/cluster\.yaml:4:\d+: .*192\.0\.2\.300.* \(and \d+ more\)$/),
    });
  });
});

describe('what a deploy was asked for', () => {
  it('hosts that cluster.yaml does not name', async () => {
    expect(await refused({ hosts: ['192.0.2.9'] })).toMatchSnapshot({ code: 'E_UNKNOWN_HOST' });
  });

  it('a service that no host has', async () => {
    expect(await refused({ service: 'starrocks-cn' })).toMatchSnapshot({ code: 'E_UNKNOWN_SERVICE' });
  });
});
