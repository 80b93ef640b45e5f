import { describe, expect, it } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { describePacketFilters } from '#deploy/diagnose/packet-filters.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import type { Plan } from '#deploy/planner/plan/plan.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import { rolloutDangers } from '#deploy/planner/review/headline.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import { filterWithoutPorts, NO_CLUSTER } from '#deploy/planner/world/firewall/packet-filter.ts';
import type { ObservedMachine } from '#deploy/planner/world/machines/observed-machine.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  becomes,
  cluster,
  deployed,
  emptyWorld,
  everything,
  machineOf,
  meets,
  stopped,
  withBackends,
  withMachine,
} from '../../plan/worlds.ts';
import {
  A,
  ALL,
  allowing,
  B,
  byDefault,
  C,
  D,
  FOUR,
  filtered,
  OF_NODES,
  plan,
  questions,
  rulesOn,
  steps,
  THREE,
  titles,
  unfiltered,
  unreached,
  withFilter,
  withNetwork,
} from './filter-worlds.ts';

/** At the start of each wave, and at the end, each filter admits each machine that has a row. */
function expectNobodyCutOff(made: Plan): void {
  for (const world of [...made.waves.map(({ worldBefore }) => worldBefore), made.worldAfter]) {
    const { frontends = [], backends = [] } = world.cluster.known ? world.cluster.value : {};
    const members = [...new Set([...frontends, ...backends].map(({ host }) => host))];
    for (const host of members)
      expect(rulesOn(world, host)?.members, host).toEqual(expect.arrayContaining(members));
  }
}

/** Gives a machine the filter of another cluster. */
const withFilterOf = (owner: string, world: World, host: string): World =>
  withMachine(world, host, machine => ({
    ...machine,
    packet_filter: { filter: filterWithoutPorts(owner), is_intact: false, refused: [], seen: [] },
  }));

describe.each([
  ['a saved ruleset', NO_CLUSTER],
  ['a cluster that has left the machine', 'other'],
])('a filter from %s', (_, owner) => {
  it('is named, and removed for `firewall: false`', () => {
    const world = withFilterOf(owner, deployed(unfiltered), C);
    expect(describePacketFilters(readOnlyView(unfiltered, world))).toEqual([
      expect.stringMatching(`on ${C} needs a deploy: .*saved ruleset`),
    ]);

    const made = plan(unfiltered, world);
    expect(titles(made)).toEqual([`remove the packet filter on ${C}`]);
    expect(describePacketFilters(readOnlyView(unfiltered, made.worldAfter))).toEqual([]);
  });

  it('is replaced by that of cluster.yaml in one step, so the ports stay closed', () => {
    const made = plan(byDefault(), withFilterOf(owner, deployed(byDefault()), C));
    expect([titles(made), rulesOn(made.worldAfter, C)?.closed]).toEqual([filtered(C), ALL]);
  });
});

it.each<Partial<ObservedMachine>>([
  { foreign_starrocks: ['the container starrocks-be of the cluster other'] },
  { unlisted_containers: 'error' },
  { docker: { known: false, reason: 'it does not answer' } },
])('a filter without a record stays where it may guard the nodes of others: %j', facts => {
  const desired = cluster([...THREE, { fe: null, be: 0, proxy: '' }]);
  const alone = withFilterOf(NO_CLUSTER, deployed(desired), D);
  const shared = withMachine(alone, D, machine => ({ ...machine, ...facts }));

  expect(titles(plan(desired, alone))).toEqual([`remove the packet filter on ${D}`]);
  expect(titles(plan(desired, shared))).not.toContain(`remove the packet filter on ${D}`);
  expect(describePacketFilters(readOnlyView(desired, shared))).toEqual([]);
});

describe('a single machine with data, but without containers and without a filter,', () => {
  const single = byDefault([{}]);
  const bare = withMachine(
    { ...deployed(single), cluster: unknownWithReason('no FE answers') },
    A,
    ({ packet_filter: _, ...machine }) => ({ ...machine, containers: [], listeners: [] }),
  );

  it('stays closed if it was reinstalled', () => {
    const { worldAfter } = plan(single, withNetwork(bare, A, { has_stamped_data: true }));
    expect([rulesOn(worldAfter, A)?.closed, questions(single, worldAfter)]).toEqual([ALL, []]);
  });

  it('warns its loaders, because it may never have had a filter', () => {
    const world = withNetwork(bare, A, { has_stamped_data: true });
    expect(rolloutDangers(single, world, plan(single, world).waves).join()).toContain(
      'lose the ports 8040, 8060, 9060',
    );
  });

  it('keeps its loaders if the data comes from an import', () => {
    const { worldAfter } = plan(single, withNetwork(bare, A, {}));
    expect(rulesOn(worldAfter, A)?.closed).toEqual(OF_NODES);
  });
});

