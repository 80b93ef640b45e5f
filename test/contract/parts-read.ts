import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Exchange } from './answers.ts';

/** Returns every word in the program's sources. The program reads no column whose name is not among them. */
function wordsOfProgram(): ReadonlySet<string> {
  const files = ['.github/actions/deploy/src', 'compiler'].flatMap(folder =>
    readdirSync(folder, { recursive: true, encoding: 'utf8' })
      .filter(file => /\.(ts|sh)$/.test(file))
      .map(file => join(folder, file)),
  );
  return new Set(files.flatMap(file => readFileSync(file, 'utf8').match(/\w+/g) ?? []));
}

const WORDS = wordsOfProgram();

/**
 * Returns the answers as the program sees them. It reads columns by name, so a release may add, move or remove others.
 * @param model the stand-in's answers to the same questions, which have every column that the program reads
 */
export function partsThatProgramReads(
  exchanges: readonly Exchange[],
  model: readonly Exchange[],
): string {
  const texts = exchanges.map(({ question, columns, read }, index) => {
    const needed = (model[index]?.columns ?? []).filter(name =>
      (name.match(/\w+/g) ?? []).every(one => WORDS.has(one)),
    );
    const missing = needed.filter(name => !columns.includes(name)).map(name => `no column ${name}`);
    return [`> ${question}`, ...missing, read].join('\n');
  });
  return texts.join('\n\n');
}
