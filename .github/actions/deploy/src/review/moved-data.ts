import { expectedSeconds } from '../plan/timeline.ts';
import { roughDuration } from '../verify/time-span.ts';
import type { Step } from '../world/step.ts';

/**
 * Returns `moves the data of 3 BEs to /data1/be, one at a time, about 40 min`; [] if no data moves.
 * @param nodesOf counts the nodes of steps: `3 BEs`
 */
export function dataMoveClauses(steps: readonly Step[], nodesOf: (steps: readonly Step[]) => string): string[] {
  const moves = steps.flatMap(step =>
    step.operations.flatMap(one => (one.kind === 'moveData' ? [{ step, folders: one.folders }] : [])),
  );
  if (moves.length === 0) return [];
  const moving = moves.map(({ step }) => step);
  const seconds = [...steps.filter(({ action }) => action === 'copy'), ...moving]
    .map(expectedSeconds)
    .reduce((sum, one) => sum + one, 0);
  const [folder, ...others] = new Set(moves.flatMap(({ folders }) => folders.map(({ to }) => to)));
  const where = others.length === 0 ? folder : `${folder} and ${others.length} more`;
  // Without the size of the data, nobody knows how long its copy takes.
  const isKnown = steps.some(step => step.operations.some(one => one.kind === 'copyData' && (one.bytes ?? 0) > 0));
  return [
    `moves the data of ${nodesOf(moving)} to ${where}${moves.length === 1 ? '' : ', one at a time'}${isKnown ? `, about ${roughDuration(seconds)}` : ''}`,
  ];
}
