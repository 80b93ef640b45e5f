import { abbreviateList } from '#compiler/base/message-text.ts';
import {
  anyOf,
  byHand,
  command,
  RUN_AGAIN,
  waiting,
  way,
  yamlKey,
} from '#compiler/base/way-out.ts';
import type { Refusal } from '../refusal.ts';
import type { OpenTransaction } from '../replicas/drain-facts.ts';

export const loadsText = (loads: readonly OpenTransaction[]): string =>
  abbreviateList(
    loads.map(({ label, database }) => `the load ${label} in ${database.name}`),
    3,
  );

/** Says when a wait has begun. The text stays the same, so that a log gets no new line for each poll. */
export const sinceText = (startedAtMs: number): string =>
  `(since ${new Date(startedAtMs).toISOString().slice(11, 19)} UTC)`;

/** The refusal of a restart or a stop that would interrupt jobs. @param jobs names them, such as `1 backup, 2 loads` */
export const jobsRunningProblem = (
  jobs: string,
  waitedSeconds: number,
  isLeaderFull = false,
): Refusal => ({
  code: 'E_JOBS_RUNNING',
  host: null,
  step: 'wait',
  message: `Nodes were not restarted, because these still ran after ${waitedSeconds} s: ${jobs}.`,
  blocks: 'run',
  ...anyOf(
    way`${waiting('wait until they have finished')} and ${RUN_AGAIN},`,
    way`or raise ${yamlKey('timeouts.jobs')}.`,
    way`If these are new loads each time, ${byHand('other', 'pause your loaders')} and ${RUN_AGAIN}.`,
    isLeaderFull
      ? way`The leader has no free connection to list its jobs: ${command('restart', { service: 'starrocks-fe' })} frees all, and then ${RUN_AGAIN}.`
      : null,
  ),
});
