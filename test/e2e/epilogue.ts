import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { afterAll, describe, expect, it, TestRunner, vi } from 'vitest';
import { query } from '../faults/ask.ts';
import { isReal, patience } from '../lab/real-images.ts';
import { type Clone, runIn } from './command-line.ts';
import {
  goesOn,
  type MachineLine,
  type Meaning,
  machineOfAnotherRole,
  meaningOf,
  predictionsOn,
  surprises,
} from './epilogue-predictions.ts';
import { contentsOf, failuresIn, type Sql, type UserTable, userTables } from './epilogue-tables.ts';
import { CLIENT_DATABASE, type Reachable, WritingClient } from './writing-client.ts';

interface Powered extends Reachable {
  kill(): Promise<void>;
  boot(): Promise<void>;
}

/** What a story leaves. A `Cluster` is one. */
interface Ending {
  /** Those that cluster.yaml does not name are left alone. */
  readonly hosts: readonly Powered[];
  readonly project: Clone;
  /** The client that has written during the story. Without it, the epilogue starts one. */
  client?(): Promise<WritingClient>;
}

/** The names of the stories that get their epilogue; all if it is not set. */
const chosenStories = process.env['EPILOGUE_STORIES']?.split(' ');
/** How many machines are switched off one after the other, or `roles` for one machine of each role. */
const chosenMachines = process.env['EPILOGUE_MACHINES'] ?? 'Infinity';

/** Real nodes need three heartbeats to miss a machine, an election, and a moment to take a BE off their blacklists. */
const AFTER_A_FAILURE = { timeout: patience(60_000), interval: patience(500) };
/** All nodes start at once on this one machine, and replicas get the rows that they have missed. */
const AFTER_A_BOOT = { timeout: patience(180_000), interval: patience(1000) };
/** Each wait has its own limit, and fails with a better message. */
const NO_LIMIT = 0;

const FURTHER_ROWS = 4;
const NOTHING_STOPS: Meaning = { kind: 'nothing stops' };

/**
 * Declares the last tests of a story: the cluster survives what `status` says it survives, returns after a power cut,
 * and keeps every row. They know only what a person and a client can see.
 */
export function epilogue(ending: () => Ending): void {
  const [story = ''] = basename(TestRunner.getCurrentSuite().file.name).split('.');
  if (chosenStories?.includes(story) === false) return;

  describe('epilogue', { timeout: NO_LIMIT }, () => {
    let client: WritingClient | undefined;
    let cluster: Outside;

    afterAll(() => client?.stop());

    it('the loss of a machine costs clients no more than `status` has predicted', async () => {
      const left = ending();
      client = await (left.client?.() ??
        WritingClient.begin(left.hosts, left.project.env['STARROCKS_PASSWORD']));
      await client.resume();
      cluster = await Outside.of(left, client);
      await cluster.losesEachMachine();
    });

    it('the cluster returns by itself after all machines have lost power', () =>
      cluster.returnsAfterPowerCut());

    it('takes further rows, and has every acknowledged row exactly once', () =>
      cluster.hasAllRows());
  });
}

/** The same three steps, for a caller that knows only while it runs whether it ends with a cluster. */
export async function playEpilogue(ending: Ending, client: WritingClient): Promise<void> {
  const cluster = await Outside.of(ending, client);
  await cluster.losesEachMachine();
  await cluster.returnsAfterPowerCut();
  await cluster.hasAllRows();
}

/** A cluster as it looks from outside: the screen of `status`, the answers to clients, and the power switches. */
class Outside {
  readonly #ending: Ending;
  readonly #client: WritingClient;
  /** The last table of a healthy cluster. */
  #lines: readonly MachineLine[] = [];
  #tables: readonly UserTable[] = [];
  #contentsAtFirst: Readonly<Record<string, readonly string[]>> = {};

  private constructor(ending: Ending, client: WritingClient) {
    this.#ending = ending;
    this.#client = client;
  }

  static async of(ending: Ending, client: WritingClient): Promise<Outside> {
    const cluster = new Outside(ending, client);
    await cluster.#becomesHealthy('the end of the story');
    cluster.#contentsAtFirst = await cluster.#contents();
    return cluster;
  }

  get machines(): string[] {
    return this.#lines.map(({ machine }) => machine);
  }

  async losesEachMachine(): Promise<void> {
    if (chosenMachines === 'roles') return this.#losesOneOfEachRole();
    for (const machine of this.machines.slice(0, Number(chosenMachines)))
      await this.#losesAndRegains(machine);
  }

  /** An election changes the roles, so each machine is chosen from the newest table. */
  async #losesOneOfEachRole(lost: readonly MachineLine[] = []): Promise<void> {
    const next = machineOfAnotherRole(this.#lines, lost);
    if (next === undefined) return;
    await this.#losesAndRegains(next.machine);
    await this.#losesOneOfEachRole([...lost, next]);
  }

