import { shellQuote } from '#compiler/base/shell-words.ts';
import { type BeNode, isComputeNode } from '../../../planner/world/cluster-view.ts';
import script from './failed-queries.sh';

/** A log has local times, and no time zone is further behind UTC. */
const WESTMOST_ZONE_MS = 12 * 3_600_000;

/**
 * Returns the command that counts the failed queries of a node's running process.
 * @param sinceMs failures up to a day and a half before this time may be counted too
 */
export function failedQueriesCommand(node: BeNode, sinceMs: number): string {
  const folder = node.service.folders.find(({ use }) => use === 'log');
  const path = node.container?.mount_sources_by_target[folder?.container ?? ''] ?? folder?.host;
  const started = Math.floor(Date.parse(node.container?.started_at ?? '') / 1000);
  const firstDay = new Date(sinceMs - WESTMOST_ZONE_MS).toISOString().slice(0, 10);

  const values = [path ?? '', isComputeNode(node) ? 'cn' : 'be', String(started)];
  return ['sh', '-c', script, 'sh', ...values, firstDay.replaceAll('-', '')]
    .map(shellQuote)
    .join(' ');
}

/** Returns null if the log could not be read. */
export function parseFailedQueries(stdout: string): number | null {
  const count = /^failed-queries (\d+)$/m.exec(stdout)?.[1];
  return count === undefined ? null : Number(count);
}
