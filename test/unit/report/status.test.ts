import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { assessCluster } from '#deploy/features/look/assessment.ts';
import { timedOutAnswer } from '#deploy/planner/world/nodes/member-rows.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { parseBackendRows } from '#deploy/remote/starrocks/session/rows.ts';
import { renderRunSummaryScreen } from '#deploy/report/run-screen.ts';
import { cluster as surveyed } from '../features/look/seen.ts';
import { cluster, deployed, emptyWorld, stopped } from '../planner/plan/worlds.ts';
import { transcript } from '../remote/starrocks/transcript.ts';
import { reportOf, unasked } from './days.ts';

const desired = cluster([{}, {}, {}]);
const running = deployed(desired);
const OFF = '10.0.0.3';

const status = (world: World, unreached: readonly string[] = []): string =>
  renderRunSummaryScreen({ ...reportOf('status', desired, world, unreached), advice: [] }, 'never');

const withoutNodes = (world: World, address: string): World =>
  stopped(stopped(world, address, 'starrocks-fe'), address, 'starrocks-be');

describe('while one machine is off and the other FEs do not answer in time', () => {
  const off = unasked(withoutNodes(running, OFF), [OFF]);
  const slow: World = {
    ...off,
    hosts: { ...off.hosts, [OFF]: unknownWithReason('EHOSTUNREACH') },
    node_answers: {
      ...off.node_answers,
      '10.0.0.1/starrocks-fe': timedOutAnswer(20_000),
      '10.0.0.2/starrocks-fe': timedOutAnswer(20_000),
    },
  };

  it('status shows the FEs that the leader lists as alive as slow, not as down', () => {
    expect(status(slow, [OFF])).toMatchInlineSnapshot(`
      "analytics may fail reads and writes: the FE and the BE on 10.0.0.3 are down, and
      2 of 3 FEs are slow to answer. 2 of 3 FEs and 2 of 3 BEs run.

      ✗ 10.0.0.3: The machine does not answer over SSH: it is down, or its network is.
        Look at the machine’s console. If it is away for a while, set \`maintenance:
        true\` for it. If it is gone for good, replace its address in cluster.yaml with
        that of a new machine, and deploy.
      ✗ FE on 10.0.0.1–2: The node did not answer in time: it is busy, waits for a
        machine that is off, or hangs.
        | no answer within 20 s
        Look again in a minute. If it stays silent, read its \`logs\`, and run \`npm run
        repair -- restart --hosts 10.0.0.1 --service starrocks-fe\`.

      MACHINE   FE    BE    RELEASE  DISK  IF IT FAILS
      10.0.0.1  slow  1     3.3.18   41 %  outage: 1 of 3 voting FEs left
      10.0.0.2  slow  1     3.3.18   41 %  outage: 1 of 3 voting FEs left
      10.0.0.3  down  down  3.3.18         it is down already
      "
    `);
  });

  it('status says that the leader is unknown if no FE has returned the node list', () => {
    expect(
      status({ ...slow, cluster: unknownWithReason("no FE returned the leader's rows") }, [OFF]),
    ).toMatchInlineSnapshot(`
      "analytics may fail reads and writes: 3 of 3 FEs and 1 of 3 BEs do not answer. 0
      of 3 FEs and 2 of 3 BEs answer.

      ✗ 10.0.0.3: The machine does not answer over SSH: it is down, or its network is.
        Look at the machine’s console. If it is away for a while, set \`maintenance:
        true\` for it. If it is gone for good, replace its address in cluster.yaml with
        that of a new machine, and deploy.
      ✗ FE on 10.0.0.1–2: The node did not answer in time: it is busy, waits for a
        machine that is off, or hangs.
        | no answer within 20 s
        Look again in a minute. If it stays silent, read its \`logs\`, and run \`npm run
        repair -- restart --hosts 10.0.0.1 --service starrocks-fe\`.
      ✗ The cluster: no FE returned the leader's rows.
        Look again in a minute: FEs are slow to answer.

      MACHINE   FE       BE       RELEASE  DISK  IF IT FAILS
      10.0.0.1  unknown  1        ?              not known: no FE answers
      10.0.0.2  unknown  1        ?              not known: no FE answers
      10.0.0.3  unknown  unknown  ?              not known: no answer
      "
    `);
  });
});