it('a reinstalled machine gets its filter without a warning if the others have theirs', () => {
  const world = withMachine(
    withNetwork(deployed(byDefault()), C, { has_stamped_data: true }),
    C,
    ({ packet_filter: _, ...machine }) => ({ ...machine, containers: [], listeners: [] }),
  );
  const made = plan(byDefault(), world);
  expect(rulesOn(made.worldAfter, C)?.closed).toEqual(ALL);
  expect(rolloutDangers(byDefault(), world, made.waves).join()).not.toContain('lose the ports');
});

describe('a new cluster', () => {
  it('has every port without a login closed before its first node starts', () => {
    const made = plan(byDefault(), emptyWorld(byDefault()));
    const beforeFirstNode = made.waves.find(wave =>
      wave.steps.some(({ action }) => action === 'found'),
    );

    for (const host of [A, B, C])
      expect(
        rulesOn(
          beforeFirstNode?.worldBefore ?? made.waves[0]?.worldBefore ?? made.worldAfter,
          host,
        ),
      ).toMatchObject({
        closed: ALL,
        watched: [],
        members: [A, B, C],
      });
    expect([
      questions(byDefault(), made.worldAfter),
      titles(plan(byDefault(), made.worldAfter)),
    ]).toEqual([[], []]);
    expect(provePlan(byDefault(), emptyWorld(byDefault()), everything, made).problem).toBeNull();
  });

  it('closes the ports of each BE and compute node, and gives a machine without nodes no filter', () => {
    const world = deployed(
      byDefault([...THREE, { fe: null, be: 2, cn: '' }, { fe: null, be: 0, proxy: '' }]),
    );
    expect(rulesOn(world, D)?.closed).toEqual(
      [8040, 8060, 9050, 9060, 9070].flatMap(port => [port, port + 1, port + 2]),
    );
    expect([rulesOn(world, '10.0.0.5'), rulesOn(world, A)?.members]).toEqual([
      undefined,
      [A, B, C, D, '10.0.0.5'],
    ]);
  });

  it('is refused on a machine that cannot have a filter', () => {
    const world = withNetwork(emptyWorld(byDefault()), B, { obstacle: 'no-program' });
    const { problems } = plan(byDefault(), world);
    expect(problems).toMatchObject([{ code: 'E_FIREWALL', host: B }]);
    expect(problems[0]?.hint).toMatch(/nftables.*`firewall: false`/);
  });
});

