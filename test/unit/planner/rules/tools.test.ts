import { describe, expect, it } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { exploreStates } from '#deploy/planner/prove/prove.ts';
import {
  buildView,
  initialRunProgress,
  type RunProgress,
  type RunRequest,
  readOnlyView,
} from '#deploy/planner/world/cluster-view.ts';
import { stepTitle } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  becomes,
  cluster,
  deployed,
  emptyWorld,
  everything,
  type HostSketch,
  holding,
  meets,
  plannedSteps,
  stopped,
  story,
  withContainer,
  withMachine,
} from '../plan/worlds.ts';

const three: HostSketch[] = [{}, {}, {}];
/** Three machines, and a fourth one that only watches them. */
const watched = (tools = '', sketches = three) =>
  cluster([...sketches, { fe: null, be: 0, tools }]);

const each = (verb: string, host = 4) =>
  ['prometheus', 'alertmanager', 'grafana'].map(one => [
    `${verb} starrocks-${one} on 10.0.0.${host}`,
  ]);

describe('the monitoring stack', () => {
  it('starts after every step of the cluster', () => {
    const titles = story(watched(), emptyWorld(watched()));
    expect(titles.slice(-3)).toEqual(each('start'));
    expect(titles.slice(0, -3)).toEqual(story(cluster(three), emptyWorld(cluster(three))));
  });

  it('is left alone while it runs as declared', () => {
    expect(story(watched(), deployed(watched()))).toEqual([]);
  });

  it('is replaced when its definition changes, without a restart of any node', () => {
    expect(story(watched('x'), deployed(watched()))).toEqual(each('replace'));
    const beside = (tools: string) => cluster([{ tools }, {}, {}]);
    expect(story(beside('x'), deployed(beside('')))).toEqual([
      ['prepare 10.0.0.1'],
      ['refresh files on 10.0.0.1'],
      ...each('replace', 1),
    ]);
  });

  it('gets its files uploaded and its image pulled right before it starts', () => {
    const [first, second] = plannedSteps(watched(), meets(watched(), deployed(cluster(three))));
    expect(first?.operations.map(({ kind }) => kind)).toEqual(['stage', 'pull', 'activate']);
    expect(second?.operations.map(({ kind }) => kind)).toEqual(['pull', 'activate']);
  });

  it('is started again if somebody has stopped it, but not while Docker is restarting it', () => {
    const still = stopped(deployed(watched()), '10.0.0.4', 'starrocks-grafana');
    expect(story(watched(), still)).toEqual([['start starrocks-grafana on 10.0.0.4']]);
    const crashes = withContainer(still, '10.0.0.4', 'starrocks-grafana', {
      state: 'restarting',
      restarts: 9,
    });
    expect(story(watched(), crashes)).toEqual([]);
  });

  it('learns of new nodes from a file, without a restart', () => {
    const files = withMachine(deployed(watched()), '10.0.0.4', machine => ({
      ...machine,
      file_hashes: { ...machine.file_hashes, 'app.env': 'older' },
      staged_digests: [],
    }));
    const steps = plannedSteps(watched(), files);
    expect(steps.map(stepTitle)).toEqual(['refresh files on 10.0.0.4']);
    expect(steps[0]?.operations.map(({ kind }) => kind)).toEqual(['stage', 'refresh']);
  });

  it('starts on its new machine before it is removed from the old one, where its data stays', () => {
    const moved = cluster([{ tools: '' }, {}, {}, { fe: null, be: 0 }]);
    const steps = plannedSteps(moved, deployed(watched()));
    expect(steps.map(stepTitle).slice(-6)).toEqual([
      ...each('start', 1).flat(),
      ...each('remove').flat(),
    ]);
    expect(steps.at(-1)?.reason).toBe('its data stays in /opt/starrocks-ha/data/grafana');
    expect(steps.at(-1)?.operations.map(({ kind }) => kind)).toEqual([
      'stop',
      'removeContainer',
      'retire',
    ]);
  });

  it('is removed when its machine is removed from cluster.yaml', () => {
    const was = cluster([...three, { fe: null, tools: '' }]);
    const titles = story(cluster(three), becomes(cluster(three), was)).flat();
    expect(titles).toEqual(expect.arrayContaining(each('remove').flat()));
    expect(story(cluster(three), becomes(cluster(three), watched()))).toEqual(each('remove'));
  });

  it('is deployed without waiting for a BE decommission, which may take days', () => {
    const now = cluster([{ tools: '' }, {}, {}]);
    const { waves } = makePlan(now, becomes(now, cluster([...three, { fe: null }])), everything);
    const late = waves
      .filter(wave => wave.isLeftToLaterRun)
      .flatMap(wave => wave.steps.map(stepTitle));
    expect(late).toEqual(['remove starrocks-be on 10.0.0.4']);
    expect(waves.flatMap(wave => wave.steps.map(stepTitle))).toEqual(
      expect.arrayContaining(each('start', 1).flat()),
    );
  });

  it('is changed only if the run selects it, and never on a machine in maintenance', () => {
    const world = deployed(watched());
    const of = (request: Partial<RunRequest>) =>
      plannedSteps(watched('x'), world, { ...everything, ...request }).map(stepTitle);
    expect(of({ hosts: new Set(['10.0.0.1']) })).toEqual([]);
    expect(of({ service: 'starrocks-grafana' })).toEqual(['replace starrocks-grafana on 10.0.0.4']);
    const resting = cluster([...three, { fe: null, be: 0, tools: 'x', maintenance: true }]);
    const away = {
      ...world.hosts,
      '10.0.0.4': { known: false as const, reason: 'it is in maintenance' },
    };
    expect(story(resting, { ...world, hosts: away })).toEqual([]);
  });

  it('does not block a deploy if its machine has no Docker, but does if another cluster owns the machine', () => {
    const fresh = meets(watched(), deployed(cluster(three)));
    const without = withMachine(fresh, '10.0.0.4', machine => ({
      ...machine,
      docker: { known: false, reason: 'docker is not installed' },
    }));
    expect(story(watched(), without)).toEqual(each('start'));
    const marker = { cluster: 'sales', repository: '', commit: '', run: '', time: '' };
    const foreign = withMachine(fresh, '10.0.0.4', machine => ({
      ...machine,
      last_deploy: marker,
    }));
    expect(story(watched(), foreign)).toEqual([['E_OTHER_CLUSTER']]);
  });

  it('does not block a reboot of its machine', () => {
    const reboot: RunRequest = { hosts: new Set(['10.0.0.4']), service: null, intent: 'reboot' };
    const steps = plannedSteps(watched(), deployed(watched()), reboot);
    expect(steps.filter(step => step.action === 'reboot').map(stepTitle)).toEqual([
      'reboot 10.0.0.4',
    ]);
    expect(
      exploreStates(watched(), deployed(watched()), reboot, { maxFaults: 1, maxStates: 50_000 })
        .counterexample,
    ).toBeNull();
  });

  it('is deployed without endangering a node, even with one failure at any moment', () => {
    const found = exploreStates(watched('x'), deployed(watched()), everything, {
      maxFaults: 1,
      maxStates: 50_000,
    });
    expect(found).toMatchObject({ counterexample: null, exhaustive: true });
    expect(found.checkedStates).toBeGreaterThan(100);
  });
});

