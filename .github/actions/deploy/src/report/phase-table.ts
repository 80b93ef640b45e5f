import { addressCell } from './address-range.ts';
import { clientEffectSentences } from './impact-text.ts';
import { escapeMarkdown, markdownHeader, markdownRow, NO_SECTION, type PageSection } from './markdown.ts';
import { type PlanPhase, planPhases } from './phases.ts';
import type { StepOutcome, StepReport, WaveReport } from './run-report.ts';

/**
 * Returns the phases of a plan in order, with the nodes and what stays available.
 * @param steps outcomes of the steps; [] for a plan that has not run
 */
export function phaseTable(waves: readonly WaveReport[], steps: readonly StepReport[] = []): PageSection {
  const all = planPhases(waves);
  if (all.length === 0) return NO_SECTION;
  const outcomes = new Map(steps.filter(({ outcome }) => outcome !== 'planned').map(one => [one.title, one.outcome]));
  const last = outcomes.size === 0 ? 'Takes about' : 'Outcome';
  return {
    rank: 4,
    lines: 'phases',
    before: ['### In this order', '', ...markdownHeader(['#', 'What', 'Machines', 'Still available', last])],
    body: all.map((phase, at) =>
      markdownRow([
        String(at + 1),
        whatCell(phase),
        addressCell(phase.hosts),
        phase.remaining.map(escapeMarkdown).join('<br>'),
        outcomes.size === 0 ? durationCell(phase.seconds) : outcomeCell(phase, outcomes),
      ]),
    ),
    after: ['', ...(outcomes.size === 0 ? [UPLOAD_NOTICE, '', ...clientEffectLines(waves)] : [])],
  };
}

const UPLOAD_NOTICE =
  'First, the deploy uploads files and pulls images on every machine: if that fails, no node is touched. Nodes with much data take longer.';

function clientEffectLines(waves: readonly WaveReport[]): string[] {
  const noticed = clientEffectSentences(waves).map(one => `- ${escapeMarkdown(one)}`);
  return noticed.length === 0 ? [] : ['Clients notice this:', '', ...noticed, ''];
}

function whatCell({ title: what, reasons, before, afterwards }: PlanPhase): string {
  const small = (label: string, titles: readonly string[]): string[] =>
    titles.length === 0 ? [] : [`<sub>${label}: ${titles.map(escapeMarkdown).join('; ')}</sub>`];
  const why = `${reasons.slice(0, MAX_REASONS).map(escapeMarkdown).join('; ')}${reasons.length > MAX_REASONS ? ' …' : ''}`;
  return [`**${escapeMarkdown(what)}**`, why, ...small('first', before), ...small('afterwards', afterwards)].join(
    '<br>',
  );
}

const MAX_REASONS = 3;

function durationCell(seconds: number | null): string {
  if (seconds === null) return 'may take days';
  return seconds < 90 ? `${seconds}&nbsp;s` : `${Math.round(seconds / 60)}&nbsp;min`;
}

const OUTCOME_LABELS: readonly (readonly [StepOutcome, string])[] = [
  ['done', '✅&nbsp;done'],
  ['failed', '❌&nbsp;failed'],
  ['running', '⏳&nbsp;running'],
  ['not-begun', '⏹️&nbsp;not&nbsp;begun'],
];

/** Returns `✅ done`, or a count for each outcome if the nodes differ. */
function outcomeCell({ steps }: PlanPhase, outcomes: ReadonlyMap<string, StepOutcome>): string {
  const count = (outcome: StepOutcome) =>
    steps.filter(title => (outcomes.get(title) ?? 'not-begun') === outcome).length;
  const found = OUTCOME_LABELS.filter(([outcome]) => count(outcome) > 0);
  return found.map(([outcome, word]) => (found.length === 1 ? word : `${word}:&nbsp;${count(outcome)}`)).join('<br>');
}
