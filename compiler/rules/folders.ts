import { isHostNameRatherThanIp } from '../contract/address.ts';
import type { BeIndex } from '../contract/cluster-json.ts';
import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { beFolderName, nodeStateBackupFolder } from '../emit/service-folders.ts';
import { beDisplayName } from '../ports/names.ts';
import type { Located, Span } from '../source/node.ts';
import { isLoopback } from './addresses.ts';
import { parseSizeWithSourceSpan } from './size.ts';
import {
  checkEachHost,
  hostMessagePrefix,
  type UnvalidatedBe,
  type UnvalidatedCluster,
  type UnvalidatedHost,
} from './unvalidated-cluster.ts';

type FolderName = keyof UnvalidatedHost['folders'];

/** System folders: data there is lost at the next boot or upgrade, or fills the disk from which the machine boots. */
const SYSTEM_FOLDERS = [
  '/bin',
  '/boot',
  '/dev',
  '/etc',
  '/lib',
  '/lib32',
  '/lib64',
  '/libx32',
  '/proc',
  '/run',
  '/sbin',
  '/sys',
  '/usr',
  '/lost+found',
];
const SYSTEM_FOLDERS_IN_VAR = [
  '/var/cache',
  '/var/lib/containerd',
  '/var/lib/docker',
  '/var/lock',
  '/var/log',
  '/var/run',
  '/var/spool',
];
const FOLDERS_EMPTIED_AT_BOOT = ['/tmp', '/var/tmp'];
/** Folders that other programs use too. StarRocks may get a subfolder of one, but never the folder itself. */
const SHARED_FOLDERS = [
  '/',
  '/home',
  '/media',
  '/mnt',
  '/opt',
  '/root',
  '/srv',
  '/var',
  '/var/lib',
];

/** Checks that each data folder is an absolute path, overlaps no other folder, and belongs to a single BE. */
export function checkFolders(draft: UnvalidatedCluster): ClusterYamlFinding[] {
  // Recognise a local sandbox cluster by its loopback addresses: it may keep its data in a temporary folder.
  const isSandbox = draft.hosts.every(({ address, ssh }) => {
    const server = isHostNameRatherThanIp(address?.value ?? '') ? ssh.ssh_host : address;
    return isLoopback(server?.value ?? '');
  });

  return checkEachHost(draft, host => checkHost({ host, claimedFolders: [], isSandbox }));
}

/**
 * Returns the folder of a BE instance, where cluster.yaml names one for all of them: `/log/be`, `/log/be-1` …,
 * `/log/be-cn`.
 */
export function folderForBeInstance(folder: string | undefined, index: BeIndex): string | null {
  if (folder === undefined) return null;
  return index === 0 ? folder : `${folder}-${index}`;
}

const ownDataFolder = (deployDir: string, index: BeIndex): string =>
  `${deployDir}/data/${beFolderName(index)}`;

/** Returns the folder in which a BE stores its data if cluster.yaml names none. */
export const defaultStorageFolder = (deployDir: string, index: BeIndex): string =>
  `${ownDataFolder(deployDir, index)}/storage`;

/**
 * Whether the folder is the BE's default storage folder or next to it. That is allowed inside `deploy_dir`, because a
 * BE that gets a second disk must name its first folder too.
 */
function isAmongOwnData(folder: string, deployDir: string, index: BeIndex): boolean {
  const dataFolder = ownDataFolder(deployDir, index);
  return folder.startsWith(`${dataFolder}/`) && !isWithin(folder, `${dataFolder}/state`);
}

interface HostCheck {
  readonly host: UnvalidatedHost;
  /** The folders that were checked so far. Each check adds its folder, so that later ones find an overlap. */
  readonly claimedFolders: ClaimedFolder[];
  readonly isSandbox: boolean;
}

function checkHost(check: HostCheck): ClusterYamlFinding[] {
  const { host, isSandbox } = check;
  return [
    ...refuseFolder(host.deploy_dir, '`deploy_dir`', isSandbox),
    ...host.be.flatMap(backend => checkStorageFolders(backend, check)),
    ...serviceFolders(host).flatMap(folder => checkServiceFolder(folder, check)),
  ];
}

