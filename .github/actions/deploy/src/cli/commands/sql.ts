import { buffer } from 'node:stream/consumers';
import { readDesiredState } from '../../repository/desired.ts';
import { dialTcp } from '../../ssh/dial.ts';
import type { ConnectionPool } from '../../ssh/reach.ts';
import { type FeRoutes, LeaderSession } from '../../starrocks/leader-session.ts';
import type { TypedStatement } from '../../starrocks/split-statements.ts';
import { ROOT_USER } from '../../world/place.ts';
import type { CommandDefinition } from '../command.ts';
import { parseFeAddress } from '../fe-address.ts';
import { ADDRESS_HELP, OPTION, USER_HELP } from '../options.ts';
import { printNotice } from '../say.ts';
import { type ClusterAccessOptions, feRoutesOverSsh, openUserPool } from '../site.ts';
import { runAndPrintStatement, sqlErrorText } from '../sql-output.ts';
import { runSqlPrompt } from '../sql-prompt.ts';
import { parseSqlScript } from '../sql-script.ts';
import { withPasswordPrompt } from '../starrocks-login.ts';

export const SQL_COMMAND: CommandDefinition = {
  name: 'sql',
  summary: 'a prompt on the leader, or statements from the command line or standard input',
  group: 'look',
  npmScript: [{ does: 'opens a [SQL prompt](#run-sql) on the leader' }],
  options: command =>
    command
      .argument('[statement...]', 'statements, separated by semicolons')
      .option('--json', 'rows as JSON: an array for each statement; otherwise tabs separate the values')
      .option(...OPTION.generated)
      .option(...OPTION.knownHosts)
      .option(...OPTION.identity)
      .option('--address <address>', `${ADDRESS_HELP}; without SSH`)
      .option('--user <name>', USER_HELP),
  run: sql,
};

interface SqlOptions extends ClusterAccessOptions {
  readonly json?: boolean;
}

/** How long to wait for an election, in milliseconds. */
const ELECTION_TIMEOUT_MS = 30_000;

/** The timeout for an FE that no cluster.yaml describes. */
const LIMIT_MS = 10_000;

/**
 * Runs statements on the leader: those of the command line, else those of standard input. In a terminal, a person types
 * them.
 * @returns the exit code: 1 if a statement failed, and no later one ran
 * @throws DeployError E_SQL_SCRIPT before anything is sent
 */
async function sql(words: readonly string[], options: SqlOptions): Promise<number> {
  const isPrompt = words.length === 0 && process.stdin.isTTY === true;
  const script = isPrompt ? [] : parseSqlScript(words.length > 0 ? words.join(' ') : await buffer(process.stdin));
  const site = await siteOf(options);
  try {
    const session = await withPasswordPrompt(
      { user: options.user ?? site.user, host: site.name },
      async account => {
        const opened = new LeaderSession({
          ...account,
          ways: site.ways,
          timeoutMs: site.timeoutMs,
          patienceMs: ELECTION_TIMEOUT_MS,
          takesAny: isPrompt,
          say: printNotice,
        });
        await opened.connect();
        return opened;
      },
      site.variable,
    );
    try {
      if (isPrompt) return await runSqlPrompt(session, site.name);
      return await runAll(session, script, options);
    } finally {
      session.close();
    }
  } finally {
    site.reach?.close();
  }
}

async function runAll(session: LeaderSession, all: readonly TypedStatement[], { json }: SqlOptions): Promise<number> {
  const form = json === true ? 'json' : process.stdout.isTTY ? 'table' : 'tabs';
  // Stop when the reader closes the pipe (`| head`).
  const left = new AbortController();
  process.stdout.once('close', () => left.abort());
  for (const statement of all) {
    if (left.signal.aborted) break;
    try {
      await runAndPrintStatement(session, statement, form, left.signal);
    } catch (error) {
      process.stderr.write(sqlErrorText(error));
      return 1;
    }
  }
  return 0;
}

interface Site {
  readonly name: string;
  readonly ways: FeRoutes;
  readonly user: string;
  /** Environment variable with the password; undefined for the usual one. */
  readonly variable: string | undefined;
  readonly timeoutMs: number;
  readonly reach: ConnectionPool | null;
}

async function siteOf(options: SqlOptions): Promise<Site> {
  if (options.address !== undefined) {
    const { host, query_port } = parseFeAddress(options.address);
    const to: FeRoutes['to'] = async address => ({
      address,
      clock_skew_ms: 0,
      forward: (name, port) => dialTcp(name, port, LIMIT_MS),
    });
    const ways = { addresses: [host], query_port, to };
    return { name: host, ways, user: ROOT_USER, variable: undefined, timeoutMs: LIMIT_MS, reach: null };
  }
  const { cluster } = await readDesiredState(options.generated);
  const { timeouts, user = ROOT_USER, password_env } = cluster;
  const reach = await openUserPool(options, timeouts.ssh);
  return {
    name: cluster.cluster,
    ways: feRoutesOverSsh(cluster, reach),
    user,
    variable: password_env ?? undefined,
    timeoutMs: timeouts.query * 1000,
    reach,
  };
}
