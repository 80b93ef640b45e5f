import { groupBy } from '../base/group-by.ts';
import { escapeControlCharacters } from '../base/safe-text/visible.ts';
import { addressRanges } from './addresses.ts';
import { padToWidth, type TextStyle, textWidth, truncateToWidth, wrapText } from './terminal-text.ts';

/**
 * The cost of a machine's failure. `outage`: queries fail or may fail, at least for some tables. `loads`: queries go
 * on, and loads into some tables fail. `pause`: the cluster elects a leader first. `unknown`: the cost is not known.
 */
export type MachineFailureSeverity = 'outage' | 'loads' | 'unknown' | 'pause' | 'none';

export interface MachineFailureImpact {
  readonly severity: MachineFailureSeverity;
  /** The text of the column IF IT FAILS, in about 35 characters unless it names a table. */
  readonly why: string;
}

/**
 * The state of a node. One that did not answer in time is `slow` if the leader FE reports it as alive, and `unknown` if
 * there is no report from a leader. An FE that answers with an error runs: it is `full` if it has no free connection,
 * and `failing` with any other error.
 */
export type ShownNodeState = 'up' | 'slow' | 'unknown' | 'full' | 'failing' | 'down';

/** How many BEs, or how many CNs, one machine has, and how many of them run. */
export interface NodeCount {
  readonly kind: 'BE' | 'CN';
  readonly count: number;
  /** The number of running nodes, including slow ones. */
  readonly alive: number;
  /** The state of a node on this machine that did not answer in time; absent if all answered. */
  readonly silent?: Extract<ShownNodeState, 'slow' | 'unknown'>;
}

/** Whether it is unknown if the cluster has a leader: no FE is known to run, but at least one FE did not answer. */
export const isLeaderUnknown = (frontends: readonly (ShownNodeState | MachineState['fe'])[]): boolean =>
  frontends.includes('unknown') && frontends.every(state => state === null || state === 'unknown' || state === 'down');

export interface MachineState {
  readonly address: string;
  readonly fe: 'leader' | 'follower' | 'observer' | Exclude<ShownNodeState, 'up'> | null;
  /** The count of the machine's BEs or, if it has none, of its CNs. */
  readonly nodes: NodeCount | null;
  /** The count of the machine's CNs, only if it has both BEs and CNs. */
  readonly compute_nodes?: NodeCount;
  /** The StarRocks releases that the machine's nodes run. There can be several during an upgrade. */
  readonly releases: readonly string[];
  /** The usage of the fullest disk among the machine's running BEs, in percent. */
  readonly disk_percent: number | null;
  readonly if_it_fails: MachineFailureImpact;
  /** Set if cluster.yaml has the machine in maintenance. */
  readonly maintenance?: true;
}

/** Returns the BEs and the CNs of a machine. */
export const nodeCounts = ({ nodes, compute_nodes }: MachineState): NodeCount[] =>
  [nodes, compute_nodes].flatMap(one => one ?? []);

export const runsFrontend = ({ fe }: MachineState): boolean => fe !== null && fe !== 'down' && fe !== 'unknown';

/** Whether no node of the machine is known to run. */
export const isMachineDown = (machine: MachineState): boolean =>
  !runsFrontend(machine) && nodeCounts(machine).every(({ alive }) => alive === 0);

const HEADER = ['MACHINE', 'FE', 'BE', 'RELEASE', 'DISK', 'IF IT FAILS'];

const EFFECT_STYLES: Readonly<Record<MachineFailureSeverity, TextStyle | null>> = {
  outage: 'red',
  loads: 'yellow',
  unknown: 'yellow',
  pause: null,
  none: 'green',
};

