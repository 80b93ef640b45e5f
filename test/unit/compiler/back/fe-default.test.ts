import { expect, test } from 'vitest';
import { isFeDefault } from '#compiler/releases/known-settings.ts';

test.each([
  ['qe_max_connection', '4096', '4.1.8', true],
  ['qe_max_connection', '1024', '4.1.8', false],
  ['enable_query_queue_v2', 'false', '3.5.20', true],
  ['enable_query_queue_v2', 'false', '4.1.8', false],
  ['enable_query_queue_v2', 'true', '4.2.0', true],
  ['tablet_reshard_target_size', '10737418240', '4.1.8', true],
  ['plan_log_roll_num', '10', '4.1.8', true],
  ['enable_query_queue_v2', 'false', '4.0.16', true],
  ['lake_compaction_allow_partial_success', 'true', '3.5.21', true],
  // Patches of 3.5 have 3 or 8.
  ['mv_plan_cache_thread_pool_size', '3', '3.5.21', false],
  ['mv_plan_cache_thread_pool_size', '3', '3.5.2', true],
  ['mv_plan_cache_thread_pool_size', '8', '4.1.8', true],
  ['mysql_server_version', '5.1.0', '3.3.18', true],
  ['mysql_server_version', '8.0.33', '4.0.16', true],
  ['meta_dir', '/opt/starrocks/fe/meta', '4.1.8', true],
  ['meta_dir', '/data/fe/doris-meta', '4.1.8', false],
  ['iceberg_worker_num_threads', '48', '4.1.8', null],
  ['http_worker_threads_num', '0', '4.1.8', true],
  ['a_key_of_another_build', '1', '4.1.8', null],
  ['toString', '1', '4.1.8', null],
])(
  'the check whether the FE setting %s = %s is the default of StarRocks %s returns %s',
  (name, value, release, wanted) => {
    expect(isFeDefault(name, value, release)).toBe(wanted);
  },
);
