/** Splits a text into groups of `size` lines. */
export function groupLines(text: string, size: number): string[][] {
  const lines = text.split('\n').slice(0, -1);
  return Array.from({ length: Math.ceil(lines.length / size) }, (_, index) =>
    lines.slice(size * index, size * (index + 1)),
  );
}
