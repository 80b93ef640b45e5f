import { describe, expect, it } from 'vitest';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { availabilityImpactPerWave } from '#deploy/planner/plan/impact.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { cluster, deployed, everything, type HostSketch, meets, stopped } from './worlds.ts';

/** What restarting BEs takes away, wave by wave. */
const told = (was: ClusterJson, now: ClusterJson, world = meets(now, deployed(was))) => {
  const plan = makePlan(now, world, everything);
  const found = availabilityImpactPerWave(now, plan);
  return plan.waves.flatMap(({ title }, at) =>
    title === 'restart BEs' ? [[found[at]?.replicas?.left, found[at]?.next_failure ?? null]] : [],
  );
};

const of = (sketches: readonly HostSketch[], conf: string, replicas: number): ClusterJson =>
  cluster(
    sketches.map((sketch, at) => ({ ...(at < 3 ? {} : { fe: null }), ...sketch, be_conf: conf })),
    { default_replication_num: replicas },
  );

const rack = (name: string): HostSketch => ({ location: `rack:${name}` });

describe('the worst-case replica count that a plan predicts for a tablet', () => {
  it('drops by one while one BE is down, with a warning that another failure may stop writes', () => {
    const hosts = [{}, {}, {}];
    expect(told(of(hosts, '', 3), of(hosts, 'x', 3))[0]).toEqual([
      2,
      'If one more BE fails, writes may stop for tablets with 1 of 3 replicas left.',
    ]);
  });

  it('drops by two for two BEs of one location, because tables may ignore the labels', () => {
    const hosts = [rack('a'), rack('b'), rack('c'), rack('d'), rack('e'), rack('e')];
    const waves = told(of(hosts, '', 5), of(hosts, 'x', 5));
    expect(waves).toContainEqual([4, null]);
    expect(waves.map(([left]) => left)).toEqual([4, 4, 4, 4, 3]);
  });

  it('drops by two for two BEs without location labels', () => {
    const hosts = [{}, {}, {}, {}, {}, {}];
    expect(told(of(hosts, '', 5), of(hosts, 'x', 5))[0]).toEqual([
      3,
      'If one more BE fails, writes may stop for tablets with 2 of 5 replicas left.',
    ]);
  });

  it('drops by one per machine, however many of its BEs are down', () => {
    const hosts = [{ be: 2 }, {}, {}, {}, {}];
    expect(told(of(hosts, '', 5), of(hosts, 'x', 5))[0]?.[0]).toBe(4);
    const twins = of([{ be: 2 }, { be: 1 }, {}, {}, {}], '', 3);
    const world = stopped(deployed(twins), '10.0.0.1', 'starrocks-be');
    const plan = { waves: [{ title: 'look', steps: [], worldBefore: world }] };
    expect(availabilityImpactPerWave(twins, plan)[0]?.replicas).toEqual({
      away: 2,
      allowed: 1,
      left: 2,
      all: 3,
    });
  });
});

describe('the client impact that a plan predicts', () => {
  const three = (fe_conf: string, be_conf = ''): HostSketch[] =>
    [1, 2, 3].map(() => ({ fe_conf, be_conf }));
  const noticed = (was: ClusterJson, now: ClusterJson) => {
    const impact = availabilityImpactPerWave(
      now,
      makePlan(now, meets(now, deployed(was)), everything),
    );
    return [...new Set(impact.flatMap(({ clients }) => clients.map(text => text.slice(0, 20))))];
  };
  const [tables, queries, election] = [
    'CREATE TABLE fails w',
    'Queries that run on ',
    'Writes and DDL pause',
  ];

  it('lists only the effects that apply to the restarted nodes', () => {
    const before = cluster(three(''));
    expect(noticed(before, cluster(three('', 'x')))).toEqual([tables]);
    expect(noticed(before, cluster(three('x')))).toEqual([queries, election]);
    const four = (conf: string) => cluster([...three('', conf), { fe: null, be_conf: conf }]);
    expect(noticed(four(''), four('x'))).toEqual([]);
  });

  it('counts machines with BEs, not BEs or compute nodes, to say whether CREATE TABLE fails', () => {
    const withCn = (conf: string) => cluster([...three('', conf), { fe: null, be: 0, cn: '' }]);
    expect(noticed(withCn(''), withCn('x'))).toEqual([tables]);
    const twins = (conf: string) => cluster([{ be: 2 }, { be: 2 }, { be: 1, be_conf: conf }]);
    expect(noticed(twins(''), twins('x'))).toEqual([tables]);
  });

  it('has no cut-off queries on releases whose FEs finish their queries before they stop', () => {
    const of = (conf: string) => cluster(three(conf), { version: '4.1.8' });
    expect(noticed(of(''), of('x'))).toEqual([election]);
  });
});

it('the removal of a follower cuts its queries off, and needs no election', () => {
  const [was, now] = [cluster([{}, {}, {}, {}]), cluster([{}, {}, {}])];
  const plan = makePlan(
    now,
    { ...meets(now, deployed(was)), leaving_hosts: was.hosts.slice(3), hosts: deployed(was).hosts },
    everything,
  );
  const effects = availabilityImpactPerWave(now, plan).flatMap(impact => impact?.clients ?? []);
  expect(effects).toContainEqual(expect.stringContaining('cut off'));
  expect(effects).not.toContainEqual(expect.stringContaining('elect'));
});
