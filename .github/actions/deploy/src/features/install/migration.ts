/**
 * Plans the `migrate` command. It converts a repository that was created from this project's GitHub template, and so
 * holds all its sources, into one that holds only the bundled program.
 */

import { dirname, join } from 'node:path/posix';
import { isDeepStrictEqual } from 'node:util';
import { npmScriptCall } from '#compiler/diagnostics/command-text.ts';
import { NPM_SCRIPTS } from './owner-files.ts';
import { PRETTIER_IGNORE } from './prettier-ignore.ts';
import { PROGRAM_PATH } from './program-files.ts';
import type { TextsByPath } from './release.ts';
import type { PackageJson, TemplateFileMatcher } from './template.ts';

export interface TemplateMigrationPlan {
  /** The files to delete: those that came from the GitHub template and that the user has not changed. */
  readonly filesToRemove: readonly string[];
  readonly filesToWrite: TextsByPath;
  /**
   * Files that the user changed, but that the new release overwrites. The user's versions are kept as `.orig` files.
   */
  readonly filesToKeepAsOrig: readonly string[];
  /** The workflows that the user changed, each with the text that this release has for it. They are not overwritten. */
  readonly editedWorkflows: TextsByPath;
  /** Other files that the owner added or changed in the template's folders. */
  readonly ownerFilesThatStay: readonly string[];
  /**
   * Files and npm scripts (`fileOrScript`) that `migrate` removes although a workflow or script of the user (`usedBy`) uses them.
   */
  readonly removedButStillUsed: readonly { readonly usedBy: string; readonly fileOrScript: string }[];
}

export interface TemplateMigrationInput {
  /** The text of every file that git tracks in the repository, by path. */
  readonly trackedFiles: TextsByPath;
  readonly template: TemplateFileMatcher;
  /** The starter files that the user may edit afterwards: README.md, editor settings and workflows. */
  readonly starterFiles: TextsByPath;
  /** Files of the program, which each release replaces. */
  readonly programFiles: TextsByPath;
  /** Files of `starterFiles` that the owner has deleted. */
  readonly deletedStarterFiles: ReadonlySet<string>;
}

/** Plans which files the `migrate` command writes and removes. Everything that the user wrote or changed is kept. */
export function planTemplateMigration({
  trackedFiles,
  template,
  starterFiles,
  programFiles,
  deletedStarterFiles,
}: TemplateMigrationInput): TemplateMigrationPlan {
  const manifest = parseJsonFile(trackedFiles, 'package.json');
  const scripts = ownerScripts(manifest, template.packageJsons, NPM_SCRIPTS);
  const workflows = [...trackedFiles].filter(([path, text]) => isWorkflow(path) && !template.isUnchanged(path, text));
  const commands = [...Object.values(scripts), ...workflows.flatMap(([, text]) => startedByNpx(text))];
  const uses = findCodeDependencies(trackedFiles, path => !template.hasPath(path), commands);
  const next = migratedManifest({
    currentPackageJson: manifest,
    templatePackageJsons: template.packageJsons,
    npmScripts: NPM_SCRIPTS,
    isPackageUsed: uses.isPackageUsed,
    hasOwnCode: uses.hasOwnCode,
  });

  const filesToWrite = new Map<string, string>();
  if (next !== null) filesToWrite.set('package.json', `${JSON.stringify(next, null, 2)}\n`);
  const changedWorkflows = new Map<string, string>();
  for (const [path, text] of starterFiles) {
    const old = trackedFiles.get(path);
    if (old === text || path === 'package.json') continue;
    if (old === undefined) {
      if (!deletedStarterFiles.has(path)) filesToWrite.set(path, text);
    } else if (template.isUnchanged(path, old)) filesToWrite.set(path, text);
    else if (isWorkflow(path)) changedWorkflows.set(path, text);
    else if (path === 'README.md') {
      const own = template.ownersReadmeChapters(old);
      if (own !== null) filesToWrite.set(path, own === '' ? text : `${text}\n${own}\n`);
    }
  }

  const filesToKeepAsOrig = [...programFiles.keys()].filter(path => {
    const old = trackedFiles.get(path);
    return (
      old !== undefined &&
      !path.includes('/dist/') &&
      path !== PRETTIER_IGNORE &&
      old !== programFiles.get(path) &&
      !template.isUnchanged(path, old)
    );
  });
  for (const [path, text] of programFiles) filesToWrite.set(path, text);

  const keepsPackages = DEPENDENCY_KEYS.some(key => key in (next ?? manifest));
  const filesToRemove = [...trackedFiles].flatMap(([path, text]) => {
    const needed = uses.importedFiles.has(path) || (path === '.npmrc' && keepsPackages);
    return !filesToWrite.has(path) && !starterFiles.has(path) && !needed && template.isUnchanged(path, text)
      ? [path]
      : [];
  });
  const gone = new Set(filesToRemove);
  const folders = new Set(filesToRemove.map(path => dirname(path)).filter(folder => folder !== '.'));
  const ownerFilesThatStay = [...trackedFiles.keys()].filter(
    path =>
      !gone.has(path) &&
      !filesToWrite.has(path) &&
      path !== PROGRAM_PATH &&
      (template.hasPath(path) || folders.has(dirname(path))),
  );
  const dropped = new Set(
    Object.keys((manifest['scripts'] as object | undefined) ?? {}).filter(
      name => next !== null && !(name in (next['scripts'] as object)),
    ),
  );
  const removedButStillUsed = [
    ...workflows.map(([path, text]) => ({ by: path, text })),
    ...Object.entries(scripts).map(([name, text]) => ({ by: `the script ${name} in package.json`, text })),
  ].flatMap(({ by, text }) => usedBy(text, dropped, gone).map(fileOrScript => ({ usedBy: by, fileOrScript })));
  return {
    filesToRemove,
    filesToWrite,
    filesToKeepAsOrig,
    editedWorkflows: changedWorkflows,
    ownerFilesThatStay,
    removedButStillUsed,
  };
}

