import { appendFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { VERB_NAMES } from '#deploy/base/verbs.ts';
import { Project } from '../../../e2e/project.ts';
import { keyPair } from '../../../sandbox/key-pair.ts';
import { problemOf } from '../../problem-of.ts';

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

describe('the generated/ folder of a deploy', () => {
  it('is accepted when it is valid', async () => {
    expect((await project.prepare('deploy')).desired.cluster.hosts.length).toBe(3);
  });

  it('is refused with E_NO_GENERATED when it is missing', async () => {
    rmSync(project.generated, { recursive: true });
    expect(await refused()).toMatchSnapshot({ code: 'E_NO_GENERATED' });
  });

  it('is refused when its cluster.json is not valid JSON', async () => {
    writeFileSync(at('generated/cluster.json'), '{ "format": 1,');
    expect(await refused()).toMatchSnapshot({
      code: 'E_GENERATED_BROKEN',
      message: expect.stringMatching(/^~\/generated\/cluster\.json cannot be used: .*JSON/),
    });
  });

  it('is refused when its cluster.json lacks a required field, and the error names the field', async () => {
    const whole = JSON.parse(readFileSync(at('generated/cluster.json'), 'utf8'));
    delete whole.hosts[1].deploy_dir;
    writeFileSync(at('generated/cluster.json'), JSON.stringify(whole));
    expect(await refused()).toMatchObject({
      code: 'E_GENERATED_BROKEN',
      message: expect.stringMatching(
        /^~\/generated\/cluster\.json cannot be used: .*hosts.1.*deploy_dir/,
      ),
    });
  });

  it('is refused when files are missing, and the error names all of them', async () => {
    rmSync(at('generated/hosts/192.0.2.2/docker-compose.yml'));
    rmSync(at('generated/hosts/192.0.2.3/app.env'));
    expect(await refused()).toMatchSnapshot({ code: 'E_STALE_GENERATED' });
  });

  it('is refused when somebody has edited a file, and the error names the file', async () => {
    appendFileSync(at('generated/hosts/192.0.2.1/conf/fe/fe.conf'), 'qe_max_connection = 1\n');
    expect(await refused()).toMatchSnapshot({
      code: 'E_STALE_GENERATED',
      message: '~/generated/hosts/192.0.2.1/conf/fe/fe.conf is not what the compiler wrote.',
    });
  });

  it('is refused when it is out of date with cluster.yaml', async () => {
    writeFileSync(
      at('cluster.yaml'),
      readFileSync(at('cluster.yaml'), 'utf8').replace('3.3.18', '3.3.19'),
    );
    expect(await refused()).toMatchSnapshot({
      code: 'E_STALE_GENERATED',
      message: expect.stringMatching(
        /^~\/generated is not up to date with ~\/cluster\.yaml: .*hosts\/192\.0\.2\.1\/\.env.* differ\.$/,
      ),
    });
  });
});

describe('the cluster.yaml of a deploy', () => {
  it('is refused with E_NO_CLUSTER_FILE when it is missing', async () => {
    rmSync(at('cluster.yaml'));
    expect(await refused()).toMatchSnapshot({ code: 'E_NO_CLUSTER_FILE' });
  });

  it('is refused when it has errors, with the position of the first and a count of the others', async () => {
    writeFileSync(
      at('cluster.yaml'),
      readFileSync(at('cluster.yaml'), 'utf8').replace('192.0.2.3]', '192.0.2.300, db4]'),
    );
    expect(await refused()).toMatchSnapshot({
      code: 'E_INVALID_CLUSTER',
      message: expect.stringMatching(
        /^~\/cluster\.yaml:4:\d+: E_ADDRESS .*192\.0\.2\.300.* \(and \d+ more\)$/,
      ),
    });
  });
});

describe('a deploy limited to some hosts or to one service', () => {
  it('is refused for a host that is not in cluster.yaml', async () => {
    expect(await refused({ hosts: ['192.0.2.9'] })).toMatchSnapshot({ code: 'E_UNKNOWN_HOST' });
  });

  it('is refused for a service that no host has', async () => {
    expect(await refused({ service: 'starrocks-cn' })).toMatchSnapshot({
      code: 'E_UNKNOWN_SERVICE',
    });
  });
});

describe('a verb that deploys no files', () => {
  const verbs = VERB_NAMES.filter(verb => !['plan', 'deploy', 'adopt', 'recover'].includes(verb));
  const edit = (from: string, to: string) =>
    writeFileSync(at('cluster.yaml'), readFileSync(at('cluster.yaml'), 'utf8').replace(from, to));

  it.each(verbs)('%s warns of a stale generated/, and follows cluster.yaml', async verb => {
    edit('192.0.2.3]', '192.0.2.3, 192.0.2.4]');
    rmSync(at('generated/hosts/192.0.2.1/.env'));
    const { desired, warnings } = await project.prepare(verb, { reason: 'a test' });
    expect(desired.filesByHost.get('192.0.2.4')?.get('starrocks-be.env')?.toString()).toContain(
      '192.0.2.4',
    );
    expect(warnings).toEqual([expect.stringContaining('the workflow `compile`')]);
  });

  it('warns, and follows generated/, if two merges have made cluster.yaml invalid', async () => {
    edit('hosts:', 'allow_outage: true\nallow_outage: false\nhosts:');
    const { desired, warnings } = await project.prepare('status');
    expect([desired.cluster.hosts.length, warnings]).toEqual([
      3,
      [expect.stringContaining('does not compile')],
    ]);
  });

  it('works if cluster.json was committed with a conflict', async () => {
    project.commit('sound');
    appendFileSync(at('generated/cluster.json'), '<<<<<<< HEAD\n');
    project.commit('broken');
    expect((await project.prepare('status')).desired.cluster.hosts.length).toBe(3);
  });
});

it.each([
  ['stop', 'what', { what: '192.0.2.2' }],
  ['backup', 'what', { what: 'sales' }],
  ['restart', 'from', { restoreSource: '20261224T012300Z' }],
  ['deploy', 'databases', { databaseNames: 'sales' }],
  ['restart', 'before', { beforeRebootCommand: 'true' }],
  ['reboot', 'service', { service: 'starrocks-be' }],
  ['unlock', 'service', { service: 'starrocks-be' }],
  ['restore', 'hosts', { hosts: ['192.0.2.2'] }],
] as const)('%s refuses the input %s', async (verb, name, input) => {
  expect(await problemOf(project.prepare(verb, { ...input, reason: 'a test' }))).toMatchObject({
    code: 'E_INPUT',
    message: expect.stringContaining(`\`${name}\``),
  });
});
