import * as fc from 'fast-check';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '#deploy/base/error.ts';
import type { Verb } from '#deploy/base/verbs.ts';
import { RunTracker } from '#deploy/planner/plan/run-tracker.ts';
import { lastLeaderIn } from '#deploy/planner/rules/settings/fallback.ts';
import { demoteDeviationsOfServicesLeftOut } from '#deploy/planner/verify/left-out.ts';
import { verifyCluster } from '#deploy/planner/verify/verify.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import { withBlacklistEntry } from '#deploy/planner/world/nodes/blacklists.ts';
import type { LastLeader } from '#deploy/planner/world/runs/open-runs.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { MachineConnections } from '#deploy/remote/machine/session/connections.ts';
import { LiveLoads } from '#deploy/remote/starrocks/live/loads.ts';
import { LiveSettings } from '#deploy/remote/starrocks/live/settings.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import {
  commandResultSentence,
  failsWorkflowJob,
  isPlanRefused,
  runResultSentence,
} from '#deploy/report/run-result.ts';
import { hasWorkToApprove } from '#deploy/report/window-waits.ts';
import { ClusterMachines } from '#deploy/run/machines/cluster-machines.ts';
import { withOpenRuns } from '#deploy/run/records/open-run-recorder.ts';
import { executeRun } from '#deploy/run/run.ts';
import type { RunOptions } from '#deploy/run/run-state.ts';
import { withStoppedUpgrade } from '../diagnose/assessment/stopped-upgrade.ts';
import { allFull, atConnectionLimit } from '../planner/plan/full-frontends.ts';
import {
  cluster,
  deployed,
  emptyWorld,
  everything,
  meets,
  stopped,
  withBlacklists,
  withContainer,
  withMachine,
} from '../planner/plan/worlds.ts';
import { runOptions } from './run-options.ts';

afterEach(() => vi.restoreAllMocks());

const three = cluster([{}, {}, {}]);
const changed = cluster([1, 2, 3].map(() => ({ fe_conf: 'x' })));
const running = deployed(three);
const BE = '10.0.0.2/starrocks-be';

/**
 * Runs a command that observes this world.
 * @param more.probed what each machine prints when it is probed; by default, it gives no further answer
 */
function run(
  mode: Verb,
  world: World,
  more: Partial<RunOptions> & { readonly of?: ClusterJson; readonly probed?: string } = {},
): Promise<RunReport> {
  vi.spyOn(ClusterMachines.prototype, 'connect').mockResolvedValue(world);
  const unasked = new DeployError({ code: 'E_SSH_TIMEOUT', message: 'No answer.', hint: '' });
  const exec = vi.spyOn(MachineConnections.prototype, 'exec').mockRejectedValue(unasked);
  if (more.probed !== undefined)
    exec.mockResolvedValue({ exitCode: 0, stdout: more.probed, stderr: '' });
  return executeRun(runOptions(more.of ?? three, { mode, ...more }), async () => ({
    advice: [],
    findings: [],
  }));
}

const leaderless: World = { ...running, cluster: unknownWithReason('no FE leads') };
const crashing = withContainer(
  stopped(running, '10.0.0.2', 'starrocks-be'),
  '10.0.0.2',
  'starrocks-be',
  {
    state: 'restarting',
    restarts: 9,
  },
);
const text = 'Could not determine master from helpers';
const failing: World = {
  ...running,
  node_answers: {
    ...running.node_answers,
    '10.0.0.2/starrocks-fe': { known: true, value: false, error: { kind: 'other', text } },
  },
};

describe('a plan without steps', () => {
  it('says that a healthy cluster is as declared', async () => {
    expect(runResultSentence(await run('plan', running))).toContain(
      'analytics is as declared. All 3 FEs and 3 BEs run.',
    );
  });

  it.each([
    ['no FE leads', leaderless],
    ['no FE has a free connection', allFull(running)],
    ['a BE is in a crash loop', crashing],
    ['an FE answers with an error', failing],
  ])('fails if %s', async (_, world) => {
    for (const report of [await run('plan', world), await run('deploy', world, { dryRun: true })]) {
      expect(report.outcome).toBe('failed');
      expect(runResultSentence(report)).not.toMatch(/as declared|no node is deployed/i);
    }
  });
});

