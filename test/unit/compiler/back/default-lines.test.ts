import { describe, expect, it } from 'vitest';
import { compile } from '#compiler/compile.ts';
import { digestsOf } from './sample.ts';

const FE = '192.0.2.10 starrocks-fe';

function compiled(feConf: string, release: string, digestsFileText: string | null = null) {
  const text = `cluster: shop
starrocks: { version: ${release}, password: false }
master_host: 192.0.2.10
hosts: [192.0.2.10]
default_replication_num: 1
defaults:
  fe_conf: { ${feConf} }
`;
  const { files, clusterJson } = compile({
    file: 'cluster.yaml',
    text,
    previous: null,
    digestsFileText,
  });
  if (files === null || clusterJson === null) throw new Error(`${feConf} does not compile`);
  return { digests: digestsOf(clusterJson), record: files.get('digests.txt')?.text ?? '' };
}

function changesDigest(line: string, release: string): boolean {
  const before = compiled('qe_max_connection: 9', release);
  const after = compiled(`qe_max_connection: 9, ${line}`, release, before.record);
  return after.digests[FE] !== before.digests[FE];
}

describe('a new line of fe.conf', () => {
  it.each([
    ['enable_online_optimize_table: false', '4.1.8'],
    ['mv_plan_cache_thread_pool_size: 3', '3.5.7'],
    ['mv_plan_cache_thread_pool_size: 8', '3.5.8'],
    ['small_file_dir: /opt/starrocks/fe/small_files', '4.1.8'],
  ])('keeps the digest if it repeats the default of that very patch: %s in %s', (line, release) => {
    expect(changesDigest(line, release)).toBe(false);
  });

  it.each([
    ['enable_online_optimize_table: true', '4.1.8'],
    ['mv_plan_cache_thread_pool_size: 3', '3.5.8'],
    ['small_file_dir: /mnt/small_files', '4.1.8'],
    ['qe_slow_log_ms: 5000', '4.1.99'],
    ['qe_slow_log_ms: 5000', '4.9.0'],
  ])(
    'changes the digest if the patch has, or may have, another default: %s in %s',
    (line, release) => {
      expect(changesDigest(line, release)).toBe(true);
    },
  );
});

it('the update from 0.12.0, which assumed other defaults, keeps the digests', () => {
  const recorded = `192.0.2.10 starrocks-fe c88f3e89d439c6bf6916e6811ec4a96da0628cf75cd752d77d46bc79fbac5cea 017729afe10c746a d57f90e57e7afc6e
192.0.2.10 starrocks-be a292f30fccc1652d51b2894912392adea396cd4c9886165e0d5ea624d5457a3c 2225d94a4532b7ce 6d811c977949678c
`;
  const { digests } = compiled(
    'enable_online_optimize_table: true, max_load_initial_open_partition_number: 4096',
    '4.1.8',
    recorded,
  );

  expect(Object.keys(digests)).toHaveLength(2);
  for (const [service, digest] of Object.entries(digests))
    expect(recorded).toContain(`${service} ${digest}`);
});
