/**
 * Plans the `migrate` command. It converts a repository that was created from this project's GitHub template, and so
 * holds all its sources, into one that holds only the bundled program.
 */

import { dirname, join } from 'node:path/posix';
import { isDeepStrictEqual } from 'node:util';
import { npmScriptCall } from '#compiler/base/command-text.ts';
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
  readonly removedButStillUsed: readonly {
    readonly usedBy: string;
    readonly fileOrScript: string;
  }[];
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
export function planTemplateMigration(input: TemplateMigrationInput): TemplateMigrationPlan {
  const { trackedFiles, template, starterFiles, programFiles } = input;
  const manifest = parseJsonFile(trackedFiles, 'package.json');
  const scripts = ownerScripts(manifest, template.packageJsons, NPM_SCRIPTS);
  const workflows = [...trackedFiles].filter(
    ([path, text]) => isWorkflow(path) && !template.isUnchanged(path, text),
  );
  const commands = [
    ...Object.values(scripts),
    ...workflows.flatMap(([, text]) => startedByNpx(text)),
  ];
  const dependencies = findCodeDependencies(
    trackedFiles,
    path => !template.hasPath(path),
    commands,
  );
  const newManifest = migratedManifest({
    currentPackageJson: manifest,
    templatePackageJsons: template.packageJsons,
    npmScripts: NPM_SCRIPTS,
    isPackageUsed: dependencies.isPackageUsed,
    hasOwnCode: dependencies.hasOwnCode,
  });

  const { starterFilesToWrite, editedWorkflows } = planStarterFiles(input);
  const manifestToWrite =
    newManifest === null
      ? []
      : [['package.json', `${JSON.stringify(newManifest, null, 2)}\n`] as const];
  const filesToWrite = new Map([...manifestToWrite, ...starterFilesToWrite, ...programFiles]);

  const keepsPackages = DEPENDENCY_KEYS.some(key => key in (newManifest ?? manifest));
  const isNeeded = (path: string): boolean =>
    filesToWrite.has(path) ||
    starterFiles.has(path) ||
    dependencies.importedFiles.has(path) ||
    (path === '.npmrc' && keepsPackages);
  const filesToRemove = [...trackedFiles]
    .filter(([path, text]) => !isNeeded(path) && template.isUnchanged(path, text))
    .map(([path]) => path);

  const removedFiles = new Set(filesToRemove);
  const templateFolders = new Set(
    filesToRemove.map(path => dirname(path)).filter(folder => folder !== '.'),
  );
  const ownerFilesThatStay = [...trackedFiles.keys()]
    .filter(path => !removedFiles.has(path) && !filesToWrite.has(path) && path !== PROGRAM_PATH)
    .filter(path => template.hasPath(path) || templateFolders.has(dirname(path)));

  const removedScripts = scriptsMissingFrom(newManifest, manifest);
  const ownerTexts = [
    ...workflows.map(([path, text]) => ({ usedBy: path, text })),
    ...Object.entries(scripts).map(([name, text]) => ({
      usedBy: `the script ${name} in package.json`,
      text,
    })),
  ];
  const removedButStillUsed = ownerTexts.flatMap(({ usedBy, text }) =>
    findMentions(text, removedScripts, removedFiles).map(fileOrScript => ({
      usedBy,
      fileOrScript,
    })),
  );

  return {
    filesToRemove,
    filesToWrite,
    filesToKeepAsOrig: editedProgramFiles(input),
    editedWorkflows,
    ownerFilesThatStay,
    removedButStillUsed,
  };
}

