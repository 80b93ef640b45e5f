import { describe, expect, it } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson, FirewallSettings } from '#compiler/contract/cluster-json.ts';
import { describePacketFilters } from '#deploy/diagnose/packet-filters.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import { rolloutDangers } from '#deploy/planner/review/headline.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import type { PortCaller } from '#deploy/planner/world/firewall/packet-filter.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { todaysFilterRecord } from '#deploy/stored/machine-records.ts';
import { cluster, deployed, everything, machineOf, withMachine } from '../../plan/worlds.ts';
import {
  A,
  allowing,
  B,
  byDefault,
  C,
  filtered,
  plan,
  questions,
  rulesOn,
  THREE,
  titles,
  unreached,
  withFilter,
  withNetwork,
} from '../firewall/filter-worlds.ts';

const admitting = (firewall: Partial<FirewallSettings>) =>
  cluster(THREE, { firewall: { allow: [], ...firewall } });

const calls = (address: string, ...ports: number[]): PortCaller[] =>
  ports.map(port => ({ address, port }));

const dangersOf = (desired: ClusterJson, world: World) =>
  rolloutDangers(desired, world, plan(desired, world).waves);

describe('a cluster of version 0.12.0 with `allow`', () => {
  const desired = allowing('10.5.0.0/24');
  const old = [A, B, C].reduce((world, host) => {
    const installed = machineOf(world, host).packet_filter?.filter;
    if (installed === undefined) throw new Error(`${host} has no filter.`);

    const { loader_ports: _, ...record } = installed;
    return withFilter(world, host, { filter: { ...installed, ...todaysFilterRecord(record) } });
  }, deployed(desired));
  const withBroker = withNetwork(old, B, { connected: calls('10.5.0.9', 9020, 9030) });
  const trustedOn = (world: World) => [A, B, C].map(host => rulesOn(world, host)?.trusted);

  it('loses only the ports of nodes, without a restart or a question, and the plan says so', () => {
    const world = withNetwork(old, A, { connected: calls('10.5.0.7', 8040, 8060, 9060, 9030) });
    const made = plan(desired, world);
    expect([titles(made), questions(desired, made.worldAfter)]).toEqual([filtered(A, B, C), []]);
    expect(rulesOn(made.worldAfter, A)).toMatchObject({
      allow: ['10.5.0.0/24'],
      trusted: [],
      loader_ports: [8040],
      reader_ports: [8060, 9060],
    });
    expect(dangersOf(desired, world)).toEqual([
      expect.stringMatching(/10.5.0.0\/24 \(9010, 9020, 9050, 9070\).*`firewall.trusted`/),
    ]);
  });

  it('keeps a connected broker on all machines, also after it has left, and prints its line', () => {
    const made = plan(desired, withBroker);
    expect(provePlan(desired, withBroker, everything, made).problem).toBeNull();

    const later = withNetwork(made.worldAfter, B, {});
    expect([trustedOn(later), titles(plan(desired, later))]).toEqual([
      [['10.5.0.9'], ['10.5.0.9'], ['10.5.0.9']],
      [],
    ]);
    expect(questions(desired, later)).toMatchSnapshot();
    expect(questions(desired, later)[0]?.hint).toContain(
      '`firewall: { allow: [10.5.0.0/24], trusted: [10.5.0.9] }`',
    );
  });

  it.each<[Partial<FirewallSettings>, string[]]>([
    [{ allow: ['10.5.0.0/24'], trusted: ['10.5.0.9'] }, ['10.5.0.9']],
    [{ allow: ['10.5.0.0/24'], trusted: [] }, []],
    [{ allow: ['10.6.0.0/24'] }, []],
  ])('asks no more after the decision %j', (firewall, trusted) => {
    const decided = admitting(firewall);
    const { worldAfter } = plan(decided, plan(desired, withBroker).worldAfter);
    expect([trustedOn(worldAfter), questions(decided, worldAfter)]).toEqual([
      [trusted, trusted, trusted],
      [],
    ]);
  });

  it('keeps a connected caller although `trusted` names another one, until `allow` leaves it out', () => {
    const trusting = (...allow: string[]) => admitting({ allow, trusted: ['10.9.0.1'] });
    const updated = trusting('10.5.0.0/24');
    const later = withNetwork(plan(updated, withBroker).worldAfter, B, {});
    expect([trustedOn(later), titles(plan(updated, later))]).toEqual([
      Array(3).fill(['10.9.0.1', '10.5.0.9']),
      [],
    ]);
    expect(questions(updated, later)[0]?.hint).toMatch(
      /NAT or tunnel.*trusted: \[10.9.0.1, 10.5.0.9\].*an `allow` that leaves it out/,
    );

    const { worldAfter } = plan(updated, plan(trusting('10.5.0.7'), later).worldAfter);
    expect([trustedOn(worldAfter), questions(updated, worldAfter)]).toEqual([
      Array(3).fill(['10.9.0.1']),
      [],
    ]);
  });

  it('admits the broker again everywhere when the machine that it uses is back', () => {
    const { worldAfter } = plan(desired, unreached(withBroker, B));
    const back = {
      ...worldAfter,
      hosts: { ...worldAfter.hosts, [B]: knownValue(machineOf(withBroker, B)) },
    };
    expect(trustedOn(plan(desired, back).worldAfter).flat()).toEqual(Array(3).fill('10.5.0.9'));
  });

  it('is not narrowed by a repair, also on a machine that has lost its filter', () => {
    const broken = withFilter(old, A, { is_intact: false });
    const world = withMachine(broken, B, ({ packet_filter: _, ...machine }) => machine);
    const made = plan(desired, world, { intent: 'start' });
    expect(titles(made)).toEqual(filtered(A, B));
    expect(trustedOn(made.worldAfter).flat()).toEqual(Array(3).fill('10.5.0.0/24'));
  });

  it('keeps the old HTTP port of a BE open to `allow` until that BE has restarted', () => {
    const moved = byDefault([{}, {}, { be_conf: 'moved' }], {
      firewall: { allow: ['10.5.0.0/24'] },
    });
    Object.assign(moved.hosts[2]?.be[0]?.ports ?? {}, { be_http_port: 18_040 });

    const waiting = plan(moved, old, { isWindowClosed: true }).worldAfter;
    expect(rulesOn(waiting, C)).toMatchObject({
      loader_ports: [18_040],
      reader_ports: [8040, 8060, 9060],
    });
  });
});

