/** A string, a quoted name, a comment, or any other character (StarRocksLex.g4). `#` begins no comment. */
const TOKEN = /'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"|`[^`]*`|--[^\r\n]*|\/\*.*?\*\/|./gs;

/** Returns the statements of a query. An FE runs them all, whatever the client has asked for (ConnectProcessor.java). */
export function statementsOf(query: string): string[] {
  if (!query.includes(';')) return [query];
  const found = [''];
  for (const [token] of query.matchAll(TOKEN)) found.push(token === ';' ? '' : found.pop() + token);
  const statements = found.filter(text => text.trim() !== '');
  return statements.length > 1 ? statements : [query];
}
