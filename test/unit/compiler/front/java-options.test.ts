import { execFileSync, spawnSync } from 'node:child_process';
import { describe, expect, it } from 'vitest';
import { jvmOptionProblems } from '#compiler/releases/java.ts';
import { RELEASE_SERIES } from '#compiler/releases/release-table.ts';
import { diagnose, saidOf, three, withDefaults } from './diagnose.ts';
import { read } from './reading.ts';

const said = (release: string, defaults: string): string[] => saidOf(defaults, release);

const CMS = '-XX:+CMSClassUnloadingEnabled -XX:CMSInitiatingOccupancyFraction=80';

describe('JVM options that the Java version of the StarRocks release does not know', () => {
  it('are refused for an FE, all at once, with the line to write', () => {
    expect(said('4.0.16', `fe_java_options: -XX:SurvivorRatio=8 ${CMS}`)).toEqual([
      `8:30 E_VALUE Java 17, which runs StarRocks 4.0, does not start with \`-XX:+CMSClassUnloadingEnabled\` and \`-XX:CMSInitiatingOccupancyFraction=80\`. | Write \`fe_java_options: -XX:SurvivorRatio=8\`.`,
    ]);
    expect(said('4.0.16', `fe_java_options: ${CMS}`)).toEqual([
      expect.stringContaining('| Delete the line.'),
    ]);
  });

  it('are refused only for releases whose Java lacks them', () => {
    expect(said('3.4.10', `fe_java_options: ${CMS}`)).toEqual([]);
    expect(said('3.5.20', `fe_java_options: ${CMS}`)).toEqual([
      expect.stringContaining('E_VALUE Java 17'),
    ]);
    expect(said('3.4.10', 'fe_java_options: -XX:+UseNUMA -XX:SoftMaxHeapSize=4g')).toEqual([
      expect.stringContaining(
        'E_VALUE Java 11, which runs StarRocks 3.4, does not start with `-XX:SoftMaxHeapSize=4g`.',
      ),
    ]);
  });

  it('are accepted together with -XX:+IgnoreUnrecognizedVMOptions', () => {
    expect(said('4.1.8', `fe_java_options: ${CMS} -XX:+IgnoreUnrecognizedVMOptions`)).toEqual([]);
  });

  it('are a warning for a BE, whose JVM ignores them', () => {
    expect(said('4.1.8', `be_java_options: -Xmx2g ${CMS}`)).toEqual([
      expect.stringMatching(
        /W_JAVA_OPTION Java 17.* ignores `.*`\. \| Write `be_java_options: -Xmx2g`\.$/,
      ),
    ]);
  });

  it('are refused for an FE even if it shares them with the BEs through a YAML alias', () => {
    const { diagnostics } = read(
      withDefaults(`fe_java_options: &jvm ${CMS}, be_java_options: *jvm`, '4.1.8'),
    );
    expect(diagnostics.map(({ code }) => code)).toContain('E_VALUE');
  });

  it('are also refused in JAVA_TOOL_OPTIONS, where shell characters are allowed', () => {
    expect(
      said('4.1.8', 'fe_env: { JAVA_TOOL_OPTIONS: "-Da=* -Dhttp.nonProxyHosts=a|b" }'),
    ).toEqual([]);
    for (const name of ['JAVA_TOOL_OPTIONS', '_JAVA_OPTIONS'])
      expect(said('4.1.8', `fe_env: { ${name}: -Xmx1g }`)).toEqual([
        expect.stringContaining(
          'W_JAVA_OPTION `-Xmx1g` is the heap of the FE. | Write it as `resources.fe_heap`.',
        ),
      ]);
    expect(said('4.1.8', `fe_env: { JAVA_TOOL_OPTIONS: ${CMS} }`)).toEqual([
      expect.stringContaining('E_VALUE Java 17'),
    ]);
  });
});

