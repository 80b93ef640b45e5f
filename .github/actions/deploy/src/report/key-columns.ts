type Rows = readonly Readonly<Record<string, string>>[];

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

/** The value of a healthy node, which needs no column. */
const healthyValue = (name: string): string => (name === 'SystemDecommissioned' ? 'false' : '');

/** Returns the important columns that are not empty, or all columns if the rows have none of them. */
export function healthColumns(rows: Rows): string[] {
  const all = [...new Set(rows.flatMap(row => Object.keys(row)))];
  const key = HEALTH_COLUMNS.filter(name => rows.some(row => ![undefined, '', healthyValue(name)].includes(row[name])));
  return key.length === 0 ? all : key;
}
