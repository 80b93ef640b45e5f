import { shellQuote } from '#compiler/base/shell-words.ts';
import { type BeNode, isComputeNode } from '../../../planner/world/cluster-view.ts';
import script from './failed-queries.sh';

/**
 * Returns the command that counts the failed queries of a node's running process.
 * @param sinceMs by the runner's clock; earlier failures do not count
 */
export function failedQueriesCommand(node: BeNode, sinceMs: number): string {
  const folder = node.service.folders.find(({ use }) => use === 'log');
  const path = node.container?.mount_sources_by_target[folder?.container ?? ''] ?? folder?.host;
  const startMs = Date.parse(node.container?.started_at ?? '');
  const firstMs = Math.max(startMs, sinceMs + (node.machine?.clock_skew_ms ?? 0));
  const seconds = [startMs, firstMs].map(ms => String(Math.floor(ms / 1000)));

  const kind = isComputeNode(node) ? 'cn' : 'be';
  const values = [path ?? '', kind, node.service.name, ...seconds];
  return ['sh', '-c', script, 'sh', ...values].map(shellQuote).join(' ');
}

/** Returns null if the log could not be read. */
export function parseFailedQueries(stdout: string): number | null {
  const count = /^failed-queries (\d+)$/m.exec(stdout)?.[1];
  return count === undefined ? null : Number(count);
}
