/** Writes the cluster.yaml for every kind of import: from env files, topologies, inventories and running clusters. */

import { Document, isPair, isScalar, parseDocument, type Scalar, visit } from 'yaml';
import type { Diagnostic } from '../diagnostics/diagnostic.ts';
import { abbreviateList, plural, replaceControlCharacters } from '../diagnostics/message-text.ts';
import { canonicalJson } from '../emit/declared-digests.ts';
import { formatClusterYamlWithoutVerifying } from '../forms/format.ts';
import type { Cluster } from '../model/cluster.ts';
import { defaultPort, type FePortName, fePortNames } from '../ports/names.ts';
import { readCluster } from '../read.ts';
import { RECOMMENDED_RELEASE } from '../releases/release-table.ts';
import { holdsSecret, suggestEnvName } from '../rules/secret-detection.ts';
import { topLevelSchemas } from '../schema/cluster-yaml.ts';
import { lineNumberAt } from '../source/node.ts';
import { asPlainMapping, isPlainMapping, type PlainMapping, withoutEmptyValues } from './mapping.ts';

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
export const writeClusterYaml = (found: ImportedCluster, overrides: ImportOverrides = {}): ImportResult =>
  writeUntilItCompiles(
    { ...found, name: overrides.name ?? found.name },
    found.hosts.map(({ entry }) => withSecretsAsVariables(withSshLogin(entry, overrides))),
  );

function withSshLogin(entry: PlainMapping, { sshUser, sshPort }: ImportOverrides): PlainMapping {
  const { user = 'root', port = 22 } = asPlainMapping(entry['ssh']);
  return { ...entry, ssh: sshLoginKeys(sshUser ?? user, sshPort ?? port) };
}

/** Returns the keys of `ssh` that differ from root on port 22. Any other user needs sudo. */
const sshLoginKeys = (user: unknown, port: unknown): PlainMapping => ({
  ...(user !== 'root' && { user, sudo: true }),
  ...(port !== 22 && { port }),
});

function writeUntilItCompiles(found: ImportedCluster, entries: readonly PlainMapping[]): ImportResult {
  const replication = replicationOf(found, entries);
  const notes = [...new Set([...found.notes, ...replication.notes, ...secretNotes(entries)])];
  const text = header(found.headerComment, notes) + body(found, entries, replication.replicas);
  const { cluster, diagnostics } = readCluster({ file: 'cluster.yaml', text, previous: undefined });
  // Normalize the values, which are still spelt as they were on the machines.
  if (cluster !== null)
    return { clusterYaml: formatClusterYamlWithoutVerifying(text), machines: machinesOf(cluster, found), notes };
  const errors = diagnostics.filter(({ severity }) => severity === 'error');
  const lines = optionalLines(text);
  const lasting = errors.filter(({ line }) => !lines.has(line));
  if (lasting.length > 0) return importFailure(lasting, text);
  let rest = entries;
  const leftOut: string[] = [];
  for (const { line, message } of errors) {
    const refused = lines.get(line);
    const all = rest.map(entry => extractSettingLines(entry, one => isSameLine(one, refused)));
    const hosts = all
      .filter(({ extractedLines }) => extractedLines.length > 0)
      .map(one => String(one.remainingEntry['address']));
    if (hosts.length > 0)
      leftOut.push(`Not imported: ${refused?.parentKey}.${refused?.name} of ${abbreviateList(hosts, 3)}. ${message}`);
    rest = all.map(one => one.remainingEntry);
  }
  if (leftOut.length === 0) return importFailure(errors, text);
  return writeUntilItCompiles({ ...found, notes: [...found.notes, ...leftOut] }, rest);
}

const isSameLine = (one: SettingLine, other: SettingLine | undefined): boolean =>
  one.parentKey === other?.parentKey && one.name === other.name && one.value === other.value;

const importFailure = (errors: readonly Diagnostic[], uncompilableText: string): ImportFailure => ({
  clusterYaml: null,
  problems: errors.map(
    ({ line, message, hint }) =>
      `At \`${uncompilableText.split('\n')[line - 1]?.trim()}\` in the draft: ${message} ${hint}`,
  ),
  uncompilableText,
});

/** Returns the lines of the text that an import may leave out, by their numbers. */
const optionalLines = (text: string): Map<number, SettingLine> =>
  new Map(
    linesIn(parseDocument(text))
      .filter(({ line }) => isOptionalSetting(line))
      .map(({ line, scalar }) => [lineNumberAt(text, scalar.range?.[0] ?? 0), line]),
  );

