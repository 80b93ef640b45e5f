import type { SourceFinding } from '../diagnostics/finding.ts';
import { childNode, listItems } from '../source/node.ts';
import type { ClusterDraft, DraftHost } from './draft.ts';

/**
 * Runs a check on each host. Entries that are a bare address all have the same settings, and there may be thousands, so
 * once one of them passes, the others are skipped.
 * @param check must pass or fail regardless of the address
 */
export function checkEachHost(
  { root, hosts }: ClusterDraft,
  check: (host: DraftHost) => SourceFinding[],
): SourceFinding[] {
  const entries = listItems(childNode(root, 'hosts'));
  const findings: SourceFinding[] = [];
  let defaultsPass = false;
  for (const [position, host] of hosts.entries()) {
    const hasOnlyDefaults = entries[position]?.kind === 'scalar';
    if (hasOnlyDefaults && defaultsPass) continue;
    const found = check(host);
    if (hasOnlyDefaults) defaultsPass = found.length === 0;
    for (const finding of found) findings.push(finding);
  }
  return findings;
}
