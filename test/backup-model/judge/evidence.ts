import { type Ledger, rightsIn, type TrueBackup } from '../ledger.ts';
import { type Catalog, contentOf, type Table } from '../starrocks/catalog.ts';
import type { StarRocks } from '../starrocks/starrocks.ts';
import type { Command } from '../steps.ts';

/** The result of a run, as the person or the script that started it sees it. */
export interface Ending {
  readonly code: number;
  /** It says that it stopped before its first change. */
  readonly isRefusal: boolean;
  readonly headline: string;
  /** All that it prints. */
  readonly text: string;
  /** The table for which it offers a swap. */
  readonly beside: string | undefined;
}

export interface TableState {
  readonly name: string;
  readonly content: string;
  readonly isRestoring: boolean;
}

/** The truth right before a run. */
export interface Before {
  readonly tables: ReadonlyMap<Table, TableState>;
  readonly rights: ReadonlySet<string>;
  readonly backups: readonly TrueBackup[];
  readonly whole: readonly TrueBackup[];
  /** The backups that have a mark of damage. */
  readonly marked: readonly TrueBackup[];
  readonly proven: readonly TrueBackup[];
  readonly isBusy: boolean;
}

/** One run, with the truth before and after it. */
export interface Evidence {
  readonly command: Command;
  /** The backup that `--from` names. */
  readonly from: TrueBackup | undefined;
  readonly before: Before;
  readonly catalog: Catalog;
  readonly ledger: Ledger;
  /** null if the run was killed. */
  readonly ending: Ending | null;
  /** Its requests that change something. */
  readonly changes: readonly string[];
  /** The query that StarRocks refused it. */
  readonly refused: string | null;
  /** The tables that people changed or dropped while it ran. */
  readonly touched: ReadonlySet<string>;
  /** The restored tables of earlier runs that ended with 0. */
  readonly settled: ReadonlySet<Table>;
  /** Whether an earlier restore or swap on this cluster was killed, or did not end with 0. */
  readonly hasLooseEnds: boolean;
}

/** Returns one sentence for each way in which a run has broken the rule. */
export type Rule = (evidence: Evidence) => string[];

export function observeBefore({ catalog, isBusy }: StarRocks, ledger: Ledger): Before {
  const { backups } = ledger;
  const states = [...catalog.tablesByName()].map(
    ([name, table]) =>
      [table, { name, content: contentOf(table), isRestoring: table.isRestoring }] as const,
  );
  return {
    tables: new Map(states),
    rights: rightsIn(catalog),
    backups,
    whole: backups.filter(one => ledger.isWhole(one)),
    marked: backups.filter(one => ledger.has(one, 'damaged.json')),
    proven: backups.filter(one => ledger.has(one, 'proof.json')),
    isBusy,
  };
}

/** Returns the backup that the headline names. */
export const namedBackup = ({ ending, ledger }: Evidence): TrueBackup | undefined =>
  ledger.backups.find(({ name }) => ending?.headline.includes(name));

/** Whether this is a run of this kind that was not a dry one, and that ended with one of these codes. */
export const endedWith = (
  { command, ending }: Evidence,
  kind: Command['kind'],
  ...codes: number[]
): boolean =>
  command.kind === kind &&
  command.dryRun !== true &&
  ending !== null &&
  codes.includes(ending.code);
