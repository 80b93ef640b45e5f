/** `status` must show all that `verify`, `drift` and `diagnose` find. */
import { afterEach, describe, expect, it, vi } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '#deploy/base/error.ts';
import { VERB_DESCRIPTIONS, VERB_NAMES, type Verb } from '#deploy/base/verbs.ts';
import { exitCodeOfReport } from '#deploy/cli/run-in-terminal.ts';
import { probesForDiagnosis } from '#deploy/diagnose/evidence.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { MachineConnections } from '#deploy/remote/machine/session/connections.ts';
import { LiveProbes } from '#deploy/remote/starrocks/live/probes.ts';
import { driftRows } from '#deploy/report/drift-issue.ts';
import { renderRunAsPlainText } from '#deploy/report/run-log.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { renderRunSummaryScreen } from '#deploy/report/run-screen.ts';
import { ClusterMachines } from '#deploy/run/machines/cluster-machines.ts';
import { executeRun } from '#deploy/run/run.ts';
import {
  cluster,
  deployed,
  emptyWorld,
  farBehind,
  meets,
  stopped,
  withContainer,
  withMachine,
  withoutBackends,
  withoutRoom,
  withWrongClock,
} from '../planner/plan/worlds.ts';
import { runOptions } from './run-options.ts';

afterEach(() => vi.restoreAllMocks());

const [A, B, C, D] = ['10.0.0.1', '10.0.0.2', '10.0.0.3', '10.0.0.4'] as const;
const three = cluster([{}, {}, {}]);
const four = cluster([{}, {}, {}, { fe: null }]);
const running = deployed(three);

interface Situation {
  readonly world: World;
  readonly desired?: ClusterJson;
  /** The machine whose connections to the others time out. */
  readonly cutOff?: string;
}

function probeOutput({ world, desired = three, cutOff }: Situation, address: string): string {
  const base64 = (text: string) => Buffer.from(text).toString('base64');
  const connectResult = address === cutOff ? 'timeout' : 'open';
  const answers = (probesForDiagnosis(desired, world).get(address) ?? []).map(
    ({ kind }) => `answer ${kind === 'tcp' ? connectResult : ''}`,
  );
  return [`begin ${base64('starrocks-ha\n')}`, ...answers, `end ${base64('ok\n')}`].join('\n');
}

function run(mode: Verb, situation: Situation): Promise<RunReport> {
  vi.spyOn(ClusterMachines.prototype, 'connect').mockResolvedValue(situation.world);
  vi.spyOn(MachineConnections.prototype, 'exec').mockImplementation(async ({ address }) => {
    if (situation.world.hosts[address]?.known !== true)
      throw new DeployError({ code: 'E_SSH_TIMEOUT', message: 'No answer.', hint: '' });
    return { exitCode: 0, stdout: probeOutput(situation, address), stderr: '' };
  });
  const noBackups = async () => ({ advice: [], findings: [] });
  return executeRun(runOptions(situation.desired ?? three, { mode }), noBackups);
}

/** Returns all that a report has found, whichever of its lists has it. */
function foundBy(report: RunReport): string[] {
  const { mode, findings, problems, waiting = [], diagnoses, steps, dangers, assessment } = report;
  return [
    ...(assessment?.verdict ?? []),
    ...findings.map(({ node, kind }) => `${node ?? 'cluster'} ${kind}`),
    ...[...problems, ...waiting].map(({ message }) => message),
    ...steps.map(({ title }) => title),
    ...(steps.length > 0 ? ['a deploy is due'] : []),
    ...diagnoses.map(({ node, code, check }) =>
      code === 'D_NOT_DEPLOYED' ? 'a deploy is due' : `${node} ${check ?? code}`,
    ),
    // The warnings of `drift` are about the deploy that it has planned.
    ...(mode === 'drift' && steps.length > 0 ? [] : dangers),
  ];
}

const crashedOnce = withContainer(running, B, 'starrocks-be', {
  restarts: 1,
  started_at: new Date(Date.now() - 3_600_000).toISOString(),
});

const fromOtherRepository = withMachine(running, B, machine => ({
  ...machine,
  last_deploy: {
    cluster: three.cluster,
    repository: 'them/there',
    commit: '',
    run: 'eve@laptop',
    time: '2026-12-01T08:00:00Z',
  },
}));

const filtered = cluster([{}, {}, {}], { firewall: { allow: [] } });
const refused = [{ address: '10.5.0.7', port: 8040 }];
const withRefusedLoader = withMachine(deployed(filtered), A, machine => ({
  ...machine,
  ...(machine.packet_filter && { packet_filter: { ...machine.packet_filter, refused } }),
}));

