import { joinWithAnd } from '../base/message-text.ts';
import { type ClusterYamlFinding, uniqueBy } from '../diagnostics/diagnostic.ts';
import { renderBeConf, renderFeConf, splitJavaOptions } from '../emit/conf.ts';
import { starRocksHome } from '../emit/service-folders.ts';
import { parseAsSchemaValue } from '../forms/clean-value.ts';
import { type JvmOptionProblem, javaVersionOf, jvmOptionProblems } from '../releases/java.ts';
import { isRelease, seriesOf } from '../releases/release-table.ts';
import { schemaDefinitions } from '../schema/cluster-yaml.ts';
import { confValueText } from '../schema/settings.ts';
import { type Located, textValue } from '../source/node.ts';
import { canaryReleaseOn } from './canary.ts';
import { isJvmOptionsVariable } from './environment.ts';
import { secretProperties } from './secret-detection.ts';
import type { UnvalidatedCluster, UnvalidatedHost } from './unvalidated-cluster.ts';

type Kind = 'fe' | 'be';

interface JavaOptionsKey {
  /** The name of the key in cluster.yaml. */
  readonly name: string;
  readonly kind: Kind;
  /** Part of the hint that says where the key goes, if the options are now under another key. */
  readonly placementHint?: string;
}

interface Line extends JavaOptionsKey {
  readonly optionsText: Located<string>;
}

/** Refuses JVM options with which a node of the cluster's release does not start. */
export function checkJavaOptions(draft: UnvalidatedCluster): ClusterYamlFinding[] {
  const { hosts } = draft;
  const { version } = draft.starrocks;
  const linesWithRelease = hosts.flatMap(host =>
    linesOf(host).map(line => {
      const canaryRelease = line.kind === 'be' ? canaryReleaseOn(host, draft) : undefined;
      return { line, release: canaryRelease ?? version?.value };
    }),
  );

  // Check options that many hosts inherit from `defaults` only once. Compare the key's name as well as the position,
  // because two keys may share one value through a YAML alias.
  const lines = uniqueBy(
    linesWithRelease,
    ({ line, release }) => `${line.name} ${line.optionsText.at.start} ${release}`,
  );

  const findings = lines.flatMap(({ line, release }) => {
    const options = splitJavaOptions(line.optionsText.value);
    const misread = isJvmOptionsVariable(line.name)
      ? []
      : options.filter(option => isMisread(option, line.kind));
    if (misread.length > 0) return [misreadOptionsError(misread, line, release)];
    return checkLine(line, options, release);
  });

  return [
    ...findings,
    ...hosts.flatMap(host => warnOfClosedArrowMemory(host, version?.value ?? '')),
  ];
}

/** The option that StarRocks' page on Arrow Flight asks for. */
const OPENS_NIO_TO_ARROW =
  '--add-opens=java.base/java.nio=org.apache.arrow.memory.core,ALL-UNNAMED';

/** Arrow reads the inside of java.nio, which Java closes since 17. The compiler opens it only for BEs. */
function warnOfClosedArrowMemory(host: UnvalidatedHost, release: string): ClusterYamlFinding[] {
  const port = host.fe_conf.find(
    ({ name, value }) => name === 'arrow_flight_port' && Number(confValueText(value)) > 0,
  );
  if (port === undefined || host.fe === null || !isRelease(release) || javaVersionOf(release) < 17)
    return [];

  const isOpen = linesOf(host).some(
    ({ kind, optionsText }) =>
      kind === 'fe' &&
      /--add-opens[= ]java\.base\/java\.nio=\S*ALL-UNNAMED/.test(optionsText.value),
  );
  if (isOpen) return [];

  const options = [...splitJavaOptions(host.fe_java_options?.value), OPENS_NIO_TO_ARROW];
  return [
    {
      code: 'W_ARROW_FLIGHT',
      at: port.key,
      message: `Queries over \`arrow_flight_port\` fail on Java ${javaVersionOf(release)}, unless the FE opens \`java.nio\` to Arrow.`,
      hint: `Write \`fe_java_options: "${maskSecretOptions(options.join(' '))}"\` beside \`fe_conf\`.`,
    },
  ];
}

const linesOf = (host: UnvalidatedHost): Line[] => [
  ...(['fe', 'be'] as const).flatMap(kind => {
    const name = `${kind}_java_options` as const;
    const written = host[name];
    return written === undefined ? [] : [{ name, kind, optionsText: written }];
  }),
  ...host.fe_env.flatMap(({ name, value }) => {
    const written = isJvmOptionsVariable(name) ? textValue(value) : undefined;
    return written === undefined ? [] : [{ name, kind: 'fe' as const, optionsText: written }];
  }),
];

/**
 * Matches a JVM option that has only safe characters. StarRocks' start scripts pass the options through `echo` and
 * `eval`, which would read other characters as shell syntax.
 */
const SAFE_OPTION = /^-(?!-*$)[A-Za-z0-9_.:=/,@%+-]+$/;

