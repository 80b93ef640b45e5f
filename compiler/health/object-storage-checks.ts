/** The health checks that only clusters with `shared_data` have. */

import { anyOf, DEPLOY, manualWay, way, yamlKeyUnder } from '../base/way-out.ts';
import {
  failure,
  formatCount,
  type HealthCheck,
  judgeReading,
  sampleValue,
  warning,
} from './health-check.ts';

const BUCKET: HealthCheck<'bucket'> = {
  name: 'bucket',
  endangers: 'reads and writes',
  subject: 'bucket',
  modes: 'shared-data',
  healthyStateText: 'a bucket that accepts its keys',
  failsWhen:
    'when a machine of the cluster cannot list the objects in the bucket, or when `diagnose` cannot write one',
  whyItMatters: 'Without its bucket, the cluster can neither write nor read beyond its caches.',
  advice: manualWay('Repair the storage, or deploy with new keys.'),
  judge: facts => {
    if (facts.failure === null) return null;
    return { ...failure(facts.failure.message), advice: manualWay(facts.failure.hint) };
  },
};

/** The highest score of any partition. Only the leader knows it; the other FEs report 0 (MetricRepo.java). */
export const COMPACTION_SCORE = 'starrocks_fe_max_tablet_compaction_score';

/** The limits are those of CommitRateLimiter.java, where an upper bound of 0 means none. */
const COMPACTION: HealthCheck<'fe'> = {
  name: 'compaction',
  endangers: 'writes',
  subject: 'fe',
  modes: 'shared-data',
  healthyStateText: 'compaction that keeps up with the loads',
  warnsWhen: 'when the compaction score of a partition is above `lake_ingest_slowdown_threshold`',
  failsWhen: 'above `lake_compaction_score_upper_bound`',
  whyItMatters:
    'Queries get slower, and the leader first delays the loads into that partition, and then refuses them.',
  advice: anyOf(
    manualWay(
      'Find the table: `SELECT DB_NAME, TABLE_NAME, MAX_CS FROM information_schema.partitions_meta ORDER BY 3 DESC LIMIT 5`. Load in fewer and larger batches.',
    ),
    way`Or raise ${yamlKeyUnder('be_conf', 'compact_threads')}, or add compute nodes, and ${DEPLOY}.`,
  ),
  metricNames: [COMPACTION_SCORE],
  settingDefaults: { lake_ingest_slowdown_threshold: 100, lake_compaction_score_upper_bound: 2000 },
  judge: ({ address, metrics, runningSettingValue }) =>
    judgeReading(
      sampleValue(metrics, COMPACTION_SCORE),
      `the metrics of the FE on ${address}`,
      score => {
        const slowdown = runningSettingValue('lake_ingest_slowdown_threshold');
        const bound = runningSettingValue('lake_compaction_score_upper_bound');
        const aboveLimitMessage = (limit: number): string =>
          `A partition has the compaction score ${formatCount(score)}, above the limit of ${formatCount(limit)}.`;

        if (bound > 0 && score > bound) return failure(aboveLimitMessage(bound));
        return score > slowdown ? warning(aboveLimitMessage(slowdown)) : null;
      },
    ),
  alert: ({ metricSelector, lowestSettingValue }) => ({
    name: 'StarRocksCompactionBehind',
    severity: 'warning',
    expr: `max by (cluster) (${metricSelector(COMPACTION_SCORE)}) > ${lowestSettingValue('lake_ingest_slowdown_threshold')}`,
    for: '10m',
    summary:
      'A partition of {{ $labels.cluster }} has the compaction score {{ $value }}, so its queries and loads slow down.',
  }),
};

export const OBJECT_STORAGE_CHECKS: readonly HealthCheck[] = [BUCKET, COMPACTION];
