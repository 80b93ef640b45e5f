/**
 * Plans the `migrate` command. It converts a copy of this whole project, with all its sources, into a repository that
 * holds only the bundled program.
 */

import { dirname, join } from 'node:path/posix';
import { isDeepStrictEqual } from 'node:util';
import { npmScriptCall } from '#compiler/base/command-text.ts';
import { NPM_SCRIPTS, PACKAGE_JSON } from './owner-files.ts';
import { PRETTIER_IGNORE } from './prettier-ignore.ts';
import { isProjectPath, type ProjectCopy } from './project-copy.ts';
import type { TextsByPath } from './release.ts';

export interface MigrationPlan {
  readonly filesToRemove: readonly string[];
  readonly filesToWrite: TextsByPath;
  /** Files that the user has changed, but that the program overwrites. The user's texts are kept as `.orig` files. */
  readonly filesToKeepAsOrig: readonly string[];
  /** The workflows that the user has changed, each with the text that this release has for it. They are not overwritten. */
  readonly editedWorkflows: TextsByPath;
  /** The files that the user has added or changed among those of the project. */
  readonly ownerFilesThatStay: readonly string[];
  /** The files and npm scripts that go, although a workflow, a script or code of the user names them. */
  readonly removedButStillUsed: readonly {
    readonly usedBy: string;
    readonly fileOrScript: string;
  }[];
}

interface MigrationInput {
  /** Every file that git tracks, and each ignored one in the place of a file to write. */
  readonly existingFiles: TextsByPath;
  readonly copy: ProjectCopy;
  /** The files that the user may edit afterwards: README.md, editor settings and workflows. */
  readonly starterFiles: TextsByPath;
  /** Files of the program, which each release replaces. */
  readonly programFiles: TextsByPath;
}

/** Plans which files `migrate` writes and removes. Everything that the user has written or changed is kept. */
export function planMigration(input: MigrationInput): MigrationPlan {
  const { existingFiles, copy, starterFiles, programFiles } = input;
  const isOwners = (path: string): boolean =>
    existingFiles.has(path) && !copy.unchangedPaths.has(path) && !isBuilt(path);
  const ownerCode = new Map(
    [...existingFiles].filter(([path]) => isOwners(path) && (isCode(path) || isWorkflow(path))),
  );

  const manifest = migrateManifest(input, ownerCode);
  const filesToWrite = new Map([...starterFilesToWrite(input), ...programFiles]);
  if (manifest.text !== null) filesToWrite.set(PACKAGE_JSON, manifest.text);

  const isNeeded = (path: string): boolean =>
    filesToWrite.has(path) || isBuilt(path) || (path === '.npmrc' && manifest.hasPackages);
  const filesToRemove = [...copy.unchangedPaths].filter(
    path => existingFiles.has(path) && !isNeeded(path),
  );

  const differsFromOwners = ([path, text]: readonly [string, string]): boolean =>
    isOwners(path) && existingFiles.get(path) !== text;
  const ownerScripts = Object.entries(manifest.ownerScripts).map(
    ([name, text]) => [`the script ${name} in package.json`, text] as const,
  );
  const removed = { files: new Set(filesToRemove), scripts: manifest.removedScripts };
  return {
    filesToRemove,
    filesToWrite,
    filesToKeepAsOrig: [...programFiles]
      .filter(differsFromOwners)
      .flatMap(([path]) => (path === PRETTIER_IGNORE ? [] : [path])),
    editedWorkflows: new Map(
      [...starterFiles].filter(differsFromOwners).filter(([path]) => isWorkflow(path)),
    ),
    ownerFilesThatStay: [...existingFiles.keys()].filter(
      path => isProjectPath(path) && isOwners(path) && !filesToWrite.has(path),
    ),
    removedButStillUsed: [...ownerCode, ...ownerScripts].flatMap(([usedBy, text]) =>
      findMentions(text, dirname(usedBy), removed).map(fileOrScript => ({ usedBy, fileOrScript })),
    ),
  };
}

const isBuilt = (path: string): boolean => isProjectPath(path) && path.includes('/dist/');
const isCode = (path: string): boolean => /\.[cm]?[jt]sx?$/.test(path);
const isWorkflow = (path: string): boolean => /^\.github\/workflows\/[^/]+\.ya?ml$/.test(path);

/** A starter file that the user has edited or deleted stays that way. Only README.md is merged. */
function starterFilesToWrite({ existingFiles, copy, starterFiles }: MigrationInput): TextsByPath {
  const files = new Map<string, string>();

  for (const [path, text] of starterFiles) {
    if (path === PACKAGE_JSON) continue;

    const oldText = existingFiles.get(path);
    const isNew = oldText === undefined && !copy.paths.has(path);
    if (isNew || copy.unchangedPaths.has(path)) files.set(path, text);
    else if (path === 'README.md' && oldText !== undefined)
      files.set(path, mergeReadme(oldText, copy.readme, text));
  }
  return files;
}

