import { parse } from 'yaml';
import type { Clean } from './clean-value.ts';

/** Returns a value as one line of YAML that is valid anywhere in cluster.yaml. */
export function yamlText(value: Clean): string {
  if (typeof value === 'string') return isPlain(value) ? value : JSON.stringify(value);
  if (typeof value !== 'object') return String(value);
  if (isList(value)) return `[${value.map(yamlText).join(', ')}]`;
  const entries = Object.entries(value).map(([key, inner]) => `${key}: ${yamlText(inner)}`);
  return entries.length === 0 ? '{}' : `{ ${entries.join(', ')} }`;
}

/** Returns the number or boolean that the text spells exactly, so that YAML needs no quotes; otherwise the text. */
export const scalarOf = (text: string): Clean =>
  text === 'true' || text === 'false' ? text === 'true' : text === String(Number(text)) ? Number(text) : text;

export const isList = (value: Clean): value is readonly Clean[] => Array.isArray(value);

/** Whether YAML reads the unquoted text as this string, and not as a number, a boolean or syntax. */
const isPlain = (text: string): boolean =>
  /^[A-Za-z0-9/.][A-Za-z0-9_./:@%+=-]*$/.test(text) && !text.endsWith(':') && parse(text, { version: '1.2' }) === text;
