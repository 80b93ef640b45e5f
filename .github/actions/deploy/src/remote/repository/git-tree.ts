import { gitBytes, readGitObjects } from '#compiler/command/git-objects.ts';

/** The line of `git ls-tree` for a regular file. Links and submodules have other modes. */
const REGULAR_FILE = /^100\d{3} blob (\w+)\t(.+)$/s;

/** Unlike `Buffer.toString`, a decoder drops a byte order mark, with which cluster.json would not parse. */
const UTF8 = new TextDecoder();

/**
 * Returns the texts of the files in a tree of git by path, as they were committed, whatever the settings for line ends.
 * @throws Error with git's words if it cannot read them all
 */
export function readTextsOfTree(clone: string, tree: string): Map<string, string> {
  const listing = String(gitBytes(clone, ['ls-tree', '-r', '-z', '--full-tree', tree]));
  const files = listing.split('\0').flatMap(line => {
    const [, id, path] = REGULAR_FILE.exec(line) ?? [];
    return id === undefined || path === undefined ? [] : { id, path };
  });

  // Most files are the same on all machines, and are read once.
  const textsById = readBlobs(clone, new Set(files.map(({ id }) => id)));
  return new Map(files.map(({ id, path }) => [path, textsById.get(id) ?? '']));
}

/**
 * Returns the bytes of a file in a commit; null if git cannot read it.
 * @param path relative to the clone
 */
export function readBytesAtCommit(clone: string, commit: string, path: string): Buffer | null {
  try {
    return gitBytes(clone, ['cat-file', 'blob', `${commit}:./${path}`]);
  } catch {
    return null;
  }
}

function readBlobs(clone: string, ids: ReadonlySet<string>): Map<string, string> {
  const objects = readGitObjects(clone, [...ids]);

  const [missing] = ids.difference(objects);
  if (missing !== undefined) throw new Error(`the object ${missing} is missing`);

  return new Map(objects.entries().map(([id, { bytes }]) => [id, UTF8.decode(bytes)]));
}
