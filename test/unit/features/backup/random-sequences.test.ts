import { describe, expect, it } from 'vitest';
import { checkSequences } from '../../../backup-model/check-sequences.ts';
import { play } from '../../../backup-model/play.ts';
import type { Step } from '../../../backup-model/steps.ts';
import { SEED } from '../../../seed.ts';

const BACKUP: Step = { kind: 'backup' };

/** Plays steps that break no rule, and returns the exit codes of their runs. */
async function exitCodes(...steps: Step[]): Promise<number[]> {
  const { complaint, story } = await play({ keep: 1, steps });
  expect(complaint, [complaint?.rule, complaint?.what, ...story].join('\n')).toBeNull();
  return story.flatMap(line => /^ {2}exit (\d)$/.exec(line)?.[1] ?? []).map(Number);
}

describe('random sequences of backups and restores', () => {
  it('break no safety rule, and cover every tracked situation', { timeout: 120_000 }, async () => {
    const { counts, failures } = await checkSequences({ seed: 1, runs: 600, mostFailures: 1 });
    expect(failures, failures[0]).toEqual([]);
    expect(Object.entries(counts).filter(([, count]) => count < 2)).toEqual([]);
    expect(counts['a backup ends with 0']).toBeGreaterThan(600);
    expect(counts['a table comes back with 0']).toBeGreaterThan(100);
  });

  it("break no safety rule with this test run's seed", async () => {
    const { failures } = await checkSequences({ seed: SEED, runs: 100, mostFailures: 1 });
    expect(failures, failures[0]).toEqual([]);
  });

  it('exit with 0 when no fault is injected', async () => {
    const codes = await exitCodes(
      BACKUP,
      { kind: 'prove' },
      { kind: 'update', table: 'shop.gen' },
      { kind: 'restore', what: 'shop.gen' },
      { kind: 'swap', what: 'shop.gen' },
      { kind: 'drop-database', database: 'hr' },
      { kind: 'restore', what: 'hr' },
      { kind: 'found-anew' },
      { kind: 'restore', what: 'all' },
    );
    expect(codes).toEqual([0, 0, 0, 0, 0, 0]);
  });
});

