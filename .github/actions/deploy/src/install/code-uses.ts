/** Finds the files and packages that the code in a repository uses, from its text and without running it. */
import { dirname, join } from 'node:path/posix';
import type { TextsByPath } from './release.ts';
import type { PackageJson } from './template.ts';

export interface CodeDependencies {
  /** Files that the code imports, and that these import. */
  readonly files: ReadonlySet<string>;
  readonly package: (name: string) => boolean;
  readonly hasCode: boolean;
}

interface Lock {
  readonly packages?: Readonly<Record<string, { readonly bin?: object }>>;
}

/** Windows' editors put a byte order mark before the text. */
export const parseJsonFile = (there: TextsByPath, path: string): PackageJson =>
  JSON.parse((there.get(path) ?? '{}').replace(/^\ufeff/, ''));

const CODE = /\.[cm]?[jt]sx?$/;
const IMPORT = /\b(?:from|import|require)\s*\(?\s*['"]([^'"\n]+)['"]/g;
const ENDINGS = ['', '.ts', '.js', '.mjs', '.cjs', '/index.ts', '/index.js'];

/**
 * @param isOwn selects the files whose imports count
 * @param commands command lines, whose programs count too
 */
export function findCodeDependencies(
  there: TextsByPath,
  isOwn: (path: string) => boolean,
  commands: readonly string[],
): CodeDependencies {
  const { packages } = parseJsonFile(there, 'package-lock.json') as Lock;
  const { imports = {} } = parseJsonFile(there, 'package.json') as {
    readonly imports?: Readonly<Record<string, string>>;
  };
  const names = new Set(commands.flatMap(command => command.split(/[^\w@/.-]+/)));
  const files = new Set<string>();
  const own = [...there.keys()].filter(path => CODE.test(path) && !path.includes('/dist/') && isOwn(path));
  const open = [...own];
  for (let path = open.pop(); path !== undefined; path = open.pop())
    for (const [, name = ''] of (there.get(path) ?? '').matchAll(IMPORT)) {
      const to = pathOf(name, path, imports);
      if (to === null) names.add(name.split('/', name.startsWith('@') ? 2 : 1).join('/'));
      const found = to === null ? undefined : ENDINGS.map(end => `${to}${end}`).find(one => there.has(one));
      if (found === undefined || files.has(found)) continue;
      files.add(found);
      open.push(found);
    }
  const programs = (name: string): string[] => Object.keys(packages?.[`node_modules/${name}`]?.bin ?? {});
  return { files, package: name => [name, ...programs(name)].some(one => names.has(one)), hasCode: own.length > 0 };
}

/** @returns null for the name of a package */
function pathOf(name: string, from: string, imports: Readonly<Record<string, string>>): string | null {
  if (/^\.\.?\//.test(name)) return join(dirname(from), name);
  const [start, to] = Object.entries(imports).find(([key]) => name.startsWith(key.replace('*', ''))) ?? [];
  return start === undefined || to === undefined ? null : join(to.replace('*', name.slice(start.length - 1)));
}
