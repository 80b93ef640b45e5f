/** Writes the cluster.yaml for every kind of import: from env files, topologies, inventories and running clusters. */

import { Document, isPair, isScalar, parseDocument, type Scalar, visit } from 'yaml';
import { abbreviateList, plural, replaceControlCharacters } from '../base/message-text.ts';
import type { Diagnostic } from '../diagnostics/diagnostic.ts';
import { canonicalJson } from '../emit/declared-digests.ts';
import { formatClusterYamlWithoutVerifying } from '../forms/format.ts';
import type { Cluster } from '../model/cluster.ts';
import { defaultPort, type FePortName, fePortNames } from '../ports/names.ts';
import { readCluster } from '../read.ts';
import { RECOMMENDED_RELEASE } from '../releases/release-table.ts';
import { holdsSecret, suggestEnvName } from '../rules/secret-detection.ts';
import { topLevelSchemas } from '../schema/cluster-yaml.ts';
import { lineNumberAt } from '../source/node.ts';
import {
  asPlainMapping,
  isPlainMapping,
  type PlainMapping,
  withoutEmptyValues,
} from './mapping.ts';
import { withStockValues } from './stock-values.ts';

/** Where the import found a machine's FE, BE and CN, as text for the user, such as `group fe` or `SHOW BACKENDS`. */
export type ImportSourceByNodeKind = Readonly<Partial<Record<'fe' | 'be' | 'cn', string>>>;

export interface ImportedHost {
  /** The machine's complete entry of `hosts`, with secrets still in plain text. */
  readonly entry: PlainMapping;
  readonly origins: ImportSourceByNodeKind;
}

/** The cluster that an import found. A value is undefined if the source does not have it. */
export interface ImportedCluster {
  /** The opening comment of cluster.yaml. It says where the import came from, and which settings that source lacks. */
  readonly headerComment: string;
  readonly name?: string | undefined;
  readonly version: string | null;
  /** Root is known to have a password. An open root gets no line, so that a person decides on it. */
  readonly hasPassword?: boolean;
  readonly master_host: string;
  readonly replicas?: number | undefined;
  readonly kafka_host?: string | undefined;
  readonly fe_ports: Readonly<Partial<Record<FePortName, number | undefined>>>;
  /** Further keys of the file, such as `images`. */
  readonly otherKeys?: PlainMapping;
  readonly hosts: readonly ImportedHost[];
  readonly notes: readonly string[];
}

/** Values from the command line. They win over those of the source. */
export interface ImportOverrides {
  readonly name?: string | undefined;
  readonly sshUser?: string | undefined;
  readonly sshPort?: number | undefined;
}

export interface ImportSuccess {
  /** A cluster.yaml that compiles. */
  readonly clusterYaml: string;
  /** For each machine: the nodes that the compiler finds for it in the text, and where they came from. */
  readonly machines: readonly { readonly address: string; readonly nodesDescription: string }[];
  /** Sentences about what the user must check or add. The text repeats them in its header. */
  readonly notes: readonly string[];
  readonly problems?: never;
}

export interface ImportFailure {
  readonly clusterYaml: null;
  /** Why the import failed, in at least one sentence. */
  readonly problems: readonly string[];
  /** The text that does not compile, if the import got as far as writing one. */
  readonly uncompilableText?: string;
  readonly notes?: never;
}

export type ImportResult = ImportSuccess | ImportFailure;

/**
 * Renders an imported cluster as cluster.yaml, and checks that the text compiles. An optional setting that the compiler
 * refuses is left out and listed in the notes.
 */
export function writeClusterYaml(
  imported: ImportedCluster,
  overrides: ImportOverrides = {},
): ImportResult {
  const entries = imported.hosts.map(({ entry }) =>
    withSecretsAsVariables(withSshLogin(entry, overrides)),
  );
  return writeUntilItCompiles({ ...imported, name: overrides.name ?? imported.name }, entries);
}

/** Like `writeClusterYaml`, for a file. A file names only some values, and the nodes have StarRocks' defaults for the others. */
export function writeClusterYamlOfFile(
  imported: ImportedCluster,
  overrides: ImportOverrides,
): ImportResult {
  const release = imported.version ?? RECOMMENDED_RELEASE;
  const hosts = imported.hosts.map(({ entry, origins }) => ({
    ...withStockValues(entry, release),
    origins,
  }));
  return writeClusterYaml(
    { ...imported, hosts, notes: [...imported.notes, ...hosts.flatMap(({ notes }) => notes)] },
    overrides,
  );
}

