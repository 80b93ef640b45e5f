import type { World } from '../world.ts';

/** The cause of an unknown reading for which a query was sent to the BEs, and has failed. */
export const BACKEND_QUERY_FAILED = 'backend-query-failed';

/**
 * Returns why no BE could be read, although the leader and the BEs' own ports had called them well; null if one was
 * read, or none was asked. One query reads the settings of all BEs, and a second one their metrics.
 */
export function whyNoBackendWasRead({
  setting_drift_by_node = {},
  vitals_by_node = {},
}: World): string | null {
  for (const [key, settings] of Object.entries(setting_drift_by_node)) {
    if (settings.known || settings.cause !== BACKEND_QUERY_FAILED) continue;
    return vitals_by_node[key]?.metrics?.known === true ? null : settings.reason;
  }
  return null;
}