const nextStep = (desired: ClusterJson, world: World, memory: Partial<RunProgress> = {}) =>
  decideNext({
    ...readOnlyView(desired, world),
    progress: { ...initialRunProgress(world), ...memory },
  });

describe('the HAProxy instances for clients', () => {
  const proxied = (first = '', second = first) =>
    cluster([{ proxy: first }, { proxy: second }, {}]);
  const one = (verb: string, host: number) => `${verb} starrocks-haproxy on 10.0.0.${host}`;

  it('start after every step of the cluster', () => {
    expect(story(proxied(), emptyWorld(proxied())).slice(-2)).toEqual([
      [one('start', 1)],
      [one('start', 2)],
    ]);
  });

  it('are replaced one after the other', () => {
    expect(story(proxied('x'), deployed(proxied())).slice(-2)).toEqual([
      [one('replace', 1)],
      [one('replace', 2)],
    ]);
  });

  it('are not replaced further while an already replaced instance does not answer', () => {
    const half = withContainer(deployed(proxied()), '10.0.0.2', 'starrocks-haproxy', {
      digest: 'older',
    });
    expect(nextStep(proxied(), half)).toMatchObject({
      kind: 'wave',
      title: 'replace the client proxy',
    });
    const silent = {
      ...half,
      node_answers: { ...half.node_answers, '10.0.0.1/starrocks-haproxy': knownValue(false) },
    };
    const reason = 'the client proxy answers';
    expect(nextStep(proxied(), silent)).toMatchObject({
      kind: 'wait',
      reason,
      hosts_to_observe: ['10.0.0.1'],
    });
    expect(nextStep(proxied(), silent, { abandoned_waits_and_tools: [reason] }).kind).toBe('done');
    const lost = withMachine(silent, '10.0.0.1', machine => ({
      ...machine,
      containers: machine.containers.filter(one => one.service !== 'starrocks-haproxy'),
    }));
    expect(
      nextStep(proxied(), lost, { abandoned_waits_and_tools: ['10.0.0.1/starrocks-haproxy'] }).kind,
    ).toBe('done');
  });

  it('are removed only after their replacements have started, and their data stays', () => {
    const was = cluster([{}, { proxy: '' }, {}]);
    const now = cluster([{ proxy: '' }, {}, {}]);
    const steps = plannedSteps(now, becomes(now, was));
    expect(steps.slice(-2).map(stepTitle)).toEqual([one('start', 1), one('remove', 2)]);
    expect(steps.at(-1)?.reason).toBe('its data stays in /opt/starrocks-ha/data/haproxy');
    expect(story(cluster(three), becomes(cluster(three), was)).at(-1)).toEqual([one('remove', 2)]);
  });

  it('are not removed while an instance that should take over their clients does not answer', () => {
    const now = cluster([{ proxy: '' }, {}, {}]);
    const world = becomes(now, proxied());
    const done = { abandoned_waits_and_tools: ['the client proxy answers'] };
    expect(nextStep(now, world, done)).toMatchObject({ kind: 'wave' });
    const silent = {
      ...world,
      node_answers: { ...world.node_answers, '10.0.0.1/starrocks-haproxy': knownValue(false) },
    };
    expect(nextStep(now, silent, done).kind).toBe('done');
  });
});

