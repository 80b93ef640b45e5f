import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Exchange } from './answers.ts';

/** The release whose real answers are recorded. */
export const RECORDED_RELEASE = '4.1.8';

const FILE = join(import.meta.dirname, '../stand-in/transcripts/4.1/contract.txt');

/** Each question stands behind `> `, and its answer below it. */
export const asText = (exchanges: readonly Exchange[]): string =>
  exchanges.map(({ question, whole }) => `> ${question}\n${whole}\n`).join('\n');

export const readRecord = (): string => readFileSync(FILE, 'utf8');

export const writeRecord = (text: string): void => writeFileSync(FILE, text);
