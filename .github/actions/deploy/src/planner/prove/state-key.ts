import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { sqlReconcilers } from '../world/by-sql/reconcilers.ts';
import type { RunProgress } from '../world/cluster-view.ts';
import { listedLoads } from '../world/loads/load-jobs.ts';
import { loadRecordOf } from '../world/loads/load-record.ts';
import type { ObservedMachine } from '../world/machines/observed-machine.ts';
import { missesHeartbeats, newestHeartbeat } from '../world/nodes/member-rows.ts';
import type { BackendRow, ClusterStatusRows, FrontendRow } from '../world/nodes/status-rows.ts';
import type { World } from '../world/world.ts';
import type { SimulatedClusterState } from './fault.ts';

/**
 * Serializes a simulated state, so that the proof visits states that look the same to the planner only once. Machines
 * with only equal BEs in one location are interchangeable, so their addresses are left out.
 */
export function stateKey(desired: ClusterJson, { world, downMachinesByAddress }: SimulatedClusterState): string {
  const rows = world.cluster.known ? world.cluster.value : null;
  const frontends = new Map(rows?.frontends.map(row => [row.host, row]));
  const feNewest = newestHeartbeat(rows?.frontends ?? []);
  const beNewest = newestHeartbeat(rows?.backends ?? []);
  const listedBy = blacklistTexts(world);
  const backends = new Map<string, string>();
  for (const row of rows?.backends ?? [])
    backends.set(
      row.host,
      `${backends.get(row.host) ?? ''}${textOf(row, backendText)}${Number(missesHeartbeats(row, beNewest))}${listedBy.get(row.id) ?? ''},`,
    );
  const named: string[] = [];
  const folded: string[] = [];
  const look = (host: CompiledHost, leaves: boolean): void => {
    const { address } = host;
    const answer = world.hosts[address];
    const gone = downMachinesByAddress[address];
    const fe = frontends.get(address);
    const text = [
      answer?.known === true ? textOf(answer.value, machineText) : '?',
      gone === undefined ? '' : textOf(gone, machineText),
      fe === undefined
        ? ''
        : `${textOf(fe, frontendText)}${Number(missesHeartbeats(fe, feNewest))}${Object.values(world.upgrade_overrides_by_fe[address] ?? {})}${world.leader_writes_images_by_fe?.[address]}`,
      backends.get(address) ?? '',
      answerText(world, address, host.fe?.name),
      ...[...host.be, ...(host.tools ?? [])].map(one => answerText(world, address, one.name)),
    ].join(';');
    if (host.fe === null && fe === undefined && !leaves) folded.push(`${textOf(host, kindOfHost)}${text}`);
    else named.push(`${address}${text}`);
  };
  const declared = new Set(desired.hosts.map(host => host.address));
  const leaving = new Set(world.leaving_hosts.map(host => host.address));
  for (const host of desired.hosts) look(host, leaving.has(host.address));
  for (const host of world.leaving_hosts) if (!declared.has(host.address)) look(host, true);
  for (const address of new Set([...frontends.keys(), ...backends.keys()])) {
    const isStrange = !declared.has(address) && !leaving.has(address);
    if (isStrange) named.push(`${address}${frontends.has(address)}${backends.get(address)}`);
  }
  return `${rows === null ? 'none' : clusterText(world, rows)}/${named.join('/')}/${folded.sort().join('/')}`;
}

/** Serializes the jobs and their record. The revision, and which machines have a copy, change no decision. */
export function loadsKey(world: World, { load_record }: RunProgress): string {
  if (world.loads === undefined) return '';
  const { jobs, raised_tables } = load_record ?? loadRecordOf(world);
  return `${listedLoads(world).map(({ state }) => state[0])}${textOf(jobs, JSON.stringify)}${raised_tables}`;
}

