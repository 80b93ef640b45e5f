import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import type { WayOut } from '#compiler/base/way-out.ts';
import { blindSpotsOf } from '../../days/blind-spots.ts';
import { type ClusterFile, isSwitchedOn, placesIn, SWITCHES } from '../../days/cluster-file.ts';
import { type Commit, impossibleKeysOf, type Transition, transitionsOf } from '../../days/life.ts';
import { drawLives } from '../../days/lives.ts';
import { type Printed, possibleWays, withDeeds } from '../../days/printed-ways.ts';

const host = { fe: 'follower', be: 1, be_ports_moved: false } as const;
const first: ClusterFile = {
  ...{
    hosts: [host, host, host],
    master: 0,
    replication: 1,
    release: 0,
    edit_log_port: 9010,
    query_port: 9030,
  },
  ...{ features: [], allow_outage: false, live: false, lines: [] },
};
const addresses = ['a', 'b', 'c', 'd', 'e', 'f', 'g'];
const last = (...commits: Commit[]) =>
  transitionsOf({ first, leader: 0, commits }).at(-1) as Transition;
const edit = (...changes: Commit['changes']): Commit => ({ changes });
const revert = (reverts: number): Commit => ({ changes: [], reverts });

describe('twenty lives of a seed', async () => {
  const offer = { hasNextRelease: true, hasObjectStorage: true };
  const lives = await drawLives(1, 20, offer);
  const all = lives.flatMap(transitionsOf);

  it('have ten commits each, of which a quarter revert an earlier one', () => {
    expect(new Set(lives.map(({ commits }) => commits.length))).toEqual(new Set([10]));
    expect(all.filter(({ commit }) => commit.reverts !== undefined)).toHaveLength(50);
  });

  it('begin with the same life in a shorter round, which its JSON replays', async () => {
    expect(JSON.parse(JSON.stringify(await drawLives(1, 1, offer)))).toEqual(lives.slice(0, 1));
  });

  it.each(SWITCHES)('switch %s on and off', feature => {
    const switched = all.filter(
      ({ was, now }) => isSwitchedOn(was, feature) !== isSwitchedOn(now, feature),
    );
    expect(new Set(switched.map(({ now }) => isSwitchedOn(now, feature)))).toEqual(
      new Set([true, false]),
    );
  });

  it('have all six mishaps', () => {
    expect(new Set(all.flatMap(({ commit }) => commit.mishap?.kind ?? [])).size).toBe(6);
  });

  it.each<[string, Parameters<typeof placesIn>[1]]>([
    ['a machine', () => true],
    ['a storage folder', ({ be, data }) => be > 0 && data === undefined],
    ['a metadata folder', ({ fe, meta }) => fe !== null && meta === undefined],
    ['a disk', ({ be, disks }) => be > 0 && disks === 2],
  ])('bring %s back that has left', (_, has) => {
    const histories = lives.flatMap(life =>
      addresses.map((_, place) =>
        transitionsOf(life).map(({ now }) => Number(placesIn(now, has).includes(place))),
      ),
    );
    expect(histories.some(history => /10+1/.test(history.join('')))).toBe(true);
  });
});