function withSshLogin(entry: PlainMapping, { sshUser, sshPort }: ImportOverrides): PlainMapping {
  const { user = 'root', port = 22 } = asPlainMapping(entry['ssh']);
  return { ...entry, ssh: sshLoginKeys(sshUser ?? user, sshPort ?? port) };
}

/** Returns the keys of `ssh` that differ from root on port 22. Any other user needs sudo. */
const sshLoginKeys = (user: unknown, port: unknown): PlainMapping => ({
  ...(user !== 'root' && { user, sudo: true }),
  ...(port !== 22 && { port }),
});

function writeUntilItCompiles(
  imported: ImportedCluster,
  entries: readonly PlainMapping[],
): ImportResult {
  const replication = replicationOf(imported, entries);
  const notes = [...new Set([...imported.notes, ...replication.notes, ...secretNotes(entries)])];
  const text =
    renderHeader(imported.headerComment, notes) +
    renderBody(imported, entries, replication.replicas);

  const { cluster, diagnostics } = readCluster({ file: 'cluster.yaml', text, previous: undefined });
  if (cluster !== null) {
    // Normalize the values, which are still spelt as they were on the machines.
    const clusterYaml = formatClusterYamlWithoutVerifying(text);
    return { clusterYaml, machines: describeMachines(cluster, imported), notes };
  }

  const errors = diagnostics.filter(({ severity }) => severity === 'error');
  const optionalLines = optionalLinesByNumber(text);
  const fatalErrors = errors.filter(({ line }) => !optionalLines.has(line));
  if (fatalErrors.length > 0) return importFailure(fatalErrors, text);

  const reduced = dropRefusedSettings(entries, errors, optionalLines);
  if (reduced.notes.length === 0) return importFailure(errors, text);

  return writeUntilItCompiles(
    { ...imported, notes: [...imported.notes, ...reduced.notes] },
    reduced.entries,
  );
}

/** Returns the hosts' entries without the settings that have an error, and a note for each setting that was dropped. */
function dropRefusedSettings(
  entries: readonly PlainMapping[],
  errors: readonly Diagnostic[],
  optionalLines: ReadonlyMap<number, SettingLine>,
): { entries: readonly PlainMapping[]; notes: string[] } {
  let remainingEntries = entries;
  const notes: string[] = [];

  for (const error of errors) {
    const refused = optionalLines.get(error.line);
    const results = remainingEntries.map(entry =>
      extractSettingLines(entry, line => isSameLine(line, refused)),
    );
    const addresses = results
      .filter(({ extractedLines }) => extractedLines.length > 0)
      .map(({ remainingEntry }) => String(remainingEntry['address']));

    if (addresses.length > 0) {
      const setting = `${refused?.parentKey}.${refused?.name}`;
      const consequence =
        error.code === 'E_TIME_ZONE' ? ` Without it, the nodes run in UTC. ${error.hint}` : '';
      notes.push(
        `Not imported: ${setting} of ${abbreviateList(addresses, 3)}. ${error.message}${consequence}`,
      );
    }
    remainingEntries = results.map(({ remainingEntry }) => remainingEntry);
  }

  return { entries: remainingEntries, notes };
}

const isSameLine = (line: SettingLine, otherLine: SettingLine | undefined): boolean =>
  line.parentKey === otherLine?.parentKey &&
  line.name === otherLine.name &&
  line.value === otherLine.value;

const importFailure = (errors: readonly Diagnostic[], uncompilableText: string): ImportFailure => ({
  clusterYaml: null,
  problems: errors.map(
    ({ line, message, hint }) =>
      `At \`${uncompilableText.split('\n')[line - 1]?.trim()}\` in the draft: ${message} ${hint}`,
  ),
  uncompilableText,
});

/** Returns the lines of the text that an import may leave out, by their numbers. */
const optionalLinesByNumber = (text: string): Map<number, SettingLine> =>
  new Map(
    nestedLinesIn(parseDocument(text))
      .filter(({ line }) => isOptionalSetting(line))
      .map(({ line, scalar }) => [lineNumberAt(text, scalar.range?.[0] ?? 0), line]),
  );

