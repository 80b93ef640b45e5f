import { escapeId, escape as quoted } from 'mysql2';

/** Returns a name for a statement, whatever characters it has. Several parts are those of `database.table`. */
export const sqlName = (...parts: readonly string[]): string => parts.map(part => escapeId(part, true)).join('.');

/** Returns `'key' = 'value', …`, as PROPERTIES takes it. */
export const propertyList = (properties: Readonly<Record<string, string>>): string =>
  Object.entries(properties)
    .map(([key, value]) => `${quoted(key)} = ${quoted(value)}`)
    .join(', ');
