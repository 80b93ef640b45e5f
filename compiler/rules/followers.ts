import type { SourceFinding } from '../diagnostics/finding.ts';
import { isHostCountKnown } from './addresses.ts';
import type { ClusterDraft } from './draft.ts';

/**
 * Warns about an even number of followers, because the cluster survives no more failures than with one less, and about
 * more than seven, because every change of the metadata waits for a majority.
 */
export function checkFollowers({ hosts, hostsKey }: ClusterDraft): SourceFinding[] {
  const followers = hosts.filter(({ fe }) => fe === 'follower').length;
  const findings: SourceFinding[] = [];
  if (!isHostCountKnown(hosts)) return findings;
  if (followers > 0 && followers % 2 === 0) {
    findings.push({
      code: 'W_FOLLOWERS_EVEN',
      at: hostsKey,
      message: `The cluster has ${followers} followers and survives the loss of ${Math.ceil(followers / 2) - 1}, no more than with ${followers - 1}.`,
      hint: 'Use an odd number, three or five; an FE with `fe: observer` answers queries without a vote.',
    });
  }
  if (followers > 7) {
    findings.push({
      code: 'W_FOLLOWERS_MANY',
      at: hostsKey,
      message: `The cluster has ${followers} followers, and every metadata change waits for a majority of them.`,
      hint: 'Three followers suffice, five survive the loss of two: write `defaults: { fe: none }` and `fe: follower` at those.',
    });
  }
  return findings;
}
