/**
 * A repository that was made from the template holds this whole project. This module tells its files from the owner's.
 */
import { createHash } from 'node:crypto';
import released from './released-files.json' with { type: 'json' };

/** A package.json. */
export type PackageJson = Readonly<Record<string, unknown>>;

/** The first commit of a repository, where GitHub itself copied the template and nobody could add anything. */
export interface TemplateCommit {
  /** Files that are still as they were then. */
  readonly unchanged: ReadonlySet<string>;
  readonly all: ReadonlySet<string>;
  readonly readme: string;
  readonly manifest: PackageJson;
}

export interface TemplateFiles {
  /** Is the file, byte for byte, that of a release? Line ends do not count, because git may change them. */
  readonly isUnchanged: (path: string, text: string) => boolean;
  /** Did a release bring a file of that name, whatever it holds today? */
  readonly hasPath: (path: string) => boolean;
  readonly manifests: readonly PackageJson[];
  /** Returns the chapters of a README that its owner wrote or changed; null if none is the template's. */
  readonly ownChapters: (readme: string) => string | null;
}

/** Files that `migrate` keeps even if unchanged, because the cluster needs them. It replaces dist/ separately. */
const STAYS = /^(cluster\.yaml|generated\/.*|clusters\/.*|LICENSE|\.gitignore|package(-lock)?\.json|.*\/dist\/.*)$/;

const FILES: Readonly<Record<string, string>> = released.files;

// Must match the digests that `.ci/released-files.mjs` writes.
const digestOf = (text: string): string =>
  createHash('sha256').update(text.replaceAll('\r\n', '\n')).digest('base64url').slice(0, 22);

const chaptersOf = (readme: string): string[] => readme.replaceAll('\r\n', '\n').split(/^(?=## )/m);

/**
 * Returns the tests that tell the template's files from the owner's.
 * @param copied the repository's first commit; null if a person made it, and not GitHub
 */
export function templateFiles(copied: TemplateCommit | null): TemplateFiles {
  const chapters = new Set([
    ...released.chapters,
    ...chaptersOf(copied?.readme ?? '').map(chapter => digestOf(chapter.trim())),
  ]);
  return {
    isUnchanged: (path, text) =>
      !STAYS.test(path) &&
      (copied?.unchanged.has(path) === true || (FILES[path] ?? '').split(' ').includes(digestOf(text))),
    hasPath: path => !STAYS.test(path) && (path in FILES || copied?.all.has(path) === true),
    manifests: copied === null ? released.manifests : [copied.manifest, ...released.manifests],
    ownChapters: readme => {
      const all = chaptersOf(readme);
      const own = all.filter(chapter => !chapters.has(digestOf(chapter.trim())));
      return own.length === all.length ? null : own.join('').trim();
    },
  };
}