const chaptersOf = (readme: string): string[] =>
  readme
    .replaceAll('\r\n', '\n')
    .split(/^(?=## )/m)
    .map(chapter => chapter.trim());

/** Puts the chapters that the user has written or changed after the new README. One that is all theirs stays as it is. */
function mergeReadme(readme: string, copiedReadme: string, newReadme: string): string {
  const copiedChapters = chaptersOf(copiedReadme);
  const chapters = chaptersOf(readme);
  const ownChapters = chapters.filter(chapter => !copiedChapters.includes(chapter));

  if (ownChapters.length === chapters.length) return readme;
  return `${[newReadme.trimEnd(), ...ownChapters].join('\n\n')}\n`;
}

/** Finds the removed npm scripts and files that a text names. A path may count from the top, or from `folder`. */
function findMentions(
  text: string,
  folder: string,
  removed: { readonly files: ReadonlySet<string>; readonly scripts: readonly string[] },
): string[] {
  const scriptCalls = [...text.matchAll(/\bnpm (?:run(?:-script)? (?:-\S+ )*)?([\w:-]+)/g)].flatMap(
    ([, name = '']) => (removed.scripts.includes(name) ? [npmScriptCall(name)] : []),
  );
  const paths = [...text.matchAll(/[\w.@-]+(?:\/[\w.@-]+)+/g)]
    .flatMap(([path]) => [join(path), join(folder, path)])
    .filter(path => removed.files.has(path));
  return [...new Set([...scriptCalls, ...paths])];
}

type JsonObject = Readonly<Record<string, unknown>>;
type TextsByName = Readonly<Record<string, string>>;

interface MigratedManifest {
  /** The new package.json; null if none of its scripts is the project's, because the whole file is then the user's. */
  readonly text: string | null;
  readonly hasPackages: boolean;
  readonly ownerScripts: TextsByName;
  readonly removedScripts: readonly string[];
}

/** The keys of package.json that tell Node how to load the code in the repository. */
const MODULE_KEYS = ['type', 'imports'];
const DEPENDENCY_KEYS = ['dependencies', 'devDependencies', 'optionalDependencies'];

/** The text may begin with a byte order mark, which editors on Windows write. */
const parseJson = (text = ''): JsonObject => JSON.parse(text.replace(/^\ufeff/, '') || '{}');
const tableAt = (json: JsonObject, key: string): TextsByName => (json[key] ?? {}) as TextsByName;

/** Takes the project's parts out of package.json, except for those that the user's code and scripts need. */
function migrateManifest(
  { existingFiles, copy }: MigrationInput,
  ownerCode: TextsByPath,
): MigratedManifest {
  const current = parseJson(existingFiles.get(PACKAGE_JSON));
  const copied = parseJson(copy.packageJson);
  const scriptNames = Object.keys(tableAt(current, 'scripts'));
  const ownerScripts = scriptsOfOwner(tableAt(current, 'scripts'), tableAt(copied, 'scripts'));
  if (Object.keys(ownerScripts).length === scriptNames.length)
    return { text: null, hasPackages: true, ownerScripts, removedScripts: [] };

  const addedCode = [...ownerCode].filter(([path]) => !copy.paths.has(path));
  const hasAddedModules = addedCode.some(([path]) => isCode(path));
  const fields = Object.entries(current).filter(
    ([key, value]) =>
      !['scripts', ...DEPENDENCY_KEYS].includes(key) &&
      (!isDeepStrictEqual(copied[key], value) || (hasAddedModules && MODULE_KEYS.includes(key))),
  );

  const workflows = [...ownerCode].filter(([path]) => isWorkflow(path));
  const ownerTexts = [...addedCode, ...workflows, ...Object.entries(ownerScripts)];
  const isUsed = packagesNamedIn(ownerTexts.map(([, text]) => text).join('\n'), existingFiles);
  const packages = DEPENDENCY_KEYS.flatMap(key => {
    const kept = Object.entries(tableAt(current, key)).filter(
      ([name, version]) => tableAt(copied, key)[name] !== version || isUsed(name),
    );
    return kept.length === 0 ? [] : [[key, Object.fromEntries(kept)] as const];
  });

  const scripts = { ...NPM_SCRIPTS, ...ownerScripts };
  const manifest = {
    private: true,
    engines: { node: '>=26' },
    ...Object.fromEntries(fields),
    scripts,
    ...Object.fromEntries(packages),
  };
  return {
    text: `${JSON.stringify(manifest, null, 2)}\n`,
    hasPackages: packages.length > 0,
    ownerScripts,
    removedScripts: scriptNames.filter(name => !(name in scripts)),
  };
}

/**
 * Returns the npm scripts that the user has added or changed. Where one contains a command of the project, as in
 * `OLD-COMMAND && ./ours.sh`, it gets the new command.
 */
function scriptsOfOwner(scripts: TextsByName, copiedScripts: TextsByName): TextsByName {
  const withNewCommands = (script: string): string =>
    Object.entries(NPM_SCRIPTS).reduce(
      (text, [name, command]) => text.replaceAll(copiedScripts[name] ?? command, () => command),
      script,
    );

  const ownScripts = Object.entries(scripts).filter(([name, text]) => copiedScripts[name] !== text);
  return Object.fromEntries(ownScripts.map(([name, text]) => [name, withNewCommands(text)]));
}

/** Returns a test of whether the text names a package, a module of it, or one of its programs, such as `tsc`. */
function packagesNamedIn(text: string, files: TextsByPath): (name: string) => boolean {
  const words = text.split(/[^\w@/.-]+/);
  const { packages } = parseJson(files.get('package-lock.json')) as {
    readonly packages?: Readonly<Record<string, { readonly bin?: object }>>;
  };

  return name => {
    const names = [name, ...Object.keys(packages?.[`node_modules/${name}`]?.bin ?? {})];
    return words.some(word => names.includes(word) || word.startsWith(`${name}/`));
  };
}
