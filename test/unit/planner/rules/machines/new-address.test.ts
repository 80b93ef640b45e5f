import { describe, expect, it } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { invariantViolations } from '#deploy/planner/prove/invariants.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import { summarizeLivePlan } from '#deploy/planner/review/headline.ts';
import type { ObservedMachine } from '#deploy/planner/world/machines/observed-machine.ts';
import { nodeServicesOf } from '#deploy/planner/world/nodes/placement.ts';
import {
  statementWithRegisteredAddress,
  withBackendAddressesFromConfig,
} from '#deploy/planner/world/nodes/renamed-members.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { renderRunSummaryScreen } from '#deploy/report/run-screen.ts';
import { reportOf } from '../../../report/days.ts';
import {
  cluster,
  deployed,
  everything,
  plannedStatements,
  plannedSteps,
  rowsOf,
  stopped,
  withBackends,
  withRows,
} from '../../plan/worlds.ts';

const [OLD, NEW] = ['10.0.0.2', '10.0.0.9'];

const readdressed = (before: ClusterJson, old = OLD): ClusterJson =>
  JSON.parse(JSON.stringify(before).replaceAll(old, NEW));

const three = cluster([{}, {}, {}]);
const desired = readdressed(three);

interface Change {
  readonly before?: ClusterJson;
  readonly old?: string;
  /** Its nodes answer at the old address. */
  readonly isAlive?: boolean;
  readonly machine?: (machine: ObservedMachine) => ObservedMachine;
}

/** A machine has another address since its reboot, and nothing answers at the old one. */
function moved({
  before = three,
  old = OLD,
  isAlive = false,
  machine = one => one,
}: Change = {}): World {
  const full = withBackends(deployed(before), old, { tablet_num: 30 });
  const leaving = before.hosts.filter(({ address }) => address === old);
  const services = leaving.flatMap(nodeServicesOf).map(({ name }) => name);
  const world = isAlive ? full : services.reduce((at, service) => stopped(at, old, service), full);
  const { [old]: answer, ...hosts } = world.hosts;
  if (answer?.known !== true) throw new Error('the machine answers');
  const texts = Object.fromEntries(
    services.map(name => [`${name}.env`, `HOST_IP=${old}\nFE_INDEX=0\n`]),
  );
  const now = knownValue(
    machine({ ...answer.value, file_hashes: {}, differing_file_texts: texts }),
  );
  return {
    ...world,
    leaving_hosts: leaving,
    hosts: { ...hosts, [old]: unknownWithReason('no route to host'), [NEW]: now },
  };
}

const planOf = (world: World, wanted = desired) => makePlan(wanted, world, everything);

const statements = (world: World, wanted = desired) =>
  plannedStatements(wanted, world).filter(one => 'host' in one);

const refused = (world: World, wanted = desired) => {
  const { waves, problems } = planOf(world, wanted);
  return [waves.length, ...problems.map(({ code, host }) => `${code} ${host}`)];
};

const hintOf = (world: World, wanted = desired) => planOf(world, wanted).problems[0]?.hint;

