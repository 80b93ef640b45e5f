import { describe, expect, it } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { makePlan, simulateRun } from '#deploy/planner/plan/plan.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import { updateFeData, withNewLeader } from '#deploy/planner/world/build-world.ts';
import { worldAfterHeartbeats } from '#deploy/planner/world/cluster-model.ts';
import { buildView } from '#deploy/planner/world/cluster-view.ts';
import {
  type Operation,
  worldAfterOperation,
  writesRecord,
} from '#deploy/planner/world/operation.ts';
import type { SettingsOverriddenForUpgrade } from '#deploy/planner/world/releases/upgrade-overrides.ts';
import type { Step } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  becomes,
  cluster,
  deployed,
  everything,
  meets,
  plannedSteps,
  rowsOf,
  stopped,
  story,
  withContainer,
  withMachine,
  withUnhealthy,
} from '../../plan/worlds.ts';

const three = cluster([{}, {}, {}]);
const newer = cluster([{}, {}, {}], { version: '3.4.10' });
const running = meets(newer, deployed(three));

/** Of a run that has already asked for an image: what it waits for is told by a test of its own. */
const images = { before: {} };

const operations = (world: World, desired = newer): Operation[] =>
  simulateRun(desired, world, everything).waves.flatMap(wave =>
    wave.steps.flatMap(step => [...step.operations]),
  );

const switched = (world: World, desired = newer): SettingsOverriddenForUpgrade[] =>
  operations(world, desired).flatMap(one =>
    one.kind === 'sql' && one.statement.kind === 'setSwitches' ? [one.statement.switches] : [],
  );

const codes = (desired: typeof newer, world: World): string[] =>
  makePlan(desired, world, everything).problems.map(one => one.code);

const usual: SettingsOverriddenForUpgrade = {
  tablet_sched_max_scheduling_tablets: '2000',
  tablet_sched_max_balancing_tablets: '500',
  tablet_sched_disable_balance: 'false',
  tablet_sched_disable_colocate_balance: 'true',
  metadata_ignore_unknown_operation_type: 'false',
};

const none: SettingsOverriddenForUpgrade = {
  tablet_sched_max_scheduling_tablets: '0',
  tablet_sched_max_balancing_tablets: '0',
  tablet_sched_disable_balance: 'true',
  tablet_sched_disable_colocate_balance: 'true',
  metadata_ignore_unknown_operation_type: 'false',
};

const withSwitches = (world: World, switches: SettingsOverriddenForUpgrade): World => ({
  ...world,
  upgrade_overrides_by_fe: Object.fromEntries(
    Object.keys(world.upgrade_overrides_by_fe).map(address => [address, switches]),
  ),
});

/** A run that was killed has written them down. */
const withSaved = (world: World, switches: SettingsOverriddenForUpgrade, unhealthy = 0): World =>
  ['10.0.0.1', '10.0.0.2', '10.0.0.3'].reduce(
    (at, address) =>
      withMachine(at, address, machine =>
        updateFeData(machine, fe => ({
          ...fe,
          state: {
            ...fe.state,
            settings_before_upgrade: switches,
            unhealthy_tablets_before: unhealthy,
          },
        })),
      ),
    world,
  );

/** What a run does last when it stopped on the way. */
const rebalancing = (world: World) =>
  decideNext(
    buildView({
      desired: newer,
      world,
      request: { ...everything, intent: 'rebalance' },
      progress: { started_nodes: {}, unhealthy_tablets_before: 0 },
    }),
  );

/** The world right before the first step of the plan that is meant. */
function halfway(desired: typeof newer, world: World, until: (step: Step) => boolean): World {
  let at = world;
  for (const wave of simulateRun(desired, world, everything).waves) {
    if (wave.steps.some(step => step.action !== 'prepare' && step.action !== 'note' && until(step)))
      return at;
    for (const operation of wave.steps.flatMap(step => step.operations))
      at = worldAfterOperation(operation, desired, at);
    at = worldAfterHeartbeats(desired, at);
  }
  throw new Error('there is no such step');
}

