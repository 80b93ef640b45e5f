import { BE_PORT_VARIABLES } from '../emit/env-files.ts';
import { normalizeValueOfKind } from '../forms/value-kinds.ts';
import {
  type BePortName,
  bePortNames,
  defaultPort,
  type FePortName,
  fePortNames,
} from '../ports/names.ts';
import { isKnownConfKey } from '../releases/known-settings.ts';
import { isReservedEnvName } from '../rules/environment.ts';
import { normalizeToAscii, ZERO_WIDTH_CHARACTERS } from '../source/file-characters.ts';
import { type PlainMapping, withoutEmptyValues } from './mapping.ts';
import {
  type ImportOverrides,
  type ImportResult,
  type ImportSourceByNodeKind,
  writeClusterYamlOfFile,
} from './write.ts';

/** An env file of KEY=value lines. */
interface EnvFile {
  readonly file: string;
  readonly values: Readonly<Record<string, string>>;
  /** The line number of each value, from 1. */
  readonly lineNumbersByKey: Readonly<Record<string, number>>;
  /** Numbers of the lines that are not KEY=value. */
  readonly ignoredLineNumbers: readonly number[];
  /** The lines whose key a later line sets again. */
  readonly replacedLines: readonly { readonly line: number; readonly key: string }[];
}

const ASSIGNMENT =
  /^\s*(?:(?:export|set)\s+)?([A-Za-z_]\w*)\s*=\s*(?:(?:"([^"]*)"|'([^']*)')\s*(?:#.*)?|(.*))$/;

