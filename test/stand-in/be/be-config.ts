import { confValueKind, isKnownConfKey } from '#compiler/releases/known-settings.ts';
import { mutableSettings, settingDefault } from '#compiler/releases/live-settings.ts';
import { scaled } from '../process/pace.ts';
import { isAtLeast } from '../process/release.ts';
import differing from '../transcripts/4.1/be-configs-that-differ.txt';
import type { Setting } from './heartbeat-message.ts';

type Type = 'number' | 'text';

/**
 * Keys of be.conf that people and tests write (config.h), with the first release that has them and the first that does
 * not.
 */
const known: readonly (readonly [names: string, type: Type, since?: string, until?: string])[] = [
  [
    'be_port be_http_port webserver_port heartbeat_service_port brpc_port starlet_port cluster_id',
    'number',
  ],
  [
    'load_process_max_memory_limit_percent storage_flood_stage_usage_percent sys_log_roll_num',
    'number',
  ],
  ['loop_count_wait_fragments_finish be_service_threads min_file_descriptor_number', 'number'],
  [
    'storage_root_path priority_networks mem_limit sys_log_dir sys_log_level sys_log_roll_mode',
    'text',
  ],
  ['default_rowset_type spill_local_storage_dir datacache_mem_size datacache_disk_size', 'text'],
  ['arrow_flight_port', 'number', '3.5.0'],
  ['enable_http_auth', 'text', '4.1.3'],
  // No release has this key, so `compile` cannot refuse a wrong value. Stories need one with which a BE does not start.
  ['custom_build_limit', 'number'],
  [
    'block_cache_disk_path block_cache_meta_path block_cache_engine datacache_auto_adjust_enable',
    'text',
    '0',
    '4.0.0',
  ],
  [
    'datacache_disk_high_level datacache_disk_safe_level datacache_disk_low_level',
    'number',
    '0',
    '4.0.0',
  ],
];

/** Keys that this release knows. */
function typesOf(release: string): ReadonlyMap<string, Type> {
  const there = known.filter(
    ([, , since = '0', until]) =>
      isAtLeast(release, since) && (until === undefined || !isAtLeast(release, until)),
  );
  const isWhole = (name: string) => confValueKind('be_conf', name, release) === 'whole';
  return new Map([
    ...mutableSettings('be', release).map(
      name => [name, isWhole(name) ? 'number' : 'text'] as const,
    ),
    ...there.flatMap(([names, type]) => names.split(' ').map(name => [name, type] as const)),
  ]);
}

/** Checks a conf as a BE of this release does: it warns of unknown keys and exits at a bad value. */
export function judgeBeConf(
  conf: ReadonlyMap<string, string>,
  release: string,
): { readonly unknown: readonly string[]; readonly bad: string | null } {
  const types = typesOf(release);
  const keys = [...conf.keys()].filter(key => !/^[A-Z]/.test(key));
  const bad = keys.find(key => types.get(key) === 'number' && !/^-?\d+$/.test(conf.get(key) ?? ''));
  return {
    unknown: keys.filter(key => !types.has(key)),
    bad: bad === undefined ? null : `Invalid value of config '${bad}': ' ${conf.get(bad)}'`,
  };
}

/** Defaults of the keys above that tests compare (config.h). */
const defaults: Readonly<Record<string, string>> = {
  be_port: '9060',
  be_http_port: '8040',
  heartbeat_service_port: '9050',
  brpc_port: '8060',
  starlet_port: '9070',
  load_process_max_memory_limit_percent: '30',
  loop_count_wait_fragments_finish: '2',
  mem_limit: '90%',
  min_file_descriptor_number: '60000',
  priority_networks: '',
  spill_local_storage_dir: '${STARROCKS_HOME}/spill',
  storage_flood_stage_usage_percent: '95',
  storage_root_path: '${STARROCKS_HOME}/storage',
  sys_log_roll_mode: 'SIZE-MB-1024',
  sys_log_roll_num: '10',
};

/** Rows of a real BE. It prints these values in another way than their defaults, though nobody has changed them. */
const alwaysDifferent: readonly Setting[] = differing
  .trim()
  .split('\n')
  .slice(1)
  .map(line => line.split('\t'))
  .flatMap(([, name = '', value = '', byDefault = '']) =>
    name in defaults ? [] : [{ name, value, default: byDefault }],
  );

export const changedSettings = (conf: ReadonlyMap<string, string>): Setting[] => [
  ...Object.entries(defaults).flatMap(([name, byDefault]) => {
    const value = conf.get(name) ?? byDefault;
    return value === byDefault ? [] : [{ name, value, default: byDefault }];
  }),
  ...alwaysDifferent,
];

/** Returns a BE's default. `STANDIN_OWN_DEFAULT=tablet_max_versions=777` plays a build that differs from its release. */
export function beDefault(name: string, release: string): string {
  const [ownName, ownValue = ''] = process.env['STANDIN_OWN_DEFAULT']?.split('=') ?? [];
  return name === ownName ? ownValue : (settingDefault('be', name, release) ?? '');
}

/** Plays a value that a BE takes, and of which it dies soon: `STANDIN_FATAL_SETTING=compact_threads=32`. */
function dieOf(name: string, value: string | undefined): void {
  if (process.env['STANDIN_FATAL_SETTING'] === `${name}=${value}`)
    setTimeout(() => process.exit(134), scaled(2000, 500));
}

/** What a running BE takes live: the lines of its conf file, then what UPDATE information_schema.be_configs has changed. */
export class LiveConfig {
  readonly #release: string;
  readonly #values: Map<string, string>;
  readonly #known: ReadonlyMap<string, Type>;
  /** The lines of its conf file that StarRocks knows. */
  readonly #written: ReadonlyMap<string, string>;

  constructor(conf: ReadonlyMap<string, string>, release: string) {
    const names = mutableSettings('be', release);
    this.#release = release;
    this.#known = typesOf(release);
    this.#written = new Map([...conf].filter(([name]) => isKnownConfKey('be_conf', name)));
    this.#values = new Map(names.map(name => [name, conf.get(name) ?? beDefault(name, release)]));
    for (const [name, value] of conf) dieOf(name, value);
  }

  get(name: string): string | undefined {
    return this.#values.get(name) ?? this.#written.get(name);
  }

  /** Returns what the BE says to a name or value that it refuses (configbase.cpp); null if it has taken it. */
  set(name: string, value: string): string | null {
    // An unknown name matches no row, which is no error.
    if (!this.#values.has(name)) return this.#known.has(name) ? `'${name}' is immutable` : null;
    if (name === 'datacache_disk_size') return 'Local cache is not initialized';
    if (name === 'datacache_mem_size' && !/^\d+(\.\d+)?[%BKMGT]?$/i.test(value))
      return `Parse mem string: ${value}`;
    const kind = confValueKind('be_conf', name, this.#release);
    const isNumber = (kind === 'number' ? /^-?\d+(\.\d+)?$/ : /^-?\d+$/).test(value);
    // It stores what it could read of a fraction, and then refuses it.
    if (kind === 'number' && !isNumber)
      this.#values.set(name, String(Number.parseFloat(value) || 0));
    const isRead =
      kind === 'truth' ? /^(true|false|1|0)$/.test(value) : kind === 'memory' || !kind || isNumber;
    if (!isRead) return `Invalid value of config '${name}': '${value}'`;
    // A BE says OK to another log level, and changes nothing.
    if (name !== 'sys_log_level') this.#values.set(name, value);
    dieOf(name, value);
    return null;
  }
}
