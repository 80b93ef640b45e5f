import { spawnSync } from 'node:child_process';

/** The line of `git ls-tree` for a regular file. Links and submodules have other modes. */
const REGULAR_FILE = /^100\d{3} blob (\w+)\t(.+)$/s;

const LINE_BREAK = 0x0a;

/** Unlike `Buffer.toString`, a decoder drops a byte order mark, with which cluster.json would not parse. */
const UTF8 = new TextDecoder();

/**
 * Returns the texts of the files in a tree of git by path, as they were committed, whatever the settings for line ends.
 * @throws Error with git's words if it cannot read them all
 */
export function readTextsOfTree(clone: string, tree: string): Map<string, string> {
  const listing = String(git(clone, ['ls-tree', '-r', '-z', '--full-tree', tree]));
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
    return git(clone, ['cat-file', 'blob', `${commit}:./${path}`]);
  } catch {
    return null;
  }
}

/** For each id, git prints the line `ID blob SIZE`, the bytes, and a line break. */
function readBlobs(clone: string, ids: ReadonlySet<string>): Map<string, string> {
  const output = git(clone, ['cat-file', '--batch'], [...ids].map(id => `${id}\n`).join(''));

  const textsById = new Map<string, string>();
  let offset = 0;
  for (const id of ids) {
    const start = output.indexOf(LINE_BREAK, offset) + 1;
    const [, size] = / blob (\d+)\n$/.exec(output.toString('latin1', offset, start)) ?? [];
    if (size === undefined) throw new Error(`the object ${id} is missing`);

    const end = start + Number(size);
    textsById.set(id, UTF8.decode(output.subarray(start, end)));
    offset = end + 1;
  }
  return textsById;
}

/** Runs git and returns its output as bytes, which `runProgram` would decode. */
function git(clone: string, words: readonly string[], input = ''): Buffer {
  const { status, stdout, stderr, error } = spawnSync('git', words, {
    cwd: clone,
    input,
    maxBuffer: 2 ** 30,
  });
  if (status !== 0)
    throw new Error(
      String(stderr ?? '').trim() || (error?.message ?? `git ${words[0]} has failed`),
    );
  return stdout;
}
