import { plural } from '#compiler/diagnostics/counted.ts';
import type { Diagnosis } from '../diagnose/diagnosis.ts';
import type { Problem } from '../error.ts';
import { addressRange } from './address-range.ts';
import { escaped, fenced, type Section } from './markdown.ts';
import type { RunReport } from './run-report.ts';
import { type SharedProblem, sameProblems } from './same-problems.ts';
import { counts } from './verdict.ts';

/** Problems that are visible at once. The others are folded. */
const FIRST = 3;

/** Returns the first problems with cause, next action and log lines, and then the other problems, folded. */
export function failure(report: RunReport): Section[] {
  const all = sameProblems(reasons(report));
  const first = all.slice(0, FIRST);
  const others = all.slice(FIRST);
  return [
    {
      ...{ rank: 1, lines: 'problems', before: ['> [!CAUTION]'] },
      body: first.map(one => said(one, report.diagnoses).join('\n> \n')),
      after: ['', ...first.flatMap(({ problem }) => fenced(problem.detail ?? [])), '', `${counts(report)}.`, ''],
    },
    {
      ...{ rank: 2, lines: 'problems' },
      before:
        others.length === 0 ? [] : ['<details>', `<summary>${plural(others.length, 'more problem')}</summary>`, ''],
      body: others.map(one => `- ${said(one, report.diagnoses).join(' ').replaceAll('> ', '')}`),
      after: others.length === 0 ? [] : ['', '</details>', ''],
    },
  ];
}

/** If there are no problems, the errors that the verification found are the reasons. */
function reasons({ problems, findings }: RunReport): readonly Problem[] {
  if (problems.length > 0) return problems;
  return findings
    .filter(({ severity }) => severity === 'error')
    .map(({ node, kind, expected, found, hint }) => ({
      ...{ code: 'E_VERIFY', host: node, step: null, hint },
      message: `${kind}: expected ${expected}, found ${found}.`,
    }));
}

function said({ problem, hosts }: SharedProblem, diagnoses: readonly Diagnosis[]): string[] {
  const { code, host, step, message, hint } = problem;
  // Another node on the same machine may have trouble of its own.
  const told = `${step} ${message}`;
  const cause = diagnoses.find(
    ({ node }) =>
      host !== null && (node === host || (node.startsWith(`${host}/`) && told.includes(node.slice(host.length + 1)))),
  );
  const doing = step === null ? '' : `, ${step.replace(` on ${host}`, '')}`;
  const where = hosts.length === 0 ? (step ?? 'The cluster') : `${addressRange(hosts)}${doing}`;
  return [
    `> **${escaped(where)}:** ${escaped(message)} \`${code}\``,
    ...(cause === undefined ? [] : [`> **Most likely cause:** ${escaped(cause.cause)} Seen: ${escaped(cause.seen)}`]),
    `> **Next:** ${escaped(cause?.todo ?? hint)}`,
  ];
}