/** By BackendId: the FEs that have it on their blacklist. */
function blacklistTexts({ blacklists_by_fe = {} }: SimulatedClusterState['world']): ReadonlyMap<string, string> {
  const found = new Map<string, string>();
  for (const frontend of Object.keys(blacklists_by_fe).sort()) {
    const list = blacklists_by_fe[frontend];
    for (const { backend_id, automatic } of list?.known === true ? list.value : [])
      found.set(backend_id, `${found.get(backend_id) ?? ''} ${frontend}${Number(automatic)}`);
  }
  return found;
}

const clusterText = (world: World, rows: ClusterStatusRows): string =>
  `${rows.leader},${Object.entries(world.simulated_writers ?? {})},${world.recovery?.gap?.known && world.recovery.gap.value.partitions.length},${world.replicas.known ? world.replicas.value.unhealthy.length : '?'},${sqlReconcilers.map(([, entry]) => entry.proofKey(world, rows))}`;

/** Caches the serialized text of each machine and row, because successive states share most of these objects. */
const texts = new WeakMap<object, string>();

function textOf<T extends object>(part: T, make: (part: T) => string): string {
  const there = texts.get(part);
  if (there !== undefined) return there;
  const made = make(part);
  texts.set(part, made);
  return made;
}

function answerText(world: SimulatedClusterState['world'], address: string, service: string | undefined): string {
  if (service === undefined) return '';
  const answer = world.node_answers[`${address}/${service}`];
  return answer === undefined || !answer.known ? 'u' : answer.value ? '1' : '0';
}

const kindOfHost = (host: CompiledHost): string =>
  `${host.location}${[...host.be, ...(host.tools ?? [])].map(one => one.digest)}`;

const frontendText = ({ role, alive, join, last_heartbeat, version, replayed_journal_id }: FrontendRow): string =>
  `${role[0]}${Number(alive)}${Number(join)}${Number(last_heartbeat !== null)}${version} ${replayed_journal_id}`;

function backendText(row: BackendRow): string {
  const { heartbeat_port, alive, system_decommissioned, tablet_num, version, location, registered_host = '' } = row;
  return `${heartbeat_port}${Number(alive)}${Number(system_decommissioned)}${tablet_num}${version}${location}${registered_host}`;
}

const machineText = ({
  containers,
  fe,
  be,
  staged_digests,
  data_copies = [],
  file_hashes,
  image_ids_by_reference,
  versions_by_image_id = {},
  disks,
  reboot_phase,
}: ObservedMachine): string =>
  [
    containers
      .map(
        one =>
          `${one.service}${one.digest}${one.state[0]}${one.health[0]}${one.digest_needing_restart ?? ''}${one.settings_being_changed ?? ''}${one.is_adopted ?? ''}${one.overwritten_files?.length ?? ''}`,
      )
      .join(','),
    `${fe.metadata[0]}${fe.node_name}${fe.role}${fe.recovery}${Number(fe.state.joined_cluster_id !== null)}${Number(fe.state.joining)}${Number(fe.state.founding)}${Number(fe.state.metadata_refused)}${fe.state.peers}${fe.state.uncompared_backends ?? ''}${fe.image_journal_id}${fe.state.settings_before_upgrade === null ? '' : Object.values(fe.state.settings_before_upgrade)}${Number(fe.state.reads_newer_journal === true)}${Object.values(fe.state.image_guard ?? {})}${fe.newest_release_run ?? ''}${fe.metadata_copies?.at(-1)?.release ?? ''}`,
    Object.values(be).map(
      data =>
        `${data?.storage[0]}${Number(data?.joined_cluster_id !== null)}${data?.lost_folders?.length ?? ''}${data?.blacklisted_on_fes ?? ''}${data?.is_unclaimed ?? ''}`,
    ),
    staged_digests.join(','),
    data_copies.map(({ path, state }) => `${path}${state}`).join(','),
    Object.values(image_ids_by_reference).filter(image => image !== null).length,
    Object.values(versions_by_image_id).join(','),
    Object.values(file_hashes).join(''),
    disks.filter(disk => disk.free_bytes === 0).length,
    reboot_phase,
  ].join(' ');