const isWorkflow = (path: string): boolean => /^\.github\/workflows\/[^/]+\.ya?ml$/.test(path);

const startedByNpx = (text: string): string[] =>
  [...text.matchAll(/\b(?:npx|npm exec)\s+(?:-\S+\s+)*(\S+)/g)].map(([, name = '']) => name);

/** Finds the removed npm scripts and files that a text still names. */
function usedBy(text: string, scripts: ReadonlySet<string>, files: ReadonlySet<string>): string[] {
  const run = [...text.matchAll(/\bnpm (?:run(?:-script)? (?:-\S+ )*)?([\w:-]+)/g)].flatMap(([, name = '']) =>
    scripts.has(name) ? [npmScriptCall(name)] : [],
  );
  const paths = [...text.matchAll(/[\w.@-]+(?:\/[\w.@-]+)+/g)].flatMap(([path]) =>
    files.has(join(path)) ? [join(path)] : [],
  );
  return [...new Set([...run, ...paths])];
}

export type StringRecord = Readonly<Record<string, string>>;

export interface PackageJsonMigrationInput {
  /** The package.json as it is now. */
  readonly currentPackageJson: PackageJson;
  /** The package.json of each release of the template. */
  readonly templatePackageJsons: readonly PackageJson[];
  /** The npm scripts that start this program's commands, by script name. */
  readonly npmScripts: StringRecord;
  /** Tells whether the owner's own files or scripts use a package. */
  readonly isPackageUsed: (name: string) => boolean;
  /**
   * True if the user has added JavaScript or TypeScript files. These depend on `type` and `imports` in package.json.
   */
  readonly hasOwnCode: boolean;
}

/** The keys of package.json that tell Node how to load the code in the repository. */
const MODULE_KEYS = ['type', 'imports'];
const DEPENDENCY_KEYS = ['dependencies', 'devDependencies', 'optionalDependencies'];
const words = (value: unknown): StringRecord =>
  typeof value === 'object' && value !== null ? (value as StringRecord) : {};

/**
 * Returns the npm scripts that the user added or changed. Where such a script contains one of the template's commands,
 * as in `OLD-COMMAND && ./ours.sh`, that command is replaced with the new one.
 * @param commands the scripts that replace those of the template
 */
function ownerScripts(
  { scripts }: PackageJson,
  released: readonly PackageJson[],
  commands: StringRecord,
): StringRecord {
  const all = released.flatMap(one => Object.entries(words(one['scripts'])));
  const replaced = all.flatMap(([name, old]) => (name in commands ? [[old, commands[name] ?? ''] as const] : []));
  // Replace the longest commands first, because one such as `repair` is a prefix of others.
  replaced.sort(([one], [other]) => other.length - one.length);
  const own = Object.entries(words(scripts)).filter(
    ([name, text]) => !all.some(one => isDeepStrictEqual(one, [name, text])),
  );
  return Object.fromEntries(
    own.map(([name, text]) => [name, replaced.reduce((now, [old, to]) => now.replaceAll(old, () => to), text)]),
  );
}

/**
 * Returns the package.json without the template's parts; everything that the owner added or changed stays. Returns null
 * if none of its scripts is the template's, because the whole file then belongs to the owner.
 */
