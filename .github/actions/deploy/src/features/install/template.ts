/**
 * Distinguishes this project's files from the user's own in a repository that was created from this project's GitHub
 * template, and so holds a copy of the whole project.
 */
import { createHash } from 'node:crypto';
import released from './released-files.json' with { type: 'json' };

/** The parsed content of a package.json. */
export type PackageJson = Readonly<Record<string, unknown>>;

/** The first commit of a repository that GitHub created from the template. It holds only the template's files. */
export interface InitialTemplateCommit {
  /** The paths of the files that have not changed since the repository's first commit. */
  readonly unchangedPaths: ReadonlySet<string>;
  readonly allPaths: ReadonlySet<string>;
  readonly readme: string;
  readonly packageJson: PackageJson;
}

export interface TemplateFileMatcher {
  /** Whether a file is exactly as the template shipped it. Line endings are ignored, because git may convert them. */
  readonly isUnchanged: (path: string, text: string) => boolean;
  /** Whether the template ever shipped a file at this path, whatever the file contains today. */
  readonly hasPath: (path: string) => boolean;
  readonly packageJsons: readonly PackageJson[];
  /** Returns the chapters of a README that its owner wrote or changed; null if none is the template's. */
  readonly ownersReadmeChapters: (readme: string) => string | null;
}

/**
 * Matches the files that `migrate` never removes as leftovers of the template, because the cluster needs them. That
 * includes dist/, which `migrate` replaces in a separate step.
 */
const NEVER_REMOVED =
  /^(cluster\.yaml|generated\/.*|clusters\/.*|LICENSE|\.gitignore|package(-lock)?\.json|.*\/dist\/.*)$/;

const DIGESTS_BY_PATH: Readonly<Record<string, string>> = released.files;

// Hashes a file's text. The result must match the digests that `.ci/released-files.mjs` writes.
const digestOf = (text: string): string =>
  createHash('sha256').update(text.replaceAll('\r\n', '\n')).digest('base64url').slice(0, 22);

/** Whether a file is exactly as one of the earlier releases had it. */
export const isAsReleased = (path: string, text: string): boolean =>
  (DIGESTS_BY_PATH[path] ?? '').split(' ').includes(digestOf(text));

const chaptersOf = (readme: string): string[] => readme.replaceAll('\r\n', '\n').split(/^(?=## )/m);

/**
 * Returns the functions that distinguish the GitHub template's files from the user's own.
 * @param initialCommit the repository's first commit; null if a person made that commit, and not GitHub from the template
 */
export function createTemplateFileMatcher(
  initialCommit: InitialTemplateCommit | null,
): TemplateFileMatcher {
  const templateChapters = new Set([
    ...released.chapters,
    ...chaptersOf(initialCommit?.readme ?? '').map(chapter => digestOf(chapter.trim())),
  ]);
  return {
    isUnchanged: (path, text) =>
      !NEVER_REMOVED.test(path) &&
      (initialCommit?.unchangedPaths.has(path) === true || isAsReleased(path, text)),
    hasPath: path =>
      !NEVER_REMOVED.test(path) &&
      (path in DIGESTS_BY_PATH || initialCommit?.allPaths.has(path) === true),
    packageJsons:
      initialCommit === null
        ? released.manifests
        : [initialCommit.packageJson, ...released.manifests],
    ownersReadmeChapters: readme => {
      const chapters = chaptersOf(readme);
      const ownChapters = chapters.filter(
        chapter => !templateChapters.has(digestOf(chapter.trim())),
      );
      return ownChapters.length === chapters.length ? null : ownChapters.join('').trim();
    },
  };
}