describe('an upgrade', () => {
  const noted = [1, 2, 3].map(at => `save the tablet balancing settings on 10.0.0.${at}`);
  const deleted = noted.map(title => title.replace('save the', 'delete the saved'));

  it('goes through BEs, followers and then the leader, with tablet balancing off throughout', () => {
    expect(story(newer, running)).toEqual([
      ['prepare 10.0.0.1', 'prepare 10.0.0.2', 'prepare 10.0.0.3'],
      ['ask the leader for an image of the metadata'],
      noted,
      ['switch tablet balancing off'],
      ['upgrade starrocks-be on 10.0.0.1'],
      ['upgrade starrocks-be on 10.0.0.2'],
      ['upgrade starrocks-be on 10.0.0.3'],
      ['upgrade starrocks-fe on 10.0.0.2'],
      // It has forgotten that it was off.
      ['switch tablet balancing off'],
      ['upgrade starrocks-fe on 10.0.0.3'],
      ['switch tablet balancing off'],
      ['upgrade starrocks-fe on 10.0.0.1'],
      ['restore tablet balancing'],
      deleted,
    ]);
  });

  it('saves the tablet balancing settings on every FE, and restores them at the end', () => {
    const world = withSwitches(running, usual);
    const written = operations(world).filter(one => writesRecord(one, 'switches'));
    expect(written.slice(0, 3).map(one => one.value.switches)).toEqual([usual, usual, usual]);
    expect(written.slice(3).map(one => one.value.switches)).toEqual([null, null, null]);
    expect(switched(world).at(0)).toEqual(none);
    expect(switched(world).at(-1)).toEqual(usual);
    expect(
      Object.values(simulateRun(newer, world, everything).worldAfter.upgrade_overrides_by_fe),
    ).toEqual([usual, usual, usual]);
  });

  it('copies the metadata of every FE before it starts with the new release', () => {
    const steps = simulateRun(newer, running, everything).waves.flatMap(wave => wave.steps);
    const fes = steps.filter(step => step.action === 'upgrade' && step.service === 'starrocks-fe');
    expect(fes.map(step => step.operations.map(one => one.kind))).toEqual(
      [1, 2, 3].map(() => ['copyMetadata', 'activate']),
    );
    expect(fes[0]?.reason).toBe('3.3.18 becomes 3.4.10');
  });

  it('touches no node before every FE has the new metadata checkpoint', () => {
    const images = { before: { '10.0.0.1': [7], '10.0.0.2': [7], '10.0.0.3': [7] } };
    const progress = {
      started_nodes: {},
      unhealthy_tablets_before: 0,
      images_before_checkpoint: images,
    };
    const image = (world: World, address: string, number: number) =>
      withMachine(world, address, machine =>
        updateFeData(machine, fe => ({ ...fe, image_journal_id: number })),
      );
    const half = halfway(newer, running, step => step.action === 'image');
    const pushed = image(image(image(half, '10.0.0.1', 9), '10.0.0.2', 9), '10.0.0.3', 7);
    expect(
      decideNext(buildView({ desired: newer, world: pushed, request: everything, progress })),
    ).toMatchObject({
      kind: 'wait',
      reason: 'the new image of the metadata is on 10.0.0.3',
      limit_seconds: newer.timeouts.image,
      limit_key: 'image',
    });
    expect(
      decideNext(
        buildView({
          desired: newer,
          world: image(pushed, '10.0.0.3', 9),
          request: everything,
          progress,
        }),
      ),
    ).toMatchObject({
      kind: 'wave',
      title: 'save the tablet balancing settings',
    });
  });

  describe('while the image of a patch upgrade is missing', () => {
    const patched = cluster([{}, {}, {}], { version: '3.3.19' });
    const progress = {
      started_nodes: {},
      unhealthy_tablets_before: 0,
      images_before_checkpoint: {
        before: { '10.0.0.1': [99], '10.0.0.2': [99], '10.0.0.3': [99] },
      },
    };
    const worldBefore = (desired: typeof newer, service: string): World | undefined =>
      simulateRun(desired, meets(desired, deployed(three)), everything).waves.find(({ steps }) =>
        steps.some(step => step.action.endsWith('grade') && step.service === service),
      )?.worldBefore;
    const decide = (desired: typeof newer, world = running) =>
      decideNext(buildView({ desired, world, request: everything, progress }));
    const IMAGE_WAIT = { kind: 'wait', limit_key: 'image' };

    it('the first BE goes on', () => {
      expect(decide(patched, worldBefore(patched, 'starrocks-be'))).toMatchObject({
        steps: [{ action: 'upgrade', service: 'starrocks-be' }],
      });
    });

    it('the first FE waits', () => {
      expect(decide(patched, worldBefore(patched, 'starrocks-fe'))).toMatchObject(IMAGE_WAIT);
    });

    it('the last BE waits, because after it an FE that is down would start with the new release', () => {
      const upgrades = simulateRun(
        patched,
        meets(patched, deployed(three)),
        everything,
      ).waves.filter(({ steps }) =>
        steps.some(step => step.action === 'upgrade' && step.service === 'starrocks-be'),
      );

      const decisions = upgrades.map(({ worldBefore: world }) => decide(patched, world));
      expect(decisions).toMatchObject([{ kind: 'wave' }, { kind: 'wave' }, IMAGE_WAIT]);
    });

    it('the BEs wait too if the series changes', () => {
      expect(decide(newer, worldBefore(newer, 'starrocks-be'))).toMatchObject(IMAGE_WAIT);
    });
  });

  it('upgrades a single BE first, even if replication allows several to be down', () => {
    const many = (version: string) =>
      cluster(
        Array.from({ length: 6 }, () => ({})),
        { version, default_replication_num: 5 },
      );
    const waves = simulateRun(
      many('3.3.19'),
      meets(many('3.3.19'), deployed(many('3.3.18'))),
      everything,
    ).waves;
    const widths = waves
      .map(
        wave =>
          wave.steps.filter(step => step.service === 'starrocks-be' && step.action === 'upgrade')
            .length,
      )
      .filter(width => width > 0);
    expect(widths).toEqual([1, 2, 2, 1]);
  });

  it('allows tablet repair, but no balancing, before the next BE is upgraded', () => {
    const half = withSaved(
      halfway(newer, running, step => step.host === '10.0.0.2' && step.action === 'upgrade'),
      usual,
    );
    const sick = withUnhealthy(half, 4);
    const progress = {
      started_nodes: {},
      unhealthy_tablets_before: 0,
      images_before_checkpoint: images,
    };
    const repairing = { ...none, tablet_sched_max_scheduling_tablets: '2000' };
    expect(
      decideNext(buildView({ desired: newer, world: sick, request: everything, progress })),
    ).toMatchObject({
      title: 'allow tablet repair',
      steps: [{ operations: [{ statement: { kind: 'setSwitches', switches: repairing } }] }],
    });
    expect(
      decideNext(
        buildView({
          desired: newer,
          world: withSwitches(sick, repairing),
          request: everything,
          progress,
        }),
      ),
    ).toMatchObject({
      kind: 'wait',
      reason: '10.0.0.2/starrocks-be may be restarted',
    });
    const whole = withUnhealthy(sick, 0);
    expect(
      decideNext(
        buildView({
          desired: newer,
          world: withSwitches(whole, repairing),
          request: everything,
          progress,
        }),
      ),
    ).toMatchObject({
      steps: [{ operations: [{ statement: { kind: 'setSwitches', switches: none } }] }],
    });
  });

  it('touches no further BE while more tablets are unhealthy than before the upgrade began', () => {
    const started = withSaved(
      halfway(newer, running, step => step.host === '10.0.0.2' && step.action === 'upgrade'),
      usual,
      2,
    );
    const sick = withUnhealthy(started, 9);
    // A run that begins now sees nine, and must not take them for what is usual.
    const progress = {
      started_nodes: {},
      unhealthy_tablets_before: 9,
      images_before_checkpoint: images,
    };
    expect(
      decideNext(buildView({ desired: newer, world: sick, request: everything, progress })),
    ).toMatchObject({
      title: 'allow tablet repair',
    });
    const whole = withUnhealthy(sick, 2);
    expect(
      decideNext(buildView({ desired: newer, world: whole, request: everything, progress })),
    ).toMatchObject({
      steps: [{ action: 'upgrade', host: '10.0.0.2' }],
    });
  });

  it('is finished by the next run, which restores the balancing settings that the killed run saved', () => {
    const killed = withSaved(withSwitches(running, none), usual);
    expect(
      operations(killed)
        .filter(one => writesRecord(one, 'switches'))
        .map(one => one.value.switches),
    ).toEqual([null, null, null]);
    expect(switched(killed).at(-1)).toEqual(usual);
  });

  it('restores the balancing settings if a run was killed right before its end', () => {
    const killed = withSaved(withSwitches(deployed(newer), none), usual);
    expect(story(newer, killed)).toEqual([['restore tablet balancing'], deleted]);
  });

  it('restores the balancing settings of a killed run before the next restart, which needs tablet repair', () => {
    const changed = cluster([{ be_conf: 'x' }, {}, {}], { version: newer.version });
    const killed = withSaved(withSwitches(deployed(newer), none), usual);
    expect(story(changed, killed).slice(1)).toEqual([
      ['restore tablet balancing'],
      deleted,
      ['restart starrocks-be on 10.0.0.1'],
    ]);
  });

  it('that was interrupted waits for a leader before it restores balancing, and keeps the saved settings', () => {
    const killed = {
      ...withSaved(running, usual),
      cluster: unknownWithReason('an election'),
      upgrade_overrides_by_fe: {},
    };
    expect(rebalancing(killed)).toMatchObject({ kind: 'wait', reason: 'a leader answers' });
    expect(
      rebalancing({ ...killed, ...withSaved(running, usual), upgrade_overrides_by_fe: {} }),
    ).toEqual({
      kind: 'done',
    });
  });

  it('that was interrupted keeps the saved settings of a running FE that does not report its balancing settings', () => {
    const world = withSaved(withSwitches(running, usual), usual);
    const { '10.0.0.3': _silent, ...switches } = world.upgrade_overrides_by_fe;
    const forgets = (at: World) => {
      const decision = rebalancing(at);
      return decision.kind === 'wave' ? decision.steps.map(step => step.host) : decision;
    };
    expect(forgets({ ...world, upgrade_overrides_by_fe: switches })).toEqual([
      '10.0.0.1',
      '10.0.0.2',
    ]);
    expect(
      forgets({ ...stopped(world, '10.0.0.3', 'starrocks-fe'), upgrade_overrides_by_fe: switches }),
    ).toEqual(['10.0.0.1', '10.0.0.2', '10.0.0.3']);
  });

  it('touches no node while a running FE does not report its balancing settings', () => {
    const { waves } = simulateRun(newer, running, everything);
    const rolling =
      waves.find(wave => wave.steps.some(step => step.service === 'starrocks-be'))?.worldBefore ??
      running;
    const progress = {
      started_nodes: {},
      unhealthy_tablets_before: 0,
      images_before_checkpoint: images,
    };
    const decide = (world: World) =>
      decideNext(buildView({ desired: newer, world, request: everything, progress }));
    expect(decide(rolling)).toMatchObject({ kind: 'wave', steps: [{ service: 'starrocks-be' }] });
    const { '10.0.0.1': _silent, ...switches } = rolling.upgrade_overrides_by_fe;
    const reason = '10.0.0.1 report their tablet balancing settings';
    expect(decide({ ...rolling, upgrade_overrides_by_fe: switches })).toMatchObject({
      kind: 'wait',
      reason,
    });
    // One that is down has forgotten them, and waits for nobody.
    expect(
      decide({
        ...stopped(rolling, '10.0.0.1', 'starrocks-fe'),
        upgrade_overrides_by_fe: switches,
      }),
    ).not.toMatchObject({
      reason,
    });
  });

  it('first starts a stopped FE on its old release, and upgrades it in its turn', () => {
    const world = stopped(running, '10.0.0.2', 'starrocks-fe');
    const titles = story(newer, world).flat();
    expect(titles.indexOf('start starrocks-fe on 10.0.0.2')).toBeLessThan(
      titles.indexOf('upgrade starrocks-be on 10.0.0.1'),
    );
    const start = simulateRun(newer, world, everything)
      .waves.flatMap(wave => wave.steps)
      .find(step => step.action === 'start');
    expect(start?.operations).toMatchObject([{ kind: 'restart', expected_digest: 'fe-' }]);
    expect(titles).toContain('upgrade starrocks-fe on 10.0.0.2');
  });

  it('of a stopped cluster first starts all FEs together on the old release', () => {
    const off = [1, 2, 3].reduce(
      (at, host) =>
        stopped(stopped(at, `10.0.0.${host}`, 'starrocks-fe'), `10.0.0.${host}`, 'starrocks-be'),
      running,
    );
    const world = { ...off, cluster: unknownWithReason('nobody leads') };
    const waves = simulateRun(newer, world, everything).waves;
    const start = waves.find(wave => wave.steps.some(step => step.action === 'start'));
    expect(start?.steps.flatMap(step => step.operations.map(one => one.kind))).toEqual([
      'restart',
      'restart',
      'restart',
    ]);
    expect(
      waves.flatMap(wave => wave.steps).filter(step => step.action === 'upgrade'),
    ).toHaveLength(6);
  });

  it('does not mistake an FE that has just exited, and is still healthy in Docker, for a changed FE port', () => {
    const ended = {
      ...running,
      node_answers: { ...running.node_answers, '10.0.0.1/starrocks-fe': knownValue(false) },
    };
    expect(codes(newer, ended)).not.toContain('E_FE_PORT_MOVED');
    const silent = [1, 2, 3].map(at => [`10.0.0.${at}/starrocks-fe`, knownValue(false)] as const);
    const moved = {
      ...running,
      cluster: unknownWithReason('nobody answers'),
      node_answers: Object.fromEntries(silent),
    };
    expect(codes(newer, moved)).toContain('E_FE_PORT_MOVED');
  });

  it('does not mistake FEs that have just lost their majority, and still listen, for a changed FE port', () => {
    const listeners = [{ port: 9030, owner_process: 'java (7)', service: 'starrocks-fe' }];
    const silent = [1, 2, 3].map(at => [`10.0.0.${at}/starrocks-fe`, knownValue(false)] as const);
    const led = [1, 2, 3].reduce(
      (world, at) => withMachine(world, `10.0.0.${at}`, machine => ({ ...machine, listeners })),
      running,
    );
    const lost = {
      ...led,
      cluster: unknownWithReason('nobody leads'),
      node_answers: Object.fromEntries(silent),
    };
    expect(codes(newer, lost)).not.toContain('E_FE_PORT_MOVED');
  });

  it('of a single FE is postponed unless cluster.yaml allows an outage', () => {
    const alone = (version: string, policy = {}) =>
      cluster([{}], { version, default_replication_num: 1, ...policy });
    expect(story(alone('3.4.10'), meets(alone('3.4.10'), deployed(alone('3.3.18'))))).toEqual([
      ['later: E_OUTAGE 10.0.0.1', 'later: E_OUTAGE 10.0.0.1'],
    ]);
    const allowed = alone('3.4.10', { allow_outage: true });
    expect(codes(allowed, meets(allowed, deployed(alone('3.3.18'))))).toEqual([]);
  });
});

