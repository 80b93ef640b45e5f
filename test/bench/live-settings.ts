import { clusterYaml } from '../e2e/cluster-yaml.ts';
import { Project } from '../e2e/project.ts';
import { Sandbox } from '../sandbox/sandbox.ts';

const RELEASE = '4.1.8';

/** The settings that people change most, each with another value than its default. */
const SETTINGS = {
  fe_conf: {
    qe_slow_log_ms: 3000,
    qe_max_connection: 2048,
    max_running_txn_num_per_db: 2000,
    stream_load_default_timeout_second: 1200,
    tablet_sched_max_balancing_tablets: 100,
    enable_statistic_collect: false,
    audit_log_json_format: true,
    sys_log_level: 'WARN',
    lake_compaction_max_tasks: 32,
    authentication_ldap_simple_server_host: 'ldap.internal',
    catalog_trash_expire_second: 172_800,
  },
  be_conf: {
    tablet_max_versions: 900,
    update_compaction_per_tablet_min_interval_seconds: 60,
    datacache_mem_size: '10%',
    load_process_max_memory_limit_percent: 25,
    cumulative_compaction_num_threads_per_disk: 2,
    compact_threads: 8,
    trash_file_expire_time_sec: 3600,
    streaming_load_rpc_max_alive_time_sec: 2400,
    sys_log_level: 'WARNING',
  },
} as const;

/** Changes one setting after the other on three FEs and three BEs, and prints what each deploy costs. */
export async function liveSettings(): Promise<string[]> {
  const env = { STANDIN_SPEED: '8', STANDIN_START_MS: '400', STANDIN_ELECTION_MS: '1500' };
  const sandbox = await Sandbox.start({ hosts: 3, first: 81, version: RELEASE, env });
  const project = new Project(sandbox.privateKey);
  const defaults: Record<string, object> = {};
  const cost = async (): Promise<string> => {
    project.compile(clusterYaml(sandbox, { version: RELEASE, defaults }));
    project.commit('a setting');
    const start = performance.now();
    const { interruption, problems, steps } = await project.run('deploy');
    const seconds = (performance.now() - start) / 1000;
    if (problems[0] !== undefined) throw new Error(problems[0].message);
    const restarts = steps.filter(({ title }) => title.startsWith('restart ')).length;
    const failed = Object.values(interruption?.failed ?? {}).reduce((sum, one) => sum + one, 0);
    return `${restarts} | ${seconds.toFixed(1)} | ${failed}`;
  };
  try {
    await cost();
    const rows = [
      '| file | setting | restarts | seconds | failed probes |',
      '|---|---|---|---|---|',
    ];
    for (const [file, settings] of Object.entries(SETTINGS)) {
      for (const [name, value] of Object.entries(settings)) {
        defaults[file] = { ...defaults[file], [name]: value };
        rows.push(`| ${file} | ${name} | ${await cost()} |`);
      }
    }
    return rows;
  } finally {
    project.remove();
    await sandbox.stop();
  }
}