const otherSetting = cluster([1, 2, 3].map(() => ({ fe_conf: 'x' })));
const twoMachines = cluster([{}, { fe: null }]);
const needsOutage = cluster([{ fe_conf: 'x' }, { fe: null }]);

/** Each with words that the screen of `status` must have. */
const TROUBLES: readonly (readonly [string, Situation, string])[] = [
  ['a firewall between nodes that are up', { world: running, cutOff: B }, `${B} cannot reach`],
  ['a crash after which the node is up again', { world: crashedOnce }, 'Docker restarted it'],
  ['a refused loader', { desired: filtered, world: withRefusedLoader }, 'refused 10.5.0.7'],
  ['a deploy from another repository', { world: fromOtherRepository }, 'them/there'],
  ['a stopped BE', { world: stopped(running, B, 'starrocks-be') }, 'start --hosts'],
  ['a BE that was dropped by hand', { world: withoutBackends(running, C) }, C],
  ['an FE far behind', { world: farBehind(running, C) }, 'behind'],
  ['a full disk', { world: withoutRoom(three, running, C) }, 'free'],
  [
    'a wrong clock on a machine behind a firewall',
    { world: withWrongClock(running, C), cutOff: C },
    'clock',
  ],
  [
    'no leader',
    { world: { ...running, cluster: unknownWithReason('no FE leads') } },
    'no FE leads',
  ],
  [
    'a machine that does not answer',
    { world: { ...running, hosts: { ...running.hosts, [C]: unknownWithReason('no route') } } },
    C,
  ],
  ['a changed setting', { desired: otherSetting, world: meets(otherSetting, running) }, 'restart'],
  ['a new machine', { desired: four, world: meets(four, running) }, D],
  [
    'a change that a deploy refuses',
    { desired: needsOutage, world: meets(needsOutage, deployed(twoMachines)) },
    'allow_outage',
  ],
  ['a cluster that was never deployed', { world: emptyWorld(three) }, 'deploy'],
];

const OTHERS = VERB_NAMES.filter(
  verb => VERB_DESCRIPTIONS[verb].examinesCluster && verb !== 'status',
);

describe.each(TROUBLES)('with %s, `status`', (_trouble, situation, words) => {
  it('has all findings of the other verbs, and does not end with 0 unless they do', async () => {
    const status = await run('status', situation);
    const found = foundBy(status);

    for (const verb of OTHERS) {
      const other = await run(verb, situation);
      expect([verb, foundBy(other).filter(item => !found.includes(item))]).toEqual([verb, []]);
      if (exitCodeOfReport(other) !== 0) expect(exitCodeOfReport(status), verb).not.toBe(0);
    }
  });

  it('prints the trouble, in a terminal and into a pipe', async () => {
    const status = await run('status', situation);
    for (const text of [
      renderRunSummaryScreen(status, 'never'),
      renderRunAsPlainText(status, 'never'),
    ])
      expect(text.replaceAll(/\s+/g, ' ')).toContain(words);
  });
});

it('all four verbs end with 0 on a healthy cluster, and probe each machine once', async () => {
  expect(OTHERS).toEqual(['verify', 'drift', 'diagnose']);
  for (const verb of ['status', ...OTHERS] as const) {
    const exitCode = exitCodeOfReport(await run(verb, { world: running }));
    const probed = vi.mocked(MachineConnections.prototype.exec).mock.calls;
    expect([verb, exitCode, probed.map(([{ address }]) => address)]).toEqual([verb, 0, [A, B, C]]);
    vi.restoreAllMocks();
  }
});

it.each([
  ['status', 'read'],
  ['verify', 'read'],
  ['drift', 'read'],
  ['diagnose', 'write'],
] as const)('`%s` tests the bucket with a %s', async (verb, access) => {
  const bucketHealth = vi.spyOn(LiveProbes.prototype, 'bucketHealth');
  await run(verb, { world: running });
  expect(bucketHealth.mock.calls).toEqual([[expect.anything(), access]]);
});

it('a firewall between nodes ends all four verbs with 2, and is in the drift issue', async () => {
  const situation = { world: running, cutOff: B };
  for (const verb of ['status', ...OTHERS] as const)
    expect([verb, exitCodeOfReport(await run(verb, situation))]).toEqual([verb, 2]);

  expect(renderRunSummaryScreen(await run('status', situation), 'never')).toMatchSnapshot();
  expect(driftRows(await run('drift', situation))).toContainEqual(
    expect.objectContaining({ place: B, stableId: 'D_BLOCKED' }),
  );
});

it('a new machine that the packet filters do not admit yet is no fault', async () => {
  const situation = { desired: four, world: meets(four, running), cutOff: D };
  expect((await run('status', situation)).diagnoses).toEqual([]);
});
