import { describe, expect, it } from 'vitest';
import { compile } from '#compiler/compile.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { deployed, everything, meets, withMachine } from '../../plan/worlds.ts';

const HOST = '10.0.0.2';
const STATE = '/opt/starrocks/run/state';
const restart = { ...everything, intent: 'restart' } as const;

function compiled(defaults = '{}'): ClusterJson {
  const text = `cluster: sales
starrocks: { version: 4.1.8, password: false }
master_host: 10.0.0.1
hosts: [10.0.0.1, 10.0.0.2, 10.0.0.3]
defaults: ${defaults}
`;
  const { clusterJson, diagnostics } = compile({ file: 'cluster.yaml', text, previous: null });
  if (clusterJson === null) throw new Error(JSON.stringify(diagnostics));
  return clusterJson;
}

const desired = compiled();

const operationsOf = (...given: Parameters<typeof makePlan>) =>
  makePlan(...given).waves.flatMap(({ steps }) => steps.flatMap(({ operations }) => operations));

describe('a container that mounts all of state/', () => {
  const world: World = withMachine(deployed(desired), HOST, machine => ({
    ...machine,
    containers: machine.containers.map(container => {
      const others = Object.entries(container.mount_sources_by_target).filter(
        ([to]) => !to.startsWith(`${STATE}/`),
      );
      const mount_sources_by_target = {
        ...Object.fromEntries(others),
        [STATE]: '/opt/starrocks-ha/state',
      };
      return { ...container, mount_sources_by_target };
    }),
  }));

  const replacedHosts = (...given: Parameters<typeof makePlan>): string[] =>
    operationsOf(...given).flatMap(operation =>
      operation.kind === 'activate' ? operation.host : [],
    );

  it('stays in a deploy', () => {
    expect(makePlan(desired, world, everything)).toMatchObject({
      waves: [],
      problems: [],
      postponed: [],
    });
  });

  it('is replaced by `restart`, once', () => {
    const plan = makePlan(desired, world, restart);
    expect(provePlan(desired, world, restart, plan).problem).toBeNull();
    expect(replacedHosts(desired, world, restart)).toEqual([HOST, HOST]);
    expect(replacedHosts(desired, plan.worldAfter, restart)).toEqual([]);
  });

  it('is replaced safely by a `restart` of only its machine', () => {
    const only = { ...restart, hosts: new Set([HOST]) };
    expect(provePlan(desired, world, only, makePlan(desired, world, only)).problem).toBeNull();
  });

  it('is not replaced by `restart` while that would apply a change of cluster.yaml', () => {
    const changed = compiled('{ fe_env: { A: b }, be_env: { A: b } }');
    expect(
      operationsOf(changed, world, restart).filter(({ kind }) => kind === 'restart'),
    ).toHaveLength(6);
  });

  it('keeps its records if deploy_dir changes, as a newer one does', () => {
    const moved = compiled('{ deploy_dir: /srv/other }');
    const { problems, postponed } = makePlan(moved, meets(moved, world), everything);
    const refused = [...problems, ...postponed].filter(({ message }) =>
      message.includes('deploy_dir has changed'),
    );
    expect(new Set(refused.map(({ host }) => host))).toEqual(
      new Set(['10.0.0.1', HOST, '10.0.0.3']),
    );
  });
});

it('a deploy that has nothing else to do closes an open data folder, once and without a restart', () => {
  const path = '/opt/starrocks-ha/data/fe/meta';
  const open_folders = [
    { path, isRecorded: false, isLent: false, hasOtherUser: false, names: ['bdb', 'image'] },
  ];
  const last_deploy = { cluster: 'sales', repository: '', commit: '', run: '', time: '' };
  const world = withMachine(deployed(desired), HOST, machine => ({
    ...machine,
    last_deploy,
    open_folders,
  }));
  const plan = makePlan(desired, world, everything);

  expect(provePlan(desired, world, everything, plan).problem).toBeNull();
  expect(operationsOf(desired, world, everything)).toEqual([
    { kind: 'closeFolders', host: HOST, folders: [path] },
  ]);
  expect(makePlan(desired, plan.worldAfter, everything).waves).toEqual([]);
});
