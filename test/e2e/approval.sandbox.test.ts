import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { RunReport } from '#deploy/report/run-report.ts';
import { encodeApproval } from '#deploy/run/inputs/approval.ts';
import { Sandbox, type SandboxHost } from '../sandbox/sandbox.ts';
import { withStarrocks } from './cluster-yaml.ts';
import { epilogue } from './epilogue.ts';
import { OLDEST_RELEASE } from './played-releases.ts';
import { Project } from './project.ts';

/** After a person has approved a plan, main or the machines change. */
let sandbox: Sandbox;
let project: Project;

beforeAll(async () => {
  sandbox = await Sandbox.start({ hosts: 3, first: 171, env: { STANDIN_SPEED: '4' } });
  project = new Project(sandbox.privateKey);
  project.compile(sandbox.clusterYaml());
  const { problems } = await project.run('deploy');
  expect(problems).toEqual([]);
});

afterAll(async () => {
  await sandbox?.stop();
  project?.remove();
});

const limit = (percent: number) => (_host: SandboxHost, index: number) =>
  index === 1 ? `, be_conf: { load_process_max_memory_limit_percent: "${percent}" }` : '';
const wanted = (policy = '', more = '') =>
  sandbox.clusterYaml(
    policy,
    (host, index) => `${limit(20)(host, index)}${index === 0 ? more : ''}`,
  );

/** Returns the output `approval` of the plan job, as deploy.yml passes it on. */
async function approve(): Promise<string> {
  const { approval } = await project.run('plan');
  if (approval === null) throw new Error('nothing was planned');
  return encodeApproval(approval);
}

const containers = (): string[] =>
  sandbox.hosts.flatMap(one =>
    one.engine.containers.map(
      c => `${one.address} ${c.service.name} ${c.id} ${c.startedAt} ${c.status}`,
    ),
  );
const codes = (report: RunReport): string[] => report.problems.map(problem => problem.code);

describe('a deploy that waited for its approval', () => {
  it.each<[string, () => string]>([
    ['gives a BE another location label', () => wanted('', ', labels: { location: "rack:r9" }')],
    ['allows outages', () => wanted('allow_outage: true\n')],
    ['takes what is refused', () => withStarrocks(wanted(), { version: OLDEST_RELEASE })],
    ['waits shorter', () => wanted('timeouts: { drain: 10 }\n')],
  ])(
    "is superseded and runs no step if main meanwhile %s, even when no machine's files change",
    async (_what, after) => {
      project.compile(wanted());
      const approved = await approve();
      project.compile(after());
      const before = containers();
      const report = await project.run('deploy', { encodedApproval: approved });
      expect([report.outcome, codes(report)]).toEqual(['superseded', []]);
      expect(report.steps.map(step => step.outcome)).not.toContain('done');
      expect(containers()).toEqual(before);
    },
  );

  it('is refused and changes nothing when the approval output was lost between the jobs', async () => {
    project.compile(wanted());
    const before = containers();
    await expect(project.run('deploy', { encodedApproval: 'lost' })).rejects.toMatchObject({
      problem: { code: 'E_APPROVAL' },
    });
    expect(containers()).toEqual(before);
  });

  it('does nothing when a machine needs more than was approved, and lists approved and unapproved steps', async () => {
    project.compile(wanted());
    const approved = await approve();
    const [, , third] = sandbox.hosts;
    await third?.engine.containers.find(one => one.service.name === 'starrocks-be')?.stop();
    const before = containers();
    const report = await project.run('deploy', { encodedApproval: approved });
    expect([report.outcome, codes(report)]).toEqual(['refused', ['E_NOT_APPROVED']]);
    expect(report.problems[0]?.detail).toEqual([
      'approved: restart starrocks-be on 127.0.0.172',
      'not approved: start starrocks-be on 127.0.0.173',
    ]);
    expect(containers()).toEqual(before);
  });

  it('runs the approved steps once no other step is needed', async () => {
    const [, , third] = sandbox.hosts;
    third?.engine.containers.find(one => one.service.name === 'starrocks-be')?.start();
    await expect
      .poll(async () => (await project.run('status')).outcome, { timeout: 60_000 })
      .toBe('differs');
    const report = await project.run('deploy', { encodedApproval: await approve() });
    expect([report.outcome, codes(report)]).toEqual(['changed', []]);
    expect(report.steps.filter(step => step.outcome === 'done').map(step => step.title)).toEqual([
      'prepare 127.0.0.172',
      'restart starrocks-be on 127.0.0.172',
    ]);
  });
});

epilogue(() => ({ hosts: sandbox.hosts, project }));
