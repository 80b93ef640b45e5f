import { describe, expect, it } from 'vitest';
import { approvalForPlan, unapprovedSteps } from '#deploy/planner/plan/approval.ts';
import { makePlan, type Plan } from '#deploy/planner/plan/plan.ts';
import { invariantViolations } from '#deploy/planner/prove/invariants.ts';
import { exploreStates } from '#deploy/planner/prove/prove.ts';
import { withNewLeader } from '#deploy/planner/world/build-world.ts';
import { FULL_DEPLOY } from '#deploy/planner/world/cluster-view.ts';
import type { SqlStatement } from '#deploy/planner/world/sql-operations.ts';
import type { Step } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { diffSettingsAgainstMachines } from '#deploy/remote/repository/settings-diff.ts';
import { plannedSteps, withContainer } from '../../plan/worlds.ts';
import { Compiled } from '../../world/compiled.ts';

const HOSTS = ['192.168.1.10', '192.168.1.11', '192.168.1.12'] as const;
const [FIRST_HOST, SECOND_HOST, THIRD_HOST] = HOSTS;

const withFeConf = (lines: string): Compiled =>
  new Compiled(`defaults: { fe_conf: { ${lines} } }\n`);

/** A running FE takes `qe_slow_log_ms`, but `qe_max_connection` needs a restart. */
const deployedConfig = withFeConf('qe_slow_log_ms: 5001');
const liveChange = withFeConf('qe_slow_log_ms: 3000');
const mixedChange = withFeConf('qe_slow_log_ms: 3000, qe_max_connection: 2000');
const { cluster } = liveChange.desired;

const withSettingsCompared = ({ desired }: Compiled, world: World): World => ({
  ...world,
  ...diffSettingsAgainstMachines(desired, world),
});

/** Returns a cluster that runs with `from`, as the deploy of `to` observes it. */
const worldBeforeDeploy = (to: Compiled, from = deployedConfig): World =>
  withSettingsCompared(to, to.runningAs(from));

const stepsOfDeploy = (to: Compiled, world = worldBeforeDeploy(to)): Step[] =>
  plannedSteps(to.desired.cluster, world, FULL_DEPLOY);

const stepsOfPlan = ({ waves }: Plan): Step[] => waves.flatMap(wave => wave.steps);

const withoutUploads = (steps: readonly Step[]): Step[] =>
  steps.filter(({ action }) => action !== 'prepare');

const actionsOf = (steps: readonly Step[]): string[] =>
  withoutUploads(steps).map(({ action }) => action);

const summariesOf = (steps: readonly Step[]): string[] =>
  withoutUploads(steps).map(({ action, host, reason }) => `${action} ${host}: ${reason}`);

const restartedHostsOf = (steps: readonly Step[]): Step['host'][] =>
  steps.filter(({ action }) => action === 'restart').map(({ host }) => host);

const statementsOf = ({ operations }: Step): SqlStatement[] =>
  operations.flatMap(operation => (operation.kind === 'sql' ? operation.statement : []));

it.each([
  ['its conf file', deployedConfig, '5001'],
  ['the defaults', new Compiled(''), '5000'],
])(
  'the first node to try a live setting gets the values of %s to roll back to',
  (_, from, qe_slow_log_ms) => {
    const steps = stepsOfDeploy(liveChange, worldBeforeDeploy(liveChange, from));

    expect(steps.flatMap(statementsOf)[0]).toMatchObject({
      is_first_trial: true,
      settings: { qe_slow_log_ms: '3000' },
      rollback_values: { qe_slow_log_ms },
    });
  },
);

