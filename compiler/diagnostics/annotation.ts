import { DIAGNOSTIC_TITLES } from './code.ts';
import type { Diagnostic } from './diagnostic.ts';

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
  const written = properties.map(([name, value]) => `${name}=${escapeProperty(String(value))}`).join(',');
  return `::${severity} ${written}::${escapeData(`${message} ${hint}`)}\n`;
}

// The runner defines these escapes; without them, a value could end the command and begin another one.
const escapeData = (text: string): string =>
  text.replaceAll('%', '%25').replaceAll('\r', '%0D').replaceAll('\n', '%0A');
const escapeProperty = (text: string): string => escapeData(text).replaceAll(':', '%3A').replaceAll(',', '%2C');
