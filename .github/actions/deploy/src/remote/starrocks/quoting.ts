import { escapeId, escape as escapeValue } from 'mysql2';

/** Returns a name for a statement, whatever characters it has. Several parts are those of `database.table`. */
export const sqlName = (...parts: readonly string[]): string => parts.map(part => escapeId(part, true)).join('.');

/** Returns a text in quotes for a statement, whatever characters it has. */
export const sqlLiteral = (text: string): string => escapeValue(text);

/** Returns `'key' = 'value', …`, as PROPERTIES takes it. */
export const propertyList = (properties: Readonly<Record<string, string>>): string =>
  Object.entries(properties)
    .map(([key, value]) => `${sqlLiteral(key)} = ${sqlLiteral(value)}`)
    .join(', ');
