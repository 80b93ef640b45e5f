import { setTimeout as sleep } from 'node:timers/promises';
import { clusterYaml } from '../e2e/cluster-yaml.ts';
import { storyRelease } from '../e2e/played-releases.ts';
import { Project } from '../e2e/project.ts';
import { query, type Row } from '../faults/ask.ts';
import { labAvailable } from '../lab/available.ts';
import { startBackupBucket } from '../lab/backup-bucket.ts';
import { startLab } from '../lab/lab.ts';
import { isReal } from '../lab/real-images.ts';
import { importStarRocks, QUICK } from '../lab/starrocks-images.ts';

/** About 100 bytes each, which do not compress. The stand-in takes a fixed time, whatever a table holds. */
const ROWS = Number(process.env['BENCH_ROWS'] ?? 2_000_000);
const TABLE = 'CREATE TABLE IF NOT EXISTS sales.orders';
const FILL = isReal
  ? [
      `${TABLE} (id BIGINT, a STRING, b STRING, c STRING) DISTRIBUTED BY HASH(id) BUCKETS 16`,
      `INSERT INTO sales.orders SELECT g, uuid(), uuid(), uuid() FROM TABLE(generate_series(1, ${ROWS})) t(g)`,
    ]
  : [
      `${TABLE} (id BIGINT) PROPERTIES ("replication_num" = "1")`,
      'INSERT INTO sales.orders VALUES (7)',
    ];

type Sql = (statement: string) => Promise<Row[]>;

/** A run of `backup` on one real machine, beside StarRocks' own BACKUP of the same database into the same bucket. */
export async function aroundBackup(): Promise<string[]> {
  const available = await labAvailable();
  if (!available.ok) return [`not measured: ${available.why}`];
  const version = storyRelease();
  const lab = await startLab({ hosts: 1, docker: true });
  const project = new Project(lab.privateKey);
  const s3 = await startBackupBucket(lab);
  try {
    await importStarRocks(lab, version, { ...QUICK, STANDIN_TABLES: 'none' });
    project.env = s3.env;
    const { backup } = s3;
    project.compile(clusterYaml(lab, { version, more: { backup } }));
    await project.run('deploy');
    const sql: Sql = statement =>
      query(lab.hosts[0]?.address ?? '', statement, { limitMs: 3_600_000 });
    // A new BE takes no table before its first report of its disks.
    while (Number.parseFloat((await sql('SHOW BACKENDS'))[0]?.['TotalCapacity'] ?? '0') === 0)
      await sleep(200);
    for (const statement of ['CREATE DATABASE sales', ...FILL]) await sql(statement);
    // Only the first run proves its backup.
    const first = await ours(project);
    const [nightly, own] = [await ours(project), await byHand(sql)];
    return [
      isReal ? `StarRocks ${version}, ${ROWS} rows` : 'the stand-in',
      `BACKUP by hand: ${own.toFixed(1)} s`,
      `backup: ${nightly.seconds.toFixed(1)} s, ${(nightly.seconds / own).toFixed(2)} times that`,
      ...nightly.phases,
      `backup with a proof: ${first.seconds.toFixed(1)} s`,
    ];
  } finally {
    await s3.stop();
    project.remove();
    await lab.stop();
  }
}

async function ours(
  project: Project,
): Promise<{ readonly seconds: number; readonly phases: string[] }> {
  const start = performance.now();
  const taken = new Map<string, number>();
  let [phase, since] = ['starting', start];
  const { problems } = await project.run('backup', {}, ({ activity }) => {
    const now = performance.now();
    taken.set(phase, (taken.get(phase) ?? 0) + now - since);
    [phase, since] = [activity?.replace(/:.*| \d.*/, '') ?? phase, now];
  });
  if (problems[0] !== undefined) throw new Error(problems[0].message);
  const phases = [...taken]
    .filter(([, ms]) => ms >= 100)
    .map(([name, ms]) => `  ${name}: ${(ms / 1000).toFixed(1)} s`);
  return { seconds: (performance.now() - start) / 1000, phases };
}

async function byHand(sql: Sql): Promise<number> {
  const start = performance.now();
  await sql('BACKUP SNAPSHOT `sales`.`by_hand` TO `backup_lab`');
  for (;;) {
    const [{ SnapshotName: name, State: state, Status: status } = {}] =
      await sql('SHOW BACKUP FROM sales');
    if (name === 'by_hand' && state === 'FINISHED') return (performance.now() - start) / 1000;
    if (state === 'CANCELLED') throw new Error(status);
    await sleep(200);
  }
}
