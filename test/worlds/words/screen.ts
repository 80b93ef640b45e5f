import type { Site } from './site.ts';

export const COMMANDS = [
  'status',
  'verify',
  'drift',
  'diagnose',
  'look',
  'history',
  'deploy',
] as const;

export type Command = (typeof COMMANDS)[number];

/** Something that a person reads. */
export interface Screen {
  readonly command: Command;
  /** `log` is the text for a pipe or `--details`, `summary` that of a job on GitHub, and `issue` the drift issue. */
  readonly form: 'terminal' | 'log' | 'summary' | 'issue';
  /** '' if `drift` opens no issue. */
  readonly text: string;
  readonly exitCode: number;
}

/** Screens that are all about one site, and so must agree. */
export interface Moment {
  readonly site: Site;
  readonly screens: readonly Screen[];
}
