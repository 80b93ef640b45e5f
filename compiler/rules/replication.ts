import { plural } from '../diagnostics/counted.ts';
import type { Finding } from '../diagnostics/finding.ts';
import { areCounted } from './addresses.ts';
import { type Draft, storingBes } from './draft.ts';

/**
 * Refuses fewer BEs than replicas, because every CREATE TABLE would fail. The compiler never derives the number, so the
 * hint names it.
 */
export function checkReplication({ hosts, hostsKey, default_replication_num, isShared }: Draft): Finding[] {
  if (isShared) return [];
  const { value, at } = default_replication_num;
  const backends = hosts.reduce((sum, host) => sum + storingBes(host).length, 0);
  const machines = hosts.filter(host => storingBes(host).length > 0).length;
  if (hosts.length === 0 || !areCounted(hosts)) return [];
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