/** Returns all `name: value` lines that are nested under a key. */
function linesIn(document: Document): { readonly line: SettingLine; readonly scalar: Scalar }[] {
  const found: { line: SettingLine; scalar: Scalar }[] = [];
  visit(document, {
    Pair(_, { key, value: scalar }, path) {
      const above = path.at(-2);
      if (isPair(above) && isScalar(scalar))
        found.push({ line: { parentKey: String(above.key), name: String(key), value: scalar.value }, scalar });
    },
  });
  return found;
}

const header = (title: string, notes: readonly string[]): string => {
  const lines = [
    'yaml-language-server: $schema=./compiler/cluster.schema.json',
    '$schema: ./compiler/cluster.schema.json',
    title,
    'Choose the name of the cluster now: it never changes later.',
    ...(notes.length === 0 ? [] : ['', 'To check:', ...notes.map(note => `- ${note}`)]),
  ];
  return `${lines.map(line => `# ${replaceControlCharacters(line)}`.trimEnd()).join('\n')}\n\n`;
};

function body(found: ImportedCluster, entries: readonly PlainMapping[], replicas: number): string {
  const { defaults, hosts } = moveSharedSettingsToDefaults(entries);
  const fePorts = fePortNames.map(name => [name, unlessDefault(found.fe_ports[name], defaultPort(name))]);
  const ports = withoutEmptyValues({ ...asPlainMapping(defaults['ports']), ...Object.fromEntries(fePorts) });
  const file = withoutEmptyValues({
    cluster: found.name ?? 'starrocks',
    starrocks: { version: found.version ?? RECOMMENDED_RELEASE, ...(found.hasPassword === true && { password: true }) },
    master_host: found.master_host,
    default_replication_num: unlessDefault(replicas, topLevelSchemas.default_replication_num.default),
    kafka_host: unlessDefault(found.kafka_host, topLevelSchemas.kafka_host.default),
    ...found.otherKeys,
    defaults: withoutEmptyValues({ ...defaults, ports }),
    hosts,
  });
  return yamlOf(file);
}

const NOT_ASCII = /[^\0-~]/g;

/**
 * Renders the file as YAML. Non-ASCII characters in environment variables are escaped, because the compiler keeps them
 * unchanged only in that form.
 */
function yamlOf(file: PlainMapping): string {
  const document = new Document(file, { aliasDuplicateObjects: false });
  for (const { line, scalar } of linesIn(document))
    if (line.parentKey.endsWith('_env') && String(line.value).search(NOT_ASCII) >= 0) scalar.type = 'QUOTE_DOUBLE';
  const escaped = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return document
    .toString({ lineWidth: 0, doubleQuotedAsJSON: true })
    .replace(/^ *\w+: ".*"$/gm, line => line.replace(NOT_ASCII, escaped));
}

const unlessDefault = <T>(value: T, byDefault: T): T | undefined => (value === byDefault ? undefined : value);

/**
 * Returns the number of replicas, lowered with a note if the cluster is too small for it. StarRocks puts each replica
 * on another machine, and creates no table with more replicas than there are BEs.
 */
function replicationOf(
  { replicas, otherKeys }: ImportedCluster,
  entries: readonly PlainMapping[],
): { replicas: number; notes: string[] } {
  const wanted = replicas ?? topLevelSchemas.default_replication_num.default;
  const counts = entries.flatMap(({ be }) => (be === 'none' ? [] : [Number(asPlainMapping(be)['count'] ?? 1)]));
  const most = replicas === undefined ? counts.length : counts.reduce((sum, count) => sum + count, 0);
  if (wanted <= most || most === 0 || otherKeys?.['shared_data'] !== undefined) return { replicas: wanted, notes: [] };
  const is = replicas === undefined ? counts.length : `${counts.length} and not ${replicas}`;
  const reason = `only ${plural(counts.length, 'machine has', 'machines have')} a BE`;
  return { replicas: counts.length, notes: [`\`default_replication_num\` is ${is}, because ${reason}.`] };
}

