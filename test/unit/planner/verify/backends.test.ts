import { expect, it } from 'vitest';
import { describeDrainProgress } from '#deploy/planner/verify/service-deviations.ts';

it.each([
  ['has just begun', 120, { initial_tablet_count: 120, elapsed_seconds: 0 }, ''],
  ['has not moved a tablet', 120, { initial_tablet_count: 120, elapsed_seconds: 300 }, ', none moved away in 5 min'],
  [
    'took new tablets before it began',
    130,
    { initial_tablet_count: 120, elapsed_seconds: 60 },
    ', none moved away in 60 s',
  ],
  ['is under way', 30, { initial_tablet_count: 120, elapsed_seconds: 90 }, ', 90 moved away in 90 s: about 30 s to go'],
  [
    'takes days',
    90_000,
    { initial_tablet_count: 100_000, elapsed_seconds: 86_400 },
    ', 10000 moved away in 24 h: about 9 days to go',
  ],
  ['is over', 0, { initial_tablet_count: 120, elapsed_seconds: 90 }, ''],
])(
  'the progress text gives the tablets moved and the time left, if any, for a BE decommission that %s',
  (_what, left, drain, said) => {
    expect(describeDrainProgress(left, drain)).toBe(said);
  },
);
