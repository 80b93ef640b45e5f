import { parse } from 'yaml';
import type { Clean } from './clean-value.ts';

/** Writes a value on one line, as it may stand anywhere in cluster.yaml. */
export function yamlText(value: Clean): string {
  if (typeof value === 'string') return isPlain(value) ? value : JSON.stringify(value);
  if (typeof value !== 'object') return String(value);
  if (isList(value)) return `[${value.map(yamlText).join(', ')}]`;
  const entries = Object.entries(value).map(([key, inner]) => `${key}: ${yamlText(inner)}`);
  return entries.length === 0 ? '{}' : `{ ${entries.join(', ')} }`;
}

/** A number or a truth needs no quotes. */
export const scalarOf = (text: string): Clean =>
  text === 'true' || text === 'false' ? text === 'true' : text === String(Number(text)) ? Number(text) : text;

export const isList = (value: Clean): value is readonly Clean[] => Array.isArray(value);

/** Without quotes, some texts are numbers, truths or syntax. */
const isPlain = (text: string): boolean =>
  /^[A-Za-z0-9/.][A-Za-z0-9_./:@%+=-]*$/.test(text) && !text.endsWith(':') && parse(text, { version: '1.2' }) === text;
