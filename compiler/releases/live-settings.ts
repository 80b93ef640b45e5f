import { feDefault } from './known-settings.ts';
import table from './live-settings.json' with { type: 'json' };
import { seriesOf } from './release-table.ts';

/*
 * Settings of fe.conf and be.conf that StarRocks accepts while it runs, by series (`mutable` in Config.java of 3.3 to
 * 4.2, `CONF_m…` in config.h of 3.3 to 4.1). BE settings are listed with their defaults. A setting is listed only if
 * its type and default are the same in all patches of the series; any other needs a restart.
 */
type Groups<Group> = Readonly<Record<string, Group>>;
const fe: Groups<readonly string[]> = table.fe;
const be: Groups<Readonly<Record<string, string>>> = table.be;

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
    // A running BE cannot lower these, or refuses the change in combination with some other settings.
    'update_compaction_num_threads_per_disk',
    'max_compaction_concurrency',
    // This is a former name of a setting. After a live change, the object storage client keeps its old value.
    'starlet_fslib_s3client_request_timeout_ms',
    // A live change of this setting deletes data at once.
    'trash_file_expire_time_sec',
  ]),
};
/** Vacuum settings need a restart too, because a live change deletes files in the object storage at once. */
const VACUUM = /^lake_.*vacuum/;

/** For each series, the mutable settings with their defaults; the default is '' for an FE. */
const mutableBySeries = {
  fe: bySeries(fe, names => names.map(name => [name, ''])),
  be: bySeries(be, Object.entries),
};

/** Unfolds groups whose key lists several series, such as `3.5 4.0`, into the settings of each series. */
function bySeries<Group>(
  groups: Groups<Group>,
  settingsOf: (group: Group) => (readonly [name: string, byDefault: string])[],
): Map<string, Map<string, string>> {
  const settingsBySeries = new Map<string, Map<string, string>>();

  for (const [seriesList, group] of Object.entries(groups)) {
    for (const series of seriesList.split(' ')) {
      const settings = settingsBySeries.get(series) ?? new Map<string, string>();
      settingsBySeries.set(series, settings);
      for (const [name, byDefault] of settingsOf(group)) settings.set(name, byDefault);
    }
  }

  return settingsBySeries;
}

/**
 * Whether a running node of this release accepts a new value for the setting. An accepted value may still have no
 * effect: `takesEffectWithoutRestart` checks that too.
 */
export const isMutableSetting = (node: FeOrBe, name: string, release: string): boolean =>
  mutableBySeries[node].get(seriesOf(release))?.has(name) === true;

/** Whether the table has the series of this release. Without that, every setting needs a restart. */
export const knowsLiveSettings = (release: string): boolean =>
  Object.values(mutableBySeries).every(settings => settings.has(seriesOf(release)));

/** Returns the names of all settings that a running node of this release accepts. */
export const mutableSettings = (node: FeOrBe, release: string): string[] => [
  ...(mutableBySeries[node].get(seriesOf(release))?.keys() ?? []),
];

/** Whether a running node of this release can take over another value, with the same effect as a restart. */
export const takesEffectWithoutRestart = (node: FeOrBe, name: string, release: string): boolean =>
  isMutableSetting(node, name, release) && !NEEDS_RESTART[node].has(name) && !VACUUM.test(name);

/** Returns the value that a node of this release has without a line in its conf file; null if that is not known. */
export const settingDefault = (node: FeOrBe, name: string, release: string): string | null =>
  node === 'fe'
    ? feDefault(name, release)
    : (mutableBySeries.be.get(seriesOf(release))?.get(name) ?? null);

/** BE settings that hold a floating-point number. A BE stores the new text even if it refuses it as a number. */
export const BE_FLOAT_SETTINGS: ReadonlySet<string> = new Set(table.be_double);

/**
 * Settings that a node changes by itself, so a value other than the default does not prove that a person set it
 * (PublishVersionDaemon.java; exec_env.cpp, datacache.cpp, compaction_scheduler.cpp). The FE's start script and a
 * deploy set the limits of a small disk.
 */
export const SETTINGS_NODES_CHANGE_THEMSELVES: Readonly<Record<FeOrBe, ReadonlySet<string>>> = {
  fe: new Set([
    'publish_version_max_threads',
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
  ]),
};
