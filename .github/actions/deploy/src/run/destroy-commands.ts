import { hostPort } from '#compiler/contract/address.ts';
import type { AuxiliaryServiceKind, ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { shellQuote } from '#compiler/diagnostics/shell-words.ts';
import { nodeServicesOf } from '../planner/world/placement.ts';
import {
  isInDeployDir,
  type WrittenFolder,
  type WrittenUse,
  writtenFoldersOf,
} from '../planner/world/written-folders.ts';
import { selectHostsByAddress } from './chosen-hosts.ts';

/**
 * Returns the commands that end a cluster and delete its data. Only a person may run them; this program never does.
 * A folder of cluster.yaml may hold other people's files, or may never have been used. So the commands delete by name,
 * only in folders that the machine shows to be this cluster's, and list the rest.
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
    "# - other files in the cluster's folders, and all in a folder that it has not used: the commands list them",
    '# - folders that cluster.yaml no longer names, such as FOLDER.moved after a move',
    "# - Docker's images",
    ...selectHostsByAddress(cluster, hosts).flatMap(host => commandsOf(cluster, host)),
    '',
  ].join('\n');
}

/** Shell patterns for all that a node or a deploy puts into a folder (olap_define.h, Log4jConfig.java). The id comes last. */
const OWN_NAMES: Readonly<Record<WrittenUse, string>> = {
  meta: 'bdb .starrocks-ha-copy image',
  storage: `data meta persistent snapshot trash tmp clone replication unused
  error_log rejected_record mini_download dpp_download align_tag spill datacache
  starlet_cache .testfile starrocks-ha.stamp starrocks-ha.owner starrocks-ha.*.new
  .starrocks-ha-copy cluster_id`,
  spill: 'data',
  log: `fe.log* fe.*.log* be.INFO* be.WARNING* be.ERROR* be.FATAL* be.gc.log*
  cn.INFO* cn.WARNING* cn.ERROR* cn.FATAL* fe.out* be.out* cn.out* jni.*.log*
  jni.log* proc_profile spark_launcher_log`,
};

/** The same for the second copy of a node's state, which the start scripts write. */
const STATE_COPY_NAMES = 'peers joining founding refused member';

const TOOL_NAMES: Readonly<Record<AuxiliaryServiceKind, string>> = {
  // The name of a block is a ULID.
  prometheus: 'wal chunks_head lock queries.active 01????????????????????????',
  alertmanager: 'nflog silences',
  grafana: 'grafana.db grafana.db-* plugins png csv pdf alerting unified-search',
  haproxy: 'admin.sock',
  keepalived: 'state',
};

const OWN_STATE = `.staged .held .lock .lock.owner state/fe state/be state/be-[0-9]
  state/be-[0-9][0-9] state/be-cn state/cn state/history state/adopted state/changing
  state/declined state/definitions state/live state/reboot state/restores.json
  state/uploaded state/foreign state/deployed.json`;

/**
 * Reads the machine's records, before anything is deleted: the ids of the clusters that its nodes have joined, the
 * folders that the containers mount, the checksums of all uploads, and what a storage folder held before its BE.
 */
const readRecords = (
  host: CompiledHost,
): string => `ids=$(for one in state/*/member; do head -n 1 "$one" 2>/dev/null || :; done)
mounts=$(for one in ${nodeServicesOf(host)
  .map(({ name }) => name)
  .join(' ')}; do
  docker inspect --format '{{range .Mounts}}{{.Destination}} {{.Source}}{{"\\n"}}{{end}}' "$one" 2>/dev/null || :
done | cut -d ' ' -f 2-)
uploads=$(find .staged -type f -exec sha256sum {} + 2>/dev/null; cat state/uploaded state/definitions 2>/dev/null || :)
foreign=$(sed 's|$|/|' state/foreign 2>/dev/null || :)`;

/** The tests that show a folder to be this cluster's. Each runs in that folder. */
type Proof = 'has_our_id' | 'was_mounted' | 'true';

/** `remove PROOF PATTERNS FOLDER...` deletes these names in each folder that passes the test, and lists the rest. */
const FUNCTIONS = `has_our_id() {
  id=$(cat cluster_id image/VERSION 2>/dev/null | sed -n 's/^clusterId=//; s/^\\([0-9][0-9]*\\).*/\\1/p' | head -n 1)
  [ -n "$id" ] && printf '%s\\n' "$ids" | grep -qxF "$id"
}
was_mounted() { printf '%s\\n' "$mounts" | grep -qxF "$folder"; }
delete() {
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
      mountpoint -q "./$name" || printf '%s\\n' "$foreign" | grep -qF "$folder/$name/" || delete "$name"
    done
    rmdir "$folder" 2>/dev/null || find -H "$folder" -mindepth 1 -maxdepth 1 \\
      ! -name lost+found -printf 'This stays: %p\\n'
  done
}
remove_uploaded() {
  for name; do
    if [ -f "$name" ] && printf '%s\\n' "$uploads" | grep -qF "$(sha256sum <"$name" | cut -c 1-64)"; then delete "$name"; fi
  done
}`;

const remove = (proof: Proof, patterns: string, ...folders: readonly string[]): string =>
  `remove ${proof} ${shellQuote(patterns)} ${folders.join(' \\\n  ')}`;

/**
 * Returns the commands for one folder, and for the copies that operations make of it. Data must have the cluster's id.
 * Logs, spilled rows and caches have none, so a container must mount their folder, unless that is in `deploy_dir`.
 */
function removeFolder(host: CompiledHost, { use, host: path, service }: WrittenFolder): string[] {
  const folder = shellQuote(path);
  const aside = [`${shellQuote(`${path}/`)}starrocks-ha-moved*`, `${folder}.moved*`];
  if (use === 'meta')
    return [remove('has_our_id', OWN_NAMES.meta, ...aside, `${folder}.aside-*`, `${folder}.copy*`, folder)];
  if (use === 'storage' && service.name !== 'starrocks-cn')
    return [remove('has_our_id', OWN_NAMES.storage, ...aside, folder), `rm -f ${folder}.retired`];
  return [remove(isInDeployDir(host, path) ? 'true' : 'was_mounted', OWN_NAMES[use], folder)];
}

function removeDeployDir(host: CompiledHost): string[] {
  const home = shellQuote(host.deploy_dir);
  const { tools = [] } = host;
  const parents = ['data', 'log'].flatMap(top => [
    ...nodeServicesOf(host).map(({ name }) => `${top}/${name.replace('starrocks-', '')}`),
    top,
  ]);
  const backups = tools.some(({ kind }) => kind === 'prometheus') ? 'conf/prometheus/backups.yml ' : '';
  return [
    ...tools.map(({ kind, data }) => remove('true', TOOL_NAMES[kind], shellQuote(data))),
    `cd ${home}`,
    // The FE installs its plugins there.
    ...(host.fe === null ? [] : ['[ ! -d data/fe/plugins ] || delete data/fe/plugins']),
    `rmdir ${parents.join(' ')} 2>/dev/null || :`,
    // These come late, because the commands can only run again while they are there. A file that an adopted container
    // or a person has put in their place was never uploaded.
    `remove_uploaded ${host.files.map(({ path }) => shellQuote(path)).join(' \\\n  ')}`,
    remove('true', `${backups}${OWN_STATE}`, home),
  ];
}

const stateCopiesOf = (host: CompiledHost): string[] =>
  nodeServicesOf(host).flatMap(({ folders }) => folders.flatMap(one => (one.use === 'state-copy' ? one.host : [])));

function commandsOf({ cluster }: ClusterJson, host: CompiledHost): string[] {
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
    `grep -qsF ${shellQuote(`"cluster":${JSON.stringify(cluster)}`)} state/deployed.json ||`,
    `  { echo ${shellQuote(`${cluster} is not deployed on ${host.address}: nothing was deleted.`)}; exit 1; }`,
    // Unset COMPOSE_FILE and COMPOSE_PROJECT_NAME: if the machine sets them, Compose would stop another project.
    // Without docker-compose.yml, it would look for one in the parent folders.
    "[ -e docker-compose.yml ] || { echo 'docker-compose.yml is missing: nothing was deleted.'; exit 1; }",
    readRecords(host),
    `env -u COMPOSE_FILE -u COMPOSE_PROJECT_NAME docker compose --project-directory ${shellQuote(host.deploy_dir)} down`,
    // Compose does not know adopted containers.
    "[ ! -s state/adopted ] || cut -d ' ' -f 2 state/adopted | xargs docker rm -f",
    FUNCTIONS,
    ...writtenFoldersOf(host).flatMap(folder => removeFolder(host, folder)),
    ...stateCopiesOf(host).map(path => remove('true', STATE_COPY_NAMES, shellQuote(path))),
    ...removeDeployDir(host),
    'END',
  ];
}
