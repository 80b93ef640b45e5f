import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { BackupConnections } from '#deploy/features/backup/backup-connections.ts';
import {
  chooseSamplePartitions,
  type SamplePartition,
} from '#deploy/features/backup/starrocks/test-restore-data.ts';
import { runTestRestore } from '#deploy/features/backup/test-restore.ts';
import { isTestRestoreDatabase } from '#deploy/remote/starrocks/databases.ts';
import type { ProgressCallback } from '#deploy/run/converge-types.ts';
import { loseRows, spoilValues } from '../../../backup-model/staged-starrocks.ts';
import {
  clock,
  clusterWithBucket,
  desired,
  fe,
  gap,
  manifests,
  nobody,
  optionsOf,
  own,
  play,
  quick,
  run,
  s3,
  starrocks,
} from './cluster-with-bucket.ts';

clusterWithBucket();

const prove = (signal = new AbortController().signal) => {
  const options = optionsOf(signal, false, nobody);
  return runTestRestore(options, { polling: quick, access: new BackupConnections(options, gap) });
};
const proofs = () => Object.keys(starrocks.rowCounts).filter(isTestRestoreDatabase);
const notes = () => own().filter(name => /proofs\/.*\.json\._S3rver_object$/.test(name));
const dropped = () =>
  fe.statements.filter(sql => sql.startsWith('DROP') && !sql.includes('REPOSITORY'));

describe('the test restore of a backup', () => {
  it('runs with the first backup, and not again while the last test is recent', async () => {
    const report = await run();
    expect([report.outcome, report.problems, report.dangers]).toEqual(['changed', [], []]);
    expect(report.steps.at(-1)).toMatchObject({
      title: 'run a test restore',
      outcome: 'done',
      reason: expect.stringMatching(
        /^(sales\.orders|hr\.people) came back with all [37] rows, and their values$/,
      ),
    });
    expect([proofs(), notes()]).toEqual([[], []]);
    expect(await manifests()).toMatchObject([{ proven: true }]);
    expect((await run()).steps.map(({ title }) => title)).toEqual([
      'back up sales',
      'back up hr',
      'back up the metadata of the FEs',
    ]);
  });

  it('runs on request', async () => {
    await run();
    const report = await prove();
    expect([report.outcome, report.headline]).toEqual([
      'changed',
      expect.stringMatching(
        /^verified the backup \w+: .* came back with all \d rows, and their values$/,
      ),
    ]);
  });

  it.each([
    ['waits until a new leader knows the disks of the BEs', 60_000, ['10001', '10002', '10003']],
    ['leaves out a BE that never reports a disk', Number.POSITIVE_INFINITY, ['10002']],
  ])('%s', async (_, afterMs, lateIds) => {
    await run();
    const reportedAt = clock.now + afterMs;
    const unreported = {
      AvailCapacity: '1.000 B',
      TotalCapacity: '0.000 B',
      MaxDiskUsedPct: '0.00 %',
    };
    const shown = vi
      .spyOn(play, 'showBackends')
      .mockImplementation(rows =>
        rows.map(row =>
          lateIds.includes(row['BackendId'] ?? '') && clock.now < reportedAt
            ? { ...row, ...unreported }
            : row,
        ),
      );
    onTestFinished(() => shown.mockRestore());

    const { outcome, problems } = await prove();

    expect([outcome, problems]).toEqual(['changed', []]);
  });

  it("does not take a new leader's placeholder of 1 TB for the room of a full BE", async () => {
    await run();
    const reportedAt = clock.now + 60_000;
    const placeholder = { AvailCapacity: '1.000 TB', MaxDiskUsedPct: '0.00 %' };
    const shown = vi.spyOn(play, 'showBackends').mockImplementation(rows =>
      rows.map(row => ({
        ...row,
        ...(clock.now < reportedAt ? placeholder : { AvailCapacity: '1.000 B' }),
      })),
    );
    onTestFinished(() => shown.mockRestore());

    const { problems } = await prove();

    expect(problems).toMatchObject([{ message: expect.stringContaining('free space of the BEs') }]);
  });

  it('fails if rows are missing, although StarRocks calls the restore finished', async () => {
    starrocks.faults.onRestored = loseRows;
    const report = await run();
    expect(report).toMatchObject({ outcome: 'failed', problems: [{ code: 'E_ROWS_LOST' }] });
    expect(report.problems[0]?.message).toMatch(
      /^\w+\.\w+ of the backup \w+ is not whole: partition p1 has 0 of/,
    );
    expect(await manifests()).toMatchObject([{ proven: false }]);
    expect(proofs()).toEqual([]);
  });

  it('fails if the row count matches but the values differ', async () => {
    starrocks.faults.onRestored = spoilValues;
    expect(await run()).toMatchObject({
      outcome: 'failed',
      problems: [{ code: 'E_ROWS_LOST', step: 'prove' }],
    });
    expect(await manifests()).toMatchObject([{ proven: false }]);
  });

  it('compares only row counts if the original table was written to since the backup', async () => {
    await run();
    starrocks.faults.onRestored = spoilValues;
    // INSERT OVERWRITE: as many rows, and the same version.
    for (const table of starrocks.catalog.tablesByName().values())
      table.partitions = table.partitions.map(one => ({ ...one, id: starrocks.catalog.nextId() }));
    const report = await prove();
    expect([report.outcome, report.problems]).toEqual(['changed', []]);
    expect(report.headline).toMatch(/came back with all \d rows$/);
  });

  it('only warns during a backup if no table is fit for comparison, so the next backup tries again', async () => {
    for (const name of ['sales.orders', 'hr']) starrocks.drop(name);
    const report = await run();
    expect([report.outcome, report.steps.at(-1)?.reason]).toEqual([
      'changed',
      'not tested: the next backup tries again',
    ]);
    expect(report.dangers).toEqual([expect.stringContaining('has not passed a test restore')]);
    expect(await prove()).toMatchObject({ outcome: 'failed', problems: [{ code: 'E_BACKUP' }] });
  });
});

