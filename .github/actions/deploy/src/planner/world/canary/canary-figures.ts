/*
 * The figures by which a canary is compared, and where a BE or compute node reports them (starrocks_metrics.cpp,
 * system_metrics.cpp and work_group.cpp). Every start of the process resets its counters, so Docker counts the crashes.
 * No metric counts failed fragments, so the log does. Only the code for local tablets raises `REQUESTS` and `VERSIONS`.
 */
import {
  type KnownOrUnknown,
  knownValue,
  unknownWithReason,
} from '#compiler/base/known-or-unknown.ts';
import type { MetricSample } from '#compiler/health/health-check.ts';
import { parseStarRocksByteSize } from '../byte-sizes.ts';
import { type BeNode, type ClusterView, isComputeNode } from '../cluster-view.ts';
import type { ProcessFigures } from './canary-types.ts';

/** Absent until the node has run a query. It has a sample for each resource group. */
const QUERIES = 'starrocks_be_resource_group_total_queries';
const REQUESTS = 'starrocks_be_engine_requests_total';
const TRANSACTIONS = 'starrocks_be_txn_request';
const VERSIONS = 'starrocks_be_max_tablet_rowset_num';
const MEMORY = 'starrocks_be_process_mem_bytes';

/** Running work comes and goes, and caches fill with a node's age. Not every release has all of these. */
const EXPLAINED_MEMORY = ['query', 'load', 'compaction', 'schema_change', 'clone', 'update']
  .concat('storage_page_cache', 'datacache')
  .map(use => `starrocks_be_${use}_mem_bytes`);

const PROCESS_METRICS = [TRANSACTIONS, MEMORY];
const ALL_REQUIRED_METRICS = [REQUESTS, VERSIONS, ...PROCESS_METRICS];

export const CANARY_METRIC_NAMES = [QUERIES, ...ALL_REQUIRED_METRICS, ...EXPLAINED_MEMORY];

export interface ProcessReading {
  readonly samples: readonly MetricSample[];
  readonly failedQueries: number;
  /** By the runner's clock. */
  readonly nowMs: number;
}

export function processFiguresOf(
  { desired }: Pick<ClusterView, 'desired'>,
  node: BeNode,
  { samples, failedQueries, nowMs }: ProcessReading,
): KnownOrUnknown<ProcessFigures> {
  const { container, machine, row } = node;
  if (container === null || machine === null) return unknownWithReason('it has no container');

  const hasLocalTablets = desired.shared_data === undefined && !isComputeNode(node);
  const required = hasLocalTablets ? ALL_REQUIRED_METRICS : PROCESS_METRICS;
  const counted = [QUERIES, ...required, ...EXPLAINED_MEMORY];
  const numbers = samples.filter(
    ({ name, value }) => counted.includes(name) && Number.isFinite(value),
  );
  const missing = required.find(wanted => numbers.every(({ name }) => name !== wanted));
  if (missing !== undefined) return unknownWithReason(`its metrics lack ${missing}`);

  const sumOf = (names: readonly string[], type?: RegExp, status?: string): number =>
    numbers
      .filter(({ name, labels }) => names.includes(name) && labels['status'] === status)
      .filter(({ labels }) => type?.test(labels['type'] ?? '') ?? true)
      .reduce((sum, { value }) => sum + value, 0);
  const count = (failed: number, total: number) => ({ failed, total: Math.max(failed, total) });
  const requests = (type: RegExp, status: string) => sumOf([REQUESTS], type, status);

  const limitBytes =
    parseStarRocksByteSize(row?.raw_columns['MemLimit'] ?? '') ||
    (container.memory_limit_bytes ?? machine.memory_bytes);
  const unexplainedBytes = Math.max(0, sumOf([MEMORY]) - sumOf(EXPLAINED_MEMORY));
  const upMs = nowMs + machine.clock_skew_ms - Date.parse(container.started_at);

  return knownValue({
    up_seconds: Math.max(0, Math.round(upMs / 1000)),
    queries: count(failedQueries, sumOf([QUERIES])),
    loads: count(
      requests(/^publish$/, 'failed') + sumOf([TRANSACTIONS], /^rollback$/),
      requests(/^publish$/, 'total') + sumOf([TRANSACTIONS], /^(commit|rollback)$/),
    ),
    compactions: count(requests(/_compaction$/, 'failed'), requests(/_compaction$/, 'total')),
    tablet_versions: sumOf([VERSIONS]),
    memory_percent: Math.round((100 * unexplainedBytes) / limitBytes),
    ...(!hasLocalTablets && { without_local_tablets: true }),
  });
}

/** Returns since when, by the runner's clock, a node has run without a planned start; NaN if that is not known. */
export function plannedStartMs({ service, machine, container }: BeNode): number {
  const since = machine?.crashing_since?.[service.name] ?? container?.started_at ?? '';
  return Date.parse(since) - (machine?.clock_skew_ms ?? 0);
}

/** Docker keeps only the time of the last restart. So all crashes of a node count, unless the last one is too old. */
export function crashesSince(
  { service, machine, container }: BeNode,
  sinceMs: number,
): number | null {
  if (machine === null) return null;
  if (container === null || machine.crashing_since?.[service.name] === undefined) return 0;

  const lastRestartMs = Date.parse(container.started_at) - machine.clock_skew_ms;
  return lastRestartMs < sinceMs ? 0 : container.restarts;
}
