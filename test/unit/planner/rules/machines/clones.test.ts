import { describe, expect, it } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { makePlan, simulateRun } from '#deploy/planner/plan/plan.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import type { ObservedMachine } from '#deploy/planner/world/machines/observed-machine.ts';
import { quorumOf } from '#deploy/planner/world/nodes/quorum.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  cluster,
  deployed,
  emptyMachine,
  everything,
  type HostSketch,
  machineOf,
  plannedStatements,
  plannedSteps,
  stopped,
  withBackends,
  withMachine,
} from '../../plan/worlds.ts';

const [ORIGINAL, OTHER, COPY] = ['10.0.0.2', '10.0.0.3', '10.0.0.4'];
const NODES = ['starrocks-fe', 'starrocks-be'];
const three = cluster([{}, {}, {}]);
const four = (sketch: HostSketch = {}) => cluster([{}, {}, {}, sketch]);

const withIdentity = (world: World, address: string): World =>
  withMachine(withBackends(world, address, { tablet_num: 30 }), address, machine => ({
    ...machine,
    be: Object.fromEntries(
      Object.entries(machine.be).map(([name, data]) => [
        name,
        data && { ...data, owner_id: address },
      ]),
    ),
  }));

const healthy = [ORIGINAL, OTHER].reduce(withIdentity, deployed(three));
const down = (world: World, address: string): World =>
  NODES.reduce((at, name) => stopped(at, address, name), world);
const unreachable = (world: World, address: string): World => ({
  ...down(world, address),
  hosts: { ...world.hosts, [address]: unknownWithReason('no route to host') },
});

/** Puts the disks of the machine `from` at the address `to`. */
function withDisksOf(
  world: World,
  from: string,
  to: string,
  change: Partial<ObservedMachine> = {},
): World {
  const differing_file_texts = Object.fromEntries(
    NODES.map(name => [`${name}.env`, `HOST_IP=${from}\n`]),
  );
  const machine = {
    ...machineOf(down(healthy, from), from),
    file_hashes: {},
    differing_file_texts,
    ...change,
  };
  return { ...world, hosts: { ...world.hosts, [to]: knownValue(machine) } };
}

function refusals(desired: ClusterJson, world: World, request = everything) {
  const { problems, postponed } = simulateRun(desired, world, request);
  return [...problems, ...postponed];
}

const codes = (...given: Parameters<typeof refusals>) =>
  refusals(...given).map(({ code, host }) => `${code} ${host}`);
const commands = (desired: ClusterJson, world: World) =>
  refusals(desired, world)[0]
    ?.hint.split('`')
    .filter((_, at) => at % 2 === 1);
const memberChanges = (desired: ClusterJson, world: World) =>
  plannedStatements(desired, world).flatMap(one =>
    'port' in one ? `${one.kind} ${one.host}` : [],
  );

describe.each([
  ['runs', healthy],
  ['is stopped', down(healthy, ORIGINAL)],
  ['is unreachable', unreachable(healthy, ORIGINAL)],
])('a clone of a machine that %s', (_, before) => {
  it.each([
    ['a BE', { fe: null }],
    ['an FE', { be: 0 }],
    ['both', {}],
  ])('is refused as %s, and takes over nothing', (_role, sketch) => {
    const [desired, world] = [four(sketch), withDisksOf(before, ORIGINAL, COPY)];
    expect(codes(desired, world).filter(one => one.endsWith(COPY))).toEqual([`E_CLONE ${COPY}`]);
    expect(memberChanges(desired, world)).toEqual([]);
    expect(plannedSteps(desired, world).filter(({ host }) => host === COPY)).toEqual([]);
  });

  it('joins as a new machine once its data is gone, although its files have the old address', () => {
    const { fe, be, containers } = emptyMachine();
    const world = withDisksOf(before, ORIGINAL, COPY, { fe, be, containers });
    const desired = four({ fe: 'observer' });
    expect(memberChanges(desired, world)).toEqual([`addObserver ${COPY}`, `addBackend ${COPY}`]);
    expect(
      provePlan(desired, world, everything, makePlan(desired, world, everything)).problem,
    ).toBeNull();
  });
});

