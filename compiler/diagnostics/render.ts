import { plural, replaceControlCharacters } from '../base/message-text.ts';
import { type ColourMode, styledText, type TextStyle } from '../base/styled-text.ts';
import {
  DIAGNOSTIC_TITLES,
  type Diagnostic,
  type DiagnosticSeverity,
  type RelatedSourceLocation,
} from './diagnostic.ts';
import { type MaskedLineReader, maskSecrets } from './mask-secrets.ts';

type Colour = DiagnosticSeverity | 'frame' | 'strong';
type Paint = (colour: Colour, text: string) => string;

const STYLES: Readonly<Record<Colour, TextStyle>> = {
  error: 'redBright',
  warning: 'yellowBright',
  notice: 'cyanBright',
  frame: 'blueBright',
  strong: 'bold',
};

/** An excerpt shows at most this many characters, because a line of a broken file can be a megabyte long. */
const MAX_EXCERPT_WIDTH = 160;

/**
 * Renders diagnostics as a compiler does: the message, the line of the file, a caret below it, and the hint.
 * @param text the file that the diagnostics are about
 */
export function renderForTerminal(
  diagnostics: readonly Diagnostic[],
  text: string,
  colour: ColourMode,
): string {
  if (diagnostics.length === 0) return '';

  const paint: Paint = (name, plain) => styledText(colour, STYLES[name], plain);
  const lines = text.replace(/^\ufeff/, '').split(/\r?\n/);
  const lineAt = maskSecrets(lines, diagnostics);

  const blocks = diagnostics.map(diagnostic => diagnosticBlock(diagnostic, lineAt, paint));
  return `${[...blocks, ...summary(diagnostics)].join('\n\n')}\n`;
}

function diagnosticBlock(diagnostic: Diagnostic, lineAt: MaskedLineReader, paint: Paint): string {
  const { code, severity, file, line, column, message, hint, related = [] } = diagnostic;
  const gutter = ' '.repeat(String(Math.max(line, ...related.map(place => place.line))).length);
  const bar = paint('frame', `${gutter} |`);
  const frame = { gutterWithBar: bar, gutterPadding: gutter, paint };

  return [
    `${paint(severity, `${severity}[${code}]`)}${paint('strong', `: ${message}`)}`,
    `${gutter}${paint('frame', '-->')} ${file}:${line}:${column}`,
    bar,
    ...excerpt(diagnostic, lineAt, frame),
    ...related.flatMap(place => excerpt(place, lineAt, frame)),
    bar,
    `${gutter} ${paint('frame', '=')} ${paint('strong', 'help')}: ${hint}`,
  ].join('\n');
}

interface Frame {
  readonly gutterWithBar: string;
  readonly gutterPadding: string;
  readonly paint: Paint;
}

function excerpt(
  place: Diagnostic | RelatedSourceLocation,
  lineAt: MaskedLineReader,
  { gutterWithBar, gutterPadding, paint }: Frame,
): string[] {
  const isMain = 'severity' in place;
  const line = lineAt(place.line);
  const from = place.column > MAX_EXCERPT_WIDTH / 2 ? place.column - 1 - MAX_EXCERPT_WIDTH / 4 : 0;
  const shown = replaceControlCharacters(line.slice(from, from + MAX_EXCERPT_WIDTH));

  const end = isMain ? place.endColumn : place.column + 1;
  const width = Math.max(Math.min(end, from + MAX_EXCERPT_WIDTH + 1) - place.column, 1);
  const indent = [...line.slice(from, place.column - 1)].length;
  const marks = isMain
    ? paint(place.severity, '^'.repeat(width))
    : paint('frame', `- ${replaceControlCharacters(place.message)}`);

  return [
    `${paint('frame', `${String(place.line).padStart(gutterPadding.length)} |`)} ${shown}`,
    `${gutterWithBar} ${' '.repeat(indent)}${marks}`,
  ];
}

function summary(diagnostics: readonly Diagnostic[]): string[] {
  const counts = (['error', 'warning', 'notice'] as const).flatMap(severity => {
    const count = diagnostics.filter(diagnostic => diagnostic.severity === severity).length;
    return count === 0 ? [] : [plural(count, severity)];
  });
  return counts.length === 0 ? [] : [`${counts.join(', ')}.`];
}

/** Renders diagnostics as workflow commands. GitHub shows them as annotations at the lines of the file. */
export function renderAsAnnotations(diagnostics: readonly Diagnostic[]): string {
  return diagnostics.map(annotationCommand).join('');
}

function annotationCommand({
  code,
  severity,
  file,
  line,
  column,
  endLine,
  endColumn,
  message,
  hint,
}: Diagnostic): string {
  const properties = Object.entries({
    file,
    line,
    endLine,
    col: column,
    endColumn,
    title: `${DIAGNOSTIC_TITLES[code]} (${code})`,
  });

  const written = properties
    .map(([name, value]) => `${name}=${escapeProperty(String(value))}`)
    .join(',');
  return `::${severity} ${written}::${escapeData(`${message} ${hint}`)}\n`;
}

/** Escapes text for a GitHub workflow command. Unescaped, a value could end the command and begin another one. */
const escapeData = (text: string): string =>
  text.replaceAll('%', '%25').replaceAll('\r', '%0D').replaceAll('\n', '%0A');
const escapeProperty = (text: string): string =>
  escapeData(text).replaceAll(':', '%3A').replaceAll(',', '%2C');

/** Renders diagnostics for other programs: `{ "diagnostics": [...] }` and a line feed. */
export function renderAsJson(diagnostics: readonly Diagnostic[]): string {
  return `${JSON.stringify({ diagnostics }, null, 2)}\n`;
}
