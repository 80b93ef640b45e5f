/** A compile keeps the ports and digests of earlier compiles. They are on the disk and, during a merge, in git. */
import { existsSync } from 'node:fs';
import { join, resolve, sep } from 'node:path';
import { generatedHostFolderPath, splitHostFilePath } from '../contract/address.ts';
import { readPreviousClusterJson } from '../contract/read-cluster-json.ts';
import { uniqueBy } from '../diagnostics/diagnostic.ts';
import { DIGESTS_FILE } from '../emit/kept-digests.ts';
import { filesOfLastCompile } from '../stale/difference.ts';
import { readTextIfExists } from './compiled-folder.ts';
import { DEFAULT_BRANCH_REFS, type GitObject, gitBytes, readGitObjects } from './git-objects.ts';

export interface EarlierCompiles {
  /** A cluster.json with the ports to keep; null if there is none. It is broken only if git has no sound one either. */
  readonly previous: string | null;
  readonly digestsFileText: string | null;
  /** The files that the compiler may change and remove, as `filesOfLastCompile` returns them. */
  readonly writtenFiles: ReadonlyMap<string, string | null>;
}

/** The part of cluster.json that `readPreviousClusterJson` has validated. */
interface Ports {
  fe_ports: object;
  hosts: { address: string; be: { index: number | string; ports: object }[] }[];
}

const CLUSTER_JSON = 'cluster.json';

const portsIn = (text: string | null): Ports | undefined =>
  readPreviousClusterJson(text).json as Ports | undefined;

/** The newest commits of the branches that matter, and their cluster.json; null if git fails. */
type Tips = ReadonlyMap<string, GitObject> | null;

export function readTips(out: string): Tips {
  const refs = ['HEAD', ...DEFAULT_BRANCH_REFS];
  const files = refs.map(ref => `${ref}:./${CLUSTER_JSON}`);
  try {
    return readGitObjects(out, ['MERGE_HEAD', ...refs, ...files]);
  } catch {
    return null;
  }
}

/** Reads what the next compile into the folder `out` builds on. During a merge, that is the output of both parents. */
export function readEarlierCompiles(out: string, tips: Tips = readTips(out)): EarlierCompiles {
  const onDisk = (name: string): string | null => readTextIfExists(join(out, name));
  const text = onDisk(CLUSTER_JSON);
  const lastPorts = portsIn(text);

  const isMerging = tips?.has('MERGE_HEAD') === true;
  const hasConflicts = Boolean(git(out, 'ls-files', '--unmerged'));
  const isBroken = text !== null && lastPorts === undefined;
  let parents: readonly string[] = [];
  if (isMerging || hasConflicts) parents = SIDES_OF_MERGE;
  else if (isBroken) parents = commitsBeforeDamage(out);

  const inParents = (name: string): string[] =>
    parents.flatMap(parent => fileAt(out, parent, name) ?? []);
  const parentTexts = [...new Set(inParents(CLUSTER_JSON))];
  const [firstPorts, ...furtherPorts] = [...parentTexts.map(portsIn), lastPorts].flatMap(
    ports => ports ?? [],
  );
  const fromDisk = {
    previous: text,
    digestsFileText: onDisk(DIGESTS_FILE),
    writtenFiles: filesOfLastCompile(text),
  };
  if (firstPorts === undefined) return fromDisk;

  const main = commitSharedWithMain(out, tips);
  const jsonOfMain =
    tips?.get(`${main}:./${CLUSTER_JSON}`)?.bytes.toString() ?? fileAt(out, main, CLUSTER_JSON);
  const mergedPorts = furtherPorts.reduce(withNodesOf, firstPorts);
  const ports = withPortsOfMain(mergedPorts, portsIn(jsonOfMain));
  if (parents.length === 0) return { ...fromDisk, previous: JSON.stringify(ports) };

  // The first line that fits a node counts, and the machines run main.
  const digestsFiles = [
    fileAt(out, main, DIGESTS_FILE),
    ...inParents(DIGESTS_FILE),
    fromDisk.digestsFileText,
  ];
  const digestLines = new Set(digestsFiles.flatMap(file => file?.split('\n') ?? []));
  return {
    previous: JSON.stringify(ports),
    digestsFileText: [...digestLines].join('\n'),
    writtenFiles: filesOfMergedCompiles([...parentTexts, text]),
  };
}

/**
 * Returns what a compile builds on if it believes only a commit of main: its digests, and its ports for the nodes that it has.
 * @param previous the cluster.json on the disk
 * @param main the compiled folder of that commit, by path
 */
