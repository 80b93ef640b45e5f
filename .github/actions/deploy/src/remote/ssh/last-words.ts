const MAX_LINES = 3;
const MAX_CHARACTERS = 300;

/** Returns the end of what a machine or a program has printed, as one line to quote, without a full stop. */
export function lastWordsOf(output: string): string {
  const lines = output.split(/[\r\n]/).map(line => line.trim());
  const text = [...new Set(lines.filter(line => /[\p{L}\d]/u.test(line)))]
    .slice(-MAX_LINES)
    .map(line => line.replace(/\.$/, ''))
    .join('; ');

  return text.length > MAX_CHARACTERS ? `…${text.slice(-MAX_CHARACTERS)}` : text;
}
