import { nearestMatch } from '../diagnostics/nearest.ts';
import options from './jvm-options.json' with { type: 'json' };
import { findReleaseSeries, RELEASE_SERIES } from './release-table.ts';

/** Returns the major version of the JDK in the images of a release. A series newer than the table has the newest. */
export const javaVersionOf = (release: string): number =>
  (findReleaseSeries(release) ?? RELEASE_SERIES.at(-1))?.javaVersion ?? 0;

/**
 * Whether a JVM accepts an option. `-`: never. `d`, `e`: only after the option that unlocks diagnostic or experimental
 * options. `p`: always, though the JVM may ignore the option with a warning.
 */
type JvmSupport = '-' | 'd' | 'e' | 'p';

interface KnownJvmOption {
  /** The option's syntax. `b` is a boolean (`-XX:+Name`). `n`, `f` and `s` take an integer, a fraction or a string. */
  readonly syntax: string;
  readonly supportByJavaVersion: Readonly<Record<number, JvmSupport>>;
}

/**
 * Every `-XX:` option of JDK 8, 11, 17 and 21, by name, from `java -XX:+PrintFlagsFinal` on x86. Options that a JDK
 * does not print were tried on it. In jvm-options.json, each key has four letters: the option's `syntax`, then its
 * `JvmSupport` in JDK 11, 17 and 21.
 */
const KNOWN_OPTIONS: ReadonlyMap<string, KnownJvmOption> = new Map(
  Object.entries(options).flatMap(([key, names]) => {
    const [syntax = '', ...support] = key;
    const [eleven, seventeen, twentyOne] = support as JvmSupport[];
    const option: KnownJvmOption = {
      syntax,
      supportByJavaVersion: { 11: eleven ?? 'p', 17: seventeen ?? 'p', 21: twentyOne ?? 'p' },
    };
    return names.map(name => [name, option] as const);
  }),
);

const UNLOCK = {
  d: '-XX:+UnlockDiagnosticVMOptions',
  e: '-XX:+UnlockExperimentalVMOptions',
} as const;

export interface JvmOptionProblem {
  readonly option: string;
  /**
   * `unknown`: only other Java versions have the option. `strange`: no Java version that we know has it.
   * `refused`: it is locked or malformed, so that even a JVM that ignores unknown options does not start.
   */
  readonly kind: 'unknown' | 'strange' | 'refused';
  /** The options to write instead; empty if the option should just be deleted. */
  readonly replacements: readonly string[];
}

/** Returns those options with which a JVM of this major version does not start, in their order. */
export function jvmOptionProblems(written: readonly string[], java: number): JvmOptionProblem[] {
  const ignoresUnknownOptions = written.includes('-XX:+IgnoreUnrecognizedVMOptions');

  return written.flatMap((option, position) => {
    const problem = jvmOptionProblem(option, java, written.slice(0, position));
    if (problem === null) return [];

    const isIgnored = ignoresUnknownOptions && problem.kind !== 'refused';
    return isIgnored ? [] : [{ option, ...problem }];
  });
}

type ProblemOrNull = Omit<JvmOptionProblem, 'option'> | null;

function jvmOptionProblem(option: string, java: number, before: readonly string[]): ProblemOrNull {
  const [, sign = '', name = '', value] = /^-XX:([+-]?)(\w+)(?:=(.*))?$/.exec(option) ?? [];
  if (name === '')
    return (
      removedInJava9Problem(option) ?? sizeProblem(option) ?? securityManagerProblem(option, java)
    );

  const knownOption = KNOWN_OPTIONS.get(name);
  if (knownOption === undefined) {
    const similarName = nearestMatch(name, [...KNOWN_OPTIONS.keys()], 2);
    return {
      kind: 'strange',
      replacements: similarName === undefined ? [] : [option.replace(name, similarName)],
    };
  }

  const support = knownOption.supportByJavaVersion[java] ?? 'p';
  if (support === '-') return { kind: 'unknown', replacements: [] };

  const wellFormed = wellFormedOption(knownOption.syntax, { sign, name, value });
  const unlock = support === 'p' || before.includes(UNLOCK[support]) ? [] : [UNLOCK[support]];
  if (wellFormed === option && unlock.length === 0) return null;

  return { kind: 'refused', replacements: [...unlock, wellFormed] };
}

const NUMBER = /^-?(0x[\da-f]+|\d+)[kmgt]?$/i;

/** The parts of an `-XX:` option. */
interface OptionParts {
  /** `+`, `-` or ''. */
  readonly sign: string;
  readonly name: string;
  readonly value: string | undefined;
}

/** Returns the option as the JVM reads it: `-XX:+UseG1GC`, `-XX:MaxDirectMemorySize=8G`. */
function wellFormedOption(syntax: string, { sign, name, value }: OptionParts): string {
  if (syntax === 'b') {
    const isOff = value === undefined ? sign === '-' : value === 'false';
    return `-XX:${isOff ? '-' : '+'}${name}`;
  }

  const text = value ?? '';
  const isMalformedNumber = syntax === 'n' && !NUMBER.test(text);
  return `-XX:${name}=${isMalformedNumber ? plainSize(text) : text}`;
}

/** Returns `8G` for `8GB`, and `200` for `200ms`. */
const plainSize = (written: string): string => {
  const [, number = '0', unit = ''] = /^(-?\d+)(?:([kmgt])i?b?$)?/i.exec(written) ?? [];
  return `${number}${unit}`;
};

function sizeProblem(option: string): ProblemOrNull {
  const [, name = '', value = ''] = /^(-X(?:ms|mx|mn|ss))(.*)$/.exec(option) ?? [];
  return name === '' || NUMBER.test(value)
    ? null
    : { kind: 'refused', replacements: [`${name}${plainSize(value)}`] };
}

function removedInJava9Problem(option: string): ProblemOrNull {
  if (/^-(Xincgc|d32|d64)$/.test(option)) return { kind: 'unknown', replacements: [] };
  return /^-(Djava\.(ext|endorsed)\.dirs=|Xbootclasspath\/p:)/.test(option)
    ? { kind: 'refused', replacements: [] }
    : null;
}

/**
 * Refuses `-Djava.security.manager=allow` and `=disallow` before Java 12, which reads the word as a class name and
 * fails.
 */
const securityManagerProblem = (option: string, java: number): ProblemOrNull =>
  java < 12 && /^-Djava\.security\.manager=(dis)?allow$/.test(option)
    ? { kind: 'refused', replacements: [] }
    : null;
