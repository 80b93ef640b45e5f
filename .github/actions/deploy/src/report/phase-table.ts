import { addressCell } from './address-range.ts';
import { clientText } from './impact-text.ts';
import { escaped, head, NO_SECTION, row, type Section } from './markdown.ts';
import { type Phase, phases } from './phases.ts';
import type { StepOutcome, StepReport, WaveReport } from './run-report.ts';

/**
 * Returns the phases of a plan in order, with the nodes and what stays available.
 * @param steps outcomes of the steps; [] for a plan that has not run
 */
export function phaseTable(waves: readonly WaveReport[], steps: readonly StepReport[] = []): Section {
  const all = phases(waves);
  if (all.length === 0) return NO_SECTION;
  const outcomes = new Map(steps.filter(({ outcome }) => outcome !== 'planned').map(one => [one.title, one.outcome]));
  const last = outcomes.size === 0 ? 'Takes about' : 'Outcome';
  return {
    rank: 4,
    lines: 'phases',
    before: ['### In this order', '', ...head(['#', 'What', 'Machines', 'Still available', last])],
    body: all.map((phase, at) =>
      row([
        String(at + 1),
        whatCell(phase),
        addressCell(phase.hosts),
        phase.left.map(escaped).join('<br>'),
        outcomes.size === 0 ? time(phase.seconds) : outcomeOf(phase, outcomes),
      ]),
    ),
    after: ['', ...(outcomes.size === 0 ? [BEFORE, '', ...clients(waves)] : [])],
  };
}

const BEFORE =
  'First, the deploy uploads files and pulls images on every machine: if that fails, no node is touched. Nodes with much data take longer.';

function clients(waves: readonly WaveReport[]): string[] {
  const noticed = clientText(waves).map(one => `- ${escaped(one)}`);
  return noticed.length === 0 ? [] : ['Clients notice this:', '', ...noticed, ''];
}

function whatCell({ what, reasons, before, afterwards }: Phase): string {
  const small = (label: string, titles: readonly string[]): string[] =>
    titles.length === 0 ? [] : [`<sub>${label}: ${titles.map(escaped).join('; ')}</sub>`];
  const why = `${reasons.slice(0, REASONS).map(escaped).join('; ')}${reasons.length > REASONS ? ' …' : ''}`;
  return [`**${escaped(what)}**`, why, ...small('first', before), ...small('afterwards', afterwards)].join('<br>');
}

const REASONS = 3;

function time(seconds: number | null): string {
  if (seconds === null) return 'may take days';
  return seconds < 90 ? `${seconds}&nbsp;s` : `${Math.round(seconds / 60)}&nbsp;min`;
}

const WORDS: readonly (readonly [StepOutcome, string])[] = [
  ['done', '✅&nbsp;done'],
  ['failed', '❌&nbsp;failed'],
  ['running', '⏳&nbsp;running'],
  ['not-begun', '⏹️&nbsp;not&nbsp;begun'],
];

/** Returns `✅ done`, or a count for each outcome if the nodes differ. */
function outcomeOf({ steps }: Phase, outcomes: ReadonlyMap<string, StepOutcome>): string {
  const count = (outcome: StepOutcome) =>
    steps.filter(title => (outcomes.get(title) ?? 'not-begun') === outcome).length;
  const found = WORDS.filter(([outcome]) => count(outcome) > 0);
  return found.map(([outcome, word]) => (found.length === 1 ? word : `${word}:&nbsp;${count(outcome)}`)).join('<br>');
}
