import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { seriesOf } from '#compiler/releases/release-table.ts';
import type { Exchange } from './answers.ts';

/**
 * The metrics for which the transcripts have asked `be_metrics`. The list does not follow the health checks, because a
 * transcript is found by the exact text of its statement.
 */
export const RECORDED_BE_METRICS: readonly string[] = [
  'starrocks_be_disks_state',
  'starrocks_be_disks_total_capacity',
  'starrocks_be_max_tablet_rowset_num',
];

/** Each series that gets fixes has one record. */
const fileOf = (release: string): string =>
  join(import.meta.dirname, '../stand-in/transcripts', seriesOf(release), 'contract.txt');

/** Each question stands behind `> `, and its answer below it. */
export const asText = (exchanges: readonly Exchange[]): string =>
  exchanges.map(({ question, whole }) => `> ${question}\n${whole}\n`).join('\n');

export const readRecord = (release: string): string => readFileSync(fileOf(release), 'utf8');

export function writeRecord(release: string, text: string): void {
  mkdirSync(dirname(fileOf(release)), { recursive: true });
  writeFileSync(fileOf(release), text);
}
