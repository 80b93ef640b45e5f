import { describe, expect, it } from 'vitest';
import { formatClusterYamlWithoutVerifying } from '#compiler/forms/format.ts';
import { sqlVariableDefault } from '#compiler/releases/known-settings.ts';
import { supportedNames } from '#compiler/releases/setting-table.ts';
import { variableKind, variableUnit } from '#compiler/releases/variable-kinds.ts';
import { readVariableValue } from '#compiler/rules/variable-values.ts';
import { diagnose, withLine } from './diagnose.ts';
import { clusterOf, meaningOf } from './reading.ts';
import { underlined } from './underlined.ts';

const withVariable = (line: string): string => withLine(`variables:\n  ${line}`);

describe('the value of a StarRocks system variable', () => {
  it.each([
    ['query_timeout', '10m', '600'],
    ['query_timeout', '600;', '600'],
    ['new_planner_optimize_timeout', '10s', '10000'],
    ['query_queue_pending_timeout_second', '5 minutes', '300'],
    ['query_mem_limit', '8 GB', '8589934592'],
    ['spill_mem_limit_threshold', '80%', '0.8'],
    ['insert_max_filter_ratio', '0.7 %', '0.007'],
    ['enable_profile', 'yes', 'true'],
    ['time_zone', 'UTC;', 'UTC'],
    ['time_zone', 'utc', 'UTC'],
    ['big_query_profile_threshold', '2 minutes', '120s'],
  ])('%s: %s is read as %s', (name, written, clean) => {
    expect(clusterOf(withVariable(`${name}: ${written}`)).variables).toEqual({ [name]: clean });
  });

  it.each([
    ['enable_profile', 'ON'],
    ['enable_profile', '1'],
    ['query_timeout', '0600'],
    ['sql_select_limit', '9223372036854775807'],
    ['spill_mem_limit_threshold', '0.80'],
    ['sql_mode', 'only_full_group_by, PIPES_AS_CONCAT'],
    ['time_zone', '+08:00'],
    ['time_zone', 'America/Port-au-Prince'],
    ['time_zone', 'Etc/GMT+8'],
    ['time_zone', 'UTC+8'],
    ['time_zone', 'CST'],
    ['time_zone', 'Singapore'],
    ['big_query_profile_threshold', '0'],
    ['big_query_profile_threshold', '-1'],
    ['big_query_profile_threshold', '500 ms'],
    ['query_mem_limit', '0'],
    ['spill_mode', 'FORCE'],
    ['sql_dialect', 'Trino'],
    ['materialized_view_rewrite_mode', 'DEFAULT'],
    ['init_connect', 'SET a = 1;'],
    ['variable_of_a_newer_release', '10m'],
  ])('%s: %s reaches StarRocks as it is written', (name, written) => {
    expect(clusterOf(withVariable(`${name}: ${written}`)).variables).toEqual({ [name]: written });
  });

  it.each([
    ['insert_timeout: 14,400', 'Write `14400`.'],
    ['query_timeout: 600 -- ten minutes', 'Write `600`.'],
    ['enable_spill: ture', 'Write `true` or `false`.'],
    ['query_timeout: DEFAULT', "Delete the line: a deploy then sets StarRocks' default."],
    ['time_zone: default', "Delete the line: a deploy then sets StarRocks' default."],
    ['query_timeout: 7d', 'Write a number that is from 1 to 259200.'],
    ['query_timeout: 8G', 'Write a whole number of seconds.'],
    ['pipeline_dop: 99999999999', 'Write a number that is from -2147483648 to 2147483647.'],
    ['time_zone: China Standard Time', 'Write a time zone, such as `Asia/Shanghai` or `+08:00`.'],
    ['sql_mode: [ANSI, PIPES_AS_CONCAT]', 'Write `"ANSI,PIPES_AS_CONCAT"`.'],
    ['query_timeout: 600, time_zone = UTC', 'Give each variable a line of its own.'],
    ['time_zone: Beijing', 'Write a time zone, such as `Asia/Shanghai` or `+08:00`.'],
    ['time_zone: asia/shanghai', 'Write a time zone, such as `Asia/Shanghai` or `+08:00`.'],
    ['spill_mode: true', 'Write one of `auto`, `force`, `none`, `random`.'],
    ['sql_dialect: presto', 'Write one of `starrocks`, `trino`.'],
    ['query_mem_limit: 8', 'Write a number that is in bytes or with a unit, such as 8G.'],
    [
      'global: { query_timeout: 600 }',
      'Write each variable directly below `variables`, as `name: value`.',
    ],
    ['pipeline_dop: 4m', 'Write a whole number.'],
    ['query_queue_mem_used_pct_limit: 80', 'Write a number that is a share, such as 0.8 or 80%.'],
  ])('%s is refused: %s', (line, hint) => {
    const place = `9:${line.indexOf(': ') + 5} E_TYPE`;
    expect(diagnose(withVariable(line)).map(one => one.replace(/ `.* \| /, ' '))).toEqual([
      `${place} ${hint}`,
    ]);
  });

  it.each([
    ['pipes_as_concat,ONLY_FULL_GROUPBY', '`ONLY_FULL_GROUPBY`. | Its name is ONLY_FULL_GROUP_BY.'],
    [
      'NO_AUTO_CREATE_USER',
      '`NO_AUTO_CREATE_USER`. | The deploy fails unless your release has it.',
    ],
  ])('gets a warning if sql_mode has an unknown mode: %s', (modes, end) => {
    expect(diagnose(withVariable(`sql_mode: ${modes}`))).toEqual([
      `9:13 W_VARIABLE \`sql_mode\` has the unknown mode ${end}`,
    ]);
  });

  it("is accepted unchanged if it is the variable's default", () => {
    const read = [...supportedNames('variable')].flatMap(name => {
      const value = sqlVariableDefault(name, '4.1.8');
      return value === undefined ? [] : [[name, readVariableValue(name, value, '4.1.8')] as const];
    });
    expect(read.length).toBeGreaterThan(500);
    expect(
      read.filter(
        ([, { correctedText, problem }]) => correctedText !== undefined || problem !== undefined,
      ),
    ).toEqual([]);
  });

  it('is numeric for every variable that has a unit', () => {
    const kinds = [...supportedNames('variable')].flatMap(name =>
      variableUnit(name) === undefined ? [] : variableKind(name),
    );
    expect(new Set(kinds)).toEqual(new Set(['whole', 'number']));
  });
});

describe('system variables written as SQL SET statements in cluster.yaml', () => {
  it.each([
    'variables:\n  query_timeout = 600\n  time_zone = UTC',
    "variables:\n  query_timeout = 600\n  time_zone = 'UTC'",
    "variables: |\n  SET GLOBAL query_timeout = 600;\n  set global time_zone='UTC';",
  ])('are read, and formatted as YAML: %j', lines => {
    const { cluster } = meaningOf(withLine(lines));
    expect(cluster?.variables).toEqual({ query_timeout: '600', time_zone: 'UTC' });
    expect(meaningOf(formatClusterYamlWithoutVerifying(withLine(lines)))).toEqual({
      cluster,
      taken: [],
      errors: [],
    });
    expect(underlined(withLine(lines))).toEqual([]);
  });

  it('get no hint to make them global if they use SET SESSION', () => {
    expect(diagnose(withVariable('SET SESSION wait_timeout = 5;'))).toEqual([
      expect.stringContaining('| For example'),
    ]);
  });

  it('get a hint with the bare name if `global` precedes the name in a YAML key', () => {
    expect(diagnose(withLine('variables: { global query_timeout: 5 }'))).toEqual([
      expect.stringContaining('Did you mean `query_timeout`?'),
    ]);
  });

  it('are not split at the commas of sql_mode inside a YAML flow mapping', () => {
    const text = withLine(
      'variables: { sql_mode: ONLY_FULL_GROUP_BY,PIPES_AS_CONCAT, query_timeout: 5 }',
    );
    expect(clusterOf(text).variables).toEqual({
      sql_mode: 'ONLY_FULL_GROUP_BY,PIPES_AS_CONCAT',
      query_timeout: '5',
    });
  });
});
