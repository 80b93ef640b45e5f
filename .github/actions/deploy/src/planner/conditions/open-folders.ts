/**
 * Other accounts of a machine must not read the folders of nodes. New folders are closed before their first use
 * (own-paths.sh), and a deploy closes the data of older clusters. Logs and `deploy_dir` may have readers, such as a log
 * shipper, so they wait for `doctor --fix`.
 */

import { joinWithAnd } from '#compiler/base/message-text.ts';
import { shellLine } from '#compiler/base/shell-words.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { type FilledFolder, filledFoldersOf, USUAL_NAMES } from '../world/disks/filled-folders.ts';
import { newFoldersOf } from '../world/disks/written-folders.ts';
import type { ObservedMachine, OpenFolder } from '../world/machines/observed-machine.ts';
import { nodeServicesOf } from '../world/nodes/placement.ts';
import {
  automaticFix,
  type ConditionFix,
  conditionFromShellProbes,
  type MachineCheckInput,
  type MachineCondition,
  runCommandChange,
} from './condition.ts';
import { outermostFolders } from './disks.ts';

type PrivateFolder = Pick<FilledFolder, 'use' | 'path'>;

/** Returns the folders in which the nodes of a machine, and the runs, keep files that no other account may read. */
export function privateFoldersOf(host: CompiledHost): PrivateFolder[] {
  const nodes = new Set<string>(nodeServicesOf(host).map(({ name }) => name));
  return [
    ...filledFoldersOf(host).filter(({ service }) => nodes.has(service)),
    { use: 'state', path: `${host.deploy_dir}/state/history` },
  ];
}

/** Parses the output of open-folders.sh; null if the machine cannot tell. */
export function parseOpenFolders(printed: string): OpenFolder[] | null {
  const records = printed.split(';').filter(Boolean);
  if (records.includes('?')) return null;

  return records.map(record => {
    const [path = '', recorded, right = '', ...names] = record.trim().split(' ');
    const isLent = !['own', 'used'].includes(right);
    return {
      path,
      isRecorded: recorded === 'recorded',
      isLent,
      hasOtherUser: right === 'used',
      names,
    };
  });
}

const SERVICE_FOLDERS = 'fe be be-0 cn prometheus alertmanager grafana haproxy keepalived'.split(
  ' ',
);

/** Shell patterns for all that deploys and containers put into `deploy_dir`. */
const DEPLOY_DIR_NAMES = [
  '.lock .lock.owner .staged .held .env app.env starrocks-*.env docker-compose.yml conf run files state replaced data log',
  ...SERVICE_FOLDERS.map(name => `data/${name} log/${name}`),
].join(' ');

/** @param patterns of a shell, separated by spaces */
function matchesAny(name: string, patterns: string): boolean {
  const alternatives = patterns
    .split(/\s+/)
    .map(pattern => pattern.replaceAll('.', '\\.').replaceAll('*', '.*'));
  return new RegExp(`^(${alternatives.join('|')})$`).test(name);
}

const holdsOnly = ({ names }: OpenFolder, patterns: string): boolean =>
  names.every(name => matchesAny(name, `${patterns} starrocks-ha*`));

type FolderOwner = 'ours' | 'shared';

/**
 * Says whose folder this is. `ours`: we have made it, or it holds nothing but the files of this cluster; machines have
 * no record of folders from 0.8.0 and earlier. `shared`: the cluster uses it among other files. null: the cluster
 * does not use it.
 */
function ownerOf(
  folder: OpenFolder,
  { host, machine }: Pick<MachineCheckInput, 'host' | 'machine'>,
): FolderOwner | null {
  const { path, isRecorded, names } = folder;
  if (path === host.deploy_dir) {
    if (machine.last_deploy === null) return null;
    return holdsOnly(folder, DEPLOY_DIR_NAMES) ? 'ours' : 'shared';
  }
  if (newFoldersOf(host, machine).some(({ host: newPath }) => newPath === path)) return null;

  const declared = privateFoldersOf(host);
  const uses = declared.filter(candidate => candidate.path === path).map(({ use }) => use);
  if (uses[0] === 'state') return 'ours';
  if (uses.length > 0) {
    // A folder that is used for two things, such as metadata and logs, has the names of both.
    const usualNames = uses.flatMap(use => (use === 'state' ? [] : USUAL_NAMES[use]));
    return isRecorded || holdsOnly(folder, usualNames.join(' ')) ? 'ours' : 'shared';
  }

  const parentPath = path.replace(/\/[^/]+$/, '');
  const isPartOfStorage = declared.some(
    parent => parent.use === 'storage' && parent.path === parentPath,
  );
  if (isRecorded && isPartOfStorage) return 'ours';

  // This is a copy, or a folder that a node has left. Somebody else may use it by now.
  const isInState = path.startsWith(`${host.deploy_dir}/state/`);
  const isLeftByNode = [USUAL_NAMES.meta, USUAL_NAMES.storage, USUAL_NAMES.log].some(usual =>
    holdsOnly(folder, usual),
  );
  return !isInState && names.length > 0 && isLeftByNode ? 'ours' : null;
}

