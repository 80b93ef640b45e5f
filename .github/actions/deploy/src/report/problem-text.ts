import type { Problem } from '../error.ts';
import type { ColourMode } from './colour.ts';
import { problemNote } from './note.ts';
import { noteInLog } from './note-log.ts';

/** Renders a problem for a log or a terminal. */
export const problemText = (problem: Problem, colour: ColourMode = 'never'): string =>
  noteInLog(problemNote(problem), colour);