function checkStorageFolders(
  { index, storage }: UnvalidatedBe,
  { host, claimedFolders, isSandbox }: HostCheck,
): ClusterYamlFinding[] {
  const deployDir = host.deploy_dir;
  const owner = beDisplayName(index);
  const alternative =
    index === 'cn'
      ? 'leave `cn.cache` out: the cache is then in `deploy_dir`'
      : 'leave `storage` out: data is then stored in `deploy_dir`';
  const findings: ClusterYamlFinding[] = [];

  for (const [position, { path, capacity }] of storage.entries()) {
    if (capacity !== undefined && parseSizeWithSourceSpan(capacity) !== undefined)
      findings.push(capacityWarning(capacity));

    const refusals = refuseFolder(path, 'A data folder', isSandbox);
    findings.push(...refusals);
    if (refusals.length > 0) continue;

    if (
      overlaps(path.value, deployDir.value) &&
      !isAmongOwnData(path.value, deployDir.value, index)
    )
      findings.push(deployDirOverlapError(path, deployDir, alternative));
    findings.push(
      ...claimFolder(claimedFolders, { folder: path.value, ownerLabel: owner, at: path.at }, host),
    );

    // The BE keeps its state in a folder beside its first data folder, on the same disk.
    if (position === 0)
      claimedFolders.push({
        folder: nodeStateBackupFolder(path.value),
        ownerLabel: `the state of ${owner}`,
        at: path.at,
      });
  }

  return findings;
}

interface ServiceFolder extends ClaimedFolder {
  readonly name: FolderName;
}

/** Returns the folders that `folders` gives to the services of a host. */
function serviceFolders({ folders, fe, be }: UnvalidatedHost): ServiceFolder[] {
  const ifDeclared = (
    name: FolderName,
    ownerLabel: string,
    folderOf = (written: string): string | null => written,
  ): ServiceFolder[] => {
    const written = folders[name];
    if (written === undefined) return [];
    return [{ name, ownerLabel, at: written.at, folder: folderOf(written.value) ?? '' }];
  };

  const feFolders = [
    ...ifDeclared('fe_meta', 'the FE'),
    ...ifDeclared('fe_meta', 'the state of the FE', nodeStateBackupFolder),
    ...ifDeclared('fe_log', 'the FE'),
  ];
  const beFolders = (['be_log', 'be_spill'] as const).flatMap(name =>
    be.flatMap(({ index }) =>
      ifDeclared(name, beDisplayName(index), folder => folderForBeInstance(folder, index)),
    ),
  );
  return fe === null ? beFolders : [...feFolders, ...beFolders];
}

function checkServiceFolder(
  serviceFolder: ServiceFolder,
  { host, claimedFolders, isSandbox }: HostCheck,
): ClusterYamlFinding[] {
  const { name, folder, at } = serviceFolder;
  const path = { value: folder, at };
  const allowed = name.endsWith('_log') ? ['/var/log'] : [];
  const refusals = refuseFolder(path, `\`folders.${name}\``, isSandbox, allowed);
  if (refusals.length > 0) return refusals;

  const overlapErrors = overlaps(folder, host.deploy_dir.value)
    ? [
        deployDirOverlapError(
          path,
          host.deploy_dir,
          `leave \`${name}\` out: the folder is then in \`deploy_dir\``,
        ),
      ]
    : [];
  return [...overlapErrors, ...claimFolder(claimedFolders, serviceFolder, host)];
}

/**
 * Checks that a folder is suitable for StarRocks.
 * @param allowed system folders in which this one may be
 */
