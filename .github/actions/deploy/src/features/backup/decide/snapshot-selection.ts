/** The first tries take the whole database, with the tables that appear meanwhile. */
const WHOLE_TRIES = 3;
/** After this many setbacks, the tables that cause another one are left out. */
const PATIENT_TRIES = 10;
/** The limit for setbacks after which no table can be left out. */
const MAX_TRIES = 30;
/** How many looks a snapshot waits for a table that may be between its DROP and its CREATE. */
export const LOOKS_FOR_ABSENT_TABLE = 3;

/**
 * Chooses the tables for each try at a snapshot of one database. StarRocks gives up a whole job if one of its tables is
 * dropped, renamed or overwritten at the wrong moment. So the choice narrows: the whole database, then the tables that
 * existed before, and at last only those of them that have caused no further setback.
 */
export class SnapshotSelection {
  /** The tables that existed before the first try. */
  readonly owedTables: ReadonlySet<string>;
  /** The tables that are left out, each with the reason. */
  readonly whyByExcludedTable = new Map<string, string>();
  readonly #absencesByTable = new Map<string, number>();
  #setbacks = 0;
  #mustListTables = false;

  constructor(owedTables: Iterable<string>) {
    this.owedTables = new Set(owedTables);
  }

  /** Whether the next try may still take the whole database. */
  get mayBeWhole(): boolean {
    return this.#setbacks < WHOLE_TRIES && !this.#mustListTables;
  }

  /** @param present the tables that exist now @returns null to wait, and to look again */
  choose(
    present: readonly string[],
  ): { readonly tables: readonly string[]; readonly isWhole: boolean } | null {
    if (this.#awaitsTable(new Set(present))) return null;

    const takesNewTables = this.#setbacks < WHOLE_TRIES;
    const tables = present.filter(
      name => (takesNewTables || this.owedTables.has(name)) && !this.whyByExcludedTable.has(name),
    );

    // If table names differ only in case, StarRocks backs up just one of them unless the statement lists them all.
    const hasTwins = new Set(present.map(name => name.toLowerCase())).size < present.length;
    return { tables, isWhole: this.mayBeWhole && !hasTwins };
  }

  #awaitsTable(present: ReadonlySet<string>): boolean {
    const absences = this.#absencesByTable;
    for (const name of this.owedTables) {
      if (present.has(name)) absences.delete(name);
      else absences.set(name, (absences.get(name) ?? 0) + 1);
    }

    const mayReturn = [...absences.values()].some(looks => looks < LOOKS_FOR_ABSENT_TABLE);
    if (!mayReturn || this.#setbacks >= PATIENT_TRIES) return false;

    this.#setbacks++;
    return true;
  }

  /** Leaves these tables, and all views, out of the next tries. */
  exclude(tables: readonly string[], why: string): void {
    this.#mustListTables = true;
    for (const table of tables) this.whyByExcludedTable.set(table, why);
  }

  /**
   * Takes note that a try has failed because people were changing tables.
   * @param culprits these tables, as far as they are known
   * @returns whether to try again
   */
  noteSetback(culprits: readonly string[], why: string): boolean {
    const newCulprits = culprits.filter(name => !this.whyByExcludedTable.has(name));
    if (this.#setbacks >= PATIENT_TRIES && newCulprits.length > 0) this.exclude(newCulprits, why);
    else this.#setbacks++;

    return this.#setbacks < MAX_TRIES;
  }
}
