import {
  type Document,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  type ParsedNode,
  parseAllDocuments,
  type YAMLMap,
} from 'yaml';
import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { type ExpandedSize, isWithinExpansionLimit } from './expansion.ts';
import { checkFileCharacters } from './file-characters.ts';
import { findLineMistake } from './line-mistakes.ts';
import { FILE_START, type MapEntry, type Span, type YamlNode } from './node.ts';
import { yamlTokens } from './tokens.ts';
import {
  aliasBombError,
  directiveError,
  duplicateKeyError,
  emptyFileError,
  keyNotTextError,
  secondDocumentError,
  syntaxError,
  tagError,
  unknownAliasError,
} from './yaml-errors.ts';

const MAX_SYNTAX_ERRORS = 20;

/**
 * Parses cluster.yaml: one YAML 1.2 document with unique keys, without tags, and with a limit for aliases.
 * @param text decoded, without byte order mark
 * @returns the root, or null and the findings that say why
 */
export function parseClusterYaml(text: string): {
  root: YamlNode | null;
  findings: ClusterYamlFinding[];
} {
  // Run these checks before parsing, because the parser would report only confusing consequences of such a mistake.
  for (const check of [
    checkTokenCount,
    checkPasteArtifacts,
    checkFileCharacters,
    checkNestingDepth,
  ]) {
    const findings = check(text);
    if (findings.length > 0) return { root: null, findings };
  }

  // `YamlConversion` finds duplicate keys and reports both places; the library's own check takes quadratic time.
  const stream = parseAllDocuments(text, {
    version: '1.2',
    strict: true,
    uniqueKeys: false,
    prettyErrors: false,
    // Tags of YAML 1.1 (!!omap, !!set …) would change a value. Unresolved, they are refused like any other tag.
    resolveKnownTags: false,
  });
  const [document, secondDocument] = Array.isArray(stream) ? stream : [];

  const findings = document === undefined ? [] : errorsOf(document, text);
  if (secondDocument !== undefined) findings.push(secondDocumentError(secondDocument.range[0]));
  if (findings.length > 0) return { root: null, findings };
  if (document === undefined || isEmpty(document))
    return { root: null, findings: [emptyFileError] };

  const conversion = new YamlConversion(text);
  const root = conversion.convert(document.contents, FILE_START);
  return { root: conversion.findings.length > 0 ? null : root, findings: conversion.findings };
}

function isEmpty(document: Document.Parsed): boolean {
  const { contents } = document;
  return contents === null || (isScalar(contents) && contents.value === null);
}

function errorsOf(document: Document.Parsed, text: string): ClusterYamlFinding[] {
  const head = text.slice(0, document.contents?.range[0] ?? text.length);
  const directiveStart = head.search(/^%/m);
  if (directiveStart >= 0) return [directiveError(directiveStart)];

  const errors = [...document.errors, ...document.warnings].toSorted((a, b) => a.pos[0] - b.pos[0]);
  // The other errors may follow from the first one. Report only those that are the same mistake in another place.
  const similarErrors = errors
    .filter(({ code }) => code === errors[0]?.code)
    .slice(0, MAX_SYNTAX_ERRORS);
  const findings = similarErrors.map(error => syntaxError(error, text));
  const findingsByOffset = new Map(findings.map(finding => [finding.at.start, finding]));

  const [first, ...others] = findingsByOffset.values();
  return first === undefined
    ? []
    : [first, ...others.filter(({ message }) => message === first.message)];
}

/** Converts the library's nodes to ours, and refuses YAML that cluster.yaml does not allow. */
class YamlConversion {
  readonly findings: ClusterYamlFinding[] = [];
  readonly #anchors = new Map<string, { node: YamlNode; size: ExpandedSize }>();
  readonly #text: string;
  /** The size of what has been converted so far. */
  #size: ExpandedSize = { values: 0, characters: 0 };
  #hasFoundSwallowedLine = false;

  constructor(text: string) {
    this.#text = text;
  }