it('the use of a disk is unknown, not 0 %, until its BE has reported to the leader', () => {
  const backends = parseBackendRows(transcript('3.3/show-backends.tsv'));
  const [, , justAdded] = transcript('3.3/show-backends-just-added.tsv');
  const unreported = parseBackendRows([{ ...justAdded, IP: '10.88.0.99', Alive: 'true' }]);
  const { machines } = assessCluster(surveyed(0, { backends: [...backends, ...unreported] }, 0));
  expect(machines.map(({ disk_percent }) => disk_percent === null)).toEqual([
    false,
    false,
    false,
    true,
  ]);
});

it('status fails for one slow node in an otherwise healthy cluster', () => {
  const world = {
    ...running,
    node_answers: { ...running.node_answers, '10.0.0.2/starrocks-be': timedOutAnswer(20_000) },
  };
  expect(reportOf('status', desired, world).outcome).toBe('failed');
  expect(status(world)).toMatchInlineSnapshot(`
    "analytics may fail reads and writes: the BE on 10.0.0.2 is slow to answer. All 3
    FEs and 3 BEs run.

    ✗ BE on 10.0.0.2: The node did not answer in time: it is busy, waits for a
      machine that is off, or hangs.
      | no answer within 20 s
      Look again in a minute. If it stays silent, read its \`logs\`, and run \`npm run
      repair -- restart --hosts 10.0.0.2 --service starrocks-be\`.

    MACHINE   FE        BE    RELEASE  DISK  IF IT FAILS
    10.0.0.1  leader    1     3.3.18   41 %  not known: a BE may be down
    10.0.0.2  follower  slow  3.3.18   41 %  nothing stops
    10.0.0.3  follower  1     3.3.18   41 %  not known: a BE may be down
    "
  `);
});

describe('after `stop`', () => {
  const addresses = desired.hosts.map(({ address }) => address);
  const world = {
    ...addresses.reduce(withoutNodes, running),
    cluster: unknownWithReason('10.0.0.1:9030 is closed'),
  };
  const report = reportOf('status', desired, world);

  it('status diagnoses every node as stopped, and shows that cause once', () => {
    expect(report.diagnoses.map(({ code }) => code)).toEqual(Array(6).fill('D_STOPPED'));
    expect(status(world)).toMatchInlineSnapshot(`
      "analytics cannot take reads or writes: 3 of 3 FEs and 3 of 3 BEs are down. 0 of
      3 FEs and 0 of 3 BEs run.

      ✗ FE and BE on 10.0.0.1–3: Somebody stopped it, or the machine was restarted
        while it was stopped.
        | its container has exited
        Run \`npm run repair -- start\`.

      MACHINE   FE    BE    RELEASE  DISK  IF IT FAILS
      10.0.0.1  down  down  ?              it is down already
      10.0.0.2  down  down  ?              it is down already
      10.0.0.3  down  down  ?              it is down already

      · A deploy starts 3 FEs and 3 BEs.
      "
    `);
  });

  it('the report does not list existing nodes as new members of the cluster', () => {
    expect(report.rows).toBeNull();
    expect(reportOf('plan', desired, emptyWorld(desired)).rows?.changes).toHaveLength(6);
  });
});

it('status counts a compute node that shares a machine with a BE', () => {
  const mixed = cluster([{ cn: 'cn' }, {}, {}]);
  expect(renderRunSummaryScreen(reportOf('status', mixed, deployed(mixed)), 'never')).toContain(
    'All 3 FEs, 3 BEs and 1 CN run.',
  );
});
