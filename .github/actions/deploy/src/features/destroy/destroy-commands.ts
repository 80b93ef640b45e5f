import { shellQuote } from '#compiler/base/shell-words.ts';
import { hostPort } from '#compiler/contract/address.ts';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { BOOT_FILES, BOOT_UNITS } from '../../planner/conditions/boot-units.ts';
import {
  type FilledFolder,
  filledFoldersOf,
  USUAL_NAMES,
} from '../../planner/world/disks/filled-folders.ts';
import { isInDeployDir } from '../../planner/world/disks/written-folders.ts';
import { REMOVE_FILTER_LINE } from '../../planner/world/firewall/filter-advice.ts';
import { nodeServicesOf } from '../../planner/world/nodes/placement.ts';
import { selectHostsByAddress } from '../../run/inputs/chosen-hosts.ts';

/**
 * Returns the commands that end a cluster and delete its data. Only a person may run them; this program never does.
 * A folder of cluster.yaml may hold other people's files, or may never have been used. So the commands delete only
 * what the machine has recorded as ours (own-paths.sh), and list the rest.
 * @param hosts addresses, or [] for all
 * @throws DeployError E_UNKNOWN_HOST
 */
export function destroyCommands(cluster: ClusterJson, hosts: readonly string[]): string {
  const { shared_data, backup } = cluster;
  return [
    `# These commands delete the data and logs of ${cluster.cluster} on its machines for good.`,
    '# They run only if you run them. First check that a backup can be restored.',
    '# Remove the hosts from cluster.yaml only afterwards.',
    '#',
    '# These stay:',
    ...(shared_data === undefined ? [] : [`# - all tables, in ${shared_data.location}`]),
    ...(backup === undefined ? [] : [`# - the backups, in ${backup.location}`]),
    '# - all that a machine has not recorded as made by this cluster, such as data',
    '#   from version 0.8.0 or earlier: the commands list it',
    '# - folders that cluster.yaml no longer names, such as FOLDER.moved after a move',
    "# - Docker's images",
    '# - the changes of `doctor --fix`. To remove its systemd units, run there',
    `#   systemctl disable --now ${BOOT_UNITS.join(' ')}`,
    '#   and delete /var/lib/starrocks-ha and',
    ...BOOT_FILES.map(path => `#   ${path}`),
    ...selectHostsByAddress(cluster, hosts).flatMap(host => commandsOfHost(cluster, host)),
    '',
  ].join('\n');
}

/** The records themselves, which every version has written under these very names. */
const OWN_STATE = `.staged .held .lock .lock.owner state/fe state/be-cn state/history
  state/adopted state/changing state/declined state/definitions state/live state/reboot
  state/restores.json state/uploaded state/foreign state/own-paths state/deployed.json`;

/**
 * Reads the machine's records, before anything is deleted: the ids of the clusters that its nodes have joined, the
 * folders that the containers mount, the checksums of all uploads, and the paths that we have made.
 */
function readRecordsCommands(host: CompiledHost): string {
  const containers = nodeServicesOf(host).map(({ name }) => name);
  return `ids=$(for one in state/*/member; do head -n 1 "$one" 2>/dev/null || :; done)
mounts=$(for one in ${containers.join(' ')}; do
  docker inspect --format '{{range .Mounts}}{{.Destination}} {{.Source}}{{"\\n"}}{{end}}' "$one" 2>/dev/null || :
done | cut -d ' ' -f 2-)
uploads=$(find .staged -type f -exec sha256sum {} + 2>/dev/null; cat state/uploaded state/definitions 2>/dev/null || :)
own=$(cat state/own-paths 2>/dev/null || :)`;
}

/** The tests that show that this cluster still uses a folder. Each runs in that folder. */
type Proof = 'has_our_id' | 'was_mounted' | 'true';

/** `remove PROOF PATTERNS FOLDER...` deletes the recorded ones of these names in each folder that passes the test, and lists the rest. */
const FUNCTIONS = `has_our_id() {
  id=$(cat cluster_id image/VERSION 2>/dev/null | sed -n 's/^clusterId=//; s/^\\([0-9][0-9]*\\).*/\\1/p' | head -n 1)
  [ -n "$id" ] && printf '%s\\n' "$ids" | grep -qxF "$id"
}
was_mounted() { printf '%s\\n' "$mounts" | grep -qxF "$folder"; }
is_own() { printf '%s\\n' "$own" | grep -qxF "$1"; }
list() { find -H "$1" -mindepth 1 -maxdepth 1 ! -name lost+found -printf 'This stays: %p\\n'; }
delete() {
  if [ ! -e "./$1" ] || mountpoint -q "./$1"; then return 0; fi
  rm -rf --one-file-system "./$1"
  case $1 in */*) rmdir -p "\${1%/*}" 2>/dev/null || : ;; esac
}
remove() {
  proof=$1 names=$2
  shift 2
  for folder; do
    [ -d "$folder" ] || continue
    cd "$folder"
    ! "$proof" || for name in $names; do
      [ -e "./$name" ] || continue
      if is_own "$folder/" || is_own "$folder/$name"; then delete "$name"; fi
    done
    { is_own "$folder/" && rmdir "$folder" 2>/dev/null; } || list "$folder"
  done
}
remove_uploaded() {
  for name; do
    if [ -f "$name" ] && printf '%s\\n' "$uploads" | grep -qF "$(sha256sum <"$name" | cut -c 1-64)"; then delete "$name"; fi
  done
}`;

