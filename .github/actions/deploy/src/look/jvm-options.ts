import { feConf } from '#compiler/emit/conf.ts';
import { javaOf, type Objection, objections } from '#compiler/releases/java.ts';
import { secretProperties } from '#compiler/rules/secret-conf.ts';
import { furtherOptions } from '../hand-made/conf-differences.ts';
import type { RunningNode } from '../machine/machine-seen.ts';
import { confValues, heapMib } from '../world/conf-values.ts';
import { confOf } from './entry-source.ts';

export interface JvmOptions {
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
export function jvmOptions(node: RunningNode, release: string): JvmOptions | null {
  const { kind, home } = node;
  const found = confOf(node);
  if (found === null) return null;
  const ours = kind === 'fe' ? confValues(feConf({}), { STARROCKS_HOME: home }) : new Map<string, string>();
  const further = furtherOptions(kind === 'fe' ? 'fe' : 'be', ours, found).filter(
    // The compiler opens these packages in every BE.
    option => !option.startsWith('--add-opens='),
  );
  const open = further.filter(option => secretProperties(option).length === 0 && !/[$`"]/.test(option));
  const java = javaOf(release);
  const wrong = new Map(
    objections(open, java)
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
      ...gone([...wrong.values()], java),
    ],
  };
}

function gone(wrong: readonly Objection[], java: number): string[] {
  const names = wrong.filter(({ instead }) => instead.length === 0).map(({ option }) => option);
  return names.length === 0 ? [] : [`were left out, because Java ${java} does not have them: ${names.join(' ')}`];
}
