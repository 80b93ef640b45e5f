import { buffer } from 'node:stream/consumers';
import { readDesired } from '../../repository/desired.ts';
import { dial } from '../../ssh/dial.ts';
import type { Reach } from '../../ssh/reach.ts';
import { type FeWays, LeaderSession } from '../../starrocks/leader-session.ts';
import type { TypedStatement } from '../../starrocks/split-statements.ts';
import { ROOT } from '../../world/place.ts';
import type { CommandDefinition } from '../command.ts';
import { feAddress } from '../fe-address.ts';
import { ADDRESS_HELP, OPTION, USER_HELP } from '../options.ts';
import { say } from '../say.ts';
import { feWays, ownReach, type SiteOptions } from '../site.ts';
import { runStatement, said } from '../sql-output.ts';
import { prompt } from '../sql-prompt.ts';
import { statementsOfScript } from '../sql-script.ts';
import { withPassword } from '../starrocks-login.ts';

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

interface SqlOptions extends SiteOptions {
  readonly json?: boolean;
}

/** How long to wait for an election, in milliseconds. */
const PATIENCE_MS = 30_000;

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
  const script = isPrompt ? [] : statementsOfScript(words.length > 0 ? words.join(' ') : await buffer(process.stdin));
  const site = await siteOf(options);
  try {
    const session = await withPassword(
      { user: options.user ?? site.user, host: site.name },
      async account => {
        const opened = new LeaderSession({
          ...{ ...account, ways: site.ways, timeoutMs: site.timeoutMs, patienceMs: PATIENCE_MS },
          ...{ takesAny: isPrompt, say },
        });
        await opened.connect();
        return opened;
      },
      site.variable,
    );
    try {
      if (isPrompt) return await prompt(session, site.name);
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
      await runStatement(session, statement, form, left.signal);
    } catch (error) {
      process.stderr.write(said(error));
      return 1;
    }
  }
  return 0;
}

interface Site {
  readonly name: string;
  readonly ways: FeWays;
  readonly user: string;
  /** Environment variable with the password; undefined for the usual one. */
  readonly variable: string | undefined;
  readonly timeoutMs: number;
  readonly reach: Reach | null;
}

async function siteOf(options: SqlOptions): Promise<Site> {
  if (options.address !== undefined) {
    const { host, query_port } = feAddress(options.address);
    const to: FeWays['to'] = async address => ({
      ...{ address, clock_skew_ms: 0 },
      forward: (name, port) => dial(name, port, LIMIT_MS),
    });
    const ways = { addresses: [host], query_port, to };
    return { name: host, ways, user: ROOT, variable: undefined, timeoutMs: LIMIT_MS, reach: null };
  }
  const { cluster } = await readDesired(options.generated);
  const { timeouts, user = ROOT, password_env } = cluster;
  const reach = await ownReach(options, timeouts.ssh);
  return {
    ...{ name: cluster.cluster, ways: feWays(cluster, reach), user, variable: password_env ?? undefined },
    ...{ timeoutMs: timeouts.query * 1000, reach },
  };
}