it('a plan lets its deploy begin if a killed deploy has left no leader, because that one falls back', async () => {
  const started = '2030-03-04T10:00:00.000Z';
  const origin = { mode: 'deploy', run: 'ada@laptop', actor: 'ada', commit: '', started } as const;
  const tracker = new RunTracker({
    desired: changed,
    request: everything,
    world: running,
    steps: [],
    origin,
  });
  tracker.rememberLeader(lastLeaderIn(readOnlyView(three, running), null) as LastLeader);
  const world = changed.hosts.reduce(
    (all, { address }) => withContainer(all, address, 'starrocks-fe', { restarts: 1 }),
    withOpenRuns({ ...deployed(changed), cluster: leaderless.cluster }, tracker.begin(started)),
  );

  for (const report of [
    await run('plan', world, { of: changed }),
    await run('deploy', world, { of: changed, dryRun: true }),
  ]) {
    expect([report.steps, failsWorkflowJob(report), hasWorkToApprove(report)]).toEqual([
      [],
      false,
      true,
    ]);
    expect(commandResultSentence(report)).toContain(
      'restarts the FEs with their earlier definition',
    );
  }
});

describe('a plan with steps while no leader can be queried', () => {
  it('fails if all its steps wait for a leader', async () => {
    expect((await run('plan', meets(changed, leaderless), { of: changed })).outcome).toBe('failed');
  });

  it.each([
    ['bootstraps the cluster', emptyWorld(changed)],
    [
      'starts the FEs',
      [1, 2, 3].reduce((at, host) => stopped(at, `10.0.0.${host}`, 'starrocks-fe'), leaderless),
    ],
    ['frees connections', allFull(running)],
  ])('does not fail the workflow job if the deploy %s', async (_, world) => {
    const report = await run('plan', meets(changed, world), { of: changed });
    expect([report.outcome, failsWorkflowJob(report)]).toEqual(['differs', false]);
  });
});

describe.each(['status', 'drift', 'diagnose', 'plan'] as const)('the command %s', mode => {
  const said = ({ findings, diagnoses }: RunReport): string =>
    JSON.stringify([findings, diagnoses]);

  it.each([
    ['with', failing],
    ['without', { ...failing, cluster: leaderless.cluster }],
  ])('quotes the error that an FE returns, in a cluster %s a leader', async (_, world) => {
    const report = await run(mode, world);
    expect(said(report)).toContain(text);
    expect(report.diagnoses).toContainEqual(
      expect.objectContaining({ code: 'D_ERROR_ANSWER', seen: text }),
    );
  });

  it.each([
    ['the leader', atConnectionLimit(running, '10.0.0.1', 'LEADER')],
    ['every FE', allFull(running)],
  ])(
    'quotes the connection limit and names the fix if %s has no free connection',
    async (_, world) => {
      const report = await run(mode, world);
      expect(report.outcome).toBe(mode === 'drift' || mode === 'diagnose' ? 'differs' : 'failed');
      expect(said(report)).toMatch(
        /Reach cluster-wide connection limit, qe_max_connection=50.*restart (--hosts \S+ )?--service starrocks-fe/,
      );
    },
  );

  it('does not advise starting FEs that only lack a free connection', async () => {
    expect(said(await run(mode, allFull(running)))).not.toMatch(
      /Start the follower|D_UNKNOWN|D_QUORUM_LOST/,
    );
  });
});

it.each([
  [
    failing,
    'but the FE on 10.0.0.2 answers with an error. All 3 FEs and 3 BEs run.',
    'leader failing follower',
  ],
  [
    allFull(running),
    'may fail reads and writes: 3 of 3 FEs have no free connection. All 3 FEs and 3 BEs run.',
    'full full full',
  ],
  [
    atConnectionLimit(running, '10.0.0.1', 'LEADER'),
    'but the FE on 10.0.0.1 has no free connection.',
    'full follower follower',
  ],
])(
  'status counts FEs that answer with an error as running (%#)',
  async (world, sentence, states) => {
    const report = await run('status', world);
    expect(report.machines?.map(({ fe }) => fe).join(' ')).toBe(states);
    expect(runResultSentence({ ...report, outcome: 'failed' })).toContain(sentence);
  },
);

