import type { Verb } from '#deploy/base/verbs.ts';

/** Commands that write their own record, with a part of its line in `history`. The story `history` runs each. */
export const RECORDED_TASKS: readonly (readonly [words: readonly string[], shown: string])[] = [
  [['backup'], 'backed up'],
  [['restore', 'sales.orders'], 'sales.orders'],
  [['restore', 'sales.orders', '--swap', '--yes'], 'sales.orders has the data of the backup'],
  [['exec', 'TOKEN=private-word echo private-word'], 'run echo on'],
  [['password', '--yes'], "set root's password"],
];

/** `executeRun` records these together. The same story checks that each is a run of the planner. */
export const PLANNER_VERBS: readonly Verb[] = [
  'deploy',
  'restart',
  'reboot',
  'register',
  'drop',
  'rejoin',
  'recover',
  'stop',
  'start',
  'adopt',
];

/** `doctor --fix` has a test of its own in that story, and `unlock` in the story `commands`. */
export const RECORDED_REPAIRS: readonly string[] = ['doctor', 'unlock'];