/**
 * Whether the start scripts or the JVM would misread the option. `-xmx8g` passes for a BE: its JVM starts only when a
 * query needs it, so a running cluster may have that typo.
 */
const isMisread = (option: string, kind: Kind): boolean =>
  !SAFE_OPTION.test(option) ||
  /^-X(m[sxn]|ss).*,/.test(option) ||
  (kind === 'fe' && /^-x(m[sxn]|ss)\d/.test(option));

function misreadOptionsError(
  misread: readonly string[],
  { name, kind, optionsText }: Line,
  release = '',
): ClusterYamlFinding {
  const [firstOption, ...otherOptions] = misread.map(option => `\`${maskSecretOptions(option)}\``);
  const predicate =
    otherOptions.length === 0
      ? 'is not a JVM option'
      : `and ${otherOptions.length} more are not JVM options`;

  return {
    code: 'E_CHARACTER',
    at: optionsText.at,
    message: `${firstOption} ${predicate} that StarRocks' start scripts pass on unchanged.`,
    hint: rewriteHint(optionsText.value, { name, kind }, release),
  };
}

/** Returns the hint for a `JAVA_OPTS` line in `fe_conf` or `be_conf`: the `…_java_options` line to write instead. */
export function hintForJavaOptsLine(written: string, kind: Kind, release: string): string {
  const placementHint = ` beside \`${kind}_conf\`, in place of this line`;
  return rewriteHint(written, { name: `${kind}_java_options`, kind, placementHint }, release);
}

function describeDroppedOptions(dropped: readonly string[], kind: Kind): string {
  if (dropped.length === 0) return '';

  const names = dropped.map(option => `\`${maskSecretOptions(option)}\``).join(', ');
  const alternative = dropped.every(option => /^-D[^$]*$/.test(option))
    ? ` \`JAVA_TOOL_OPTIONS\` in \`${kind}_env\` takes more.`
    : '';
  return ` That leaves out ${names}: an option begins with \`-\` and holds letters, digits and \`_ . : = / , @ % + -\`.${alternative}`;
}

/** Returns a hint with the corrected JVM options for a line that was copied from a conf file, with all faults fixed. */
function rewriteHint(written: string, key: JavaOptionsKey, release: string): string {
  const pasted = splitPastedOptions(written, key.kind);
  const kept = pasted.filter(option => SAFE_OPTION.test(option));
  const dropped = pasted.filter(option => !SAFE_OPTION.test(option));

  return (
    correctionHint(key, kept, faultsOf(key, kept, release)) +
    describeDroppedOptions(dropped, key.kind)
  );
}

/**
 * Splits a pasted line into JVM options, and drops those that the compiler writes itself. `$LOG_DIR` and
 * `$STARROCKS_HOME` are replaced with their paths in the container.
 */
