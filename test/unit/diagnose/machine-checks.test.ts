import { describe, expect, it } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { evaluatePreflight, probesForPreflightChecks } from '#deploy/diagnose/machine-checks.ts';
import type { ConnectResult } from '#deploy/planner/conditions/condition.ts';
import { makePlan, type ParallelStepWave } from '#deploy/planner/plan/plan.ts';
import type { World } from '#deploy/planner/world/world.ts';
import type { ProbeAnswer } from '#deploy/remote/machine/observation/probe.ts';
import { good, wellMachine } from '../planner/conditions/examined.ts';
import {
  cluster,
  deployed,
  emptyWorld,
  everything,
  holding,
  MOVING,
  stopped,
} from '../planner/plan/worlds.ts';

const desired = cluster([{}, {}, { fe: null }]);
const compiled = { cluster: desired, filesByHost: new Map() };
const world: World = {
  ...emptyWorld(desired),
  hosts: Object.fromEntries(desired.hosts.map(host => [host.address, knownValue(wellMachine())])),
};

const answer = (
  facts: Record<string, string> = {},
  connectResults: Record<string, ConnectResult> = {},
): ProbeAnswer => ({
  containers: {},
  logs: [],
  machineFacts: { ...good, ...facts },
  connectResultsByTarget: connectResults,
});

const answers = (changed: Record<string, ProbeAnswer> = {}) =>
  new Map(desired.hosts.map(({ address }) => [address, changed[address] ?? answer()]));

const waves = (
  ...steps: (readonly ['add' | 'restart' | 'reboot' | 'start' | 'label', string])[]
): Pick<ParallelStepWave, 'steps'>[] => [
  {
    steps: steps.map(([action, host]) => ({
      action,
      host,
      service: 'starrocks-be',
      reason: '',
      operations: [],
      gates: [],
      outage: null,
    })),
  },
];
const all = waves(...desired.hosts.map(({ address }) => ['add', address] as const));

const asked = (from: World = world, what = all) =>
  [...probesForPreflightChecks(desired, from, what)].flatMap(([address, all]) =>
    all.flatMap(one => (one.kind === 'tcp' ? [`${address} ${one.address}:${one.port}`] : [])),
  );

