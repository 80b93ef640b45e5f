import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { query } from '../faults/ask.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import type { LabHost } from '../lab/lab.ts';
import { patience } from '../lab/real-images.ts';
import { type Claim, readScreen } from '../worlds/words/reading.ts';
import type { Result } from '../worlds/words/truth.ts';
import { BE_PORT, becomes, closes } from './cluster.ts';
import { outputIn } from './command-line.ts';
import { epilogue } from './epilogue.ts';
import { killedAt } from './killed-runner.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyReleases } from './played-releases.ts';

const [older, newer] = storyReleases();

const LAYOUT =
  '(id BIGINT NOT NULL) DUPLICATE KEY (id) DISTRIBUTED BY HASH (id) BUCKETS 3 PROPERTIES ("replication_num" = "3")';

const STATEMENTS = {
  reads: () => 'SELECT * FROM witness.orders LIMIT 100000000',
  writes: (id: number) => `INSERT INTO witness.orders VALUES (${id})`,
  creates: (id: number) => `CREATE TABLE witness.new_${id} ${LAYOUT}`,
};

type Task = keyof typeof STATEMENTS;
/** For each task, whether each attempt has succeeded. */
type Attempts = Record<Task, boolean[]>;

const TASKS = Object.keys(STATEMENTS) as Task[];

const resultOf = (attempts: readonly boolean[]): Result =>
  attempts.every(Boolean) ? 'works' : attempts.some(Boolean) ? 'flaky' : 'fails';

const tally = (attempts: Attempts): string =>
  TASKS.map(
    task => `${task} ${attempts[task].filter(Boolean).length} of ${attempts[task].length}`,
  ).join(', ');

