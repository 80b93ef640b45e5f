import { renderFeConf } from '#compiler/emit/conf.ts';
import { type JvmOptionProblem, javaVersionOf, jvmOptionProblems } from '#compiler/releases/java.ts';
import { secretProperties } from '#compiler/rules/secret-conf.ts';
import { extraJvmOptions } from '../hand-made/conf-differences.ts';
import type { RunningNode } from '../machine/machine-seen.ts';
import { heapMib, parseCompiledConf } from '../world/conf-values.ts';
import { runningConf } from './entry-source.ts';

export interface ImportedJvmOptions {
  /** -Xmx in MiB; only the FE's counts. */
  readonly heap: number;
  /** For `fe_java_options` or `be_java_options`; '' for none. */
  readonly options: string;
  /** Why options were left out. Each text continues the words `JVM options of NODE`. */
  readonly left_out: readonly string[];
}

/**
 * Returns the heap, and the JVM options that the compiler does not write itself.
 * @param release of StarRocks, whose image may have another Java than the machine
 * @returns null if the conf file could not be read
 */
export function importedJvmOptions(node: RunningNode, release: string): ImportedJvmOptions | null {
  const { kind, home } = node;
  const found = runningConf(node);
  if (found === null) return null;
  const ours =
    kind === 'fe' ? parseCompiledConf(renderFeConf({}), { STARROCKS_HOME: home }) : new Map<string, string>();
  const further = extraJvmOptions(kind === 'fe' ? 'fe' : 'be', ours, found).filter(
    // The compiler opens these packages in every BE.
    option => !option.startsWith('--add-opens='),
  );
  const open = further.filter(option => secretProperties(option).length === 0 && !/[$`"]/.test(option));
  const java = javaVersionOf(release);
  const wrong = new Map(
    jvmOptionProblems(open, java)
      // An option that no known Java has may belong to the JVM of a custom image.
      .filter(objection => objection.kind !== 'strange')
      .map(objection => [objection.option, objection] as const),
  );
  const options = [...new Set(open.flatMap(option => wrong.get(option)?.instead ?? [option]))];
  return {
    heap: heapMib(found),
    options: options.join(' '),
    left_out: [
      ...(open.length < further.length ? ['hold a secret or a variable, and were left out'] : []),
      ...unsupportedOptionNotes([...wrong.values()], java),
    ],
  };
}

function unsupportedOptionNotes(wrong: readonly JvmOptionProblem[], java: number): string[] {
  const names = wrong.filter(({ instead }) => instead.length === 0).map(({ option }) => option);
  return names.length === 0 ? [] : [`were left out, because Java ${java} does not have them: ${names.join(' ')}`];
}