function refuseFolder(
  { value, at }: Located<string>,
  subject: string,
  isSandbox: boolean,
  allowed: readonly string[] = [],
): ClusterYamlFinding[] {
  const refuse = (message: string, hint: string): ClusterYamlFinding[] => [
    { code: 'E_STORAGE_FOLDER', at, message, hint },
  ];

  if (!value.startsWith('/'))
    return refuse(
      `${subject} must be an absolute path, but \`${value}\` is not.`,
      'Write the full path, starting with `/`.',
    );
  if (/\/\.{1,2}(\/|$)/.test(value))
    return refuse(
      `\`${value}\` is not the plain form of a path.`,
      'Write it without `.` and `..`.',
    );
  if ([...SHARED_FOLDERS, ...allowed].includes(value))
    return refuse(
      `\`${value}\` is shared with other programs.`,
      `Write a folder in it, for example \`${value === '/' ? '' : value}/starrocks\`.`,
    );
  if (!isSandbox && FOLDERS_EMPTIED_AT_BOOT.some(folder => isWithin(value, folder)))
    return refuse(
      `\`${value}\` is emptied when the machine boots.`,
      'Write a folder on a disk that keeps its data.',
    );
  if (
    [...SYSTEM_FOLDERS, ...SYSTEM_FOLDERS_IN_VAR].some(
      folder => isWithin(value, folder) && !allowed.includes(folder),
    )
  )
    return refuse(
      `\`${value}\` is inside a system folder.`,
      'Write a folder on a data disk, for example `/data/starrocks`.',
    );
  return [];
}

/** Warns that a folder's `capacity` has no effect. StarRocks' storage/options.cpp says: "deprecated, do nothing". */
const capacityWarning = ({ at }: Located<string>): ClusterYamlFinding => ({
  code: 'W_STORAGE_CAPACITY',
  at,
  message: 'StarRocks ignores `capacity`: the BE uses the whole disk.',
  hint: 'To limit it, use a partition of that size, or set `storage_flood_stage_left_capacity_bytes` in `be_conf`.',
});

interface ClaimedFolder {
  readonly name?: FolderName;
  readonly folder: string;
  readonly ownerLabel: string;
  readonly at: Span;
}

/** Adds `next` to the claimed folders, and refuses it if it overlaps one of them. */
function claimFolder(
  claimedFolders: ClaimedFolder[],
  next: ClaimedFolder,
  host: UnvalidatedHost,
): ClusterYamlFinding[] {
  const earlier = claimedFolders.find(({ folder }) => overlaps(folder, next.folder));
  claimedFolders.push(next);
  if (earlier === undefined) return [];

  const message =
    earlier.folder === next.folder
      ? `${hostMessagePrefix(host)}\`${next.folder}\` of ${next.ownerLabel} is also a folder of ${earlier.ownerLabel}.`
      : `${hostMessagePrefix(host)}\`${next.folder}\` (${next.ownerLabel}) and \`${earlier.folder}\` (${earlier.ownerLabel}) overlap.`;
  return [
    {
      code: 'E_STORAGE_SHARED',
      at: next.at,
      message,
      hint: overlapHint(next, earlier),
      related: [{ at: earlier.at, message: 'the other folder' }],
    },
  ];
}

function overlapHint(next: ClaimedFolder, earlier: ClaimedFolder): string {
  const isFromSameLine = next.folder === earlier.folder && next.at.start === earlier.at.start;
  if (isFromSameLine) return 'Give each instance folders of its own under `be.instances`.';

  return next.name === 'be_spill'
    ? 'Write a folder beside the data, or leave `be_spill` out: a BE then spills into its first data folder.'
    : 'Give each a folder of its own, side by side.';
}

function deployDirOverlapError(
  path: Located<string>,
  deployDir: Located<string>,
  alternative: string,
): ClusterYamlFinding {
  return {
    code: 'E_STORAGE_SHARED',
    at: path.at,
    message: `\`${path.value}\` and \`deploy_dir\` (\`${deployDir.value}\`) overlap.`,
    hint: `If it holds data already, write another \`deploy_dir\`. Otherwise, ${alternative}.`,
    related: [{ at: deployDir.at, message: '`deploy_dir` of this host' }],
  };
}

const isWithin = (folder: string, outer: string): boolean =>
  folder === outer || folder.startsWith(`${outer}/`);
const overlaps = (a: string, b: string): boolean => isWithin(a, b) || isWithin(b, a);
