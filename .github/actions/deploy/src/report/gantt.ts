import { textWidth } from '#compiler/base/text-columns.ts';
import { shortIpv6 } from '#compiler/contract/address.ts';
import { escapeControlCharacters } from '../base/safe-text/visible.ts';
import type { TimelineBar } from '../planner/plan/timeline.ts';
import { stepTitle } from '../planner/world/step.ts';
import { actionWord } from './phases.ts';
import { PAGE_WIDTH, padToWidth } from './terminal-text.ts';

/** A timeline with more bars than this is not drawn, because it would be unreadable. */
const MAX_BARS = 60;

/** Formats seconds as minutes and seconds: 65 becomes `1:05`. */
const clockText = (seconds: number): string =>
  `${Math.floor(seconds / 60)}:${String(Math.round(seconds % 60)).padStart(2, '0')}`;

/** A colon or a line break would end the name in Mermaid, so only letters, digits, dots, dashes and spaces stay. */
const mermaidName = (text: string): string =>
  (shortIpv6(text)?.replaceAll(':', '-') ?? text).replace(/[^A-Za-z0-9 .-]/g, '').slice(0, 60);

/**
 * Formats a second of the plan as a date and time for Mermaid. A plain number would not do: Mermaid reads it as
 * milliseconds, so that all bars would start together, and shows it in the reader's time zone.
 */
const mermaidTime = (second: number): string =>
  new Date(FIRST_DAY_MS + second * 1000).toISOString().slice(0, 19).replace('T', ' ');

const FIRST_DAY_MS = Date.UTC(2000, 0, 1);

const isDrawable = (bars: readonly TimelineBar[]): boolean =>
  bars.length > 0 && bars.length <= MAX_BARS;

/**
 * Draws the planned steps as a Mermaid Gantt chart; null if there are none or too many. If some steps run in parallel,
 * highlights the critical path.
 */
export function ganttDrawing(bars: readonly TimelineBar[]): string[] | null {
  if (!isDrawable(bars)) return null;

  const end = Math.max(...bars.map(bar => bar.to));
  const hasParallelSteps = bars.some(bar => bar.beside);

  // Mermaid mixes up the bars of two sections with the same name, so each machine has one section.
  const sections = new Map<string, string[]>();
  for (const bar of bars) {
    const title =
      bar.host === null
        ? stepTitle({ ...bar, service: null })
        : `${actionWord(bar.action)} ${bar.service ?? ''}`.trim();
    const machine = mermaidName(bar.host ?? 'cluster');
    const critical = hasParallelSteps && !bar.beside ? 'crit, ' : '';
    const row = `  ${mermaidName(title)} :${critical}${mermaidTime(bar.from)}, ${bar.to - bar.from}s`;
    sections.set(machine, [...(sections.get(machine) ?? []), row]);
  }

  return [
    // Without this padding, long addresses overlap the first bar.
    '%%{init: {"gantt": {"leftPadding": 130}}}%%',
    'gantt',
    '  dateFormat YYYY-MM-DD HH:mm:ss',
    `  axisFormat ${end < 3600 ? '%M:%S' : '%H:%M'}`,
    ...[...sections].flatMap(([section, rows]) => [`  section ${section}`, ...rows]),
  ];
}

/** Draws the expected steps as bars for a terminal, one line each; [] if there are none or too many. */
export function timelineLines(bars: readonly TimelineBar[]): string[] {
  if (!isDrawable(bars)) return [];

  const names = bars.map(bar =>
    escapeControlCharacters(`${bar.host ?? 'the cluster'} ${bar.service ?? ''}`.trimEnd()),
  );
  const times = bars.map(
    bar => `${clockText(bar.from)}–${clockText(bar.to)} ${actionWord(bar.action)}`,
  );
  const nameWidth = Math.max(...names.map(textWidth));
  const chartWidth = Math.max(10, PAGE_WIDTH - nameWidth - Math.max(...times.map(textWidth)) - 4);

  const end = Math.max(...bars.map(bar => bar.to));
  const columnAt = (seconds: number): number => Math.round((seconds / end) * chartWidth);
  const lines = bars.map((bar, index) => {
    const indent = ' '.repeat(Math.min(columnAt(bar.from), chartWidth - 1));
    const length = Math.max(1, columnAt(bar.to) - columnAt(bar.from));
    const drawing = `${indent}${(bar.beside ? '░' : '█').repeat(length)}`;
    return `${padToWidth(names[index] ?? '', nameWidth)}  ${padToWidth(drawing, chartWidth)}  ${times[index]}`;
  });

  const legend = bars.some(bar => bar.beside) ? '; the dark steps decide how long it takes' : '';
  return [`Expected, from the first step on (uploads and pulls come before${legend}):`, ...lines];
}
