import { downgradeWarning } from '#compiler/releases/advice.ts';
import type { WaveImpact } from '../plan/impact.ts';
import { VERBS } from '../verbs.ts';
import type { RunReport } from './run-report.ts';

/** Returns the question before a run changes anything, which names its danger. */
export function confirmationQuestion(report: RunReport): string {
  const { mode, cluster, version, from_version: from } = report;
  const question = report.question ?? VERBS[mode].question ?? 'Go on?';
  if (stopsWholeCluster(report))
    return `This switches the WHOLE cluster ${cluster} off: no query and no load until \`npm run repair -- start\`. Go on?`;
  if (from !== undefined && downgradeWarning(from, version) !== null)
    return `${from} cannot read the metadata afterwards. Upgrade with no way back?`;
  const isOut = report.waves.some(({ impact }) => impact !== null && isOutage(impact));
  return isOut ? `Clients cannot use the cluster meanwhile. ${question}` : question;
}

/** Whether a `stop` leaves no node running. */
export const stopsWholeCluster = ({ mode, waves }: Pick<RunReport, 'mode' | 'waves'>): boolean =>
  VERBS[mode].intent === 'stop' && waves.some(({ impact }) => impact !== null && isOutage(impact));

const isOutage = ({ quorum, replicas }: WaveImpact): boolean =>
  (quorum !== null && quorum.up < quorum.needed) || (replicas !== null && replicas.away > 0 && replicas.left === 0);
