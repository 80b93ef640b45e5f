import { plural, someNames } from '#compiler/diagnostics/counted.ts';
import type { Impact } from '../plan/impact.ts';
import type { WaveReport } from './run-report.ts';

const SHOWN = 4;

/** Returns the nodes that are down during a wave and what remains, one clause each; [] if no node is down. */
export function impactText(impact: Impact | null): string[] {
  if (impact === null || impact.down.length === 0) return [];
  const { down, quorum, replicas, next_failure } = impact;
  const fe = down.some(node => node.endsWith('/starrocks-fe'));
  return [
    someNames(down, SHOWN),
    ...(fe && quorum !== null ? [`${quorum.up} of ${quorum.all} followers up, ${quorum.needed} needed`] : []),
    ...(replicas !== null && replicas.away > 0
      ? [`${plural(replicas.away, 'BE')} away, ${replicas.left} of ${replicas.all} replicas left`]
      : []),
    ...(next_failure === null ? [] : [next_failure]),
  ];
}

/** Returns what clients notice of a whole plan, one sentence each; [] if they notice nothing. */
export const clientText = (waves: readonly Pick<WaveReport, 'impact'>[]): string[] => [
  ...new Set(waves.flatMap(({ impact }) => impact?.clients ?? [])),
];
