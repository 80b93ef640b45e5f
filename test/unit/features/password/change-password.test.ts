import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { DeployError } from '#deploy/base/error.ts';
import { passwordHash } from '#deploy/base/safe-text/password-hash.ts';
import {
  type PasswordChangeRequest,
  runPasswordChange,
} from '#deploy/features/password/change-password.ts';
import { MachineConnections } from '#deploy/remote/machine/session/connections.ts';
import type { MachineSession } from '#deploy/remote/machine/session/session.ts';
import type { StreamingConnection } from '#deploy/remote/ssh/connection.ts';
import type { MachineRoute } from '#deploy/remote/starrocks/cluster-state.ts';
import { LiveCluster } from '#deploy/remote/starrocks/live-cluster.ts';
import { ClusterMachines } from '#deploy/run/machines/cluster-machines.ts';
import { formsOf } from '../../../e2e/secret-forms.ts';
import { cluster, deployed, emptyMachine } from '../../planner/plan/worlds.ts';
import { type Answer, dial, type FakeFe, fakeFe } from '../../remote/starrocks/fake-fe.ts';
import { transcript } from '../../remote/starrocks/transcript.ts';
import { runOptions } from '../../run/run-options.ts';

const [OLD, NEW] = ['the old "one"', 'the new\\one'] as const;
const change: PasswordChangeRequest = {
  user: 'root',
  oldPassword: OLD,
  newPassword: NEW,
  oldPasswordEnvName: 'STARROCKS_PASSWORD',
  newPasswordEnvName: 'STARROCKS_PASSWORD_NEW',
};

const desired = cluster([{}, {}, {}]);
const LEADER = '10.0.0.3';

/** The transcript's machines have the addresses 10.88.0.11 to 13. */
const frontends = transcript('3.3/show-frontends.tsv').map(row =>
  Object.fromEntries(
    Object.entries(row).map(([name, value]) => [name, value.replaceAll('10.88.0.1', '10.0.0.')]),
  ),
);

/** Three FEs that share root's password. */
const fes = new Map<string, FakeFe>();
const locked: string[] = [];
let records: string[] = [];
/** FEs that do not follow the leader. */
let deaf: readonly string[] = [];
/** Lets each machine take a record, and end with this exit code. */
function recordsEndWith(code: number): void {
  const input = { end: (text: string) => records.includes(text) || records.push(text) };
  const connection = { attach: async () => ({ input, exitCode: Promise.resolve(code) }) };
  vi.spyOn(MachineConnections.prototype, 'reached').mockReturnValue(
    connection as unknown as StreamingConnection,
  );
}
let validates = 'false';

const fe = (address: string): FakeFe => {
  const found = fes.get(address);
  if (found === undefined) throw new Error(address);
  return found;
};

function answer(sql: string): Answer {
  if (sql === 'SHOW FRONTENDS') return frontends;
  if (sql.startsWith('SHOW ')) return [];
  if (sql.startsWith('ADMIN SHOW')) return [{ Key: 'enable_validate_password', Value: validates }];
  const hash = /^SET PASSWORD = '(.+)'$/.exec(sql)?.[1];
  const word = [NEW, OLD].find(one => passwordHash(one) === hash);
  if (word !== undefined)
    for (const [address, one] of fes) if (!deaf.includes(address)) one.password = word;
  return 'ok';
}

const statements = (begin: string): string[] =>
  [...fes].flatMap(([address, one]) =>
    one.statements.filter(sql => sql.startsWith(begin)).map(() => address),
  );

beforeEach(async () => {
  for (const { address } of desired.hosts)
    fes.set(address, Object.assign(await fakeFe(answer), { password: OLD }));
  const asks = [...fes].map(
    ([address, { port }]): MachineRoute => ({
      address,
      clock_skew_ms: 0,
      forward: () => dial(port),
    }),
  );
  vi.spyOn(ClusterMachines.prototype, 'observeMachines').mockResolvedValue(deployed(desired).hosts);
  vi.spyOn(LiveCluster.prototype, 'frontends').mockReturnValue(asks);
  vi.spyOn(ClusterMachines.prototype, 'lockedHosts', 'get').mockImplementation(
    () => new Set(locked),
  );
  vi.spyOn(ClusterMachines.prototype, 'holdCluster').mockReturnValue();
  vi.spyOn(ClusterMachines.prototype, 'open').mockImplementation(async ({ address }) => {
    locked.push(address);
    return {
      lock: async () => ({ locked: true, machine: emptyMachine() }),
    } as unknown as MachineSession;
  });
  recordsEndWith(0);
});