/** Decides on each starter file except package.json. A file that the owner has edited or deleted stays that way. */
function planStarterFiles({
  trackedFiles,
  template,
  starterFiles,
  deletedStarterFiles,
}: TemplateMigrationInput): {
  readonly starterFilesToWrite: TextsByPath;
  readonly editedWorkflows: TextsByPath;
} {
  const starterFilesToWrite = new Map<string, string>();
  const editedWorkflows = new Map<string, string>();

  for (const [path, text] of starterFiles) {
    const oldText = trackedFiles.get(path);
    if (oldText === text || path === 'package.json') continue;

    if (oldText === undefined) {
      if (!deletedStarterFiles.has(path)) starterFilesToWrite.set(path, text);
    } else if (template.isUnchanged(path, oldText)) {
      starterFilesToWrite.set(path, text);
    } else if (isWorkflow(path)) {
      editedWorkflows.set(path, text);
    } else if (path === 'README.md') {
      const ownChapters = template.ownersReadmeChapters(oldText);
      if (ownChapters !== null)
        starterFilesToWrite.set(path, ownChapters === '' ? text : `${text}\n${ownChapters}\n`);
    }
  }
  return { starterFilesToWrite, editedWorkflows };
}

function editedProgramFiles({
  trackedFiles,
  template,
  programFiles,
}: TemplateMigrationInput): string[] {
  return [...programFiles.keys()].filter(path => {
    const oldText = trackedFiles.get(path);
    if (oldText === undefined || path.includes('/dist/') || path === PRETTIER_IGNORE) return false;
    return oldText !== programFiles.get(path) && !template.isUnchanged(path, oldText);
  });
}

/** @param newManifest null if package.json stays as it is */
function scriptsMissingFrom(
  newManifest: PackageJson | null,
  oldManifest: PackageJson,
): Set<string> {
  if (newManifest === null) return new Set();

  const newScripts = asStringRecord(newManifest['scripts']);
  return new Set(
    Object.keys(asStringRecord(oldManifest['scripts'])).filter(name => !(name in newScripts)),
  );
}

const isWorkflow = (path: string): boolean => /^\.github\/workflows\/[^/]+\.ya?ml$/.test(path);

const startedByNpx = (text: string): string[] =>
  [...text.matchAll(/\b(?:npx|npm exec)\s+(?:-\S+\s+)*(\S+)/g)].map(([, name = '']) => name);