describe('a malformed JVM option', () => {
  it.each([
    ['-XX:UseStringDeduplication', '-XX:+UseStringDeduplication'],
    ['-XX:UseStringDeduplication=false', '-XX:-UseStringDeduplication'],
    ['-XX:+MaxGCPauseMillis=200', '-XX:MaxGCPauseMillis=200'],
    ['-XX:MaxGCPauseMillis=200ms', '-XX:MaxGCPauseMillis=200'],
    ['-XX:MaxDirectMemorySize=8GB', '-XX:MaxDirectMemorySize=8G'],
    ['-Xss2MB', '-Xss2M'],
    ['-XX:G1NewSizePercent=5', '-XX:+UnlockExperimentalVMOptions -XX:G1NewSizePercent=5'],
    [
      '-XX:G1NewSizePercent=5 -XX:+UnlockExperimentalVMOptions',
      '-XX:+UnlockExperimentalVMOptions -XX:G1NewSizePercent=5',
    ],
  ])('%s is refused with the correction %s', (wrong, right) => {
    for (const key of ['fe_java_options', 'be_java_options']) {
      expect(said('4.1.8', `${key}: ${wrong}`)).toEqual([
        expect.stringMatching(
          new RegExp(`E_VALUE .*Write \`${key}: ${right.replaceAll('+', '\\+')}\`\\.$`),
        ),
      ]);
      expect(said('4.1.8', `${key}: ${right}`)).toEqual([]);
    }
  });

  it('is a warning if it may be an option of the user’s own image', () => {
    expect(said('4.1.8', 'fe_java_options: -XX:+UseStringDedupliction')).toEqual([
      expect.stringMatching(
        /W_JAVA_OPTION .*Write `fe_java_options: -XX:\+UseStringDeduplication`\.$/,
      ),
    ]);
    expect(said('4.1.8', 'fe_java_options: -XX:+UseWisp2')).toEqual([
      expect.stringContaining('of your own image'),
    ]);
  });
});

it('JVM options are not checked if the StarRocks version is invalid', () => {
  expect(
    diagnose(`${three.replace('3.3.18', 'x')}defaults: { fe_java_options: ${CMS} }\n`),
  ).toHaveLength(1);
});

function majorOf(program: string): number {
  const { stderr } = spawnSync(program, ['-version'], { encoding: 'utf8' });
  return Number(/version "(\d+)/.exec(stderr ?? '')?.[1] ?? 0);
}

const runsStarRocks = (major: number): boolean =>
  RELEASE_SERIES.some(series => series.javaVersion === major);

/** The first Java on the PATH may be newer than that of any image. `.ci/run` installs Debian's. */
const PROGRAM = runsStarRocks(majorOf('java')) ? 'java' : '/usr/bin/java';
const java = (...args: string[]) => spawnSync(PROGRAM, [...args, '-version'], { encoding: 'utf8' });
const major = majorOf(PROGRAM);

describe.skipIf(!runsStarRocks(major))(
  `the check of JVM options, compared with the installed Java (${major})`,
  () => {
    it('refuses none of the options that this Java lists', () => {
      const unlocked = ['-XX:+UnlockDiagnosticVMOptions', '-XX:+UnlockExperimentalVMOptions'];
      const printed = execFileSync(PROGRAM, [...unlocked, '-XX:+PrintFlagsFinal', '-version'], {
        encoding: 'utf8',
      });
      const flags = [...printed.matchAll(/^ *(\w+) (\w+) +:?= *(\S*)/gm)].map(
        ([, type, name = '', value = '']) =>
          type === 'bool' ? `-XX:${value === 'true' ? '+' : '-'}${name}` : `-XX:${name}=${value}`,
      );
      expect(flags.length).toBeGreaterThan(500);
      const refused = jvmOptionProblems([...unlocked, ...flags], major).filter(
        ({ kind }) => kind !== 'strange',
      );
      expect(refused).toEqual([]);
    });

    it.each([
      '-XX:+CMSClassUnloadingEnabled',
      '-XX:MaxPermSize=1g',
      '-XX:+UseParNewGC',
      '-XX:+PrintGCDateStamps',
      '-d64',
      '-XX:UseG1GC',
      '-XX:+MaxGCPauseMillis=2',
      '-XX:G1NewSizePercent=5',
      '-XX:MaxGCPauseMillis=2ms',
      '-Xss2MB',
      '-Djava.ext.dirs=/tmp',
      '-Xbootclasspath/p:/tmp/a.jar',
      '-XX:+NoSuchOption',
      '-XX:+UseStringDeduplication',
      '-XX:MaxMetaspaceSize=1g',
      '-XX:+PrintGCDetails',
      '-XX:SurvivorRatio=8',
    ])('accepts or refuses %s as this Java does', option => {
      expect(jvmOptionProblems([option], major).length).toBe(java(option).status === 0 ? 0 : 1);
    });
  },
);