describe('a machine with a new address', () => {
  it('keeps its BE with its tablets, and its FE rejoins', () => {
    expect(planOf(moved()).problems).toEqual([]);
    expect(statements(moved())).toEqual([
      { kind: 'moveBackend', host: OLD, port: 9050, new_address: NEW },
      { kind: 'addFollower', host: NEW, port: 9010 },
      { kind: 'dropFollower', host: OLD, port: 9010 },
    ]);
  });

  it('gets its BE moved and its FE added again also if it is the master_host', () => {
    const founder = '10.0.0.1';
    const wanted = readdressed(three, founder);
    const world = withRows(moved({ old: founder }), rows => ({
      ...rows,
      leader: '10.0.0.3',
      frontends: rows.frontends.map(row => ({
        ...row,
        role: row.host === '10.0.0.3' ? 'LEADER' : 'FOLLOWER',
      })),
    }));
    expect([wanted.master_host, planOf(world, wanted).problems]).toEqual([NEW, []]);
    expect(statements(world, wanted).map(({ kind }) => kind)).toEqual([
      'moveBackend',
      'addFollower',
      'dropFollower',
    ]);
  });

  it('gets a plan that passes the safety check, whatever fails in between', () => {
    const world = moved();
    expect(provePlan(desired, world, everything, planOf(world)).problem).toBeNull();
  });

  it('fails the safety check if its BE, which has data, would be added as a new BE', () => {
    const world = moved();
    const [step] = planOf(world)
      .waves.flatMap(wave => wave.steps)
      .filter(one => one.action === 'readdress');
    if (step === undefined) throw new Error('there is such a step');
    const anew = { kind: 'sql', statement: { kind: 'addBackend', host: NEW, port: 9050 } } as const;
    expect(
      invariantViolations(desired, { world, downMachinesByAddress: {} }, [
        { ...step, operations: [anew] },
      ]),
    ).toEqual([expect.stringContaining('a BE with data is registered again')]);
  });

  it('is still recognised after a run was killed between the two MODIFY BACKEND HOST statements', () => {
    const halfway = withRows(moved(), rows => {
      const backends = rows.backends.map(row =>
        row.host === OLD ? { ...row, host: `::ffff:${NEW}` } : row,
      );
      return withBackendAddressesFromConfig({ ...rows, backends }, desired.hosts);
    });
    const statement = { kind: 'moveBackend', host: NEW, port: 9050, new_address: NEW } as const;
    expect(statements(halfway)[0]).toEqual(statement);
    expect(statementWithRegisteredAddress(statement, rowsOf(halfway)).host).toBe(`::ffff:${NEW}`);
  });

  it('needs no BE address change once somebody has registered the BE by its host name', () => {
    const told = withRows(moved(), rows => {
      const backends = rows.backends.map(row =>
        row.host === OLD ? { ...row, host: 'be2.example' } : row,
      );
      return withBackendAddressesFromConfig(
        { ...rows, backends, ip_by_host_name: { 'be2.example': NEW } },
        desired.hosts,
      );
    });
    expect(planOf(told).problems).toEqual([]);
    expect(statements(told).map(({ kind }) => kind)).toEqual(['addFollower', 'dropFollower']);
  });
});

describe("a change of a machine's address is refused", () => {
  it('while nodes are alive at the old address, and the hint says to write that address again', () => {
    const world = moved({ isAlive: true });
    expect(refused(world)).toEqual([0, `E_ADDRESS_ALIVE ${NEW}`, `E_ADDRESS_ALIVE ${NEW}`]);
    expect(hintOf(world)).toContain(`Write \`address: ${OLD}\` again`);
    expect(hintOf(world)).toMatch(/a copy .* `recover`/);
  });

  it.each([
    ['a leader answers, as an FE does at both addresses of its machine', true, 'E_ADDRESS_ALIVE'],
    ['none does', false, 'E_ADDRESS_MOVED'],
  ])('for all machines at once, from IPv4 to IPv6, if %s', (_name, leads, code) => {
    const before = deployed(three);
    const hosts = three.hosts.map(host => {
      const answer = before.hosts[host.address];
      if (answer?.known !== true) throw new Error('the machine answers');
      const texts = Object.fromEntries(
        nodeServicesOf(host).map(({ name }) => [`${name}.env`, `HOST_IP=${host.address}\n`]),
      );
      return [
        host.address.replace('10.0.0.', 'fd00::'),
        knownValue({ ...answer.value, file_hashes: {}, differing_file_texts: texts }),
      ] as const;
    });
    const world = {
      ...before,
      hosts: Object.fromEntries(hosts),
      ...(!leads && { cluster: unknownWithReason('no FE answers') }),
    };
    const { waves, problems } = planOf(
      world,
      JSON.parse(JSON.stringify(three).replaceAll('10.0.0.', 'fd00::')),
    );
    expect(waves).toEqual([]);
    expect(problems.map(one => one.code)).toContain(code);
  });

  it('if its BE shows an older copy, so that the row with its tablets is not drained meanwhile', () => {
    const possibly_older_folders = [
      { path: '/data', evidence: 'stamp', epoch_seconds: 2 },
    ] as const;
    const data = {
      storage: 'whole',
      cluster_id: 'new',
      joined_cluster_id: 'new',
      possibly_older_folders,
    } as const;
    const { waves } = planOf(moved({ machine: one => ({ ...one, be: { 'starrocks-be': data } }) }));
    expect(waves).toEqual([]);
  });

  it('if the machine holds data of another cluster', () => {
    const foreign = {
      'starrocks-be': { storage: 'whole' as const, cluster_id: '7', joined_cluster_id: '7' },
    };
    expect(refused(moved({ machine: one => ({ ...one, be: foreign }) }))).toEqual([
      0,
      `E_FOREIGN_CLUSTER_ID ${NEW}`,
    ]);
  });

  it('if its former BE cannot be identified, because StarRocks would delete the tablets of a new BE', () => {
    const world = moved({ machine: ({ differing_file_texts: _, ...one }) => one });
    expect(refused(world)).toEqual([0, `E_ADDRESS_MOVED ${NEW}`]);
    expect(hintOf(world)).toContain(`ALTER SYSTEM MODIFY BACKEND HOST "${OLD}" TO "NAME"`);
  });

  it('if a killed run has begun the change in StarRocks, and cluster.yaml has the old address again', () => {
    const before = moved();
    const { [NEW]: machine = unknownWithReason(''), ...hosts } = before.hosts;
    const back = withRows(
      { ...before, leaving_hosts: [], hosts: { ...hosts, [OLD]: machine } },
      rows => ({
        ...rows,
        backends: rows.backends.map(row =>
          row.host === OLD ? { ...row, host: `::ffff:${NEW}` } : row,
        ),
      }),
    );
    expect(refused(back, three)).toEqual([
      0,
      `E_ADDRESS_MOVED ${OLD}`,
      `E_UNKNOWN_MEMBER ::ffff:${NEW}`,
    ]);
  });

  it('if no leader answers to record the new address', () => {
    const one = cluster([{}], { default_replication_num: 1 });
    const wanted = readdressed(one, '10.0.0.1');
    const world = {
      ...moved({ before: one, old: '10.0.0.1' }),
      cluster: unknownWithReason('no FE answers'),
    };
    expect(refused(world, wanted)).toEqual([0, `E_ADDRESS_MOVED ${NEW}`]);
    expect(hintOf(world, wanted)).toContain('Give the machine its address 10.0.0.1 back');
    expect(hintOf(world, wanted)).toMatch(/repair -- recover/);
  });
});