describe('regression cases from random backup sequences', () => {
  const KILLED_IN_UPLOAD: Step[] = [
    { kind: 'backup', trouble: { kind: 'killed', at: { changes: 8, later: 0 } } },
    { kind: 'wait', seconds: 60 },
  ];

  it.each([
    ['data', 'changes'],
    ['meta', 'changes'],
    ['header', 'vanishes'],
    ['dcgs', 'vanishes'],
  ] as const)(
    'a backup fails if its %s file %s before the manifest is written',
    async (file, how) => {
      // The second header is that of a table with a primary key.
      const spoiling = { kind: 'spoil', how, file, at: 1, of: 'unfinished' } as const;
      expect(await exitCodes(BACKUP, ...KILLED_IN_UPLOAD, spoiling, BACKUP)).toEqual([0, 1]);
    },
  );

  it.each(['changes', 'vanishes'] as const)(
    'a backup fails if its metadata image %s before the manifest is written',
    async how => {
      const act = { kind: 'spoil', how, file: 'image', at: 0, of: 'unfinished' } as const;
      const trouble = { kind: 'meanwhile', at: { changes: 11, later: 0 }, act } as const;
      expect(await exitCodes(BACKUP, { kind: 'backup', trouble })).toEqual([0, 1]);
    },
  );

  it('a restored table is not verified if a file vanishes between the check and the download', async () => {
    const act = { kind: 'spoil', how: 'vanishes', file: 'dcgs', at: 0, of: 'finished' } as const;
    const trouble = { kind: 'meanwhile', at: { changes: 1, later: 0 }, act } as const;
    const swap = { kind: 'swap', what: 'shop.gen' } as const;
    expect(await exitCodes(BACKUP, { kind: 'restore', what: 'shop.gen', trouble }, swap)).toEqual([
      0, 2, 1,
    ]);
  });

  it('a test restore passes after a column was dropped and added again', async () => {
    const altered = ['shop.orders', 'shop.gen', 'hr.staff'].map(
      table => ({ kind: 'replace-column', table }) as const,
    );
    expect(await exitCodes(BACKUP, ...altered, { kind: 'prove' })).toEqual([0, 0]);
  });

  it.each([
    ['scratch.notes', 'all', 1],
    ['shop.gen', 'shop.gen', 0],
  ])(
    "a restore still names the lost cluster's backup after its tables were restored and replaced by a new %s",
    async (table, what, code) => {
      const codes = await exitCodes(
        BACKUP,
        { kind: 'found-anew' },
        { kind: 'restore', what: 'all' },
        { kind: 'drop-all-databases' },
        { kind: 'create-table', table },
        BACKUP,
        { kind: 'drop-all-databases' },
        { kind: 'restore', what },
      );
      expect(codes).toEqual([0, 0, 0, code]);
    },
  );

  it('a backup run succeeds when the interrupted backup that it completes is older than the newest one', async () => {
    const ofShop = { kind: 'backup', databases: ['shop'] } as const;
    const killed = {
      ...ofShop,
      trouble: { kind: 'killed', at: { changes: 6, later: 0 } },
    } as const;
    expect(await exitCodes(killed, BACKUP, ofShop)).toEqual([0, 0]);
  });

  it('an unfinished restore is not resumed once another restore has brought its table back again', async () => {
    const codes = await exitCodes(
      BACKUP,
      { kind: 'drop-all-databases' },
      { kind: 'restore', what: 'hr', trouble: { kind: 'refused', query: 'COUNT' } },
      { kind: 'drop-table', table: 'hr.staff' },
      { kind: 'restore', what: 'hr.staff' },
      { kind: 'restore', what: 'all', databases: ['hr'] },
    );
    expect(codes).toEqual([0, 2, 0, 1]);
  });

  it('`restore all` does not end with 0 if it only compares a database that came back without its users', async () => {
    const all = { kind: 'restore', what: 'all', databases: ['shop'] } as const;
    const uncounted = {
      kind: 'restore',
      what: 'shop',
      trouble: { kind: 'refused', query: 'COUNT' },
    } as const;
    expect(
      await exitCodes(
        BACKUP,
        { kind: 'found-anew' },
        uncounted,
        all,
        { kind: 'drop-all-databases' },
        all,
      ),
    ).toEqual([0, 2, 2, 0]);
  });

  it("a backup of only the program's own database replaces none with data", async () => {
    const emptied: Step[] = [{ kind: 'drop-all-databases' }, { kind: 'leave-write-check' }];
    expect(await exitCodes(BACKUP, BACKUP, ...emptied, BACKUP)).toEqual([0, 0, 0]);
  });

  it('a resumed restore does not list the built-in information_schema grant as one that it may have given', async () => {
    const killed = {
      kind: 'restore',
      what: 'all',
      trouble: { kind: 'killed', at: { changes: 4, later: 0 } },
    } as const;
    const steps: Step[] = [
      BACKUP,
      { kind: 'found-anew' },
      killed,
      { kind: 'restore', what: 'all' },
    ];
    const story = (await play({ keep: 1, steps })).story.join('\n');
    expect(story).toContain('finish the restore of');
    expect(story).not.toContain('information_schema');
  });

  it('a backup without tables succeeds even if counting rows is refused', async () => {
    const codes = await exitCodes(
      { kind: 'backup', trouble: { kind: 'killed', at: { changes: 9, later: 0 } } },
      { kind: 'backup', databases: ['hr'] },
      { kind: 'drop-all-databases' },
      { kind: 'backup', trouble: { kind: 'refused', query: 'COUNT' } },
    );
    expect(codes).toEqual([0, 0]);
  });
});
