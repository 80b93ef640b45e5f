import { randomUUID } from 'node:crypto';
import { isIP, type Server } from 'node:net';
import { cpus } from 'node:os';
import { addressOf } from '../process/host-names.ts';
import type { Log } from '../process/log.ts';
import { buildName } from '../process/release.ts';
import { comparesNodeTypes } from '../releases.ts';
import { listenJsonLines } from '../wire/json-lines.ts';
import type { LiveConfig } from './be-config.ts';
import type { Exit } from './exit.ts';
import type {
  ConfigAnswer,
  ConfigQuestion,
  Heartbeat,
  HeartbeatAnswer,
  NodeType,
  Setting,
} from './heartbeat-message.ts';
import { SHUTTING_DOWN } from './heartbeat-message.ts';
import { beSamples } from './metrics.ts';
import { partitionsAheadOf } from './published-versions.ts';
import { disksOf, readClusterId, type StoragePath, writeClusterId } from './storage.ts';
import { keepTablets } from './tablet-files.ts';

export interface BackendProcess {
  readonly type: NodeType;
  readonly release: string;
  readonly host: string;
  readonly addresses: readonly string[];
  readonly storage: readonly StoragePath[];
  readonly ports: Readonly<
    Record<'be_port' | 'http_port' | 'heartbeat_port' | 'brpc_port' | 'starlet_port', number>
  >;
  /** Bytes. */
  readonly mem_limit: number;
  readonly started_at: number;
  readonly settings: readonly Setting[];
  readonly live: LiveConfig;
  readonly exit: Exit;
  readonly log: Log;
  /** What this process has done, for its metrics. */
  readonly work: Record<'queries' | 'publish' | 'commit' | 'rollback', number>;
  /** The last heartbeat that it has accepted. */
  heartbeat: Heartbeat | null;
}

/**
 * Serves heartbeat_service_port. Obeys only the cluster whose id is in the storage. A compute node writes no id there
 * (heartbeat_server.cpp).
 */
export function serveHeartbeats(be: BackendProcess): Promise<readonly Server[]> {
  let localhost = be.host;
  let clusterId = readClusterId(be.storage);
  // A new disk of a BE that has a cluster gets the id at once (_is_all_cluster_id_exist in storage_engine.cpp).
  const added = be.storage.filter(one => one.empty);
  if (clusterId !== null && be.type === 'BE') writeClusterId(added, clusterId, be.release);
  const refusal = (beat: Heartbeat): string | null => {
    const last = be.heartbeat;
    if (last !== null && beat.leader !== last.leader && beat.epoch <= last.epoch)
      return 'Out-dated epoch';
    if (clusterId !== null && beat.cluster_id !== clusterId) return 'Unmatched cluster id';
    if (
      beat.node_type !== undefined &&
      beat.node_type !== be.type &&
      comparesNodeTypes(be.release)
    ) {
      return `expect to be ${beat.node_type} but actually ${be.type},Unmatched node type!`;
    }
    const strange =
      localhost === beat.backend_host ? null : strangeHost(beat.backend_host, localhost, be.host);
    if (strange !== null) return strange;
    localhost = beat.backend_host;
    if (last !== null && beat.token !== last.token) return 'Unmatched token';
    return null;
  };
  const answer = (beat: Heartbeat): HeartbeatAnswer => {
    const error = be.exit.tellLeader() ? SHUTTING_DOWN : refusal(beat);
    if (error !== null) return { error };
    if (clusterId === null && be.type === 'BE')
      writeClusterId(be.storage, beat.cluster_id, be.release);
    clusterId = beat.cluster_id;
    const { versions = 0 } = beat;
    be.work.publish += Math.max(0, versions - (be.heartbeat?.versions ?? versions));
    be.heartbeat = beat;
    const [disk] = be.storage;
    return {
      ...report(be),
      ...(beat.published && disk && { ahead: partitionsAheadOf(disk.path, beat.published) }),
      ...(beat.orders && disk && { held: keepTablets(disk.path, beat.orders) }),
    };
  };
  return listenJsonLines(be.addresses, be.ports.heartbeat_port, peer => {
    peer.onMessage(message => {
      const question = message as Heartbeat | ConfigQuestion;
      peer.send('names' in question ? configure(be, question) : answer(question));
    });
  });
}

/** A BE takes every name and address over that belongs to it, but no other address in place of its own. */
function strangeHost(wanted: string, localhost: string, own: string): string | null {
  if (isIP(wanted) !== 0 && isIP(localhost) !== 0)
    return 'FE saved address not match backend address';
  const address = addressOf(wanted);
  if (isIP(address) === 0) return `Can not get ip from fqdn, fqdn is: ${wanted}`;
  return address === own ? null : 'Unmatched backend ip';
}

function configure(be: BackendProcess, { names, set, error }: ConfigQuestion): ConfigAnswer {
  be.work.queries += 1;
  if (error !== undefined) {
    const ids = `query_id=${randomUUID()}, instance_id=${randomUUID()}`;
    const message = `[Driver] Process error, ${ids}, status=Runtime error: ${error}`;
    be.log('WARN', message, 'pipeline_driver_executor.cpp:193');
  }

  const { live } = be;
  const refused = Object.entries(set).map(([name, value]) => live.set(name, value));
  const found = names.flatMap(name => {
    const value = live.get(name);
    return value === undefined ? [] : [[name, value] as const];
  });
  return {
    values: Object.fromEntries(found),
    refused: refused.find(one => one !== null) ?? null,
    metrics: beSamples(be),
  };
}

function report(be: BackendProcess): HeartbeatAnswer {
  const disks = disksOf(be.storage);
  const sum = (key: 'free' | 'total'): number => disks.reduce((all, disk) => all + disk[key], 0);
  const { be_port, http_port, brpc_port, starlet_port } = be.ports;
  return {
    be_port,
    http_port,
    brpc_port,
    starlet_port,
    has_storage: be.storage.length > 0,
    start_time: be.started_at,
    version: buildName(be.release),
    cpu_cores: cpus().length,
    mem_limit: be.mem_limit,
    disk_free: sum('free'),
    disk_total: sum('total'),
    disks,
    empty: be.storage.filter(one => one.empty).map(({ path }) => path),
    settings: be.settings,
  };
}