describe('every command gives the same verdict', () => {
  const MODES: readonly Verb[] = ['status', 'verify', 'drift', 'diagnose', 'plan'];
  const runAll = async (world: World) => {
    const reports: RunReport[] = [];
    for (const mode of MODES) reports.push(await run(mode, world));
    return reports;
  };

  it('after a killed upgrade, and none of them ends well', async () => {
    const reports = await runAll(withStoppedUpgrade(three, running));
    for (const report of reports)
      expect(runResultSentence(report)).toMatch(
        /^analytics.* The upgrade to 4\.1\.8 stopped at node 3 of 6\. Deploy to finish it/,
      );
    expect(reports.map(({ outcome }) => outcome)).toEqual(Array(MODES.length).fill('differs'));
  });

  it("beside a killed run's blacklist entry, which is no change that waits", async () => {
    const addresses = three.hosts.map(({ address }) => address);
    const backend_id = '10.0.0.2:9050';
    const world = withBlacklistEntry(withBlacklists(three, running), addresses, backend_id, {
      backend_id,
      automatic: false,
    });
    const waiting = await run('drift', meets(changed, world), { of: changed });
    const unfinished = await run('drift', withStoppedUpgrade(changed, meets(changed, world)), {
      of: changed,
    });

    expect([waiting, unfinished].map(({ assessment }) => assessment?.state)).toEqual([
      'degraded',
      'degraded',
    ]);
    expect(runResultSentence(waiting)).toMatch(/not deployed|left for later/);
    expect(runResultSentence(unfinished)).not.toMatch(/not deployed|left for later/);
  });

  it('if a health check had no data, and `diagnose` does not call that healthy', async () => {
    const world = { ...running, stopped_views: unknownWithReason('Invalid method name') };
    vi.spyOn(LiveLoads.prototype, 'viewHealth').mockResolvedValue({
      stopped_views: world.stopped_views,
    });
    for (const mode of ['status', 'diagnose'] as const) {
      const sentence = runResultSentence(await run(mode, world));
      expect(sentence).toContain('Some health checks had no data.');
      expect(sentence).not.toContain('is healthy');
    }
  });

  it('while no BE runs', async () => {
    const world = three.hosts.reduce(
      (all, { address }) => stopped(all, address, 'starrocks-be'),
      running,
    );
    for (const report of await runAll(world))
      expect(runResultSentence(report)).toMatch(
        /^analytics cannot take reads or writes: 3 of 3 BEs are down\./,
      );
  });

  it('and the state in the JSON of `drift` tells a failure from a change that waits', async () => {
    const [failure, change] = [
      await run('drift', crashing),
      await run('drift', running, { of: changed }),
    ];
    expect([failure.outcome, change.outcome]).toEqual(['differs', 'differs']);
    expect([failure.assessment?.state, change.assessment?.state]).toEqual([
      'degraded',
      expect.stringMatching(/^(healthy|warning)$/),
    ]);
  });
});

describe('a deploy limited to some hosts or to one service', () => {
  it.each([{ service: 'starrocks-fe' }, { hosts: new Set(['10.0.0.1']) }] as const)(
    'names a broken node outside its scope, and does not fail because of it (%#)',
    async limit => {
      const report = await run('deploy', crashing, { request: { ...everything, ...limit } });
      expect([report.outcome, commandResultSentence(report)]).toEqual([
        'unchanged',
        `analytics: nothing to do on the chosen hosts. Left out, and not as declared: ${BE}.`,
      ]);
    },
  );

  it('fails because of a broken node inside its scope', async () => {
    const request = { ...everything, service: 'starrocks-be' } as const;
    expect((await run('deploy', crashing, { request, dryRun: true })).outcome).toBe('failed');
  });

  it('fails because of a node outside its scope that died during the run', () => {
    const request = { ...everything, service: 'starrocks-fe' } as const;
    const all = verifyCluster(three, running, crashing, new Set());
    const found = demoteDeviationsOfServicesLeftOut(all, {
      desired: three,
      world: crashing,
      request,
    });
    expect(found.filter(({ severity }) => severity === 'error')).toMatchObject([
      { kind: 'changed-although-not-named', node: BE },
    ]);
  });
});