describe('the commits of a life', () => {
  it('revert one commit, and keep the later ones', () => {
    const { now } = last(
      edit(
        { kind: 'data-moved', at: 0 },
        { kind: 'host-removed', at: 0 },
        { kind: 'switch', feature: 'TLS', at: 0 },
      ),
      edit({ kind: 'disk-added', at: 0 }, { kind: 'switch', feature: 'proxy', at: 0 }),
      revert(1),
    );
    expect(now).toEqual({
      ...first,
      features: ['proxy'],
      hosts: [{ ...host, disks: 2 }, host, host],
    });
  });

  it('give a machine that has left another task', () => {
    const replace = { ...edit({ kind: 'master-replaced' }), reusesMachines: true };
    expect(last(edit({ kind: 'host-removed', at: 0 }), replace).now).toMatchObject({
      hosts: [null, host, host],
      master: 1,
    });
  });

  it.each(['be-port-moved', 'fe-port-moved', 'query-port-moved'] as const)(
    'give %s up, as the manual says',
    kind => {
      const [key] = impossibleKeysOf(last(edit({ kind, at: 0 })));
      const rows = readFileSync('.github/actions/deploy/docs/keys-hosts.md', 'utf8').split('\n');
      expect(rows.find(row => row.startsWith(`| \`${key}\` |`))).toContain('| is refused.');
      expect(last(edit({ kind, at: 0 }), edit()).was).toEqual(first);
    },
  );

  it('excuse the review only where the cause is on a machine', () => {
    const spotsOf = (...commits: Commit[]) => blindSpotsOf(last(...commits), first, addresses);
    expect(spotsOf({ changes: [], mishap: { kind: 'hand edit', machine: 0, node: 'fe' } })).toEqual(
      [],
    );
    expect(spotsOf({ changes: [], mishap: { kind: 'clone', machine: 0 } })).toEqual([
      { host: 'd' },
    ]);
    expect(spotsOf(edit({ kind: 'disk-added', at: 1 }), revert(1))).toEqual([
      { host: 'b', code: 'E_DATA_MOVED' },
    ]);
    const leaves = edit({ kind: 'host-removed', at: 1 });
    expect([spotsOf(leaves), spotsOf(leaves, leaves)]).toEqual([
      [],
      [{ host: 'b', code: 'E_OUTAGE' }],
    ]);
  });

  it('excuse a refused bootstrap only if the only FE is pruned and leaves', () => {
    const isExcused = (...commits: Commit[]) =>
      blindSpotsOf(last(...commits), first, addresses).some(
        ({ code }) => code === 'E_FOUNDING_REFUSED',
      );
    const shrink = edit({ kind: 'host-removed', at: 1 }, { kind: 'host-removed', at: 1 });
    const replace = edit({ kind: 'master-replaced' });
    const mishap = { kind: 'pruned container', machine: 0, node: 'fe' } as const;
    expect(isExcused(shrink, { ...replace, mishap })).toBe(true);
    expect(isExcused(shrink, replace)).toBe(false);
    expect(isExcused(shrink, { ...edit(), mishap })).toBe(false);
    expect(isExcused({ ...replace, mishap })).toBe(false);
  });
});

describe('the person who reads a refusal', () => {
  const waysAfter = (commit: Commit, problem: Partial<Printed>) => {
    const { now: file } = last(commit);
    const situation = { file, deployed: first, addresses, releases: ['4.1.8', '4.1.9'], spare: 6 };
    const ways = possibleWays({ code: 'E_ANY', host: 'a', hint: '', ...problem }, situation);
    return ways.map(({ deeds }) => ({ deeds, file: withDeeds(file, deeds) }));
  };
  const move = { kind: 'data-moved', at: 0 } as const;
  const back: WayOut = [{ edit: 'revert', key: 'folders' }, { run: 'deploy' }];

  it('takes a way that postpones a part of the change, but none that gives all of it up', () => {
    const [way] = waysAfter(edit(move, { kind: 'release', by: 1 }), { ways_out: [back] });
    expect(way?.file).toEqual({ ...first, release: 1 });
    expect(waysAfter(edit(move), { ways_out: [back] })).toEqual([]);
  });

  it('puts the old machines back beside the new ones', () => {
    const [way] = waysAfter(edit({ kind: 'machines-replaced' }), {
      ways_out: [[{ edit: 'revert', key: 'hosts' }]],
    });
    expect(way?.file.hosts).toEqual(Array(6).fill(host));
  });

  it('runs a printed statement, and invents none', () => {
    expect(waysAfter(edit(move), { hint: 'Run `SET x = 1`.' })).toMatchObject([
      { deeds: [{ sql: 'SET x = 1' }] },
    ]);
    expect(waysAfter(edit(move), { hint: 'Fix it.', ways_out: [[{ fix: 'other' }]] })).toEqual([]);
  });
});
