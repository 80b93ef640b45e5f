import type { Finding } from '../diagnostics/finding.ts';
import { child, items } from '../source/node.ts';
import type { Draft, DraftHost } from './draft.ts';

/**
 * Checks the settings of each host. Thousands of hosts may be an address alone, and so have the same settings: if one of
 * them passes, all do.
 * @param check whether it finds something must not depend on the address
 */
export function checkEachHost({ root, hosts }: Draft, check: (host: DraftHost) => Finding[]): Finding[] {
  const entries = items(child(root, 'hosts'));
  const findings: Finding[] = [];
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
