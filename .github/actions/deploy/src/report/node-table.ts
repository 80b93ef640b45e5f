import { columnNamesOf, mysqlTable, tableWidth, truncateToWidth } from './terminal-text.ts';

type Row = Readonly<Record<string, string>>;

/** Limits how wide the tables of SHOW FRONTENDS and SHOW BACKENDS are printed. */
export interface TableWidthLimit {
  /** Width of the terminal in characters; infinite for a file. */
  readonly terminalWidth: number;
  /** Show all columns of StarRocks, even if they do not fit. */
  readonly showsAllColumns: boolean;
}

/** Shows every column at full width, for reports that go into files. */
export const UNLIMITED_TABLE_WIDTH: TableWidthLimit = {
  terminalWidth: Number.POSITIVE_INFINITY,
  showsAllColumns: true,
};

/** The columns to show of each SHOW statement, the most important first. A narrow terminal drops the last ones. */
const PREFERRED_COLUMNS = {
  frontends: [
    'IP',
    'Role',
    'Alive',
    'Join',
    'Version',
    'LastHeartbeat',
    'StartTime',
    'ReplayedJournalId',
    'QueryPort',
  ],
  backends: [
    'IP',
    'Alive',
    'TabletNum',
    'Version',
    'LastHeartbeat',
    'MaxDiskUsedPct',
    'LastStartTime',
    'BackendId',
  ],
  compute_nodes: [
    'IP',
    'Alive',
    'Version',
    'LastHeartbeat',
    'NumRunningQueries',
    'MemUsedPct',
    'LastStartTime',
  ],
};

/** The value that each of these columns has on a healthy node. Such a column is shown only if some node differs. */
const HEALTHY_VALUES: Readonly<Record<string, string>> = {
  ErrMsg: '',
  SystemDecommissioned: 'false',
  ClusterDecommissioned: 'false',
};

/** Returns the widest that a cell may be, so that the columns that identify the node still fit. */
const longestCell = (terminalWidth: number): number =>
  Math.min(60, Math.max(20, terminalWidth - 45));

/** Returns a table with as many of the important columns as fit; '' for no rows. */
export function nodeTable(
  kind: keyof typeof PREFERRED_COLUMNS,
  rows: readonly Row[],
  { terminalWidth, showsAllColumns }: TableWidthLimit,
): string {
  const names = columnNamesOf(rows);
  if (showsAllColumns || !names.includes('IP')) return mysqlTable(rows);

  const limit = longestCell(terminalWidth);
  const cells = (shown: readonly string[]): Row[] =>
    rows.map(row =>
      Object.fromEntries(shown.map(name => [name, truncateToWidth(row[name] ?? '', limit)])),
    );

  let chosen = ['IP'];
  for (const candidate of columnsByImportance(kind, rows).filter(name => names.includes(name))) {
    const widened = names.filter(name => name === candidate || chosen.includes(name));
    if (tableWidth(cells(widened)) <= terminalWidth) chosen = widened;
  }

  return mysqlTable(cells(chosen));
}

function columnsByImportance(kind: keyof typeof PREFERRED_COLUMNS, rows: readonly Row[]): string[] {
  const unusual = Object.keys(HEALTHY_VALUES).filter(name =>
    rows.some(row => (row[name] ?? HEALTHY_VALUES[name]) !== HEALTHY_VALUES[name]),
  );
  const preferred = PREFERRED_COLUMNS[kind].flatMap(name =>
    name === 'Alive' ? [name, ...unusual] : [name],
  );

  // Only the port tells several nodes of one machine apart.
  const hasSharedAddress = new Set(rows.map(row => row['IP'])).size < rows.length;
  return hasSharedAddress ? ['HeartbeatPort', ...preferred] : preferred;
}

/** Columns that show whether a node is healthy, in this order. */
const HEALTH_COLUMNS = [
  'IP',
  'HeartbeatPort',
  'Role',
  'Alive',
  'SystemDecommissioned',
  'ErrMsg',
  'StartTime',
  'LastStartTime',
  'TabletNum',
  'MaxDiskUsedPct',
  'Version',
];

/**
 * Returns the columns of `HEALTH_COLUMNS` in which some row has a value worth showing; all columns if there are none.
 */
export function healthColumns(rows: readonly Row[]): string[] {
  const allNames = columnNamesOf(rows);
  const informative = HEALTH_COLUMNS.filter(name =>
    rows.some(row => ![undefined, '', HEALTHY_VALUES[name]].includes(row[name])),
  );
  return informative.length === 0 ? allNames : informative;
}
