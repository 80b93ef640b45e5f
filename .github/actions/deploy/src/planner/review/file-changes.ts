import { createTwoFilesPatch, OMIT_HEADERS } from 'diff';
import { generatedHostFolderPath, hostNameDerivedFromIp, splitHostFilePath } from '#compiler/contract/address.ts';
import { parseJson } from '#compiler/contract/read-cluster-json.ts';
import { jsonField } from '#compiler/contract/unchecked-json.ts';
import { DIGESTS_FILE } from '#compiler/emit/kept-digests.ts';
import { MONITORING_PATHS } from '#compiler/monitoring/standalone-files.ts';
import { describeFileChanges, isKeyValueFile } from '../world/describe-changes.ts';

/** A change in generated/, and all machines that have it. */
export interface FileChange {
  /** Path below the machine's folder, such as `conf/be/be.conf`; below generated/ for a file of no machine. */
  readonly path: string;
  /** The machines whose file changes in this way; [] if the file belongs to no machine. */
  readonly hosts: readonly string[];
  /** Unified hunks without a header, from the first of the machines. */
  readonly diff: string;
}

/** Files that the review does not show, because they repeat the content of other files or go to no machine. */
const DERIVED = new Set(['cluster.json', DIGESTS_FILE, 'README.md', ...Object.values(MONITORING_PATHS)]);

/**
 * Returns the changed files, with equal changes of many machines as one. New and removed machines are left out, because
 * their whole folders come or go.
 */
export function fileChanges(base: ReadonlyMap<string, string>, head: ReadonlyMap<string, string>): FileChange[] {
  const groups = new Map<string, { path: string; hosts: string[]; diff: string }>();
  const paths = [...new Set([...base.keys(), ...head.keys()])].sort();
  const known = (files: ReadonlyMap<string, string>, address: string) =>
    [...files.keys()].some(path => path.startsWith(`${generatedHostFolderPath(address)}/`));
  const whole = new Map<string, boolean>();
  for (const path of paths) {
    const [before, after] = [undigested(base.get(path)), undigested(head.get(path))];
    if (before === after || DERIVED.has(path)) continue;
    const { address = null, path: name = path } = splitHostFilePath(path) ?? {};
    if (address !== null) {
      if (!whole.has(address)) whole.set(address, !known(base, address) || !known(head, address));
      if (whole.get(address) === true) continue;
    }
    const diff = createTwoFilesPatch('', '', before ?? '', after ?? '', '', '', { headerOptions: OMIT_HEADERS });
    const key = `${name}\0${neutral(diff, address)}`;
    const group = groups.get(key) ?? { path: name, hosts: [], diff };
    if (address !== null) group.hosts.push(address);
    groups.set(key, group);
  }
  return [...groups.values()];
}

/** Returns the settings that differ in the conf files of each machine, by `address/path`. */
export function confChangesByFile(
  base: ReadonlyMap<string, string>,
  head: ReadonlyMap<string, string>,
): Readonly<Record<string, string>> {
  const release = String(jsonField(parseJson(head.get('cluster.json') ?? ''), 'version'));
  return Object.fromEntries(
    [...head].flatMap(([name, after]) => {
      const { address, path = '' } = splitHostFilePath(name) ?? {};
      const before = base.get(name);
      if (address === undefined || before === undefined || before === after || !isKeyValueFile(path)) return [];
      const changes = describeFileChanges(path, release, before, after);
      return changes === '' ? [] : [[`${address}/${path}`, changes]];
    }),
  );
}

/** Takes the digests out of a file's text: they change with every file and tell a reader nothing. */
const undigested = (text: string | undefined): string | undefined =>
  text?.replace(/^(\w*DIGEST=)[0-9a-f]{64}$/gm, '$1…');

/** Removes the machine's own address and name, so that equal changes of two machines are equal text. */
const neutral = (text: string, address: string | null): string =>
  address === null ? text : text.replaceAll(address, '\0').replaceAll(hostNameDerivedFromIp(address), '\0');
