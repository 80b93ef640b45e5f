/** Puts into words what is due. */

import { joinWithAnd } from '#compiler/base/message-text.ts';
import { type Advice, anyOf, DEPLOY, RUN_AGAIN, way, worded } from '#compiler/base/way-out.ts';
import { FREEZE } from '#compiler/contract/restart-window.ts';
import type { Problem } from '../../base/error.ts';
import { localTimeText, type Opening, weeklyWindowOf } from '../../base/window-times.ts';
import { adviceForClosedWindow, IGNORE_WINDOW } from '../rules/restarts/restart-window.ts';
import { countNodesByNoun } from '../world/nodes/placement.ts';
import { planProblem } from '../world/refusal.ts';
import { type PostponedChange, type Step, stepTitle } from '../world/step.ts';
import type { Due, Hindrance } from './due.ts';
import { SCHEDULE_IS_HELD } from './held-schedule.ts';
import { placeKeyOf, stepsToApprove } from './waiting-work.ts';

/** `unknown`: too few FE machines have answered. */
export type ApprovalState = 'approved' | 'not approved' | 'unknown';

/** An entry of a report's `waiting`. */
export interface WindowWait extends Problem {
  /** When the window opens, in ISO 8601; absent during a freeze. */
  readonly due?: string;
  /** Whether the scheduled run takes this step. */
  readonly approval?: ApprovalState;
}

export const APPROVE = way`${DEPLOY}, so that the scheduled run does it in the next restart window.`;

const IF_URGENT = way`If it cannot wait, run ${IGNORE_WINDOW}.`;

const timeText = ({ window }: Due, { opensAtMs }: Opening): string =>
  localTimeText(opensAtMs, weeklyWindowOf(window)?.timeZone ?? 'UTC');

const unapprovedState = ({ hindrance }: Due): ApprovalState =>
  hindrance?.kind === 'unread' ? 'unknown' : 'not approved';

export function approvalStateOf(due: Due): ApprovalState | 'partly approved' {
  if (due.hindrance === null) return 'approved';
  return due.approvedPlaces.size > 0 ? 'partly approved' : unapprovedState(due);
}

const asPredicate = (state: ApprovalState | 'partly approved'): string =>
  state === 'unknown' ? 'may not be approved' : `is ${state}`;

const waitText = (due: Due): string =>
  `waits for the ${due.opening === null ? 'end of the freeze' : `restart window of ${timeText(due, due.opening)}`}`;

/** Returns one or two sentences that say which nodes wait, until when, and whether the scheduled run will change them. */
export function dueSummary(due: Due): string {
  const nodes = countNodesByNoun(due.nodes.flatMap(({ service }) => service ?? []));
  const sentence = `The change of ${nodes} ${asPredicate(approvalStateOf(due))}, and ${waitText(due)}.`;
  return due.hindrance === null || due.opening === null
    ? sentence
    : `${sentence} ${causeText(due.hindrance)}`;
}

function causeText(hindrance: Hindrance): string {
  switch (hindrance.kind) {
    case 'held':
      return SCHEDULE_IS_HELD;
    case 'unread':
      return 'Too few FE machines have answered to tell.';
    case 'other-commit':
      return 'The last approval was for another commit, so this one needs a deploy.';
    case 'further-secret':
      return `The secret in ${joinWithAnd(hindrance.variables)} has changed since the approval, so it needs a new deploy.`;
    case 'further-step':
      return `The scheduled run would be refused, because it would also have to ${stepTitle(hindrance.step)}.`;
    default:
      return 'No scheduled run takes a step until a deploy of the whole cluster has approved it.';
  }
}

function adviceFor(hindrance: Hindrance | null): Advice {
  switch (hindrance?.kind) {
    case 'freeze': {
      const endFreeze = worded(
        { edit: 'set', key: 'restart_window' },
        `change \`restart_window: ${FREEZE}\``,
      );
      return anyOf(way`To end it, ${endFreeze}, and ${DEPLOY}.`, IF_URGENT);
    }
    case 'unread':
      return way`Check that the FE machines answer, and ${RUN_AGAIN}.`;
    default:
      return anyOf(APPROVE, IF_URGENT);
  }
}

/**
 * Returns an entry for each step of the window, in their order.
 * @param reader a drift check gives other codes to the steps that need a person
 */
export const waitingChangesOf = (
  due: Due,
  reader: 'drift check' | 'person',
): (PostponedChange & WindowWait)[] =>
  stepsToApprove(due.planForWindow).map(step => waitingChangeOf(due, step, reader));

function waitingChangeOf(
  due: Due,
  step: Step,
  reader: 'drift check' | 'person',
): PostponedChange & WindowWait {
  const isApproved = due.approvedPlaces.has(placeKeyOf(step));
  const approval = isApproved ? 'approved' : unapprovedState(due);
  const missed = isApproved ? due.missedOpening : null;

  const delay =
    missed === null ? '' : `, but has missed the restart window of ${timeText(due, missed)}`;
  const state =
    due.opening === null ? waitText(due) : `${asPredicate(approval)}${delay}, and ${waitText(due)}`;

  const whenApproved =
    missed === null
      ? 'the scheduled run does it then'
      : 'see why no scheduled run has done it (schedulers can be hours late), and wait for the next';
  const advice = isApproved ? adviceForClosedWindow(whenApproved) : adviceFor(due.hindrance);

  const needsPerson =
    reader === 'drift check' && due.opening !== null && (!isApproved || missed !== null);
  const code = needsPerson ? (isApproved ? 'E_WINDOW_MISSED' : 'E_NOT_APPROVED') : 'E_WINDOW';
  return {
    ...planProblem(code, step.host, `This ${state}: ${stepTitle(step)} (${step.reason}).`, advice),
    blocks: 'stop',
    ...(step.service !== null && { service: step.service }),
    ...(due.opening !== null &&
      !needsPerson && { due: new Date(due.opening.opensAtMs).toISOString() }),
    approval,
  };
}
