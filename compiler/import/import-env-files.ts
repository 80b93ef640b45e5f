import { BE_PORT_VARIABLES } from '../emit/env-files.ts';
import { normalizeValueOfKind } from '../forms/value-kinds.ts';
import { type BePortName, bePortNames, defaultPort, type FePortName, fePortNames } from '../ports/names.ts';
import { knownConfKeys } from '../releases/known-settings.ts';
import { isReservedEnvName } from '../rules/environment.ts';
import { normalizeToAscii, ZERO_WIDTH_CHARACTERS } from '../source/file-characters.ts';
import { type PlainMapping, withoutEmptyValues } from './mapping.ts';
import { type ImportOverrides, type ImportResult, type ImportSourceByNodeKind, writeClusterYaml } from './write.ts';

/** An env file of KEY=value lines. */
interface EnvFile {
  readonly file: string;
  readonly values: Readonly<Record<string, string>>;
  /** The line number of each value, from 1. */
  readonly lineNumbersByKey: Readonly<Record<string, number>>;
  /** Numbers of the lines that are not KEY=value, or whose key a later line sets again. */
  readonly ignoredLineNumbers: readonly number[];
}

const assignment = /^\s*(?:(?:export|set)\s+)?([A-Za-z_]\w*)\s*=\s*(?:(?:"([^"]*)"|'([^']*)')\s*(?:#.*)?|(.*))$/;