function splitPastedOptions(written: string, kind: Kind): string[] {
  const compilerOptions = (kind === 'fe' ? renderFeConf({}) : renderBeConf({}))
    .split(/[\s"]+/)
    .filter(word => word.startsWith('-'));

  return written
    .replace(/^(?:JAVA_OPTS\w*\s*=\s*)?(["']?)(.*)\1$/, '$2')
    .replaceAll(/(?<!\S)-X(m[sxn]|ss) ?(\d\w*),?/gi, '-X$1$2 ')
    .replaceAll(/(--add-\w+)\s+/g, '$1=')
    .split(/\s+/)
    .filter(option => option !== '' && !compilerOptions.includes(option) && !isStockOption(option))
    .map(option => expandFolderVariables(option, kind));
}

/**
 * Whether the option comes from StarRocks' stock fe.conf, where it uses variables. The compiler writes its own version
 * of it.
 */
const isStockOption = (option: string): boolean =>
  /^-(Xlog:gc|Xloggc:|XX:ErrorFile=).*\$|^-Djava\.security\.policy=\$.*\/udf_security\.policy$/.test(
    option,
  );

const expandFolderVariables = (option: string, kind: Kind): string =>
  option
    .replaceAll(/\$(\{LOG_DIR\}|LOG_DIR\b)/g, `${starRocksHome(kind)}/log`)
    .replaceAll(/\$(\{STARROCKS_HOME\}|STARROCKS_HOME\b)/g, starRocksHome(kind));

/** Hides the values of secret properties, because messages end up in logs. */
const maskSecretOptions = (options: string): string =>
  secretProperties(options).reduce(
    (shown, [name, value]) => shown.replace(`${name}=${value}`, `${name}=…`),
    options,
  );

/** Returns why an FE should not have an option, whatever its release. */
function refuseForFe(option: string, name: string): Omit<ClusterYamlFinding, 'at'> | undefined {
  if (/^-(Xmx|XX:MaxHeapSize=)/.test(option))
    return {
      // Only warn about a heap size in an environment variable: the FE still starts, and the option is either ignored
      // or silently overrides the heap in fe.conf.
      code: isJvmOptionsVariable(name) ? 'W_JAVA_OPTION' : 'E_VALUE',
      message: `\`${option}\` is the heap of the FE.`,
      hint: 'Write it as `resources.fe_heap`.',
    };
  if (/^-XX:\+Use(?!G1)\w+GC$/.test(option))
    return {
      code: 'E_VALUE',
      message: `\`${option}\` is a second garbage collector beside G1, and the JVM does not start with two.`,
      hint: 'Delete it.',
    };
  return undefined;
}

interface Faults {
  /**
   * The user's options that conflict with what the compiler sets for an FE: the heap size and the garbage collector.
   */
  readonly conflictingOptions: readonly string[];
  readonly invalidOptions: readonly JvmOptionProblem[];
}

function faultsOf(
  { name, kind }: JavaOptionsKey,
  options: readonly string[],
  release: string,
): Faults {
  const conflictingOptions =
    kind === 'fe' ? options.filter(option => refuseForFe(option, name) !== undefined) : [];
  const problems = isRelease(release) ? jvmOptionProblems(options, javaVersionOf(release)) : [];
  return {
    conflictingOptions,
    invalidOptions: problems.filter(({ option }) => !conflictingOptions.includes(option)),
  };
}

function checkLine(line: Line, options: readonly string[], release = ''): ClusterYamlFinding[] {
  const { at } = line.optionsText;
  const { conflictingOptions, invalidOptions } = faultsOf(line, options, release);
  const reasons = conflictingOptions.flatMap(option => refuseForFe(option, line.name) ?? []);
  const java = javaVersionOf(release);

  // The JVM in a BE ignores unknown options (jni_helper.c of libhdfs), but any other fault keeps it from starting.
  const fatal = invalidOptions.filter(
    ({ kind }) => kind === 'refused' || (kind === 'unknown' && line.kind === 'fe'),
  );
  const doubtful = invalidOptions.filter(problem => !fatal.includes(problem));

  const runtime = `Java ${java}, which runs StarRocks ${seriesOf(release)}`;
  const reasonMessages = reasons.map(reason => reason.message);
  const hintFor = (problems: readonly JvmOptionProblem[]): string =>
    correctionHint(line, options, { conflictingOptions, invalidOptions: problems });

  if (fatal.length > 0) {
    const message = [
      ...reasonMessages,
      `${runtime}, does not start with ${listOptions(fatal)}.`,
    ].join(' ');
    return [{ code: 'E_VALUE', at, message, hint: hintFor(invalidOptions) }];
  }

  // Combine several reasons into one error, because only one error per position is shown.
  if (reasons.length > 1 && reasons.some(({ code }) => code === 'E_VALUE'))
    return [
      { code: 'E_VALUE', at, message: reasonMessages.join(' '), hint: hintFor(invalidOptions) },
    ];
  if (reasons.length > 0) return reasons.map(reason => ({ at, ...reason }));
  if (doubtful.length === 0) return [];

  const effect = line.kind === 'be' ? 'ignores' : 'may not start with';
  const message = `${runtime}, ${effect} ${listOptions(doubtful)}.`;
  return [{ code: 'W_JAVA_OPTION', at, message, hint: hintFor(doubtful) }];
}

const listOptions = (problems: readonly JvmOptionProblem[]): string =>
  joinWithAnd(problems.map(({ option }) => `\`${option}\``));

/** Returns a hint with the whole corrected line of JVM options, so that the user need not fix them one by one. */
function correctionHint(
  { name, kind, placementHint = '' }: JavaOptionsKey,
  options: readonly string[],
  { conflictingOptions, invalidOptions }: Faults,
): string {
  const replacements = new Map(
    invalidOptions.map(problem => [problem.option, problem.replacements]),
  );
  const corrected = options
    .filter(option => !conflictingOptions.includes(option))
    .flatMap(option => replacements.get(option) ?? [option]);
  const line = maskSecretOptions([...new Set(corrected)].join(' '));
  const value = line.includes(',') ? `"${line}"` : line;
  const lineHint =
    line === '' ? 'Delete the line.' : `Write \`${name}: ${value}\`${placementHint}.`;

  const mayBeOfOwnImage =
    kind === 'fe' &&
    invalidOptions.some(problem => problem.kind === 'strange' && problem.replacements.length === 0);
  const imageHint = mayBeOfOwnImage ? ' If it is an option of your own image, leave it.' : '';
  return `${lineHint}${heapHint(conflictingOptions)}${imageHint}`;
}

/** Returns a sentence that says where the heap size among these options belongs, or '' if they have none. */
function heapHint(options: readonly string[]): string {
  const maxHeap = options
    .findLast(option => /^-X(mx|X:Max)/.test(option))
    ?.replace(/^-Xmx|^.*=/, '');
  if (maxHeap === undefined) return '';

  const size = parseAsSchemaValue(maxHeap, schemaDefinitions.resources.properties.fe_heap);
  const amount = size === undefined ? '' : `, ${size},`;
  return ` Write the heap${amount} as \`resources.fe_heap\`.`;
}