describe('changed settings that StarRocks can apply without a restart', () => {
  it('are set without restarting any node, and the next plan is empty', () => {
    expect(summariesOf(stepsOfDeploy(liveChange))).toEqual(
      HOSTS.map(host => `set ${host}: qe_slow_log_ms 5001 → 3000`),
    );

    const { worldAfter } = makePlan(cluster, worldBeforeDeploy(liveChange), FULL_DEPLOY);
    expect(makePlan(cluster, worldAfter, FULL_DEPLOY).waves).toEqual([]);
  });

  it('are tried on the leader first, and then set on the other FEs', () => {
    const world = withNewLeader(worldBeforeDeploy(liveChange), SECOND_HOST);
    const isTrial = (step: Step): boolean =>
      statementsOf(step).some(
        statement => statement.kind === 'setSettings' && statement.is_first_trial,
      );

    const { waves } = makePlan(cluster, world, FULL_DEPLOY);
    const settingWaves = waves.filter(({ steps }) => steps[0]?.action === 'set');
    expect(settingWaves.map(({ steps }) => steps.map(step => [step.host, isTrial(step)]))).toEqual([
      [[SECOND_HOST, true]],
      [
        [FIRST_HOST, false],
        [THIRD_HOST, false],
      ],
    ]);
  });

  it("are listed separately from the setting that needs the restart in the plan's reason", () => {
    expect(stepsOfDeploy(mixedChange).at(-1)?.reason).toBe(
      'qe_max_connection = 2000 needs the restart, but qe_slow_log_ms 5001 → 3000 does not',
    );
  });

  it.each([
    ['enable_safe_mode: true', 'restart'],
    ['default_mv_refresh_immediate: no', 'set'],
  ])(
    'are told apart from those that need a restart: the line %s is planned as "%s"',
    (line, action) => {
      const withLine = withFeConf(`qe_slow_log_ms: 5001, ${line}`);

      expect(stepsOfDeploy(withLine).at(-1)?.action).toBe(action);
    },
  );

  it('are not set separately on a node that must restart anyway', () => {
    const plan = makePlan(mixedChange.desired.cluster, worldBeforeDeploy(mixedChange), FULL_DEPLOY);

    expect(actionsOf(stepsOfPlan(plan))).toEqual(['restart', 'restart', 'restart']);
  });

  it('cause a restart if only one FE is selected, because StarRocks would set them on all FEs', () => {
    const onFirstHost = { ...FULL_DEPLOY, hosts: new Set([FIRST_HOST]) };

    const steps = plannedSteps(cluster, worldBeforeDeploy(liveChange), onFirstHost);
    expect(summariesOf(steps)).toEqual([`restart ${FIRST_HOST}: qe_slow_log_ms 5001 → 3000`]);
  });

  it('cause a restart of a node that has refused to apply them live', () => {
    const world = withContainer(worldBeforeDeploy(liveChange), FIRST_HOST, 'starrocks-fe', {
      digest_needing_restart: cluster.hosts[0]?.fe?.digest ?? '',
    });

    expect(restartedHostsOf(stepsOfDeploy(liveChange, world))).toEqual([FIRST_HOST]);
  });

  it('get their old values back without a restart if a killed run has set them and cluster.yaml changes back', () => {
    const reverted = deployedConfig.desired.cluster;
    const afterKilledRun = HOSTS.reduce(
      (world, host) =>
        withContainer(world, host, 'starrocks-fe', { settings_being_changed: ['qe_slow_log_ms'] }),
      deployedConfig.runningAs(deployedConfig),
    );

    const plan = makePlan(
      reverted,
      withSettingsCompared(deployedConfig, afterKilledRun),
      FULL_DEPLOY,
    );
    expect(summariesOf(stepsOfPlan(plan))).toEqual(
      HOSTS.map(host => `set ${host}: qe_slow_log_ms = 5001 again`),
    );
    expect(makePlan(reverted, plan.worldAfter, FULL_DEPLOY).waves).toEqual([]);
  });

  it('are applied live on BEs only if the deploy user is root', () => {
    const beChange = new Compiled('defaults: { be_conf: { tablet_max_versions: 900 } }\n');
    const world = worldBeforeDeploy(beChange, new Compiled());

    const asRoot = makePlan(beChange.desired.cluster, world, FULL_DEPLOY);
    expect(new Set(actionsOf(stepsOfPlan(asRoot)))).toEqual(new Set(['set']));

    const asOther = makePlan({ ...beChange.desired.cluster, user: 'deployer' }, world, FULL_DEPLOY);
    expect(actionsOf(stepsOfPlan(asOther))).toContain('restart');
  });

  it('cause a restart of a node whose container has changed since the settings were compared', () => {
    const world = withContainer(worldBeforeDeploy(liveChange), FIRST_HOST, 'starrocks-fe', {
      digest: 'x',
    });

    expect(restartedHostsOf(stepsOfDeploy(liveChange, world))).toEqual([FIRST_HOST]);
  });

  it('may be set live if a restart was approved, but never the other way round', () => {
    const world = worldBeforeDeploy(liveChange);
    const livePlan = makePlan(cluster, world, FULL_DEPLOY);
    const restartPlan = makePlan(cluster, { ...world, live_changes_by_node: {} }, FULL_DEPLOY);
    const stepsBeyond = (approved: Plan, plan: Plan) =>
      unapprovedSteps(approvalForPlan(cluster, approved), cluster, stepsOfPlan(plan));

    expect(stepsBeyond(restartPlan, livePlan)).toEqual([]);
    expect(stepsBeyond(livePlan, restartPlan)).toHaveLength(3);
  });

  it('pass the safety check, which rejects a step that skips the SQL or does not record the change', () => {
    const world = worldBeforeDeploy(liveChange);
    const limits = { maxFaults: 1, maxStates: 10_000 };
    expect(exploreStates(cluster, world, FULL_DEPLOY, limits).counterexample).toBeNull();

    const firstWave = stepsOfDeploy(liveChange)
      .filter(({ action }) => action === 'set')
      .slice(0, 1);
    const violationsWithout = (omittedKind: string | null): readonly string[] =>
      invariantViolations(
        cluster,
        { world, downMachinesByAddress: {} },
        firstWave.map(step => ({
          ...step,
          operations: step.operations.filter(({ kind }) => kind !== omittedKind),
        })),
      );

    expect(violationsWithout(null)).toEqual([]);
    expect(violationsWithout('sql')).toEqual([
      expect.stringContaining('settings pass for changed that the node was not given'),
    ]);
    expect(violationsWithout('announce')).toEqual([
      expect.stringContaining('nobody would know of them if the run were killed'),
    ]);
  });
});

it.each(['fe_conf: { qe_slow_log_ms: 3000 }', 'be_conf: { tablet_max_versions: 900 }'])(
  'a node whose restart would be an outage gets its files uploaded for the live change %s',
  line => {
    const onOneMachine = (yaml: string): Compiled =>
      new Compiled(`default_replication_num: 1\n${yaml}`, { hosts: [FIRST_HOST] });
    const changed = onOneMachine(`defaults: { ${line} }\n`);

    const steps = stepsOfDeploy(changed, worldBeforeDeploy(changed, onOneMachine('')));
    const kinds = steps.flatMap(({ operations }) => operations.map(({ kind }) => kind));
    expect(kinds.slice(0, 4)).toEqual(['stage', 'announce', 'sql', 'settle']);
  },
);