/** Returns all `name: value` lines that are nested under a key. */
function nestedLinesIn(
  document: Document,
): { readonly line: SettingLine; readonly scalar: Scalar }[] {
  const lines: { line: SettingLine; scalar: Scalar }[] = [];
  visit(document, {
    Pair(_, { key, value: scalar }, path) {
      const parent = path.at(-2);
      if (isPair(parent) && isScalar(scalar))
        lines.push({
          line: { parentKey: String(parent.key), name: String(key), value: scalar.value },
          scalar,
        });
    },
  });
  return lines;
}

const renderHeader = (title: string, notes: readonly string[]): string => {
  const lines = [
    'yaml-language-server: $schema=./compiler/cluster.schema.json',
    '$schema: ./compiler/cluster.schema.json',
    title,
    'Choose the name of the cluster now: it never changes later.',
    ...(notes.length === 0 ? [] : ['', 'To check:', ...notes.map(note => `- ${note}`)]),
  ];
  return `${lines.map(line => `# ${replaceControlCharacters(line)}`.trimEnd()).join('\n')}\n\n`;
};

function renderBody(
  imported: ImportedCluster,
  entries: readonly PlainMapping[],
  replicas: number,
): string {
  const { defaults, hosts } = moveSharedSettingsToDefaults(entries);
  const fePorts = fePortNames.map(name => [
    name,
    unlessDefault(imported.fe_ports[name], defaultPort(name)),
  ]);
  const ports = withoutEmptyValues({
    ...asPlainMapping(defaults['ports']),
    ...Object.fromEntries(fePorts),
  });

  const file = withoutEmptyValues({
    cluster: imported.name ?? 'starrocks',
    starrocks: {
      version: imported.version ?? RECOMMENDED_RELEASE,
      ...(imported.hasPassword === true && { password: true }),
    },
    master_host: imported.master_host,
    default_replication_num: unlessDefault(
      replicas,
      topLevelSchemas.default_replication_num.default,
    ),
    kafka_host: unlessDefault(imported.kafka_host, topLevelSchemas.kafka_host.default),
    ...imported.otherKeys,
    defaults: withoutEmptyValues({ ...defaults, ports }),
    hosts,
  });
  return renderYaml(file);
}

const NOT_ASCII = /[^\0-~]/g;

/**
 * Renders the file as YAML. Non-ASCII characters in environment variables are escaped, because the compiler keeps them
 * unchanged only in that form.
 */
function renderYaml(file: PlainMapping): string {
  const document = new Document(file, { aliasDuplicateObjects: false });

  for (const { line, scalar } of nestedLinesIn(document)) {
    const needsEscapes =
      line.parentKey.endsWith('_env') && String(line.value).search(NOT_ASCII) >= 0;
    if (needsEscapes) scalar.type = 'QUOTE_DOUBLE';
  }

  const escaped = (unit: string): string =>
    `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return document
    .toString({ lineWidth: 0, doubleQuotedAsJSON: true })
    .replace(/^ *\w+: ".*"$/gm, line => line.replace(NOT_ASCII, escaped));
}

const unlessDefault = <T>(value: T, byDefault: T): T | undefined =>
  value === byDefault ? undefined : value;

/**
 * Returns the number of replicas, lowered with a note if the cluster is too small for it. StarRocks puts each replica
 * on another machine, and creates no table with more replicas than there are BEs.
 */
function replicationOf(
  { replicas, otherKeys }: ImportedCluster,
  entries: readonly PlainMapping[],
): { replicas: number; notes: string[] } {
  const requested = replicas ?? topLevelSchemas.default_replication_num.default;
  const backendCounts = entries
    .filter(({ be }) => be !== 'none')
    .map(({ be }) => Number(asPlainMapping(be)['count'] ?? 1));
  const machineCount = backendCounts.length;
  const limit =
    replicas === undefined ? machineCount : backendCounts.reduce((sum, count) => sum + count, 0);

  const isSharedData = otherKeys?.['shared_data'] !== undefined;
  if (requested <= limit || limit === 0 || isSharedData) return { replicas: requested, notes: [] };

  const lowered = replicas === undefined ? machineCount : `${machineCount} and not ${replicas}`;
  const reason = `only ${plural(machineCount, 'machine has', 'machines have')} a BE`;
  return {
    replicas: machineCount,
    notes: [`\`default_replication_num\` is ${lowered}, because ${reason}.`],
  };
}