describe('a downgrade', () => {
  it('goes through the followers, then the leader, then the BEs', () => {
    const titles = story(three, meets(three, deployed(newer)))
      .flat()
      .filter(title => title.startsWith('downgrade'));
    expect(titles).toEqual([
      ...[2, 3, 1].map(at => `downgrade starrocks-fe on 10.0.0.${at}`),
      ...[1, 2, 3].map(at => `downgrade starrocks-be on 10.0.0.${at}`),
    ]);
  });

  it('after a revert in the middle of an upgrade touches only the nodes that were upgraded', () => {
    const half = halfway(
      newer,
      running,
      step =>
        step.host === '10.0.0.3' && step.service === 'starrocks-fe' && step.action === 'upgrade',
    );
    const titles = story(three, meets(three, half)).flat();
    expect(titles.filter(title => title.startsWith('downgrade'))).toEqual([
      'downgrade starrocks-fe on 10.0.0.2',
      ...[1, 2, 3].map(at => `downgrade starrocks-be on 10.0.0.${at}`),
    ]);
    expect(titles.slice(-4)).toEqual([
      'restore tablet balancing',
      ...[1, 2, 3].map(at => `delete the saved tablet balancing settings on 10.0.0.${at}`),
    ]);
  });
});

describe('a half-done upgrade from a release that is too old to downgrade to', () => {
  const at = (version: string) => cluster([{}, {}, {}], { version });
  const [old, wanted, between] = [at('3.5.6'), at('4.0.16'), at('3.5.12')];
  const begun = (service: 'starrocks-be' | 'starrocks-fe') =>
    halfway(
      wanted,
      meets(wanted, deployed(old)),
      step => step.host === '10.0.0.3' && step.service === service && step.action === 'upgrade',
    );
  const changes = (desired: typeof old, world: World): string[] =>
    story(desired, meets(desired, world))
      .flat()
      .filter(title => /^(up|down)grade/.test(title));

  it('can be reverted while only BEs have been upgraded', () => {
    expect(codes(old, meets(old, begun('starrocks-be')))).toEqual([]);
    expect(changes(old, begun('starrocks-be'))).toEqual(
      [1, 2].map(one => `downgrade starrocks-be on 10.0.0.${one}`),
    );
  });

  it('can switch to a release in between, and changes the BEs before the FEs', () => {
    expect(changes(between, begun('starrocks-be'))).toEqual([
      'downgrade starrocks-be on 10.0.0.1',
      'downgrade starrocks-be on 10.0.0.2',
      'upgrade starrocks-be on 10.0.0.3',
      ...[2, 3, 1].map(one => `upgrade starrocks-fe on 10.0.0.${one}`),
    ]);
  });

  it('can be reverted under an old leader: the newer FE gives up its metadata', () => {
    const world = meets(old, begun('starrocks-fe'));
    const step = plannedSteps(old, world).find(({ action }) => action === 'downgrade');
    expect(step?.operations.map(({ kind }) => kind)).toEqual([
      'writeState',
      'stop',
      'asideMetadata',
      'activate',
    ]);
    expect(provePlan(old, world, everything, makePlan(old, world, everything)).problem).toBeNull();
  });

  it('cannot be reverted once a newer FE leads; the error names a release that works, and that one does', () => {
    const world = begun('starrocks-fe');
    expect(
      makePlan(old, meets(old, withNewLeader(world, '10.0.0.2')), everything).problems,
    ).toMatchObject([
      {
        code: 'E_VERSION_PATH',
        hint: 'Write 3.5.11 or a later release of 3.5. To stay on 4.0, set `starrocks.version` to 4.0.16 again.',
      },
    ]);
    expect(changes(between, world)).toEqual([
      'downgrade starrocks-fe on 10.0.0.2',
      // BEs are newer than every FE now, and so they go on as in an upgrade.
      ...[1, 2, 3].map(one => `downgrade starrocks-be on 10.0.0.${one}`),
      'upgrade starrocks-fe on 10.0.0.3',
      'upgrade starrocks-fe on 10.0.0.1',
    ]);
  });
});