const machinesOf = ({ hosts, master_host }: Cluster, found: ImportedCluster): ImportSuccess['machines'] =>
  hosts.map(({ address, fe, be }, position) => {
    const origins = found.hosts[position]?.origins ?? {};
    const bes = be.filter(({ index }) => index !== 'cn').length;
    const nodes = [
      ...(fe === null ? [] : [`${address === master_host ? 'bootstrap' : fe.role} FE (${origins.fe})`]),
      ...(bes === 0 ? [] : [`${bes === 1 ? 'BE' : `${bes} BEs`} (${origins.be})`]),
      ...(bes === be.length ? [] : [`CN (${origins.cn})`]),
    ];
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
  const shared = withoutEmptyValues(Object.fromEntries(DEFAULTS_KEYS.map(key => [key, sharedValue(key, entries)])));
  // If most machines have no FE, make that the default and mark the few that have one.
  const hasFewFes = entries.filter(({ fe }) => fe === 'none').length > entries.length / 2;
  const hosts = entries.map(entry => {
    const own = Object.entries(entry).map(([key, value]) => {
      if (shared[key] === undefined || !appliesToHost(key, entry)) return [key, value];
      return [
        key,
        MERGED_KEYS.has(key) ? withoutSharedLines(asPlainMapping(value), asPlainMapping(shared[key])) : undefined,
      ];
    });
    const { address, fe, be, cn, ...others } = Object.fromEntries(own);
    const role = !hasFewFes ? fe : fe === 'none' ? undefined : (fe ?? 'follower');
    const short = withoutEmptyValues({ address, fe: role, be, cn, ...others });
    return Object.keys(short).length === 1 ? address : short;
  });
  return { defaults: { ...(hasFewFes && { fe: 'none' }), ...shared }, hosts };
}

function sharedValue(key: string, entries: readonly PlainMapping[]): unknown {
  const [first, ...others] = entries.filter(entry => appliesToHost(key, entry)).map(entry => entry[key]);
  if (others.length === 0) return undefined;
  if (!MERGED_KEYS.has(key))
    return others.every(other => canonicalJson(other) === canonicalJson(first)) ? first : undefined;
  const lines = Object.entries(asPlainMapping(first));
  return Object.fromEntries(
    lines.filter(([name, value]) => others.every(other => asPlainMapping(other)[name] === value)),
  );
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

/** One `name: value` entry under a key such as `fe_conf`, in a host or in one of its BE instances. */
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
  KEYS_WITH_LINES.test(parentKey) && (parentKey === 'folders' ? name.endsWith('_log') : name !== 'run_mode');

/** Removes the settings that match `isTaken` from a host's entry and its BE instances, and returns both parts. */
function extractSettingLines(
  entry: PlainMapping,
  isTaken: (line: SettingLine) => boolean,
): { remainingEntry: PlainMapping; extractedLines: SettingLine[] } {
  const taken: SettingLine[] = [];
  const restOf = (keys: PlainMapping): PlainMapping =>
    withoutEmptyValues(Object.fromEntries(Object.entries(keys).map(([key, value]) => [key, restBelow(key, value)])));
  const restBelow = (key: string, below: unknown): unknown => {
    if (key === 'instances' && Array.isArray(below)) return below.map(restOf);
    if (!isPlainMapping(below)) return below;
    if (key === 'be') return restOf(below);
    // An emptied `cn` becomes `true`, so that the compute node is not lost.
    if (key === 'cn') return orTrue(restOf(below));
    if (!KEYS_WITH_LINES.test(key)) return below;
    const lines = Object.entries(below).map(([name, value]) => ({ parentKey: key, name, value }));
    taken.push(...lines.filter(isTaken));
    return Object.fromEntries(lines.filter(line => !isTaken(line)).map(({ name, value }) => [name, value]));
  };
  return { remainingEntry: restOf(entry), extractedLines: taken };
}

const orTrue = (keys: PlainMapping): PlainMapping | true => Object.keys(keys).length === 0 || keys;

/**
 * Moves each secret of a host to `fe_secrets` or `be_secrets`, with the name of an environment variable in place of its
 * value, because cluster.yaml is committed to git.
 */
function withSecretsAsVariables(entry: PlainMapping): PlainMapping {
  const { remainingEntry, extractedLines } = extractSettingLines(
    entry,
    ({ parentKey, name, value }) => /_(conf|env)$/.test(parentKey) && holdsSecret(name, String(value)),
  );
  const variables = (kind: string): PlainMapping =>
    Object.fromEntries(
      extractedLines
        .filter(({ parentKey }) => parentKey.startsWith(kind))
        .map(({ name }) => [name, suggestEnvName(name)]),
    );
  return withoutEmptyValues({ ...remainingEntry, fe_secrets: variables('fe'), be_secrets: variables('be') });
}

/** Returns notes that tell the user which environment variables to set for the secrets of the FEs and of the BEs. */
const secretNotes = (entries: readonly PlainMapping[]): string[] =>
  (['fe', 'be'] as const).flatMap(kind => {
    const variables = new Set(entries.flatMap(entry => Object.values(asPlainMapping(entry[`${kind}_secrets`]))));
    const names = [...variables].join(', ');
    return names === '' ? [] : [`Give the deploy the secrets of the ${kind.toUpperCase()}s as ${names}.`];
  });
