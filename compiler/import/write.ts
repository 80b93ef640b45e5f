/** The one writer of cluster.yaml for env files, topologies, inventories and running clusters. */
import { Document, isPair, isScalar, parseDocument, type Scalar, visit } from 'yaml';
import { abbreviateList, plural } from '../diagnostics/counted.ts';
import type { Diagnostic } from '../diagnostics/diagnostic.ts';
import { replaceControlCharacters } from '../diagnostics/visible.ts';
import { formatUnchecked } from '../forms/format.ts';
import type { Cluster } from '../model/cluster.ts';
import { defaultPort, type FePortName, fePortNames } from '../ports/names.ts';
import { readCluster } from '../read.ts';
import { RECOMMENDED_RELEASE } from '../releases/release-table.ts';
import { topLevelSchemas } from '../schema/cluster-yaml.ts';
import { lineNumberAt } from '../source/span.ts';
import { asPlainMapping, type PlainMapping, withoutEmptyValues } from './mapping.ts';
import {
  extractSettingLines,
  isOptionalSetting,
  type SettingLine,
  secretNotes,
  withSecretsAsVariables,
} from './setting-lines.ts';
import { factorOutDefaults } from './short-hosts.ts';

/** Where the import found each kind of node of a machine: `group fe`, `SHOW BACKENDS`. */
export type NodeOrigins = Readonly<Partial<Record<'fe' | 'be' | 'cn', string>>>;

export interface FoundHost {
  /** The machine's complete entry of `hosts`, with secrets still in plain text. */
  readonly entry: PlainMapping;
  readonly origins: NodeOrigins;
}

/** The cluster that an import found. A value is undefined if the source does not have it. */
export interface FoundCluster {
  /** The sentence at the top of the file: its source, and what that source cannot tell. */
  readonly title: string;
  readonly name?: string | undefined;
  readonly version: string | null;
  readonly hasPassword?: boolean;
  readonly master_host: string;
  readonly replicas?: number | undefined;
  readonly kafka_host?: string | undefined;
  readonly fe_ports: Readonly<Partial<Record<FePortName, number | undefined>>>;
  /** Further keys of the file, such as `images`. */
  readonly more?: PlainMapping;
  readonly hosts: readonly FoundHost[];
  readonly notes: readonly string[];
}

export interface ImportSuccess {
  /** A cluster.yaml that compiles. */
  readonly text: string;
  /** For each machine: the nodes that the compiler finds for it in the text, and where they came from. */
  readonly machines: readonly { readonly address: string; readonly nodes: string }[];
  /** Sentences about what the user must check or add. The text repeats them in its header. */
  readonly notes: readonly string[];
  readonly problems?: never;
}

export interface ImportFailure {
  readonly text: null;
  /** At least one sentence. */
  readonly problems: readonly string[];
  /** The text that does not compile, if the import got as far as writing one. */
  readonly draft?: string;
  readonly notes?: never;
}

export type ImportResult = ImportSuccess | ImportFailure;

/** Writes a cluster.yaml and compiles it. A setting that the compiler refuses is left out and named. */
export const writeClusterYaml = (found: FoundCluster): ImportResult =>
  writeUntilItCompiles(
    found,
    found.hosts.map(({ entry }) => withSecretsAsVariables(entry)),
  );

function writeUntilItCompiles(found: FoundCluster, entries: readonly PlainMapping[]): ImportResult {
  const replication = replicationOf(found, entries);
  const notes = [...new Set([...found.notes, ...replication.notes, ...secretNotes(entries)])];
  const text = header(found.title, notes) + body(found, entries, replication.replicas);
  const { cluster, diagnostics } = readCluster({ file: 'cluster.yaml', text, previous: undefined });
  // Normalize the values, which are still spelt as they were on the machines.
  if (cluster !== null) return { text: formatUnchecked(text), machines: machinesOf(cluster, found), notes };
  const errors = diagnostics.filter(({ severity }) => severity === 'error');
  const lines = optionalLines(text);
  const lasting = errors.filter(({ line }) => !lines.has(line));
  if (lasting.length > 0) return importFailure(lasting, text);
  let rest = entries;
  const leftOut: string[] = [];
  for (const { line, message } of errors) {
    const refused = lines.get(line);
    const all = rest.map(entry => extractSettingLines(entry, one => isSameLine(one, refused)));
    const hosts = all.filter(({ taken }) => taken.length > 0).map(one => String(one.rest['address']));
    if (hosts.length > 0)
      leftOut.push(`Not imported: ${refused?.key}.${refused?.name} of ${abbreviateList(hosts, 3)}. ${message}`);
    rest = all.map(one => one.rest);
  }
  if (leftOut.length === 0) return importFailure(errors, text);
  return writeUntilItCompiles({ ...found, notes: [...found.notes, ...leftOut] }, rest);
}

