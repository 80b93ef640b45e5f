import { describe, expect, it } from 'vitest';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { diagnoseCluster } from '#deploy/diagnose/diagnose.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { verifyCluster } from '#deploy/planner/verify/verify.ts';
import { worldAfterHeartbeats } from '#deploy/planner/world/cluster-model.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import { healthFindingsOf } from '#deploy/planner/world/health/cluster-health.ts';
import type { ObservedMachine } from '#deploy/planner/world/machines/observed-machine.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  cluster,
  deployed,
  emptyWorld,
  everything,
  type HostSketch,
  plannedSteps,
  stopped,
  withContainer,
  withMachine,
} from '../../plan/worlds.ts';

const HOST = '10.0.0.3';
const BE = 'starrocks-be';
const JAR = '/srv/driver.jar';

const three = (sketch: HostSketch = {}): ClusterJson => cluster([sketch, sketch, sketch]);

const withJar = (of: ClusterJson): ClusterJson => ({
  ...of,
  hosts: of.hosts.map(host => ({
    ...host,
    be: host.be.map(be => ({
      ...be,
      machine_files: [{ host: JAR, container: '/opt/driver.jar' }],
    })),
  })),
});

const lacking = (world: World, lack: Partial<ObservedMachine>): World =>
  withMachine(world, HOST, machine => ({ ...machine, ...lack }));

/** The BE of `HOST` runs with the jar. */
const running = withMachine(deployed(three()), HOST, machine => ({
  ...machine,
  containers: machine.containers.map(container => ({
    ...container,
    mount_sources_by_target: { ...container.mount_sources_by_target, '/opt/driver.jar': JAR },
  })),
}));

const troublesOf = (desired: ClusterJson, world: World) =>
  healthFindingsOf(readOnlyView(desired, world)).flatMap(({ check, level, message }) =>
    level === 'warn' || level === 'fail' ? `${level} ${check.name}: ${message}` : [],
  );

const restarted = (desired: ClusterJson, world: World, request = everything) =>
  plannedSteps(desired, world, request).flatMap(({ action, host, service }) =>
    action === 'restart' && service === BE ? host : [],
  );

describe('a file that a container mounts', () => {
  const desired = withJar(three());
  const gone = lacking(running, { missing_files: [JAR] });

  it('fails the health check once it is gone, although the node runs', () => {
    expect(troublesOf(desired, running)).toEqual([]);
    expect(troublesOf(desired, gone)).toEqual([
      `fail missing-mount: ${HOST} lacks ${JAR}, which ${BE} mounts.`,
    ]);
  });

  it('is unknown, and not healthy, while its mount hangs', () => {
    const findings = healthFindingsOf(
      readOnlyView(desired, lacking(running, { unanswered_files: [JAR] })),
    );
    expect(findings).toContainEqual(
      expect.objectContaining({
        level: 'unknown',
        message: expect.stringContaining(`${JAR} did not answer`),
      }),
    );
  });

  it('keeps `restart` from stopping the node while its mount hangs', () => {
    const request = { hosts: new Set([HOST]), service: BE, intent: 'restart' } as const;
    expect(restarted(desired, lacking(running, { unanswered_files: [JAR] }), request)).toEqual([]);
    expect(
      restarted(desired, lacking(running, { unanswered_files: ['/of/the/fe'] }), request),
    ).toEqual([HOST]);
  });

  it('keeps `restart` from stopping the node while it is gone', () => {
    const request = { hosts: new Set([HOST]), service: BE, intent: 'restart' } as const;
    expect([restarted(desired, running, request), restarted(desired, gone, request)]).toEqual([
      [HOST],
      [],
    ]);
    const { problems, postponed } = makePlan(desired, gone, request);
    expect([...problems, ...postponed]).toMatchObject([{ code: 'E_CANNOT_START', host: HOST }]);
  });

  it('is missed by the plan that adds it, and does not make the running node unhealthy', () => {
    const adding = withJar(three({ be_conf: 'with a jar' }));
    const before = lacking(deployed(three()), { missing_files: [JAR] });
    const { problems, postponed } = makePlan(adding, before, everything);
    expect([...problems, ...postponed]).toMatchObject([{ code: 'E_FILE_MISSING', host: HOST }]);
    expect(restarted(adding, before)).not.toContain(HOST);
    expect(troublesOf(adding, before)).toEqual([]);
  });

  it.each([
    ['the FE', { ...everything, service: 'starrocks-fe' }, []],
    ['all nodes', everything, [`E_FILE_MISSING ${BE}`]],
  ] as const)('keeps only its own node down in a deploy of %s', (_, request, refusals) => {
    const bothGone = worldAfterHeartbeats(
      desired,
      withMachine(gone, HOST, machine => ({ ...machine, containers: [] })),
    );
    const { problems, postponed, waves } = makePlan(desired, bothGone, request);
    const starts = waves.flatMap(wave => wave.steps).filter(({ action }) => action === 'start');

    expect(starts.map(({ service }) => service)).toEqual(['starrocks-fe']);
    expect([...problems, ...postponed].map(({ code, service }) => `${code} ${service}`)).toEqual(
      refusals,
    );
  });

  it('may be gone if the deploy takes it out of cluster.yaml', () => {
    expect(restarted(three({ be_conf: 'without the jar' }), gone)).toContain(HOST);
  });

  it('is a warning if it has changed since the start, and no deploy restarts for it', () => {
    const changed = withContainer(running, HOST, BE, { changed_files: [JAR] });
    expect(troublesOf(desired, changed)).toEqual([
      `warn changed-file: ${JAR} on ${HOST} changed after the start of ${BE}.`,
    ]);
    expect(makePlan(desired, changed, everything)).toMatchObject({
      waves: [],
      problems: [],
      postponed: [],
    });
  });
});