it('a plan says that the deploy will stop a BE that lost its data and then fail, and still lets it begin', async () => {
  const emptied = withMachine(running, '10.0.0.2', machine => ({
    ...machine,
    be: { 'starrocks-be': { storage: 'empty', cluster_id: null, joined_cluster_id: 'new' } },
  }));
  const report = await run('plan', emptied);
  expect(commandResultSentence(report)).toMatch(
    /^analytics: stops .*, and then fails on 10\.0\.0\.2: /,
  );
  expect([report.outcome, failsWorkflowJob(report), isPlanRefused(report)]).toEqual([
    'refused',
    false,
    false,
  ]);
});

it.each<[Verb, boolean]>([
  ['plan', false],
  ['deploy', true],
])(
  'the plan of `%s` warns of a new folder on the root disk, before a BE has used it',
  async (mode, dryRun) => {
    const folder = {
      use: 'storage',
      host: '/data2/be',
      container: '/opt/starrocks/be/storage-1',
    } as const;
    const hosts = three.hosts.map(host => ({
      ...host,
      be: host.be.map(be => ({
        ...be,
        digest: 'with the folder',
        folders: [...be.folders, folder],
      })),
    }));
    const disk = {
      path: folder.host,
      mount_point: '/',
      free_bytes: 5e11,
      total_bytes: 1e12,
      access: 'writable',
    } as const;
    const world = hosts.reduce(
      (all, { address }) => withMachine(all, address, one => ({ ...one, disks: [disk] })),
      running,
    );
    const probed = `begin ${btoa('starrocks-ha\n')}\nmachine \nend \n`;
    const { dangers } = await run(mode, world, { of: { ...three, hosts }, dryRun, probed });
    expect(dangers).toContainEqual(
      expect.stringMatching(
        /^\/data2\/be on 10\.0\.0\.1 is on the root disk\. .* The same on 10\.0\.0\.2–3\.$/,
      ),
    );
  },
);

describe('a secret', () => {
  it.each([
    ['deploy', meets(changed, running), changed],
    ['status', crashing, three],
    ['drift', leaderless, three],
  ] as const)('that is a part of what `%s` says changes none of it', async (mode, world, of) => {
    const reportWith = async (secrets: readonly string[]): Promise<string> => {
      const {
        started: _,
        ended: __,
        ...report
      } = await run(mode, world, { of, dryRun: true, secrets });
      return JSON.stringify(report);
    };
    const plain = await reportWith([]);

    const part = fc
      .tuple(fc.nat(plain.length - 1), fc.integer({ min: 1, max: 30 }))
      .map(([start, length]) => plain.slice(start, start + length));
    await fc.assert(
      fc.asyncProperty(fc.array(part, { minLength: 20, maxLength: 40 }), async secrets => {
        expect(await reportWith(secrets)).toBe(plain);
      }),
      { numRuns: 5, endOnFailure: true },
    );
  });

  it("that is too short to be masked everywhere is masked after its name in a person's reason", async () => {
    const report = await run('drift', running, { reason: 'set password=x7k2', secrets: ['x7k2'] });
    expect(report.why).toBe('set password=***');
  });

  it("is masked in a person's reason, and in a value that somebody has given to a node", async () => {
    const secret = 'pw-7Gk2x9';
    const settings = knownValue([
      { name: 'mysql_server_version', aliases: [], value: `8 ${secret}`, defaultValue: '8' },
    ]);
    vi.spyOn(LiveSettings.prototype, 'runningSettings').mockResolvedValue({ [BE]: settings });

    const report = await run('drift', running, { reason: `try ${secret}`, secrets: [secret] });
    expect(report.why).toBe('try ***');
    expect(JSON.stringify(report)).toContain('8 ***');
    expect(JSON.stringify(report)).not.toContain(secret);
  });
});
