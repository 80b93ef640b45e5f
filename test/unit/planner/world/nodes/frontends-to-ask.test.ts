import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { updateFeData, updateMachine } from '#deploy/planner/world/build-world.ts';
import { frontendsToAsk } from '#deploy/planner/world/nodes/frontends-to-ask.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { FrontendRoster } from '#deploy/remote/starrocks/live/frontend-roster.ts';
import { becomes, cluster, type HostSketch, rowsOf } from '../../plan/worlds.ts';

const onlyBe: HostSketch = { fe: null };
const onlyFe: HostSketch = { be: 0 };
const gone: HostSketch = { fe: null, be: 0 };

function declared(hosts: readonly HostSketch[], master: number): ClusterJson {
  const all = cluster(hosts, { master_host: `10.0.0.${master}` });
  return { ...all, hosts: all.hosts.filter((_, at) => hosts[at] !== gone) };
}

const asked = (desired: ClusterJson, { hosts }: World): string =>
  frontendsToAsk(desired, hosts).join(' ');
const oneFe = declared([{}, onlyBe, onlyBe], 1);

describe('before an FE has listed the members', () => {
  it.each([
    ['stays', onlyBe],
    ['leaves', gone],
  ])('the only FE is asked when it moves, and its machine %s', (_, old) => {
    const moved = declared([old, onlyBe, onlyBe, onlyFe], 4);
    expect(asked(moved, becomes(moved, oneFe))).toBe('10.0.0.4 10.0.0.1');
  });

  it('the only FE is asked when it moves back to a machine that has had one', () => {
    const moved = declared([onlyBe, {}, onlyBe], 2);
    const world = updateMachine(becomes(moved, oneFe), '10.0.0.2', machine =>
      updateFeData(machine, fe => ({
        ...fe,
        state: { ...fe.state, joined_cluster_id: '7', peers: ['10.0.0.3'] },
      })),
    );
    expect(asked(moved, world)).toBe('10.0.0.2 10.0.0.1');
  });

  it('no old FE is asked if no machine stays', () => {
    const other = declared([gone, gone, gone, {}], 4);
    expect(asked(other, becomes(other, oneFe))).toBe('10.0.0.4');
  });

  it('no old FE is asked while a declared one may have newer metadata', () => {
    const moved = declared([onlyBe, onlyBe, onlyBe, onlyFe], 4);
    const world = becomes(moved, oneFe);
    const hosts = { ...world.hosts, '10.0.0.4': unknownWithReason('no route') };
    expect(asked(moved, { ...world, hosts })).toBe('10.0.0.4');
  });

  it('an FE that the declared ones no longer know is not asked', () => {
    const world = becomes(oneFe, declared([{}, {}, {}], 1));
    expect(asked(oneFe, world)).toBe('10.0.0.1 10.0.0.2 10.0.0.3');
    const recovered = updateMachine(world, '10.0.0.1', machine =>
      updateFeData(machine, fe => ({ ...fe, state: { ...fe.state, peers: [] } })),
    );
    expect(asked(oneFe, recovered)).toBe('10.0.0.1');
  });
});

describe('once an FE has listed the members', () => {
  const replaced = declared([gone, {}, {}, {}], 2);
  const world = becomes(replaced, declared([{}, {}, {}], 1));

  it.each([
    ['first', replaced.hosts.toReversed()],
    ['last', replaced.hosts],
  ])(
    'a leader that leaves is asked first, and a new FE last, if that is on the %s line',
    (_, hosts) => {
      const roster = new FrontendRoster({ ...replaced, hosts });
      roster.noteMembers(rowsOf(world));
      expect(roster.addresses).toEqual(['10.0.0.1', '10.0.0.2', '10.0.0.3', '10.0.0.4']);
    },
  );

  it('a dropped FE is not asked, although its container still runs', () => {
    const roster = new FrontendRoster(replaced);
    const rows = rowsOf(world);
    roster.noteMachines(world.hosts);
    roster.noteMembers({
      ...rows,
      leader: '10.0.0.2',
      answering_fe: '10.0.0.2',
      frontends: rows.frontends.slice(1),
    });
    expect(roster.addresses).toEqual(['10.0.0.2', '10.0.0.3', '10.0.0.4']);
  });
});