describe('the virtual IP of keepalived', () => {
  const front = (proxy = '', keepalived = ''): HostSketch => ({
    fe: null,
    be: 0,
    proxy,
    keepalived,
  });
  const behind = (...fronts: HostSketch[]) => cluster([...three, ...fronts]);
  const usual = behind(front(), front());
  const titles = (desired: ClusterJson, world: World) =>
    plannedSteps(desired, world).map(stepTitle);
  const cannotTakeIt = (world: World): World => ({
    ...world,
    node_answers: { ...world.node_answers, '10.0.0.5/starrocks-keepalived': knownValue(false) },
  });

  it('moves only once in a rollout: the machine that holds it is changed last', () => {
    expect(titles(behind(front('x'), front('x')), holding(deployed(usual), '10.0.0.4'))).toEqual([
      'replace starrocks-haproxy on 10.0.0.5',
      'replace starrocks-haproxy on 10.0.0.4',
    ]);
  });

  it.each([
    ['HAProxy', front('x')],
    ['keepalived', front('', 'x')],
  ])(
    'blocks replacing %s on its machine while no other machine could take the address over',
    (_, changed) => {
      const [desired, world] = [behind(changed, front()), holding(deployed(usual), '10.0.0.4')];
      const waited = { abandoned_waits_and_tools: ['the client proxy answers'] };
      expect(nextStep(desired, world, waited)).toMatchObject({ title: 'replace the client proxy' });
      expect(nextStep(desired, cannotTakeIt(world), waited)).not.toMatchObject({
        title: 'replace the client proxy',
      });
    },
  );

  it('makes the run wait for the standby machine, without adding an unplanned step', () => {
    const [desired, world] = [behind(front('x'), front()), cannotTakeIt(deployed(usual))];
    expect(nextStep(desired, world)).toMatchObject({
      kind: 'wait',
      hosts_to_observe: ['10.0.0.5'],
    });
    // The only proxy that works must still learn of new FEs.
    const waited = { abandoned_waits_and_tools: ['the client proxy answers'] };
    expect(nextStep(desired, world, waited)).toMatchObject({
      title: 'refresh files without a restart',
    });
  });

  it('gets a new standby machine only after the files of the existing machines are updated', () => {
    const grown = behind(front(), front(), front());
    const older = withMachine(meets(grown, deployed(usual)), '10.0.0.4', machine => ({
      ...machine,
      file_hashes: { ...machine.file_hashes, 'app.env': 'older' },
    }));
    expect(titles(grown, older)).toEqual([
      'refresh files on 10.0.0.4',
      'start starrocks-haproxy on 10.0.0.6',
      'start starrocks-keepalived on 10.0.0.6',
    ]);
  });

  it('is removed from a machine only after HAProxy has been removed there', () => {
    const was = behind(front(), front(), front());
    const listed = withMachine(becomes(usual, was), '10.0.0.6', machine => ({
      ...machine,
      containers: machine.containers.toReversed(),
    }));
    expect(titles(usual, listed)).toEqual([
      'remove starrocks-haproxy on 10.0.0.6',
      'remove starrocks-keepalived on 10.0.0.6',
    ]);
  });

  it('delays a reboot until the other machine could take the address over', () => {
    const world = deployed(usual);
    const request: RunRequest = {
      hosts: new Set(['10.0.0.4', '10.0.0.5']),
      service: null,
      intent: 'reboot',
    };
    const due = withMachine(world, '10.0.0.4', machine => ({ ...machine, reboot_phase: 'due' }));
    const back = withMachine(due, '10.0.0.5', machine => ({ ...machine, reboot_phase: 'back' }));
    const progress: RunProgress = {
      ...initialRunProgress(world),
      hosts_prepared_for_reboot: ['10.0.0.4', '10.0.0.5'],
    };
    const decision = decideNext(
      buildView({ desired: usual, world: cannotTakeIt(back), request, progress }),
    );
    expect(decision).toMatchObject({
      kind: 'wait',
      reason: 'the client proxy answers',
      hosts_to_observe: ['10.0.0.5'],
    });
  });
});
