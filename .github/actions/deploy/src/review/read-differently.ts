import { hostFolder } from '#compiler/contract/address.ts';
import { DIGESTS_FILE } from '#compiler/emit/kept-digests.ts';
import type { BaseAndHead } from './sides.ts';

/** Matches a variable in a Compose file whose value YAML reads as a boolean. */
const BOOLEAN_VARIABLE = /^ +- (\w+)=(True|TRUE|False|FALSE)$/gm;

/**
 * Returns a sentence that says how to avoid the restart, for each variable that an update reads differently. Releases
 * before 0.3.0, which wrote no digests.txt, turned `True` into `true`.
 */
export function booleanSpellingWarnings({ head, baseFiles, headFiles }: BaseAndHead): string[] {
  if (baseFiles.has(DIGESTS_FILE)) return [];
  const sentences = head.hosts.flatMap(({ address }) => {
    const path = `${hostFolder(address)}/docker-compose.yml`;
    return [...(headFiles.get(path) ?? '').matchAll(BOOLEAN_VARIABLE)].flatMap(([, name, written = '']) => {
      const before = written.toLowerCase();
      if (!baseFiles.get(path)?.includes(`- ${name}=${before}\n`)) return [];
      return `The earlier release read \`${name}: ${written}\` as \`${before}\`. To avoid the restart, write \`${name}: "${before}"\` in cluster.yaml and compile again.`;
    });
  });
  return [...new Set(sentences)];
}