it("the unmounted disk of a compute node's cache is a warning, and that of a BE's data a failure", () => {
  const desired = three({ cn: '', data: '/data' });
  const levels = (lack: Partial<ObservedMachine>) =>
    troublesOf(desired, lacking(deployed(desired), lack));
  expect(levels({ unmounted_scratch_folders: ['/data/be-2/storage'] })).toEqual([
    expect.stringMatching(/^warn missing-mount: .*\/data\/be-2\/storage/),
  ]);
  expect(levels({ unmounted_folders: ['/data/be-0/storage'] })).toEqual([
    expect.stringMatching(/^fail missing-mount: .*\/data\/be-0\/storage/),
  ]);
});

it('a cluster without a trace is not called new while the disk of deploy_dir is not mounted', () => {
  const hints = (world: World) =>
    verifyCluster(three(), null, world, new Set()).map(({ hint }) => hint);
  const bare = emptyWorld(three());
  expect(hints(bare).join()).toContain('bootstraps');

  const unmounted = lacking(bare, { unmounted_folders: ['/opt/starrocks-ha'] });
  expect(hints(unmounted)[0]).toMatch(/^Mount the disk/);
  expect(
    diagnoseCluster(three(), unmounted, new Map()).find(({ node }) => node === `${HOST}/${BE}`)
      ?.code,
  ).toBe('D_NOT_MOUNTED');
});

describe('a node whose container has exited', () => {
  const desired = withJar(three());
  const down = stopped(running, HOST, BE);
  const finding = (world: World) =>
    verifyCluster(desired, null, world, new Set()).find(({ node }) => node === `${HOST}/${BE}`)
      ?.found;
  const causes = (world: World) =>
    diagnoseCluster(desired, world, new Map()).flatMap(({ node, code }) =>
      node === `${HOST}/${BE}` ? code : [],
    );

  it('was stopped on purpose if nothing keeps it from starting', () => {
    expect([finding(down), causes(down)]).toEqual([
      expect.stringContaining('on purpose'),
      ['D_STOPPED'],
    ]);
  });

  it.each([
    ['Docker has failed to start it', withContainer(down, HOST, BE, { has_failed_to_start: true })],
    ['its file is gone', lacking(down, { missing_files: [JAR] })],
    [
      'the disk of deploy_dir is not mounted',
      lacking(down, { unmounted_folders: ['/opt/starrocks-ha'] }),
    ],
  ])('is not said to be stopped on purpose if %s', (_, world) => {
    expect(finding(world)).toMatch(/it cannot start$/);
    expect(causes(world)).not.toContain('D_STOPPED');
  });
});