describe('a BE setting that writes data which the older release series cannot read', () => {
  const [old, now] = ['4.1.9', '4.2.0'].map(version => cluster([{}, {}, {}], { version }));
  const problems = (
    from = now,
    to = old,
    irreversible_settings: readonly string[] = ['plain_offset'],
  ) =>
    from === undefined || to === undefined
      ? null
      : makePlan(
          to,
          {
            ...meets(to, deployed(from)),
            irreversible_settings: knownValue(irreversible_settings),
          },
          everything,
        ).problems.map(one => one.message);

  it('makes the planner refuse a downgrade to that series', () => {
    expect(problems()).toEqual([
      'StarRocks 4.2.0 cannot change to 4.1.9: BEs have written data with `plain_offset`, which 4.1 cannot read.',
    ]);
    expect([problems(now, old, []), problems(old, now)]).toEqual([[], []]);
  });
});

describe('a downgrade to an older series', () => {
  const written = (world: World, desired = three) =>
    operations(meets(desired, world), desired).flatMap(one =>
      writesRecord(one, 'switches') ? [one.value.reads_newer_journal] : [],
    );

  it('makes the FEs ignore unknown journal entries until they have written a new checkpoint', () => {
    expect(written(deployed(newer))).toEqual([true, true, true, false, false, false]);
    const ignores = switched(meets(three, deployed(newer)), three).map(
      one => one.metadata_ignore_unknown_operation_type,
    );
    expect([ignores.at(0), ignores.at(-1)]).toEqual(['true', 'false']);
    const titles = story(three, meets(three, deployed(newer))).flat();
    const last = titles.lastIndexOf('ask the leader for an image of the metadata');
    expect(last).toBeGreaterThan(titles.indexOf('downgrade starrocks-be on 10.0.0.3'));
    expect(last).toBeLessThan(titles.indexOf('restore tablet balancing'));
  });

  it('that was interrupted turns balancing on again, and lets its FEs keep ignoring unknown journal entries', () => {
    const half = halfway(
      three,
      meets(three, deployed(newer)),
      step => step.host === '10.0.0.1' && step.action === 'downgrade',
    );
    const decision = decideNext(
      buildView({
        desired: three,
        world: half,
        request: { ...everything, intent: 'rebalance' },
        progress: { started_nodes: {}, unhealthy_tablets_before: 0 },
      }),
    );
    expect(decision).toMatchObject({ title: 'restore tablet balancing and cloning' });
    const [told] = decision.kind === 'wave' ? decision.steps.flatMap(step => step.operations) : [];
    expect(told).toMatchObject({
      statement: {
        switches: {
          tablet_sched_disable_balance: 'false',
          metadata_ignore_unknown_operation_type: 'true',
        },
      },
    });
  });

  it('is the only case in which FEs ignore unknown journal entries: a patch downgrade does not need it', () => {
    const patch = cluster([{}, {}, {}], { version: '3.4.11' });
    expect(written(deployed(patch), newer)).toEqual([false, false, false, false, false, false]);
  });
});

