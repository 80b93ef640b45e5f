import { beforeAll, describe, expect, it } from 'vitest';
import { importGraph } from '../../check/import-graph.ts';
import { loadPlayer, type Player } from '../../worlds/words/bundle.ts';
import { judgeMoment } from '../../worlds/words/judge.ts';
import { QUIET_DAY, type Scene } from '../../worlds/words/scene.ts';
import type { Command } from '../../worlds/words/screen.ts';
import type { OpenRun, Site } from '../../worlds/words/site.ts';

let player: Player;
beforeAll(async () => {
  player = await loadPlayer();
});

async function siteWith(
  trouble: Partial<Scene>,
  run: Partial<OpenRun> | null = null,
): Promise<Site> {
  const [{ site } = expect.unreachable()] = await player.playScene({ ...QUIET_DAY, ...trouble });
  return {
    ...site,
    run: run && {
      state: 'killed',
      actor: 'ada',
      hasOnlyPrepared: false,
      release: '4.1.8',
      stopped: [],
      ...run,
    },
  };
}

function complaintsAbout(
  site: Site,
  texts: Partial<Record<Command, string>>,
  exitCode = 1,
): string[] {
  const screens = Object.entries(texts).map(
    ([command, text]) =>
      ({ command: command as Command, form: 'terminal', text: `${text}\n`, exitCode }) as const,
  );
  return [...new Set(judgeMoment({ site, screens }).map(({ kind }) => kind))].sort();
}

const ONE_BE_DOWN = { faults: [{ kind: 'be-crashes', at: 2 }] } as const;
const TWO_BES_DOWN = { faults: [...ONE_BE_DOWN.faults, { kind: 'be-crashes', at: 1 }] } as const;

describe('the judge rejects these screens of 0.10.0', () => {
  it('two of three BEs are down, and one more failure can stop the writes', async () => {
    const status = `analytics: 3 of 3 FEs and 1 of 3 BEs run.

! 4 tablets have too few replicas, in shop.orders, shop.prices.
  One more failure can stop the writes into these tables. Start the BEs that are`;
    expect(complaintsAbout(await siteWith(TWO_BES_DOWN), { status })).toEqual([
      'false: next-failure-stops-writes',
      'omits: writes',
    ]);
  });

  it('a cancelled upgrade is healthy, or has only failed', async () => {
    const site = await siteWith({}, { state: 'cancelled' });
    expect(complaintsAbout(site, { diagnose: 'analytics is healthy.' })).toEqual([
      'false: healthy',
      'omits: run',
    ]);
    expect(complaintsAbout(site, { status: 'analytics: status failed.' })).toEqual(['omits: run']);
  });

  it('somebody has stopped the FE that a killed upgrade has stopped, and no run has changed the settings', async () => {
    const site = await siteWith(
      { faults: [{ kind: 'fe-crashes', at: 1 }] },
      { stopped: ['10.0.0.2/starrocks-fe'] },
    );
    const diagnose = `analytics has 1 unhealthy node.

✗ FE on 10.0.0.2: Somebody stopped it, or the machine was restarted while it was
  stopped.`;
    const history = `Dec 01 10:02  no run: tablet_sched_disable_balance = true, set by SQL or HTTP in
              the FE on 10.0.0.1–3`;
    expect(complaintsAbout(site, { diagnose })).toEqual(['false: without-run', 'omits: run']);
    expect(complaintsAbout(site, { history })).toEqual([
      'false: setting-without-run',
      'omits: run',
    ]);
  });

  it("a follower's machine has just died, and StarRocks survives the loss of any one machine", async () => {
    const site = await siteWith({ faults: [{ kind: 'machine-dies', at: 4 }], since: 'none' });
    const status = `analytics: status failed on 10.0.0.3.

MACHINE   FE        BE  RELEASE  DISK  IF IT FAILS
10.0.0.1  leader    1   4.0.4    12 %  about 60 s without a leader
10.0.0.2  follower  1   4.0.4    12 %  nothing stops
10.0.0.3  follower  1   4.0.4    12 %  nothing stops
StarRocks survives the loss of any one machine.`;
    expect(complaintsAbout(site, { status })).toEqual([
      'false: count',
      'false: if-it-fails',
      'false: survives-any-loss',
      'omits: reads',
      'omits: writes',
    ]);
  });

  it('no FE leads behind a slow Docker, and other programs have the ports', async () => {
    const site = await siteWith({ shape: 'one machine', hidden: [{ kind: 'docker', at: 0 }] });
    const status = `analytics: no FE leads. 0 of 1 FE and 0 of 1 BE run.

  Stop that program, or run \`npm run ports\`, which finds a free port and writes`;
    expect(complaintsAbout(site, { status })).toEqual([
      'false: count',
      'false: foreign-program',
      'false: no-leader',
    ]);
  });
});

