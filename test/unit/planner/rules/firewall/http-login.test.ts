import { describe, expect, it } from 'vitest';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { HttpLogin } from '#compiler/contract/http-login.ts';
import { simulateRun } from '#deploy/planner/plan/plan.ts';
import { filesReplaceableWithoutRestart } from '#deploy/planner/rules/settings/without-restart.ts';
import { httpLoginDeviations } from '#deploy/planner/verify/http-login.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import { writesRecord } from '#deploy/planner/world/operation.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  cluster,
  deployed,
  emptyWorld,
  everything,
  type HostSketch,
  meets,
  plannedSteps,
  withMachine,
  withRows,
} from '../../plan/worlds.ts';

const READER = '10.0.9.9';
const ALL = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];

function withLogin(
  sketches: readonly HostSketch[],
  http_login: HttpLogin = 'default',
  policy: Partial<ClusterJson> = {},
): ClusterJson {
  const plain = cluster(sketches, { version: '4.1.10', ...policy });
  const hosts = plain.hosts.map(host => ({
    ...host,
    be: host.be.map(be => ({ ...be, http_login })),
  }));
  return { ...plain, hosts };
}

/** Gives the third machine a file that belongs to no single service. */
const withSharedFile = (desired: ClusterJson, path: string): ClusterJson => ({
  ...desired,
  hosts: desired.hosts.map((host, index) =>
    index === 2
      ? { ...host, files: [...host.files, { path, sha256: 'new', mode: '0644', service: null }] }
      : host,
  ),
});

const three = withLogin([{}, {}, {}]);

const readBy = (world: World, address: string, port = 8040): World =>
  withMachine(world, '10.0.0.2', machine => ({ ...machine, downloads: [{ address, port }] }));

const unread = (world: World): World =>
  withMachine(world, '10.0.0.2', ({ downloads: _, ...machine }) => machine);

const afterDeploy = (desired: ClusterJson, world: World): World =>
  simulateRun(desired, meets(desired, world), everything).worldAfter;

/** Returns what a run notes on each machine, and the operations that make the login of Prometheus. */
const notes = (desired: ClusterJson, world: World, request = everything): string[] =>
  plannedSteps(desired, meets(desired, world), request)
    .flatMap(({ operations }) => operations)
    .flatMap(operation => {
      if (writesRecord(operation, 'readers')) return `${operation.host}: ${operation.value}`;
      if (operation.kind === 'writeMetricsLogin') return operation.login;
      return operation.kind === 'sql' && /User$/.test(operation.statement.kind)
        ? operation.statement.kind
        : [];
    });

const warnings = (desired: ClusterJson, world: World): string[] =>
  httpLoginDeviations(readOnlyView(desired, world)).map(
    ({ message, hint }) => `${message} ${hint}`,
  );

const onAll = (readers: string): string[] => ALL.map(address => `${address}: ${readers}`);

describe('the login of the HTTP port in a running cluster', () => {
  const scraped = readBy(deployed(three), READER);
  const held = unread(afterDeploy(three, scraped));

  it('needs no step and no warning while nobody reads the metrics', () => {
    expect([notes(three, deployed(three)), warnings(three, deployed(three))]).toEqual([[], []]);
    expect(notes(three, readBy(deployed(three), READER, 9060))).toEqual([]);
  });

  it('waits on every BE for a reader of one, and names it', () => {
    expect(notes(three, scraped)).toEqual(onAll(READER));
    expect(warnings(three, scraped)).toEqual([
      expect.stringMatching(/lock out 10\.0\.9\.9.*`basic_auth`.*`enable_http_auth: true`/),
    ]);
  });

  it.each([
    ['deploy', withLogin([{ be_conf: 'x' }, { be_conf: 'x' }, { be_conf: 'x' }]), everything],
    ['restart', three, { ...everything, intent: 'restart' } as const],
  ])('is noted before a %s stops the first BE', (_, desired, request) => {
    const actions = plannedSteps(desired, meets(desired, scraped), request).map(
      ({ action }) => action,
    );
    expect(actions.filter(action => /exempt|restart/.test(action)).slice(0, 4)).toEqual([
      ...ALL.map(() => 'exempt'),
      'restart',
    ]);
  });

  it('goes on waiting between two scrapes, also on a new BE', () => {
    expect(notes(three, held)).toEqual([]);
    expect(warnings(three, held)).toHaveLength(1);
    expect(notes(withLogin([{}, {}, {}, { fe: null }]), held)).toEqual([`10.0.0.4: ${READER}`]);
  });

  it('waits no longer once be_conf asks for it', () => {
    const declared = withLogin([{}, {}, {}], 'declared');
    expect(notes(declared, readBy(held, READER))).toEqual(onAll(''));
    expect(warnings(declared, afterDeploy(declared, held))).toEqual([]);
  });

  it.each(['be-entrypoint.sh', 'be-health-check.sh'])(
    'has the %s of several BEs, although the FE beside them waits for its restart',
    script => {
      const desired = withSharedFile(withLogin([{}, {}, { fe_conf: 'x' }]), `run/bin/${script}`);
      const view = readOnlyView(desired, meets(desired, held));
      const [host, machine] = [desired.hosts[2], view.machines.get('10.0.0.3')];
      expect(host && machine && filesReplaceableWithoutRestart(view, host, machine)).toEqual([
        `run/bin/${script}`,
      ]);
    },
  );

  it('is not taken from a BE that has it, whose reader has a login then', () => {
    const closed = withMachine(scraped, '10.0.0.2', machine => ({
      ...machine,
      be: {
        'starrocks-be': {
          storage: 'whole',
          cluster_id: '1',
          joined_cluster_id: '1',
          has_http_login: true,
        },
      },
    }));
    expect(notes(three, closed)).toEqual([]);
  });
});

