import { readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { Plugin } from 'vite';
import { importGraph } from '../check/import-graph.ts';
import { type Patch, patched } from './patch.ts';

const MARK = '?without=';

/** The id of a module that sees the program without the rule of this patch. Its end says that it is TypeScript. */
export const idWithout = ({ name }: Patch, file: string): string =>
  `${join(process.cwd(), file)}${MARK}${name}.ts`;

/** Returns the snapshot file of the test file behind an id of `idWithout`. */
export function snapshotPathOf(id: string, extension: string): string {
  const [path = ''] = id.split(MARK);
  return join(dirname(path), '__snapshots__', `${basename(path)}${extension}`);
}

/**
 * Gives each module that a patch changes, and each that imports one, a second id. So a single process holds the program
 * with and without each rule, and shares all other modules.
 */
export async function withoutRules(patches: readonly Patch[]): Promise<Plugin> {
  const graph = await importGraph([
    ...new Set(patches.flatMap(({ missedBy }) => missedBy.map(one => one.file))),
  ]);
  const texts = new Map<string, string>();
  const others = new Set<string>();
  for (const patch of patches) {
    const files = patched(patch);
    for (const [path, text] of files) texts.set(idWithout(patch, path), text);
    for (const path of importersOf(graph, [...files.keys()])) others.add(idWithout(patch, path));
  }
  return {
    name: 'without-rules',
    enforce: 'pre',
    async resolveId(source, importer) {
      const [from, patch] = importer?.split(MARK) ?? [];
      if (patch === undefined) return null;
      const found = await this.resolve(source, from, { skipSelf: true });
      const other = `${found?.id}${MARK}${patch}`;
      return others.has(other) ? other : found;
    },
    load(id) {
      const [path = '', patch] = id.split(MARK);
      if (patch === undefined) return null;
      const text = texts.get(id) ?? readFileSync(path, 'utf8');
      return path.endsWith('.ts') ? text : `export default ${JSON.stringify(text)}`;
    },
  };
}

/** Returns these files and all that import them, directly or not. */
function importersOf(
  graph: ReadonlyMap<string, readonly string[]>,
  files: readonly string[],
): ReadonlySet<string> {
  const found = new Set(files);
  for (const file of found) {
    for (const [importer, imports] of graph) if (imports.includes(file)) found.add(importer);
  }
  return found;
}
