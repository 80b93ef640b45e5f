import { joinWithAnd, maskUrlPasswords, replaceControlCharacters } from '../base/message-text.ts';
import type { Span } from '../source/node.ts';

/** Every code of a diagnostic and its title. E: error, W: warning, N: notice. Never change the meaning of a code. */
export const DIAGNOSTIC_TITLES = {
  E_FILE_SIZE: 'File too large',
  E_FILE_ENCODING: 'Not UTF-8',
  E_FILE_CHARACTER: 'Invisible or foreign character',
  E_FILE_PASTED: 'Text that another program put in',
  E_FILE_EMPTY: 'Empty file',
  E_YAML_DEPTH: 'Nested too deep',
  E_YAML_SYNTAX: 'No YAML',
  E_YAML_TAB: 'Tab as indentation',
  E_YAML_DOCUMENTS: 'More than one document',
  E_YAML_DIRECTIVE: 'YAML directive',
  E_YAML_TAG: 'YAML tag',
  E_YAML_KEY: 'Key is not a name',
  E_YAML_ALIAS: 'Alias cannot be resolved',
  E_DUPLICATE_KEY: 'Key written twice',
  E_UNKNOWN_KEY: 'Unknown key',
  E_MISSING_KEY: 'Missing key',
  E_TYPE: 'Wrong type',
  E_VALUE: 'Unknown value',
  E_FORMAT: 'Wrong form',
  E_RANGE: 'Out of range',
  E_CHARACTER: 'Character that a reader takes as syntax',
  E_ADDRESS: 'Not an address',
  E_ADDRESS_NAME: 'Names and addresses in one cluster',
  E_ADDRESS_IPV6: 'IPv6 where StarRocks cannot use it',
  E_ADDRESS_RESERVED: 'Not an address of a machine',
  E_ADDRESS_LOOPBACK: 'Loopback among real addresses',
  E_ADDRESS_DUPLICATE: 'Address written twice',
  E_SSH_DUPLICATE: 'Two hosts are one machine',
  E_MACHINE_SHARED: 'Two clusters claim one machine',
  E_MASTER_HOST: 'master_host is not a host with an FE that votes',
  E_MONITORING_HOST: 'monitoring.host is not a host',
  E_CLIENTS_HOST: 'clients.hosts lists something other than hosts',
  E_FIREWALL_ALLOW: 'An entry of firewall is no address or range',
  E_CLIENTS_ADDRESS: 'clients.address cannot move between the hosts',
  E_VERSION: 'Not a version',
  E_VERSION_WITHDRAWN: 'Release was withdrawn',
  E_CANARY: 'Canary that cannot run, or has no way back',
  E_IMAGE: 'Image without an exact version',
  E_PASSWORD: 'Password in the file',
  E_PRIVILEGE: 'Unknown privilege',
  E_CONF_SECRET: 'Secret in the file, which a variable can hold',
  E_PORT_COLLISION: 'Two services on one port',
  E_PORT_PLACE: 'FE port of one host',
  E_REPLICATION: 'More replicas than BEs',
  E_NO_BE: 'No BE',
  E_SHARED_DATA: 'Not for a cluster on object storage',
  E_BACKUP: 'Backup that cannot be made',
  E_MEMORY: 'More memory than there is',
  E_STORAGE_FOLDER: 'Folder that cannot hold data',
  E_STORAGE_SHARED: 'Folder used twice',
  E_NO_SERVICE: 'Host without a service',
  E_BE_INSTANCES: 'More instances than `count`',
  E_CONF_KEY: 'Conf key that may not be set',
  E_CONF_PATH: 'Path that the container does not have',
  E_ENVIRONMENT: 'Environment variable that may not be set',
  E_TIME_ZONE: 'Time zone that does not exist or misleads',
  E_EXTRA_HOSTS: 'Name or address that /etc/hosts cannot hold',
  E_FILE_PLACE: 'File where a container has another',
  E_FILE_CONTENT: 'Neither a text nor a path on the machine',
  E_PREVIOUS: 'Previous cluster.json is broken',
  W_FILE_ENCODING: 'Saved as UTF-16',
  W_PASSWORD_NAME: 'Perhaps a password in the file',
  W_USER_NAME: 'User that looks like root',
  W_FOLLOWERS_EVEN: 'Even number of followers',
  W_FOLLOWERS_LOCATION: 'The quorum depends on one location',
  W_FOLLOWERS_MANY: 'More than seven followers',
  W_REPLICATION_HOSTS: 'More replicas than machines with a BE',
  W_MAX_UNAVAILABLE: 'No labels for max_unavailable',
  W_VERSION_UNKNOWN: 'Version newer than this program',
  W_VERSION_UNTRIED: 'Version not tried',
  W_CANARY: 'The cluster depends on the canary',
  W_IMAGE_SERVICE: 'Image of another service',
  W_IMAGE_VERSION: 'Image of another version',
  W_SHARED_DATA: 'Doubtful setting for object storage',
  W_STORAGE_CAPACITY: 'Capacity without effect',
  W_PORT_OF_CLIENTS: 'Port that an outgoing connection may have',
  W_FIREWALL_ALLOW: 'An entry of firewall admits too many or too few',
  W_PORTS: 'Ports without effect',
  W_CONF_KEY: 'Conf key without effect',
  W_VARIABLE: 'Unknown SQL variable',
  W_TIME_ZONE: 'Nodes and queries in different time zones',
  W_CONF_EMERGENCY: 'Setting for an emergency',
  W_CONF_PATH: 'File that the container may not have',
  W_JAVA_OPTION: 'JVM option that Java does not know',
  W_ARROW_FLIGHT: 'Arrow Flight without its JVM option',
  W_FILE_UNUSED: 'Jar that nothing loads',
  W_CONF_SECRET: 'Secret in the file',
  W_MEMORY_SHARED: 'FE and BE compete for memory',
  N_CANARY_PROMOTED: 'Canary is promoted',
  N_PORT_MOVED: 'Port moved',
} as const;