afterEach(async () => {
  vi.restoreAllMocks();
  for (const one of fes.values()) await one.close();
  fes.clear();
  [locked.length, records, deaf, validates] = [0, [], [], 'false'];
});

const options = runOptions(desired, { mode: 'password', password: OLD, secrets: [OLD, NEW] });

const run = (more: Partial<PasswordChangeRequest> = {}, dryRun = false) =>
  runPasswordChange({ ...options, dryRun }, { ...change, ...more }, { limitMs: 500, pauseMs: 20 });
const problems = async (more: Partial<PasswordChangeRequest> = {}) => {
  const { outcome, problems } = await run(more);
  return [outcome, ...problems.map(({ code, message }) => `${code} ${message}`)];
};

describe("changing root's password", () => {
  it('sends SET PASSWORD only to the leader, under the lock, and verifies it on every FE', async () => {
    const report = await run();
    expect(report).toMatchObject({ outcome: 'changed', problems: [], dangers: [] });
    expect(report.hosts.map(({ address, outcome }) => [address, outcome])).toEqual([
      ['10.0.0.1', 'applied'],
      ['10.0.0.2', 'applied'],
      [LEADER, 'applied'],
    ]);
    expect(report.todo).toMatch(/^Now put it into STARROCKS_PASSWORD, .+E_PASSWORD_WRONG\./);
    expect([statements('SET PASSWORD'), locked]).toEqual([
      [LEADER],
      ['10.0.0.1', '10.0.0.2', '10.0.0.3'],
    ]);
  });

  it('writes a run record, and neither record nor report holds a password or its hash', async () => {
    const report = await run();
    expect(records.map(record => JSON.parse(record))).toMatchObject([
      { mode: 'password', outcome: 'started', actor: 'ada' },
      { mode: 'password', outcome: 'changed', actor: 'ada' },
    ]);
    const told = JSON.stringify([report, records]);
    expect(
      [OLD, NEW]
        .flatMap(one => [...formsOf(one), passwordHash(one)])
        .filter(one => told.includes(one)),
    ).toEqual([]);
  });

  it('in a dry run lists the step and changes nothing', async () => {
    const { outcome, steps } = await run({}, true);
    expect([outcome, steps]).toMatchObject([
      'differs',
      [{ title: "set root's password", outcome: 'planned' }],
    ]);
    expect([statements('SET PASSWORD'), locked, records]).toEqual([[], [], []]);
  });

  it.each([
    [{ old: false, new: false }, [true, true]],
    [{ old: false, new: true }, [true, false]],
    [{ old: true, new: true }, [false, false]],
  ])('names only the variables that the person has set, if %o was typed', async (typed, named) => {
    const { todo = '' } = await run({ typed });
    expect([todo.includes('in your shell'), todo.includes('STARROCKS_PASSWORD_NEW')]).toEqual(
      named,
    );
  });

  it('changes nothing if a killed run has already set the new password', async () => {
    for (const one of fes.values()) one.password = NEW;
    const report = await run();
    expect(report).toMatchObject({ outcome: 'converged', problems: [], steps: [] });
    expect(report.todo).toMatch(/^Now put it into STARROCKS_PASSWORD, /);
    expect((await run({ oldPassword: NEW })).todo).toBe(
      'STARROCKS_PASSWORD holds it too, so nothing is left to do.',
    );
    expect([statements('SET PASSWORD'), locked, records]).toEqual([[], [], []]);
  });

  it('works if root has no password yet', async () => {
    for (const one of fes.values()) one.password = '';
    for (const old of [null, OLD]) {
      const report = await run({ oldPassword: old });
      expect([report.outcome, fe(LEADER).password]).toEqual(['changed', NEW]);
      for (const one of fes.values()) one.password = '';
    }
  });

  it('sends SET PASSWORD only once, even if the answer is lost', async () => {
    fe(LEADER).answer = sql => {
      const said = answer(sql);
      return sql.startsWith('SET PASSWORD') ? 'cut' : said;
    };
    expect(await problems()).toEqual(['changed']);
    expect(statements('SET PASSWORD')).toEqual([LEADER]);
  });
});

