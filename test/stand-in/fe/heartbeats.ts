import { type Heartbeat, type HeartbeatAnswer, SHUTTING_DOWN } from '../be/heartbeat-message.ts';
import { now } from '../process/clock.ts';
import { scaled, sleep } from '../process/pace.ts';
import { buildName } from '../process/release.ts';
import { comparesNodeTypes } from '../releases.ts';
import { httpGet } from '../wire/http-request.ts';
import { askJsonLines, codeOf } from '../wire/json-lines.ts';
import { runBackups, upload } from './backups.ts';
import { type Backend, type ClusterState, type Frontend, serves } from './cluster-state.ts';
import { javaText } from './forward.ts';
import { type FrontendProcess, processOf } from './frontend-process.ts';
import { tabletOrdersFor } from './recovery.ts';
import { download, runRestores } from './restores.ts';
import { fetchTopics, runRoutineLoads } from './routine-loads.ts';
import { moveTablets } from './tablets.ts';

const periodMs = scaled(5000, 100);
const limitMs = scaled(5000, 1500);
/** Missed heartbeats that do not change Alive yet (heartbeat_retry_times). */
const tolerated = 3;
/** After this time without a BE, others clone its tablets. StarRocks waits 900 s, which no test can. */
const repairDelayMs = scaled(60_000);

type Seen = Partial<Frontend> & Partial<Backend>;

interface Failure {
  readonly failure: string;
  readonly silent?: boolean;
}

const isSilence = (error: unknown): boolean =>
  ['ETIMEDOUT', 'ESOCKETTIMEDOUT', 'EHOSTUNREACH'].includes(codeOf(error));

/** The leader asks every FE and BE once per period and writes the result. It also moves tablets and runs jobs. */
export async function keepHeartbeats(fe: FrontendProcess): Promise<void> {
  const beatsPerCheck = Math.ceil(
    Number(fe.config.get('tablet_sched_checker_interval_seconds')) / 5,
  );
  let checked: readonly number[] = [];
  for (let round = 1; ; round += 1) {
    const begun = Date.now();
    const isCheck = round % beatsPerCheck === 0;
    // Under writes, the replicas of a BE that is back are whole after the second check.
    if (fe.replication.isLeader) await beat(fe, isCheck ? checked : []).catch(() => {});
    const serving = (fe.replication.state?.backends ?? []).filter(serves).map(({ id }) => id);
    checked = isCheck ? serving : checked.filter(id => serving.includes(id));
    await sleep(Math.max(0, begun + periodMs - Date.now()));
  }
}

/** @param repaired ids of the BEs whose replicas get the rows that they lack */
async function beat(fe: FrontendProcess, repaired: readonly number[]): Promise<void> {
  const { state } = fe.replication;
  if (state === null) return;
  const [frontends, backends] = await Promise.all([
    Promise.all(
      state.frontends.map(async other => [other.name, await askFrontend(fe, other)] as const),
    ),
    Promise.all(state.backends.map(async be => [be.id, await askBackend(fe, be)] as const)),
  ]);
  const seen = new Map<string | number, Seen | Failure>([...frontends, ...backends]);
  const [uploads, downloads] = [await upload(fe, state, processOf(fe)), await download(fe, state)];
  const topics = await fetchTopics(state, fe.me.host);
  await fe.replication.change(now => {
    const moved = moveTablets(record(now, seen), fe.config, repaired);
    // A real job pauses only if a task begins meanwhile, which a short recovery does not wait for.
    const loaded = fe.config.isOn('disable_load_job')
      ? moved
      : runRoutineLoads(
          moved,
          processOf(fe),
          topics,
          Number(fe.config.get('max_routine_load_batch_size')),
        );
    return runRestores(runBackups(loaded, processOf(fe), uploads), downloads);
  });
}

const isGone = (be: Backend): boolean =>
  !be.alive && be.last_heartbeat !== null && now() - be.last_heartbeat > repairDelayMs;

function record(
  state: ClusterState,
  seen: ReadonlyMap<string | number, Seen | Failure>,
): ClusterState {
  return {
    ...state,
    frontends: state.frontends.map(fe => merged(fe, seen.get(fe.name))),
    backends: state.backends
      .map(be => merged(be, seen.get(be.id)))
      .map(be => ({ ...be, gone: isGone(be) })),
  };
}

