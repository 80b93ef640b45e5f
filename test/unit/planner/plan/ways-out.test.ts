import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import { FULL_DEPLOY } from '#deploy/planner/world/cluster-view.ts';
import { findNodeContainer } from '#deploy/planner/world/world.ts';
import {
  type BadDay,
  CALM_DAY,
  drawBadDays,
  drawDaysWithCanaries,
} from '../../../worlds/operator/bad-days.ts';
import { simulateCommand } from '../../../worlds/operator/model/commands.ts';
import { strike } from '../../../worlds/operator/model/faults.ts';
import { liveThrough, stageAfter } from '../../../worlds/operator/model/simulated-day.ts';
import { changeContainer } from '../../../worlds/words/nodes.ts';
import { rowsOf } from './worlds.ts';

/** From 3.5.6 to 4.0.4, whose metadata 3.5.6 cannot read. */
const UPGRADE: BadDay = { ...CALM_DAY, edits: [{ kind: 'release', by: 1 }] };

/** Days that a short search rarely draws, each with a title. */
const HARD_DAYS = readFileSync('test/worlds/operator/hard-days.jsonl', 'utf8')
  .trim()
  .split('\n')
  .map((line): [string, BadDay] => JSON.parse(line));

const NODES = [0, 1, 2, 3, 4, 5];

async function failuresOf(days: readonly BadDay[]): Promise<string[]> {
  const failures: string[] = [];
  for (const day of days) {
    const outcome = await liveThrough(day);
    if ('why' in outcome)
      failures.push([JSON.stringify(day), ...outcome.story, outcome.why].join('\n'));
  }
  return failures;
}

describe('a person who does only what the program says has a healthy cluster, and no harm is done', () => {
  it('after random changes, faults and mistakes, unless data is lost and the program names it', async () => {
    expect(await failuresOf(await drawBadDays(1, 250))).toEqual([]);
  });

  it('after such days with a canary, which rests, starts, is promoted or is taken back', async () => {
    expect(await failuresOf(await drawDaysWithCanaries(2, 80, 1))).toEqual([]);
  });

  it.each(HARD_DAYS)('or knows what is lost, if %s', async (_, day) => {
    const outcome = await liveThrough(day);
    expect(outcome, outcome.story.join('\n')).toMatchObject({
      kind: expect.stringMatching(/healthy|loss/),
      tookGeneralWayOut: false,
    });
  });

  it('after a machine has died in an upgrade, forward and back', async () => {
    const days = [0, 2, 4].flatMap(at =>
      [20, 28, 36, 38].flatMap(operations =>
        [false, true].map(
          (reverted): BadDay => ({
            ...UPGRADE,
            killed: { operations, torn: 0, reverted },
            faults: [{ kind: 'machine-dies', at }],
          }),
        ),
      ),
    );
    for (const day of days)
      expect(await liveThrough(day)).toMatchObject({ kind: 'healthy', tookGeneralWayOut: false });
  });

  it('after a dead machine was put into maintenance', async () => {
    expect(
      await liveThrough({
        ...CALM_DAY,
        faults: [{ kind: 'machine-dies-and-gets-maintenance', at: 4 }],
      }),
    ).toMatchObject({
      kind: 'healthy',
      commands: 1,
    });
  });

  it('after the first FE has crashed with a release that has no way back', async () => {
    expect(await liveThrough({ ...UPGRADE, crashing: 'fe' })).toMatchObject({
      kind: 'healthy',
      commands: 1,
    });
  });
});

describe.each(['old-snapshot', 'data-lost', 'data-of-other-cluster'] as const)(
  'with the fault %s at one node',
  kind => {
    it.each(['converge', 'start'] as const)(
      'a run of %s starts all other nodes of a stopped cluster',
      intent => {
        for (const at of NODES) {
          const stage = stageAfter({
            ...CALM_DAY,
            faults: [
              { kind, at },
              { kind: 'all-stopped', at: 1 },
            ],
          });
          simulateCommand(stage, { ...FULL_DEPLOY, intent });
          const { frontends, backends } = rowsOf(stage.cluster.world);
          expect(
            [...frontends, ...backends].filter(row => row.alive).length,
          ).toBeGreaterThanOrEqual(NODES.length - 1);
        }
      },
    );

    it('that node can stop, although no FE leads', () => {
      for (const at of NODES) {
        const stage = stageAfter({ ...CALM_DAY, faults: [{ kind: 'all-stopped', at: 1 }] });
        const { cluster } = stage;
        const key = strike(cluster, kind, at) ?? '';
        const [host, service] = key.split('/') as [string, ServiceName];
        cluster.change(host, changeContainer(service, { state: 'running' }));
        cluster.settle();
        expect(simulateCommand(stage, { intent: 'stop', hosts: new Set([host]), service })).toEqual(
          [],
        );
        expect(findNodeContainer(cluster.world.hosts, key)?.state).toBe('exited');
      }
    });
  },
);
