import type { TextStyle } from '#compiler/base/styled-text.ts';
import { textWidth } from '#compiler/base/text-columns.ts';
import { escapeControlCharacters } from '../base/safe-text/visible.ts';
import type { Assessment } from '../diagnose/assessment/assessment.ts';
import {
  isMachineDown,
  type MachineState,
  type NodeCount,
  nodeCountsOf,
} from '../diagnose/assessment/machine-states.ts';
import type { MachineFailureSeverity } from '../diagnose/assessment/next-failure.ts';
import { addressRanges } from './addresses.ts';
import { padToWidth, truncateToWidth, wrapText } from './terminal-text.ts';

interface TableContent {
  readonly machines?: readonly MachineState[];
  readonly assessment?: Pick<Assessment, 'survives_any_loss'>;
}

const HEADER = ['MACHINE', 'FE', 'BE', 'RELEASE', 'DISK', 'IF IT FAILS'];

const EFFECT_STYLES: Readonly<Record<MachineFailureSeverity, TextStyle | null>> = {
  outage: 'red',
  loads: 'yellow',
  unknown: 'yellow',
  pause: null,
  partitions: null,
  none: 'green',
};

/** Renders the table of machines. In a large cluster, machines in the same state share a line, to fit the screen. */
export function machineTable(
  { machines = [], assessment }: TableContent,
  paint: (style: TextStyle, text: string) => string,
): string[] {
  if (machines.length === 0) return [];

  const groups = groupMachines(machines);
  const rows = groups.map(group => ({ cells: cellsOf(group), loss: group[0].if_it_fails }));
  const kinds = new Set(machines.flatMap(nodeCountsOf).map(({ kind }) => kind));
  const header =
    kinds.has('CN') && !kinds.has('BE') ? HEADER.with(HEADER.indexOf('BE'), 'CN') : HEADER;

  // The last column has no width of its own: it wraps in the rest of the page.
  const allCells = [header, ...rows.map(({ cells }) => cells)];
  const widths = HEADER.slice(0, -1).map(
    (_, index) => Math.max(...allCells.map(cells => textWidth(cells[index] ?? ''))) + 2,
  );
  const lastColumnIndent = widths.reduce((sum, width) => sum + width, 0);
  const fixedColumns = (cells: readonly string[]) =>
    widths.map((width, index) => padToWidth(cells[index] ?? '', width)).join('');

  const lines = [`${fixedColumns(header)}${HEADER.at(-1)}`];
  for (const { cells, loss } of rows) {
    const [first = '', ...rest] = wrapText(cells.at(-1) ?? '', lastColumnIndent);
    const style = EFFECT_STYLES[loss.severity];
    const painted = (text: string) => (style === null ? text : paint(style, text));
    lines.push(`${fixedColumns(cells)}${painted(first.trimStart())}`, ...rest.map(painted));
  }

  const losesPartitions = machines.some(({ if_it_fails }) => if_it_fails.severity === 'partitions');
  const exception = losesPartitions ? ' Only new partitions may not.' : '';
  if (assessment?.survives_any_loss === true)
    lines.push(paint('green', `StarRocks survives the loss of any one machine.${exception}`));
  return lines;
}

/** The machines that share a line of the table. */
type MachineGroup = readonly [MachineState, ...MachineState[]];

function groupMachines(machines: readonly MachineState[]): MachineGroup[] {
  const isLarge = machines.length > MAX_UNGROUPED_MACHINES;
  const groups = Map.groupBy(
    machines,
    ({ address, fe, nodes, compute_nodes, releases, releases_by_kind, if_it_fails, maintenance }) =>
      JSON.stringify([
        isLarge ? fe : address,
        nodes,
        compute_nodes,
        releases_by_kind ?? releases,
        if_it_fails,
        maintenance,
      ]),
  );
  return [...groups.values()];
}

/** The most characters of a host name that the table shows, because a name may be wider than the page. */
const LONGEST_NAME = 26;

/** In a cluster with more machines than this, machines in the same state share a line of the table. */
const MAX_UNGROUPED_MACHINES = 10;

function cellsOf(group: MachineGroup): string[] {
  const [{ fe, if_it_fails, maintenance }] = group;
  const down = maintenance === true ? 'off' : 'down';
  const used = group.flatMap(({ disk_percent }) => disk_percent ?? []);
  const percent = used.length === 0 ? '' : `${Math.floor(Math.max(...used))} %`;

  return [
    truncateToWidth(
      escapeControlCharacters(addressesText(group.map(({ address }) => address))),
      LONGEST_NAME,
    ),
    fe === 'down' ? down : (fe ?? ''),
    nodeCountsOf(group[0])
      .map(count => countText(count, down))
      .join(' + '),
    releasesText(group[0]),
    percent,
    maintenance === true && isMachineDown(group[0])
      ? 'it is in maintenance'
      : escapeControlCharacters(if_it_fails.why),
  ];
}

/** Returns `4.1.8`, or `FE 4.1.8, BE 4.1.9` if the machine's nodes differ. */
const releasesText = ({ releases, releases_by_kind }: MachineState): string =>
  releases_by_kind === undefined
    ? releases.join(' ') || '?'
    : Object.entries(releases_by_kind)
        .map(([kind, ofKind]) => `${kind} ${ofKind.join(' ')}`)
        .join(', ');

/** Formats a machine's node count for the table, such as `1`, `1 CN`, `down`, `CN down`, `1 of 2` or `2, slow`. */
function countText({ kind, count, alive, silent, idle }: NodeCount, down: 'down' | 'off'): string {
  const unit = kind === 'CN' ? ' CN' : '';
  const trouble = silent ?? idle;
  if (count === 1 && (alive === 0 || trouble !== undefined))
    return `${unit} ${trouble ?? down}`.trim();

  const number = alive === count ? `${count}` : `${alive} of ${count}`;
  return `${number}${unit}${trouble === undefined ? '' : `, ${trouble}`}`;
}

/** Formats addresses as their first range and a count of the rest: `10.0.0.14–20 and 5 more`. */
function addressesText(addresses: readonly string[]): string {
  const [first] = addressRanges(addresses);
  const more = addresses.length - (first?.addressCount ?? 0);
  return `${first?.text ?? ''}${more === 0 ? '' : ` and ${more} more`}`;
}
