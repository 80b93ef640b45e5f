/** The changes that `migrate` makes to the files of a repository that was made from the template. */
import { dirname, join } from 'node:path/posix';
import { findCodeDependencies, parseJsonFile } from './code-uses.ts';
import { NPM_SCRIPTS } from './own-files.ts';
import { DEPENDENCY_KEYS, migratedManifest, ownerScripts } from './own-manifest.ts';
import { PROGRAM_PATH } from './program-files.ts';
import type { TextsByPath } from './release.ts';
import type { TemplateFiles } from './template.ts';

export interface Migration {
  /** The template's own files. */
  readonly remove: readonly string[];
  readonly write: TextsByPath;
  /** Files that the owner changed and that a file of the program replaces. They are kept as `.orig`. */
  readonly aside: readonly string[];
  /** Workflows that the owner changed, with the text of this release. */
  readonly workflows: TextsByPath;
  /** Other files that the owner added or changed in the template's folders. */
  readonly stay: readonly string[];
  /** Files and packages that `migrate` removes although the owner's workflows or scripts use them. */
  readonly lost: readonly { readonly by: string; readonly what: string }[];
}

export interface MigrationInput {
  /** All files that git knows. */
  readonly there: TextsByPath;
  readonly template: TemplateFiles;
  /** Files for the owner: README.md, settings of editors, workflows. */
  readonly wanted: TextsByPath;
  /** Files of the program, which each release replaces. */
  readonly action: TextsByPath;
  /** Files of `wanted` that the owner has deleted. */
  readonly deleted: ReadonlySet<string>;
}

/** Plans a migration in which everything stays that a person has written or changed. */
export function planMigration({ there, template, wanted, action, deleted }: MigrationInput): Migration {
  const manifest = parseJsonFile(there, 'package.json');
  const scripts = ownerScripts(manifest, template.manifests, NPM_SCRIPTS);
  const workflows = [...there].filter(([path, text]) => isWorkflow(path) && !template.isUnchanged(path, text));
  const commands = [...Object.values(scripts), ...workflows.flatMap(([, text]) => startedByNpx(text))];
  const uses = findCodeDependencies(there, path => !template.hasPath(path), commands);
  const next = migratedManifest({
    there: manifest,
    released: template.manifests,
    commands: NPM_SCRIPTS,
    uses: uses.package,
    hasCode: uses.hasCode,
  });

  const write = new Map<string, string>();
  if (next !== null) write.set('package.json', `${JSON.stringify(next, null, 2)}\n`);
  const changedWorkflows = new Map<string, string>();
  for (const [path, text] of wanted) {
    const old = there.get(path);
    if (old === text || path === 'package.json') continue;
    if (old === undefined) {
      if (!deleted.has(path)) write.set(path, text);
    } else if (template.isUnchanged(path, old)) write.set(path, text);
    else if (isWorkflow(path)) changedWorkflows.set(path, text);
    else if (path === 'README.md') {
      const own = template.ownChapters(old);
      if (own !== null) write.set(path, own === '' ? text : `${text}\n${own}\n`);
    }
  }

  const aside = [...action.keys()].filter(path => {
    const old = there.get(path);
    return (
      old !== undefined && !path.includes('/dist/') && old !== action.get(path) && !template.isUnchanged(path, old)
    );
  });
  for (const [path, text] of action) write.set(path, text);

  const keepsPackages = DEPENDENCY_KEYS.some(key => key in (next ?? manifest));
  const remove = [...there].flatMap(([path, text]) => {
    const needed = uses.files.has(path) || (path === '.npmrc' && keepsPackages);
    return !write.has(path) && !wanted.has(path) && !needed && template.isUnchanged(path, text) ? [path] : [];
  });
  const gone = new Set(remove);
  const folders = new Set(remove.map(path => dirname(path)).filter(folder => folder !== '.'));
  const stay = [...there.keys()].filter(
    path =>
      !gone.has(path) &&
      !write.has(path) &&
      path !== PROGRAM_PATH &&
      (template.hasPath(path) || folders.has(dirname(path))),
  );
  const dropped = new Set(
    Object.keys((manifest['scripts'] as object | undefined) ?? {}).filter(
      name => next !== null && !(name in (next['scripts'] as object)),
    ),
  );
  const lost = [
    ...workflows.map(([path, text]) => ({ by: path, text })),
    ...Object.entries(scripts).map(([name, text]) => ({ by: `the script ${name} in package.json`, text })),
  ].flatMap(({ by, text }) => usedBy(text, dropped, gone).map(what => ({ by, what })));
  return { remove, write, aside, workflows: changedWorkflows, stay, lost };
}

const isWorkflow = (path: string): boolean => /^\.github\/workflows\/[^/]+\.ya?ml$/.test(path);

const startedByNpx = (text: string): string[] =>
  [...text.matchAll(/\b(?:npx|npm exec)\s+(?:-\S+\s+)*(\S+)/g)].map(([, name = '']) => name);

/** Finds the removed npm scripts and files that a text still names. */
function usedBy(text: string, scripts: ReadonlySet<string>, files: ReadonlySet<string>): string[] {
  const run = [...text.matchAll(/\bnpm (?:run(?:-script)? (?:-\S+ )*)?([\w:-]+)/g)].flatMap(([, name = '']) =>
    scripts.has(name) ? [`npm run ${name}`] : [],
  );
  const paths = [...text.matchAll(/[\w.@-]+(?:\/[\w.@-]+)+/g)].flatMap(([path]) =>
    files.has(join(path)) ? [join(path)] : [],
  );
  return [...new Set([...run, ...paths])];
}
