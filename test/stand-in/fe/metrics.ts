import { now } from '../process/clock.ts';
import { countsAliveFrontends, hasMetric, showsLeaderInMetrics } from '../releases.ts';
import recorded from '../transcripts/4.1/metrics-fe-leader.txt';
import { type Sample, sampleText, wantedValues } from '../wire/sample.ts';
import type { ClusterState } from './cluster-state.ts';
import type { FeConfig } from './fe-config.ts';
import { type FrontendProcess, processOf } from './frontend-process.ts';
import { hostPortText } from './host-port.ts';
import { connections } from './kill.ts';
import { countTablets, countTabletsToBalance, hasRoom } from './tablets.ts';

/** The lines that a real leader of 4.1 sent, in its order: comments as they are, and samples. */
const lines: readonly (string | Sample)[] = recorded
  .trimEnd()
  .split('\n')
  .map(line => (line.startsWith('#') ? line : readSample(line)));

function readSample(line: string): Sample {
  const [, name = '', labels = '', value = ''] = /^(\w+)(?:\{(.*)\})? (\S+)$/.exec(line) ?? [];
  const pairs = [...labels.matchAll(/(\w+)="([^"]*)"/g)].map(([, label = '', text = '']) => [
    label,
    text,
  ]);
  return { name, labels: Object.fromEntries(pairs), value };
}

/**
 * Returns what GET /metrics answers: the lines of a real leader, as far as this release has them, with the numbers that
 * the stand-in knows. All others are those of an idle FE.
 */
export function feMetrics(fe: FrontendProcess): () => string {
  const shown = lines.filter(line => isShown(line, fe.release));
  let read = 0;
  fe.replication.onChange(() => {
    if (!fe.replication.isLeader) read += 1;
  });
  return () => {
    const { state, isLeader, position } = fe.replication;
    const own = {
      ...known(state, isLeader, fe.config),
      starrocks_fe_max_journal_id: position.index,
      starrocks_fe_max_tablet_compaction_score: 0,
      starrocks_fe_edit_log_read: read,
      starrocks_fe_connection_total: connections.size,
      starrocks_fe_unfinished_backup_job: (state?.backups ?? []).filter(
        one => one.counts_at === processOf(fe),
      ).length,
    };
    const wanted = wantedValues();
    return `${shown
      .flatMap(line =>
        typeof line === 'string' ? [line] : ofThisFe(line, fe, own).map(wanted).map(sampleText),
      )
      .join('\n')}\n`;
  };
}

function isShown(line: string | Sample, release: string): boolean {
  // A comment is `# HELP name text` or `# TYPE name type`.
  if (typeof line === 'string') return hasMetric(release, line.split(' ')[2] ?? '');
  const { type, state } = line.labels;
  const countsAlive = line.name === 'node_info' && type === 'fe_node_num' && state === 'alive';
  return hasMetric(release, line.name) && (!countsAlive || countsAliveFrontends(release));
}

type Values = Readonly<Record<string, number>>;

/** PrometheusMetricVisitor.getNodeInfo and MetricRepo, for what the state holds. */
function known(state: ClusterState | null, isLeader: boolean, config: FeConfig): Values {
  const [frontends, nodes] = [state?.frontends ?? [], state?.backends ?? []];
  const backends = nodes.filter(be => be.kind === 'backend');
  const others = nodes.filter(be => be.kind !== 'backend');
  const { tablets, unhealthy } =
    state === null ? { tablets: 0, unhealthy: 0 } : countTablets(state);
  // StarRocks queues no repair that no BE can take.
  const queued = isLeader && backends.some(hasRoom) ? unhealthy : 0;
  const balanced = isLeader && state !== null ? countTabletsToBalance(state, config) : 0;
  const alive = (of: readonly { readonly alive: boolean }[]): number =>
    of.filter(one => one.alive).length;
  return {
    'fe_node_num total': frontends.length,
    'fe_node_num alive': alive(frontends),
    'be_node_num total': backends.length,
    'be_node_num alive': alive(backends),
    'be_node_num decommissioned': backends.filter(be => be.decommissioned).length,
    'cn_node_num total': others.length,
    'cn_node_num alive': alive(others),
    starrocks_fe_tablet_count: tablets,
    starrocks_fe_scheduled_tablet_num: queued + balanced,
    'starrocks_fe_scheduled_pending_tablet_num BALANCE': balanced,
    'starrocks_fe_scheduled_pending_tablet_num REPAIR': queued,
    'starrocks_fe_job SCHEMA_CHANGE': isLeader && now() < (state?.altering_until ?? 0) ? 1 : 0,
  };
}

function ofThisFe(
  { name, labels, value }: Sample,
  fe: FrontendProcess,
  own: Values,
): readonly Sample[] {
  const { isLeader, state } = fe.replication;
  if (labels['type'] === 'is_master') return isLeader ? [{ name, labels, value }] : [];
  if ('backend' in labels) return ofBackends({ name, labels, value }, fe, state?.backends ?? []);
  const key = name === 'node_info' ? `${labels['type']} ${labels['state']}` : name;
  const number =
    own[`${key} ${labels['type']}`] ??
    own[key] ??
    (isLeader || !('is_leader' in labels) ? value : 0);
  return [{ name, labels: leaderLabel(labels, fe), value: number }];
}

/** The recorded leader had three BEs: its first stands for all that this one has. */
function ofBackends(
  { name, labels }: Sample,
  fe: FrontendProcess,
  backends: ClusterState['backends'],
): Sample[] {
  if (labels['backend'] !== '10.88.0.11:9050') return [];
  const { isLeader } = fe.replication;
  return backends
    .filter(be => be.kind === 'backend')
    .map(be => ({
      name,
      labels: leaderLabel({ ...labels, backend: hostPortText(be.host, be.heartbeat_port) }, fe),
      value: isLeader && name === 'starrocks_fe_tablet_num' ? be.tablets : 0,
    }));
}

function leaderLabel(
  labels: Sample['labels'],
  { release, replication }: FrontendProcess,
): Sample['labels'] {
  if (!('is_leader' in labels)) return labels;
  if (showsLeaderInMetrics(release)) return { ...labels, is_leader: String(replication.isLeader) };
  const { is_leader: _recorded, ...others } = labels;
  return others;
}