describe('the preflight check of a deploy', () => {
  it('passes machines that meet every requirement', () => {
    expect(evaluatePreflight(compiled, world, answers())).toEqual({ problems: [], warnings: [] });
  });

  it('probes from each machine the ports of the other machines that its nodes need', () => {
    const from = (address: string): string[] =>
      asked().flatMap(way =>
        way.startsWith(`${address} `) ? [way.slice(address.length + 1)] : [],
      );
    const at = (address: string, ...ports: number[]): string[] =>
      ports.map(port => `${address}:${port}`);
    expect(from('10.0.0.1').toSorted()).toEqual([
      ...at('10.0.0.2', 8030, 8040, 8060, 9010, 9020, 9030, 9050, 9060),
      ...at('10.0.0.3', 8040, 8060, 9050, 9060),
    ]);
    // It has a BE and no FE.
    expect(from('10.0.0.3').toSorted()).toEqual(
      ['10.0.0.1', '10.0.0.2'].flatMap(address => at(address, 8030, 8040, 8060, 9020, 9030, 9060)),
    );
  });

  it.each([7, 120])(
    'tries the last of %i machines with all others, in both directions, when it is added',
    count => {
      const sketches = Array.from({ length: count }, (_, at) => (at < 3 ? {} : { fe: null }));
      const [before, after] = [deployed(cluster(sketches.slice(0, -1))), cluster(sketches)];
      const added = `10.0.0.${count}`;
      const grown = { ...before, hosts: { ...before.hosts, [added]: knownValue(wellMachine()) } };
      const pairs = [...probesForPreflightChecks(after, grown, waves(['add', added]))].flatMap(
        ([from, questions]) =>
          questions.flatMap(one => (one.kind === 'tcp' ? `${from}>${one.address}` : [])),
      );
      const others = after.hosts.slice(0, -1).map(({ address }) => address);
      expect(new Set(pairs)).toEqual(
        new Set(others.flatMap(other => [`${other}>${added}`, `${added}>${other}`])),
      );
    },
  );

  it('tries the connections of a machine that gets a further node, and those to it', () => {
    const sources = asked(deployed(desired), waves(['add', '10.0.0.2'])).map(
      way => way.split(' ')[0],
    );
    expect(new Set(sources)).toEqual(new Set(desired.hosts.map(({ address }) => address)));
  });

  it('refuses a new machine for a port of clones, but between deployed machines only warns of it', () => {
    const told = (from: World, port: number) => {
      const blocked = new Map([['10.0.0.2', answer({}, { [`10.0.0.3:${port}`]: 'timeout' })]]);
      const { problems, warnings } = evaluatePreflight(compiled, from, blocked);
      return [
        problems.map(({ code }) => code),
        warnings.filter(text => text.includes(`10.0.0.3:${port}`)).length,
      ];
    };
    const running = deployed(desired);
    const grown = {
      ...running,
      hosts: { ...running.hosts, '10.0.0.3': knownValue(wellMachine()) },
    };
    expect(told(grown, 8040)).toEqual([['E_BLOCKED'], 0]);
    expect(told(running, 8040)).toEqual([[], 1]);
    expect(told(running, 8060)).toEqual([['E_BLOCKED'], 0]);
  });

  it('names every blocked port in one short sentence when thirty machines are shut', () => {
    const many = cluster(Array.from({ length: 30 }, (_, at) => (at < 3 ? {} : { fe: null })));
    const hosts = Object.fromEntries(
      many.hosts.map(({ address }) => [address, knownValue(wellMachine())]),
    );
    const ways = many.hosts.flatMap(({ address }) =>
      [8040, 9060].map(port => [`${address}:${port}`, 'timeout']),
    );
    const shut = new Map([['10.0.0.30', answer({}, Object.fromEntries(ways))]]);
    const { problems } = evaluatePreflight(
      { cluster: many, filesByHost: new Map() },
      { ...world, hosts },
      shut,
    );
    expect(problems[0]?.message).toContain(
      '10.0.0.4:8040 (be_http_port), and 50 more: 8040, 9060 on 25 machines.',
    );
  });

  it('probes no ports of an unreachable machine', () => {
    const away = {
      ...world,
      hosts: { ...world.hosts, '10.0.0.2': unknownWithReason('it is off') },
    };
    expect(asked(away).filter(way => way.includes('10.0.0.2'))).toEqual([]);
  });

  it('refuses a BE on a processor without AVX2', () => {
    const { problems } = evaluatePreflight(
      compiled,
      world,
      answers({ '10.0.0.2': answer({ avx2: 'no' }) }),
    );
    expect(problems).toEqual([
      expect.objectContaining({ code: 'E_NO_AVX2', host: '10.0.0.2', step: 'plan' }),
    ]);
  });

  it.each(['timeout', 'unreachable'] as const)(
    'refuses the deploy when a connection between machines ends in %s',
    reach => {
      const { problems } = evaluatePreflight(
        compiled,
        world,
        answers({ '10.0.0.2': answer({}, { '10.0.0.1:9010': reach }) }),
      );
      expect(problems).toEqual([
        expect.objectContaining({
          code: 'E_BLOCKED',
          host: '10.0.0.2',
          message: expect.stringMatching(
            /^10\.0\.0\.2 cannot reach 10\.0\.0\.1:9010 \(edit_log_port\)\. /,
          ),
        }),
      ]);
    },
  );

  it.each(['open', 'refused', 'unknown'] as const)(
    'passes when a connection between machines is %s',
    reach => {
      const { problems } = evaluatePreflight(
        compiled,
        world,
        answers({ '10.0.0.2': answer({}, { '10.0.0.1:9010': reach }) }),
      );
      expect(problems).toEqual([]);
    },
  );

  it('warns of swap, huge pages and slow name lookups without refusing the deploy', () => {
    const slow = answer({
      reverse_lookup: 'hangs',
      swap_kib: '100',
      huge_pages: '[always] never',
      somaxconn: '1',
    });
    const { problems, warnings } = evaluatePreflight(
      compiled,
      world,
      answers({ '10.0.0.1': slow }),
    );
    expect(problems).toEqual([]);
    expect(warnings).toEqual([
      expect.stringMatching(/^10\.0\.0\.1 has 100 KiB of swap\. .*: `sudo swapoff -a/),
      expect.stringMatching(/^Transparent huge pages are set to always on 10\.0\.0\.1\./),
      expect.stringMatching(/^A look-up of the name of 10\.0\.0\.1 there does not answer/),
    ]);
  });

  it('does not warn of a limit that cluster.yaml has lowered already', () => {
    const limited = answers({
      '10.0.0.1': answer({ docker_nofile: '20000', docker_caps: '00000000a80425fb' }),
    });
    const lowered = new Map([['10.0.0.1', new Map([['.env', Buffer.from('NOFILE=20000\n')]])]]);
    expect(evaluatePreflight(compiled, world, limited).warnings).toEqual([
      expect.stringContaining('20000 open files'),
    ]);
    expect(
      evaluatePreflight({ cluster: desired, filesByHost: lowered }, world, limited).warnings,
    ).toEqual([]);
  });

  it('neither refuses nor warns when the probes got no answer', () => {
    expect(evaluatePreflight(compiled, world, new Map())).toEqual({ problems: [], warnings: [] });
  });

  const watched = cluster([{}, { be: 2 }, { fe: null, be: 0, tools: '' }]);

  it('probes whether the monitoring machine reaches every FE and BE', () => {
    expect(probesForPreflightChecks(watched, world, all).get('10.0.0.3')).toEqual([
      { kind: 'tcp', address: '10.0.0.1', port: 8030 },
      { kind: 'tcp', address: '10.0.0.1', port: 8040 },
      { kind: 'tcp', address: '10.0.0.2', port: 8030 },
      { kind: 'tcp', address: '10.0.0.2', port: 8040 },
      { kind: 'tcp', address: '10.0.0.2', port: 8041 },
    ]);
    expect([
      ...probesForPreflightChecks(
        watched,
        deployed(watched),
        waves(['restart', '10.0.0.1']),
      ).keys(),
    ]).toEqual(['10.0.0.1']);
  });

  it('warns, and does not stop, where Prometheus cannot reach a node', () => {
    const blind = answer(
      {},
      { '10.0.0.1:8040': 'timeout', '10.0.0.2:8030': 'unreachable', '10.0.0.2:8041': 'refused' },
    );
    expect(
      evaluatePreflight(
        { cluster: watched, filesByHost: new Map() },
        world,
        answers({ '10.0.0.3': blind }),
      ),
    ).toMatchSnapshot({
      problems: [],
    });
  });

  it('warns where HAProxy cannot reach an FE', () => {
    const behind = cluster([{}, { fe: null, be: 0, proxy: '' }]);
    const blind = answer({}, { '10.0.0.1:9030': 'timeout', '10.0.0.1:8030': 'open' });
    expect(
      probesForPreflightChecks(behind, world, all)
        .get('10.0.0.2')
        ?.map(one => 'port' in one && one.port),
    ).toEqual([9030, 8030, 8040]);
    expect(
      evaluatePreflight(
        { cluster: behind, filesByHost: new Map() },
        world,
        answers({ '10.0.0.2': blind }),
      ).warnings,
    ).toMatchSnapshot();
  });

  describe('the virtual IP address for clients', () => {
    const front = { fe: null, be: 0, proxy: '', keepalived: '' };
    const behind = cluster([{}, front, front]);
    const refusals = (reach: Record<string, ConnectResult>, from: World = world) =>
      evaluatePreflight(
        { cluster: behind, filesByHost: new Map() },
        from,
        answers({ '10.0.0.2': answer({}, reach) }),
      ).problems.map(({ code, message }) => `${code} ${message}`);
    const tried = (from: World) =>
      probesForPreflightChecks(behind, from, all)
        .get('10.0.0.2')
        ?.flatMap(one => (one.kind === 'tcp' && one.address === MOVING ? one.port : []));

    it('is refused if a machine answers there, even with a closed port', () => {
      const taken =
        'E_ADDRESS_TAKEN 10.0.0.2 gets an answer from 10.0.0.100, so a machine has that address. keepalived would take it away from that machine.';
      expect(tried(world)).toEqual([3306, 22]);
      expect(refusals({ [`${MOVING}:3306`]: 'refused' })).toEqual([taken]);
      expect(refusals({ [`${MOVING}:3306`]: 'timeout', [`${MOVING}:22`]: 'open' })).toEqual([
        taken,
      ]);
      expect(refusals({ [`${MOVING}:3306`]: 'timeout', [`${MOVING}:22`]: 'unreachable' })).toEqual(
        [],
      );
    });

    it("is neither probed nor refused as in use once the cluster's own keepalived runs with it", () => {
      expect(tried(holding(world, '10.0.0.3'))).toEqual([]);
      expect(refusals({ [`${MOVING}:3306`]: 'open' }, holding(world, '10.0.0.3'))).toEqual([]);
    });
  });

  it('does not probe a machine in maintenance', () => {
    const resting = cluster([{}, { maintenance: true }, { fe: null }]);
    expect([...probesForPreflightChecks(resting, world, all).keys()]).toEqual([
      '10.0.0.1',
      '10.0.0.3',
    ]);
  });

  it('before a restart, probes only the machine where the restart happens', () => {
    const kinds = [
      ...probesForPreflightChecks(
        desired,
        deployed(desired),
        waves(['restart', '10.0.0.2'], ['label', '10.0.0.1']),
      ),
    ];
    expect(kinds.map(([address, questions]) => [address, questions[0]])).toEqual([
      ['10.0.0.2', expect.objectContaining({ kind: 'machine', beforeTask: 'start' })],
    ]);
    const ways = asked(deployed(desired), waves(['restart', '10.0.0.2']));
    expect(new Set(ways.map(way => way.split(' ')[0]))).toEqual(new Set(['10.0.0.2']));
  });

  it('before an upgrade pulls, warns of little space for images, and refuses where they cannot fit', () => {
    const [newer, running] = [
      cluster([{}, {}, { fe: null }], { version: '3.3.19' }),
      deployed(desired),
    ];
    const [first] =
      probesForPreflightChecks(newer, running, waves(['restart', '10.0.0.2'])).get('10.0.0.2') ??
      [];
    expect(first).toMatchObject({ beforeTask: 'pull' });
    const told = (of: typeof desired, kib: number) => {
      const space = new Map([['10.0.0.2', answer({ docker_space: `${kib} /var/lib/containerd` })]]);
      const { problems, warnings } = evaluatePreflight(
        { ...compiled, cluster: of },
        running,
        space,
      );
      return [
        problems.map(({ code }) => code),
        warnings.filter(text => text.includes('/var/lib/containerd')).length,
      ];
    };
    expect(told(newer, 5e6)).toEqual([[], 1]);
    expect(told(newer, 1e6)).toEqual([['E_DISK_FULL'], 0]);
    expect(told(desired, 1e6)).toEqual([[], 1]);
  });

  it('warns before a reboot if Docker does not start at boot', () => {
    const reboot = waves(['reboot', '10.0.0.2']);
    expect(
      probesForPreflightChecks(desired, deployed(desired), reboot).get('10.0.0.2')?.[0],
    ).toMatchObject({
      beforeTask: 'reboot',
    });
    const disabled = answers({ '10.0.0.2': answer({ docker_restarts_at_boot: 'disabled' }) });
    expect(evaluatePreflight(compiled, deployed(desired), disabled).warnings).toEqual([
      expect.stringMatching(
        /^Docker on 10\.0\.0\.2 does not start at boot .*`sudo systemctl enable docker`\.$/,
      ),
    ]);
  });

  it('probes nothing if the plan is empty or only starts stopped nodes', () => {
    const there = deployed(desired);
    expect(
      probesForPreflightChecks(desired, there, makePlan(desired, there, everything).waves).size,
    ).toBe(0);
    const down = stopped(there, '10.0.0.2', 'starrocks-be');
    const plan = makePlan(desired, down, everything);
    expect(plan.waves.flatMap(wave => wave.steps.map(step => step.action))).toEqual(['start']);
    expect(probesForPreflightChecks(desired, down, plan.waves).size).toBe(0);
  });

  it('before a restart, warns of few inodes and a hanging name lookup, and refuses a machine without flock', () => {
    const machineFacts = { missing_tools: '', reverse_lookup: 'hangs', inodes_free: '17' };
    const brief = { ...answer(), machineFacts };
    const told = evaluatePreflight(compiled, world, new Map([['10.0.0.1', brief]]));
    expect(told.problems).toEqual([]);
    expect(told.warnings).toEqual([
      expect.stringContaining('17 more files'),
      expect.stringContaining('A look-up'),
    ]);
    const without = { ...brief, machineFacts: { ...brief.machineFacts, missing_tools: 'flock ' } };
    expect(
      evaluatePreflight(compiled, world, new Map([['10.0.0.1', without]])).problems.map(
        one => one.code,
      ),
    ).toEqual(['E_TOOLS']);
  });
});
