/**
 * Parses JSON from a machine; null if it is invalid. A program that stands in for `docker` there may print anything.
 */
export function parseJsonOrNull<T>(text: string | null): T | null {
  if (text === null) return null;

  try {
    return JSON.parse(text) as T;
  } catch {
    return null;
  }
}

/**
 * Returns the `NAME=value` entries that each image sets, by image id.
 * @param text the output of `docker image inspect --format '{{.Id}} {{json .Config.Env}}'`
 */
export const parseImageEnv = (text: string): Map<string, ReadonlySet<string>> =>
  new Map(
    text.split('\n').flatMap(line => {
      const [, id, entries] = /^(\S+) (\[.*\])$/.exec(line) ?? [];
      return id === undefined || entries === undefined
        ? []
        : [[id, new Set(parseJsonOrNull<string[]>(entries))]];
    }),
  );

/** Splits a text into groups of `size` lines. */
export function splitIntoLineGroups(text: string, size: number): string[][] {
  const lines = text.split('\n').slice(0, -1);
  return Array.from({ length: Math.ceil(lines.length / size) }, (_, index) =>
    lines.slice(size * index, size * (index + 1)),
  );
}
