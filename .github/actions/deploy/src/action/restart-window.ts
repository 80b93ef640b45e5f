/** The parts of the Action that serve the workflow `window`. */
import type { ClusterLocation } from '#compiler/command/find-clusters.ts';
import { presentOpening } from '../base/window-times.ts';
import type { ClusterCommandInput } from '../features/dispatch.ts';
import { compiledWindowOf, readScheduleGap } from '../features/install/window-schedule.ts';
import { escapeMarkdown } from '../report/markdown.ts';
import { verbInputsOf } from '../run/prepare-run.ts';
import { findScheduledWork } from '../run/windows/scheduled-deploy.ts';
import {
  annotateJob,
  appendJobSummary,
  invalidInputError,
  printToJobLog,
  setOutputs,
} from './job.ts';

export function isWindowOpen(cluster: ClusterLocation): boolean {
  const window = compiledWindowOf(cluster);
  return window !== undefined && presentOpening(window, Date.now()) !== null;
}

/** A workflow cannot write workflows, so a window that was edited in the browser leaves the old times in place. */
export function warnOfWindowSchedule(): void {
  const gap = readScheduleGap('.');
  if (gap !== null)
    annotateJob([{ level: 'warning', title: 'Restart window', message: gap.sentence }]);
}

/** Returns the deploy of the steps that are due; null if none is, after it has said so. @throws DeployError */
export async function limitToWaitingSteps(
  input: ClusterCommandInput,
): Promise<ClusterCommandInput | null> {
  const hasOtherInputs = [input.encodedApproval, ...Object.values(verbInputsOf(input))].some(
    value => value !== '',
  );
  if (input.mode !== 'deploy' || hasOtherInputs)
    throw invalidInputError(
      'only-waiting',
      'is for a deploy without `approved`, `hosts`, `service` and `what`',
    );

  const work = await findScheduledWork(input, process.env);
  if (work.kind === 'deploy') return { ...input, ...work.input, windowUse: 'only-waiting' };

  printToJobLog(`${work.message}\n`);
  await appendJobSummary(`${escapeMarkdown(work.message)}\n`);
  setOutputs({ changed: false, outcome: 'idle' });
  return null;
}
