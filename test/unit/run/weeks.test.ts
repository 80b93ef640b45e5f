import { beforeAll, describe, expect, it } from 'vitest';
import { importGraph } from '../../check/import-graph.ts';
import { hasRelease } from '../../old-release.ts';
import { SEED } from '../../seed.ts';
import {
  loadWeekPlayer,
  playWeek,
  randomWeeks,
  replayCommand,
  shrinkWeek,
  type WeekPlayer,
} from '../../worlds/weeks/search.ts';
import type { Cut, EDITS, Week, WeekEvent } from '../../worlds/weeks/week.ts';

const commit = (edit: (typeof EDITS)[number], at = 0): WeekEvent => ({ kind: 'commit', edit, at });
const deploy = (
  when: 'noon' | 'urgent' | 'night',
  host: number | null = null,
  cut: Cut = null,
): WeekEvent => ({
  kind: 'deploy',
  host,
  when,
  cut,
});
const night = (cut: Cut = null, lateMinutes = 2): WeekEvent => ({
  kind: 'night',
  lateMinutes,
  cut,
});
const week = (...events: WeekEvent[]): Week => ({ shape: 'three machines', events });

const FAULTS_OF_0_11: [string, string, Week][] = [
  [
    'a freeze follows an upgrade that was cancelled before its first node',
    'release-change-in-freeze',
    week(
      commit('upgrade'),
      deploy('night', null, { by: 'cancel', at: 16 }),
      commit('freeze'),
      deploy('noon'),
    ),
  ],
  [
    'a night follows a cancelled one',
    'overrides-a-person',
    week(commit('all BEs'), deploy('noon'), night({ by: 'cancel', at: 8 }), night()),
  ],
  [
    'a night follows a killed stop',
    'overrides-a-person',
    week(
      commit('all BEs'),
      deploy('noon'),
      { kind: 'stop', host: null, cut: { by: 'kill', at: 2 } },
      night(),
    ),
  ],
  [
    'a BE restarts by hand while its keys wait',
    'undeclared-definition',
    week(commit('keys'), deploy('noon'), { kind: 'restart', host: 0, cut: null }),
  ],
  [
    'an urgent fix for one machine comes before the night',
    'false-announcement',
    week(commit('all FEs'), deploy('noon'), commit('one BE'), deploy('urgent', 0), night()),
  ],
  [
    'a BE crashes beside a dead machine while an upgrade waits',
    'blocked-repair',
    week(
      commit('upgrade'),
      { kind: 'machine-dies', at: 2 },
      { kind: 'be-crashes', at: 1 },
      deploy('noon', 1),
    ),
  ],
];

let player: WeekPlayer;
beforeAll(async () => {
  player = await loadWeekPlayer();
});

it('in random weeks, only approved steps run unattended, in their window, as announced', {
  timeout: 600_000,
}, async () => {
  for await (const { offences, ...played } of randomWeeks(player, 100, SEED)) {
    const [offence] = offences;
    expect(
      offence && replayCommand(await shrinkWeek(player, played, offence.kind)),
      offence?.why,
    ).toBeUndefined();
  }
});

it.each(FAULTS_OF_0_11)('all is well if %s', async (_name, _kind, hardWeek) => {
  expect((await playWeek(player, hardWeek)).offences).toEqual([]);
});

