import type { YamlNode } from './node.ts';

/** The size of a value with all of its aliases written out. */
export interface ExpandedSize {
  readonly values: number;
  readonly characters: number;
}

/** Enough for 1,000 machines that share 500 settings and a file of 30 kB. A few nested anchors can make billions of values. */
const LIMIT: ExpandedSize = { values: 1_000_000, characters: 32 * 2 ** 20 };

export const EXPANSION_LIMIT_TEXT = 'more than a million values or 32 MiB';

export const isWithinExpansionLimit = ({ values, characters }: ExpandedSize, copies = 1): boolean =>
  values * copies <= LIMIT.values && characters * copies <= LIMIT.characters;

export function sizeOfNode(node: YamlNode): ExpandedSize {
  if (node.kind === 'scalar') return { values: 1, characters: node.sourceText.length };

  const entries = node.kind === 'map' ? [...node.entries] : [];
  const children = node.kind === 'list' ? node.items : entries.map(([, { value }]) => value);
  return children.map(sizeOfNode).reduce(
    (sum, { values, characters }) => ({
      values: sum.values + values,
      characters: sum.characters + characters,
    }),
    { values: 1, characters: entries.reduce((sum, [name]) => sum + name.length, 0) },
  );
}
