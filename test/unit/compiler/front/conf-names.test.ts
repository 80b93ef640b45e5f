import { describe, expect, it } from 'vitest';
import { diagnose, saidOf, withLine } from './diagnose.ts';
import { expectDiagnostics } from './expect-diagnostics.ts';

describe('a conf line that StarRocks would ignore', () => {
  it.each([
    'be_conf: { enable_spill: true }',
    'fe_conf: { exec_mem_limit: 4294967296 }',
    'fe_conf: { storage_page_cache_limit: 20% }',
    'be_conf: { qe_max_connection: 2048 }',
    'be_conf: { max_compaction_concurency: 4 }',
    'be_conf: { web_server_port: 8040 }',
  ])('causes a warning with a hint: %s', conf => {
    expectDiagnostics(saidOf(conf), ['8:24 W_CONF_KEY']);
  });

  it.each([
    // A BE has both of these too.
    'fe_conf: { arrow_flight_port: 9408, sys_log_level: INFO }, be_conf: { arrow_flight_port: 9419, sys_log_level: INFO }',
    // An earlier name of a key.
    'fe_conf: { disable_balance: true }',
    // A release that is newer than this program may have it.
    'be_conf: { enable_something_of_next_year: true }',
  ])('is not suspected in a key that is valid, renamed or possibly newer: %s', conf => {
    expect(saidOf(conf)).toEqual([]);
  });
});

describe('a numeric conf key', () => {
  it.each([
    [
      'be_conf: { query_cache_capacity: 10G }',
      'a BE does not start with `10G`. | Write 10737418240, if it counts bytes.',
    ],
    [
      'be_conf: { chunk_reserved_bytes_limit: 20% }',
      'a BE does not start with `20%`. | Write a whole number.',
    ],
    ['fe_conf: { qe_max_connection: many }', 'an FE does not start with `many`.'],
  ])(
    'is refused with a non-numeric value, with which the node would not start: %s',
    (conf, message) => {
      expect(saidOf(conf)).toEqual([expect.stringMatching(/ E_TYPE /)]);
      expect(saidOf(conf)[0]).toContain(message);
    },
  );

  it.each([
    'be_conf: { query_cache_capacity: 10737418240, storage_page_cache_limit: 20%, datacache_mem_size: 32G }',
    'fe_conf: { tablet_sched_balance_load_disk_safe_threshold: 0.5, consistency_check_start_time: "04" }',
  ])('accepts a number, while other keys still accept sizes and percentages: %s', conf => {
    expect(saidOf(conf).filter(line => line.includes(' E_'))).toEqual([]);
  });
});

describe('a line of `variables`', () => {
  const said = (line: string) => diagnose(withLine(`variables: { ${line} }`));

  it.each([
    [
      'query_timeuot: 600',
      'W_VARIABLE StarRocks has no variable `query_timeuot`. | Did you mean `query_timeout`?',
    ],
    [
      'QUERY_TIMEOUT: 600',
      'E_VALUE StarRocks has no variable `QUERY_TIMEOUT`. | Did you mean `query_timeout`?',
    ],
    [
      'qe_max_connection: 2048',
      'W_VARIABLE StarRocks has no variable `qe_max_connection`. | Write it under `defaults.fe_conf`.',
    ],
    ['run_mode: shared_data', 'E_VALUE `SET GLOBAL` cannot change `run_mode`. | Delete the line.'],
  ])('is reported with a hint if its name is wrong: %s', (line, message) => {
    expect(said(line)).toEqual([`8:14 ${message}`]);
  });

  it('may have an unknown name, which a newer release may know', () => {
    expect(said('enable_query_queue_select: true, enable_something_of_next_year: true')).toEqual(
      [],
    );
  });
});
