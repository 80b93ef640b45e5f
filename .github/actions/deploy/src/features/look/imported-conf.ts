import { HTTP_LOGIN_KEY } from '#compiler/contract/http-login.ts';
import { auditFilesPerDay, renderBeConf, renderFeConf } from '#compiler/emit/conf.ts';
import { replacedDefaultsNote, stockLogRetention } from '#compiler/import/stock-values.ts';
import {
  type JvmOptionProblem,
  javaVersionOf,
  jvmOptionProblems,
} from '#compiler/releases/java.ts';
import { whyConfKeyIsForbidden } from '#compiler/rules/conf.ts';
import { isEnvVariableName, secretProperties } from '#compiler/rules/secret-detection.ts';
import { isStorageKey } from '#compiler/rules/storage-conf.ts';
import { jvmOptionsInConf } from '../../diagnose/container-differences.ts';
import { heapMib, javaOptionsOf } from '../../planner/world/settings/java-options.ts';
import { parseCompiledConf } from '../../planner/world/settings/parse-conf.ts';
import type { RunningNode } from '../../remote/machine/observation/inventory-types.ts';
import type { SettingValues } from '../../remote/starrocks/survey-types.ts';
import { type HostImportContext, parseRunningNodeConf } from './import-context.ts';

type ConfEntries = Readonly<Record<string, string | number | boolean>>;

type ConfKind = 'fe' | 'be';

/** The settings of a running node. */
interface NodeSettings {
  readonly kind: ConfKind;
  /** Such as `the FE on 10.0.0.1`. */
  readonly nodeText: string;
  /** The lines of its conf file, or else the settings that it reports as changed. All others have StarRocks' defaults. */
  readonly settings: SettingValues;
  /** Absent if nobody saw the node on its machine. */
  readonly starRocksHome: string | undefined;
  /** Whether the value is StarRocks' default, which needs no line unless the compiler writes another one. */
  readonly isDefault?: (name: string, value: string) => boolean;
}

/** Returns the lines that the compiler writes for every cluster of this release, with their variables unfilled. */
const compiledConf = (kind: ConfKind, release: string, env = {}): ReadonlyMap<string, string> =>
  parseCompiledConf((kind === 'fe' ? renderFeConf : renderBeConf)({}, null, release), env);

/**
 * Converts a node's settings into the `fe_conf` or `be_conf` of cluster.yaml. Each value that the compiled file would
 * change is either among these entries, or named in a note.
 * @returns null if no entry is needed
 */
export function importConf(
  node: NodeSettings,
  context: Pick<HostImportContext, 'release' | 'addNote'>,
): ConfEntries | null {
  const { kind, isDefault = () => false } = node;
  const settings = { ...stockLogRetention(kind, context.release), ...node.settings };
  const compiled = new Map(compiledConf(kind, context.release));
  // Without its own line, a BE would lose the login as soon as a deploy sees somebody who reads its metrics.
  const isAsCompiled = (name: string, value: string): boolean =>
    compiled.get(name) === value && name !== HTTP_LOGIN_KEY;
  const changedSettings = (): [string, string][] =>
    Object.entries(settings).filter(([name, value]) =>
      compiled.has(name) ? !isAsCompiled(name, value) : !isDefault(name, value),
    );

  // The compiler chooses this line by the user's other lines.
  if (kind === 'fe') {
    const files = auditFilesPerDay(context.release, Object.fromEntries(changedSettings()));
    compiled.set('audit_log_roll_num', String(files));
  }

  const changed = changedSettings();
  const kept = changed.filter(
    ([name, value]) =>
      whyConfKeyIsForbidden(name, `${kind}_conf`) === undefined &&
      !isStorageKey(name) &&
      value !== '',
  );

  const leftOut = changed.filter(line => !kept.includes(line));
  for (const [name, value] of leftOut) {
    const advice = adviceForLostLine(name, value, node);
    if (advice !== null) context.addNote(`\`${name}\` of ${node.nodeText} was left out. ${advice}`);
  }

  const unchanged = Object.entries(settings).filter(
    line => !changed.some(([name]) => name === line[0]),
  );
  const replaced = replacedDefaultsNote(
    kind,
    context.release,
    Object.fromEntries([...unchanged, ...kept]),
  );
  if (replaced !== null) context.addNote(replaced);

  const entries = kept.map(([name, value]) => [name, typedValue(inNewHome(value, node))]);
  return entries.length === 0 ? null : Object.fromEntries(entries);
}

/** A path in the folder of the old installation is at the same place in the container's. */
const inNewHome = (value: string, { starRocksHome }: NodeSettings): string =>
  starRocksHome !== undefined && value.startsWith(`${starRocksHome}/`)
    ? `\${STARROCKS_HOME}${value.slice(starRocksHome.length)}`
    : value;

/** Lines whose meaning other keys of the imported file carry, or that mean nothing in a container of ours. */
const CARRIED_ELSEWHERE =
  /_port$|^(JAVA_OPTS\w*|JAVA_HOME|DATE|meta_dir|mem_limit|run_mode|priority_networks|default_replication_num)$/;

