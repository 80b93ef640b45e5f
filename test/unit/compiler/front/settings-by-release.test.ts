import { describe, expect, it } from 'vitest';
import { NON_GLOBAL_VARIABLES, sqlVariableDefault } from '#compiler/releases/known-settings.ts';
import { declarationIn, supportedNames } from '#compiler/releases/setting-table.ts';
import { whyConfKeyIsForbidden } from '#compiler/rules/conf.ts';
import { withDefaults, withVersion } from './diagnose.ts';
import { read } from './reading.ts';

const codesOf = (text: string): string[] => read(text).diagnostics.map(({ code }) => code);
const codesOfBeConf = (line: string, release: string): string[] =>
  codesOf(withDefaults(`be_conf: { ${line} }`, release));

describe('a value in cluster.yaml is judged by the release that reads it', () => {
  const share = 'vector_query_cache_capacity: 20%';

  it('follows a type that a release has changed', () => {
    expect(codesOfBeConf(share, '4.1.8')).toEqual(['E_TYPE']);
    expect(codesOfBeConf(share, '4.2.0')).toEqual([]);
    expect(codesOfBeConf('vector_query_cache_capacity: 2G', '4.2.0')).toEqual([]);
    expect(
      read(withDefaults('be_conf: { vector_query_cache_capacity: 2G }', '4.2.0')).spellingFixes,
    ).toEqual([]);
  });

  it("follows the canary's release on its machine, and only there", () => {
    const canary = withVersion('4.1.8, canary: { version: 4.2.0, hosts: [192.168.1.12] }');
    const at = (address: string) =>
      canary.replace(`- ${address}`, `- { address: ${address}, be_conf: { ${share} } }`);

    expect(codesOf(at('192.168.1.12'))).not.toContain('E_TYPE');
    expect(codesOf(at('192.168.1.11'))).toContain('E_TYPE');
  });

  it.each([
    ['defaults: { be_conf: { tablet_max_versions: many } }', 'W_CONF_KEY'],
    ['defaults: { be_conf: { tablet_max_versions: 3000000000 } }', 'W_CONF_KEY'],
    ['defaults: { fe_conf: { enable_statistic_collect: auto } }', 'W_CONF_KEY'],
    ['variables: { pipeline_dop: auto }', 'W_VARIABLE'],
    ['variables: { pipeline_dop: 3000000000 }', 'W_VARIABLE'],
  ])('only warns of `%s` in a patch that is newer than the table', (line, warning) => {
    expect(codesOf(`${withVersion('4.1.8')}${line}\n`)).toEqual(['E_TYPE']);
    expect(codesOf(`${withVersion('4.1.99')}${line}\n`)).toEqual([warning]);
  });

  it('still refuses in such a patch what no type decides', () => {
    expect(codesOf(`${withVersion('4.1.99')}variables: { spill_mode: often }\n`)).toEqual([
      'E_TYPE',
    ]);
  });
});

it.each([
  'jdbc_connection_max_lifetime_ms: 200000',
  'jdbc_connection_keepalive_time_ms: 30000',
  'enable_pipeline_event_scheduler: true',
])('`%s` stays under be_conf, although an FE has that name too', line => {
  expect(codesOfBeConf(line, '4.1.8')).toEqual([]);
});

describe.each(['3.5.21', '4.0.18', '4.1.10', '4.2.2'])('StarRocks %s', release => {
  /** Returns the lines whose name or value is faulted. Other rules speak of the effect of some lines. */
  function faulted(head: string, values: readonly (readonly [string, string])[]): string[] {
    const lines = values.map(([name, value]) => `    ${name}: ${JSON.stringify(value)}`);
    const batches = Map.groupBy(lines, (_, position) => Math.floor(position / 200));

    return [...batches.values()].flatMap(batch =>
      read(`${withVersion(release)}${head}\n${batch.join('\n')}\n`)
        .diagnostics.filter(
          ({ code, message }) =>
            /^(E_TYPE|E_VALUE|W_VARIABLE)$/.test(code) || /no such key/.test(message),
        )
        .map(({ code, message }) => `${code} ${message}`),
    );
  }

  it.each(['fe', 'be'] as const)('may have each key of the %s with its default', node => {
    const values = [...supportedNames(node)].flatMap(name => {
      const byDefault = declarationIn(node, name, release)?.byDefault?.replace(/^\[|\]$/g, '');
      const isFree = whyConfKeyIsForbidden(name, `${node}_conf`) === undefined;
      return byDefault && isFree ? [[name, byDefault] as const] : [];
    });

    expect(values.length).toBeGreaterThan(500);
    expect(faulted(`defaults:\n  ${node}_conf:`, values)).toEqual([]);
  });

  it('may have each global variable with its default', () => {
    const values = [...supportedNames('variable')].flatMap(name => {
      const byDefault = sqlVariableDefault(name, release);
      const isGlobal = declarationIn('variable', name, release)?.isMutable;
      return byDefault && isGlobal ? [[name, byDefault] as const] : [];
    });

    expect(values.length).toBeGreaterThan(300);
    expect(faulted('variables:', values)).toEqual([]);
  });

  it('has no variable that SET GLOBAL refuses and the compiler accepts', () => {
    const fixed = [...supportedNames('variable')].filter(
      name => declarationIn('variable', name, release)?.isMutable === false,
    );
    expect(fixed.filter(name => !NON_GLOBAL_VARIABLES.has(name))).toEqual([]);
  });
});

it('an amount of memory is corrected although its key was a number in an older release', () => {
  expect(codesOfBeConf('block_cache_disk_size: 100GB', '4.1.8')).not.toContain('E_TYPE');
  expect(codesOfBeConf('block_cache_disk_size: 100GB', '3.5.21')).toContain('E_TYPE');
});