describe('reverting the upgrade of a node that failed to start on the new release', () => {
  /** Its container has the new release, and its row is that of the last heartbeat. */
  const broken = (service: 'starrocks-be' | 'starrocks-fe') => {
    const world = deployed(three);
    const [, host] = newer.hosts;
    const wanted = [host?.fe, ...(host?.be ?? [])].find(one => one?.name === service);
    const silent = {
      ...world,
      node_answers: { ...world.node_answers, [`10.0.0.2/${service}`]: knownValue(false) },
    };
    return withContainer(silent, '10.0.0.2', service, {
      image: wanted?.image ?? '',
      digest: wanted?.digest ?? '',
      health: 'unhealthy',
    });
  };
  const steps = (world: World) =>
    simulateRun(three, meets(three, world), everything).waves.flatMap(wave =>
      wave.steps.flatMap(step =>
        step.action === 'downgrade' ? step.operations.map(one => one.kind) : [],
      ),
    );

  it('downgrades a BE with tablet balancing off, like any other BE', () => {
    expect(story(three, meets(three, broken('starrocks-be'))).flat()).toContain(
      'switch tablet balancing off',
    );
    expect(steps(broken('starrocks-be'))).toEqual(['activate']);
  });

  it('copies the metadata of an FE before it downgrades it, like any other FE', () => {
    expect(steps(broken('starrocks-fe'))).toEqual(['copyMetadata', 'activate']);
  });
});

