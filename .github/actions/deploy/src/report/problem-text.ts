import type { Problem } from '../error.ts';
import type { Colour } from './colour.ts';
import { problemNote } from './note.ts';
import { noteInLog } from './note-log.ts';

/** Renders a problem for a log or a terminal. */
export const problemText = (problem: Problem, colour: Colour = 'never'): string =>
  noteInLog(problemNote(problem), colour);
