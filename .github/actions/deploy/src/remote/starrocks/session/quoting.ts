import { escape as escapeValue } from 'mysql2';

/** Quotes a text as a SQL string literal, whatever characters it has. */
export const sqlLiteral = (text: string): string => escapeValue(text);

/** Returns `'key' = 'value', …`, as PROPERTIES takes it. */
export const propertyList = (properties: Readonly<Record<string, string>>): string =>
  Object.entries(properties)
    .map(([key, value]) => `${sqlLiteral(key)} = ${sqlLiteral(value)}`)
    .join(', ');
