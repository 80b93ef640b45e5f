import { expect, it } from 'vitest';
import { drawValues } from '../../draw.ts';
import { SEED } from '../../seed.ts';
import { loadPlayer } from '../../worlds/words/bundle.ts';
import { QUIET_DAY, type Scene, scenes } from '../../worlds/words/scene.ts';
import { complaintsIn, describeComplaint, shrink } from '../../worlds/words/search.ts';

it('in random worlds, no command says more than is true, omits that clients fail, or disagrees with another', {
  timeout: 600_000,
}, async () => {
  const player = await loadPlayer();
  for (const scene of await drawValues(scenes('all'), SEED, 20)) {
    const [complaint] = await complaintsIn(player, scene);
    expect(
      complaint && describeComplaint(...(await shrink(player, scene, complaint))),
    ).toBeUndefined();
  }
});

const ONE_BE_DOWN = {
  tables: 'special',
  faults: [{ kind: 'be-crashes', at: 2 }],
  commands: ['status', 'look'],
} as const;

it.each<[string, Partial<Scene>]>([
  ['each kind of table, and one of three BEs down', ONE_BE_DOWN],
  [
    "a snapshot of the only FE's machine",
    {
      shape: 'two machines',
      faults: [{ kind: 'node-restarts', at: 3 }],
      commands: ['status', 'drift', 'diagnose', 'look', 'deploy'],
    },
  ],
  [
    'a slow BE, which hides write_quorum',
    { tables: 'special', hidden: [{ kind: 'answer', at: 7 }] },
  ],
  ['each kind of table, and one of four BEs down', { ...ONE_BE_DOWN, shape: 'four BEs' }],
  [
    'an unread blacklist beside a dead BE',
    {
      shape: 'four BEs',
      faults: [
        { kind: 'be-crashes', at: 1 },
        { kind: 'blacklisted', at: 10 },
      ],
      hidden: [{ kind: 'blacklists', at: 0 }],
      commands: ['status', 'look'],
    },
  ],
  [
    'an unread blacklist while a deploy holds the cluster',
    {
      change: { kind: 'setting', run: 'alive', at: 190 },
      faults: [
        { kind: 'blacklisted-on-one-fe', at: 11 },
        { kind: 'replicas-lag', at: 7 },
      ],
      hidden: [{ kind: 'blacklists', at: 0 }],
      commands: ['status', 'drift'],
    },
  ],
  [
    'a killed deploy, and no Docker that answers',
    {
      change: { kind: 'setting', run: 'killed', at: 150 },
      hidden: [{ kind: 'every-docker', at: 1 }],
      commands: ['status', 'diagnose'],
    },
  ],
  [
    'a second attempt at an upgrade that fails in its first statement',
    {
      shape: 'two BEs on a machine',
      change: { kind: 'upgrade', run: 'cancelled', at: 190 },
      faults: [
        { kind: 'fe-crashes', at: 1 },
        { kind: 'blacklisted', at: 11 },
        { kind: 'fe-crashes', at: 11 },
      ],
      since: 'none',
      commands: ['deploy'],
    },
  ],
  [
    'a slow BE on the blacklist, which still gets new tablets',
    {
      faults: [{ kind: 'blacklisted', at: 0 }],
      hidden: [{ kind: 'answer', at: 7 }],
      commands: ['diagnose'],
    },
  ],
  [
    'a BE on the blacklist, and unread tables',
    {
      shape: 'five machines',
      tables: 'special',
      faults: [{ kind: 'blacklisted', at: 0 }],
      hidden: [{ kind: 'tablets', at: 0 }],
      commands: ['look'],
    },
  ],
  [
    'a BE on the blacklist has stopped, and neither the leader nor Docker shows that',
    {
      change: { kind: 'upgrade', run: 'killed', at: 105 },
      since: 'none',
      hidden: [{ kind: 'every-docker', at: 3 }],
      commands: ['drift'],
    },
  ],
  [
    'a BE that has just stopped hides write_quorum',
    {
      shape: 'FEs apart',
      tables: 'special',
      change: { kind: 'upgrade', run: 'killed', at: 102 },
      since: 'none',
      commands: ['verify'],
    },
  ],
  [
    'unread tablets hide a replica that lags',
    {
      tables: 'special',
      faults: [{ kind: 'replicas-lag', at: 7 }],
      hidden: [{ kind: 'tablets', at: 0 }],
      commands: ['status', 'drift', 'diagnose', 'look'],
    },
  ],
  [
    'unread tablets hide a replica that lags from a deploy',
    {
      tables: 'special',
      change: { kind: 'setting', run: 'not-begun', at: 0 },
      faults: [{ kind: 'replicas-lag', at: 7 }],
      hidden: [{ kind: 'tablets', at: 0 }],
      commands: ['deploy'],
    },
  ],
])('the words are true in this rare world: %s', async (_name, trouble) => {
  const complaints = await complaintsIn(await loadPlayer(), { ...QUIET_DAY, ...trouble });
  expect(complaints.map(({ why }) => why)).toEqual([]);
});