  async #losesAndRegains(machine: string): Promise<void> {
    const { prediction = '' } = this.#lines.find(line => line.machine === machine) ?? {};
    const [meaning, others] = [meaningOf(prediction), this.#frontends(machine)];
    const claim = `${machine} is off, and \`status\` had said "${prediction}"`;
    if (goesOn(meaning))
      expect(
        (await leaderOf(firstOf(this.#frontends()))) === machine,
        `${machine} leads: "${prediction}"`,
      ).toBe(meaning.kind === 'election');

    await this.#host(machine).kill();
    if (meaning.kind === 'election')
      await waitFor(`${claim}: another FE leads`, AFTER_A_FAILURE, async () => {
        expect([machine, undefined]).not.toContain(await leaderOf(firstOf(others)));
      });
    // Without a leader, each statement waits for its limit, and one table is proof enough.
    const tables =
      meaning.kind === 'whole outage' ? this.#tables.filter(isOfClient).slice(0, 1) : this.#tables;
    await waitFor(claim, AFTER_A_FAILURE, async () => {
      if (meaning.kind !== 'whole outage') await expectNoticed(machine, firstOf(others));
      if (others.length > 0)
        expect(surprises(meaning, await failuresIn(tables, others))).toEqual([]);
    });
    if (goesOn(meaning)) await this.#takesRows(claim);

    await this.#host(machine).boot();
    await this.#becomesHealthy(`the boot of ${machine}`);
  }

  async returnsAfterPowerCut(): Promise<void> {
    // Machines that have only a proxy or the monitoring are not in the table.
    const words = readFileSync(join(this.#ending.project.folder, 'cluster.yaml'), 'utf8').split(
      /[\s,'"[\]{}]+/,
    );
    const hosts = this.#ending.hosts.filter(({ address }) =>
      [...this.machines, ...words].includes(address),
    );
    await Promise.all(hosts.map(host => host.kill()));
    await Promise.all(hosts.map(host => host.boot()));
    await this.#becomesHealthy('the power cut');
  }

  async hasAllRows(): Promise<void> {
    await this.#takesRows('The power is back');
    expect(await this.#client.end()).toEqual({ lost: 0, differing: 0 });
    expect(await this.#client.wrongRows()).toEqual({ lost: [], doubled: [], neverSent: [] });
    expect(await this.#contents()).toEqual(this.#contentsAtFirst);
  }

  /** Waits until each FE serves each table, and `status` finds no fault and has a prediction for each machine. */
  async #becomesHealthy(after: string): Promise<void> {
    await waitFor(`The cluster is healthy after ${after}`, AFTER_A_BOOT, async () => {
      // `status` would take the processors from the nodes that start.
      if (this.#lines.length > 0) await this.#expectServed();
      const lines = await this.#status();
      if (this.#lines.length > 0)
        expect(lines.map(({ machine }) => machine)).toEqual(this.machines);
      this.#lines = lines;
      if (this.#tables.length === 0) await this.#expectServed();
    });
  }

  async #expectServed(): Promise<void> {
    const tables = await userTables(firstOf(this.#frontends()));
    expect(surprises(NOTHING_STOPS, await failuresIn(tables, this.#frontends()))).toEqual([]);
    this.#tables = tables;
  }

  /** Throws unless the cluster works. It may differ from cluster.yaml, which gives the exit code 2. */
  async #status(): Promise<MachineLine[]> {
    const { code, screen } = await runIn(this.#ending.project, 'status');
    try {
      expect([0, 2], 'the exit code').toContain(code);
      return predictionsOn(screen);
    } catch (error) {
      throw new Error(`${(error as Error).message}\n\`status\` says:\n${screen}`);
    }
  }

  #takesRows(when: string): Promise<void> {
    const wanted = this.#client.written + FURTHER_ROWS;
    return waitFor(`${when}: rows are acknowledged`, AFTER_A_FAILURE, async () => {
      expect(this.#client.written).toBeGreaterThanOrEqual(wanted);
    });
  }

  /** Of the tables that the story has filled. */
  #contents(): Promise<Record<string, string[]>> {
    const filled = this.#tables.filter(table => table.takesLoads && !isOfClient(table));
    return contentsOf(filled, firstOf(this.#frontends()));
  }

  #frontends(except?: string): Sql[] {
    const login = {
      password: this.#ending.project.env['STARROCKS_PASSWORD'] ?? '',
      limitMs: patience(5000),
    };
    return this.#lines
      .filter(({ machine, role }) => role !== '' && machine !== except)
      .map(({ machine }) => this.#host(machine))
      .map(host => statement => query(host.ip ?? host.address, statement, login));
  }

  #host(machine: string): Powered {
    const found = this.#ending.hosts.find(({ address }) => address === machine);
    return (
      found ?? expect.unreachable(`\`status\` shows ${machine}, and the story has no such machine`)
    );
  }
}

const isOfClient = ({ name }: UserTable): boolean => name.startsWith(`${CLIENT_DATABASE}.`);

const firstOf = ([first]: readonly Sql[]): Sql =>
  first ?? expect.unreachable('no machine that is on has an FE');

const leaderOf = async (sql: Sql): Promise<string | undefined> =>
  (await sql('SHOW FRONTENDS')).find(row => row['Role'] === 'LEADER')?.['IP'];

/** Until the leader misses a BE, a statement fails or not by chance. A prediction is about the time after that. */
async function expectNoticed(machine: string, sql: Sql): Promise<void> {
  const nodes = [...(await sql('SHOW BACKENDS')), ...(await sql('SHOW COMPUTE NODES'))];
  expect(nodes.filter(row => row['IP'] === machine).map(row => row['Alive'])).not.toContain('true');
}

/** Repeats `check` until it passes, or throws its last error under this title. On real StarRocks, prints how long it took. */
async function waitFor(
  title: string,
  limits: typeof AFTER_A_BOOT,
  check: () => Promise<void>,
): Promise<void> {
  const begun = performance.now();
  await vi.waitFor(check, limits).catch((error: Error) => {
    error.message = `${title}: ${error.message}`;
    throw error;
  });
  if (isReal)
    process.stdout.write(` ${Math.round((performance.now() - begun) / 1000)} s: ${title}\n`);
}
