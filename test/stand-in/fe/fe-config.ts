import { confValueKind, isKnownConfKey } from '#compiler/releases/known-settings.ts';
import {
  isMutableSetting,
  mutableSettings,
  settingDefault,
} from '#compiler/releases/live-settings.ts';
import type { Log } from '../process/log.ts';
import { isAtLeast } from '../process/release.ts';
import { likePattern } from './like-pattern.ts';
import { type RunMode, readRunMode } from './run-mode.ts';

interface Key {
  readonly type: 'boolean' | 'int' | 'long' | 'short' | 'String';
  readonly value: string;
  readonly mutable?: true;
  /** Its older name. */
  readonly alias?: string;
  /** First release that has it. */
  readonly since?: string;
}

/** Keys of fe.conf that statements may show or set, or that the stand-in obeys (Config.java). */
const known: Readonly<Record<string, Key>> = {
  arrow_flight_port: { type: 'int', value: '-1', since: '3.5.0' },
  bdbje_reset_election_group: { type: 'boolean', value: 'false' },
  checkpoint_only_on_leader: { type: 'boolean', value: 'false', mutable: true, since: '3.4.0' },
  cloud_native_meta_port: { type: 'int', value: '6090' },
  default_replication_num: { type: 'short', value: '3', mutable: true },
  drop_backend_after_decommission: { type: 'boolean', value: 'true', mutable: true },
  edit_log_port: { type: 'int', value: '9010' },
  enable_auth_check: { type: 'boolean', value: 'true' },
  enable_http_auth: { type: 'boolean', value: 'false', mutable: true, since: '4.1.3' },
  enable_https: { type: 'boolean', value: 'false', since: '4.0.0' },
  enable_storage_volume_access_check: {
    type: 'boolean',
    value: 'true',
    mutable: true,
    since: '4.1.2',
  },
  heartbeat_timeout_second: { type: 'int', value: '5', mutable: true },
  http_port: { type: 'int', value: '8030' },
  https_port: { type: 'int', value: '8443', since: '4.0.0' },
  meta_delay_toleration_second: { type: 'int', value: '300', mutable: true },
  metadata_ignore_unknown_operation_type: {
    type: 'boolean',
    value: 'false',
    mutable: true,
    alias: 'ignore_unknown_log_id',
  },
  metadata_ignore_unknown_subtype: { type: 'boolean', value: 'false', mutable: true },
  qe_max_connection: { type: 'int', value: '4096' },
  query_port: { type: 'int', value: '9030' },
  rpc_port: { type: 'int', value: '9020' },
  run_mode: { type: 'String', value: 'shared_nothing' },
  ssl_force_secure_transport: { type: 'boolean', value: 'false', mutable: true, since: '3.5.0' },
  ssl_keystore_location: { type: 'String', value: '', since: '3.4.1' },
  ssl_keystore_password: { type: 'String', value: '', since: '3.4.1' },
  tablet_sched_checker_interval_seconds: { type: 'int', value: '20' },
  tablet_sched_disable_balance: {
    type: 'boolean',
    value: 'false',
    mutable: true,
    alias: 'disable_balance',
  },
  tablet_sched_disable_colocate_balance: {
    type: 'boolean',
    value: 'false',
    mutable: true,
    alias: 'disable_colocate_balance',
  },
  tablet_sched_disable_colocate_overall_balance: { type: 'boolean', value: 'true', mutable: true },
  tablet_sched_max_balancing_tablets: {
    type: 'int',
    value: '500',
    mutable: true,
    alias: 'max_balancing_tablets',
  },
  max_routine_load_batch_size: { type: 'long', value: '4294967296', mutable: true },
  tablet_sched_max_scheduling_tablets: {
    type: 'int',
    value: '10000',
    mutable: true,
    alias: 'max_scheduling_tablets',
  },
  tablet_sched_repair_delay_factor_second: {
    type: 'long',
    value: '60',
    mutable: true,
    alias: 'tablet_repair_delay_factor_second',
  },
};

/** Keys that this release takes while it runs, and that need nothing else said of them. Their defaults are known. */
const others = (release: string): (readonly [string, Key])[] =>
  mutableSettings('fe', release).flatMap(name => {
    const value = settingDefault('fe', name, release);
    if (value === null || Object.hasOwn(known, name)) return [];
    const kind = confValueKind('fe_conf', name, release);
    const type = kind === 'truth' ? 'boolean' : kind === 'whole' ? 'long' : 'String';
    return [[name, { type, value, mutable: true }]];
  });

