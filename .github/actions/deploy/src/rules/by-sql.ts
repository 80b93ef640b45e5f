import type { DeclaredBySql, SqlDifference } from '../world/by-sql/entry.ts';
import { BY_SQL, type DeclaringStatement, type SqlAction } from '../world/by-sql/table.ts';
import type { Step } from '../world/step.ts';
import { machineStep, type Rule, step, wave } from './rule.ts';
import { balanceIsHeld, versionChange } from './upgrade.ts';

/** Returns the rule that fixes the differences of one SQL entry, on the nodes that the run may change. */
export const applyBySql =
  (action: SqlAction): Rule =>
  v => {
    const entry: DeclaredBySql<DeclaringStatement> = BY_SQL[action];
    const chosen = entry.differences(v).filter(({ at }) => at === null || typeof at === 'string' || at.selected);
    return wave(
      chosen[0]?.wave ?? '',
      chosen.map(difference => stepFor(action, difference)),
    );
  };

function stepFor(action: SqlAction, difference: SqlDifference<DeclaringStatement>): Step {
  const { at, reason, statement, first = [], last = [] } = difference;
  const operations = [...first, { kind: 'sql', statement } as const, ...last];
  return at === null || typeof at === 'string'
    ? machineStep(at, action, reason, operations)
    : step(at, action, reason, operations);
}

/** Skips the rule during a release change: every node restarts then, and the overridden settings must not change. */
export const withinRelease =
  (rule: Rule): Rule =>
  v =>
    versionChange(v) !== null || balanceIsHeld(v) ? null : rule(v);
