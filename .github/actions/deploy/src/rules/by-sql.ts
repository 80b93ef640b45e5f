import type { DeclaredBySql, SqlDifference } from '../world/by-sql/entry.ts';
import { SQL_ENTRIES_BY_ACTION, type SqlAction, type SqlEntryStatement } from '../world/by-sql/table.ts';
import type { Step } from '../world/step.ts';
import { machineStep, nodeStep, type Rule, waveOrNull } from './rule.ts';
import { isBalancingSuspended, versionChange } from './upgrade.ts';

/** Returns the rule that fixes the differences of one SQL entry, on the nodes that the run may change. */
export const applyBySql =
  (action: SqlAction): Rule =>
  v => {
    const entry: DeclaredBySql<SqlEntryStatement> = SQL_ENTRIES_BY_ACTION[action];
    const chosen = entry.differences(v).filter(({ at }) => at === null || typeof at === 'string' || at.selected);
    return waveOrNull(
      chosen[0]?.wave ?? '',
      chosen.map(difference => stepFor(action, difference)),
    );
  };

function stepFor(action: SqlAction, difference: SqlDifference<SqlEntryStatement>): Step {
  const { at, reason, statement, first = [], last = [] } = difference;
  const operations = [...first, { kind: 'sql', statement } as const, ...last];
  return at === null || typeof at === 'string'
    ? machineStep(at, action, reason, operations)
    : nodeStep(at, action, reason, operations);
}

/** Skips the rule during a release change: every node restarts then, and the overridden settings must not change. */
export const unlessReleaseChanges =
  (rule: Rule): Rule =>
  v =>
    versionChange(v) !== null || isBalancingSuspended(v) ? null : rule(v);
