/** Which findings of `drift` the team has heard of. Only short ids are remembered, in a file or in the drift issue. */
import { sha256 } from '#compiler/emit/sha256.ts';
import { isUnreadFact } from '../planner/verify/deviation.ts';
import type { IssueText } from '../remote/github/comments-and-issues.ts';
import { driftFailures } from './drift-alert.ts';
import {
  type DriftRow,
  driftKey,
  driftRows,
  isHealthCheckKey,
  TOLD_STATE_LENGTH,
} from './drift-issue.ts';
import type { RunReport } from './run-report.ts';

const HEALTH_PREFIX = 'h';
const ID_LENGTH = 8;
const MAX_IDS = Math.floor((TOLD_STATE_LENGTH - 40) / (ID_LENGTH + 1));

function idOf(row: DriftRow, level: 'finding' | 'failure'): string {
  const key = driftKey(row);
  return `${isHealthCheckKey(key) ? HEALTH_PREFIX : ''}${sha256(`${level} ${key}`)}`.slice(
    0,
    ID_LENGTH,
  );
}

/** A check of some hosts says nothing about the others. */
export type DriftScope = 'whole cluster' | 'some hosts';

export interface FindingsToTell {
  /** Failures come first. A warning that has become a failure is new again. */
  readonly newFindings: readonly DriftRow[];
  /** The ids to remember if the message has arrived. */
  readonly idsIfTold: readonly string[];
  /** The ids to remember otherwise. */
  readonly idsIfUntold: readonly string[];
}

/**
 * Compares a drift check with what the team knows. A finding that is gone is forgotten, so that its return is new.
 * @param told the ids that the previous check has remembered
 */
export function findingsToTell(
  report: RunReport,
  told: readonly string[],
  scope: DriftScope,
): FindingsToTell {
  if (report.outcome === 'locked') return { newFindings: [], idsIfTold: told, idsIfUntold: told };

  const seen = { ...report, findings: report.findings.filter(finding => !isUnreadFact(finding)) };
  const failureKeys = new Set(driftFailures(seen).map(driftKey));
  const findings = driftRows(seen)
    .map(row => ({
      row,
      ids: [
        idOf(row, 'finding'),
        ...(failureKeys.has(driftKey(row)) ? [idOf(row, 'failure')] : []),
      ],
    }))
    .toSorted((a, b) => b.ids.length - a.ids.length)
    // A failure has two ids. A finding that cannot be remembered would be new at every check.
    .slice(0, MAX_IDS / 2);
  const current = findings.flatMap(({ ids }) => ids);

  const unread = report.findings.filter(isUnreadFact);
  const mayBeUnseen = (id: string): boolean =>
    report.outcome === 'failed' ||
    scope === 'some hosts' ||
    unread.some(({ kind }) => kind !== 'health-unread' || id.startsWith(HEALTH_PREFIX));
  const lasting = told.filter(id => current.includes(id) || mayBeUnseen(id));

  return {
    newFindings: findings.flatMap(({ row, ids }) =>
      ids.every(id => told.includes(id)) ? [] : row,
    ),
    idsIfTold: [...new Set([...current, ...lasting])].slice(0, MAX_IDS),
    idsIfUntold: lasting,
  };
}

const TOLD_COMMENT = /<!-- starrocks-ha:told ([0-9a-z ]*) -->\s*/;

export const toldIdsInIssue = (body: string | null): string[] =>
  TOLD_COMMENT.exec(body ?? '')?.[1]?.match(/\w+/g) ?? [];

/** Returns the issue with these ids in a hidden comment, in place of the earlier ones. */
export function issueWithToldIds(issue: IssueText, ids: readonly string[]): IssueText {
  const comment = ids.length === 0 ? '' : `<!-- starrocks-ha:told ${ids.join(' ')} -->\n`;
  const withIds = (body: string): string => body.replace(TOLD_COMMENT, '') + comment;

  const { body, alert } = issue;
  return {
    ...issue,
    body: withIds(body),
    ...(alert && { alert: { ...alert, bodyAfter: withIds(alert.bodyAfter) } }),
  };
}