/** Removes a trailing comment. As in a shell and in Compose, a `#` inside a word does not begin one. */
const withoutComment = (text: string): string => ` ${text}`.replace(/\s#.*$/, '').trim();

const kinds: readonly (readonly [keys: RegExp, kind: string])[] = [
  [/^(MASTER_HOST|MASTER_FE_HOST|LOCAL_HOST|HOST_IP|FE_HOST)$/, 'address'],
  [/_(PORT|NUM|INDEX)$/, 'whole'],
];

/** Converts an address or number to its canonical spelling, so that two spellings of one value compare as equal. */
function normalizeEnvValue(key: string, text: string): string {
  const kind = kinds.find(([keys]) => keys.test(key))?.[1];
  return (kind === undefined ? undefined : normalizeValueOfKind(kind, normalizeToAscii(text))) ?? text;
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
  for (const [index, line] of text
    .replace(/^\uFEFF/, '')
    .split(/\r?\n/)
    .entries()) {
    const [whole, key = '', double, single, plain] = assignment.exec(normalizePunctuation(line)) ?? [];
    const replaced = lineNumbers[key];
    if (replaced !== undefined) ignoredLineNumbers.push(replaced);
    if (whole !== undefined) {
      values[key] = normalizeEnvValue(key, double ?? single ?? withoutComment(plain ?? ''));
      lineNumbers[key] = index + 1;
    } else if (!/^\s*(#|$)/.test(line)) ignoredLineNumbers.push(index + 1);
  }
  return { file, values: { ...values }, lineNumbersByKey: { ...lineNumbers }, ignoredLineNumbers };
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
const envValuesInFiles = (files: readonly EnvFile[], ...keys: readonly string[]): EnvValueInFile[] =>
  files.flatMap(({ file, values }) =>
    keys.flatMap(key => (values[key] === undefined || values[key] === '' ? [] : [{ file, key, value: values[key] }])),
  );

/**
 * Returns the first of the values, which should all be equal, or undefined if there are none.
 * @param problems receives a sentence about the first two files that disagree, with their values
 */
function consistentEnvValue(all: readonly EnvValueInFile[], problems: string[]): string | undefined {
  const [first] = all;
  const other = all.find(({ value }) => value !== first?.value);
  if (first !== undefined && other !== undefined)
    problems.push(`${first.file} and ${other.file} disagree: ${describeClaim(first)}, and ${describeClaim(other)}.`);
  return first?.value;
}

const describeClaim = ({ file, key, value, isDefault }: EnvValueInFile): string =>
  `${key} is ${value} in ${file}${isDefault === true ? ' (the default)' : ''}`;

/**
 * Does the same as `consistentEnvValue` for whole numbers. Any other value is a problem, and the result is undefined.
 */
function consistentEnvNumber(all: readonly EnvValueInFile[], problems: string[]): number | undefined {
  const bad = all.find(({ value }) => !/^[0-9]{1,9}$/.test(value));
  if (bad === undefined) {
    const value = consistentEnvValue(all, problems);
    return value === undefined ? undefined : Number(value);
  }
  problems.push(`${bad.file}: ${bad.key} is "${bad.value}", but should be a number.`);
  return undefined;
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
  { file, lineNumbersByKey, ignoredLineNumbers }: EnvFile,
  used: ReadonlySet<string>,
): string[] {
  const keys = Object.entries(lineNumbersByKey);
  if (keys.length === 0 && ignoredLineNumbers.length === 0) return [`${file} has no settings, so the defaults apply.`];
  const others = keys.filter(([key]) => !used.has(key)).map(([key, line]): [number, string] => [line, key]);
  const all = [
    ...others,
    ...ignoredLineNumbers.map((line): [number, string] => [line, 'not KEY=value, or written again below']),
  ];
  if (all.length === 0) return [];
  const named = all.toSorted(([a], [b]) => a - b).map(([line, what]) => `line ${line} (${what})`);
  return [`${file}: not imported: ${named.join(', ')}.`];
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
const commonKeys = ['KAFKA_HOST', 'DEFAULT_REPLICATION_NUM', 'MASTER_HOST', 'MASTER_FE_HOST', 'CLUSTER', 'HOST_IP'];
const usedKeys = {
  appEnv: new Set([...commonKeys, 'LOCAL_HOST']),
  fe: new Set([...commonKeys, 'FE_INDEX', 'FE_ROLE', ...Object.values(feKeys).flat()]),
  be: new Set([...commonKeys, 'BE_INDEX', 'FE_HOST', 'FE_QUERY_PORT', ...Object.values(BE_PORT_VARIABLES)]),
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
  const machines = hosts.map(host => machineOf(host, problems));
  const conf = machines.find(({ appEnv }) => isConfFileText(appEnv));
  if (conf !== undefined) {
    const way =
      'Import the running cluster with --from ADDRESS, or paste these lines below `fe_conf` or `be_conf` in cluster.yaml.';
    return {
      clusterYaml: null,
      problems: [`${conf.appEnv.file} is a conf file of StarRocks, which names no machines. ${way}`],
    };
  }
  const files = machines.flatMap(({ appEnv, fe, be }) => [appEnv, ...(fe === null ? [] : [fe]), ...be]);
  const master = consistentEnvValue(envValuesInFiles(files, 'MASTER_HOST', 'MASTER_FE_HOST'), problems);
  if (master === undefined)
    problems.push(`MASTER_HOST is missing in ${hosts.map(({ appEnv }) => appEnv.file).join(', ')}.`);
  const replication = consistentEnvNumber(envValuesInFiles(files, 'DEFAULT_REPLICATION_NUM'), problems);
  const kafka = consistentEnvValue(envValuesInFiles(files, 'KAFKA_HOST'), problems);
  const name = consistentEnvValue(envValuesInFiles(files, 'CLUSTER'), problems);
  const fePorts = portsOfFes(machines, problems);
  const addresses = addressesOf(machines, master, problems);
  const found = machines.map((machine, index) => ({
    entry: { address: addresses[index], ...entryOf(machine, problems) },
    origins: originsOf(machine),
  }));
  if (master === undefined || problems.length > 0) return { clusterYaml: null, problems: [...new Set(problems)] };
  const cluster = {
    headerComment: title(version),
    name,
    version,
    master_host: master,
    replicas: replication,
    kafka_host: kafka,
    fe_ports: fePorts,
    hosts: found,
    notes: machines.flatMap(({ appEnv, fe, be, fe_env, be_env }) => [
      ...describeUnimportedLines(appEnv, usedKeys.appEnv),
      ...(fe === null ? [] : describeUnimportedLines(fe, new Set([...usedKeys.fe, ...Object.keys(fe_env)]))),
      ...be.flatMap(file => describeUnimportedLines(file, new Set([...usedKeys.be, ...Object.keys(be_env)]))),
    ]),
  };
  return writeClusterYaml(cluster, overrides);
}

const isConfFileText = ({ values }: EnvFile): boolean =>
  values['LOCAL_HOST'] === undefined &&
  Object.keys(values).some(key => knownConfKeys.fe_conf.has(key) || knownConfKeys.be_conf.has(key));

/**
 * Returns `fe`, `be`, `be-1` … for a service's env file, else undefined. Accepts `.env.txt`: Windows hides the `.txt`.
 */
export const serviceOfEnvFile = (file: string): string | undefined =>
  /(?:^|[/\\])starrocks-(fe|be(?:-[1-9][0-9]*)?)\.env(?:\.txt)?$/i.exec(file)?.[1]?.toLowerCase();

function machineOf({ appEnv, serviceEnvs }: HostEnvFiles, problems: string[]): Machine {
  const of = (name: string): EnvFile | null => {
    const found = serviceEnvs.find(({ file }) => serviceOfEnvFile(file) === name);
    return found === undefined ? null : parseEnvFile(found.file, found.text);
  };
  const bes = serviceEnvs.filter(({ file }) => serviceOfEnvFile(file)?.startsWith('be')).length;
  const be = Array.from({ length: bes }, (_, index) => of(index === 0 ? 'be' : `be-${index}`));
  const gap = be.indexOf(null);
  if (gap >= 0)
    problems.push(
      `Beside ${appEnv.file}, starrocks-be${gap === 0 ? '' : `-${gap}`}.env is missing, but a later instance has its file.`,
    );
  const found = { fe: of('fe'), be: be.flatMap(file => file ?? []) };
  return {
    appEnv: parseEnvFile(appEnv.file, appEnv.text),
    ...found,
    fe_env: userAddedEnvVariables(found.fe === null ? [] : [found.fe], usedKeys.fe),
    be_env: userAddedEnvVariables(found.be, usedKeys.be),
  };
}

/** Returns the FE ports, which must be the same on all FEs. */
function portsOfFes(machines: readonly Machine[], problems: string[]): Partial<Record<FePortName, number>> {
  const fes = machines.flatMap(({ fe }) => fe ?? []);
  const bes = machines.flatMap(({ be }) => be);
  const ports: Partial<Record<FePortName, number>> = {};
  for (const name of fePortNames) {
    const [key] = feKeys[name];
    const silent = fes.filter(({ values }) => values[key] === undefined);
    const implied = silent.map(
      ({ file }): EnvValueInFile => ({ file, key, value: String(defaultPort(name)), isDefault: true }),
    );
    const asked = name === 'query_port' ? envValuesInFiles(bes, 'FE_QUERY_PORT') : [];
    const port = consistentEnvNumber([...envValuesInFiles(fes, ...feKeys[name]), ...implied, ...asked], problems);
    if (port !== undefined) ports[name] = port;
  }
  return ports;
}

function addressesOf(machines: readonly Machine[], master: string | undefined, problems: string[]): string[] {
  const seen = new Map<string, string>();
  for (const { appEnv, fe, be } of machines) {
    const address = consistentEnvValue(
      [
        ...envValuesInFiles([appEnv], 'LOCAL_HOST'),
        ...envValuesInFiles([...(fe === null ? [] : [fe]), ...be], 'HOST_IP'),
      ],
      problems,
    );
    const written = appEnv.values['LOCAL_HOST'];
    if (written === '')
      problems.push(`LOCAL_HOST has no value in ${appEnv.file}, line ${appEnv.lineNumbersByKey['LOCAL_HOST']}.`);
    if (written === undefined) {
      const unread =
        appEnv.ignoredLineNumbers.length === 0 ? '' : ` Not KEY=value: line ${appEnv.ignoredLineNumbers.join(', ')}.`;
      problems.push(`${appEnv.file} has no LOCAL_HOST.${unread}`);
    }
    const other = seen.get(address ?? '');
    if (address === undefined) continue;
    if (other !== undefined) problems.push(`${other} and ${appEnv.file} disagree: LOCAL_HOST is ${address} in both.`);
    seen.set(address, appEnv.file);
    if (fe?.values['FE_INDEX'] === '0' && address !== master)
      problems.push(
        `${fe.file} and ${appEnv.file} disagree: FE_INDEX is 0 in one, and MASTER_HOST is ${master} in the other.`,
      );
  }
  if (master !== undefined && !seen.has(master) && machines.every(({ appEnv }) => appEnv.values['LOCAL_HOST']))
    problems.push(`MASTER_HOST is ${master}, but no file has it as LOCAL_HOST: name the app.env of that machine too.`);
  return machines.map(({ appEnv }) => appEnv.values['LOCAL_HOST'] ?? '');
}

/**
 * Returns the file in which the machine's FE and its BE were found. A machine with only an app.env gets both from it.
 */
const originsOf = ({ appEnv, fe, be }: Machine): ImportSourceByNodeKind => ({
  fe: (fe ?? appEnv).file,
  be: (be[0] ?? appEnv).file,
});

function entryOf({ fe, be, fe_env, be_env }: Machine, problems: string[]): PlainMapping {
  if (fe === null && be.length === 0) return {};
  const [first, ...more] = be;
  const ports = first === undefined ? {} : portsOfBe(first, problems);
  const others = more.map(file => ({ ports: { ...allDefaults(), ...portsOfBe(file, problems) } }));
  return withoutEmptyValues({
    fe: fe === null ? 'none' : isObserver(fe, problems) ? 'observer' : undefined,
    be:
      first === undefined ? 'none' : others.length === 0 ? undefined : { count: be.length, instances: [{}, ...others] },
    ports,
    fe_env,
    be_env,
  });
}

function isObserver({ file, values }: EnvFile, problems: string[]): boolean {
  const role = values['FE_ROLE']?.toLowerCase() ?? 'follower';
  if (role !== 'observer' && role !== 'follower')
    problems.push(`${file}: FE_ROLE is "${values['FE_ROLE']}", but should be follower or observer.`);
  return role === 'observer';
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

const allDefaults = (): Record<BePortName, number> =>
  Object.fromEntries(bePortNames.map(name => [name, defaultPort(name)])) as Record<BePortName, number>;
