import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { isOfUnknownSeries } from '../releases/release-table.ts';
import { UPDATE_PROGRAM, unknownSeriesNotice } from '../releases/unknown-series.ts';
import type { UnvalidatedCluster } from './unvalidated-cluster.ts';

/** Warns of a release whose series is newer than this program. */
export function checkSeriesIsKnown({ starrocks }: UnvalidatedCluster): ClusterYamlFinding[] {
  const version = [starrocks.version, starrocks.canary.version].find(release =>
    isOfUnknownSeries(release?.value ?? ''),
  );
  if (version === undefined) return [];

  const message = unknownSeriesNotice(version.value);
  return [{ code: 'W_VERSION_UNKNOWN', at: version.at, message, hint: UPDATE_PROGRAM }];
}
