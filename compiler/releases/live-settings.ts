import { HOME_IN_DEFAULTS } from './known-settings.ts';
import { isOfSeriesOrLater, OLDEST_TESTED_SERIES, seriesOf } from './release-table.ts';
import {
  declarationIn,
  isTabledRelease,
  nearestTabledRelease,
  supportedNames,
} from './setting-table.ts';

export type FeOrBe = 'fe' | 'be';

/** Settings that StarRocks accepts while it runs, but for which a live change has another result than a restart. */
const NEEDS_RESTART: Readonly<Record<FeOrBe, ReadonlySet<string>>> = {
  fe: new Set([
    // The FE reads the following settings only when it starts.
    'access_control',
    'arrow_max_service_task_threads_num',
    'arrow_token_cache_expire_second',
    'arrow_token_cache_size',
    'background_refresh_metadata_interval_millis',
    'catalog_metadata_cache_size',
    'connector_table_query_trigger_analyze_schedule_interval',
    'connector_table_query_trigger_task_schedule_interval',
    'enable_iceberg_metadata_disk_cache',
    'iceberg_metadata_cache_disk_path',
    'iceberg_metadata_cache_max_entry_size',
    'iceberg_metadata_disk_cache_capacity',
    'iceberg_metadata_memory_cache_capacity',
    'iceberg_metadata_memory_cache_expiration_seconds',
    'lake_compaction_simple_selector_min_versions',
    'lake_compaction_simple_selector_threshold_seconds',
    'lake_compaction_simple_selector_threshold_versions',
    'jdbc_row_count_cache_expire_sec',
    'jdbc_row_count_cache_max_size',
    'jdbc_row_count_cache_refresh_sec',
    'metadata_journal_queue_size',
    'mv_plan_cache_max_size',
    'pipe_listener_interval_millis',
    'pipe_scheduler_interval_millis',
    'refresh_dictionary_cache_thread_num',
    'routine_load_scheduler_interval_millisecond',
    'statistic_analyze_task_pool_size',
    'tablet_write_log_history_sync_interval_sec',
    'enable_safe_mode',
    'enable_iceberg_commit_queue',
    'iceberg_commit_queue_timeout_seconds',
    'star_client_list_timeout_seconds',
    'star_client_read_timeout_seconds',
    'star_client_write_timeout_seconds',
    'statistic_external_predicate_columns_cache_ttl_sec',
    // A live change of the following settings takes only partial effect: open connections keep the old value, or one of
    // two places in StarRocks that use the setting keeps it.
    'heartbeat_timeout_second',
    'thrift_rpc_timeout_ms',
    'mysql_server_version',
    // A live change of these deletes or moves data at once, on all nodes together. A rolling restart leaves time to
    // stop.
    'catalog_trash_expire_second',
    'recover_with_empty_tablet',
    'tablet_sched_be_down_tolerate_time_s',
    'enable_backup_snapshot_auto_clean',
    'rejected_records_retained_days',
  ]),
  be: new Set([
    // The BE reports success for a live change of the following settings, but keeps the old value.
    'sys_log_level',
    'storage_page_cache_limit',
    'block_cache_mem_size',
    'block_cache_disk_size',
    // The BE reads the following settings only when it starts.
    'spill_max_dir_bytes_ratio',
    'jit_lru_cache_size',
    'jit_lru_object_cache_size',
    'brpc_socket_keepalive',
    'aws_sdk_logging_trace_enabled',
    'put_combined_txn_log_thread_pool_num_max',
    'pk_index_memtable_flush_threadpool_size',
    'pk_index_parallel_compaction_threadpool_size',
    'enable_resolve_hostname_to_ip_in_load_error_url',
    'default_mv_resource_group_concurrency_limit',
    'default_mv_resource_group_cpu_limit',
    'default_mv_resource_group_memory_limit',
    'default_mv_resource_group_spill_mem_limit_threshold',
    'enable_lock_free_scan_task_queue',
    'lake_partial_update_thread_pool_queue_size',
    'pk_index_parallel_execution_threadpool_size',
    'starlet_star_cache_write_overwrite',
    'vector_index_build_max_cpu_ratio',
    // A running BE takes only a few of the options in this setting.
    'jemalloc_conf',
    // A running BE cannot lower these, or refuses the change in combination with some other settings.
    'update_compaction_num_threads_per_disk',
    'max_compaction_concurrency',
    // A live change of these deletes data at once, or writes data that older releases cannot read.
    'trash_file_expire_time_sec',
    'rejected_record_local_retention_hours',
    'enable_binary_plain_delta_offset',
    'lake_enable_pk_preserve_txn_delete_order',
    'lake_enable_protobuf_file_checksum',
    // StarRocks does not support a change of this one while it publishes (config.h).
    'lake_enable_txn_vlog_group',
  ]),
};
/** Vacuum settings need a restart too, because a live change deletes files in the object storage at once. */
const VACUUM = /^lake_.*vacuum/;

