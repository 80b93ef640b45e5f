import { formatBytes } from '#compiler/base/byte-size.ts';
import { plural } from '#compiler/base/message-text.ts';
import { formatCount } from '#compiler/health/health-check.ts';
import type { Capacity } from '../planner/world/disks/capacity.ts';
import { addressRangeText } from './addresses.ts';
import { allOrNothingPageSection, escapeMarkdown, type PageSection } from './markdown.ts';
import type { RunReport } from './run-report.ts';
import { padToWidth, wrapWithHangingIndent } from './terminal-text.ts';

/** A screen names only the three largest tables. */
type Detail = 'screen' | 'all';

/** Returns the capacity for a terminal or a log; [] if the report has none. */
export const capacityLines = ({ capacity }: RunReport, detail: Detail): string[] =>
  capacity === undefined
    ? []
    : labelledTexts(capacity, detail).flatMap(([label, text]) =>
        wrapWithHangingIndent(padToWidth(`${label}:`, 9), text),
      );

export function capacitySection({ capacity }: RunReport): PageSection {
  const items = (capacity === undefined ? [] : labelledTexts(capacity, 'all')).map(
    ([label, text]) => `- ${label}: ${escapeMarkdown(text)}`,
  );
  return allOrNothingPageSection(6, items.length === 0 ? [] : ['### Capacity', '', ...items, '']);
}

const labelledTexts = (capacity: Capacity, detail: Detail): [label: string, text: string][] => [
  ['Disks', disksText(capacity)],
  ['Tables', tablesText(capacity, detail)],
  ['Tablets', tabletsText(capacity)],
];

function disksText({ used_bytes, free_bytes, machines, unread_machines }: Capacity): string {
  const unread =
    unread_machines.length === 0 ? '' : ` Not read: ${addressRangeText(unread_machines)}.`;
  return `${formatBytes(used_bytes)} used and ${formatBytes(free_bytes)} free, on ${plural(machines.length, 'machine')}.${unread}`;
}

function tablesText({ tables }: Capacity, detail: Detail): string {
  if (tables === null) return 'Their sizes could not be read.';
  if (tables.largest.length === 0) return 'StarRocks has counted no data yet.';

  const largest = tables.largest
    .slice(0, detail === 'screen' ? 3 : undefined)
    .map(({ table, bytes }) => `${table} ${formatBytes(bytes)}`);
  return `${formatBytes(tables.bytes)} with all replicas. Largest: ${largest.join(', ')}.`;
}

function tabletsText({ moving_tablets, tablets_per_be }: Capacity): string {
  const moving =
    moving_tablets === null
      ? 'It is not known whether any are moving.'
      : `${formatCount(moving_tablets)} ${moving_tablets === 1 ? 'is' : 'are'} being moved or repaired now.`;
  if (tablets_per_be === null) return moving;

  const range = [...new Set([tablets_per_be.fewest, tablets_per_be.most])].map(formatCount);
  return `${moving} Each BE has ${range.join(' to ')}.`;
}
