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
  type UnvalidatedCluster,
  type UnvalidatedHost,
} from './unvalidated-cluster.ts';

type FolderName = keyof UnvalidatedHost['folders'];

/** System folders: data there is lost at the next boot or upgrade, or fills the disk from which the machine boots. */
const system = [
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
const systemInVar = [
  '/var/cache',
  '/var/lib/containerd',
  '/var/lib/docker',
  '/var/lock',
  '/var/log',
  '/var/run',
  '/var/spool',
];
const emptiedAtBoot = ['/tmp', '/var/tmp'];
/** Folders that other programs use too. StarRocks may get a subfolder of one, but never the folder itself. */
const SHARED_FOLDERS = ['/', '/home', '/media', '/mnt', '/opt', '/root', '/srv', '/var', '/var/lib'];

/** Checks that each data folder is an absolute path, overlaps no other folder, and belongs to a single BE. */
export function checkFolders(draft: UnvalidatedCluster): ClusterYamlFinding[] {
  // Recognise a local sandbox cluster by its loopback addresses: it may keep its data in a temporary folder.
  const sandbox = draft.hosts.every(({ address, ssh }) =>
    isLoopback((isHostNameRatherThanIp(address?.value ?? '') ? ssh.ssh_host : address)?.value ?? ''),
  );
  return checkEachHost(draft, host => checkHost(host, sandbox));
}

/**
 * Returns the folder of a BE instance, where cluster.yaml names one for all of them: `/log/be`, `/log/be-1` …,
 * `/log/be-cn`.
 */
export function folderForBeInstance(folder: string | undefined, index: BeIndex): string | null {
  if (folder === undefined) return null;
  return index === 0 ? folder : `${folder}-${index}`;
}

const ownData = (deployDir: string, index: BeIndex): string => `${deployDir}/data/${beFolderName(index)}`;

/** Returns the folder in which a BE stores its data if cluster.yaml names none. */
export const defaultStorageFolder = (deployDir: string, index: BeIndex): string =>
  `${ownData(deployDir, index)}/storage`;

/**
 * Whether the folder is the BE's default storage folder or next to it. That is allowed inside `deploy_dir`, because a
 * BE that gets a second disk must name its first folder too.
 */
function isAmongOwnData(folder: string, deployDir: string, index: BeIndex): boolean {
  const own = ownData(deployDir, index);
  return folder.startsWith(`${own}/`) && !within(folder, `${own}/state`);
}

function checkHost(host: UnvalidatedHost, sandbox: boolean): ClusterYamlFinding[] {
  const deployDir = host.deploy_dir;
  const findings = refuseFolder(deployDir, '`deploy_dir`', sandbox);
  const taken: ClaimedFolder[] = [];
  for (const { index, storage } of host.be) {
    for (const [position, { path, capacity }] of storage.entries()) {
      if (capacity !== undefined && parseSizeWithSourceSpan(capacity) !== undefined)
        findings.push(capacityWarning(capacity));
      const bad = refuseFolder(path, 'A data folder', sandbox);
      findings.push(...bad);
      if (bad.length > 0) continue;
      if (overlaps(path.value, deployDir.value) && !isAmongOwnData(path.value, deployDir.value, index))
        findings.push(
          inDeployDir(
            path,
            deployDir,
            index === 'cn'
              ? 'leave `cn.cache` out: the cache is then in `deploy_dir`'
              : 'leave `storage` out: data is then stored in `deploy_dir`',
          ),
        );
      const owner = beDisplayName(index);
      findings.push(...claim(taken, { folder: path.value, ownerLabel: owner, at: path.at }, host));
      // The BE keeps its state in a folder beside its first data folder, on the same disk.
      if (position === 0)
        taken.push({ folder: nodeStateBackupFolder(path.value), ownerLabel: `the state of ${owner}`, at: path.at });
    }
  }
  return [
    ...findings,
    ...ownFolders(host).flatMap(folder => checkOwn(folder, { host, claimedFolders: taken, isSandbox: sandbox })),
  ];
}

interface OwnFolder extends ClaimedFolder {
  readonly name: FolderName;
}

/** Returns the folders that `folders` gives to the services of a host. */
function ownFolders({ folders, fe, be }: UnvalidatedHost): OwnFolder[] {
  const one = (
    name: FolderName,
    owner: string,
    folderOf = (written: string): string | null => written,
  ): OwnFolder[] => {
    const written = folders[name];
    return written === undefined
      ? []
      : [{ name, ownerLabel: owner, at: written.at, folder: folderOf(written.value) ?? '' }];
  };
  const ofFe = [
    ...one('fe_meta', 'the FE'),
    ...one('fe_meta', 'the state of the FE', nodeStateBackupFolder),
    ...one('fe_log', 'the FE'),
  ];
  const ofBes = (['be_log', 'be_spill'] as const).flatMap(name =>
    be.flatMap(({ index }) => one(name, beDisplayName(index), folder => folderForBeInstance(folder, index))),
  );
  return fe === null ? ofBes : [...ofFe, ...ofBes];
}

function checkOwn(
  own: OwnFolder,
  of: { host: UnvalidatedHost; claimedFolders: ClaimedFolder[]; isSandbox: boolean },
): ClusterYamlFinding[] {
  const { name, folder, at } = own;
  const path = { value: folder, at };
  const bad = refuseFolder(path, `\`folders.${name}\``, of.isSandbox, name.endsWith('_log') ? ['/var/log'] : []);
  if (bad.length > 0) return bad;
  const { deploy_dir } = of.host;
  const inside = overlaps(folder, deploy_dir.value)
    ? [inDeployDir(path, deploy_dir, `leave \`${name}\` out: the folder is then in \`deploy_dir\``)]
    : [];
  return [...inside, ...claim(of.claimedFolders, own, of.host)];
}

/**
 * Checks that a folder is suitable for StarRocks.
 * @param allowed system folders in which this one may be
 */
function refuseFolder(
  { value, at }: Located<string>,
  what: string,
  sandbox: boolean,
  allowed: readonly string[] = [],
): ClusterYamlFinding[] {
  const refuse = (message: string, hint: string): ClusterYamlFinding[] => [
    { code: 'E_STORAGE_FOLDER', at, message, hint },
  ];
  if (!value.startsWith('/'))
    return refuse(
      `${what} must be an absolute path, but \`${value}\` is not.`,
      'Write the full path, starting with `/`.',
    );
  if (/\/\.{1,2}(\/|$)/.test(value))
    return refuse(`\`${value}\` is not the plain form of a path.`, 'Write it without `.` and `..`.');
  if ([...SHARED_FOLDERS, ...allowed].includes(value))
    return refuse(
      `\`${value}\` is shared with other programs.`,
      `Write a folder in it, for example \`${value === '/' ? '' : value}/starrocks\`.`,
    );
  if (!sandbox && emptiedAtBoot.some(folder => within(value, folder)))
    return refuse(`\`${value}\` is emptied when the machine boots.`, 'Write a folder on a disk that keeps its data.');
  if ([...system, ...systemInVar].some(folder => within(value, folder) && !allowed.includes(folder)))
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

function claim(taken: ClaimedFolder[], next: ClaimedFolder, host: UnvalidatedHost): ClusterYamlFinding[] {
  const other = taken.find(({ folder }) => overlaps(folder, next.folder));
  taken.push(next);
  if (other === undefined) return [];

  const same = other.folder === next.folder;
  const message = same
    ? `${hostMessagePrefix(host)}\`${next.folder}\` of ${next.ownerLabel} is also a folder of ${other.ownerLabel}.`
    : `${hostMessagePrefix(host)}\`${next.folder}\` (${next.ownerLabel}) and \`${other.folder}\` (${other.ownerLabel}) overlap.`;
  return [
    {
      code: 'E_STORAGE_SHARED',
      at: next.at,
      message,
      hint: overlapHint(next, other),
      related: [{ at: other.at, message: 'the other folder' }],
    },
  ];
}

function overlapHint(next: ClaimedFolder, other: ClaimedFolder): string {
  if (next.folder === other.folder && next.at.start === other.at.start)
    return 'Give each instance folders of its own under `be.instances`.';
  return next.name === 'be_spill'
    ? 'Write a folder beside the data, or leave `be_spill` out: a BE then spills into its first data folder.'
    : 'Give each a folder of its own, side by side.';
}

function inDeployDir(path: Located<string>, deployDir: Located<string>, otherwise: string): ClusterYamlFinding {
  return {
    code: 'E_STORAGE_SHARED',
    at: path.at,
    message: `\`${path.value}\` and \`deploy_dir\` (\`${deployDir.value}\`) overlap.`,
    hint: `If it holds data already, write another \`deploy_dir\`. Otherwise, ${otherwise}.`,
    related: [{ at: deployDir.at, message: '`deploy_dir` of this host' }],
  };
}

const within = (folder: string, outer: string): boolean => folder === outer || folder.startsWith(`${outer}/`);
const overlaps = (a: string, b: string): boolean => within(a, b) || within(b, a);