export function earlierCompilesOfCommit(
  previous: string | null,
  main: ReadonlyMap<string, string>,
): EarlierCompiles {
  const ofMain = main.get(CLUSTER_JSON) ?? null;
  const ports = portsIn(previous);
  return {
    previous:
      ports === undefined ? ofMain : JSON.stringify(withPortsOfMain(ports, portsIn(ofMain))),
    digestsFileText: main.get(DIGESTS_FILE) ?? null,
    writtenFiles: filesOfLastCompile(previous),
  };
}

/** `:3` is the incoming side of a file with a conflict, also in a rebase, a cherry-pick, a revert or a stash. */
const SIDES_OF_MERGE = ['HEAD', 'MERGE_HEAD', ':3'];

/** Returns the commits to read in place of a broken cluster.json. Somebody may have committed it with its conflict. */
function commitsBeforeDamage(out: string): string[] {
  if (portsIn(fileAt(out, 'HEAD', CLUSTER_JSON)) !== undefined) return ['HEAD'];
  return git(out, 'log', '-1', '--format=%P', '--', CLUSTER_JSON)?.match(/\w+/g) ?? [];
}

/** Adds the machines and BEs that only `incoming` has. */
function withNodesOf(own: Ports, incoming: Ports): Ports {
  const incomingBackends = new Map(incoming.hosts.map(({ address, be }) => [address, be]));
  const hosts = uniqueBy([...own.hosts, ...incoming.hosts], ({ address }) => address).map(host => ({
    ...host,
    be: uniqueBy([...host.be, ...(incomingBackends.get(host.address) ?? [])], ({ index }) =>
      String(index),
    ),
  }));
  return { ...own, hosts };
}

/** The ports on main win: a compile must not keep one that somebody only tried, and that was never deployed. */
function withPortsOfMain(last: Ports, main: Ports | undefined): Ports {
  if (main === undefined) return last;

  const hosts = last.hosts.map(host => {
    const backendsOnMain = main.hosts.find(({ address }) => address === host.address)?.be ?? [];
    const be = host.be.map(backend => {
      const onMain = backendsOnMain.find(({ index }) => index === backend.index);
      return { ...backend, ports: onMain?.ports ?? backend.ports };
    });
    return { ...host, be };
  });
  return { ...last, fe_ports: main.fe_ports, hosts };
}

/**
 * Returns the files of several compiles. If one side has replaced a machine, git sees a renamed folder, and moves the other
 * side's new files there. So the file of one machine counts in the folder of each.
 */
function filesOfMergedCompiles(clusterJsons: readonly (string | null)[]): Map<string, null> {
  const written = clusterJsons.flatMap(text => [...filesOfLastCompile(text).keys()]);
  const ofHosts = written.flatMap(path => splitHostFilePath(path) ?? []);
  const folders = [...new Set(ofHosts.map(({ address }) => generatedHostFolderPath(address)))];
  const paths = [...new Set(ofHosts.map(({ path }) => path))];

  const inEveryFolder = folders.flatMap(folder => paths.map(path => `${folder}/${path}`));
  return new Map([...written, ...inEveryFolder].map(path => [path, null]));
}

/**
 * Whether the folder is outside any git repository, or in one that has no commit yet. The compiler then treats the ports
 * in it as never deployed, and may change them. Returns false if git is missing or refuses to answer.
 */
export function hasNoGitHistory(out: string, tips: Tips): boolean {
  const segments = resolve(out).split(sep);
  const ancestors = segments.map((_, index) => segments.slice(0, index + 1).join(sep));
  const isInRepository = ancestors.some(ancestor => existsSync(join(`${ancestor}${sep}`, '.git')));
  return !isInRepository || tips?.has('HEAD') === false;
}

/** Names the newest commit of the main branch that HEAD or the merge contains; HEAD if there is no such branch. */
function commitSharedWithMain(out: string, tips: Tips): string {
  const heads = ['HEAD', 'MERGE_HEAD'].flatMap(name => tips?.get(name)?.id ?? []);

  for (const ref of DEFAULT_BRANCH_REFS) {
    const tip = tips?.get(ref)?.id;
    if (tip === undefined) continue;

    const shared = heads.includes(tip) ? tip : git(out, 'merge-base', tip, ...heads)?.trim();
    if (shared !== undefined) return shared === tip ? ref : shared;
  }
  return 'HEAD';
}

const fileAt = (out: string, revision: string, name: string): string | null =>
  git(out, 'show', `${revision}:./${name}`);

/** Runs git in a folder. Returns its output, or null if it fails. */
function git(folder: string, ...words: string[]): string | null {
  try {
    return gitBytes(folder, words).toString();
  } catch {
    return null;
  }
}
