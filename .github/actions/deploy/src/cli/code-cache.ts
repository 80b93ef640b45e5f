/** Keeps V8's compiled code of the program between calls. Compiling it takes several times as long as the start of Node. */
import { createHash } from 'node:crypto';
import {
  closeSync,
  fstatSync,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  type Stats,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, isAbsolute, join } from 'node:path';
import { Script } from 'node:vm';

/** Each file has up to 7 MB, and serves one command of one build. */
const MAX_FILES = 16;
const DIGEST_BYTES = 32;
const ENTRY_NAME = /^[0-9a-f]{64}-/;

/** V8 would copy code that does not begin at a multiple of 8. */
const COUNT_BYTES = 8;

/** A call that loads this many times the modules of its entry writes the entry again. */
const GROWTH_WORTH_SAVING = 1.05;

interface Entry {
  readonly cachedData: Buffer;
  /** The number of modules that had run when the entry was written. */
  readonly moduleCount: number;
}

/**
 * Compiles code, with the help of the cache if that has it, and otherwise saves it when the process ends. It then includes
 * the functions that have run. A call that ends early, such as one with a typing mistake, saves few of them, so a call that
 * gets further replaces its entry. No fault of the cache fails a command.
 * @param name begins with the code's SHA-256 and a hyphen, and has only characters of a file name
 * @param countModules returns the number of the code's modules that have run so far
 */
export function compileWithCache(
  code: string,
  filename: string,
  name: string,
  countModules: () => number,
): Script {
  const folder = cacheFolder();
  if (folder === null) return new Script(code, { filename });

  const entry = `${name}-${process.version}-${process.arch}`;
  const { cachedData, moduleCount = 0 } = ignoringFaults(() => readEntry(folder, entry)) ?? {};
  const script = new Script(code, { filename, ...(cachedData && { cachedData }) });

  process.once('exit', () => {
    const hasGrown = countModules() > moduleCount * GROWTH_WORTH_SAVING;
    if (script.cachedDataRejected !== false || hasGrown)
      ignoringFaults(() => writeEntry(folder, entry, script, countModules()));
  });
  return script;
}

/** On GitHub, another workflow may have restored the folder, and its code must not run with the secrets. */
function cacheFolder(): string | null {
  const { GITHUB_ACTIONS, XDG_CACHE_HOME, LOCALAPPDATA, HOME } = process.env;
  const caches = XDG_CACHE_HOME || LOCALAPPDATA || join(HOME ?? '', '.cache');
  return GITHUB_ACTIONS !== 'true' && isAbsolute(caches) ? join(caches, 'starrocks-ha') : null;
}

function ignoringFaults<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    return undefined;
  }
}

/** Windows has no such owners, and keeps a user's profile private. */
const isOurs = ({ uid }: Stats): boolean => uid === (process.geteuid?.() ?? uid);

const isPrivate = (stats: Stats): boolean =>
  process.platform === 'win32' || (isOurs(stats) && (stats.mode & 0o077) === 0);

/** V8 would run a damaged file, or that of other code with the same length. */
const digestOf = (entry: string, data: Buffer): Buffer =>
  createHash('sha256').update(entry).update(data).digest();

function readEntry(folder: string, entry: string): Entry | undefined {
  if (!isPrivate(lstatSync(folder))) return undefined;

  const descriptor = openSync(join(folder, entry), 'r');
  try {
    if (!isPrivate(fstatSync(descriptor))) return undefined;
    const file = readFileSync(descriptor);
    const data = file.subarray(DIGEST_BYTES);
    if (!digestOf(entry, data).equals(file.subarray(0, DIGEST_BYTES))) return undefined;
    return { moduleCount: data.readUInt32LE(), cachedData: data.subarray(COUNT_BYTES) };
  } finally {
    closeSync(descriptor);
  }
}

function writeEntry(folder: string, entry: string, script: Script, moduleCount: number): void {
  // `sudo` may keep HOME, and must leave no folder of root there.
  for (const path of [dirname(folder), folder]) {
    const isMissing = statSync(path, { throwIfNoEntry: false }) === undefined;
    if (isMissing && isOurs(statSync(dirname(path)))) mkdirSync(path, { mode: 0o700 });
  }
  if (!isPrivate(lstatSync(folder))) return;

  const newestFirst = readdirSync(folder)
    .filter(name => ENTRY_NAME.test(name))
    .map(name => join(folder, name))
    .map(path => ({ path, writtenMs: statSync(path).mtimeMs }))
    .sort((a, b) => b.writtenMs - a.writtenMs);
  for (const { path } of newestFirst.slice(MAX_FILES - 1)) rmSync(path);

  const data = Buffer.concat([Buffer.alloc(COUNT_BYTES), script.createCachedData()]);
  data.writeUInt32LE(moduleCount);
  const draft = join(folder, `${entry}.${process.pid}`);
  try {
    writeFileSync(draft, Buffer.concat([digestOf(entry, data), data]), { mode: 0o600, flag: 'wx' });
    renameSync(draft, join(folder, entry));
  } finally {
    rmSync(draft, { force: true });
  }
}
