import { describe, expect, it } from 'vitest';
import { NOT_READ } from '#compiler/base/known-or-unknown.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { invariantViolations } from '#deploy/planner/prove/invariants.ts';
import { verifyCluster } from '#deploy/planner/verify/verify.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import type { PossiblyOlderFolder } from '#deploy/planner/world/disks/node-data.ts';
import { findOlderCopy } from '#deploy/planner/world/disks/older-copies.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  cluster,
  deployed,
  everything,
  heardAt,
  meets,
  plannedSteps,
  stopped,
  story,
  withContainer,
  withMachine,
} from '../../plan/worlds.ts';

const three = cluster([{}, {}, {}]);
const HOST = '10.0.0.3';
const HEARD = '2026-01-01 12:00:00';
const heard = Date.parse('2026-01-01T12:00:00Z') / 1000;

describe.each([
  ['starrocks-fe', '/data1/meta/image'],
  ['starrocks-be', '/data1/be'],
] as const)('a data folder of %s that may be an outdated copy', (service, path) => {
  const down = stopped(heardAt(deployed(three), HEARD), HOST, service);
  const doubting = (doubt: Omit<PossiblyOlderFolder, 'path'>, world: World = down): World =>
    withMachine(world, HOST, machine => {
      const doubtful = [{ path, ...doubt }];
      const data = {
        storage: 'whole',
        cluster_id: 'new',
        joined_cluster_id: 'new',
        possibly_older_folders: doubtful,
      } as const;
      return service === 'starrocks-fe'
        ? { ...machine, fe: { ...machine.fe, possibly_older_folders: doubtful } }
        : { ...machine, be: { [service]: data } };
    });
  const byStamp = doubting({ evidence: 'stamp', epoch_seconds: 100 });

  it("blocks the node's start if the machine's state/ folder records a newer timestamp", () => {
    expect(makePlan(three, byStamp, everything)).toMatchObject({ waves: [], problems: [] });
    expect(makePlan(three, byStamp, everything).postponed).toMatchSnapshot([
      { code: 'E_OLDER_COPY', host: HOST, broken: true },
    ]);
    expect(story(three, byStamp, { ...everything, intent: 'start' })).toEqual([['E_OLDER_COPY']]);
  });

  it("blocks the node's start if state/ is lost and the last heartbeat came long after the last write", () => {
    const { waves, postponed } = makePlan(
      three,
      doubting({ evidence: 'write', epoch_seconds: heard - 61 }),
      everything,
    );
    expect(waves).toEqual([]);
    expect(postponed).toMatchObject([
      { code: 'E_OLDER_COPY', hint: expect.stringContaining(`echo ${heard} `) },
    ]);
  });

  it('is a warning while the node still runs with the right folder', () => {
    const running = doubting({ evidence: 'stamp', epoch_seconds: 100 }, deployed(three));
    expect(verifyCluster(three, null, running, new Set())).toMatchObject([
      {
        kind: 'older-copy',
        severity: 'warning',
        node: HOST,
        found: expect.stringContaining(service),
      },
    ]);
  });

  it("does not block the start if its last write is within 60 s of the node's last heartbeat", () => {
    expect(story(three, doubting({ evidence: 'write', epoch_seconds: heard - 60 }))).toEqual([
      [`start ${service} on ${HOST}`],
    ]);
  });

  it("is not reported from its last write time while the node's container runs", () => {
    const starting = withContainer(down, HOST, service, { state: 'running', health: 'starting' });
    expect(
      story(three, doubting({ evidence: 'write', epoch_seconds: heard - 600 }, starting)),
    ).toEqual([]);
  });

  it('does not block the deploy on other machines', () => {
    const desired = cluster([{ app: 'x' }, {}, {}]);
    expect(story(desired, meets(desired, byStamp)).flat()).toContain('refresh files on 10.0.0.1');
  });

  it('makes the safety check reject a plan that starts the node', () => {
    const violations = invariantViolations(
      three,
      { world: byStamp, downMachinesByAddress: {} },
      plannedSteps(three, down),
    );
    expect(violations).toEqual([expect.stringContaining('older copy')]);
  });
});

it('the hint for an older copy at the only FE offers `recover` before it offers to accept that copy', () => {
  const one = cluster([{}]);
  const possibly_older_folders = [
    { path: '/data1/meta/image', evidence: 'stamp', epoch_seconds: 100 },
  ] as const;
  const world = withMachine(
    stopped(deployed(one), '10.0.0.1', 'starrocks-fe'),
    '10.0.0.1',
    machine => ({
      ...machine,
      fe: { ...machine.fe, possibly_older_folders },
    }),
  );
  const [node = expect.unreachable()] = readOnlyView(one, {
    ...world,
    cluster: NOT_READ,
  }).frontends;
  expect(JSON.stringify(findOlderCopy(node)?.advice)).toMatch(
    /recover --lost.*Only if no client has written/,
  );
});