/** Finds the removed npm scripts and files that a text still names. */
function findMentions(
  text: string,
  scripts: ReadonlySet<string>,
  files: ReadonlySet<string>,
): string[] {
  const scriptCalls = [...text.matchAll(/\bnpm (?:run(?:-script)? (?:-\S+ )*)?([\w:-]+)/g)].flatMap(
    ([, name = '']) => (scripts.has(name) ? [npmScriptCall(name)] : []),
  );
  const paths = [...text.matchAll(/[\w.@-]+(?:\/[\w.@-]+)+/g)].flatMap(([path]) =>
    files.has(join(path)) ? [join(path)] : [],
  );
  return [...new Set([...scriptCalls, ...paths])];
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
const asStringRecord = (value: unknown): StringRecord =>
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
  const templateScripts = released.flatMap(manifest =>
    Object.entries(asStringRecord(manifest['scripts'])),
  );
  const replacements = templateScripts.flatMap(([name, oldCommand]) =>
    name in commands ? [{ oldCommand, newCommand: commands[name] ?? '' }] : [],
  );
  // Replace the longest commands first, because one such as `repair` is a prefix of others.
  replacements.sort((a, b) => b.oldCommand.length - a.oldCommand.length);
  const withNewCommands = (script: string): string =>
    replacements.reduce(
      (text, { oldCommand, newCommand }) => text.replaceAll(oldCommand, () => newCommand),
      script,
    );

  const ownScripts = Object.entries(asStringRecord(scripts)).filter(
    script => !templateScripts.some(templateScript => isDeepStrictEqual(templateScript, script)),
  );
  return Object.fromEntries(ownScripts.map(([name, text]) => [name, withNewCommands(text)]));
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
  const ownScripts = ownerScripts(currentPackageJson, templatePackageJsons, npmScripts);
  const scriptCount = Object.keys(asStringRecord(currentPackageJson['scripts'])).length;
  if (Object.keys(ownScripts).length === scriptCount) return null;

  const isTemplateField = (key: string, value: unknown): boolean =>
    templatePackageJsons.some(manifest => isDeepStrictEqual(manifest[key], value));
  const keptFields = Object.entries(currentPackageJson)
    .filter(([key]) => key !== 'scripts' && !DEPENDENCY_KEYS.includes(key))
    .filter(
      ([key, value]) => (MODULE_KEYS.includes(key) && hasOwnCode) || !isTemplateField(key, value),
    );

  const isTemplatePackage = (name: string, version: string): boolean =>
    templatePackageJsons.some(manifest =>
      DEPENDENCY_KEYS.some(key => asStringRecord(manifest[key])[name] === version),
    );
  const packages = DEPENDENCY_KEYS.map(key => {
    const declared = Object.entries(asStringRecord(currentPackageJson[key]));
    const kept = declared.filter(
      ([name, version]) => isPackageUsed(name) || !isTemplatePackage(name, version),
    );
    return [key, Object.fromEntries(kept)] as const;
  });

  return {
    private: true,
    engines: { node: '>=20.19' },
    ...Object.fromEntries(keptFields),
    scripts: { ...npmScripts, ...ownScripts },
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
const parseJsonFile = (files: TextsByPath, path: string): PackageJson =>
  JSON.parse((files.get(path) ?? '{}').replace(/^\ufeff/, ''));

const CODE_FILE = /\.[cm]?[jt]sx?$/;
const IMPORT = /\b(?:from|import|require)\s*\(?\s*['"]([^'"\n]+)['"]/g;
const ENDINGS = ['', '.ts', '.js', '.mjs', '.cjs', '/index.ts', '/index.js'];

/**
 * Finds the files and packages that the code in a repository uses, from its text and without running it.
 * @param isOwn selects the files whose imports count
 * @param commands command lines, whose programs count too
 */
function findCodeDependencies(
  files: TextsByPath,
  isOwn: (path: string) => boolean,
  commands: readonly string[],
): UserCodeDependencies {
  const { packages } = parseJsonFile(files, 'package-lock.json') as PackageLock;
  const { imports = {} } = parseJsonFile(files, 'package.json') as {
    readonly imports?: Readonly<Record<string, string>>;
  };
  const usedNames = new Set(commands.flatMap(command => command.split(/[^\w@/.-]+/)));
  const ownCodeFiles = [...files.keys()].filter(
    path => CODE_FILE.test(path) && !path.includes('/dist/') && isOwn(path),
  );

  const importedFiles = new Set<string>();
  const filesToScan = [...ownCodeFiles];
  for (let path = filesToScan.pop(); path !== undefined; path = filesToScan.pop()) {
    for (const [, specifier = ''] of (files.get(path) ?? '').matchAll(IMPORT)) {
      const target = resolveImport(specifier, path, imports);
      if (target === null) {
        usedNames.add(packageOfSpecifier(specifier));
        continue;
      }

      const imported = ENDINGS.map(ending => `${target}${ending}`).find(candidate =>
        files.has(candidate),
      );
      if (imported === undefined || importedFiles.has(imported)) continue;
      importedFiles.add(imported);
      filesToScan.push(imported);
    }
  }

  const programsOf = (name: string): string[] =>
    Object.keys(packages?.[`node_modules/${name}`]?.bin ?? {});
  return {
    importedFiles,
    isPackageUsed: name =>
      usedNames.has(name) || programsOf(name).some(program => usedNames.has(program)),
    hasOwnCode: ownCodeFiles.length > 0,
  };
}

const packageOfSpecifier = (specifier: string): string =>
  specifier.split('/', specifier.startsWith('@') ? 2 : 1).join('/');

/** Resolves an import specifier to a path in the repository. @returns null if it names an npm package */
function resolveImport(
  specifier: string,
  importer: string,
  imports: Readonly<Record<string, string>>,
): string | null {
  if (/^\.\.?\//.test(specifier)) return join(dirname(importer), specifier);

  const [pattern, target] =
    Object.entries(imports).find(([key]) => specifier.startsWith(key.replace('*', ''))) ?? [];
  return pattern === undefined || target === undefined
    ? null
    : join(target.replace('*', specifier.slice(pattern.length - 1)));
}
