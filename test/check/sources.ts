import { readdirSync, readFileSync } from 'node:fs';
import { transformSync } from 'esbuild';

/** Returns the program's TypeScript and shell files by their paths, without comments. */
export const sourcesWithoutComments = (): ReadonlyMap<string, string> =>
  new Map(
    ['compiler', '.github/actions/deploy/src'].flatMap(folder =>
      readdirSync(folder, { recursive: true, encoding: 'utf8' })
        .filter(name => /\.(ts|sh)$/.test(name))
        .map(name => [`${folder}/${name}`, withoutComments(`${folder}/${name}`)] as const),
    ),
  );

export function withoutComments(path: string): string {
  const text = readFileSync(path, 'utf8');
  if (path.endsWith('.sh')) return text.replace(/^\s*#.*$/gm, '');
  return transformSync(text, { loader: 'ts', minifyWhitespace: true }).code;
}