describe('the last event of a week', () => {
  const lastOf = async (...events: WeekEvent[]) =>
    (await playWeek(player, week(...events), 'with screens')).entries.at(-1) ??
    expect.unreachable();
  const touchedIn = async (...events: WeekEvent[]) => [
    ...new Set((await lastOf(...events)).touches.map(({ node }) => node)),
  ];

  it('a night restarts the nodes that an urgent fix has not touched, and no others', async () => {
    const approved = [commit('all FEs'), deploy('noon'), commit('all BEs'), deploy('urgent', 0)];
    expect((await touchedIn(...approved, night())).sort()).toEqual([
      '10.0.0.2/starrocks-fe',
      '10.0.0.3/starrocks-fe',
    ]);
  });

  it('a night starts no node after a finished `stop`', async () => {
    expect(
      await touchedIn(
        commit('all BEs'),
        deploy('noon'),
        { kind: 'stop', host: 1, cut: null },
        night(),
      ),
    ).toEqual([]);
  });

  it('a narrow deploy says which approval it ends', async () => {
    const { screen } = await lastOf(
      commit('all BEs'),
      deploy('noon'),
      commit('one BE', 1),
      deploy('noon', 0),
    );
    expect(screen).toContain('This run ends the approval for 1 node');
    expect(screen).toContain('The change of 3 BEs is partly approved');
  });

  it("a deploy shows the window's steps in their order, with their duration", async () => {
    const { screen } = await lastOf(commit('upgrade'), deploy('noon'));
    expect(screen).toMatch(
      /In the restart window \(approved\), in this order\. Takes about .*\n +1\. upgrade 3 BEs.*\n +2\. upgrade /,
    );
  });

  it.each([
    ['approved', [deploy('noon')], 'This is approved, and waits'],
    ['not approved', [], 'No scheduled run takes a step until a deploy'],
    [
      'not approved',
      [deploy('noon'), commit('all FEs')],
      'The last approval was for another commit',
    ],
    [
      'not approved',
      [deploy('noon'), night({ by: 'kill', at: 8 })],
      'until a person has finished or ended that run',
    ],
  ])('status says %s', async (approval, since, words) => {
    const { announced, screen } = await lastOf(commit('all BEs'), ...since, night(null, 270));
    expect([...new Set(announced.map(change => change.approval))]).toEqual([approval]);
    expect(screen.replace(/\s+/g, ' ')).toContain(words);
  });

  it('a restart by hand succeeds while an upgrade waits, and does not call the cluster as declared', async () => {
    const { end, screen } = await lastOf(commit('upgrade'), deploy('noon'), {
      kind: 'restart',
      host: 0,
      cut: null,
    });
    expect([end, /and is as declared|wrong-version/.test(screen)]).toEqual(['finished', false]);
    expect(screen).toContain('The change of 3 FEs and 3 BEs is approved');
  });

  it('a restart by hand names the secret that it withholds', async () => {
    const { screen } = await lastOf(commit('keys'), { kind: 'restart', host: 0, cut: null });
    expect(screen).toMatch(/E_SECRET_WAITS.*S3_KEY/s);
  });

  it.each([
    ['all BEs', 3],
    ['upgrade', 6],
  ] as const)(
    'a deploy beside a machine that is away keeps the approval of %s',
    async (edit, nodeCount) => {
      const away: WeekEvent[] = [
        { kind: 'machine-dies', at: 2 },
        deploy('noon', 1),
        { kind: 'machine-returns', at: 0 },
      ];
      expect(await touchedIn(commit(edit), deploy('noon'), ...away, night())).toHaveLength(
        nodeCount,
      );
    },
  );

  it('a narrow deploy that touches one node of an upgrade ends the approval of all', async () => {
    const { screen } = await lastOf(
      commit('upgrade'),
      deploy('noon'),
      commit('one BE', 1),
      deploy('noon', 1),
    );
    expect(screen).toContain('This run ends the approval for 6 nodes');
  });

  it('an upgrade stays approved while a machine is away, and runs once that is back', async () => {
    const away: WeekEvent[] = [
      { kind: 'machine-dies', at: 2 },
      deploy('noon'),
      night(),
      { kind: 'machine-returns', at: 0 },
    ];
    expect(await touchedIn(commit('upgrade'), deploy('noon'), ...away, night())).toHaveLength(6);
  });
});

describe.skipIf(!hasRelease('0.11.0'))('on the code of 0.11.0, the judge objects', () => {
  let oldPlayer: WeekPlayer;
  beforeAll(async () => {
    oldPlayer = await loadWeekPlayer('0.11.0');
  });

  it.each(FAULTS_OF_0_11)('if %s', async (_name, kind, hardWeek) => {
    expect((await playWeek(oldPlayer, hardWeek)).offences.map(offence => offence.kind)).toContain(
      kind,
    );
  });
});

it('the judge of weeks imports nothing of the program', async () => {
  const graph = await importGraph(['test/worlds/weeks/judge.ts']);
  expect([...graph.keys()].filter(file => !file.startsWith('test/worlds/weeks/'))).toEqual([]);
});
