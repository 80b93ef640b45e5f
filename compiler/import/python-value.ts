const TEXT = String.raw`"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'`;
const SCALAR = String.raw`${TEXT}|-?(?:(?:0|[1-9]\d*(?:_\d+)*)(?:\.\d+)?)|True|False|None`;
const ITEMS = String.raw`\s*(?:(?:${SCALAR})\s*(?:,\s*(?:${SCALAR})\s*)*(?:,\s*)?)?`;
const LITERAL = new RegExp(String.raw`^(?:(${SCALAR})|\[(${ITEMS})\]|(${ITEMS}))\s*(?:#.*)?$`);

const ESCAPES: Readonly<Record<string, string>> = { n: '\n', t: '\t', r: '\r', '\\': '\\', '"': '"', "'": "'" };

/**
 * Reads a value of an INI inventory as Ansible does: a Python literal, optionally followed by a comment. Anything else
 * is text up to the end of the line.
 */
export function parseIniValue(written: string): string | string[] {
  const [, scalar, list, tuple] = LITERAL.exec(written) ?? [];
  if (scalar !== undefined) return scalarValue(scalar);
  const items = list ?? (tuple || undefined);
  return items === undefined ? written : (items.match(new RegExp(SCALAR, 'g')) ?? []).map(scalarValue);
}

function scalarValue(literal: string): string {
  if (literal === 'None') return '';
  if (!/^["']/.test(literal)) return literal.replaceAll('_', '');
  return literal.slice(1, -1).replace(/\\(.)/g, (pair, sign: string) => ESCAPES[sign] ?? pair);
}
