import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { diagnoseCluster } from '#deploy/diagnose/diagnose.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { converge } from '#deploy/run/converge.ts';
import { RefusedMetadataDetector } from '#deploy/run/waits/waits.ts';
import {
  cluster,
  deployed,
  everything,
  silent,
  stopped,
  withContainer,
} from '../planner/plan/worlds.ts';
import { ModelFleet } from '../run/model-fleet.ts';

const line = (level: string, text: string) =>
  `2026-12-24 08:00:01.000Z ${level} (replayer|82) [Replay.run():1] ${text}`;

const FAILURE =
  'com.starrocks.journal.JournalInconsistentException: failed to load journal type 12110';
const stopsAt = (id: number) =>
  `${line('WARN', `got interrupt exception or inconsistent exception when replay journal ${id}, will exit,`)}\n${FAILURE}`;
const skips = (id: number) =>
  `${line('ERROR', `!!! DANGER: SKIP JOURNAL, id: ${id}, data: {} !!!`)}\n${FAILURE}`;
const BAD_IMAGE = line('WARN', 'load meta block 2 failed');
const BAD_CHECKSUM = 'LOG_CHECKSUM: Checksum invalid on read, log is likely invalid.';

const withFollowers = (count: number): ClusterJson =>
  cluster(
    Array.from({ length: count }, () => ({})),
    { version: '4.1.7', default_replication_num: 1 },
  );

const exited = (world: World, address: string, restarts: number): World =>
  withContainer(stopped(world, address, 'starrocks-fe'), address, 'starrocks-fe', {
    state: 'restarting',
    restarts,
  });

/** The first FEs have exited so often, and no FE leads. */
function withoutLeader(desired: ClusterJson, count: number, restarts = 5): World {
  const addresses = desired.hosts.map(({ address }) => address);
  const waiting = addresses.reduce(
    (world, address) => silent(world, `${address}/starrocks-fe`),
    deployed(desired),
  );
  const world = addresses
    .slice(0, count)
    .reduce((before, address) => exited(before, address, restarts), waiting);
  return { ...world, cluster: unknownWithReason('no FE leads') };
}

function diagnosesOf(followers: number, logs: readonly string[]) {
  const desired = withFollowers(followers);
  const answers = logs.map((text, index) => {
    const answer = { containers: {}, connectResultsByTarget: {}, machineFacts: {} };
    return [
      `10.0.0.${index + 1}`,
      { ...answer, logs: [{ name: 'starrocks-fe/container.log', text }] },
    ] as const;
  });
  return diagnoseCluster(desired, withoutLeader(desired, logs.length), new Map(answers));
}

describe('FEs that stop with the same error', () => {
  const ROLL_BACK = [{ edit: 'revert', key: 'starrocks.version' }];
  const PATCH = [
    { edit: 'set', key: 'starrocks.version', value: expect.stringMatching(/^4\.1\./) },
    { run: 'deploy' },
  ];
  const skip = (value: string) => [
    { edit: 'set', key: 'fe_conf.metadata_journal_skip_bad_journal_ids', value },
    { run: 'deploy' },
  ];

  it.each([1, 3, 5])(
    'have not lost their metadata, and the advice for %i begins with what loses nothing',
    count => {
      const found = diagnosesOf(count, Array(count).fill(stopsAt(4711)));

      expect(found[0]).toMatchObject({ node: 'cluster', code: 'D_META_UNREADABLE' });
      expect(found[0]?.ways_out).toEqual([ROLL_BACK, PATCH, skip('4711')]);
      expect(JSON.stringify(found)).not.toMatch(/lost its metadata|rejoin|restore/);
    },
  );

  it('keep skipping the earlier entry if they stop at a second one', () => {
    const [first] = diagnosesOf(3, Array(3).fill(`${skips(4711)}\n${stopsAt(4720)}`));

    expect(first?.ways_out?.at(-1)).toEqual(skip('4711,4720'));
  });

  it('are diagnosed although they skip an unknown entry before', () => {
    const log = `${line('WARN', 'UNKNOWN Operation Type 10032')}\n${stopsAt(4711)}`;

    expect(diagnosesOf(1, [log])[0]?.code).toBe('D_META_UNREADABLE');
  });

  it.each([BAD_IMAGE, BAD_CHECKSUM])(
    'are restored only as a last resort if that error is: %s',
    log => {
      expect(diagnosesOf(3, Array(3).fill(log))[0]?.ways_out).toMatchObject([
        ROLL_BACK,
        PATCH,
        [{ run: 'restore' }],
      ]);
    },
  );

  it('are recovered from the one other FE only as a last resort', () => {
    const [first] = diagnosesOf(3, Array(2).fill(stopsAt(4711)));

    expect(first?.ways_out).toMatchObject([ROLL_BACK, PATCH, skip('4711'), [{ run: 'recover' }]]);
  });

  it('are not confused with FEs that have different damages', () => {
    expect(diagnosesOf(3, [BAD_IMAGE, BAD_CHECKSUM])[0]?.code).toBe('D_MAJORITY_LOST');
  });
});

describe('the wait for an FE', () => {
  const desired = withFollowers(3);

  async function refusingFrontend(world: World, log: string): Promise<string | null> {
    const view = readOnlyView(desired, world);
    const found = await new RefusedMetadataDetector().findRefusingFrontend(
      { logs: async () => log },
      view.frontends,
      view,
    );
    return found?.node.host.address ?? null;
  }
  const exitedOnce = exited(deployed(desired), '10.0.0.3', 1);

  it('ends the deploy after one exit with refused metadata, even if the start script then only waits', async () => {
    const waiting = withContainer(exitedOnce, '10.0.0.3', 'starrocks-fe', {
      state: 'running',
      health: 'starting',
    });
    const fleet = new ModelFleet(desired, waiting);
    fleet.observe = async () => waiting;
    fleet.logs = async () =>
      `${BAD_IMAGE}\n2026-12-24T08:00:09Z fe-entrypoint: NOT STARTED: a join was cut off`;
    const options = {
      approved: null,
      onProgress: () => undefined,
      signal: new AbortController().signal,
    };

    const { problems } = await converge(desired, fleet, waiting, everything, options);

    expect(problems).toMatchObject([
      { code: 'E_NOT_READY', message: expect.stringContaining('refused its metadata') },
    ]);
  });

  it.each([stopsAt(4711), 'java.io.IOException: UNKNOWN Operation Type 10032'])(
    'ends after: %s',
    async log => {
      expect(await refusingFrontend(exitedOnce, log)).toBe('10.0.0.3');
    },
  );

  it.each([
    ['has skipped the entry', skips(4711)],
    ['has skipped an unknown entry', line('WARN', 'UNKNOWN Operation Type 10032')],
    ['was up since', `${BAD_IMAGE}\n${line('INFO', 'FE started successfully')}`],
  ])('goes on if the FE %s', async (_, log) => {
    expect(await refusingFrontend(exitedOnce, log)).toBeNull();
  });

  it('goes on if the error is from before the last start by a person', async () => {
    expect(await refusingFrontend(exited(deployed(desired), '10.0.0.3', 0), BAD_IMAGE)).toBeNull();
  });

  it('goes on without a leader while the other FEs can elect one', async () => {
    expect(await refusingFrontend(withoutLeader(desired, 1, 1), BAD_IMAGE)).toBeNull();
    expect(await refusingFrontend(withoutLeader(desired, 2, 1), BAD_IMAGE)).toBe('10.0.0.1');
  });
});
