/** A line of the table of machines that `status` prints. */
export interface MachineLine {
  readonly machine: string;
  /** The column FE. */
  readonly role: string;
  /** Whether the column BE, or CN on object storage, has an entry. */
  readonly hasBackend: boolean;
  /** The column IF IT FAILS. */
  readonly prediction: string;
}

/** `status` says this below its table, and it must be true of each line. */
export const SURVIVES = 'StarRocks survives the loss of any one machine.';

/** Reads the screen of `status`. Throws unless each machine has a prediction that a client can check. */
export function predictionsOn(screen: string): MachineLine[] {
  const lines = machineLines(screen);
  if (lines.length === 0) throw new Error('There is no table of machines.');
  const meanings = lines.map(({ prediction }) => meaningOf(prediction));
  if (screen.includes(SURVIVES) && !meanings.every(goesOn))
    throw new Error(`The table contradicts "${SURVIVES}"`);
  return lines;
}

/** A cell may go on in the next lines. */
function machineLines(screen: string): MachineLine[] {
  const [header = '', ...rows] =
    /^MACHINE .* IF IT FAILS(\n.+)+/m.exec(screen)?.[0].split('\n') ?? [];
  const [role, next, prediction] = [/ FE /, / (BE|CN) /, / IF IT FAILS/].map(
    title => header.search(title) + 1,
  );
  return rows
    .join('\n')
    .split(/\n(?=\S)/)
    .filter(row => row !== '' && !row.startsWith(SURVIVES))
    .map(row => ({
      machine: row.slice(0, role).trim(),
      role: row.slice(role, next).trim(),
      hasBackend: /^\S/.test(row.slice(next)),
      prediction: row.slice(prediction).replace(/\s+/g, ' ').trim(),
    }));
}

/** Returns a machine that is not among the lost ones, and differs from each in its FE, in having a BE, or in its prediction. */
export function machineOfAnotherRole(
  lines: readonly MachineLine[],
  lost: readonly MachineLine[],
): MachineLine | undefined {
  const roleOf = ({ role, hasBackend, prediction }: MachineLine): string =>
    `${role} ${hasBackend} ${meaningOf(prediction).kind}`;
  return lines.find(line =>
    lost.every(one => one.machine !== line.machine && roleOf(one) !== roleOf(line)),
  );
}

/** Tables that may fail: those with these names, and so many others. */
interface Tables {
  readonly named: readonly string[];
  readonly others: number;
}

/** What a person takes from a cell of the column IF IT FAILS. */
export type Meaning =
  | { readonly kind: 'nothing stops' | 'election' | 'whole outage' }
  | { readonly kind: 'outage of tables' | 'no loads'; readonly tables: Tables };

/** Whether all queries and all loads work without that machine. */
export const goesOn = ({ kind }: Meaning): boolean =>
  kind === 'nothing stops' || kind === 'election';

/** Throws for words that promise nothing that a client could check, and for words that are new. */
export function meaningOf(prediction: string): Meaning {
  // The clients of an epilogue create no partition. The story `failing-writes` tries that.
  const ofPartitions = '(new partitions fail|some new partitions may fail)';
  if (new RegExp(`^(nothing stops|${ofPartitions})$`).test(prediction))
    return { kind: 'nothing stops' };
  if (
    new RegExp(`^(\\d+ to|about) \\d+ s without a leader(, and ${ofPartitions})?$`).test(prediction)
  )
    return { kind: 'election' };
  if (
    /^outage: (no other FE can lead|\d+ of \d+ voting FEs left|no other (BEs|CNs) run)$/.test(
      prediction,
    )
  )
    return { kind: 'whole outage' };
  const [, effect, list = ''] = /^(outage possible|loads may fail): (.+)$/.exec(prediction) ?? [];
  const tables = tablesIn(list);
  if (tables === null)
    throw new Error(`The epilogue does not understand the prediction "${prediction}".`);
  return { kind: effect === 'outage possible' ? 'outage of tables' : 'no loads', tables };
}

/** Reads `sales.orders`, `sales.orders and sales.items` or `sales.orders and 7 more`. */
function tablesIn(list: string): Tables | null {
  const [, names = '', others = '0'] = /^(.*?)(?: and (\d+) more)?$/.exec(list) ?? [];
  // A narrow column breaks a long name.
  const named = names.split(/, | and /).map(name => name.replaceAll(' ', ''));
  return named.every(name => /^\S+\.\S+$/.test(name)) ? { named, others: Number(others) } : null;
}

/** By `database.table`, the error that a client has got. */
export interface Failures {
  readonly queries: ReadonlyMap<string, string>;
  readonly loads: ReadonlyMap<string, string>;
}

const NO_TABLE: Tables = { named: [], others: 0 };

/**
 * Returns the failures that contradict a prediction. Tables in a prediction are an upper limit, because a table with one
 * replica may have all its tablets on other machines.
 */
export function surprises(meaning: Meaning, { queries, loads }: Failures): string[] {
  switch (meaning.kind) {
    case 'nothing stops':
    case 'election':
      return [...beyond(NO_TABLE, 'query of', queries), ...beyond(NO_TABLE, 'load into', loads)];
    case 'no loads':
      return [
        ...beyond(NO_TABLE, 'query of', queries),
        ...beyond(meaning.tables, 'load into', loads),
      ];
    // The cell has room only for the worst effect, so it says nothing about loads.
    case 'outage of tables':
      return beyond(meaning.tables, 'query of', queries);
    // An FE without a leader still answers queries for some minutes.
    case 'whole outage':
      return loads.size > 0 ? [] : ['all loads succeed'];
  }
}

function beyond(
  { named, others }: Tables,
  statement: string,
  failed: ReadonlyMap<string, string>,
): string[] {
  const unnamed = [...failed].filter(([table]) => !named.includes(table));
  return unnamed.length > others
    ? unnamed.map(([table, error]) => `${statement} ${table}: ${error}`)
    : [];
}