describe('members', () => {
  const [three, four] = [byDefault(), byDefault(FOUR)];

  it('admits a new machine everywhere before it joins, with all its addresses', () => {
    const made = plan(
      four,
      withNetwork(meets(four, deployed(three)), D, { addresses: [D, '10.1.0.4'] }),
    );
    expect(titles(made)).toEqual([
      `prepare ${D}`,
      ...filtered(A, B, C, D),
      `add starrocks-be on ${D}`,
    ]);
    expect(rulesOn(made.worldAfter, A)?.members).toEqual([A, B, C, D, '10.1.0.4']);
    expectNobodyCutOff(made);
  });

  it('does so also if `--hosts` names only that machine, and gives the others nothing else', () => {
    const wider = cluster(FOUR, { firewall: { allow: ['10.5.0.0/24'] } });
    const made = plan(wider, meets(wider, deployed(three)), { hosts: new Set([D]) });
    expect(rulesOn(made.worldAfter, A)).toMatchObject({ members: [A, B, C, D], allow: [] });
    expectNobodyCutOff(made);
    expect(
      provePlan(wider, meets(wider, deployed(three)), { ...everything, hosts: new Set([D]) }, made)
        .problem,
    ).toBeNull();
  });

  it('starts no new node if a filter cannot be set, but goes on with a repair', () => {
    const broken = withFilter(deployed(three), A, { is_intact: false });
    expect(decideNext(readOnlyView(three, broken))).toMatchObject({ optional: true });
    expect(
      decideNext(
        readOnlyView(four, plan(four, meets(four, broken)).waves[1]?.worldBefore ?? broken),
      ),
    ).toEqual({
      kind: 'wave',
      title: 'set the packet filters',
      steps: expect.anything(),
    });
  });

  it('admits a removed machine until it is dropped, and then takes its own filter away', () => {
    const made = plan(three, becomes(three, four));
    expect(titles(made).slice(-4)).toEqual([
      ...filtered(A, B, C),
      `remove the packet filter on ${D}`,
    ]);
    expect([rulesOn(made.worldAfter, A)?.members, rulesOn(made.worldAfter, D)]).toEqual([
      [A, B, C],
      undefined,
    ]);
    expectNobodyCutOff(made);
  });

  it('admits the machine of a replaced proxy until that proxy is gone', () => {
    const proxy = { fe: null, be: 0, proxy: '' };
    const both = byDefault([...THREE, proxy, proxy]);
    const replaced = { ...both, hosts: both.hosts.filter(({ address }) => address !== D) };
    const made = plan(replaced, becomes(replaced, byDefault([...THREE, proxy])));

    const removal = made.waves.findLast(wave => wave.steps.some(({ host }) => host === D));
    expect(removal && rulesOn(removal.worldBefore, A)?.members).toContain(D);
    expect(rulesOn(made.worldAfter, A)?.members).not.toContain(D);
  });

  it('admits the new addresses of all machines before `recover` starts a node', () => {
    const moved = (text: string) => text.replaceAll('10.0.0.', '10.0.1.');
    const off = [A, B, C].reduce(
      (world, host) =>
        stopped(
          stopped(withBackends(world, host, { tablet_num: 30 }), host, 'starrocks-fe'),
          host,
          'starrocks-be',
        ),
      deployed(three),
    );
    const hosts = [A, B, C].flatMap(host => {
      const differing_file_texts = {
        'starrocks-fe.env': `HOST_IP=${host}\n`,
        'starrocks-be.env': `HOST_IP=${host}\n`,
      };
      return [
        [host, unknownWithReason('no route')],
        [
          moved(host),
          knownValue({ ...machineOf(off, host), file_hashes: {}, differing_file_texts }),
        ],
      ];
    });
    const world = {
      ...off,
      hosts: Object.fromEntries(hosts),
      leaving_hosts: three.hosts,
      cluster: unknownWithReason('no FE answers'),
    };

    const recovery = { lost: new Set<string>(), acceptsLoss: false };
    const made = plan(JSON.parse(moved(JSON.stringify(three))), world, {
      intent: 'recover',
      recovery,
    });
    const firstStart = made.waves.find(wave => wave.steps.some(({ action }) => action === 'wake'));
    for (const host of [A, B, C].map(moved))
      expect(firstStart && rulesOn(firstStart.worldBefore, host)?.members).toEqual(
        expect.arrayContaining([A, B, C].map(moved)),
      );
  });

  it('holds a new machine back also for `firewall: false`, while such a filter is left', () => {
    const away = cluster([{}, {}, { maintenance: true }, { fe: null }]);
    const made = plan(away, unreached(meets(away, deployed(three)), C));
    expect(made.postponed).toMatchObject([{ code: 'E_FIREWALL_WAITS', host: D }]);
    expect(titles(made)).not.toContain(`add starrocks-be on ${D}`);
  });

  it('keeps all addresses of a machine that does not answer', () => {
    const world = plan(
      three,
      withNetwork(deployed(three), C, { addresses: [C, '10.1.0.3'] }),
    ).worldAfter;
    const after = plan(allowing('10.5.0.1'), unreached(world, C)).worldAfter;
    expect(rulesOn(after, A)).toMatchObject({
      members: [A, B, C, '10.1.0.3'],
      allow: ['10.5.0.1'],
    });
  });

  it('takes nobody out while no leader lists the members', () => {
    const cold = [A, B, C].reduce(
      (world, host) => stopped(world, host, 'starrocks-fe'),
      deployed(four),
    );
    const world = withFilter(
      { ...meets(three, cold), cluster: unknownWithReason('no FE answers') },
      A,
      {
        is_intact: false,
      },
    );
    const [first] = steps(plan(three, world));
    expect(first?.operations).toMatchObject([{ filter: { machines: { [D]: [D] } } }]);
  });

  it('holds a new machine back while nodes run behind a filter that it cannot change', () => {
    const away = byDefault([{}, {}, { maintenance: true }, { fe: null }]);
    const world = unreached(meets(away, deployed(three)), C);
    const made = plan(away, world);
    expect(made.postponed).toMatchObject([{ code: 'E_FIREWALL_WAITS', host: D }]);
    expect(titles(made)).not.toContain(`add starrocks-be on ${D}`);

    const off = stopped(
      stopped(meets(away, deployed(three)), C, 'starrocks-fe'),
      C,
      'starrocks-be',
    );
    const joining = plan(away, unreached(off, C));
    expect(titles(joining)).toContain(`add starrocks-be on ${D}`);
    expect(rolloutDangers(away, unreached(off, C), joining.waves).join()).toContain(
      `Deploy as soon as ${C} is back.`,
    );
  });

  it.each(['converge', 'start'] as const)(
    'lets a machine that was away catch up before its nodes start: %s',
    intent => {
      const stale = machineOf(deployed(three), C).packet_filter;
      const world = stopped(withFilter(deployed(four), C, { ...stale }), C, 'starrocks-be');
      const made = plan(four, world, { intent });
      expect(titles(made).slice(0, 2)).toEqual([...filtered(C), `start starrocks-be on ${C}`]);
      expect(steps(made)[0]?.reason).toBe(`it must admit ${D}`);
      expect(describePacketFilters(readOnlyView(four, world))).toEqual([
        `The packet filter on ${C} needs a deploy: it must admit ${D}.`,
      ]);
    },
  );
});

