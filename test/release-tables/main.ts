/** `npm run release-tables`: writes the tables of compiler/releases from running nodes. */

import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { isDeepStrictEqual, parseArgs } from 'node:util';
import { createConnection, type RowDataPacket } from 'mysql2/promise';
import { type RunningRelease, readRunningRelease } from './running-release.ts';
import { newlyLiveSettings, type Tables, withRelease } from './tables.ts';

const USAGE = `npm run release-tables -- --host ADDRESS --fe-conf FILE [--port 9030] [--date 2027-01-31] [--java 21]
It only reads from the FE, as root with the password in STARROCKS_PASSWORD. See test/docs/new-release.md.`;

const text = { type: 'string' } as const;
const OPTIONS = {
  host: text,
  port: { ...text, default: '9030' },
  'fe-conf': text,
  date: text,
  java: text,
} as const;

const pathOf = (table: string): string => `compiler/releases/${table}.json`;
const readTable = <Name extends keyof Tables>(table: Name): Tables[Name] =>
  JSON.parse(readFileSync(pathOf(table), 'utf8'));

const readTables = (): Tables => ({
  'release-series': readTable('release-series'),
  'fe-defaults': readTable('fe-defaults'),
  'live-settings': readTable('live-settings'),
  'conf-names': readTable('conf-names'),
  'variable-types': readTable('variable-types'),
  'variable-defaults': readTable('variable-defaults'),
});

async function askNodes(host: string, port: number, feConf: string): Promise<RunningRelease> {
  const connection = await createConnection({
    host,
    port,
    user: 'root',
    password: process.env['STARROCKS_PASSWORD'] ?? '',
    typeCast: field => field.string('utf8') ?? '',
  });
  try {
    const query = async (sql: string) =>
      (await connection.query<RowDataPacket[]>({ sql, timeout: 60_000 }))[0];
    return await readRunningRelease(query, feConf);
  } finally {
    connection.destroy();
  }
}

/** Returns the paths of the tables that have changed. */
function writeChangedTables(before: Tables, after: Tables): string[] {
  const changed = (Object.keys(after) as (keyof Tables)[]).filter(
    name => !isDeepStrictEqual(before[name], after[name]),
  );
  for (const name of changed)
    writeFileSync(pathOf(name), `${JSON.stringify(after[name], null, 2)}\n`);

  const paths = changed.map(pathOf);
  if (paths.length > 0)
    execFileSync('node_modules/.bin/biome', ['format', '--write', ...paths], { stdio: 'pipe' });
  return paths;
}

function printList(heading: string, items: readonly string[]): void {
  if (items.length > 0)
    process.stdout.write(`\n${heading}\n${items.map(item => `  ${item}\n`).join('')}`);
}

async function main(): Promise<void> {
  const { host, port, 'fe-conf': feConfPath, date, java } = parseArgs({ options: OPTIONS }).values;
  if (host === undefined || feConfPath === undefined) throw new Error(USAGE);

  const running = await askNodes(host, Number(port), readFileSync(feConfPath, 'utf8'));
  const before = readTables();
  const after = withRelease(before, running, {
    date,
    javaVersion: java === undefined ? undefined : Number(java),
  });
  const written = writeChangedTables(before, after);

  process.stdout.write(
    `The nodes run StarRocks ${running.release}.${written.length > 0 ? '' : ' No table changes.'}\n`,
  );
  printList('Written:', written);
  printList(
    'Newly live. Check whether each belongs in NEEDS_RESTART:',
    newlyLiveSettings(before, after),
  );
  printList(
    'The FE does not show these defaults, so they stay as they were. Compare them with Config.java:',
    running.fe.filter(({ byDefault }) => byDefault === null).map(({ name }) => name),
  );
  if (running.be === null)
    throw new Error(
      '\nNo BE is alive, so the settings of BEs are missing. Add one, and run again.',
    );
}

try {
  await main();
} catch (error) {
  process.stderr.write(`${(error as Error).message}\n`);
  process.exitCode = 1;
}