describe('the judge', () => {
  const CAUSE = '2 of 3 BEs are down';
  const TRUE_VERDICT = `analytics cannot take writes: ${CAUSE}. Reads work. 3 of 3 FEs and 1 of 3 BEs run.`;

  it.each([
    [TRUE_VERDICT, []],
    [`analytics cannot take reads or writes: ${CAUSE}.`, ['false: clients']],
    [`analytics takes reads and writes, but ${CAUSE}.`, ['false: clients', 'omits: writes']],
    [`analytics cannot take writes into shop.orders: ${CAUSE}.`, ['omits: writes']],
    [`analytics is degraded: ${CAUSE}.`, ['omits: writes']],
    [`analytics may fail writes: ${CAUSE}.`, ['vague']],
    ['analytics cannot take writes: 3 of 3 BEs are down.', ['false: count']],
    ['analytics cannot take writes: the BE on 10.0.0.1 is down.', ['false: count']],
    ['analytics cannot take writes: the FEs have no quorum.', ['false: no-quorum']],
    [`${TRUE_VERDICT} The upgrade to 4.1.8 stopped at node 3 of 6.`, ['false: run']],
    ['analytics cannot take writes: the moon is full.', ['unreadable']],
    [`All is well. ${TRUE_VERDICT}`, ['unreadable']],
  ])('with two of three BEs down, finds in "%s": %j', async (status, kinds) => {
    expect(complaintsAbout(await siteWith(TWO_BES_DOWN), { status })).toEqual(kinds);
  });

  const ONE_DOWN = 'the BE on 10.0.0.3 is down';
  const LEDGER = `analytics cannot take writes into shop.ledger: ${ONE_DOWN}.`;
  const PARTITIONS = 'INSERT OVERWRITE, refreshes of views and loads that need a new partition';
  const DUE = 'shop.events needs a new partition for rows from 2026-12-02 on.';

  it.each([
    [`${LEDGER} ${PARTITIONS} fail. ${DUE}`, []],
    [LEDGER, ['omits: partitions']],
    [`${LEDGER} ${PARTITIONS} fail.`, ['omits: partitions']],
    [
      `${LEDGER} ${PARTITIONS} fail for the colocated table shop.parts. ${DUE}`,
      ['omits: partitions'],
    ],
    [`${LEDGER} ${PARTITIONS} may fail. ${DUE}`, ['vague']],
    [`${LEDGER} ${PARTITIONS} fail. ${DUE.replace('02', '03')}`, ['false: partition-due']],
    [
      `analytics takes reads and writes, but no new partitions: ${ONE_DOWN}. ${DUE}`,
      ['false: clients', 'omits: writes'],
    ],
  ])(
    'with one of three BEs down and each kind of table, finds in "%s": %j',
    async (status, kinds) => {
      expect(
        complaintsAbout(await siteWith({ ...ONE_BE_DOWN, tables: 'special' }), { status }),
      ).toEqual(kinds);
    },
  );

  it('takes a warning of write_quorum ALL for those tables alone, and no promise beside it', async () => {
    const hidden = [{ kind: 'docker', at: 0 }] as const;
    const warning = 'Tables with write_quorum ALL, if there are any, may take no writes.';
    const rest = `${PARTITIONS} fail. ${DUE} ${warning}`;
    const complaints = async (scene: Partial<Scene>, status: string) =>
      complaintsAbout(await siteWith({ ...scene, tables: 'special', hidden }), { status });

    expect(await complaints(ONE_BE_DOWN, `analytics is degraded: ${ONE_DOWN}. ${rest}`)).toEqual(
      [],
    );
    expect(
      await complaints(ONE_BE_DOWN, `analytics takes reads and writes, but ${ONE_DOWN}. ${rest}`),
    ).toEqual(['false: clients']);
    expect(await complaints(TWO_BES_DOWN, `analytics is degraded: ${CAUSE}. ${warning}`)).toContain(
      'omits: writes',
    );
  });

  it('rejects the excuse of unread tablets if they can be read', async () => {
    const status = 'The tablets could not be read, and may hide failing reads and writes.';
    expect(complaintsAbout(await siteWith(TWO_BES_DOWN), { status })).toContain(
      'false: tablets-unread',
    );
  });

  it('lets unread tablets excuse no failure that the dead BEs show', async () => {
    const site = await siteWith({ ...TWO_BES_DOWN, hidden: [{ kind: 'tablets', at: 0 }] });
    const status = `analytics is degraded: ${CAUSE}. The tablets could not be read, and may hide failing reads and writes.`;
    expect(complaintsAbout(site, { status }, 0)).toEqual(['exit-code', 'omits: writes']);
  });

  it('rejects the exit code 0 while writes fail', async () => {
    expect(complaintsAbout(await siteWith(TWO_BES_DOWN), { status: TRUE_VERDICT }, 0)).toEqual([
      'exit-code',
    ]);
  });

  it('rejects two commands that are both careful, but not in the same words', async () => {
    const site = await siteWith({ ...TWO_BES_DOWN, hidden: [{ kind: 'tablets', at: 0 }] });
    const diagnose = `analytics may fail writes: ${CAUSE}.`;
    expect(complaintsAbout(site, { diagnose })).toEqual([]);
    expect(complaintsAbout(site, { status: TRUE_VERDICT, diagnose })).toEqual(['disagrees']);
  });

  it('rejects a run that is called stopped while it is alive, and the wrong person', async () => {
    const status =
      'analytics takes reads and writes. The upgrade to 4.1.8 stopped. eve@laptop began it at 10:00 UTC.';
    expect(complaintsAbout(await siteWith({}, { state: 'alive' }), { status })).toEqual([
      'false: begun-by',
      'false: run',
    ]);
  });

  it("imports nothing from the program's sources, so it cannot share their mistakes", async () => {
    const judge = 'test/worlds/words/judge.ts';
    const graph = await importGraph([judge]);
    const reached = new Set([judge]);
    for (const file of reached) for (const imported of graph.get(file) ?? []) reached.add(imported);

    expect(reached).toContain('test/worlds/words/truth.ts');
    expect([...reached].filter(file => !file.startsWith('test/worlds/words/'))).toEqual([]);
  });
});
