import { parseDocument, visit } from 'yaml';
import type { Diagnostic } from '#compiler/diagnostics/diagnostic.ts';
import { formatClusterYamlWithoutVerifying } from '#compiler/forms/format.ts';
import { importTopology } from '#compiler/import/import-topology.ts';
import { followHint } from './follow-hint.ts';
import { meaningOf, read } from './reading.ts';

/** More mistakes than any file here has. */
const mostSteps = 8;

/**
 * Does what the first error says, and so on, as somebody who knows nothing about the file.
 * @returns the messages on the way; the last one is `compiled`, or says where the way ends
 */
export function wayOut(text: string): string[] {
  const way: string[] = [];
  const kinds = new Set<string>();
  for (let now = text; way.length < mostSteps;) {
    const { cluster, diagnostics } = read(now);
    const error = diagnostics.find(({ severity }) => severity === 'error');
    if (cluster !== null || error === undefined) return [...way, 'compiled'];
    const kind = `${error.code} ${error.message.replaceAll(/\d+/g, '0')}`;
    way.push(`${error.message} | ${error.hint}`);
    if (kinds.has(kind)) return [...way, 'the same again'];
    kinds.add(kind);
    // A hint may leave open in which of the mappings around it somebody writes: the sensible one has fewer errors.
    const files = [...inLines(now, error), ...followHint(now, error)].filter(one => one !== now);
    const [next] = files.toSorted((a, b) => errorsIn(a) - errorsIn(b));
    if (next === undefined) return [...way, 'leaves something to decide'];
    now = next;
  }
  return [...way, 'no end'];
}

const errorsIn = (text: string): number => meaningOf(text).errors.length;

/** Follows the hints about lines and entries; `followHint` knows those about keys. */
function inLines(text: string, { code, line, column, hint }: Diagnostic): string[] {
  if (hint.includes('`npm run format` does it')) return [formatClusterYamlWithoutVerifying(text)];
  if (hint.includes('`npm run import -- ')) return [importTopology(text, null).clusterYaml ?? text];
  const lines = text.split('\n');
  const [, numbers] = /^Delete it \(lines? ([\d, ]+)\)/.exec(hint) ?? [];
  if (numbers !== undefined) {
    const gone = new Set(numbers.split(', ').map(Number));
    return [lines.filter((_, index) => !gone.has(index + 1)).join('\n')];
  }
  const [, pattern] = /sed -Ei 's\/(.*)\/\/'/.exec(hint) ?? [];
  if (pattern !== undefined) {
    const sed = new RegExp(pattern.replace('[:space:]', '\\s'));
    return [lines.map(one => one.replace(sed, '')).join('\n')];
  }
  if (hint.startsWith('Delete the dash')) return [lines.toSpliced(line - 1, 1).join('\n')];
  const [, above] = /^Write `(- [^`]+)` above it/.exec(hint) ?? [];
  if (above !== undefined)
    return [lines.with(line - 2, lines[line - 2]?.replace(/- .*/, above) ?? '').join('\n')];
  const [, written] = /^Write `(?:- )?([{[][^`]*[}\]])`\.$/.exec(hint) ?? [];
  const [, whole, place = column] = /^Write `([^`]+)`(?: in column (\d+)|\.$)/.exec(hint) ?? [];
  if (code === 'E_YAML_SYNTAX' && whole !== undefined && written === undefined)
    return [
      lines
        .with(line - 1, ' '.repeat(Number(place) - 1) + dashBefore(lines[line - 1], whole) + whole)
        .join('\n'),
    ];
  return written === undefined
    ? []
    : replaced(text, lines.slice(0, line - 1).join('\n').length + column, written);
}

/** Writes another value in place of the outermost mapping at an offset. */
function replaced(text: string, offset: number, by: string): string[] {
  const found: string[] = [];
  visit(parseDocument(text), {
    Map(_, { range }) {
      if (range?.[0] !== offset) return;
      const lineEnd = text.slice(0, range[1]).endsWith('\n') ? '\n' : '';
      found.push(text.slice(0, offset) + by + lineEnd + text.slice(range[1]));
    },
  });
  return found.slice(0, 1);
}

/** A hint about a key says nothing about the dash before it. */
const dashBefore = (line: string | undefined, written: string): string =>
  written.startsWith('-') || !/: /.test(written) ? '' : (/^ *(- )/.exec(line ?? '')?.[1] ?? '');
