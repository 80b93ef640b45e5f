import { describe, expect, it } from 'vitest';
import { readDeclarations } from '../../release-tables/declarations.ts';
import { constantsIn, printConstant } from '../../release-tables/java-constants.ts';
import {
  newlyMutableSettings,
  releasesAmong,
  renderSettingTable,
  withNewestPatches,
} from '../../release-tables/tables.ts';

/** Reads a release whose files have these texts, by their names without folder and extension. */
const release = (files: Readonly<Record<string, string>>) =>
  readDeclarations(path => files[/(\w+)\.\w+$/.exec(path)?.[1] ?? ''] ?? '');

it.each([
  ['long', '3 * 24 * 3600', '259200'],
  ['long', '10L * 1024 * 1024 * 1024', '10737418240'],
  ['long', '10 * 1024 * 1024 * 1024', '-2147483648'],
  ['long', '((1L << 31) - (1L << 10))', '2147482624'],
  ['long', '1_000 + 2 * LIMIT', '1014'],
  ['long', 'Long.MAX_VALUE', '9223372036854775807'],
  ['int', '-1', '-1'],
  ['double', '1', '1.0'],
  ['double', '-0.5', '-0.5'],
  ['double', '0.00005', '5.0E-5'],
  ['float', '0.05f', '0.05'],
  ['String', 'Config.STARROCKS_HOME_DIR + "/log"', '${STARROCKS_HOME}/log'],
  ['String', 'Mode.AUTO.name()', 'AUTO'],
  ['String[]', '{"a", "b"}', '[a, b]'],
  ['long[]', '{}', '[]'],
  ['int', 'Runtime.getRuntime().availableProcessors()', null],
  ['int', 'max(50, LIMIT)', null],
  ['int', 'LOOP', null],
])('the Java %s `%s` is shown as %s', (type, expression, shown) => {
  const constants = constantsIn('static final int LIMIT = 7; static int LOOP = Other.LOOP;');
  expect(printConstant(expression, type, constants)).toBe(shown);
});

describe('the source of a release', () => {
  it('gives the settings of the FE, without those in comments', () => {
    const { fe } = release({
      Config: `import com.starrocks.qe.Policies;
        // @ConfField public static int gone = 1;
        @ConfField(mutable = true, aliases = {"old_ms"}, comment = "see http://x; (really)")
        @Deprecated
        public static long slow_ms = 5 * 1000;
        @ConfField(comment = "not mutable = true") public static String policy = Policies.Kind.usual().name();`,
      Policies: 'static Kind usual() { return FAIR; }',
    });

    expect(Object.fromEntries(fe)).toEqual({
      slow_ms: { type: 'int64', isMutable: true, byDefault: '5000' },
      old_ms: { type: 'int64', isMutable: false, byDefault: '5000' },
      policy: { type: 'text', isMutable: false, byDefault: 'FAIR' },
    });
  });

  it('gives the settings of the BE, without those of its tests', () => {
    const { be } = release({
      config: `CONF_mInt32(workers, /* cores */ "8")
        CONF_Alias(workers, threads);
        #ifdef BE_TEST
        CONF_mInt32(workers, "1");
        #endif
        CONF_Strings(schemes, "s3://, "
          "oss://");
        CONF_mString_enum(level, "INFO", "INFO,ERROR");`,
    });

    expect(Object.fromEntries(be)).toEqual({
      workers: { type: 'int32', isMutable: true, byDefault: '8' },
      threads: { type: 'int32', isMutable: false, byDefault: '8' },
      schemes: { type: 'text', isMutable: false, byDefault: 's3://, oss://' },
      level: { type: 'text', isMutable: true, byDefault: 'INFO' },
    });
  });

  it('gives the variables under all their names', () => {
    const { variable } = release({
      SessionVariable: `static final String PRUNE = "prune";
        @VarAttr(name = PRUNE + "_v2", alias = PRUNE) private boolean prune;`,
      GlobalVariable:
        '@VariableMgr.VarAttr(name = "license", flag = VariableMgr.READ_ONLY) static String l = "x";',
    });

    expect(Object.fromEntries(variable)).toEqual({
      prune_v2: { type: 'truth', isMutable: true, byDefault: 'false' },
      prune: { type: 'truth', isMutable: true, byDefault: 'false' },
      license: { type: 'text', isMutable: false, byDefault: 'x' },
    });
  });

  it.each([
    [{ Config: '@ConfField public static Map<String, String> pairs = null;' }, 'Cannot read'],
    [{ Config: '@ConfField public static Duration pause = null;' }, 'Duration is not known'],
    [{ config: 'CONF_Int32(NAME_OF(x), "1");' }, 'Cannot read'],
  ])('is refused if a declaration has a new form: %j', (files, error) => {
    expect(() => release(files)).toThrow(error);
  });
});

describe('the tables', () => {
  const releases = new Map([
    ['4.1.1', release({ config: 'CONF_Int32(a, "1"); CONF_mBool(b, "true");' })],
    ['4.1.2', release({ config: 'CONF_Int32(a, "1");' })],
    ['4.1.10', release({ config: 'CONF_mInt32(a, "2"); CONF_mBool(b, "true");' })],
  ]);

  it('list each patch that changes, removes or brings a setting', () => {
    expect(renderSettingTable(releases).split('\n').slice(2)).toEqual([
      'releases: ["4.1.1","4.1.2","4.1.10"]',
      'be.a: [["4.1.1","int32",false,"1"],["4.1.10","int32",true,"2"]]',
      'be.b: [["4.1.1","truth",true,"true"],["4.1.2"],["4.1.10","truth",true,"true"]]',
      '',
    ]);
  });

  it('name the settings that a new release is the first to accept live', () => {
    expect(newlyMutableSettings(releases, ['4.1.10'])).toEqual(['be: a']);
  });

  it('have releases in the order of their numbers, and no other tag', () => {
    const tags = ['4.1.10', '4.2.0-rc01', '4.1.9', '3.2.2-test', '2.4.0', 'v1'];
    expect(releasesAmong(tags)).toEqual(['4.1.9', '4.1.10']);
  });

  it('get the newest patch of each series, and keep a row that is up to date', () => {
    const facts = { newestPatchDate: '2027-02-01', javaVersion: 21 };
    const row = (newestPatch: string) => ({
      name: newestPatch.slice(0, 3),
      newestPatch,
      newestPatchDate: '2026-01-01',
      maintained: false,
      javaVersion: 17,
    });

    expect(
      withNewestPatches(
        [row('4.0.3'), row('4.1.1')],
        ['4.0.3', '4.1.1', '4.1.2', '4.2.0'],
        () => facts,
      ),
    ).toEqual([
      row('4.0.3'),
      { ...row('4.1.2'), ...facts, maintained: true },
      { ...row('4.2.0'), ...facts, maintained: true },
    ]);
  });
});
