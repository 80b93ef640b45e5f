import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Exchange } from './answers.ts';

/** The release whose real answers are recorded. */
export const RECORDED_RELEASE = '4.1.8';

/**
 * The metrics for which the transcripts have asked `be_metrics`. The list does not follow the health checks, because a
 * transcript is found by the exact text of its statement.
 */
export const RECORDED_BE_METRICS: readonly string[] = [
  'starrocks_be_disks_state',
  'starrocks_be_disks_total_capacity',
  'starrocks_be_max_tablet_rowset_num',
];

const FILE = join(import.meta.dirname, '../stand-in/transcripts/4.1/contract.txt');

/** Each question stands behind `> `, and its answer below it. */
export const asText = (exchanges: readonly Exchange[]): string =>
  exchanges.map(({ question, whole }) => `> ${question}\n${whole}\n`).join('\n');

export const readRecord = (): string => readFileSync(FILE, 'utf8');

export const writeRecord = (text: string): void => writeFileSync(FILE, text);