  /**
   * Converts a node of the YAML library, and everything below it, to a `YamlNode`.
   * @param owner the position to report if the value is missing
   */
  convert(source: ParsedNode | null, owner: Span): YamlNode {
    if (source === null) return { kind: 'scalar', at: owner, value: null, sourceText: '' };

    const at = spanOf(source, owner);
    if (isAlias(source)) return this.#resolveAlias(source.source, at);

    if (source.tag !== undefined) this.findings.push(tagError(source.tag, at));
    if (this.findings.length === 0) this.findings.push(...this.#findSwallowedLine(source));

    const before = this.#size;
    this.#grow({ values: 1, characters: isScalar(source) ? at.end - at.start : 0 });
    const node = this.#convertContent(source, at);
    if (source.anchor !== undefined) {
      const size = {
        values: this.#size.values - before.values,
        characters: this.#size.characters - before.characters,
      };
      this.#anchors.set(source.anchor, { node, size });
    }
    return node;
  }

  #grow({ values, characters }: ExpandedSize): void {
    this.#size = {
      values: this.#size.values + values,
      characters: this.#size.characters + characters,
    };
  }

  /** Finds a value that swallows the next lines, which were meant to be entries but begin in the wrong column. */
  #findSwallowedLine(value: ParsedNode): ClusterYamlFinding[] {
    if (!isScalar(value) || value.type !== 'PLAIN' || this.#hasFoundSwallowedLine) return [];

    const [start, end] = value.range;
    const swallowed = /^-\d+\.\d+\.|\n\s*(-\s|-?\d+\.\d+\.)/.exec(this.#text.slice(start, end));
    if (swallowed === null) return [];

    // Report only the first one; the next shows up when the user has fixed it.
    this.#hasFoundSwallowedLine = true;
    const mistake = findLineMistake(this.#text, start + swallowed.index + swallowed[0].length - 1);
    return mistake === undefined ? [] : [mistake];
  }

  #convertContent(source: ParsedNode, at: Span): YamlNode {
    if (isMap<ParsedNode, ParsedNode | null>(source))
      return { kind: 'map', at, entries: this.#convertEntries(source) };
    if (isSeq<ParsedNode>(source))
      return {
        kind: 'list',
        at,
        items: source.items.map(item => this.convert(item, this.#dashSpanOf(item, at))),
      };
    if (!isScalar(source)) return { kind: 'scalar', at, value: null, sourceText: '' };
    return {
      kind: 'scalar',
      at,
      value: scalarValue(source.value),
      sourceText: source.source ?? '',
    };
  }

  /** Returns the place to report for an entry without a value: its dash. */
  #dashSpanOf({ range: [from, to] }: ParsedNode, list: Span): Span {
    if (to > from || this.#text.charAt(list.start) === '[') return list;

    const start = this.#text.lastIndexOf('-', from - 1);
    return start < list.start ? list : { start, end: start + 1 };
  }

  #convertEntries(map: YAMLMap<ParsedNode, ParsedNode | null>): Map<string, MapEntry> {
    const entries = new Map<string, MapEntry>();

    for (const pair of map.items) {
      const key = spanOf(pair.key, FILE_START);
      const name = isScalar(pair.key) ? pair.key.value : undefined;
      if (typeof name !== 'string') {
        this.findings.push(keyNotTextError(key));
        continue;
      }

      this.#grow({ values: 0, characters: name.length });
      const earlierEntry = entries.get(name);
      const value = this.convert(pair.value, key);
      if (earlierEntry === undefined)
        entries.set(name, { key, value, lacksColon: pair.value === null });
      else this.findings.push(duplicateKeyError(name, earlierEntry.key, key));
    }

    return entries;
  }

  #resolveAlias(name: string, at: Span): YamlNode {
    const anchor = this.#anchors.get(name);
    if (anchor !== undefined) this.#grow(anchor.size);
    if (anchor !== undefined && isWithinExpansionLimit(this.#size)) return anchor.node;

    // An alias inside its own anchor's value is unknown too, because an anchor is registered only after its value has
    // been converted.
    if (anchor === undefined) this.findings.push(unknownAliasError(name, at));
    else if (this.findings.length === 0) this.findings.push(aliasBombError(at));
    return { kind: 'scalar', at, value: null, sourceText: '' };
  }
}

function spanOf(source: ParsedNode, owner: Span): Span {
  const [start, end] = source.range;
  return end > start ? { start, end } : owner;
}

function scalarValue(value: unknown): string | number | boolean | null {
  if (typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean')
    return value;
  return typeof value === 'bigint' ? Number(value) : null;
}

interface PasteArtifact {
  readonly linePattern: RegExp;
  readonly message: string;
  readonly hint: string;
}

/** Lines that git, Markdown or a shell leave in a pasted text. No cluster.yaml has them. */
const PASTE_ARTIFACTS: readonly PasteArtifact[] = [
  {
    linePattern: /^\s*(<{7}|\|{7}|={7}|>{7})(\s.*)?$/,
    message:
      'The file has an unresolved merge conflict: git wrote this line, and both versions follow below it.',
    hint: 'Keep the lines that you want, and delete the marks',
  },
  {
    linePattern: /^\s*(`{3,}|~{3,}).*$/,
    message: 'This line is the fence around a block of code in Markdown, not YAML.',
    hint: 'Delete the fence',
  },
  {
    linePattern: /^(diff --git .*|@@ .* @@.*|(---|\+\+\+) [ab]\/.*)$/,
    message: 'This line belongs to a diff, not to the file itself.',
    hint: 'Paste the file, or apply the diff with `git apply`; its marks are',
  },
  {
    linePattern: /^\+\s*(- |[\w.]+:(\s|$)).*$/,
    message: 'This line begins with the `+` by which a diff marks a new line.',
    hint: 'Remove that sign, and keep the rest of the line',
  },
  {
    linePattern: /^(\$ )?cat >.*<<.*$|^EOF$/,
    message: 'This line belongs to the shell command that writes the file, not to the file itself.',
    hint: 'Delete it',
  },
  {
    // Matches shell prompts, such as `root@db-1:~# cat cluster.yaml`, `[root@db-1 ~]$`, `$ cat cluster.yaml` and `PS
    // C:\\ops> type cluster.yaml`.
    linePattern: /^(\[?[\w.-]+@[\w.-]+[^#$%>]*[#$%>]( .*)?|[$%] .*|(PS )?[A-Z]:\\[^>]*>.*)$/,
    message: 'This line is the prompt of a terminal, not a part of the file.',
    hint: 'Delete it',
  },
  {
    // The title that a chat, a web page, `head` or `bat` shows above a file.
    linePattern: /^((==> |File: )?[\w./~-]+\.ya?ml( <==)?:?|ya?ml|Copy( code)?)$/,
    message: 'This line is a title above the file, not a part of it.',
    hint: 'Delete it',
  },
];

const LINE_NUMBER = /^\s*(\d+)(?:[:|.]|\s|$)/;

/** Finds the line numbers that an editor, `cat -n` or `grep -n` shows before each line. */
function checkCopiedLineNumbers(lines: readonly string[]): ClusterYamlFinding[] {
  const numbers = lines.flatMap(line =>
    line.trim() === '' ? [] : [Number(LINE_NUMBER.exec(line)?.[1])],
  );
  const [first = Number.NaN] = numbers;
  const isAscending = numbers.every((number, index) => number > (numbers[index - 1] ?? first - 1));
  if (numbers.length < 2 || !isAscending) return [];

  return [
    {
      code: 'E_FILE_PASTED',
      at: { start: 0, end: lines[0]?.length ?? 1 },
      message: 'Each line begins with its number: the line numbers were copied too.',
      hint: "Copy the text without them, or remove them with `sed -Ei 's/^ *[0-9]+[:|.[:space:]]?//'` and the name of the file.",
    },
  ];
}

/**
 * Reports lines that were pasted along with the file: one finding for each kind, which points to the first such line
 * and lists the others.
 */
function checkPasteArtifacts(text: string): ClusterYamlFinding[] {
  const lines = text.split(/\r?\n/);
  const lineNumberFindings = checkCopiedLineNumbers(lines);
  if (lineNumberFindings.length > 0) return lineNumberFindings;

  return PASTE_ARTIFACTS.flatMap(({ linePattern, message, hint }): ClusterYamlFinding[] => {
    const numbers = lines.flatMap((content, index) =>
      linePattern.test(content) ? [index + 1] : [],
    );
    const [firstLine] = numbers;
    if (firstLine === undefined) return [];

    const start = offsetOfLine(text, firstLine);
    const listedLines = numbers.slice(0, 12).join(', ');
    const where = `${numbers.length === 1 ? 'line' : 'lines'} ${listedLines}${numbers.length > 12 ? ' …' : ''}`;
    return [
      {
        code: 'E_FILE_PASTED',
        at: { start, end: start + (lines[firstLine - 1]?.length ?? 1) },
        message,
        hint: `${hint} (${where}).`,
      },
    ];
  });
}

function offsetOfLine(text: string, line: number): number {
  let offset = 0;
  for (let passed = 1; passed < line; passed += 1) offset = text.indexOf('\n', offset) + 1;
  return offset;
}

/** Enough for 1,000 machines with 50 lines each. The parser needs seconds and half a gigabyte for a megabyte of short values. */
const MAX_KEYS_AND_VALUES = 100_000;

function checkTokenCount(text: string): ClusterYamlFinding[] {
  if (text.length <= MAX_KEYS_AND_VALUES) return [];

  let count = 0;
  for (const { token, offset, inScalar } of yamlTokens(text)) {
    if (inScalar || /^[-\]}*"']/.test(token)) count += 1;
    if (count <= MAX_KEYS_AND_VALUES) continue;

    const message = `The file has more than ${MAX_KEYS_AND_VALUES} keys and values.`;
    const hint =
      'Write settings of all hosts under `defaults`. A cluster may have at most 1000 machines.';
    return [{ code: 'E_FILE_SIZE', at: { start: offset, end: offset + 1 }, message, hint }];
  }
  return [];
}

const MAX_DEPTH = 32;
const MAX_INDENT = 128;

/**
 * Refuses nesting that no cluster.yaml needs, because a file of a million brackets would exhaust the parser's stack.
 */
function checkNestingDepth(text: string): ClusterYamlFinding[] {
  let isLineStart = true;
  let flowDepth = 0;
  let blockDepth = 0;
  /** The indentation of the current line; 0 after its first token. */
  let indent = 0;

  for (const { token, offset } of yamlTokens(text)) {
    if (token === '[' || token === '{') flowDepth += 1;
    else if (token === ']' || token === '}') flowDepth = Math.max(flowDepth - 1, 0);
    else if (token === '-' || token === '?') blockDepth += 1;

    // Wide indentation is harmless before a comment or a line end: terminals pad their lines.
    const isBlank = /^( +|#.*|\r?\n)$/.test(token);
    if (flowDepth + blockDepth > MAX_DEPTH || (indent > MAX_INDENT && !isBlank))
      return [tooDeepError(offset - indent)];

    indent = isLineStart && /^ +$/.test(token) ? token.length : 0;
    isLineStart = token === '\n' || token === '\r\n';
    if (isLineStart) blockDepth = 0;
  }

  return [];
}

function tooDeepError(offset: number): ClusterYamlFinding {
  return {
    code: 'E_YAML_DEPTH',
    at: { start: offset, end: offset + 1 },
    message: 'The nesting is deeper here than cluster.yaml allows.',
    hint: 'Check whether a bracket or a quote is missing: the deepest value that is allowed is a folder of a BE instance of a host.',
  };
}