describe('the Prometheus of `monitoring`', () => {
  const sketches = [{}, {}, { tools: 'a' }];
  const watched = withLogin(sketches);
  const earlier = readBy(deployed(cluster(sketches, { version: '4.1.10' })), '10.0.0.3');

  it('gets its user once, while the run of a new cluster is still root', () => {
    const withUser = withLogin(sketches, 'default', { user: 'deploy', password_env: 'PASSWORD' });
    expect(notes(withUser, emptyWorld(withUser))).toEqual([
      'createMetricsUser',
      'created',
      'createUser',
    ]);
    expect(notes(withUser, deployed(withUser))).toEqual([]);
  });

  it('gets its user again in a cluster that is rebuilt on the same machines', () => {
    const wiped = withMachine(emptyWorld(watched), '10.0.0.3', machine => ({
      ...machine,
      metrics_login: 'created',
    }));
    expect(notes(watched, wiped)).toEqual(['password-only', 'createMetricsUser', 'created']);
  });

  it('keeps no BE from the login after an update', () => {
    expect(notes(watched, earlier)).toEqual(['createMetricsUser', 'created']);
    expect(warnings(watched, afterDeploy(watched, earlier))).toEqual([]);
  });

  it('sends the login before the first BE restarts', () => {
    const path = 'conf/prometheus/prometheus.yml';
    const changed = sketches.map(sketch => ({ ...sketch, be_conf: 'x' }));
    const desired = withSharedFile(withLogin(changed), path);
    const operations = plannedSteps(desired, meets(desired, earlier), everything).flatMap(
      step => step.operations,
    );
    expect(operations.find(({ kind }) => kind === 'refresh' || kind === 'stop')).toMatchObject({
      only_paths: [path],
    });
  });

  it.each([
    ['moved', withLogin([{ tools: 'a' }, {}, {}])],
    ['removed', three],
  ])('is no reader for whom they wait after it has been %s', (_, desired) => {
    const updated = afterDeploy(watched, earlier);
    expect(warnings(desired, unread(afterDeploy(desired, updated)))).toEqual([]);
  });

  it('blames no deploy user for a password that an earlier Prometheus has left', () => {
    const left = withMachine(deployed(watched), '10.0.0.3', machine => ({
      ...machine,
      metrics_login: 'password-only',
    }));
    expect(warnings(watched, left)).toEqual([]);
  });

  it('keeps them from it while the deploy user may create no user, until it may', () => {
    const withUser = { ...watched, user: 'deploy' };
    const unable = withRows(earlier, rows => ({ ...rows, lacks_user_admin: true }));
    expect(notes(withUser, unable)).toEqual(['password-only', ...onAll('10.0.0.3')]);

    const waiting = afterDeploy(withUser, unable);
    expect(notes(withUser, waiting)).toEqual([]);
    expect(warnings(withUser, waiting)).toEqual([
      expect.stringContaining("GRANT user_admin TO 'deploy'"),
    ]);

    const able = withRows(waiting, ({ lacks_user_admin: _, ...rows }) => rows);
    expect(notes(withUser, able)).toEqual(['createMetricsUser', 'created', ...onAll('')]);
  });

  it('keeps them from it until the FEs have a release that checks logins', () => {
    const old = deployed(cluster(sketches, { version: '4.1.2' }));
    expect(notes(watched, old)).toEqual([
      'createMetricsUser',
      'created',
      ...onAll('10.0.0.3'),
      ...onAll(''),
    ]);
  });
});