describe('the scratch database of a test restore', () => {
  const abandoned = `backup_proof_${'ab'.repeat(12)}`;
  const leave = (tables: readonly string[], beat = 0) =>
    s3.write(
      `${play.folder}/${desired.cluster}/proofs/${abandoned}.json`,
      JSON.stringify({ tables, beat }),
    );

  it('is dropped by the next run if its own run was killed, and is never backed up', async () => {
    leave(['orders']);
    starrocks.load(abandoned, { orders: 3 });
    starrocks.beginJob('restore', abandoned, 'x');
    starrocks.faults.hold = database => (database === abandoned ? '' : undefined);
    const report = await run();
    expect([report.problems, report.dangers, proofs(), notes()]).toEqual([[], [], [], []]);
    expect(fe.statements).toContain(`CANCEL RESTORE FROM \`${abandoned}\``);
    expect(Object.keys((await manifests())[0]?.databases ?? {})).toEqual(['sales', 'hr']);
  });

  it('is kept while the run that uses it is alive', async () => {
    await run();
    leave(['orders'], 3);
    starrocks.load(abandoned, { orders: 3 });
    const onProgress: ProgressCallback = ({ activity }) => {
      if (activity?.startsWith('checking for another test restore') === true) leave(['orders'], 4);
    };
    const options = optionsOf(new AbortController().signal, false, onProgress);
    const report = await runTestRestore(options, {
      polling: quick,
      access: new BackupConnections(options, gap),
    });
    expect([report.outcome, proofs()]).toEqual(['changed', [abandoned]]);
  });

  it('is kept with any table that a person has created in it', async () => {
    leave(['orders']);
    starrocks.load(abandoned, { orders: 3, mine: 1 });
    const report = await run();
    expect(report.dangers).toContain(
      `The database ${abandoned} stays, because somebody has created mine in it.`,
    );
    expect(starrocks.rowCounts[abandoned]).toEqual({ mine: 1 });
  });

  it('is identified by its marker in the bucket, so a database with only a similar name is kept', async () => {
    starrocks.load(abandoned, { orders: 3 });
    await run();
    expect(starrocks.rowCounts[abandoned]).toEqual({ orders: 3 });
    expect(dropped().filter(sql => sql.includes(abandoned))).toEqual([]);
  });
});

describe('the sample of partitions for a test restore', () => {
  const GB = 2 ** 30;
  const sample = (
    table: string,
    gigabytes: number,
    more: Partial<SamplePartition> = {},
  ): SamplePartition => ({
    database: 'sales',
    table,
    partition: null,
    bytes: gigabytes * GB,
    isUnchangedSinceBackup: true,
    ...more,
  });
  const names = (all: readonly SamplePartition[], seed = 'a', free = 1000 * GB) =>
    chooseSamplePartitions(all, seed, free).map(({ table }) => table);

  it('varies from run to run, and has each table at most once', () => {
    const all = [...'abcdefghij'].flatMap(table =>
      [1, 2].map(part => sample(table, 1, { partition: `p${part}` })),
    );
    const seeds = ['1', '2', '3', '4', '5', '6', '7', '8'];
    const chosen = seeds.map(seed => names(all, seed));
    expect(chosen.map(one => [one.length, new Set(one).size])).toEqual(seeds.map(() => [4, 4]));
    expect(new Set(chosen.flat()).size).toBeGreaterThan(8);
  });

  it('prefers tables that are unchanged since the backup', () => {
    expect(
      names([sample('busy', 3, { isUnchangedSinceBackup: false }), sample('quiet', 3)]),
    ).toEqual(['quiet']);
  });

  it('fits into the free space, and is the smallest table if all are large', () => {
    expect(names([sample('huge', 50), sample('large', 20)])).toEqual(['large']);
    expect(names([sample('huge', 50), sample('large', 20)], 'a', 100 * GB)).toEqual([]);
  });
});
