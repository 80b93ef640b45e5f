import { plural } from '../diagnostics/counted.ts';
import type { SourceFinding } from '../diagnostics/finding.ts';
import { isHostCountKnown } from './addresses.ts';
import { type ClusterDraft, storageBesOf } from './draft.ts';

/**
 * Refuses fewer BEs than replicas, because every CREATE TABLE would fail. The compiler never derives the number, so the
 * hint names it.
 */
export function checkReplication({
  hosts,
  hostsKey,
  default_replication_num,
  isShared,
}: ClusterDraft): SourceFinding[] {
  if (isShared) return [];
  const { value, at } = default_replication_num;
  const backends = hosts.reduce((sum, host) => sum + storageBesOf(host).length, 0);
  const machines = hosts.filter(host => storageBesOf(host).length > 0).length;
  if (hosts.length === 0 || !isHostCountKnown(hosts)) return [];
  if (backends === 0) {
    return [
      {
        code: 'E_NO_BE',
        at: hostsKey,
        message: 'No host has a BE, so the cluster cannot store data.',
        hint: 'Remove `be: none` from a host or from `defaults`.',
      },
    ];
  }
  if (value > backends) {
    return [
      {
        code: 'E_REPLICATION',
        at,
        message: `\`default_replication_num\` is ${value}${at === hostsKey ? ' by default' : ''}, but the cluster has only ${plural(backends, 'BE')}.`,
        hint: `Write \`default_replication_num: ${backends}\`, or add hosts.`,
      },
    ];
  }
  if (value <= machines) return [];
  // StarRocks puts the replicas of a tablet on different machines, even if a machine has several BEs.
  return [
    {
      code: 'W_REPLICATION_HOSTS',
      at,
      message: `\`default_replication_num\` is ${value}, but the BEs run on ${plural(machines, 'machine')}: StarRocks puts each replica on another machine.`,
      hint: `Write \`default_replication_num: ${machines}\`, or add hosts.`,
    },
  ];
}
