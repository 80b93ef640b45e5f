import { renderBeConf, renderFeConf } from '#compiler/emit/conf.ts';
import { type JvmOptionProblem, javaVersionOf, jvmOptionProblems } from '#compiler/releases/java.ts';
import { whyConfKeyIsForbidden } from '#compiler/rules/conf.ts';
import { secretProperties } from '#compiler/rules/secret-detection.ts';
import { isStorageKey } from '#compiler/rules/storage-conf.ts';
import { extraJvmOptions } from '../../diagnose/container-differences.ts';
import { heapMib, parseCompiledConf } from '../../planner/world/settings/conf-values.ts';
import type { RunningNode } from '../../remote/machine/observation/inventory-types.ts';
import type { SettingValues } from '../../remote/starrocks/survey-types.ts';
import { parseRunningNodeConf } from './import-context.ts';

type ConfEntries = Readonly<Record<string, string | number | boolean>>;

/**
 * Converts a node's settings into the `fe_conf` or `be_conf` of cluster.yaml, without those that the compiler writes
 * itself.
 * @returns null if no setting is left
 */
export function confEntriesForClusterYaml(key: 'fe_conf' | 'be_conf', settings: SettingValues): ConfEntries | null {
  const written = parseCompiledConf(key === 'fe_conf' ? renderFeConf({}) : renderBeConf({}), {});
  const lines = Object.entries(settings).filter(([name, value]) => {
    // Skip upper-case names, which are shell variables, and a BE's log settings: in a container it has no log files.
    if (/^[A-Z]/.test(name) || (key === 'be_conf' && name.startsWith('sys_log_'))) return false;
    return (
      whyConfKeyIsForbidden(name, key) === undefined &&
      !isStorageKey(name) &&
      value !== '' &&
      written.get(name) !== value
    );
  });
  return lines.length === 0 ? null : Object.fromEntries(lines.map(([name, value]) => [name, typedValue(value)]));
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

/**
 * Returns a running node's heap size, and those of its JVM options that the compiler does not write itself.
 * @param release the StarRocks release, whose Docker image may have another Java version than the machine
 * @returns null if the conf file could not be read
 */
export function importedJvmOptions(node: RunningNode, release: string): ImportedJvmOptions | null {
  const { kind, starRocksHome } = node;
  const found = parseRunningNodeConf(node);
  if (found === null) return null;
  const ours =
    kind === 'fe' ? parseCompiledConf(renderFeConf({}), { STARROCKS_HOME: starRocksHome }) : new Map<string, string>();
  const further = extraJvmOptions(kind === 'fe' ? 'fe' : 'be', ours, found).filter(
    // Skip `--add-opens` options, because the compiler writes these itself for every BE.
    option => !option.startsWith('--add-opens='),
  );
  const open = further.filter(option => secretProperties(option).length === 0 && !/[$`"]/.test(option));
  const java = javaVersionOf(release);
  const wrong = new Map(
    jvmOptionProblems(open, java)
      // Keep an option that no known Java version has, because it may belong to the JVM of a custom image.
      .filter(objection => objection.kind !== 'strange')
      .map(objection => [objection.option, objection] as const),
  );
  const options = [...new Set(open.flatMap(option => wrong.get(option)?.replacements ?? [option]))];
  return {
    heapMib: heapMib(found),
    options: options.join(' '),
    omissionNotes: [
      ...(open.length < further.length ? ['hold a secret or a variable, and were left out'] : []),
      ...unsupportedOptionNotes([...wrong.values()], java),
    ],
  };
}

function unsupportedOptionNotes(wrong: readonly JvmOptionProblem[], java: number): string[] {
  const names = wrong.filter(({ replacements }) => replacements.length === 0).map(({ option }) => option);
  return names.length === 0 ? [] : [`were left out, because Java ${java} does not have them: ${names.join(' ')}`];
}