function migratedManifest({
  currentPackageJson,
  templatePackageJsons,
  npmScripts,
  isPackageUsed,
  hasOwnCode,
}: PackageJsonMigrationInput): PackageJson | null {
  const own = ownerScripts(currentPackageJson, templatePackageJsons, npmScripts);
  if (Object.keys(own).length === Object.keys(words(currentPackageJson['scripts'])).length) return null;
  const stays = ([key, value]: readonly [string, unknown]): boolean =>
    (MODULE_KEYS.includes(key) && hasOwnCode) || !templatePackageJsons.some(one => isDeepStrictEqual(one[key], value));
  const rest = Object.entries(currentPackageJson).filter(
    ([key]) => key !== 'scripts' && !DEPENDENCY_KEYS.includes(key),
  );
  const packages = DEPENDENCY_KEYS.map(key => {
    const all = Object.entries(words(currentPackageJson[key]));
    const kept = all.filter(
      ([name, version]) =>
        isPackageUsed(name) ||
        !templatePackageJsons.some(one => DEPENDENCY_KEYS.some(of => words(one[of])[name] === version)),
    );
    return [key, Object.fromEntries(kept)] as const;
  });
  return {
    private: true,
    engines: { node: '>=20.19' },
    ...Object.fromEntries(rest.filter(stays)),
    scripts: { ...npmScripts, ...own },
    ...Object.fromEntries(packages.filter(([, kept]) => Object.keys(kept).length > 0)),
  };
}

export interface UserCodeDependencies {
  /** The files that the user's code imports, directly or indirectly. */
  readonly importedFiles: ReadonlySet<string>;
  readonly isPackageUsed: (name: string) => boolean;
  readonly hasOwnCode: boolean;
}

interface PackageLock {
  readonly packages?: Readonly<Record<string, { readonly bin?: object }>>;
}

/** Parses a JSON file of the repository. It may begin with a byte order mark, which editors on Windows write. */
const parseJsonFile = (there: TextsByPath, path: string): PackageJson =>
  JSON.parse((there.get(path) ?? '{}').replace(/^\ufeff/, ''));

const CODE = /\.[cm]?[jt]sx?$/;
const IMPORT = /\b(?:from|import|require)\s*\(?\s*['"]([^'"\n]+)['"]/g;
const ENDINGS = ['', '.ts', '.js', '.mjs', '.cjs', '/index.ts', '/index.js'];

/**
 * Finds the files and packages that the code in a repository uses, from its text and without running it.
 * @param isOwn selects the files whose imports count
 * @param commands command lines, whose programs count too
 */
function findCodeDependencies(
  there: TextsByPath,
  isOwn: (path: string) => boolean,
  commands: readonly string[],
): UserCodeDependencies {
  const { packages } = parseJsonFile(there, 'package-lock.json') as PackageLock;
  const { imports = {} } = parseJsonFile(there, 'package.json') as {
    readonly imports?: Readonly<Record<string, string>>;
  };
  const names = new Set(commands.flatMap(command => command.split(/[^\w@/.-]+/)));
  const importedFiles = new Set<string>();
  const own = [...there.keys()].filter(path => CODE.test(path) && !path.includes('/dist/') && isOwn(path));
  const open = [...own];
  for (let path = open.pop(); path !== undefined; path = open.pop())
    for (const [, name = ''] of (there.get(path) ?? '').matchAll(IMPORT)) {
      const to = pathOf(name, path, imports);
      if (to === null) names.add(name.split('/', name.startsWith('@') ? 2 : 1).join('/'));
      const found = to === null ? undefined : ENDINGS.map(end => `${to}${end}`).find(one => there.has(one));
      if (found === undefined || importedFiles.has(found)) continue;
      importedFiles.add(found);
      open.push(found);
    }
  const programs = (name: string): string[] => Object.keys(packages?.[`node_modules/${name}`]?.bin ?? {});
  return {
    importedFiles,
    isPackageUsed: name => [name, ...programs(name)].some(one => names.has(one)),
    hasOwnCode: own.length > 0,
  };
}

/** Resolves an import specifier to a path in the repository. @returns null if it names an npm package */
function pathOf(name: string, from: string, imports: Readonly<Record<string, string>>): string | null {
  if (/^\.\.?\//.test(name)) return join(dirname(from), name);
  const [start, to] = Object.entries(imports).find(([key]) => name.startsWith(key.replace('*', ''))) ?? [];
  return start === undefined || to === undefined ? null : join(to.replace('*', name.slice(start.length - 1)));
}
