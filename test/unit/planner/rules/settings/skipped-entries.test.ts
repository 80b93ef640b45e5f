import { describe, expect, it } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { skippedEntryViolations } from '#deploy/planner/prove/journal-invariants.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import { updateFeData } from '#deploy/planner/world/build-world.ts';
import { buildView, initialRunProgress } from '#deploy/planner/world/cluster-view.ts';
import { recordOperationInRunProgress } from '#deploy/planner/world/operation.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { diffSettingsAgainstMachines } from '#deploy/remote/repository/settings-diff.ts';
import {
  everything,
  plannedSteps,
  stopped,
  uploaded,
  withContainer,
  withFrontends,
  withMachine,
} from '../../plan/worlds.ts';
import { Compiled } from '../../world/compiled.ts';

const HOSTS = ['192.168.1.10', '192.168.1.11', '192.168.1.12'] as const;
const UNKNOWN = 'metadata_ignore_unknown_operation_type: true';
const ids = (list: string) => `metadata_journal_skip_bad_journal_ids: "${list}"`;

/** `fe_conf` goes from one text to the other. */
function edit(before: string, after: string, version = '4.1.7') {
  const compiled = (conf: string, release: string) =>
    new Compiled(`defaults: { fe_conf: { ${conf} } }\n`, { version: release });
  const declared = compiled(after, version);
  const running = declared.runningAs(compiled(before, '4.1.7'));
  const world: World = { ...running, ...diffSettingsAgainstMachines(declared.desired, running) };
  return { desired: declared.desired.cluster, world };
}

/** Returns the steps of a plan that the proof accepts, each as its action and the kinds of its operations. */
function provenSteps({ desired, world }: ReturnType<typeof edit>): string[] {
  const plan = makePlan(desired, world, everything);
  expect(plan.problems).toEqual([]);
  expect(provePlan(desired, world, everything, plan).problem).toBeNull();

  const steps = plan.waves.flatMap(wave => wave.steps).filter(({ action }) => action !== 'prepare');
  return steps.map(
    ({ action, operations }) => `${action}: ${operations.map(({ kind }) => kind).join(' ')}`,
  );
}

const allStopped = (world: World): World => ({
  ...HOSTS.reduce((before, host) => stopped(before, host, 'starrocks-fe'), world),
  cluster: unknownWithReason('no FE leads'),
});

