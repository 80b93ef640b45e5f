import { type Document, isAlias, isMap, isScalar, isSeq, type ParsedNode, parseAllDocuments, type YAMLMap } from 'yaml';
import type { SourceFinding } from '../diagnostics/finding.ts';
import { checkNestingDepth } from './depth.ts';
import { checkFileCharacters } from './file-characters.ts';
import { findLineMistake } from './line-slip.ts';
import type { MapEntry, YamlNode } from './node.ts';
import { checkPasteArtifacts } from './pasted.ts';
import * as refusal from './refusal.ts';
import { FILE_START, type Span } from './span.ts';

// An alias counts as many nodes as its value has. The limit allows 10,000 hosts that share a long entry, and stops the
// billions of nodes that a few nested anchors can make.
const MAX_NODES = 1_000_000;

const MAX_SYNTAX_ERRORS = 20;

/**
 * Parses cluster.yaml: one YAML 1.2 document with unique keys, without tags, and with a limit for aliases.
 * @param text decoded, without byte order mark
 * @returns the root, or null and the findings that say why
 */
export function parseClusterYaml(text: string): { root: YamlNode | null; findings: SourceFinding[] } {
  // After one of these mistakes, the parser would only report its consequences.
  for (const check of [checkPasteArtifacts, checkFileCharacters, checkNestingDepth]) {
    const findings = check(text);
    if (findings.length > 0) return { root: null, findings };
  }
  // `Conversion` finds duplicate keys and reports both places; the library's own check takes quadratic time.
  const stream = parseAllDocuments(text, {
    version: '1.2',
    strict: true,
    uniqueKeys: false,
    prettyErrors: false,
    // Tags of YAML 1.1 (!!omap, !!set …) would change a value. Unresolved, they are refused like any other tag.
    resolveKnownTags: false,
  });
  const [document, second] = Array.isArray(stream) ? stream : [];
  const findings = document === undefined ? [] : errorsOf(document, text);
  if (second !== undefined) findings.push(refusal.secondDocumentError(second.range[0]));
  if (findings.length > 0) return { root: null, findings };
  if (document === undefined || isEmpty(document)) return { root: null, findings: [refusal.emptyFileError] };
  const conversion = new Conversion(text);
  const root = conversion.node(document.contents, FILE_START);
  return { root: conversion.findings.length > 0 ? null : root, findings: conversion.findings };
}

function isEmpty(document: Document.Parsed): boolean {
  const { contents } = document;
  return contents === null || (isScalar(contents) && contents.value === null);
}

function errorsOf(document: Document.Parsed, text: string): SourceFinding[] {
  const head = text.slice(0, document.contents?.range[0] ?? text.length);
  const percent = head.search(/^%/m);
  if (percent >= 0) return [refusal.directiveError(percent)];
  const errors = [...document.errors, ...document.warnings].toSorted((a, b) => a.pos[0] - b.pos[0]);
  // The other errors may follow from the first one. Report only those that are the same mistake in another place.
  const alike = errors.filter(({ code }) => code === errors[0]?.code).slice(0, MAX_SYNTAX_ERRORS);
  const findings = new Map(alike.map(error => refusal.syntaxError(error, text)).map(one => [one.at.start, one]));
  const [first, ...others] = findings.values();
  return first === undefined ? [] : [first, ...others.filter(({ message }) => message === first.message)];
}

/** Converts the library's nodes to ours, and refuses YAML that cluster.yaml does not allow. */
class Conversion {
  readonly findings: SourceFinding[] = [];
  private readonly anchors = new Map<string, { node: YamlNode; size: number }>();
  private readonly text: string;
  private nodes = 0;
  private hasSwallowed = false;

  constructor(text: string) {
    this.text = text;
  }

  /** @param owner the place to report if the file has no value there */
  node(source: ParsedNode | null, owner: Span): YamlNode {
    if (source === null) return { kind: 'scalar', at: owner, value: null, source: '' };
    const at = spanOf(source, owner);
    if (isAlias(source)) return this.alias(source.source, at);
    const before = this.nodes;
    this.nodes += 1;
    if (source.tag !== undefined) this.findings.push(refusal.tagError(source.tag, at));
    if (this.findings.length === 0) this.findings.push(...this.swallowedLine(source));
    const node = this.content(source, at);
    if (source.anchor !== undefined) this.anchors.set(source.anchor, { node, size: this.nodes - before });
    return node;
  }

  /** Finds a value that swallows the next lines, which were meant to be entries but begin in the wrong column. */
  private swallowedLine(value: ParsedNode): SourceFinding[] {
    if (!isScalar(value) || value.type !== 'PLAIN' || this.hasSwallowed) return [];
    const [start, end] = value.range;
    const swallowed = /^-\d+\.\d+\.|\n\s*(-\s|-?\d+\.\d+\.)/.exec(this.text.slice(start, end));
    if (swallowed === null) return [];
    // Report only the first one; the next shows up when the user has fixed it.
    this.hasSwallowed = true;
    return [findLineMistake(this.text, start + swallowed.index + swallowed[0].length - 1) ?? []].flat();
  }

  private content(source: ParsedNode, at: Span): YamlNode {
    if (isMap<ParsedNode, ParsedNode | null>(source)) return { kind: 'map', at, entries: this.entries(source) };
    if (isSeq<ParsedNode>(source))
      return { kind: 'list', at, items: source.items.map(item => this.node(item, this.dashOf(item, at))) };
    if (!isScalar(source)) return { kind: 'scalar', at, value: null, source: '' };
    return { kind: 'scalar', at, value: scalarValue(source.value), source: source.source ?? '' };
  }

  /** Returns the place to report for an entry without a value: its dash. */
  private dashOf({ range: [from, to] }: ParsedNode, list: Span): Span {
    if (to > from || this.text.charAt(list.start) === '[') return list;
    const start = this.text.lastIndexOf('-', from - 1);
    return start < list.start ? list : { start, end: start + 1 };
  }

  private entries(map: YAMLMap<ParsedNode, ParsedNode | null>): Map<string, MapEntry> {
    const entries = new Map<string, MapEntry>();
    for (const pair of map.items) {
      const key = spanOf(pair.key, FILE_START);
      const name = isScalar(pair.key) ? pair.key.value : undefined;
      if (typeof name !== 'string') {
        this.findings.push(refusal.keyNotTextError(key));
        continue;
      }
      const first = entries.get(name);
      const value = this.node(pair.value, key);
      if (first === undefined) entries.set(name, { key, value, isBare: pair.value === null });
      else this.findings.push(refusal.duplicateKeyError(name, first.key, key));
    }
    return entries;
  }

  private alias(name: string, at: Span): YamlNode {
    const anchor = this.anchors.get(name);
    // An anchor is known only after its value is complete, so a value that contains itself ends here too.
    if (anchor === undefined) this.findings.push(refusal.unknownAliasError(name, at));
    this.nodes += anchor?.size ?? 1;
    if (anchor !== undefined && this.nodes <= MAX_NODES) return anchor.node;
    if (anchor !== undefined && this.findings.length === 0) this.findings.push(refusal.aliasBombError(at));
    return { kind: 'scalar', at, value: null, source: '' };
  }
}

function spanOf(source: ParsedNode, owner: Span): Span {
  const [start, end] = source.range;
  return end > start ? { start, end } : owner;
}

function scalarValue(value: unknown): string | number | boolean | null {
  if (typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean') return value;
  return typeof value === 'bigint' ? Number(value) : null;
}
