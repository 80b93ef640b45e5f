/**
 * Quotes an identifier for SQL, whatever characters it has. Several parts are joined with dots, as in `database.table`.
 * mysql2 could do it, but the pure layers, which print statements, may not load a client.
 */
export const sqlName = (...parts: readonly string[]): string =>
  parts.map(part => `\`${part.replaceAll('`', '``')}\``).join('.');
