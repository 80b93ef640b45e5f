/** Escapes text for the README of generated/, so that a name from cluster.yaml never becomes markup. */

/** Escapes text for a sentence or a cell of a table. */
export const escapeMarkdownText = (text: string): string =>
  text
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replace(/[\\`*_{}[\]()#+!|>~$]/g, '\\$&')
    .replace(/\s+/g, ' ');

/** Renders text as code within a sentence, in a fence that is longer than the backticks in the text. */
export function markdownCodeSpan(text: string): string {
  const line = text.replace(/\s+/g, ' ');
  const longestRun = Math.max(0, ...[...line.matchAll(/`+/g)].map(([ticks]) => ticks.length));
  const fence = '`'.repeat(longestRun + 1);
  return line.includes('`') ? `${fence} ${line} ${fence}` : `${fence}${line}${fence}`;
}

/** Escapes text for a quoted label of a mermaid drawing, with mermaid's own entities. */
export const escapeMermaidLabel = (text: string): string =>
  text.replace(/[^A-Za-z0-9 .,:_-]/gu, character => `#${character.codePointAt(0)};`);