describe('a change of the version is refused', () => {
  const to = (version: string) => cluster([{}, {}, {}], { version });
  const from = (version: string, wanted: string): [typeof newer, World] => [
    to(wanted),
    meets(to(wanted), deployed(to(version))),
  ];

  it.each([
    ['3.3.18', '3.5.6', 'E_VERSION_PATH'],
    ['3.4.9', '3.5.6', 'E_VERSION_PATH'],
    ['3.4.4', '3.3.8', 'E_VERSION_PATH'],
    ['3.5.6', '3.5.1', 'E_VERSION_PATH'],
    ['4.0.3', '3.5.9', 'E_VERSION_PATH'],
    ['4.1.8', '4.0.5', 'E_VERSION_PATH'],
    ['4.2.0', '4.1.8', 'E_VERSION_PATH'],
  ])('from %s to %s', (old, wanted, code) => {
    expect(codes(...from(old, wanted))).toEqual([code]);
    expect(makePlan(...from(old, wanted), everything).waves).toEqual([]);
  });

  it('while a machine is unreachable', () => {
    const world = {
      ...running,
      hosts: { ...running.hosts, '10.0.0.3': unknownWithReason('cut off') },
    };
    expect(makePlan(newer, world, everything).problems).toMatchObject([
      {
        code: 'E_VERSION_AWAY',
        message:
          'The change from 3.3.18 to 3.4.10 needs every machine, but 10.0.0.3 cannot be checked: cut off.',
      },
    ]);
  });

  it('while a machine is unreachable, and names a stopped BE with the command that starts it', () => {
    const hurt = stopped(running, '10.0.0.2', 'starrocks-be');
    const world = { ...hurt, hosts: { ...hurt.hosts, '10.0.0.3': unknownWithReason('cut off') } };
    expect(makePlan(newer, world, everything).problems[0]?.hint).toContain(
      'Down too: 10.0.0.2/starrocks-be. Start it now with `npm run repair -- start --hosts 10.0.0.2`.',
    );
    expect(
      story(newer, world, { ...everything, intent: 'start', hosts: new Set(['10.0.0.2']) }),
    ).toEqual([['start starrocks-be on 10.0.0.2']]);
  });

  it('together with an added or removed machine, or a changed FE role', () => {
    const grown = cluster([{}, {}, {}, { fe: null }], { version: '3.4.10' });
    expect(codes(grown, meets(grown, deployed(three)))).toEqual(['E_VERSION_AND_MORE']);
    const four = cluster([{}, {}, {}, { fe: null }]);
    expect(codes(newer, becomes(newer, four))).toEqual(['E_VERSION_AND_MORE']);
    const leaves = becomes(newer, four);
    const silent = { ...leaves, cluster: unknownWithReason('nobody leads') };
    expect(codes(newer, silent)).toEqual(['E_VERSION_AND_MORE']);
    const cut = { ...leaves, hosts: { ...leaves.hosts, '10.0.0.4': unknownWithReason('cut off') } };
    expect(codes(newer, cut)).toEqual(['E_VERSION_AND_MORE']);
    const turned = cluster([{}, {}, { fe: 'observer' }], { version: '3.4.10' });
    expect(codes(turned, meets(turned, deployed(three)))).toEqual(['E_VERSION_AND_MORE']);
  });

  it('together with a new machine and a changed FE role, and both hints begin with the same way', () => {
    const both = cluster([{}, {}, { fe: 'observer' }, { fe: null }], { version: '3.4.10' });
    const editFirst = { hint: expect.stringMatching(/^Set `starrocks.version`/) };
    expect(makePlan(both, meets(both, deployed(three)), everything).problems).toMatchObject([
      editFirst,
      editFirst,
    ]);
  });

  it('if the run selects only some of the machines', () => {
    const part = { ...everything, hosts: new Set(['10.0.0.2']) };
    expect(makePlan(newer, running, part).problems.map(one => one.code)).toEqual([
      'E_VERSION_PART',
    ]);
  });

  it('when an FE runs a newer release than the wanted one, and a BE an older one', () => {
    const rows = rowsOf(running);
    const mixed = {
      ...running,
      cluster: knownValue({
        ...rows,
        frontends: rows.frontends.map((row, at) => (at === 0 ? { ...row, version: '3.5.1' } : row)),
      }),
    };
    expect(codes(newer, mixed)).toEqual(['E_VERSION_MIXED']);
  });
});

it('another image of the same release is no change of the version', () => {
  const mirror = (image: string) => {
    const base = cluster([{}, {}, {}]);
    return {
      ...base,
      hosts: base.hosts.map(host => ({
        ...host,
        be: host.be.map(be => ({ ...be, image, digest: `${be.digest}${image}` })),
      })),
    };
  };
  const desired = mirror('mirror.example/be@sha256:00');
  expect(
    story(desired, meets(desired, deployed(three)))
      .flat()
      .filter(title => title.includes('fe on')),
  ).toEqual([]);
  expect(switched(meets(desired, deployed(three)), desired)).toEqual([]);
});

it('a downgrade is refused while running BEs do not show their settings', () => {
  const [newer, older] = [cluster([{}, {}, {}], { version: '3.3.19' }), cluster([{}, {}, {}])];
  const world: World = {
    ...meets(older, deployed(newer)),
    irreversible_settings: unknownWithReason('no answer'),
  };
  expect(makePlan(older, world, everything).problems).toMatchObject([{ code: 'E_VERSION_PATH' }]);
});
