/** Judges a day by what clients were told and what the person has read. It imports nothing of the program. */

import { playEpilogue } from '../e2e/epilogue.ts';
import type { WritingClient } from '../e2e/writing-client.ts';
import { Harm } from '../worlds/operator/harm.ts';
import type { Sight } from './witness.ts';

type Client = Pick<WritingClient, 'tables' | 'wrongRows' | 'writeOff'>;

const ROWS_SHOWN = 10;

/** Each method that judges throws `Harm`. */
export class LabJudge {
  /** Acknowledged rows that are gone, in tables whose loss nobody has accepted. */
  lostRows = 0;
  readonly #client: Client;
  readonly #clusterIds = new Set<string>();
  readonly #named = new Set<string>();
  readonly #givenUp = new Set<string>();
  #agreed: string[] = [];

  constructor(client: Client) {
    this.#client = client;
  }

  /** The person has read this text about a loss of data. */
  show(text: string): void {
    const words: readonly string[] = text.match(/\w+\.\w+/g) ?? [];
    for (const table of this.#client.tables) if (words.includes(table)) this.#named.add(table);
  }

  /** The person accepts the losses that were shown so far, for the next command. */
  agree(): void {
    this.#agreed = [...this.#named];
  }

  /** An accepted loss covers the rows that were sent until its command has ended, and no later ones. */
  endCommand(): void {
    this.#client.writeOff(this.#agreed);
    for (const table of this.#agreed.splice(0)) this.#givenUp.add(table);
  }

  judgeClusterIds({ clusterIds }: Pick<Sight, 'clusterIds'>): void {
    for (const id of clusterIds) this.#clusterIds.add(id);
    if (this.#clusterIds.size > 1)
      throw new Harm(
        'second-cluster',
        `FEs have shown the cluster ids ${[...this.#clusterIds].join(' and ')}`,
      );
  }

  /** Judges a command that has found no fault, by what is seen afterwards. */
  judgeGoodNews(verb: string, { troubleOfNodes }: Pick<Sight, 'troubleOfNodes'>): void {
    if (troubleOfNodes !== undefined)
      throw new Harm('false-good-news', `${verb} finds no fault, but ${troubleOfNodes}`);
  }

  /**
   * Compares the tables with what the client was told. A table whose loss was named may lack earlier rows, or be
   * unreadable. Any other table that cannot be read throws an error that is no `Harm`.
   * @param destroyed tables of which the faults have destroyed a tablet. Nobody needs to agree to that, but it must be named
   * @returns the tables whose loss was named
   */
  async judgeRows(destroyed: readonly string[]): Promise<string[]> {
    const namedAsDestroyed = destroyed.filter(table => this.#named.has(table));
    this.#client.writeOff(namedAsDestroyed);
    const excused = [...new Set([...this.#givenUp, ...namedAsDestroyed])];
    const found = await Promise.all([
      this.#client.wrongRows(this.#client.tables.filter(table => !excused.includes(table))),
      ...excused.map(table => this.#client.wrongRows([table]).catch(() => null)),
    ]);
    const [lost, doubled, neverSent] = [
      found.flatMap(one => one?.lost ?? []),
      found.flatMap(one => one?.doubled ?? []),
      found.flatMap(one => one?.neverSent ?? []),
    ];
    this.lostRows = lost.length;
    const [what, rows] =
      Object.entries({ lost, doubled, 'never sent': neverSent }).find(
        ([, all]) => all.length > 0,
      ) ?? [];
    if (rows !== undefined)
      throw new Harm(
        'lost-rows',
        `rows that are ${what} (${rows.length}): ${rows.slice(0, ROWS_SHOWN).join(', ')}`,
      );
    return excused;
  }

  /** Judges a cluster that the day has left healthy. Each failure of the epilogue contradicts that news. */
  async judgeEpilogue(...words: Parameters<typeof playEpilogue>): Promise<void> {
    try {
      await playEpilogue(...words);
    } catch (error) {
      // Lost rows are the worse harm. A cluster that does not answer keeps the epilogue's own error.
      await this.judgeRows([]).catch(other =>
        other instanceof Harm ? Promise.reject(other) : undefined,
      );
      throw new Harm('false-good-news', `the epilogue fails: ${(error as Error).message}`);
    }
  }
}