describe('an FE that does not take the new password', () => {
  it('is waited for while it lags behind the leader', async () => {
    deaf = ['10.0.0.1'];
    fe(LEADER).answer = sql => {
      if (sql.startsWith('SET PASSWORD')) setTimeout(() => (fe('10.0.0.1').password = NEW), 200);
      return answer(sql);
    };
    expect(await problems()).toEqual(['changed']);
  });

  it('fails the run after the wait, with a hint to store the new password anyway', async () => {
    deaf = ['10.0.0.1'];
    const { outcome, problems: found } = await run();
    expect([outcome, found]).toMatchObject([
      'failed',
      [
        {
          code: 'E_PASSWORD_WRONG',
          host: '10.0.0.1',
          hint: expect.stringContaining('Now put it into STARROCKS_PASSWORD'),
        },
      ],
    ]);
  });

  it('does not stop the change if it is down, and the report names it', async () => {
    await fe('10.0.0.1').close();
    const { outcome, hosts, dangers } = await run();
    expect([outcome, hosts[0]?.outcome, dangers]).toEqual([
      'changed',
      'not-reached',
      [
        expect.stringMatching(
          /^The FE on 10\.0\.0\.1 could not be asked \(10\.0\.0\.1:9030 is closed\)\./,
        ),
      ],
    ]);
  });

  it('is named in a warning if its machine is unreachable, even if it is the leader', async () => {
    const asks = [...fes].map(
      ([address, { port }]): MachineRoute => ({
        address,
        clock_skew_ms: 0,
        forward: () => dial(port),
      }),
    );
    vi.spyOn(LiveCluster.prototype, 'frontends').mockReturnValue(
      asks.filter(({ address }) => address !== LEADER),
    );
    const gone = new DeployError({ code: 'E_UNREACHABLE', message: 'It is away.', hint: '' });
    vi.spyOn(ClusterMachines.prototype, 'unreached', 'get').mockReturnValue(
      new Map([[LEADER, gone]]),
    );
    const { outcome, dangers } = await run();
    expect([outcome, dangers]).toEqual([
      'changed',
      [expect.stringContaining(`on ${LEADER} could not be asked (It is away)`)],
    ]);
    expect(fe(LEADER).password).toBe(NEW);
  });
});

describe('the password change is refused', () => {
  afterEach(() => expect([statements('SET PASSWORD'), locked, records]).toEqual([[], [], []]));

  it('if root has neither the old nor the new password', async () => {
    for (const one of fes.values()) one.password = 'a third one';
    expect(await problems()).toEqual([
      'refused',
      'E_PASSWORD_WRONG The StarRocks user root has neither the password in STARROCKS_PASSWORD nor the one in STARROCKS_PASSWORD_NEW.',
    ]);
    expect(await problems({ oldPassword: null })).toEqual([
      'refused',
      expect.stringContaining('STARROCKS_PASSWORD is empty'),
    ]);
  });

  it('if somebody else has just changed it, and followers do not know yet', async () => {
    fe(LEADER).password = 'a third one';
    expect(await problems()).toEqual(['refused', expect.stringContaining('E_PASSWORD_WRONG')]);
  });

  it('if no FE answers', async () => {
    for (const one of fes.values()) await one.close();
    expect(await problems()).toEqual([
      'refused',
      expect.stringMatching(/^E_NO_LEADER .+10\.0\.0\.1:9030 is closed/),
    ]);
  });

  it('if no machine is reachable, with the reason for each', async () => {
    vi.spyOn(LiveCluster.prototype, 'frontends').mockReturnValue([]);
    const gone = (host: string) =>
      new DeployError({ code: 'E_UNREACHABLE', host, message: `${host} is away.`, hint: '' });
    const unreached = new Map(desired.hosts.map(({ address }) => [address, gone(address)]));
    vi.spyOn(ClusterMachines.prototype, 'unreached', 'get').mockReturnValue(unreached);
    const { outcome, problems: found } = await run();
    expect([outcome, found]).toMatchObject([
      'refused',
      [
        {
          code: 'E_UNREACHABLE',
          host: '10.0.0.1',
          detail: ['10.0.0.2 is away.', '10.0.0.3 is away.'],
        },
      ],
    ]);
  });

  it.each([
    ['Short1', 'has fewer than 8 characters'],
    ['long but no digit', 'lacks a digit'],
  ])("if StarRocks' password policy would reject %s", async (wanted, why) => {
    validates = 'true';
    expect(await problems({ newPassword: wanted })).toEqual([
      'refused',
      expect.stringContaining(why),
    ]);
  });
});

it('a password change warns in one sentence of the machines where its run record could not be written', async () => {
  recordsEndWith(1);
  expect((await run()).dangers).toEqual([
    'The record of this run could not be written on 10.0.0.1, 10.0.0.2, 10.0.0.3.',
  ]);
});