/** Removes a trailing comment. As in a shell and in Compose, a `#` inside a word does not begin one. */
const withoutComment = (text: string): string => ` ${text}`.replace(/\s#.*$/, '').trim();

const VALUE_KINDS: readonly (readonly [keys: RegExp, kind: string])[] = [
  [/^(MASTER_HOST|MASTER_FE_HOST|LOCAL_HOST|HOST_IP|FE_HOST)$/, 'address'],
  [/_(PORT|NUM|INDEX)$/, 'whole'],
];

/** Converts an address or number to its canonical spelling, so that two spellings of one value compare as equal. */
function normalizeEnvValue(key: string, text: string): string {
  const kind = VALUE_KINDS.find(([keys]) => keys.test(key))?.[1];
  if (kind === undefined) return text;

  return normalizeValueOfKind(kind, normalizeToAscii(text)) ?? text;
}

/**
 * Replaces Unicode look-alikes of ASCII in a line's key, `=` and quotes. It leaves them in the value, which may be in
 * any language.
 */
const normalizePunctuation = (line: string): string =>
  line
    .replaceAll(ZERO_WIDTH_CHARACTERS, '')
    .replace(/^[^=＝]*[=＝]/, normalizeToAscii)
    .replace(/(?<==\s*)[“”„‘’＂](.*)[“”‘’＂](?=\s*([#＃].*)?$)/, '"$1"')
    .replace(/(?<="\s*)＃.*$/, '');

/**
 * Reads KEY=value lines as people write them: with `export` or `set`, with quotes around the value, and with comments.
 */
export function parseEnvFile(file: string, text: string): EnvFile {
  // Without a prototype, so that a variable may have the name `constructor`.
  const values: Record<string, string> = Object.create(null);
  const lineNumbers: Record<string, number> = Object.create(null);
  const ignoredLineNumbers: number[] = [];
  const replacedLines: { line: number; key: string }[] = [];

  const lines = text.replace(/^\uFEFF/, '').split(/\r?\n/);
  for (const [index, line] of lines.entries()) {
    const match = ASSIGNMENT.exec(normalizePunctuation(line));
    if (match === null) {
      const isCommentOrEmpty = /^\s*(#|$)/.test(line);
      if (!isCommentOrEmpty) ignoredLineNumbers.push(index + 1);
      continue;
    }

    const [, key = '', doubleQuoted, singleQuoted, plain = ''] = match;
    const replacedLineNumber = lineNumbers[key];
    if (replacedLineNumber !== undefined) replacedLines.push({ line: replacedLineNumber, key });
    values[key] = normalizeEnvValue(key, doubleQuoted ?? singleQuoted ?? withoutComment(plain));
    lineNumbers[key] = index + 1;
  }

  return {
    file,
    values: { ...values },
    lineNumbersByKey: { ...lineNumbers },
    ignoredLineNumbers,
    replacedLines,
  };
}

/** The value that a file gives to a key. */
interface EnvValueInFile {
  readonly file: string;
  readonly key: string;
  readonly value: string;
  /** True if the file lacks the key, so that the default applies. */
  readonly isDefault?: boolean;
}

/** Returns the values that the files give to any of the keys. An empty value counts as not set. */
const envValuesInFiles = (
  files: readonly EnvFile[],
  ...keys: readonly string[]
): EnvValueInFile[] =>
  files.flatMap(({ file, values }) =>
    keys.flatMap(key =>
      values[key] === undefined || values[key] === '' ? [] : [{ file, key, value: values[key] }],
    ),
  );

/**
 * Returns the first of the values, which should all be equal, or undefined if there are none.
 * @param problems receives a sentence about the first two files that disagree, with their values
 */
function consistentEnvValue(
  claims: readonly EnvValueInFile[],
  problems: string[],
): string | undefined {
  const [first] = claims;
  if (first === undefined) return undefined;

  const differing = claims.find(({ value }) => value !== first.value);
  if (differing !== undefined)
    problems.push(
      `${first.file} and ${differing.file} disagree: ${describeClaim(first)}, and ${describeClaim(differing)}.`,
    );
  return first.value;
}

const describeClaim = ({ file, key, value, isDefault }: EnvValueInFile): string =>
  `${key} is ${value} in ${file}${isDefault === true ? ' (the default)' : ''}`;

/**
 * Does the same as `consistentEnvValue` for whole numbers. Any other value is a problem, and the result is undefined.
 */
function consistentEnvNumber(
  claims: readonly EnvValueInFile[],
  problems: string[],
): number | undefined {
  const invalid = claims.find(({ value }) => !/^[0-9]{1,9}$/.test(value));
  if (invalid !== undefined) {
    problems.push(`${invalid.file}: ${invalid.key} is "${invalid.value}", but should be a number.`);
    return undefined;
  }

  const value = consistentEnvValue(claims, problems);
  return value === undefined ? undefined : Number(value);
}

type ContainerEnv = Readonly<Record<string, string>>;

/**
 * Returns the variables that somebody has added for StarRocks itself, such as TZ, with the same value in every file.
 * @param files env files of the FE, or of all BEs, of one machine
 * @param used the keys that the import reads as settings
 */
function userAddedEnvVariables(files: readonly EnvFile[], used: ReadonlySet<string>): ContainerEnv {
  const [first] = files;
  return Object.fromEntries(
    Object.entries(first?.values ?? {}).filter(
      ([name, value]) =>
        !used.has(name.toUpperCase()) &&
        !isReservedEnvName(name) &&
        files.every(({ values }) => values[name] === value),
    ),
  );
}

/**
 * Lists the lines that the import leaves out, for the user to check, but not their values: some are passwords.
 * @param used the keys that the import reads in a file of this kind
 * @returns one sentence or none
 */
function describeUnimportedLines(
  { file, lineNumbersByKey, ignoredLineNumbers, replacedLines }: EnvFile,
  used: ReadonlySet<string>,
): string[] {
  const keys = Object.entries(lineNumbersByKey);
  if (keys.length === 0 && ignoredLineNumbers.length === 0)
    return [`${file} has no settings, so the defaults apply.`];

  const unimported = [
    ...keys.filter(([key]) => !used.has(key)).map(([key, line]) => ({ line, label: key })),
    ...ignoredLineNumbers.map(line => ({ line, label: 'not KEY=value' })),
    ...replacedLines.map(({ line, key }) => ({
      line,
      label: `${key}, which line ${lineNumbersByKey[key]} sets again: delete the wrong one`,
    })),
  ];
  if (unimported.length === 0) return [];

  const descriptions = unimported
    .toSorted((a, b) => a.line - b.line)
    .map(({ line, label }) => `line ${line} (${label})`);
  return [`${file}: not imported: ${descriptions.join(', ')}.`];
}

interface TextFile {
  readonly file: string;
  readonly text: string;
}

/** The env files of a host that somebody keeps by hand. */
export interface HostEnvFiles {
  /** The host's app.env, with KAFKA_HOST, DEFAULT_REPLICATION_NUM, MASTER_HOST and LOCAL_HOST. */
  readonly appEnv: TextFile;
  /**
   * The env files of the host's services: starrocks-fe.env, starrocks-be.env, starrocks-be-1.env and so on. If there
   * are none, the import assumes an FE and a BE with the default ports.
   */
  readonly serviceEnvs: readonly TextFile[];
}

interface Machine {
  readonly appEnv: EnvFile;
  readonly fe: EnvFile | null;
  /** The env files of the machine's BEs, in the order of their instance numbers. */
  readonly be: readonly EnvFile[];
  readonly fe_env: ContainerEnv;
  readonly be_env: ContainerEnv;
}

const feKeys: Readonly<Record<FePortName, readonly [string, ...string[]]>> = {
  http_port: ['HTTP_PORT'],
  rpc_port: ['RPC_PORT'],
  query_port: ['FE_QUERY_PORT', 'MASTER_FE_QUERY_PORT'],
  edit_log_port: ['EDIT_LOG_PORT', 'MASTER_FE_EDIT_LOG_PORT'],
};

/** Keys that any of the files may have; some repeat the value of another key. */
const commonKeys = [
  'KAFKA_HOST',
  'DEFAULT_REPLICATION_NUM',
  'MASTER_HOST',
  'MASTER_FE_HOST',
  'CLUSTER',
  'HOST_IP',
];
const usedKeys = {
  appEnv: new Set([...commonKeys, 'LOCAL_HOST']),
  fe: new Set([
    ...commonKeys,
    'FE_INDEX',
    'FE_ROLE',
    'FE_HEAP_MIB',
    ...Object.values(feKeys).flat(),
  ]),
  be: new Set([
    ...commonKeys,
    'BE_INDEX',
    'BE_MEM_LIMIT',
    'FE_HOST',
    'FE_QUERY_PORT',
    ...Object.values(BE_PORT_VARIABLES),
  ]),
};

const title = (version: string | null): string =>
  `Imported from env files, which do not say everything: check ${version === null ? 'the StarRocks version that runs there, ' : ''}data folders and memory limits.`;

/**
 * Turns env files that somebody keeps by hand into a cluster.yaml.
 * @param version the release that runs there, or null if nobody named it
 * @returns the text, or a problem for every contradiction and gap, with the files and the values
 */
export function importEnvFiles(
  hosts: readonly HostEnvFiles[],
  version: string | null = null,
  overrides: ImportOverrides = {},
): ImportResult {
  const problems: string[] = [];
  const machines = hosts.map(host => readMachine(host, problems));
  const confFile = machines.map(({ appEnv }) => appEnv).find(isConfFileText);
  if (confFile !== undefined) return { clusterYaml: null, problems: [confFileProblem(confFile)] };

  const files = machines.flatMap(({ appEnv, fe, be }) => [
    appEnv,
    ...(fe === null ? [] : [fe]),
    ...be,
  ]);
  const master = consistentEnvValue(
    envValuesInFiles(files, 'MASTER_HOST', 'MASTER_FE_HOST'),
    problems,
  );
  if (master === undefined)
    problems.push(
      `MASTER_HOST is missing in ${hosts.map(({ appEnv }) => appEnv.file).join(', ')}.`,
    );

  const replicas = consistentEnvNumber(
    envValuesInFiles(files, 'DEFAULT_REPLICATION_NUM'),
    problems,
  );
  const kafkaHost = consistentEnvValue(envValuesInFiles(files, 'KAFKA_HOST'), problems);
  const name = consistentEnvValue(envValuesInFiles(files, 'CLUSTER'), problems);
  const fePorts = portsOfFes(machines, problems);
  const addresses = addressesOf(machines, master, problems);
  const importedHosts = machines.map((machine, index) => ({
    entry: { address: addresses[index], ...hostEntryOf(machine, problems) },
    origins: originsOf(machine),
  }));
  if (master === undefined || problems.length > 0)
    return { clusterYaml: null, problems: [...new Set(problems)] };

  const cluster = {
    headerComment: title(version),
    name,
    version,
    master_host: master,
    replicas,
    kafka_host: kafkaHost,
    fe_ports: fePorts,
    hosts: importedHosts,
    notes: machines.flatMap(unimportedLineNotes),
  };
  return writeClusterYamlOfFile(cluster, overrides);
}

function unimportedLineNotes({ appEnv, fe, be, fe_env, be_env }: Machine): string[] {
  const usedFeKeys = new Set([...usedKeys.fe, ...Object.keys(fe_env)]);
  const usedBeKeys = new Set([...usedKeys.be, ...Object.keys(be_env)]);

  return [
    ...describeUnimportedLines(appEnv, usedKeys.appEnv),
    ...(fe === null ? [] : describeUnimportedLines(fe, usedFeKeys)),
    ...be.flatMap(file => describeUnimportedLines(file, usedBeKeys)),
  ];
}

function confFileProblem({ file }: EnvFile): string {
  const hint =
    'Import the running cluster with --from ADDRESS, or paste these lines below `fe_conf` or `be_conf` in cluster.yaml.';
  return `${file} is a conf file of StarRocks, which names no machines. ${hint}`;
}

const isConfFileText = ({ values }: EnvFile): boolean =>
  values['LOCAL_HOST'] === undefined &&
  Object.keys(values).some(key => isKnownConfKey('fe_conf', key) || isKnownConfKey('be_conf', key));

/**
 * Returns `fe`, `be`, `be-1` … for a service's env file, else undefined. Accepts `.env.txt`: Windows hides the `.txt`.
 */
export const serviceOfEnvFile = (file: string): string | undefined =>
  /(?:^|[/\\])starrocks-(fe|be(?:-[1-9][0-9]*)?)\.env(?:\.txt)?$/i.exec(file)?.[1]?.toLowerCase();

function readMachine({ appEnv, serviceEnvs }: HostEnvFiles, problems: string[]): Machine {
  const parseServiceEnv = (service: string): EnvFile | null => {
    const source = serviceEnvs.find(({ file }) => serviceOfEnvFile(file) === service);
    return source === undefined ? null : parseEnvFile(source.file, source.text);
  };

  const backendCount = serviceEnvs.filter(({ file }) =>
    serviceOfEnvFile(file)?.startsWith('be'),
  ).length;
  const instances = Array.from({ length: backendCount }, (_, index) =>
    parseServiceEnv(index === 0 ? 'be' : `be-${index}`),
  );
  const gap = instances.indexOf(null);
  if (gap >= 0)
    problems.push(
      `Beside ${appEnv.file}, starrocks-be${gap === 0 ? '' : `-${gap}`}.env is missing, but a later instance has its file.`,
    );

  const fe = parseServiceEnv('fe');
  const be = instances.filter(file => file !== null);
  return {
    appEnv: parseEnvFile(appEnv.file, appEnv.text),
    fe,
    be,
    fe_env: userAddedEnvVariables(fe === null ? [] : [fe], usedKeys.fe),
    be_env: userAddedEnvVariables(be, usedKeys.be),
  };
}

/** Returns the FE ports, which must be the same on all FEs. */
function portsOfFes(
  machines: readonly Machine[],
  problems: string[],
): Partial<Record<FePortName, number>> {
  const feFiles = machines.flatMap(({ fe }) => fe ?? []);
  const beFiles = machines.flatMap(({ be }) => be);
  const ports: Partial<Record<FePortName, number>> = {};

  for (const name of fePortNames) {
    const [key] = feKeys[name];
    const written = envValuesInFiles(feFiles, ...feKeys[name]);
    const implied = feFiles
      .filter(({ values }) => values[key] === undefined)
      .map(
        ({ file }): EnvValueInFile => ({
          file,
          key,
          value: String(defaultPort(name)),
          isDefault: true,
        }),
      );
    const usedByBackends = name === 'query_port' ? envValuesInFiles(beFiles, 'FE_QUERY_PORT') : [];

    const port = consistentEnvNumber([...written, ...implied, ...usedByBackends], problems);
    if (port !== undefined) ports[name] = port;
  }

  return ports;
}

function addressesOf(
  machines: readonly Machine[],
  master: string | undefined,
  problems: string[],
): string[] {
  const filesByAddress = new Map<string, string>();

  for (const machine of machines) {
    const address = addressOf(machine, problems);
    if (address === undefined) continue;

    const { appEnv, fe } = machine;
    const earlierFile = filesByAddress.get(address);
    if (earlierFile !== undefined)
      problems.push(
        `${earlierFile} and ${appEnv.file} disagree: LOCAL_HOST is ${address} in both.`,
      );
    filesByAddress.set(address, appEnv.file);

    if (fe?.values['FE_INDEX'] === '0' && address !== master)
      problems.push(
        `${fe.file} and ${appEnv.file} disagree: FE_INDEX is 0 in one, and MASTER_HOST is ${master} in the other.`,
      );
  }

  const addresses = machines.map(({ appEnv }) => appEnv.values['LOCAL_HOST'] ?? '');
  const isMasterMissing = master !== undefined && !filesByAddress.has(master);
  if (isMasterMissing && !addresses.includes(''))
    problems.push(
      `MASTER_HOST is ${master}, but no file has it as LOCAL_HOST: name the app.env of that machine too.`,
    );
  return addresses;
}

/** Returns the address that a machine's files give. A missing or empty LOCAL_HOST is a problem. */
function addressOf({ appEnv, fe, be }: Machine, problems: string[]): string | undefined {
  const serviceFiles = fe === null ? be : [fe, ...be];
  const claims = [
    ...envValuesInFiles([appEnv], 'LOCAL_HOST'),
    ...envValuesInFiles(serviceFiles, 'HOST_IP'),
  ];
  const address = consistentEnvValue(claims, problems);

  const { file, values, lineNumbersByKey, ignoredLineNumbers } = appEnv;
  if (values['LOCAL_HOST'] === '')
    problems.push(`LOCAL_HOST has no value in ${file}, line ${lineNumbersByKey['LOCAL_HOST']}.`);
  if (values['LOCAL_HOST'] === undefined) {
    const unread =
      ignoredLineNumbers.length === 0
        ? ''
        : ` Not KEY=value: line ${ignoredLineNumbers.join(', ')}.`;
    problems.push(`${file} has no LOCAL_HOST.${unread}`);
  }

  return address;
}

/**
 * Returns the file in which the machine's FE and its BE were found. A machine with only an app.env gets both from it.
 */
const originsOf = ({ appEnv, fe, be }: Machine): ImportSourceByNodeKind => ({
  fe: (fe ?? appEnv).file,
  be: (be[0] ?? appEnv).file,
});

function hostEntryOf({ fe, be, fe_env, be_env }: Machine, problems: string[]): PlainMapping {
  if (fe === null && be.length === 0) return {};

  const [firstFile, ...furtherFiles] = be;
  const ports = firstFile === undefined ? {} : portsOfBe(firstFile, problems);
  const limitOf = (file: EnvFile | undefined) =>
    withoutEmptyValues({ mem_limit: file?.values['BE_MEM_LIMIT'] || undefined });
  const furtherInstances = furtherFiles.map(file => ({
    ...limitOf(file),
    ports: { ...defaultBePorts(), ...portsOfBe(file, problems) },
  }));
  const backends =
    be.length > 1
      ? { count: be.length, instances: [limitOf(firstFile), ...furtherInstances] }
      : limitOf(firstFile);
  const heapMib = consistentEnvNumber(
    envValuesInFiles(fe === null ? [] : [fe], 'FE_HEAP_MIB'),
    problems,
  );

  return withoutEmptyValues({
    fe: fe === null ? 'none' : roleUnlessFollower(fe, problems),
    be: firstFile === undefined ? 'none' : backends,
    ports,
    resources: heapMib === undefined ? undefined : { fe_heap: `${heapMib}M` },
    fe_env,
    be_env,
  });
}

function roleUnlessFollower({ file, values }: EnvFile, problems: string[]): 'observer' | undefined {
  const role = values['FE_ROLE']?.toLowerCase() ?? 'follower';
  if (role !== 'observer' && role !== 'follower')
    problems.push(
      `${file}: FE_ROLE is "${values['FE_ROLE']}", but should be follower or observer.`,
    );
  return role === 'observer' ? role : undefined;
}

/** Returns the BE ports that are not StarRocks' defaults. */
function portsOfBe(file: EnvFile, problems: string[]): Partial<Record<BePortName, number>> {
  const ports: Partial<Record<BePortName, number>> = {};
  for (const name of bePortNames) {
    const port = consistentEnvNumber(envValuesInFiles([file], BE_PORT_VARIABLES[name]), problems);
    if (port !== undefined && port !== defaultPort(name)) ports[name] = port;
  }
  return ports;
}

const defaultBePorts = (): Record<BePortName, number> =>
  Object.fromEntries(bePortNames.map(name => [name, defaultPort(name)])) as Record<
    BePortName,
    number
  >;