/** Returns the open folders that a deploy closes: those of ours, unless that may lock somebody out. */
export function foldersToClose(host: CompiledHost, machine: ObservedMachine): string[] {
  if (machine.last_deploy === null || machine.open_folders === undefined) return [];

  const declared = privateFoldersOf(host);
  const mayHoldLogs = (folder: OpenFolder): boolean =>
    declared.some(({ use, path }) => use === 'log' && `${path}/`.startsWith(`${folder.path}/`)) ||
    folder.names.some(name => matchesAny(name, `log ${USUAL_NAMES.log}`));

  return machine.open_folders
    .filter(folder => !folder.isLent && !folder.hasOtherUser && !mayHoldLogs(folder))
    .filter(folder => ownerOf(folder, { host, machine }) === 'ours')
    .map(({ path }) => path);
}

/** Returns the open folders of one kind; null if the machine cannot tell, or the SSH user depends on an open one. */
function openFoldersOf(examined: MachineCheckInput, owner: FolderOwner): string[] | null {
  const openFolders = parseOpenFolders(examined.probeAnswer?.machineFacts['open_folders'] ?? '?');
  if (openFolders === null) return null;

  const folders = openFolders.filter(folder => ownerOf(folder, examined) === owner);
  const paths = folders.flatMap(({ path, isLent }) => (isLent ? [] : path));
  return paths.length === 0 && folders.length > 0 ? null : paths;
}

const closeWords = (paths: readonly string[]): string[] => ['chmod', 'o=', ...paths];

const CLOSE_FOLDERS =
  'Close the folders to other accounts. A log shipper then needs a permission: see .github/actions/deploy/docs/security.md';

interface ClosedFoldersCheck extends Pick<MachineCondition, 'name' | 'whyItMatters'> {
  readonly owner: FolderOwner;
  /** Returns the words that follow "Every account can read". */
  readonly describe: (paths: readonly string[]) => string;
  readonly fix: (paths: readonly string[]) => ConditionFix;
}

const closedFoldersCondition = ({
  name,
  whyItMatters,
  owner,
  describe,
  fix,
}: ClosedFoldersCheck): MachineCondition =>
  conditionFromShellProbes({
    name,
    appliesTo: 'all',
    checkedBefore: null,
    refusalCode: null,
    factCommands: { open_folders: 'open_folders "$deploy_dir" "$(id -u)" "" $filled_folders' },
    findFault: (_, examined) => {
      const paths = openFoldersOf(examined, owner);
      if (paths === null) return null;
      return (
        paths.length > 0 && `Every account of ${examined.host.address} can read ${describe(paths)}.`
      );
    },
    whyItMatters,
    fix: examined => fix(openFoldersOf(examined, owner) ?? []),
  });

export const OWN_FOLDERS_ARE_CLOSED = closedFoldersCondition({
  name: 'folders are closed to other accounts',
  owner: 'ours',
  describe: paths => joinWithAnd(outermostFolders(paths)),
  whyItMatters: 'Metadata and logs hold passwords and keys, and storage folders hold the rows.',
  fix: paths => ({
    ...automaticFix(CLOSE_FOLDERS, [runCommandChange(...closeWords(paths))]),
    alsoDoes: `Without a restart, close ${paths.join(', ')}`,
  }),
});

const SHARED_FOLDERS_ARE_CLOSED = closedFoldersCondition({
  name: 'shared folders are closed to other accounts',
  owner: 'shared',
  describe: paths => `${joinWithAnd(paths)}, where the cluster writes among other files`,
  whyItMatters:
    'The files of a node may hold passwords, keys and rows, and `deploy_dir` shows the settings.',
  fix: paths => ({
    todo: 'Give the cluster a folder of its own in cluster.yaml. Or close the folder, if no other account needs it',
    command: shellLine(['sudo', ...closeWords(paths)]),
  }),
});

export const OPEN_FOLDER_CONDITIONS: readonly MachineCondition[] = [
  OWN_FOLDERS_ARE_CLOSED,
  SHARED_FOLDERS_ARE_CLOSED,
];
