import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '#deploy/base/error.ts';
import { VERB_DESCRIPTIONS, type Verb } from '#deploy/base/verbs.ts';
import { diagnoseCluster } from '#deploy/diagnose/diagnose.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { confChangesByFile } from '#deploy/planner/review/config-changes.ts';
import { simulateClusterAtBaseCommit } from '#deploy/planner/review/review.ts';
import { demoteExpectedDeviationsToWarnings } from '#deploy/planner/verify/deviation.ts';
import { verifyCluster } from '#deploy/planner/verify/verify.ts';
import type { World } from '#deploy/planner/world/world.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { addDiagnosesToFindings } from '#deploy/run/health/probe-machines.ts';
import {
  omitSideEffectsOfUnreachableHosts,
  unreachedMachineProblems,
} from '#deploy/run/machines/unreached-problems.ts';
import { buildRunReport } from '#deploy/run/make-report.ts';
import { obstaclesAsPostponed } from '#deploy/run/plan/planning.ts';
import { stopped, withMachine, withTabletTotals } from '../planner/plan/worlds.ts';
import { side } from '../planner/review/sides.ts';

/** Machines 10.0.0.11, 10.0.0.12 …: the first three have an FE, and all have a BE. */
export const analyticsYaml = (machines: number, { version = '4.1.8', more = '' } = {}): string => {
  const hosts = Array.from({ length: machines }, (_, at) => `10.0.0.${11 + at}`);
  const lines = hosts.map((host, at) =>
    at < 3 ? `  - ${host}\n` : `  - { address: ${host}, fe: none }\n`,
  );
  return `cluster: analytics\nstarrocks: { version: ${version} }\nmaster_host: 10.0.0.11\n${more}hosts:\n${lines.join('')}`;
};

const CONF = 'defaults: { fe_conf: { qe_max_connection: 4096 } }\n';
const VICTIM = '10.0.0.13';

/** StarRocks' own columns, which the model does not know. */
export function withColumns(world: World): World {
  if (!world.cluster.known) return world;
  const rows = world.cluster.value;
  const common = { LastHeartbeat: '2026-12-24 09:15:02', ErrMsg: '', Version: '4.1.8-4f2a9c1' };
  return {
    ...(world.tablet_health === undefined ? withTabletTotals(world, { total: 6000 }) : world),
    cluster: knownValue({
      ...rows,
      frontends: rows.frontends.map(row => ({
        ...row,
        raw_columns: {
          Name: row.name,
          IP: row.host,
          EditLogPort: '9010',
          HttpPort: '8030',
          QueryPort: '9030',
          RpcPort: '9020',
          Role: row.role,
          ClusterId: '1',
          Join: 'true',
          Alive: String(row.alive),
          ReplayedJournalId: '5021',
          ...common,
          StartTime: '2026-12-20 18:01:11',
        },
      })),
      backends: rows.backends.map(row => ({
        ...row,
        tablet_num: 600,
        raw_columns: {
          BackendId: '10001',
          IP: row.host,
          HeartbeatPort: '9050',
          BePort: '9060',
          HttpPort: '8040',
          BrpcPort: '8060',
          LastStartTime: '2026-12-20 18:02:40',
          Alive: String(row.alive),
          SystemDecommissioned: 'false',
          TabletNum: '600',
          MaxDiskUsedPct: '41.12 %',
          ...common,
        },
      })),
    }),
  };
}