describe('a setting that skips journal entries', () => {
  it.each([
    [UNKNOWN, '', 'set'],
    [UNKNOWN, 'metadata_ignore_unknown_operation_type: false', 'set'],
    [ids('7'), '', 'restart'],
    [ids('7,9'), ids('9'), 'restart'],
    [ids('7'), ids('77'), 'restart'],
    ['metadata_ignore_unknown_subtype: true', '', 'restart'],
    ['metadata_enable_recovery_mode: true', '', 'restart'],
    ['', 'metadata_journal_ignore_replay_failure: false', 'restart'],
  ])('changes from `%s` to `%s` only after an image', (before, after, action) => {
    const [first, second] = provenSteps(edit(before, after));

    expect([first, second?.split(':')[0]]).toEqual(['image: sql', action]);
  });

  it.each([
    ['', UNKNOWN],
    [ids('7'), ids('9,7')],
    [UNKNOWN, `${UNKNOWN}, qe_slow_log_ms: 3000`],
    ['metadata_journal_ignore_replay_failure: true', ''],
  ])('needs no image from `%s` to `%s`', (before, after) => {
    expect(provenSteps(edit(before, after))).not.toContain('image: sql');
  });

  it('stays until every FE has an image that reaches the end of the journal', () => {
    const { desired, world } = edit(UNKNOWN, '');
    const asked = withFrontends(uploaded(desired, world), () => true, { replayed_journal_id: 900 });
    const progress = initialRunProgress(asked);
    recordOperationInRunProgress(
      progress,
      { kind: 'sql', statement: { kind: 'createImage', phase: 'skipping' } },
      asked,
    );
    const decideWithImages = (...imageIds: number[]) => {
      const withImages = HOSTS.reduce(
        (before, host, index) =>
          withMachine(before, host, machine =>
            updateFeData(machine, fe => ({ ...fe, image_journal_id: imageIds[index] ?? null })),
          ),
        asked,
      );
      return decideNext(buildView({ desired, world: withImages, request: everything, progress }));
    };

    expect(decideWithImages(901, 899, 901)).toMatchObject({
      kind: 'wait',
      hosts_to_observe: ['192.168.1.11'],
      advice: {
        ways_out: [
          [
            { key: 'fe_conf.metadata_ignore_unknown_operation_type', value: 'true' },
            { run: 'deploy' },
          ],
        ],
      },
    });
    expect(decideWithImages(901, 901, 901)).toMatchObject({
      kind: 'wave',
      steps: [{ action: 'set' }],
    });
  });

  it('stays with `skip_metadata_image`, too', () => {
    const { desired, world } = edit(UNKNOWN, '');

    expect(provenSteps({ desired: { ...desired, skip_metadata_image: true }, world })[0]).toBe(
      'image: sql',
    );
  });

  it('is still there when a stopped FE or a stopped cluster starts', () => {
    const { desired, world } = edit(ids('7'), '');
    const oneStopped = stopped(world, '192.168.1.12', 'starrocks-fe');

    expect(provenSteps({ desired, world: oneStopped }).slice(0, 2)).toEqual([
      'start: restart',
      'image: sql',
    ]);
    expect(provenSteps({ desired, world: allStopped(world) }).slice(0, 4)).toEqual([
      ...Array(3).fill('start: restart'),
      'image: sql',
    ]);
  });

  it('that a person has written into fe.conf stays in a deploy, and `restart` undoes it only after an image', () => {
    const { desired, world } = edit('', '');
    const [host] = HOSTS;
    const name = 'metadata_journal_skip_bad_journal_ids';
    const conf_path = 'conf/fe/fe.conf';
    const handEdit = {
      name,
      running_value: '7',
      expected_value: '',
      is_in_conf_file: true,
      is_hand_edit: true,
    } as const;
    const edited: World = {
      ...withMachine(world, host, machine => ({
        ...machine,
        file_hashes: { ...machine.file_hashes, [conf_path]: 'x' },
      })),
      setting_drift_by_node: { [`${host}/starrocks-fe`]: knownValue([handEdit]) },
      journal_skipping_by_fe: {
        [host]: {
          conf_path,
          removed_values: { [name]: '7' },
          skips_more: false,
          image_journal_id: null,
        },
      },
    };
    const restart = { hosts: new Set([host]), service: 'starrocks-fe', intent: 'restart' } as const;

    expect(makePlan(desired, edited, everything).waves).toEqual([]);
    expect(plannedSteps(desired, edited, restart).map(({ action }) => action)).toEqual([
      'image',
      'restart',
    ]);
  });

  it('reaches FEs without a leader only after a copy of their metadata', () => {
    const { desired, world } = edit('', ids('7'));

    expect(provenSteps({ desired, world: allStopped(world) })).toEqual(
      Array(3).fill('start: copyMetadata activate'),
    );
  });

  it.each<[string, string, string, (world: World) => World]>([
    ['together with a new release', 'E_VERSION_AND_MORE', '4.1.8', world => world],
    [
      'from an FE that crashes',
      'E_CANNOT_START',
      '4.1.7',
      world =>
        withContainer(allStopped(world), HOSTS[1], 'starrocks-fe', {
          state: 'restarting',
          restarts: 5,
        }),
    ],
    [
      'from an FE without a container',
      'E_CANNOT_START',
      '4.1.7',
      world =>
        withMachine(allStopped(world), HOSTS[1], machine => ({ ...machine, containers: [] })),
    ],
  ])(
    'is not removed %s, and the deploy with the setting works',
    (_, code, version, withTrouble) => {
      const removed = edit(ids('7,9'), '', version);
      const kept = edit(ids('7,9'), ids('7,9'), version);

      const { problems } = makePlan(removed.desired, withTrouble(removed.world), everything);

      expect(problems).toMatchObject([
        {
          code,
          ways_out: [
            [
              { key: 'fe_conf.metadata_journal_skip_bad_journal_ids', value: '7,9' },
              { run: 'deploy' },
            ],
          ],
        },
      ]);
      expect(provenSteps({ ...kept, world: withTrouble(kept.world) })).not.toEqual([]);
    },
  );

  it('may be corrected while the FEs crash with it, after a copy of their metadata', () => {
    const { desired, world } = edit(ids('7'), ids('8'));
    const crashing = HOSTS.reduce(
      (now, host) => withContainer(now, host, 'starrocks-fe', { state: 'restarting', restarts: 5 }),
      allStopped(world),
    );

    const { problems, waves } = makePlan(desired, crashing, everything);
    const starts = waves.flatMap(wave => wave.steps).filter(({ action }) => action === 'start');

    expect(problems).toEqual([]);
    expect(provenSteps({ desired, world: crashing })).not.toEqual([]);
    expect(starts.map(step => step.operations[0]?.kind)).toEqual(HOSTS.map(() => 'copyMetadata'));
  });

  it.each([UNKNOWN, ids('7')])('fails the proof if `%s` goes before the image', setting => {
    const { desired, world } = edit(setting, '');
    const operations = makePlan(desired, world, everything).waves[2]?.steps[0]?.operations ?? [];

    expect(operations.flatMap(operation => skippedEntryViolations(world, operation))).toEqual([
      'an FE stops skipping journal entries that no image has replaced',
    ]);
  });
});