/** Applies the result of a heartbeat. A failure counts only after the tolerated misses. */
function merged<Node extends Frontend | Backend>(
  node: Node,
  seen: Seen | Failure | undefined,
): Node {
  if (seen === undefined) return node;
  if (!('failure' in seen)) {
    return {
      ...node,
      ...seen,
      alive: true,
      error: '',
      missed: 0,
      silent: false,
      last_heartbeat: now(),
    };
  }
  const { failure, silent = false } = seen;
  if (node.missed < tolerated && failure !== SHUTTING_DOWN)
    return { ...node, missed: node.missed + 1, silent };
  return { ...node, alive: false, error: failure, silent };
}

async function askFrontend(fe: FrontendProcess, other: Frontend): Promise<Seen | Failure> {
  if (other.name === fe.me.name) return selfSeen(fe);
  const target = { host: other.host, port: fe.config.port('http_port'), from: fe.me.host };
  const query = `cluster_id=${fe.version.cluster_id}&token=${fe.version.token}`;
  try {
    const { body } = await httpGet(target, `/api/bootstrap?${query}`, limitMs);
    const answer = JSON.parse(body) as Readonly<Record<string, unknown>>;
    if (answer['status'] !== 'OK') return { failure: String(answer['msg']) };
    return {
      query_port: Number(answer['queryPort']),
      rpc_port: Number(answer['rpcPort']),
      replayed: Number(answer['replayedJournalId']),
      start_time: Number(answer['feStartTime']),
      version: String(answer['feVersion']),
    };
  } catch (error) {
    // 3.3.15 really says this if nobody answers, so the ErrMsg of an FE explains nothing.
    return {
      failure: 'Cannot invoke "String.length()" because "s" is null',
      silent: isSilence(error),
    };
  }
}

function selfSeen(fe: FrontendProcess): Seen {
  return {
    query_port: fe.config.port('query_port'),
    rpc_port: fe.config.port('rpc_port'),
    replayed: fe.replication.position.index,
    start_time: fe.started_at,
    version: buildName(fe.release),
  };
}

/** The leader forgets replicas that a BE does not report any more (ReportHandler.java), and copies them from others. */
const withoutDisks = ({ tablets, disks }: Backend, lost: number): number =>
  Math.floor((tablets * (disks.length - lost)) / disks.length);

const versionsOn = (state: ClusterState | null, { id }: Backend): number =>
  Object.values(state?.databases ?? {})
    .flatMap(tables => Object.values(tables))
    .reduce((sum, table) => sum + (table.backends.includes(id) ? table.partition.version : 0), 0);

export async function askBackend(fe: FrontendProcess, be: Backend): Promise<Seen | Failure> {
  const question: Heartbeat = {
    cluster_id: fe.version.cluster_id,
    token: fe.version.token,
    epoch: fe.replication.position.term,
    leader: fe.me.host,
    rpc_port: fe.config.port('rpc_port'),
    backend_host: be.host,
    ...tabletOrdersFor(fe, be),
    versions: versionsOn(fe.replication.state, be),
    ...(comparesNodeTypes(fe.release) && { node_type: be.kind === 'backend' ? 'BE' : 'CN' }),
  };
  try {
    const target = { host: be.host, port: be.heartbeat_port, from: fe.me.host };
    const answer = await askJsonLines<HeartbeatAnswer>(target, question, {
      connectMs: limitMs,
      answerMs: limitMs,
    });
    if ('error' in answer) return { failure: answer.error };
    const { start_time, empty, ...rest } = answer;
    // Uses the BE's own clock, but never goes back (ComputeNode.handleHbResponse).
    const last_start_time = Math.max(start_time, be.last_start_time ?? 0);
    const lost =
      last_start_time === be.last_start_time
        ? 0
        : be.disks.filter(({ path }) => empty.includes(path)).length;
    return {
      ...rest,
      last_start_time,
      reported_to: processOf(fe),
      ...(last_start_time !== be.last_start_time && { has_started_empty: lost > 0 }),
      ...(lost > 0 && { tablets: withoutDisks(be, lost) }),
    };
  } catch (error) {
    return { failure: javaText(codeOf(error)), silent: isSilence(error) };
  }
}