/** As a run makes its report, without machines. */
export function reportOf(
  mode: Verb,
  head: ClusterJson,
  met: World,
  silent: readonly string[] = [],
): RunReport {
  const world = withColumns(met);
  const unreached = new Map(
    silent.map(host => [
      host,
      new DeployError({
        code: 'E_UNREACHABLE',
        host,
        step: 'connect',
        hint: 'Check that the machine is up.',
        message: `${host} cannot be reached over SSH: EHOSTUNREACH.`,
      }),
    ]),
  );
  const { kind, intent } = VERB_DESCRIPTIONS[mode];
  const request = { hosts: null, service: null, intent };
  const away = unreachedMachineProblems(unreached, null);
  const observes = kind === 'observe';
  const plan = makePlan(head, world, request);
  const postponed = observes ? obstaclesAsPostponed(plan, away) : plan.postponed;
  const problems = observes
    ? away
    : [...away, ...omitSideEffectsOfUnreachableHosts(plan.problems, away)];
  const steps = plan.waves.flatMap(wave => wave.steps);
  const found = observes ? verifyCluster(head, world, world, new Set()) : [];
  const diagnoses = found.some(({ severity }) => severity === 'error')
    ? diagnoseCluster(head, world, new Map())
    : [];
  const findings = addDiagnosesToFindings(
    demoteExpectedDeviationsToWarnings(found, [...postponed, ...steps]),
    diagnoses,
  );
  return buildRunReport(
    {
      mode,
      desired: { cluster: head, filesByHost: new Map() },
      reason: null,
      provenance: { repository: 'acme/infra', commit: '4f2a9c1', run: 'ada@laptop', actor: 'ada' },
    },
    { unreached },
    {
      started: new Date(0),
      worldBefore: world,
      world,
      plan,
      postponed,
      records: [],
      hostsWithFreedLock: [],
      problems,
      findings,
      diagnoses,
      logs: [],
      notes: [],
      advice: [],
      explicitOutcome: null,
    },
  );
}

/** Nobody can ask the nodes of a machine that is not reached. */
export const unasked = (world: World, addresses: readonly string[]): World => ({
  ...world,
  node_answers: Object.fromEntries(
    Object.entries(world.node_answers).filter(
      ([node]) => !addresses.some(address => node.startsWith(`${address}/`)),
    ),
  ),
});

const withoutNodes = (world: World, address: string, answer: World['hosts'][string]): World => {
  const down = ['starrocks-fe', 'starrocks-be'].reduce(
    (at, service) => stopped(at, address, service),
    world,
  );
  return { ...down, hosts: { ...down.hosts, [address]: answer } };
};

/** The reports of eight commands that people run most, on a cluster of so many machines. */
export function days(machines: number): Readonly<Record<string, RunReport>> {
  const from = side(analyticsYaml(machines));
  const to = (text: string) => side(text, from).json;
  const same = to(analyticsYaml(machines));
  const running = simulateClusterAtBaseCommit(from.json, same);
  const before = side(analyticsYaml(machines, { more: CONF }));
  const after = side(analyticsYaml(machines, { more: CONF.replace('4096', '4097') }), before);
  const conf = {
    ...simulateClusterAtBaseCommit(before.json, after.json),
    change_texts_by_conf: confChangesByFile(before.files, after.files, after.json),
  };
  const next = to(analyticsYaml(machines, { version: '4.2.0' }));
  const more = side(analyticsYaml(machines + 1));
  const fewer = side(analyticsYaml(machines), more);
  const docker = withMachine(running, VICTIM, machine => ({
    ...machine,
    containers: [],
    docker: unknownWithReason('Cannot connect to the Docker daemon at unix:///var/run/docker.sock'),
  }));
  return {
    'first deploy': reportOf('deploy', from.json, simulateClusterAtBaseCommit(null, from.json)),
    'one key changed': reportOf('deploy', after.json, conf),
    'an upgrade': reportOf('deploy', next, simulateClusterAtBaseCommit(from.json, next)),
    'a machine out': reportOf(
      'deploy',
      fewer.json,
      simulateClusterAtBaseCommit(more.json, fewer.json),
    ),
    'a dead machine': reportOf(
      'status',
      same,
      withoutNodes(running, VICTIM, unknownWithReason('EHOSTUNREACH')),
      [VICTIM],
    ),
    'Docker stopped on one machine': reportOf(
      'status',
      same,
      withoutNodes(running, VICTIM, docker.hosts[VICTIM] ?? unknownWithReason('')),
    ),
    'no majority': reportOf(
      'status',
      same,
      {
        ...unasked(
          [VICTIM, '10.0.0.12'].reduce(
            (at, host) => withoutNodes(at, host, unknownWithReason('EHOSTUNREACH')),
            running,
          ),
          ['10.0.0.12', VICTIM],
        ),
        cluster: unknownWithReason('no FE leads'),
      },
      ['10.0.0.12', VICTIM],
    ),
    'status with pending changes': reportOf('status', after.json, conf),
    stop: reportOf('stop', same, running),
  };
}
