import type { Problem } from '../base/error.ts';
import { codeFence, EMPTY_PAGE_SECTION, escapeMarkdown, type PageSection } from './markdown.ts';
import { affectedHostsText, colonSeparatedPrefix, type Note, postponedChangeNotes } from './note.ts';

/** Renders a note as an item of a list, with its detail below it. */
export const noteAsListItem = (note: Note): string =>
  [`- ${oneLine(note)}`, ...codeFence(note.detail).map(line => `  ${line}`)].join('\n');

/** Renders a note as one line of a GitHub alert box (`> …`), without the failed step and the detail lines. */
export const noteAsAlertBoxLine = (note: Note): string => `> ${oneLine({ ...note, step: null })}  `;

function oneLine(note: Note): string {
  const { step, kind, code, message, hint } = note;
  const text = `${escapeMarkdown(colonSeparatedPrefix(affectedHostsText(note), step, kind))}${escapeMarkdown(message)} ${escapeMarkdown(hint)}`;
  return code === null ? text : `\`${code}\` ${text}`;
}

/**
 * Renders a note as the paragraphs that explain a failed run, without its detail.
 * @param cause the note of a diagnosis that explains it, whose hint replaces the note's own
 */
export function noteAsParagraphs(note: Note, cause: Note | undefined): string[] {
  const { places, step, kind, code, message } = note;
  const doing = step?.replace(` on ${places[0]}`, '') ?? null;
  const where = [affectedHostsText(note), doing].filter(part => part !== null).join(', ') || 'The cluster';
  return [
    `**${escapeMarkdown(where)}:** ${escapeMarkdown(`${colonSeparatedPrefix(kind)}${message}`)}${code === null ? '' : ` \`${code}\``}`,
    ...(cause === undefined
      ? []
      : [`**Most likely cause:** ${escapeMarkdown(cause.message)} Seen: ${escapeMarkdown(cause.detail.join(' '))}`]),
    `**Next:** ${escapeMarkdown((cause ?? note).hint)}`,
  ];
}

/** Returns a warning box that lists the changes that a deploy postpones to a later run, followed by their details. */
export function postponedChangesBox(rank: number, waiting: readonly Problem[] | undefined): PageSection {
  const notes = postponedChangeNotes(waiting);
  if (notes.length === 0) return EMPTY_PAGE_SECTION;
  const detail = notes.flatMap(note => codeFence(note.detail));
  return {
    rank,
    lines: 'reasons',
    before: ['> [!WARNING]', '> **This is left for later. A deploy does everything else.**  '],
    body: notes.map(noteAsAlertBoxLine),
    after: ['', ...(detail.length === 0 ? [] : [...detail, ''])],
  };
}