const removeCommand = (proof: Proof, patterns: string, ...folders: readonly string[]): string =>
  `remove ${proof} ${shellQuote(patterns)} ${folders.join(' \\\n  ')}`;

/**
 * Returns the commands for one folder, and for the copies that operations make of it. Data must have the cluster's id.
 * Logs, spilled rows and caches have none, so a container must mount their folder, unless that is in `deploy_dir`.
 */
function removeFolderCommands(host: CompiledHost, { use, path }: FilledFolder): string[] {
  if (use === 'state') return [];

  const folder = shellQuote(path);
  const names = USUAL_NAMES[use];
  const movedFolders = [`${shellQuote(`${path}/`)}starrocks-ha-moved*`, `${folder}.moved*`];
  if (use === 'meta')
    return [
      removeCommand(
        'has_our_id',
        names,
        ...movedFolders,
        `${folder}.aside-*`,
        `${folder}.copy*`,
        folder,
      ),
    ];
  if (use === 'storage')
    return [
      removeCommand('has_our_id', names, ...movedFolders, folder),
      `! has_marker ${folder}.retired || rm ${folder}.retired`,
    ];

  const needsMount = ['log', 'spill', 'cache'].includes(use) && !isInDeployDir(host, path);
  return [removeCommand(needsMount ? 'was_mounted' : 'true', names, folder)];
}

function removeDeployDirCommands(host: CompiledHost): string[] {
  const deployDir = shellQuote(host.deploy_dir);
  const stateFolders = nodeServicesOf(host).map(({ name }) => name.replace('starrocks-', 'state/'));
  const parentFolders = ['data', 'log'].flatMap(top => [
    ...nodeServicesOf(host).map(({ name }) => `${top}/${name.replace('starrocks-', '')}`),
    top,
  ]);

  return [
    `cd ${deployDir}`,
    'for name in conf/prometheus/backups.yml conf/prometheus/password state/*/; do',
    `  ! is_own ${shellQuote(`${host.deploy_dir}/`)}"$name" || delete "\${name%/}"`,
    'done',
    `rmdir ${parentFolders.join(' ')} 2>/dev/null || :`,
    // These come late, because the commands can only run again while they are there. A file that an adopted container
    // or a person has put in their place was never uploaded.
    `remove_uploaded ${host.files.map(({ path }) => shellQuote(path)).join(' \\\n  ')}`,
    `names=${shellQuote(`${stateFolders.join(' ')} ${OWN_STATE}`)}`,
    'for name in $names; do delete "$name"; done',
    `rmdir ${deployDir} 2>/dev/null || list ${deployDir}`,
  ];
}

function commandsOfHost({ cluster }: ClusterJson, host: CompiledHost): string[] {
  const services = [...host.be, ...(host.fe === null ? [] : [host.fe])];
  const { ssh } = host;
  const port = ssh.port === 22 ? '' : ` -p ${ssh.port}`;
  const jump =
    ssh.bastion === null
      ? ''
      : ` -J ${shellQuote(`${ssh.bastion.user}@${hostPort(ssh.bastion.host, ssh.bastion.port)}`)}`;

  return [
    '',
    `# ${host.address}: ${services.map(({ name }) => name).join(', ')}`,
    // Pass the commands as ssh's input: as separate lines, they would run on the local machine if ssh failed.
    `ssh${port}${jump} ${shellQuote(`${ssh.user}@${ssh.host}`)} ${ssh.sudo ? 'sudo -n ' : ''}sh -e <<'END'`,
    `cd ${shellQuote(host.deploy_dir)}`,
    `has_marker() { grep -qsF ${shellQuote(`"cluster":${JSON.stringify(cluster)}`)} "$1"; }`,
    'has_marker state/deployed.json ||',
    `  { echo ${shellQuote(`${cluster} is not deployed on ${host.address}: nothing was deleted.`)}; exit 1; }`,
    // Unset COMPOSE_FILE and COMPOSE_PROJECT_NAME: if the machine sets them, Compose would stop another project.
    // Without docker-compose.yml, it would look for one in the parent folders.
    "[ -e docker-compose.yml ] || { echo 'docker-compose.yml is missing: nothing was deleted.'; exit 1; }",
    readRecordsCommands(host),
    `env -u COMPOSE_FILE -u COMPOSE_PROJECT_NAME docker compose --project-directory ${shellQuote(host.deploy_dir)} down`,
    // Compose does not know adopted containers.
    "[ ! -s state/adopted ] || cut -d ' ' -f 2 state/adopted | xargs docker rm -f",
    // A machine without nodes of this cluster may have the filter of another one.
    ...(services.length > 0 ? [REMOVE_FILTER_LINE] : []),
    FUNCTIONS,
    ...filledFoldersOf(host).flatMap(folder => removeFolderCommands(host, folder)),
    ...removeDeployDirCommands(host),
    'END',
  ];
}