const describeMachines = (
  { hosts, master_host }: Cluster,
  imported: ImportedCluster,
): ImportSuccess['machines'] =>
  hosts.map(({ address, fe, be }, position) => {
    const origins = imported.hosts[position]?.origins ?? {};
    const backendCount = be.filter(({ index }) => index !== 'cn').length;

    const nodes: string[] = [];
    if (fe !== null)
      nodes.push(`${address === master_host ? 'bootstrap' : fe.role} FE (${origins.fe})`);
    if (backendCount > 0)
      nodes.push(`${backendCount === 1 ? 'BE' : `${backendCount} BEs`} (${origins.be})`);
    if (backendCount < be.length) nodes.push(`CN (${origins.cn})`);
    return { address, nodesDescription: nodes.join(', ') };
  });

/** Keys whose entries in a host are merged with the entries in `defaults`, instead of replacing them all. */
const MERGED_KEYS: ReadonlySet<string> = new Set([
  'ports',
  'fe_conf',
  'be_conf',
  'fe_env',
  'be_env',
  'fe_secrets',
  'be_secrets',
  'fe_files',
  'be_files',
]);

/** The keys that `defaults` may have for all hosts, in the order in which they are written. */
const DEFAULTS_KEYS = [
  'deploy_dir',
  'be',
  'ports',
  'labels',
  'resources',
  'ulimits',
  'fe_conf',
  'be_conf',
  'fe_java_options',
  'be_java_options',
  'fe_env',
  'be_env',
  'fe_secrets',
  'be_secrets',
  'fe_files',
  'be_files',
  'extra_hosts',
  'run_as',
  'folders',
  'ssh',
];

/**
 * Shortens the host entries without changing their meaning: values that all machines share move into `defaults`, and an
 * entry with no other keys becomes a bare address.
 */
export function moveSharedSettingsToDefaults(entries: readonly PlainMapping[]): {
  readonly defaults: PlainMapping;
  readonly hosts: readonly unknown[];
} {
  const shared = withoutEmptyValues(
    Object.fromEntries(DEFAULTS_KEYS.map(key => [key, sharedValue(key, entries)])),
  );
  // If most machines have no FE, make that the default and mark the few that have one.
  const hasFewFes = entries.filter(({ fe }) => fe === 'none').length > entries.length / 2;

  const hosts = entries.map(entry => {
    const { address, fe, be, cn, ...otherKeys } = withoutSharedValues(entry, shared);
    const roleIfDefaultIsNone = fe === 'none' ? undefined : (fe ?? 'follower');
    const role = hasFewFes ? roleIfDefaultIsNone : fe;

    const shortEntry = withoutEmptyValues({ address, fe: role, be, cn, ...otherKeys });
    return Object.keys(shortEntry).length === 1 ? address : shortEntry;
  });

  return { defaults: { ...(hasFewFes && { fe: 'none' }), ...shared }, hosts };
}

function withoutSharedValues(entry: PlainMapping, shared: PlainMapping): PlainMapping {
  const ownKeys = Object.entries(entry).map(([key, value]) => {
    if (shared[key] === undefined || !appliesToHost(key, entry)) return [key, value];
    if (!MERGED_KEYS.has(key)) return [key, undefined];
    return [key, withoutSharedLines(asPlainMapping(value), asPlainMapping(shared[key]))];
  });
  return Object.fromEntries(ownKeys);
}

/** Returns the part of a key's value that all hosts share; undefined unless the key applies to two hosts or more. */
function sharedValue(key: string, entries: readonly PlainMapping[]): unknown {
  const [first, ...otherValues] = entries
    .filter(entry => appliesToHost(key, entry))
    .map(entry => entry[key]);
  if (otherValues.length === 0) return undefined;

  if (!MERGED_KEYS.has(key)) {
    const areAllEqual = otherValues.every(value => canonicalJson(value) === canonicalJson(first));
    return areAllEqual ? first : undefined;
  }

  const sharedLines = Object.entries(asPlainMapping(first)).filter(([name, value]) =>
    otherValues.every(lines => asPlainMapping(lines)[name] === value),
  );
  return Object.fromEntries(sharedLines);
}