/** Says what to do about a line that `fe_conf` or `be_conf` cannot have; null if the node loses nothing with it. */
function adviceForLostLine(
  name: string,
  value: string,
  { kind, starRocksHome = `/opt/starrocks/${kind}` }: NodeSettings,
): string | null {
  if (CARRIED_ELSEWHERE.test(name) || isStorageKey(name)) return null;
  if (value === '') return 'It is empty, which cluster.yaml cannot say';

  if (/_dir$/i.test(name)) {
    const isInOwnFolder = [starRocksHome, '${STARROCKS_HOME}'].some(home =>
      value.startsWith(`${home}/`),
    );
    return isInOwnFolder
      ? null
      : 'If the node must go on using that folder, write it under `folders`';
  }
  return isEnvVariableName(name)
    ? `If the node needs this variable, write it under \`${kind}_env\``
    : 'cluster.yaml cannot set it';
}

/** Turns text into a number or a boolean where possible, so that YAML writes it without quotes. */
function typedValue(value: string): string | number | boolean {
  if (value === 'true' || value === 'false') return value === 'true';
  return /^(0|-?[1-9]\d{0,14})$/.test(value) ? Number(value) : value;
}

export interface ImportedJvmOptions {
  /** The heap size (-Xmx) in MiB. It is imported only for an FE. */
  readonly heapMib: number;
  /** The value for `fe_java_options` or `be_java_options` in cluster.yaml; '' if there are no extra options. */
  readonly options: string;
  /** Notes on options that were not imported. Each completes a sentence that starts with `JVM options of NODE`. */
  readonly omissionNotes: readonly string[];
}

/** These options name log files at the old place. The compiler puts them beside the other logs. */
const WRITES_JVM_LOG = /^-(Xlog:?gc|XX:ErrorFile=)/;
/** A GC log with other contents than the compiled one, or outside a file. */
const IS_OWN_GC_LOG = /^-Xlog:gc(?!\*?:(?!std))/;

/**
 * Returns a running node's heap size, and those of its JVM options that the compiler does not write itself.
 * @param release the StarRocks release, whose Docker image may have another Java version than the machine
 * @returns null if the conf file could not be read
 */
export function importedJvmOptions(node: RunningNode, release: string): ImportedJvmOptions | null {
  const { kind, starRocksHome } = node;
  const conf = parseRunningNodeConf(node);
  if (conf === null) return null;

  const written = jvmOptionsInConf(conf);
  const compiled = jvmOptionsInConf(
    compiledConf(kind === 'fe' ? 'fe' : 'be', release, { STARROCKS_HOME: starRocksHome }),
  );
  const custom = written.filter(
    option => !compiled.includes(option) && !WRITES_JVM_LOG.test(option),
  );
  const gcLogs = written.filter(option => IS_OWN_GC_LOG.test(option));
  const collectors = custom.filter(option => kind === 'fe' && /^-XX:\+Use\w+GC$/.test(option));
  const isFeHeap = (option: string): boolean => kind === 'fe' && option.startsWith('-Xmx');
  const further = custom.filter(option => !collectors.includes(option) && !isFeHeap(option));

  const plain = further.filter(
    option => secretProperties(option).length === 0 && !/[$`"]/.test(option),
  );
  // StarRocks' start scripts split the options at each space.
  const spacedNames = plain
    .filter(option => /\s/.test(option))
    .map(option => option.replace(/[=\s].*/s, ''));
  const candidates = plain
    .filter(option => !/\s/.test(option))
    .map(option => option.replaceAll("'", ''));

  const java = javaVersionOf(release);
  const problemsByOption = new Map(
    jvmOptionProblems(candidates, java)
      // Keep an option that no known Java version has, because it may belong to the JVM of a custom image.
      .filter(problem => problem.kind !== 'strange')
      .map(problem => [problem.option, problem] as const),
  );
  const options = [
    ...new Set(
      candidates.flatMap(option => problemsByOption.get(option)?.replacements ?? [option]),
    ),
  ];

  // In both cases the heap is a share of the memory (start_fe.sh), and no file says how much that is.
  const lacksHeap = javaOptionsOf(conf) !== '' && !written.some(isFeHeap);
  const hasRelativeHeap =
    kind === 'fe' && (lacksHeap || node.container?.env['FE_ENABLE_AUTO_JVM_XMX_DETECT'] === 'true');
  const heapNote = `leave the heap to a share of the memory, and it becomes ${heapMib(conf)} MiB: write another as \`resources.fe_heap\``;

  return {
    heapMib: heapMib(conf),
    options: options.join(' '),
    omissionNotes: [
      ...(hasRelativeHeap ? [heapNote] : []),
      ...(plain.length < further.length ? ['hold a secret or a variable, and were left out'] : []),
      ...(spacedNames.length > 0
        ? [`were left out, because they hold a space: ${spacedNames.join(' ')}`]
        : []),
      ...collectors.map(option => `had ${option}, and the compiler chooses G1`),
      ...gcLogs.map(option => `had ${option}, and the compiler chooses its own GC log`),
      ...unsupportedOptionNotes([...problemsByOption.values()], java),
    ],
  };
}

function unsupportedOptionNotes(problems: readonly JvmOptionProblem[], java: number): string[] {
  const names = problems
    .filter(({ replacements }) => replacements.length === 0)
    .map(({ option }) => option);
  return names.length === 0
    ? []
    : [`were left out, because Java ${java} does not have them: ${names.join(' ')}`];
}