export type DiagnosticCode = keyof typeof DIAGNOSTIC_TITLES;

export type DiagnosticSeverity = 'error' | 'warning' | 'notice';

/** A finding about cluster.yaml, as data. Lines and columns count from 1; columns count UTF-16 units, as editors do. */
export interface Diagnostic {
  readonly code: DiagnosticCode;
  readonly severity: DiagnosticSeverity;
  readonly file: string;
  readonly line: number;
  readonly column: number;
  readonly endLine: number;
  /** Exclusive. */
  readonly endColumn: number;
  /** A sentence that says what is wrong. */
  readonly message: string;
  /** A sentence that says what to do. */
  readonly hint: string;
  /** Further places that the message mentions. */
  readonly related?: readonly RelatedSourceLocation[];
}

export interface RelatedSourceLocation {
  readonly line: number;
  readonly column: number;
  readonly message: string;
}

/** Why something is wrong, and what to do. */
export interface MessageAndHint {
  readonly message: string;
  readonly hint: string;
}

/** An error, warning or notice about cluster.yaml, located by character offsets instead of lines and columns. */
export interface ClusterYamlFinding extends MessageAndHint {
  readonly code: DiagnosticCode;
  readonly at: Span;
  readonly related?: readonly { readonly at: Span; readonly message: string }[];
}

/** Returns the finding with `mapSpan` applied to its own span and to the related ones. */
export function mapFindingSpans(
  finding: ClusterYamlFinding,
  mapSpan: (span: Span) => Span,
): ClusterYamlFinding {
  const mapped = { ...finding, at: mapSpan(finding.at) };
  if (finding.related === undefined) return mapped;

  return {
    ...mapped,
    related: finding.related.map(place => ({ ...place, at: mapSpan(place.at) })),
  };
}

const SEVERITY_BY_LETTER: Readonly<Record<string, DiagnosticSeverity>> = {
  E: 'error',
  W: 'warning',
  N: 'notice',
};

export const severityOf = (code: DiagnosticCode): DiagnosticSeverity =>
  SEVERITY_BY_LETTER[code.charAt(0)] ?? 'error';

/**
 * Turns findings into diagnostics with lines and columns, in the order of the file, and merges those that say the same.
 * @param text the text to which the findings' offsets refer
 */
export function toDiagnostics(
  findings: readonly ClusterYamlFinding[],
  file: string,
  text: string,
): Diagnostic[] {
  const starts = lineStarts(text);
  const positionOf = (offset: number) => lineAndColumn(starts, offset);

  const diagnostics = findings.map((finding): Diagnostic => {
    const start = positionOf(finding.at.start);
    const endOfLine = (starts[start.line] ?? text.length + 1) - 1;
    // Underline only the first line of a mapping that has several.
    const end = positionOf(Math.max(Math.min(finding.at.end, endOfLine), finding.at.start));

    const diagnostic = {
      code: finding.code,
      severity: severityOf(finding.code),
      file,
      ...start,
      endLine: end.line,
      endColumn: end.column,
      message: sanitizeMessage(finding.message),
      hint: sanitizeHint(finding.hint),
    };
    if (finding.related === undefined) return diagnostic;

    const related = finding.related.map(({ at, message }) => ({
      ...positionOf(at.start),
      message,
    }));
    return { ...diagnostic, related };
  });

  return mergeSimilarDiagnostics(diagnostics.sort(byPlace));
}