/**
 * Whether we know which settings the series of this release takes while it runs. Without that, every setting needs a
 * restart. `NEEDS_RESTART` does not cover the series before the oldest tested one.
 */
export const knowsLiveSettings = (release: string): boolean =>
  isOfSeriesOrLater(release, OLDEST_TESTED_SERIES) &&
  seriesOf(nearestTabledRelease(release)) === seriesOf(release);

/**
 * Whether a running node of this release accepts a new value for the setting. An accepted value may still have no
 * effect: `takesEffectWithoutRestart` checks that too.
 */
export const isMutableSetting = (node: FeOrBe, name: string, release: string): boolean =>
  knowsLiveSettings(release) && declarationIn(node, name, release)?.isMutable === true;

/** Returns the names of all settings that a running node of this release accepts. */
export const mutableSettings = (node: FeOrBe, release: string): string[] =>
  [...supportedNames(node)].filter(name => isMutableSetting(node, name, release));

/** Whether a running node of this release can take over another value, with the same effect as a restart. */
export const takesEffectWithoutRestart = (node: FeOrBe, name: string, release: string): boolean =>
  isMutableSetting(node, name, release) && !NEEDS_RESTART[node].has(name) && !VACUUM.test(name);

/**
 * Returns the value that a node of this release shows without a line in its conf file; null if that is not known. For a
 * release that is not tabled, the nearest patch answers. So describe a node with this value, but never change one.
 */
export function settingDefault(node: FeOrBe, name: string, release: string): string | null {
  const byDefault = declarationIn(node, name, release)?.byDefault ?? null;
  // An FE shows its real folder.
  return node === 'fe' && byDefault?.includes(HOME_IN_DEFAULTS) ? null : byDefault;
}

/** Returns the default in the source of this very release; null if the release is not tabled, or the node computes it. */
export const certainDefault = (node: FeOrBe, name: string, release: string): string | null =>
  isTabledRelease(release) ? (declarationIn(node, name, release)?.byDefault ?? null) : null;

/**
 * Settings that a node changes by itself, so a value other than the default does not prove that a person set it
 * (PublishVersionDaemon.java; exec_env.cpp, datacache.cpp, compaction_scheduler.cpp). The FE's start script and a
 * deploy set the limits of a small disk.
 */
export const SETTINGS_NODES_CHANGE_THEMSELVES: Readonly<Record<FeOrBe, ReadonlySet<string>>> = {
  fe: new Set([
    'publish_version_max_threads',
    'lake_vacuum_reset_partition_ids',
    'storage_usage_hard_limit_percent',
    'storage_usage_hard_limit_reserve_bytes',
  ]),
  be: new Set([
    'compaction_memory_limit_per_worker',
    'enable_resource_group_bind_cpus',
    'starlet_cache_dir',
    'compact_threads',
    'disable_storage_page_cache',
    'block_cache_enable',
    'datacache_unified_instance_enable',
    'datacache_auto_adjust_enable',
    'enable_datacache_disk_auto_adjust',
    'io_coalesce_lake_read_enable',
    'jemalloc_conf',
  ]),
};