const isSameLine = (one: SettingLine, other: SettingLine | undefined): boolean =>
  one.key === other?.key && one.name === other.name && one.value === other.value;

const importFailure = (errors: readonly Diagnostic[], draft: string): ImportFailure => ({
  text: null,
  problems: errors.map(
    ({ line, message, hint }) => `At \`${draft.split('\n')[line - 1]?.trim()}\` in the draft: ${message} ${hint}`,
  ),
  draft,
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
        found.push({ line: { key: String(above.key), name: String(key), value: scalar.value }, scalar });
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

function body(found: FoundCluster, entries: readonly PlainMapping[], replicas: number): string {
  const { defaults, hosts } = factorOutDefaults(entries);
  const fePorts = fePortNames.map(name => [name, unlessDefault(found.fe_ports[name], defaultPort(name))]);
  const ports = withoutEmptyValues({ ...asPlainMapping(defaults['ports']), ...Object.fromEntries(fePorts) });
  const file = withoutEmptyValues({
    cluster: found.name ?? 'starrocks',
    starrocks: { version: found.version ?? RECOMMENDED_RELEASE, ...(found.hasPassword === true && { password: true }) },
    master_host: found.master_host,
    default_replication_num: unlessDefault(replicas, topLevelSchemas.default_replication_num.default),
    kafka_host: unlessDefault(found.kafka_host, topLevelSchemas.kafka_host.default),
    ...found.more,
    defaults: withoutEmptyValues({ ...defaults, ports }),
    hosts,
  });
  return yamlOf(file);
}

const NOT_ASCII = /[^\0-~]/g;

/** Variables may be in any language. The compiler takes their characters as they are only if they are escaped. */
function yamlOf(file: PlainMapping): string {
  const document = new Document(file, { aliasDuplicateObjects: false });
  for (const { line, scalar } of linesIn(document))
    if (line.key.endsWith('_env') && String(line.value).search(NOT_ASCII) >= 0) scalar.type = 'QUOTE_DOUBLE';
  const escaped = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return document
    .toString({ lineWidth: 0, doubleQuotedAsJSON: true })
    .replace(/^ *\w+: ".*"$/gm, line => line.replace(NOT_ASCII, escaped));
}

const unlessDefault = <T>(value: T, byDefault: T): T | undefined => (value === byDefault ? undefined : value);

/** StarRocks puts each replica on another machine, and creates no table with more replicas than there are BEs. */
function replicationOf(
  { replicas, more }: FoundCluster,
  entries: readonly PlainMapping[],
): { replicas: number; notes: string[] } {
  const wanted = replicas ?? topLevelSchemas.default_replication_num.default;
  const counts = entries.flatMap(({ be }) => (be === 'none' ? [] : [Number(asPlainMapping(be)['count'] ?? 1)]));
  const most = replicas === undefined ? counts.length : counts.reduce((sum, count) => sum + count, 0);
  if (wanted <= most || most === 0 || more?.['shared_data'] !== undefined) return { replicas: wanted, notes: [] };
  const is = replicas === undefined ? counts.length : `${counts.length} and not ${replicas}`;
  const reason = `only ${plural(counts.length, 'machine has', 'machines have')} a BE`;
  return { replicas: counts.length, notes: [`\`default_replication_num\` is ${is}, because ${reason}.`] };
}

const machinesOf = ({ hosts, master_host }: Cluster, found: FoundCluster): ImportSuccess['machines'] =>
  hosts.map(({ address, fe, be }, position) => {
    const origins = found.hosts[position]?.origins ?? {};
    const bes = be.filter(({ index }) => index !== 'cn').length;
    const nodes = [
      ...(fe === null ? [] : [`${address === master_host ? 'founding' : fe.role} FE (${origins.fe})`]),
      ...(bes === 0 ? [] : [`${bes === 1 ? 'BE' : `${bes} BEs`} (${origins.be})`]),
      ...(bes === be.length ? [] : [`CN (${origins.cn})`]),
    ];
    return { address, nodes: nodes.join(', ') };
  });
