import { describe, expect, it } from 'vitest';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { simulateRun } from '#deploy/planner/plan/plan.ts';
import { buildView, initialRunProgress } from '#deploy/planner/world/cluster-view.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  cluster,
  deployed,
  emptyWorld,
  everything,
  type HostSketch,
  meets,
  rowsOf,
  story,
  withMachine,
  withRows,
} from '../plan/worlds.ts';

const shared_data = { location: 's3://lake/a', properties: {}, secrets: {} };

/** Machines with an FE and a compute node each, whose definitions have these texts. */
const lake = (texts: readonly string[], policy: Parameters<typeof cluster>[1] = {}) =>
  cluster(
    texts.map((cn): HostSketch => ({ be: 0, cn })),
    { default_replication_num: 1, shared_data, ...policy },
  );

const desired = lake(['a', 'a', 'a']);
const steps = (world: World, of = desired) =>
  simulateRun(of, world, everything).waves.flatMap(wave => wave.steps);
const refusals = (world: World, of = desired) =>
  simulateRun(of, world, everything).problems.map(one => one.message);

describe('a cluster on object storage', () => {
  it('is created after a write test of the storage, and then gets its storage volume', () => {
    const all = steps(emptyWorld(desired));
    const found = all.find(({ action }) => action === 'found');
    expect(found?.operations.map(({ kind }) => kind)).toEqual(['tryVolume', 'activate']);
    const volume = all.find(({ action }) => action === 'volume');
    expect(volume?.operations).toEqual([
      { kind: 'tryVolume', host: '10.0.0.1' },
      { kind: 'sql', statement: { kind: 'setVolume' } },
    ]);
  });

  it('has an empty plan once it is deployed', () => {
    expect(steps(deployed(desired))).toEqual([]);
  });

  it('gets changed volume properties and secrets by SQL alone', () => {
    const world = withRows(deployed(desired), rows => ({
      ...rows,
      volume: { name: 'mine', location: 's3://lake/a', is_default: true, is_up_to_date: false },
    }));
    expect(steps(world).map(({ action }) => action)).toEqual(['volume']);
  });

  it('is left alone while its volume cannot be read', () => {
    const world = withRows(deployed(desired), ({ volume: _, ...rows }) => rows);
    expect(steps(world)).toEqual([]);
  });

  it('refuses a change of its storage location', () => {
    const moved = lake(['a', 'a', 'a'], {
      shared_data: { ...shared_data, location: 's3://lake/b' },
    });
    expect(refusals(meets(moved, deployed(desired)), moved)).toEqual([
      'The cluster keeps its data in s3://lake/a, but cluster.yaml says s3://lake/b.',
    ]);
  });

  it('cannot be converted from or to a cluster that keeps its data on BEs', () => {
    const { shared_data: _, ...onBes } = desired;
    expect(refusals(deployed(desired), onBes)).toEqual([
      expect.stringContaining('has no `shared_data`'),
    ]);
    expect(refusals(deployed(onBes))).toEqual([expect.stringContaining('keeps its data on BEs')]);
  });

  it('restarts compute nodes one at a time, and counts the restart of the only one as an outage', () => {
    const changed = lake(['b', 'b', 'b']);
    expect(story(changed, meets(changed, deployed(desired))).slice(1)).toEqual(
      [1, 2, 3].map(host => [`restart starrocks-cn on 10.0.0.${host}`]),
    );
    const one = lake(['b']);
    expect(simulateRun(one, meets(one, deployed(lake(['a']))), everything).postponed).toMatchObject(
      [{ code: 'E_OUTAGE', message: expect.stringContaining('an outage of all data') }],
    );
  });

  it('counts the restart of a compute node as an outage if the other one is in maintenance, and no member', () => {
    const machines = (cn: string, maintenance: boolean) =>
      cluster(
        [
          { be: 0, cn },
          { be: 0, cn, fe: null, maintenance },
        ],
        { default_replication_num: 1, shared_data },
      );
    const changed = machines('b', true);
    const alone = withRows(deployed(machines('a', false)), rows => ({
      ...rows,
      backends: rows.backends.slice(0, 1),
    }));
    expect(simulateRun(changed, meets(changed, alone), everything).postponed).toMatchObject([
      { code: 'E_OUTAGE' },
    ]);
  });

  it('upgrades no node until every FE has new checkpoints of both the FE and the storage metadata', () => {
    const newer = lake(['a', 'a', 'a'], { version: '3.4.10' });
    const old = withImages(deployed(desired), 7, 5);
    const images = { before: { '10.0.0.1': [7, 5], '10.0.0.2': [7, 5], '10.0.0.3': [7, 5] } };
    const decided = (world: World, spared: string[] = []) => {
      const progress = {
        ...initialRunProgress(old),
        images_before_checkpoint: images,
        abandoned_waits_and_tools: spared,
      };
      return decideNext(
        buildView({ desired: newer, world: staged(newer, world), request: everything, progress }),
      );
    };
    expect(decided(withImages(old, 7, 6))).toMatchObject({
      kind: 'wait',
      reason: expect.stringContaining('metadata'),
    });
    const reason = 'the new image of the object storage is on 10.0.0.1, 10.0.0.2, 10.0.0.3';
    expect(decided(withImages(old, 9, 5))).toMatchObject({ kind: 'wait', reason, optional: true });
    expect(decided(withImages(old, 9, 6))).toMatchObject({ kind: 'wave' });
    // Where nothing has changed since the last one, no new one comes.
    expect(decided(withImages(old, 9, 5), [reason])).toMatchObject({ kind: 'wave' });
  });
});

const withImages = (world: World, image: number, storage_image_journal_id: number): World =>
  rowsOf(world).frontends.reduce(
    (at, { host }) =>
      withMachine(at, host, machine => ({
        ...machine,
        fe: { ...machine.fe, image_journal_id: image, storage_image_journal_id },
      })),
    world,
  );

/** Its files and images are on the machines. */
const staged = (newer: typeof desired, world: World): World =>
  newer.hosts.reduce(
    (at, { address, digest, fe, be }) =>
      withMachine(at, address, machine => ({
        ...machine,
        staged_digests: [digest],
        image_ids_by_reference: Object.fromEntries(
          [...(fe === null ? [] : [fe]), ...be].map(({ image }) => [image, 'there']),
        ),
      })),
    world,
  );