/**
 * Masks URL passwords in a message, cuts it to `maxLength` and replaces control characters. Messages quote values
 * from cluster.yaml, which can hold any of these, or a megabyte of text.
 */
function sanitizeMessage(text: string, maxLength = 500): string {
  const masked = maskUrlPasswords(text);
  return replaceControlCharacters(
    masked.length > maxLength ? `${masked.slice(0, maxLength - 1)}…` : masked,
  );
}

const MAX_HINT_LENGTH = 4000;

/** People paste what a hint has in backticks. So such a text appears whole, or, in a huge hint, not at all. */
function sanitizeHint(text: string): string {
  const withoutLongQuotes = () =>
    text.replaceAll(/`[^`]*`/g, quoted => (quoted.length > 200 ? '`…`' : quoted));
  return sanitizeMessage(
    text.length > MAX_HINT_LENGTH ? withoutLongQuotes() : text,
    MAX_HINT_LENGTH,
  );
}

function byPlace(a: Diagnostic, b: Diagnostic): number {
  const distance = a.line - b.line || a.column - b.column;
  if (distance !== 0 || a.code === b.code) return distance;
  return a.code < b.code ? -1 : 1;
}

function lineStarts(text: string): number[] {
  const starts = [0];
  for (let offset = text.indexOf('\n'); offset >= 0; offset = text.indexOf('\n', offset + 1))
    starts.push(offset + 1);
  return starts;
}

function lineAndColumn(
  starts: readonly number[],
  offset: number,
): { line: number; column: number } {
  let low = 0;
  let high = starts.length - 1;

  while (low < high) {
    const middle = (low + high + 1) >> 1;
    if ((starts[middle] ?? 0) <= offset) low = middle;
    else high = middle - 1;
  }

  return { line: low + 1, column: offset - (starts[low] ?? 0) + 1 };
}

/** From this count on, diagnostics that differ only in a number, such as an address, become a single message. */
const MIN_SIMILAR_TO_MERGE = 4;
const MAX_LINES_NAMED = 4;

/**
 * Merges diagnostics that say the same into one that names the lines, so that a mistake on 300 lines gives a single
 * message. Notices stay, because each of them says something different.
 * @param diagnostics in the order of the file
 */
function mergeSimilarDiagnostics(diagnostics: readonly Diagnostic[]): Diagnostic[] {
  const groups = new Map<string, Diagnostic[]>();

  for (const diagnostic of diagnostics) {
    if (diagnostic.severity === 'notice') continue;
    const kind = `${diagnostic.code} ${diagnostic.message.replaceAll(/\d+/g, '0')}`;
    const group = groups.get(kind);
    if (group === undefined) groups.set(kind, [diagnostic]);
    else group.push(diagnostic);
  }

  const merged = new Map([...groups.values()].flatMap(mergeGroup));
  return diagnostics.flatMap(diagnostic =>
    merged.has(diagnostic) ? (merged.get(diagnostic) ?? []) : diagnostic,
  );
}

/**
 * Merges a group of similar diagnostics, and returns pairs of original and replacement. The first is replaced by one
 * that names the lines of all, and the others by null. Returns [] if the group is too small to merge.
 */
function mergeGroup(group: readonly Diagnostic[]): (readonly [Diagnostic, Diagnostic | null])[] {
  const [first, ...others] = group;
  const isSameMessage = others.every(({ message }) => message === first?.message);
  if (first === undefined || group.length < (isSameMessage ? 2 : MIN_SIMILAR_TO_MERGE)) return [];

  const message = `${first.message.replace(/\.$/, '')} (${describeOtherLines(first.line, others)}).`;
  return [[first, { ...first, message }], ...others.map(diagnostic => [diagnostic, null] as const)];
}

function describeOtherLines(line: number, others: readonly Diagnostic[]): string {
  const lines = [...new Set(others.map(diagnostic => diagnostic.line))].filter(
    otherLine => otherLine !== line,
  );
  if (lines.length === 0) return `${others.length + 1} times in this line`;

  const isAbbreviated = lines.length > MAX_LINES_NAMED;
  const named = lines.slice(0, isAbbreviated ? MAX_LINES_NAMED - 1 : MAX_LINES_NAMED).map(String);
  if (isAbbreviated) named.push(`${lines.length - named.length} more`);
  return `the same in line${lines.length === 1 ? '' : 's'} ${joinWithAnd(named)}`;
}

/** Keeps the first item for each key. A mistake in `defaults` shows up on every host, but should be reported once. */
export function uniqueBy<T>(items: readonly T[], keyOf: (item: T) => unknown): T[] {
  const seenKeys = new Set<unknown>();

  return items.filter(item => {
    const key = keyOf(item);
    const isFirst = !seenKeys.has(key);
    seenKeys.add(key);
    return isFirst;
  });
}
