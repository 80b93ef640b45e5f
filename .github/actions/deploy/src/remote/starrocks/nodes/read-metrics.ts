import type { MetricSample } from '#compiler/health/health-check.ts';
import {
  type MachineRoute,
  type NodeQueryOptions,
  withStreamsToNodePort,
} from '../cluster-state.ts';
import type { SqlConnection } from '../session/client.ts';
import { httpGet } from './node-http.ts';

/** An FE's metrics have 60 kB, and some lines more for each BE, database and resource group. */
const MAX_METRICS_LENGTH = 16 * 2 ** 20;

/** Returns the samples with these names from a text in Prometheus' format. */
export function parseMetricSamples(text: string, names: readonly string[]): MetricSample[] {
  const line = new RegExp(`^(${names.join('|')})(?:\\{(.*)\\})? (\\S+)$`, 'gm');
  return [...text.matchAll(line)].map(([, name = '', labels = '', value]) => ({
    name,
    labels: Object.fromEntries(
      [...labels.matchAll(/(\w+)="([^"]*)"/g)].map(([, label, labelValue]) => [label, labelValue]),
    ),
    value: Number(value),
  }));
}

/** A BE would get the password in plain text, and send it on to the leader. So its metrics are read by SQL. */
export class MetricsNeedLogin extends Error {}

/** Reads metrics of one FE or BE over HTTP, which works while all SQL connections are taken. @throws MetricsNeedLogin */
export const readNodeMetrics = (
  route: MachineRoute,
  names: readonly string[],
  options: Pick<NodeQueryOptions, 'timeoutMs'> & { readonly http_port: number },
): Promise<MetricSample[]> =>
  withStreamsToNodePort(route, options.http_port, options, async connect => {
    const place = { host: route.address, port: options.http_port, path: '/metrics' };
    const { status, body } = await httpGet(await connect(), place, MAX_METRICS_LENGTH);
    if (status === 401) throw new MetricsNeedLogin('GET /metrics needs a login');
    if (status !== 200) throw new Error(`GET /metrics has the status ${status}`);
    return parseMetricSamples(body, names);
  });

/** The prefix of a BE's metric names in Prometheus. `be_metrics` has the names without it. */
const BE_PREFIX = 'starrocks_be_';

export const beMetricsStatement = (names: readonly string[]): string =>
  `SELECT BE_ID, NAME, LABELS, VALUE FROM information_schema.be_metrics WHERE NAME IN (${names.map(name => `'${name.replace(BE_PREFIX, '')}'`).join(', ')})`;

/** Samples by BackendId. */
export type BackendMetrics = ReadonlyMap<string, readonly MetricSample[]>;

/** Reads metrics of all living BEs with one query. */
export async function readBeMetrics(
  sql: SqlConnection,
  names: readonly string[],
): Promise<BackendMetrics> {
  const rowsById = Map.groupBy(
    await sql.query(beMetricsStatement(names)),
    row => row['BE_ID'] ?? '',
  );
  const toSample = ({
    NAME,
    LABELS = '',
    VALUE,
  }: Readonly<Record<string, string>>): MetricSample => ({
    name: `${BE_PREFIX}${NAME}`,
    labels: Object.fromEntries(
      [...LABELS.matchAll(/(\w+)=([^,]*)/g)].map(([, label, labelValue]) => [label, labelValue]),
    ),
    value: Number(VALUE),
  });
  return new Map([...rowsById].map(([id, rows]) => [id, rows.map(toSample)]));
}
