import { parse } from 'yaml';
import type { CleanValue } from './clean-value.ts';

/** Returns a value as one line of YAML that is valid anywhere in cluster.yaml. */
export function toInlineYaml(value: CleanValue): string {
  if (typeof value === 'string') return needsNoQuotes(value) ? value : JSON.stringify(value);
  if (typeof value !== 'object') return String(value);
  if (isCleanList(value)) return `[${value.map(toInlineYaml).join(', ')}]`;
  const entries = Object.entries(value).map(([key, inner]) => `${key}: ${toInlineYaml(inner)}`);
  return entries.length === 0 ? '{}' : `{ ${entries.join(', ')} }`;
}

/** Returns the number or boolean that the text spells exactly, so that YAML needs no quotes; otherwise the text. */
export const parseScalar = (text: string): CleanValue =>
  text === 'true' || text === 'false' ? text === 'true' : text === String(Number(text)) ? Number(text) : text;

export const isCleanList = (value: CleanValue): value is readonly CleanValue[] => Array.isArray(value);

/** Whether YAML reads the unquoted text as this string, and not as a number, a boolean or syntax. */
const needsNoQuotes = (text: string): boolean =>
  /^[A-Za-z0-9/.][A-Za-z0-9_./:@%+=-]*$/.test(text) && !text.endsWith(':') && parse(text, { version: '1.2' }) === text;