describeInLab('the verdict beside a client that reads, inserts and creates tables', () => {
  let cluster: LabCluster;
  /** The client asks the FE of the first machine, which stays on. It has bootstrapped the cluster, and so leads at first. */
  let first: LabHost;
  let lastId = 0;
  let lookAtDeath = '';

  inOwnLab({ machines: 3, version: older, next: newer, limits: { ssh: 10 } }, async made => {
    cluster = made;
    first = cluster.host(0);
    cluster.declare();
    await cluster.deploy();
    await cluster.sql(first, 'CREATE DATABASE witness');
    await cluster.sql(first, `CREATE TABLE witness.orders ${LAYOUT}`);
    await cluster.sql(first, STATEMENTS.writes(lastId));
  });

  /** Tries each task at least once, and until `isOver`. It creates only one table, because each adds tablets. */
  async function attempt(isOver: (count: number) => boolean): Promise<Attempts> {
    const attempts: Attempts = { reads: [], writes: [], creates: [] };
    const repeat = async (task: Task): Promise<void> => {
      do {
        lastId += 1;
        const answer = query(first.address, STATEMENTS[task](lastId), { limitMs: patience(4000) });
        attempts[task].push(
          await answer.then(
            () => true,
            () => false,
          ),
        );
        await sleep(patience(200));
      } while (
        !isOver(attempts[task].length) &&
        !(task === 'creates' && attempts.creates.includes(true))
      );
    };
    await Promise.all(TASKS.map(repeat));
    return attempts;
  }

  /**
   * Runs `status` and `diagnose`, and holds their openings against what the client gets right afterwards. A command that
   * waits for a dead machine speaks of the time after that wait, so the attempts meanwhile are only printed.
   * @returns what the client has got, and the claims of `status`
   */
  async function judge(
    state: string,
  ): Promise<{ got: Record<Task, Result>; claims: readonly Claim[] }> {
    let hasPrinted = false;
    const meanwhile = attempt(() => hasPrinted);
    const commands = ['status', 'diagnose'] as const;
    const outputs = await Promise.all(
      commands.map(command => outputIn(cluster.project, [command])),
    ).finally(() => {
      hasPrinted = true;
    });
    const [before, after] = await Promise.all([meanwhile, attempt(count => count === 3)]);
    const got = {
      reads: resultOf(after.reads),
      writes: resultOf(after.writes),
      creates: resultOf(after.creates),
    };

    const openings = commands.map((command, at) => {
      const { stdout, exitCode } = outputs[at] ?? expect.unreachable();
      const [firstLine = ''] = stdout.split('\n');
      process.stdout.write(
        `${state} | meanwhile: ${tally(before)} | then: ${tally(after)} | ${command}: ${firstLine}\n`,
      );
      const text = firstLine.replace(/^lab\b/, 'analytics');
      return {
        firstLine,
        exitCode,
        ...readScreen({ command, form: 'terminal', text, exitCode: exitCode ?? 1 }),
      };
    });

    for (const { firstLine, exitCode, opening } of openings) {
      const about = `"${firstLine}", and the client got ${tally(after)}`;
      expect.soft(exitCode, about).not.toBe(0);
      expect
        .soft(
          opening.filter(({ kind }) => kind === 'unreadable'),
          about,
        )
        .toEqual([]);

      for (const access of ['reads', 'writes'] as const) {
        const claim = opening
          .filter(one => one.kind === 'clients')
          .find(one => one.access === access);
        expect.soft([got[access], 'flaky'], `${access}: ${about}`).toContain(claim?.says);
      }
      if (
        got.writes === 'works' &&
        opening.every(one => one.kind !== 'clients' || one.says === 'works')
      )
        expect
          .soft(
            opening.some(({ kind }) => kind === 'cannot-create'),
            about,
          )
          .toBe(got.creates === 'fails');
    }
    return { got, claims: openings[0]?.opening ?? [] };
  }

  const saidOf = (claims: readonly Claim[]) =>
    Object.fromEntries(
      claims.flatMap(claim => (claim.kind === 'clients' ? [[claim.access, claim.says]] : [])),
    );

  const livingBackends = async () =>
    (await cluster.sql(first, 'SHOW BACKENDS')).filter(row => row['Alive'] === 'true').length;

  const servesAll = async () =>
    Object.values(await attempt(() => true))
      .flat()
      .every(Boolean);

  it('with one BE down, reads and writes work, and no table can be created', async () => {
    await cluster.host(2).run('docker kill starrocks-be');
    await becomes(livingBackends, 2);

    const { got, claims } = await judge('one BE down');
    expect(got).toEqual({ reads: 'works', writes: 'works', creates: 'fails' });
    expect(saidOf(claims)).toEqual({ reads: 'works', writes: 'works' });
  });

  it('with two BEs down, the verdict begins with the writes that fail', async () => {
    await cluster.host(1).run('docker kill starrocks-be');
    await becomes(livingBackends, 1);

    const { got, claims } = await judge('two BEs down');
    expect(got).toEqual({ reads: 'works', writes: 'fails', creates: 'fails' });
    expect(claims[0]).toMatchObject({ kind: 'clients', access: 'writes', says: 'fails' });
  });

  it('the BEs return, and their replicas catch up', async () => {
    await Promise.all([1, 2].map(index => cluster.host(index).run('docker start starrocks-be')));
    await becomes(servesAll, true);
    const oddReplicas = async () =>
      (
        await cluster.sql(
          first,
          'ADMIN SHOW REPLICA STATUS FROM `witness`.`orders` WHERE STATUS != "OK"',
        )
      ).length;
    await becomes(oddReplicas, 0);
  });

  it("right after the death of a follower's machine, the verdict promises no more than the client gets", async () => {
    await cluster.host(2).kill();
    const looking = outputIn(cluster.project, ['look', first.address, '--no-ssh']);
    await judge("a follower's machine just dead");
    lookAtDeath = (await looking).stdall.split('\n\n')[0]?.replaceAll('\n', ' ') ?? '';
    process.stdout.write(`a follower's machine just dead | look: ${lookAtDeath}\n`);
  });

  it('without a quorum, the verdict begins with a warning about writes', async () => {
    await cluster.host(1).run('docker kill starrocks-fe');

    const { got, claims } = await judge('no quorum');
    expect(got).toMatchObject({ writes: 'fails', creates: 'fails' });
    expect(saidOf(claims)['writes']).not.toBe('works');
  });

  it('the cluster returns', async () => {
    await Promise.all([cluster.host(2).boot(), cluster.host(1).run('docker start starrocks-fe')]);
    await becomes(servesAll, true);
    await cluster.settles();
  });

  it('a killed upgrade is named, with what clients get meanwhile', async () => {
    cluster.declare({ version: newer });
    await killedAt(cluster.project, /upgrade starrocks-be on/, () => closes(first, BE_PORT));
    // The machine finishes the operation that has begun, and holds the lock until then.
    const isLocked = async () =>
      (await first.run(`flock -n ${first.deployDir}/.lock true`)).code !== 0;
    await becomes(isLocked, false);
    await becomes(livingBackends, 3);

    const { got, claims } = await judge('a killed upgrade');
    expect(got).toMatchObject({ reads: 'works', writes: 'works' });
    expect(claims.filter(({ kind }) => kind === 'run')).toMatchObject([
      { state: 'stopped', release: newer, position: { first: 1, total: 6 } },
    ]);
  });

  it('a deploy finishes the upgrade, and `diagnose` names it no more', async () => {
    await cluster.deploy();
    expect((await outputIn(cluster.project, ['diagnose'])).stdout).not.toContain('The upgrade to');
  });

  it('`look` has named the dead machine, whether or not the leader had missed it', () => {
    expect(lookAtDeath).toContain(`the BE on ${cluster.host(2).address}`);
  });

  epilogue(() => cluster);
});
