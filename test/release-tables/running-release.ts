import { isRelease, releaseWithoutBuild } from '#compiler/releases/release-table.ts';

export type Row = Readonly<Record<string, string>>;

/** Runs a statement on an FE, and throws if it fails. */
export type Query = (statement: string) => Promise<readonly Row[]>;

export interface Setting {
  readonly name: string;
  /** The type as the node names it, such as `int` or `int32`. */
  readonly type: string;
  readonly isMutable: boolean;
  /** null if the node does not show the default. */
  readonly byDefault: string | null;
}

/** The facts that the command reads from the running nodes of one release. */
export interface RunningRelease {
  readonly release: string;
  readonly fe: readonly Setting[];
  /** Former names of FE settings. */
  readonly feAliases: readonly string[];
  /** null if no BE is alive. */
  readonly be: readonly Setting[] | null;
  readonly variables: ReadonlyMap<string, string>;
}

function cell(row: Row, column: string): string {
  const value = row[column];
  if (value === undefined)
    throw new Error(`StarRocks no longer shows the column ${column}: ${Object.keys(row)}.`);
  return value;
}

/**
 * Reads the settings and variables of a new cluster.
 * @param feConf the text of the FE's fe.conf. An FE shows values but no defaults, so these keys have no known default
 * @throws if the nodes run different releases, or an answer lacks rows or columns
 */
export async function readRunningRelease(query: Query, feConf: string): Promise<RunningRelease> {
  const rowsOf = async (statement: string): Promise<readonly Row[]> => {
    const rows = await query(statement);
    if (rows.length === 0) throw new Error(`${statement} has returned no rows.`);
    return rows;
  };

  const isAlive = (row: Row): boolean => cell(row, 'Alive') === 'true';
  const frontends = (await rowsOf('SHOW FRONTENDS')).filter(isAlive);
  const backends = (await query('SHOW BACKENDS')).filter(isAlive);
  const releases = new Set(
    [...frontends, ...backends].map(row => releaseWithoutBuild(cell(row, 'Version'))),
  );
  const [release = ''] = releases;
  if (releases.size !== 1 || !isRelease(release))
    throw new Error(
      `All nodes must run one release, but they report: ${[...releases].join(', ') || 'none'}.`,
    );

  const feRows = await rowsOf('ADMIN SHOW FRONTEND CONFIG');
  const variableRows = await rowsOf('SHOW GLOBAL VARIABLES');
  const beRows = backends[0] === undefined ? null : await rowsOf(beSettingsStatement(backends[0]));

  return {
    release,
    fe: parseFeSettings(feRows, feConf),
    feAliases: feRows.flatMap(aliasesOf),
    be: beRows?.map(parseBeSetting) ?? null,
    variables: new Map(
      variableRows.map(row => [cell(row, 'Variable_name').toLowerCase(), cell(row, 'Value')]),
    ),
  };
}

const beSettingsStatement = (backend: Row): string =>
  `SELECT NAME, TYPE, MUTABLE, \`DEFAULT\` FROM information_schema.be_configs WHERE BE_ID = ${BigInt(cell(backend, 'BackendId'))}`;

const parseBeSetting = (row: Row): Setting => ({
  name: cell(row, 'NAME'),
  type: cell(row, 'TYPE'),
  isMutable: cell(row, 'MUTABLE') === '1',
  byDefault: cell(row, 'DEFAULT'),
});

const aliasesOf = (row: Row): string[] => cell(row, 'AliasNames').match(/\w+/g) ?? [];

function parseFeSettings(rows: readonly Row[], feConf: string): Setting[] {
  const keysInConf = new Set([...feConf.matchAll(/^\s*(\w+)\s*=/gm)].map(([, key]) => key));
  const temporaryFolder = rows.find(row => row['Key'] === 'tmp_dir')?.['Value'] ?? '';
  const home = /^(.+)\/temp_dir$/.exec(temporaryFolder)?.[1];
  if (home === undefined)
    throw new Error('The FE must have the default tmp_dir, which shows where it is installed.');

  return rows.map(row => {
    const name = cell(row, 'Key');
    const value = cell(row, 'Value');
    const isMasked = /^\*+$/.test(value);
    const isInConf = [name, ...aliasesOf(row)].some(key => keysInConf.has(key));
    // fe-defaults.json writes `*` for the FE's own folder, and an empty text for an unset one.
    const byDefault = value.startsWith(`${home}/`)
      ? `*${value.slice(home.length)}`
      : value.replace(/^null$/, '');

    return {
      name,
      type: cell(row, 'Type'),
      isMutable: cell(row, 'IsMutable') === 'true',
      byDefault: isMasked || isInConf ? null : byDefault,
    };
  });
}
