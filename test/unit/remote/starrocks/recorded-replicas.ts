import { readFileSync } from 'node:fs';
import type { Answer } from './fake-fe.ts';

const TRANSCRIPT = readFileSync('test/stand-in/transcripts/4.1/replicas.txt', 'utf8');

/** The BackendId of the BE that has the trouble in each state. */
export const TROUBLED = /The trouble is on BE (\d+)/.exec(TRANSCRIPT)?.[1] ?? '';

/** Returns the answers of a real FE, by statement, in the state whose title begins with these words. */
export function recordedReplicaAnswers(state: string): Map<string, Answer> {
  const answers = new Map<string, Answer>();
  for (const part of TRANSCRIPT.split(/^## /m).slice(1)) {
    for (const block of part.split(/^> /m).slice(1)) {
      const [statement = '', head = '', ...rows] =
        block.split('\n\n')[0]?.replace(/\n$/, '').split('\n') ?? [];
      const table = { columns: head.split('\t'), sent: rows.map(row => row.split('\t')) };
      answers.set(statement, head.startsWith('ERROR') ? { error: head } : table);
    }
    if (part.startsWith(state)) return answers;
  }
  throw new Error(`no state "${state}" is recorded`);
}