describe('changes', () => {
  it('need no restart and no window', () => {
    const frozen = { ...allowing('10.5.0.0/24'), restart_window: 'never' };
    const made = plan(frozen, deployed(byDefault()), { isWindowClosed: true });
    expect([titles(made), made.postponed]).toEqual([filtered(A, B, C), []]);
  });

  it('keep the old port of a BE closed until it has restarted', () => {
    const moved = byDefault([{}, {}, { be_conf: 'moved' }]);
    Object.assign(moved.hosts[2]?.be[0]?.ports ?? {}, { be_port: 19_060 });

    const waiting = plan(moved, deployed(byDefault()), { isWindowClosed: true }).worldAfter;
    expect(rulesOn(waiting, C)?.closed).toEqual([...ALL, 19_060]);
    expect(rulesOn(plan(moved, waiting).worldAfter, C)?.closed).toEqual([
      8040, 8060, 9010, 9020, 9050, 9070, 19_060,
    ]);
  });

  it('remove the filters for `firewall: false`, but not the filter of another cluster that runs there', () => {
    const machines = cluster([...THREE, { fe: null, be: 0, proxy: '' }]);
    const world = withFilterOf('other', deployed({ ...machines, firewall: { allow: [] } }), D);
    expect(titles(plan(machines, world))).toEqual(
      [A, B, C].map(host => `remove the packet filter on ${host}`),
    );
  });

  it('reach no machine by a repair command, which only loads a lost filter again', () => {
    const world = withFilter(deployed(byDefault()), B, { is_intact: false });
    const made = plan(allowing('0.0.0.0/0'), world, { intent: 'restart', hosts: new Set([B]) });
    expect(titles(made)[0]).toBe(filtered(B)[0]);
    expect(rulesOn(made.worldAfter, B)).toMatchObject({ closed: ALL, allow: [] });
  });

  it.each(['damaged', 'missing'])(
    'give a machine whose record is %s the filter of the others at a repair',
    fault => {
      const filter = filterWithoutPorts(unfiltered.cluster);
      const world =
        fault === 'damaged'
          ? withFilter(deployed(allowing('10.5.0.1')), B, { filter, is_intact: false })
          : withMachine(
              deployed(allowing('10.5.0.1')),
              B,
              ({ packet_filter: _, ...machine }) => machine,
            );

      const made = plan(allowing('0.0.0.0/0'), world, { intent: 'restart', hosts: new Set([B]) });
      expect(rulesOn(made.worldAfter, B)).toMatchObject({
        closed: ALL,
        members: [A, B, C],
        allow: ['10.5.0.1'],
      });
      expect(titles(plan(allowing('10.5.0.1'), world, { hosts: new Set([A]) }))).toEqual([]);
    },
  );
});

