/** Finds out whether a change takes back one that may still wait for the restart window. */
import { placeKeyOf } from '../due/waiting-work.ts';
import { countNodesByNoun } from '../world/nodes/placement.ts';
import { RESTART_ACTIONS, type Step } from '../world/step.ts';
import type { Review } from './review.ts';

/** The steps that wait for the window, and those that bring back a node whose removal may still wait. */
const mayUndoWaitingChange = ({ action }: Pick<Step, 'action'>): boolean =>
  RESTART_ACTIONS.has(action) || ['convert', 'add', 'join'].includes(action);

const stepsThatMayUndo = ({ waves }: Review): Pick<Step, 'host' | 'service'>[] =>
  waves.flatMap(({ steps }) => steps).filter(mayUndoWaitingChange);

export const mayCallChangesOff = (review: Review): boolean => stepsThatMayUndo(review).length > 0;

/**
 * Says that the change calls off what an earlier commit has left for the window; null if it does not. A review cannot know
 * whether the window has come since.
 * @param sinceEarlier the review of the same change on machines that still run an earlier commit than the base
 */
export function withCalledOffChanges(review: Review, sinceEarlier: Review): Review | null {
  const remainingPlaces = new Set(stepsThatMayUndo(sinceEarlier).map(placeKeyOf));
  const spared = new Map(stepsThatMayUndo(review).map(step => [placeKeyOf(step), step.service]));
  const services = [...spared].flatMap(([place, service]) =>
    remainingPlaces.has(place) ? [] : (service ?? []),
  );
  if (services.length === 0 || sinceEarlier.problems.length > 0) return null;

  const callsOff = `calls off the change of ${countNodesByNoun(services)}, if that still waits for the restart window`;
  return { ...review, headline: `${callsOff}; otherwise it ${review.headline}` };
}
