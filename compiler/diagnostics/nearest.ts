/**
 * Returns the candidate that the user most likely mistyped, or undefined if none is similar.
 * @param word up to 64 characters; a longer word is similar to nothing
 * @param maxDistance the largest edit distance to accept; it is capped at a third of the word's length, or 1
 */
export function nearestMatch(
  word: string,
  candidates: readonly string[],
  maxDistance = word.length,
): string | undefined {
  if (word.length > 64) return undefined;

  const limit = Math.min(maxDistance, Math.max(1, Math.floor(word.length / 3)));
  let best: { candidate: string; distance: number } | undefined;

  for (const candidate of candidates) {
    if (Math.abs(candidate.length - word.length) > limit) continue;

    const distance = editDistance(word.toLowerCase(), candidate.toLowerCase());
    if (distance <= limit && distance < (best?.distance ?? Number.POSITIVE_INFINITY))
      best = { candidate, distance };
  }

  return best?.candidate;
}

/** Counts insertions, deletions, replacements and swaps of neighbouring characters. */
function editDistance(a: string, b: string): number {
  let beforePrevious: number[] = [];
  let previous = Array.from({ length: b.length + 1 }, (_, j) => j);

  for (let i = 1; i <= a.length; i += 1) {
    const current = [i];
    for (let j = 1; j <= b.length; j += 1) {
      const replaced = (previous[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1);
      const isSwap = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1];
      const swapped = isSwap ? (beforePrevious[j - 2] ?? 0) + 1 : replaced;
      const deleted = (previous[j] ?? 0) + 1;
      const inserted = (current[j - 1] ?? 0) + 1;
      current.push(Math.min(replaced, swapped, deleted, inserted));
    }

    beforePrevious = previous;
    previous = current;
  }

  return previous[b.length] ?? 0;
}
