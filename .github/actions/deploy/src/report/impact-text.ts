import { abbreviateList, plural } from '#compiler/diagnostics/counted.ts';
import type { WaveImpact } from '../plan/impact.ts';
import type { WaveReport } from './run-report.ts';

const MAX_NAMED_NODES = 4;

/** Returns the nodes that are down during a wave and what remains, one clause each; [] if no node is down. */
export function impactClauses(impact: WaveImpact | null): string[] {
  if (impact === null || impact.down.length === 0) return [];
  const { down, quorum, replicas, next_failure } = impact;
  const fe = down.some(node => node.endsWith('/starrocks-fe'));
  return [
    abbreviateList(down, MAX_NAMED_NODES),
    ...(fe && quorum !== null ? [`${quorum.up} of ${quorum.all} followers up, ${quorum.needed} needed`] : []),
    ...(replicas !== null && replicas.away > 0
      ? [`${plural(replicas.away, 'BE')} away, ${replicas.left} of ${replicas.all} replicas left`]
      : []),
    ...(next_failure === null ? [] : [next_failure]),
  ];
}

/** Returns what clients notice of a whole plan, one sentence each; [] if they notice nothing. */
export const clientEffectSentences = (waves: readonly Pick<WaveReport, 'impact'>[]): string[] => [
  ...new Set(waves.flatMap(({ impact }) => impact?.clients ?? [])),
];
