/** Entries of `accept_warnings` such as `few-replicas/scratch.*`, which accept the outage of some tables. */

interface TableName {
  readonly database: string;
  readonly table: string;
}

const PREFIX = 'few-replicas/';

/** Returns the patterns of an entry for the database and the table; null if it names no table. */
function patternsOf(entry: string): readonly [database: string, table: string] | null {
  const [database, table, ...rest] = entry.slice(PREFIX.length).split('.');
  return entry.startsWith(PREFIX) && database && table && rest.length === 0
    ? [database, table]
    : null;
}

export const isTableConsent = (entry: string): boolean => patternsOf(entry) !== null;

/** `*` stands for any characters. A regular expression would backtrack for long on a pattern with many of them. */
function matchesPattern(name: string, pattern: string): boolean {
  const [first = '', ...middle] = pattern.split('*');
  const last = middle.pop();
  if (last === undefined) return name === first;

  let position = first.length;
  for (const part of middle) {
    const found = name.indexOf(part, position);
    if (found < 0) return false;
    position = found + part.length;
  }
  return name.startsWith(first) && name.slice(position).endsWith(last);
}

/** Whether an entry names this table. A plain `few-replicas` names none: it only ends the warning. */
export const isTableAccepted = (
  acceptedWarnings: readonly string[],
  { database, table }: TableName,
): boolean =>
  acceptedWarnings.some(entry => {
    const patterns = patternsOf(entry);
    return (
      patterns !== null &&
      matchesPattern(database, patterns[0]) &&
      matchesPattern(table, patterns[1])
    );
  });

/** An entry cannot hold spaces or punctuation, so `*` takes their place. */
const asPattern = (name: string): string => name.replace(/[^\w$\u00a1-\uffff-]+/g, '*');

/** Returns an entry for each table. A pattern for its database would also accept the tables that are created later. */
export const tableConsents = (tables: readonly TableName[]): string[] =>
  tables.map(({ database, table }) => `${PREFIX}${asPattern(database)}.${asPattern(table)}`);