describe('a cluster that has run without a filter', () => {
  const old = deployed(unfiltered);

  it('gets the ports of nodes closed, and a question about those of loaders', () => {
    const made = plan(byDefault(), old);
    expect(titles(made)).toEqual(filtered(A, B, C));
    expect(rulesOn(made.worldAfter, B)).toMatchObject({
      closed: OF_NODES,
      watched: [8040, 8060, 9060],
    });
    expect(questions(byDefault(), made.worldAfter)).toMatchSnapshot();
  });

  it('keeps a port open on all machines while an outsider uses it on one, and names each caller', () => {
    const connected = [
      { address: '10.5.0.7', port: 9020 },
      { address: '10.5.0.7', port: 9030 },
      { address: C, port: 9010 },
    ];
    const first = plan(byDefault(), withNetwork(old, A, { connected })).worldAfter;
    const later = withFilter(withNetwork(first, A, {}), B, {
      seen: [{ address: 'fd00::', port: 8040 }],
    });
    expect(rulesOn(first, C)?.watched).toEqual([8040, 8060, 9020, 9060]);

    expect(questions(byDefault(), first)[0]?.message).toContain('Seen there: 10.5.0.7 (9020).');
    expect(questions(byDefault(), first)[0]?.hint).toContain('`firewall: { trusted: [10.5.0.7] }`');
    expect(titles(plan(byDefault(), later))).toEqual([]);
    expect(questions(byDefault(), later)[0]?.hint).toMatch(
      /`firewall: { loaders: \["fd00::"\] }`.*`firewall: false`/,
    );
  });

  it('prints a line that admits every caller, also those that the message leaves out', () => {
    const seen = Array.from({ length: 25 }, (_, index) => ({
      address: `10.5.0.${index + 1}`,
      port: 8040,
    }));
    const world = withFilter(plan(byDefault(), old).worldAfter, A, { seen });
    expect(questions(byDefault(), world)[0]?.hint).toContain(
      seen.map(({ address }) => address).join(', '),
    );
  });

  it('offers no line for a crowd, and leaves a port scan out of the line', () => {
    const first = plan(byDefault(), old).worldAfter;
    const calls = (count: number, port: number) =>
      Array.from({ length: count }, (_, index) => ({ address: `10.5.0.${index + 1}`, port }));
    const hintFor = (change: object) =>
      questions(byDefault(), withFilter(first, A, change))[0]?.hint;

    expect(hintFor({ seen: calls(150, 8040) })).not.toContain('10.5.0.');
    expect(hintFor({ seen: calls(2, 8040), refused: calls(1, 9020) })).toMatch(
      /`firewall: { loaders: \[10.5.0.2\] }`.*Left out.*10.5.0.1/,
    );
  });

  it('keeps its loaders although its data has our stamp', () => {
    const stamped = [A, B, C].reduce(
      (world, host) => withNetwork(world, host, { has_stamped_data: true }),
      old,
    );
    expect(rulesOn(plan(byDefault(), stamped).worldAfter, A)?.closed).toEqual(OF_NODES);
  });

  it('leaves the ports of loaders open on a new machine too, because a load may be sent there', () => {
    const four = byDefault(FOUR);
    const made = plan(four, meets(four, plan(byDefault(), old).worldAfter));
    expect(rulesOn(made.worldAfter, D)?.watched).toEqual([8040, 8060, 9060]);
  });

  it('is closed by the decision, and stays closed when the line goes again', () => {
    const decided = plan(allowing(), plan(byDefault(), old).worldAfter);
    expect([rulesOn(decided.worldAfter, A)?.closed, decided.postponed]).toEqual([ALL, []]);

    const again = plan(byDefault(), decided.worldAfter);
    expect([titles(again), questions(byDefault(), again.worldAfter)]).toEqual([[], []]);
  });

  it('gets no first filter while the addresses of a member are unknown', () => {
    for (const world of [
      unreached(old, C),
      withNetwork(old, C, { addresses: [], obstacle: 'no-iproute' }),
    ]) {
      const made = plan(allowing(), world);
      expect(titles(made)).toEqual([]);
      expect(made.postponed.map(({ message }) => message).join()).toContain(C);
    }
  });

  it('still gets its repairs on a machine that cannot have a filter, which the run names', () => {
    const world = stopped(withNetwork(old, C, { obstacle: 'no-boot' }), C, 'starrocks-be');
    const made = plan(allowing(), world);
    expect(titles(made)).toEqual([...filtered(A, B), `start starrocks-be on ${C}`]);
    expect(made.postponed).toMatchObject([{ code: 'E_FIREWALL', host: C }]);
  });
});

it('`diagnose` names the refused outsiders, but neither members nor those that are allowed by now', () => {
  const desired = allowing('10.6.0.0/16');
  const refused = ['10.5.0.7', '10.6.1.1', B].map(address => ({ address, port: 8040 }));
  const world = withFilter(deployed(desired), A, {
    refused: [...refused, { address: '10.5.0.7', port: 9060 }],
  });

  expect(describePacketFilters(readOnlyView(desired, deployed(desired)))).toEqual([]);
  expect(describePacketFilters(readOnlyView(desired, world))).toMatchSnapshot();
});