/** Whether a key matters for a host. FE settings need an FE there; BE settings need a BE or a compute node. */
function appliesToHost(key: string, { fe, be, cn }: PlainMapping): boolean {
  if (key.startsWith('fe_')) return fe !== 'none';
  if (key === 'be') return be !== 'none';
  if (key.startsWith('be_') || key === 'ports') return be !== 'none' || cn !== undefined;
  return key !== 'resources' || fe !== 'none';
}

const withoutSharedLines = (lines: PlainMapping, shared: PlainMapping): PlainMapping =>
  Object.fromEntries(Object.entries(lines).filter(([name]) => !Object.hasOwn(shared, name)));

/** A `name: value` entry under a key such as `fe_conf`, in a host or in one of its BE instances. */
interface SettingLine {
  readonly parentKey: string;
  readonly name: string;
  readonly value: unknown;
}

const KEYS_WITH_LINES = /^((fe|be)_(conf|env|secrets)|folders|ulimits)$/;

/**
 * Whether an import may drop a setting that does not compile. It may if the cluster keeps its machines, its data and
 * its kind of storage without the setting.
 */
const isOptionalSetting = ({ parentKey, name }: SettingLine): boolean =>
  KEYS_WITH_LINES.test(parentKey) &&
  (parentKey === 'folders' ? name.endsWith('_log') : name !== 'run_mode');

/** Removes the settings that match `isTaken` from a host's entry and its BE instances, and returns both parts. */
function extractSettingLines(
  entry: PlainMapping,
  isTaken: (line: SettingLine) => boolean,
): { remainingEntry: PlainMapping; extractedLines: SettingLine[] } {
  const extractedLines: SettingLine[] = [];

  const remainingKeys = (keys: PlainMapping): PlainMapping => {
    const remaining = Object.entries(keys).map(([key, value]) => [key, remainingValue(key, value)]);
    return withoutEmptyValues(Object.fromEntries(remaining));
  };

  const remainingValue = (key: string, nested: unknown): unknown => {
    if (key === 'instances' && Array.isArray(nested)) return nested.map(remainingKeys);
    if (!isPlainMapping(nested)) return nested;
    if (key === 'be') return remainingKeys(nested);
    // An emptied `cn` becomes `true`, so that the compute node is not lost.
    if (key === 'cn') return trueIfEmpty(remainingKeys(nested));
    if (!KEYS_WITH_LINES.test(key)) return nested;

    const lines = Object.entries(nested).map(([name, value]) => ({ parentKey: key, name, value }));
    extractedLines.push(...lines.filter(isTaken));
    return Object.fromEntries(
      lines.filter(line => !isTaken(line)).map(({ name, value }) => [name, value]),
    );
  };

  return { remainingEntry: remainingKeys(entry), extractedLines };
}

const trueIfEmpty = (keys: PlainMapping): PlainMapping | true =>
  Object.keys(keys).length === 0 ? true : keys;

/**
 * Moves each secret of a host to `fe_secrets` or `be_secrets`, with the name of an environment variable in place of its
 * value, because cluster.yaml is committed to git.
 */
function withSecretsAsVariables(entry: PlainMapping): PlainMapping {
  const { remainingEntry, extractedLines } = extractSettingLines(
    entry,
    ({ parentKey, name, value }) =>
      /_(conf|env)$/.test(parentKey) && holdsSecret(name, String(value)),
  );

  const variables = (kind: string): PlainMapping =>
    Object.fromEntries(
      extractedLines
        .filter(({ parentKey }) => parentKey.startsWith(kind))
        .map(({ name }) => [name, suggestEnvName(name)]),
    );
  return withoutEmptyValues({
    ...remainingEntry,
    fe_secrets: variables('fe'),
    be_secrets: variables('be'),
  });
}

/** Returns notes that tell the user which environment variables to set for the secrets of the FEs and of the BEs. */
const secretNotes = (entries: readonly PlainMapping[]): string[] =>
  (['fe', 'be'] as const).flatMap(kind => {
    const variables = new Set(
      entries.flatMap(entry => Object.values(asPlainMapping(entry[`${kind}_secrets`]))),
    );
    const names = [...variables].join(', ');
    return names === ''
      ? []
      : [`Give the deploy the secrets of the ${kind.toUpperCase()}s as ${names}.`];
  });
