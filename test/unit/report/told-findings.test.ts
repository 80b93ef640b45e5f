import { expect, it } from 'vitest';
import { makeProblem } from '#deploy/base/error.ts';
import type { Deviation } from '#deploy/planner/verify/deviation.ts';
import { driftIssueWithAlert } from '#deploy/report/drift-alert.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { findingsToTell, issueWithToldIds, toldIdsInIssue } from '#deploy/report/told-findings.ts';
import { report } from './sample.ts';

const finding = (
  kind: Deviation['kind'],
  severity: Deviation['severity'],
  host = '10.0.0.1',
): Deviation => ({
  kind,
  severity,
  node: `${host}/starrocks-be`,
  expected: 'this',
  found: 'that',
  hint: '',
});
const dead = finding('dead', 'error');
const filling = finding('disk-full', 'warning');
const full = finding('disk-full', 'error');

const seeing = (...findings: Deviation[]): RunReport =>
  report({ mode: 'drift', outcome: 'differs', steps: [], hosts: [], findings });
const nothing: RunReport = { ...seeing(), outcome: 'converged' };

/** Returns the number of new findings of each check. */
function newCounts(...checks: RunReport[]): number[] {
  let told: readonly string[] = [];
  return checks.map(check => {
    const { newFindings, idsIfTold } = findingsToTell(check, told, 'whole cluster');
    told = idsIfTold;
    return newFindings.length;
  });
}

it('a finding is new once, whatever its numbers do, and again after it was gone', () => {
  const later = seeing({ ...dead, found: 'longer' });
  expect(newCounts(seeing(dead), later, seeing(dead, filling), nothing, later)).toEqual([
    1, 0, 1, 0, 1,
  ]);
});

it('a warning that becomes a failure is new, and a failure that becomes a warning is not', () => {
  expect(newCounts(seeing(filling), seeing(full), seeing(filling))).toEqual([1, 1, 0]);
});

it('a check that is locked out, fails or looks at other hosts forgets nothing', () => {
  const problems = [makeProblem({ code: 'E_SQL_LOGIN', message: 'No login.', hint: '' })];
  const failed: RunReport = { ...seeing(), outcome: 'failed', problems };
  const locked: RunReport = { ...seeing(full), outcome: 'locked' };
  expect(newCounts(seeing(dead), locked, failed, failed, seeing(dead))).toEqual([1, 0, 1, 0, 0]);
  expect(findingsToTell(nothing, ['0a1b2c3d'], 'some hosts').idsIfTold).toEqual(['0a1b2c3d']);
});

it('unread health is no finding, and hides only the findings of health checks', () => {
  const both = seeing(dead, full);
  const unread = seeing(finding('health-unread', 'warning'));
  expect(newCounts(both, unread, seeing(full), both)).toEqual([2, 0, 0, 1]);
});

it('thousands of findings are told once, and their ids fit into the issue', () => {
  const many = seeing(
    ...Array.from({ length: 2000 }, (_, at) => finding('dead', 'error', `be-${at}`)),
  );
  expect(newCounts(many, many)[1]).toBe(0);

  const { idsIfTold } = findingsToTell(many, [], 'whole cluster');
  const issue = driftIssueWithAlert(many, null, [], '2026-01-01T00:00:00Z');
  const body = (issue && issueWithToldIds(issue, idsIfTold).alert?.bodyAfter) ?? '';
  expect(body.length).toBeLessThanOrEqual(65_536);
  expect(toldIdsInIssue(body)).toEqual(idsIfTold);
});

it('the ids in an issue of 0.13.0 still name their findings', () => {
  const told = toldIdsInIssue('text\n<!-- starrocks-ha:told 6dfd21c7 0476f4b6 h37e25b3 -->\n');
  expect(findingsToTell(seeing(dead, filling), told, 'whole cluster').newFindings).toEqual([]);
});
