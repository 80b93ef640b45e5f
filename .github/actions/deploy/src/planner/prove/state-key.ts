import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { STATE_MOUNT } from '#compiler/emit/service-folders.ts';
import { sha256 } from '#compiler/emit/sha256.ts';
import { sqlReconcilers } from '../world/by-sql/reconcilers.ts';
import type { RunProgress } from '../world/cluster-view.ts';
import type { BeData, FeData } from '../world/disks/node-data.ts';
import type { InstalledFilter } from '../world/firewall/packet-filter.ts';
import { listedLoads } from '../world/loads/load-jobs.ts';
import { loadRecordOf } from '../world/loads/load-record.ts';
import { decisiveRecordFields } from '../world/machines/node-records.ts';
import type { Container, ObservedMachine } from '../world/machines/observed-machine.ts';
import { missesHeartbeats, newestHeartbeat } from '../world/nodes/member-rows.ts';
import type { BackendRow, ClusterStatusRows, FrontendRow } from '../world/nodes/status-rows.ts';
import type { World } from '../world/world.ts';
import type { SimulatedClusterState } from './fault.ts';

/**
 * Serializes a simulated state, so that the proof visits states that look the same to the planner only once. Machines
 * with only equal BEs in one location are interchangeable, so their addresses are left out.
 */
export function stateKey(
  desired: ClusterJson,
  { world, downMachinesByAddress }: SimulatedClusterState,
): string {
  const rows = world.cluster.known ? world.cluster.value : null;
  const frontends = new Map(rows?.frontends.map(row => [row.host, row]));
  const newestFrontendBeat = newestHeartbeat(rows?.frontends ?? []);
  const backends = backendTextsByHost(world, rows?.backends ?? []);

  const distinctHosts: string[] = [];
  const interchangeableHosts: string[] = [];
  const addHost = (host: CompiledHost, isLeaving: boolean): void => {
    const { address } = host;
    const answer = world.hosts[address];
    const downMachine = downMachinesByAddress[address];
    const frontend = frontends.get(address);
    const text = [
      answer?.known === true ? cachedText(answer.value, machineText) : '?',
      downMachine === undefined ? '' : cachedText(downMachine, machineText),
      frontend === undefined ? '' : frontendStateText(world, frontend, newestFrontendBeat),
      backends.get(address) ?? '',
      answerText(world, address, host.fe?.name),
      ...[...host.be, ...(host.tools ?? [])].map(({ name }) => answerText(world, address, name)),
    ].join(';');

    const isInterchangeable = host.fe === null && frontend === undefined && !isLeaving;
    if (isInterchangeable) interchangeableHosts.push(`${cachedText(host, kindOfHost)}${text}`);
    else distinctHosts.push(`${address}${text}`);
  };

  const declared = new Set(desired.hosts.map(host => host.address));
  const leaving = new Set(world.leaving_hosts.map(host => host.address));
  for (const host of desired.hosts) addHost(host, leaving.has(host.address));
  for (const host of world.leaving_hosts) if (!declared.has(host.address)) addHost(host, true);

  for (const address of new Set([...frontends.keys(), ...backends.keys()])) {
    const isUndeclared = !declared.has(address) && !leaving.has(address);
    if (isUndeclared)
      distinctHosts.push(`${address}${frontends.has(address)}${backends.get(address)}`);
  }

  const cluster = rows === null ? 'none' : clusterText(world, rows);
  return `${cluster}/${distinctHosts.join('/')}/${interchangeableHosts.sort().join('/')}`;
}

function frontendStateText(world: World, row: FrontendRow, newestBeat: string | null): string {
  const missesBeats = Number(missesHeartbeats(row, newestBeat));
  const overrides = Object.values(world.upgrade_overrides_by_fe[row.host] ?? {});
  return `${cachedText(row, frontendText)}${missesBeats}${overrides}${world.leader_writes_images_by_fe?.[row.host]}`;
}

function backendTextsByHost(
  world: World,
  rows: readonly BackendRow[],
): ReadonlyMap<string, string> {
  const newestBeat = newestHeartbeat(rows);
  const blacklists = blacklistTexts(world);
  const textsByHost = new Map<string, string>();

  for (const row of rows) {
    const missesBeats = Number(missesHeartbeats(row, newestBeat));
    const text = `${cachedText(row, backendText)}${missesBeats}${blacklists.get(row.id) ?? ''},`;
    textsByHost.set(row.host, `${textsByHost.get(row.host) ?? ''}${text}`);
  }

  return textsByHost;
}

/** Serializes the jobs and their record. The revision, and which machines have a copy, change no decision. */
export function loadsKey(world: World, { load_record }: RunProgress): string {
  if (world.loads === undefined) return '';

  const { jobs, raised_tables } = load_record ?? loadRecordOf(world);
  return `${listedLoads(world).map(({ state }) => state[0])}${cachedText(jobs, JSON.stringify)}${raised_tables}`;
}