describe('a clone', () => {
  const cloned = withDisksOf(down(healthy, ORIGINAL), ORIGINAL, COPY);

  it('does not keep a deploy from starting the original', () => {
    const started = plannedSteps(four(), cloned).filter(({ action }) => action === 'start');
    expect(started.map(({ host, service }) => `${host} ${service}`)).toEqual(
      NODES.map(name => `${ORIGINAL} ${name}`),
    );
  });

  it('is refused by `register`, and not by `stop`', () => {
    expect(codes(four(), cloned, { ...everything, intent: 'register' })).toEqual([
      `E_CLONE ${COPY}`,
    ]);
    expect(
      codes(four(), cloned, { ...everything, intent: 'stop', hosts: new Set([COPY]) }),
    ).toEqual([]);
  });

  it('has no vote after a full stop, and leaves the original its vote', () => {
    const dark = {
      ...['10.0.0.1', OTHER].reduce(down, cloned),
      cluster: unknownWithReason('no FE answers'),
    };
    const { voters } = quorumOf(readOnlyView(four(), dark));
    expect(voters.map(({ address, vote }) => [address, vote])).toEqual(
      three.hosts.map(one => [one.address, 'possible']),
    );
    expect(codes(four(), dark)).toEqual([`E_CLONE ${COPY}`]);
  });

  it('is refused at the address of a member whose machine it replaces', () => {
    const world = withDisksOf(down(healthy, OTHER), ORIGINAL, OTHER);
    expect(codes(three, world)).toEqual([`E_CLONE ${OTHER}`]);
    expect(codes(three, unreachable(world, ORIGINAL))).toContain(`E_CLONE ${OTHER}`);
  });

  it('is refused beside an original that has a new address itself', () => {
    const desired = JSON.parse(JSON.stringify(four()).replaceAll(ORIGINAL, '10.0.0.9'));
    const world = withDisksOf(unreachable(cloned, ORIGINAL), ORIGINAL, '10.0.0.9');
    expect(codes(desired, { ...world, leaving_hosts: three.hosts.slice(1, 2) })).toEqual([
      'E_CLONE null',
    ]);
  });

  it('is recognised if it is declared with none of the nodes of its original', () => {
    const file_hashes = { 'starrocks-fe.env': 'same' };
    const file = {
      path: 'starrocks-fe.env',
      sha256: 'same',
      mode: '0644',
      service: 'starrocks-fe',
    } as const;
    const sketch = four({ fe: null });
    const hosts = sketch.hosts.map(one =>
      one.address === ORIGINAL ? { ...one, files: [file] } : one,
    );
    const before = withMachine(healthy, ORIGINAL, one => ({ ...one, file_hashes }));
    const world = withDisksOf(before, ORIGINAL, COPY, {
      file_hashes,
      differing_file_texts: {},
      be: {},
      containers: [],
    });
    expect(codes({ ...sketch, hosts }, world)).toEqual([`E_CLONE ${COPY}`]);
  });

  it('is emptied by two commands if all is in deploy_dir', () => {
    expect(commands(four({ fe: null }), cloned)).toEqual([
      'docker rm -f starrocks-fe starrocks-be',
      'mv -T /opt/starrocks-ha /opt/starrocks-ha.from-10.0.0.2',
    ]);
  });

  it('keeps a node of its own if only the folders of another node were copied', () => {
    const { fe } = machineOf(healthy, OTHER);
    const differing_file_texts = { 'starrocks-be.env': `HOST_IP=${ORIGINAL}\n` };
    const world = withDisksOf(down(healthy, OTHER), ORIGINAL, OTHER, { fe, differing_file_texts });
    expect(commands(three, world)).toEqual([
      'docker rm -f starrocks-be',
      expect.stringMatching(/^mkdir .* \/opt\/starrocks-ha\/data\/be-0\/storage\/\*$/),
      'rm -rf /opt/starrocks-ha/state/be /opt/starrocks-ha/starrocks-be.env',
    ]);
  });
});

describe('machines that take over addresses are no clones', () => {
  const before = cluster([{}, { fe: null }, { fe: null }]);
  const silent = [ORIGINAL, OTHER].reduce(
    down,
    [ORIGINAL, OTHER].reduce(withIdentity, deployed(before)),
  );
  const move = (world: World, from: string, to: string): World => {
    const { fe, containers } = machineOf(silent, from);
    return withDisksOf(world, from, to, { fe, containers });
  };

  it('if two have swapped theirs, also when a run has started only one of them', () => {
    const swapped = move(move(silent, ORIGINAL, OTHER), OTHER, ORIGINAL);
    const halfway = withMachine(swapped, ORIGINAL, one => ({ ...one, differing_file_texts: {} }));
    expect([codes(before, swapped), codes(before, halfway)]).toEqual([[], []]);
  });

  it('if one has moved to the address that another one has left', () => {
    const desired = JSON.parse(JSON.stringify(before).replaceAll(OTHER, COPY));
    const shifted = unreachable(move(move(silent, ORIGINAL, COPY), OTHER, ORIGINAL), OTHER);
    const world = { ...shifted, leaving_hosts: before.hosts.slice(2) };
    expect(codes(desired, world)).toEqual([]);
    expect(memberChanges(desired, world)).toEqual([
      `moveBackend ${ORIGINAL}`,
      `moveBackend ${OTHER}`,
    ]);
  });
});

describe('a copy that takes the place of its stopped original', () => {
  const replaced = { ...four(), hosts: four().hosts.filter(({ address }) => address !== ORIGINAL) };
  const leaving_hosts = three.hosts.filter(({ address }) => address === ORIGINAL);
  const withCopy = (world: World) => ({ ...withDisksOf(world, ORIGINAL, COPY), leaving_hosts });

  it('is refused while the original answers, which stays a member', () => {
    const world = withCopy(down(healthy, ORIGINAL));
    expect([codes(replaced, world), plannedSteps(replaced, world)]).toEqual([
      [`E_CLONE ${COPY}`],
      [],
    ]);
  });

  it('keeps the BE once the original is switched off', () => {
    const world = withCopy(unreachable(healthy, ORIGINAL));
    expect(codes(replaced, world)).toEqual([]);
    expect(
      makePlan(replaced, world, everything).waves.flatMap(({ steps }) =>
        steps.map(({ action }) => action),
      ),
    ).toContain('readdress');
  });
});