it('the only FE starts at its new address once a person has recovered its metadata there', () => {
  const one = cluster([{}], { default_replication_num: 1 });
  const recovered = moved({
    before: one,
    old: '10.0.0.1',
    machine: machine => ({
      ...machine,
      fe: { ...machine.fe, node_name: `${NEW}_9010_1798268720626` },
    }),
  });
  const { waves, problems } = planOf(
    { ...recovered, cluster: unknownWithReason('no FE answers') },
    readdressed(one, '10.0.0.1'),
  );
  expect([problems, waves[0]?.title]).toEqual([
    [],
    'start all followers together, because no leader answers',
  ]);
});

it('the plan for a new address does not describe the old address as a removed machine', () => {
  const { headline, dangers } = summarizeLivePlan(desired, moved(), plannedSteps(desired, moved()));
  expect(dangers).toEqual([]);
  expect(headline).toContain(`registers BEs with the new address ${NEW}`);
  expect(headline).not.toContain('removes');
});

it('after a full stop, the other followers start first, and then the FE with a new address joins', () => {
  const dark = ['10.0.0.1', '10.0.0.3'].reduce(
    (at, host) => stopped(at, host, 'starrocks-fe'),
    moved(),
  );
  const [first] = planOf({ ...dark, cluster: unknownWithReason('no FE answers') }).waves.filter(
    ({ title }) => title.startsWith('start all followers'),
  );
  expect(first?.steps.map(({ host }) => host)).toEqual(['10.0.0.1', '10.0.0.3']);
});

describe('several BEs of a machine whose address changes', () => {
  const before = cluster([{}, { be: 2 }, {}]);
  const wanted = readdressed(before);

  it('get the new address one at a time, because MODIFY BACKEND HOST takes no port', () => {
    const moves = planOf(moved({ before }), wanted).waves.filter(wave =>
      wave.steps.some(step => step.action === 'readdress'),
    );
    expect(moves.map(wave => wave.steps.map(step => step.service))).toEqual([
      ['starrocks-be'],
      ['starrocks-be-1'],
    ]);
  });

  it('are refused the new address if one of them is also removed or gets another port', () => {
    expect(refused(moved({ before }))).toEqual([
      0,
      `E_UNDECLARED ${NEW}`,
      `E_ADDRESS_MOVED ${NEW}`,
    ]);
    const ported = JSON.parse(JSON.stringify(wanted).replaceAll('9051', '9151'));
    expect(refused(moved({ before }), ported)).toContain(`E_BE_PORT_MOVED ${NEW}`);
  });
});

it('`status` names one cause and one whole deploy for the FE and the BE of a machine with a new address', () => {
  const report = reportOf('status', desired, moved());
  expect(report.diagnoses.map(({ code, ways_out }) => [code, ways_out])).toEqual(
    Array(2).fill(['D_OLD_ADDRESS', [[{ run: 'deploy' }]]]),
  );
  expect(renderRunSummaryScreen(report, 'never').match(/^[✗!] .{22}/gm)).toEqual([
    `✗ FE and BE on ${NEW}:`,
  ]);
});