/** Renders the table of machines. In a large cluster, machines in the same state share a line, to fit the screen. */
export function machineTable(
  machines: readonly MachineState[],
  paint: (style: TextStyle, text: string) => string,
): string[] {
  const groups = groupBy(machines, ({ address, fe, nodes, compute_nodes, releases, if_it_fails, maintenance }) =>
    JSON.stringify([
      machines.length > MAX_UNGROUPED_MACHINES ? fe : address,
      nodes,
      compute_nodes,
      releases,
      if_it_fails,
      maintenance,
    ]),
  );
  const rows = [...groups.values()].map(group => ({ cells: cellsOf(group), loss: group[0].if_it_fails }));
  const kinds = new Set(machines.flatMap(nodeCounts).map(({ kind }) => kind));
  const header = kinds.has('CN') && !kinds.has('BE') ? HEADER.with(HEADER.indexOf('BE'), 'CN') : HEADER;
  const all = [header, ...rows.map(({ cells }) => cells)];
  const widths = HEADER.slice(0, -1).map((_, at) => Math.max(...all.map(cells => textWidth(cells[at] ?? ''))) + 2);
  const offset = widths.reduce((sum, one) => sum + one, 0);
  const line = (cells: readonly string[]) => widths.map((one, at) => padToWidth(cells[at] ?? '', one)).join('');
  return [
    `${line(header)}${HEADER.at(-1)}`,
    ...rows.flatMap(({ cells, loss }) => {
      const [first = '', ...rest] = wrapText(cells.at(-1) ?? '', offset);
      const style = EFFECT_STYLES[loss.severity];
      const painted = (text: string) => (style === null ? text : paint(style, text));
      return [`${line(cells)}${painted(first.trimStart())}`, ...rest.map(painted)];
    }),
    ...(survivesAnyLoss(machines) ? [paint('green', 'StarRocks survives the loss of any one machine.')] : []),
  ];
}

/** Nodes that answer late or with an error allow no promise. */
const survivesAnyLoss = (machines: readonly MachineState[]): boolean =>
  machines.some(({ fe }) => fe === 'leader') &&
  machines.every(
    machine =>
      ['none', 'pause'].includes(machine.if_it_fails.severity) &&
      [null, 'leader', 'follower', 'observer', 'down'].includes(machine.fe) &&
      nodeCounts(machine).every(({ silent }) => silent === undefined),
  );

/** The most characters of a host name that the table shows, because a name may be wider than the page. */
const LONGEST_NAME = 26;

/** In a cluster with more machines than this, machines in the same state share a line of the table. */
const MAX_UNGROUPED_MACHINES = 10;

function cellsOf(group: readonly [MachineState, ...MachineState[]]): string[] {
  const [{ fe, releases, if_it_fails, maintenance }] = group;
  const down = maintenance === true ? 'off' : 'down';
  const used = group.flatMap(({ disk_percent }) => disk_percent ?? []);
  const percent = used.length === 0 ? '' : `${Math.floor(Math.max(...used))} %`;
  return [
    truncateToWidth(escapeControlCharacters(addressesText(group.map(({ address }) => address))), LONGEST_NAME),
    fe === 'down' ? down : (fe ?? ''),
    nodeCounts(group[0])
      .map(count => countText(count, down))
      .join(' + '),
    releases.join(' ') || '?',
    percent,
    maintenance === true && isMachineDown(group[0]) ? 'it is in maintenance' : escapeControlCharacters(if_it_fails.why),
  ];
}

/** Formats a machine's node count for the table, such as `1`, `1 CN`, `down`, `CN down`, `1 of 2` or `2, slow`. */
function countText({ kind, count, alive, silent }: NodeCount, down: 'down' | 'off'): string {
  const unit = kind === 'CN' ? ' CN' : '';
  if (count === 1 && (alive === 0 || silent !== undefined)) return `${unit} ${silent ?? down}`.trim();
  return `${alive === count ? '' : `${alive} of `}${count}${unit}${silent === undefined ? '' : `, ${silent}`}`;
}

/** Formats addresses as their first range and a count of the rest: `10.0.0.14–20 and 5 more`. */
function addressesText(addresses: readonly string[]): string {
  const [first] = addressRanges(addresses);
  const more = addresses.length - (first?.addressCount ?? 0);
  return `${first?.text ?? ''}${more === 0 ? '' : ` and ${more} more`}`;
}