/** By BackendId: the FEs that have it on their blacklist. */
function blacklistTexts({
  blacklists_by_fe = {},
}: SimulatedClusterState['world']): ReadonlyMap<string, string> {
  const textsById = new Map<string, string>();

  for (const frontend of Object.keys(blacklists_by_fe).sort()) {
    const list = blacklists_by_fe[frontend];
    for (const { backend_id, automatic } of list?.known === true ? list.value : [])
      textsById.set(
        backend_id,
        `${textsById.get(backend_id) ?? ''} ${frontend}${Number(automatic)}`,
      );
  }

  return textsById;
}

function clusterText(world: World, rows: ClusterStatusRows): string {
  const writers = Object.entries(world.simulated_writers ?? {});
  const gap = world.recovery?.gap?.known && world.recovery.gap.value.partitions.length;
  const unhealthyGroups = world.replicas.known ? world.replicas.value.unhealthy.length : '?';
  const reconcilerKeys = sqlReconcilers.map(([, reconciler]) => reconciler.proofKey(world, rows));
  return `${rows.leader},${writers},${gap},${unhealthyGroups},${reconcilerKeys}`;
}

/** Caches the serialized text of each machine and row, because successive states share most of these objects. */
const texts = new WeakMap<object, string>();

function cachedText<T extends object>(part: T, serialize: (part: T) => string): string {
  const cached = texts.get(part);
  if (cached !== undefined) return cached;

  const text = serialize(part);
  texts.set(part, text);
  return text;
}

function answerText(
  world: SimulatedClusterState['world'],
  address: string,
  service: string | undefined,
): string {
  if (service === undefined) return '';

  const answer = world.node_answers[`${address}/${service}`];
  if (answer?.known !== true) return 'u';
  return answer.value ? '1' : '0';
}

const kindOfHost = (host: CompiledHost): string =>
  `${host.location}${[...host.be, ...(host.tools ?? [])].map(service => service.digest)}`;

const frontendText = ({
  role,
  alive,
  join,
  last_heartbeat,
  version,
  replayed_journal_id,
}: FrontendRow): string =>
  `${role[0]}${Number(alive)}${Number(join)}${Number(last_heartbeat !== null)}${version} ${replayed_journal_id}`;

function backendText(row: BackendRow): string {
  const {
    heartbeat_port,
    alive,
    system_decommissioned,
    tablet_num,
    version,
    location,
    registered_host = '',
  } = row;
  return `${heartbeat_port}${Number(alive)}${Number(system_decommissioned)}${tablet_num}${version}${location}${registered_host}`;
}

const containerText = (container: Container): string =>
  [
    container.service,
    container.digest,
    container.state[0],
    container.health[0],
    container.digest_needing_restart ?? '',
    container.settings_being_changed ?? '',
    container.is_adopted ?? '',
    Number(STATE_MOUNT in container.mount_sources_by_target),
    container.overwritten_files?.length ?? '',
  ]
    .map(String)
    .join('');

const FE_STATE_RECORD_FIELDS = decisiveRecordFields('fe-state');
const FE_METADATA_RECORD_FIELDS = decisiveRecordFields('fe-metadata');
const BE_RECORD_FIELDS = decisiveRecordFields('be-state');

const recordsText = <Data>(data: Data, fields: readonly (keyof Data)[]): string =>
  JSON.stringify(fields.map(field => data[field]));

const frontendDataText = (fe: FeData): string =>
  [
    fe.metadata[0],
    fe.node_name,
    fe.role,
    fe.recovery,
    Number(fe.state.joined_cluster_id !== null),
    Number(fe.state.joining),
    Number(fe.state.founding),
    Number(fe.state.metadata_refused),
    fe.state.peers,
    fe.image_journal_id,
    recordsText(fe.state, FE_STATE_RECORD_FIELDS),
    recordsText(fe, FE_METADATA_RECORD_FIELDS),
    fe.metadata_copies?.at(-1)?.release ?? '',
  ]
    .map(String)
    .join('');

const backendDataText = (data: BeData | undefined): string =>
  [
    data?.storage[0],
    Number(data?.joined_cluster_id !== null),
    data?.lost_folders?.length ?? '',
    data?.is_unclaimed ?? '',
    data === undefined ? '' : recordsText(data, BE_RECORD_FIELDS),
  ]
    .map(String)
    .join('');

const filterText = ({ filter: { machines, ...ports }, is_intact }: InstalledFilter): string =>
  `${Number(is_intact)}${JSON.stringify(ports)}${cachedText(machines, list => sha256(JSON.stringify(list)))}`;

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
  open_folders = [],
  packet_filter,
  metrics_login,
}: ObservedMachine): string =>
  [
    containers.map(containerText).join(','),
    frontendDataText(fe),
    Object.values(be).map(backendDataText),
    staged_digests.join(','),
    data_copies.map(({ path, state }) => `${path}${state}`).join(','),
    Object.values(image_ids_by_reference).filter(image => image !== null).length,
    Object.values(versions_by_image_id).join(','),
    Object.values(file_hashes).join(''),
    disks.filter(disk => disk.free_bytes === 0).length,
    reboot_phase,
    `${open_folders.length}${metrics_login ?? ''}`,
    packet_filter === undefined ? '' : filterText(packet_filter),
  ].join(' ');
