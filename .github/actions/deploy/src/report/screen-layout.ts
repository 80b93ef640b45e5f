/** Fits a result onto one screen. Troubles and their repairs come first, and tables get the lines that they leave. */
import { plural } from '#compiler/base/message-text.ts';
import { type ColourMode, styledText, type TextStyle } from '#compiler/base/styled-text.ts';
import type { Note } from './note.ts';
import { renderNoteForTerminal } from './note-renderers.ts';
import { firstLines, PAGE_WIDTH, wrapText } from './terminal-text.ts';

/** A terminal that does not know its size says 0, and counts as 80 × 24. */
export interface TerminalSize {
  readonly rows?: number;
  readonly columns?: number;
}

type Block = readonly string[];

export interface ScreenContent {
  /** The paragraphs of the result. */
  readonly headlines: readonly string[];
  /** The list of planned steps; [] once any step has run. */
  readonly phases: Block;
  /** Nobody says yes to a plan without all its warnings, so they may take more than one screen. */
  readonly isPlan: boolean;
  /** The errors, warnings and notices to show, the most important first, because the last ones may not fit. */
  readonly notes: readonly Note[];
  /** The steps that wait for the restart window, below a sentence about them. */
  readonly windowLines?: Block;
  readonly machineTable: Block;
  readonly canary?: { readonly rating: Block; readonly figures: Block };
  readonly capacity?: Block;
  /** The last line, which says where to find what the screen leaves out; '' for none. */
  readonly whereToFindMore: string;
}

/** A question and the next shell prompt need these rows. */
const RESERVED_ROWS = 3;
/** The longest verdict must fit, because its last sentences tell of reads and of an unfinished run. */
const MAX_HEADLINE_LINES = 8;
const MAX_TABLE_LINES = 12;
/** The header, two machines, and the mark of the cut. */
const MIN_TABLE_LINES = 4;
/** The limits of a note that does not fit. Its advice gets what its message leaves. */
const MAX_BRIEF_MESSAGE_LINES = 3;
const MAX_BRIEF_NOTE_LINES = 11;
/** With the blank line above it. */
const FOOTER_LINES = 2;

/** A terminal that is narrower than the page breaks our lines. */
const linesOfTerminal = ({ rows, columns }: TerminalSize): number =>
  Math.floor(((rows || 24) - RESERVED_ROWS) / Math.ceil(PAGE_WIDTH / (columns || PAGE_WIDTH)));

/** Hands out the lines of a screen. Each block costs one more, for the blank line above it. */
class Room {
  #lines: number;
  /** Whether something has not fitted. */
  hasOverflown = false;

  constructor(lines: number) {
    this.#lines = lines;
  }

  /** Returns the block if it fits, or else at least its first `fewest` lines, or else []. */
  take(block: Block, fewest = block.length): Block {
    if (block.length === 0) return [];

    const free = this.#lines - 1;
    const kept = fewest > free && block.length > free ? [] : firstLines(free, block);
    this.hasOverflown ||= kept.length < block.length;
    return this.takeAnyway(kept);
  }

  takeAnyway(block: Block): Block {
    if (block.length > 0) this.#lines -= block.length + 1;
    return block;
  }

  /** Returns the first notes that fit together. No note is cut, because its end is the repair. */
  takeNotes(notes: readonly Block[]): readonly Block[] {
    const kept = notes.filter((_, index) => this.fits(notes.slice(0, index + 1).flat()));
    this.hasOverflown ||= kept.length < notes.length;
    this.takeAnyway(kept.flat());
    return kept;
  }

  fits(block: Block): boolean {
    return block.length < this.#lines;
  }

  /** Whether the block would fit if the footer were left out. */
  fitsInPlaceOfFooter(block: Block): boolean {
    return !this.hasOverflown && block.length < this.#lines + FOOTER_LINES;
  }
}

export function renderScreen(
  content: ScreenContent,
  style: TextStyle,
  colour: ColourMode,
  terminal: TerminalSize = {},
): string {
  const { notes, windowLines = [], canary, capacity = [] } = content;
  const paint = (textStyle: TextStyle, lines: Block): Block =>
    lines.map(line => styledText(colour, textStyle, line));

  const headline = content.headlines.flatMap(text =>
    firstLines(MAX_HEADLINE_LINES, wrapText(text, 0)),
  );
  const room = new Room(
    content.isPlan
      ? Number.POSITIVE_INFINITY
      : linesOfTerminal(terminal) - headline.length - FOOTER_LINES,
  );

  // In the order of their importance.
  const phases = room.takeAnyway(content.phases);
  const troubles = takeTroubles(
    room,
    notes.filter(({ severity }) => severity !== 'notice'),
    colour,
    Math.min(MAX_BRIEF_NOTE_LINES, linesOfTerminal({}) - headline.length - 1),
  );
  const window = room.take(windowLines, 1 + MIN_TABLE_LINES);
  const canaryRating = room.take(canary?.rating ?? []);
  const table = room.take(firstLines(MAX_TABLE_LINES, content.machineTable), MIN_TABLE_LINES);
  const notices = room.takeNotes(
    notes
      .filter(({ severity }) => severity === 'notice')
      .map(note => renderNoteForTerminal(note, colour)),
  );
  const canaryFigures = room.take(canaryRating.length === 0 ? [] : (canary?.figures ?? []));
  const showsCapacity = room.fitsInPlaceOfFooter(capacity);

  const omitted = notes.length - troubles.length - notices.length;
  const omission = omitted === 0 ? '' : `Not shown: ${plural(omitted, 'more message')}. `;
  const lacksCapacity = capacity.length > 0 && !showsCapacity;
  const pointer = lacksCapacity ? '--details also shows the capacity.' : content.whereToFindMore;
  const footer = room.hasOverflown ? `${omission}--details shows everything.` : pointer;

  const hasTables = table.length + canaryRating.length > 0;
  const blocks = [
    paint(style, headline),
    phases,
    window,
    ...(hasTables
      ? [troubles.flat(), table, [...canaryRating, ...canaryFigures]]
      : [[...troubles, ...notices].flat()]),
    showsCapacity ? capacity : [],
    hasTables ? notices.flat() : [],
    footer === '' ? [] : paint('dim', wrapText(footer, 0)),
  ].filter(lines => lines.length > 0);
  return `${blocks.map(lines => lines.join('\n')).join('\n\n')}\n`;
}

/** The first error, or else the first warning, is shown even if the screen is too small for it, in at most `briefLines`. */
function takeTroubles(
  room: Room,
  notes: readonly Note[],
  colour: ColourMode,
  briefLines: number,
): readonly Block[] {
  const rendered = notes.map(note => renderNoteForTerminal(note, colour));
  const worstIndex = Math.max(
    0,
    notes.findIndex(({ severity }) => severity === 'error'),
  );
  const worst = notes[worstIndex];
  if (worst === undefined || room.fits(rendered.slice(0, worstIndex + 1).flat()))
    return room.takeNotes(rendered);

  room.hasOverflown = true;
  const brief = renderNoteForTerminal({ ...worst, detail: [] }, colour, MAX_BRIEF_MESSAGE_LINES);
  return [room.takeAnyway(firstLines(briefLines, brief))];
}