/** The keys of this conf file that an FE has, and reads only at its start. A real FE also lists those without a line. */
const writtenAndFixed = (
  conf: ReadonlyMap<string, string>,
  release: string,
): (readonly [string, Key])[] =>
  [...conf.keys()].flatMap(name =>
    Object.hasOwn(known, name) ||
    isMutableSetting('fe', name, release) ||
    !isKnownConfKey('fe_conf', name)
      ? []
      : [[name, { type: 'String', value: '' }]],
  );

/** A value of fe.conf that the FE cannot read: it does not start. */
export class BadValue extends Error {}

/** An FE refuses these while it runs and when it starts (ConfigBase.validateConfValue). */
function refuseInvalid(name: string, value: string): void {
  const parts = value.split(/[[\],\s]+/);
  if (name === 'authentication_chain' && !parts.includes('native'))
    throw new BadValue(`'${name}' lacks 'native': ${value}`);
  if (name === 'db_used_data_quota_update_interval_secs' && Number(value) < 30)
    throw new BadValue(`'${name}' is less than 30: ${value}`);
}

/** The configuration of one FE: fe.conf at its start, then the changes by ADMIN SET, which are only in memory. */
export class FeConfig {
  readonly run_mode: RunMode;
  readonly javaOptions: string;
  readonly #values = new Map<string, string>();
  readonly #known: readonly (readonly [name: string, key: Key])[];
  readonly #log: Log;

  /** Throws BadValue. Ignores a key that this release does not know, without a message. */
  constructor(conf: ReadonlyMap<string, string>, release: string, log: Log) {
    this.#log = log;
    this.#known = [
      ...Object.entries(known).filter(
        ([, { since }]) => since === undefined || isAtLeast(release, since),
      ),
      ...others(release),
      ...writtenAndFixed(conf, release),
    ];
    for (const [name, { value, alias, type }] of this.#known) {
      const written =
        conf.get(name) ?? (alias === undefined ? undefined : conf.get(alias)) ?? value;
      if (/^(?:int|long|short)$/.test(type) && !/^-?\d+$/.test(written)) {
        throw new BadValue(`java.lang.NumberFormatException: For input string: "${written}"`);
      }
      refuseInvalid(name, written);
      this.#values.set(name, written);
    }
    const mode = readRunMode(this.get('run_mode'));
    if (mode === null) {
      const candidates = 'The candidates are "shared_nothing" and "shared_data"';
      throw new BadValue(`Invalid run_mode "${this.get('run_mode')}". ${candidates}`);
    }
    this.run_mode = mode;
    this.javaOptions = conf.get('JAVA_OPTS') ?? '';
  }

  get(name: string): string {
    return this.#values.get(name) ?? '';
  }

  isOn(name: string): boolean {
    return this.get(name).toLowerCase() === 'true';
  }

  port(name: `${string}_port`): number {
    return Number(this.get(name));
  }

  /**
   * Returns false for a key that does not exist or is not mutable. Throws BadValue. Every text but `true` is false, and the
   * value of a variable is not filled in (ConfigBase.setConfigField).
   */
  set(key: string, value: string): boolean {
    const entry = this.#known.find(([name, { alias }]) => name === key || alias === key);
    if (entry === undefined || !entry[1].mutable) return false;
    const [name, { type }] = entry;
    if (/^(?:int|long|short)$/.test(type) && !/^-?\d+$/.test(value))
      throw new BadValue(`For input string: "${value}"`);
    refuseInvalid(name, value);
    this.#values.set(name, type === 'boolean' ? String(value.toLowerCase() === 'true') : value);
    this.#log('INFO', `set config ${key} to ${value}`, 'ConfigBase.setMutableConfig():357');
    return true;
  }

  /** Rows of ADMIN SHOW FRONTEND CONFIG; `pattern` is one of SQL's LIKE. */
  rows(pattern: string): readonly (readonly string[])[] {
    const like = likePattern(pattern);
    return this.#known
      .filter(([name, { alias }]) => like.test(name) || (alias !== undefined && like.test(alias)))
      .map(([name, { type, mutable, alias }]) => [
        name,
        `[${alias ?? ''}]`,
        this.get(name),
        type,
        String(mutable === true),
        '',
      ]);
  }
}