describe('the plan', () => {
  it('names the ports that an entry loses, and the callers that are connected to them', () => {
    const world = withNetwork(deployed(allowing('10.5.0.0/24')), B, {
      connected: [...calls('10.5.0.7', 8040, 9060, 9030), ...calls(A, 9060)],
    });
    expect(dangersOf(admitting({ loaders: ['10.5.0.0/24'] }), world)).toEqual([
      'These computers lose ports: 10.5.0.0/24 (8060, 9060).',
      'The packet filters cut off callers that are connected now: 10.5.0.7 (9060).',
    ]);
  });

  it('has no warning if a wider key or range takes an entry over', () => {
    const world = deployed(admitting({ loaders: ['10.5.0.7'] }));
    expect(dangersOf(allowing('10.5.0.0/24'), world)).toEqual([]);
  });

  it('warns when the ports of loaders close, and not while they stay open', () => {
    const world = deployed(cluster(THREE));
    expect(dangersOf(byDefault(), world)).toEqual([]);
    for (const before of [world, plan(byDefault(), world).worldAfter])
      expect(dangersOf(allowing(), before).join()).toContain('lose the ports 8040, 8060, 9060');
  });
});

describe('`status`', () => {
  const desired = admitting({ loaders: ['10.4.0.1'], trusted: ['10.9.0.1'] });
  const warningFor = (refused: PortCaller[], more = {}, world = deployed(desired)) =>
    describePacketFilters(readOnlyView(desired, withFilter(world, A, { refused, ...more }))).join();
  const strangers = (...ports: number[]) =>
    Array.from({ length: 150 }, (_, index) => calls(`198.51.100.${index + 1}`, ...ports)).flat();

  it('offers each caller the narrowest key, beside the entries of the file, and says what that gives away', () => {
    const warning = warningFor([...calls('10.5.0.7', 8040), ...calls('10.4.0.1', 8040, 9060)]);
    expect(warning).toContain(
      '`firewall: { loaders: [10.5.0.7], allow: [10.4.0.1], trusted: [10.9.0.1] }`',
    );
    expect(warning).toMatchSnapshot();
  });

  it('offers a container the range of its bridge', () => {
    const world = withNetwork(deployed(desired), A, { bridges: ['172.18.0.0/16'] });
    const refused = [...calls('172.18.0.5', 8040), ...calls('172.18.0.6', 8040)];
    expect(warningFor(refused, {}, world)).toContain('loaders: [10.4.0.1, 172.18.0.0/16]');
  });

  it('names a caller of a port of nodes, and offers no line', () => {
    const warning = warningFor(calls('10.5.0.7', 8040, 9020));
    expect([warning.includes('10.5.0.7 (8040, 9020)'), warning.includes('`firewall: ')]).toEqual([
      true,
      false,
    ]);
  });

  it('finds the loader among port scans, stays short, and says that the list is full', () => {
    const refused = [...strangers(8040, 9020, 9060), ...calls('10.5.0.7', 8040)];
    const warning = warningFor(refused, { is_full: true });
    expect(warning).toContain('`firewall: { loaders: [10.4.0.1, 10.5.0.7], trusted: [10.9.0.1] }`');
    expect(warning).toMatch(/150 callers.*is full/);
    expect(warning.length).toBeLessThan(800);
  });

  it('offers no line for a crowd, and names the latest caller of each machine', () => {
    const world = withFilter(deployed(desired), C, { refused: calls('203.0.113.9', 8040) });
    const warning = warningFor(strangers(8040), {}, world);
    expect([warning.includes('203.0.113.9'), warning.includes('`firewall: ')]).toEqual([
      true,
      false,
    ]);
    expect(warning.length).toBeLessThan(800);
  });

  it('says that an earlier rule lets callers pass, and a deploy loads the filter again', () => {
    const world = withFilter(deployed(desired), B, { is_intact: false, is_bypassed: true });
    expect(warningFor([], {}, world)).toContain('an earlier rule of iptables lets callers pass');
    expect(titles(plan(desired, world))).toEqual(filtered(B));
  });
});
