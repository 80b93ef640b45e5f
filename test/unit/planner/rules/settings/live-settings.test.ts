import { describe, expect, it } from 'vitest';
import { approvalForPlan, unapprovedSteps } from '#deploy/planner/plan/approval.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { invariantViolations } from '#deploy/planner/prove/invariants.ts';
import { exploreStates } from '#deploy/planner/prove/prove.ts';
import { withNewLeader } from '#deploy/planner/world/build-world.ts';
import { FULL_DEPLOY, type RunRequest } from '#deploy/planner/world/cluster-view.ts';
import type { Step } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { diffSettingsAgainstMachines } from '#deploy/remote/repository/settings-diff.ts';
import { plannedSteps, withContainer } from '../../plan/worlds.ts';
import { Compiled } from '../../world/compiled.ts';

const slow = (ms: number, more = '') =>
  new Compiled(`defaults: { fe_conf: { qe_slow_log_ms: ${ms} ${more} } }\n`);
const [before, after] = [slow(5001), slow(3000)];
const { cluster } = after.desired;
const meets = (to: Compiled, from = before): World => {
  const world = to.runningAs(from);
  return { ...world, ...diffSettingsAgainstMachines(to.desired, world) };
};
const steps = (world = meets(after), request: RunRequest = FULL_DEPLOY): Step[] =>
  plannedSteps(cluster, world, request);
const told = (all: readonly Step[]) =>
  all
    .filter(({ action }) => action !== 'prepare')
    .map(one => `${one.action} ${one.host}: ${one.reason}`);
const hosts = ['192.168.1.10', '192.168.1.11', '192.168.1.12'];
const [first = ''] = hosts;

it.each([
  ['its conf file', before, '5001'],
  ['the defaults', new Compiled(''), '5000'],
])(
  'the first node to try a live setting gets the values of %s to roll back to',
  (_, from, qe_slow_log_ms) => {
    const statements = steps(meets(after, from)).flatMap(({ operations }) =>
      operations.flatMap(one => (one.kind === 'sql' ? one.statement : [])),
    );
    expect(statements[0]).toMatchObject({
      is_first_trial: true,
      settings: { qe_slow_log_ms: '3000' },
      rollback_values: { qe_slow_log_ms },
    });
  },
);

describe('changed settings that StarRocks can apply without a restart', () => {
  it('are set without restarting any node, and the next plan is empty', () => {
    expect(told(steps())).toEqual(hosts.map(host => `set ${host}: qe_slow_log_ms 5001 → 3000`));
    expect(
      makePlan(cluster, makePlan(cluster, meets(after), FULL_DEPLOY).worldAfter, FULL_DEPLOY).waves,
    ).toEqual([]);
  });

  it('are tried on the leader first, and then set on the other FEs', () => {
    const waves = makePlan(
      cluster,
      withNewLeader(meets(after), '192.168.1.11'),
      FULL_DEPLOY,
    ).waves.filter(({ steps: [one] }) => one?.action === 'set');
    const isTrial = ({ operations }: Step) =>
      operations.some(
        one =>
          one.kind === 'sql' &&
          one.statement.kind === 'setSettings' &&
          one.statement.is_first_trial,
      );
    expect(waves.map(wave => wave.steps.map(step => [step.host, isTrial(step)]))).toEqual([
      [['192.168.1.11', true]],
      [first, '192.168.1.12'].map(host => [host, false]),
    ]);
  });

  it("are listed separately from the setting that needs the restart in the plan's reason", () => {
    const both = slow(3000, ', qe_max_connection: 2000');
    expect(plannedSteps(both.desired.cluster, meets(both), FULL_DEPLOY).at(-1)?.reason).toBe(
      'qe_max_connection = 2000 needs the restart, but qe_slow_log_ms 5001 → 3000 does not',
    );
  });

  it.each([
    ['enable_safe_mode: true', 'restart'],
    ['default_mv_refresh_immediate: no', 'set'],
  ])(
    'are told apart from those that need a restart: the line %s is planned as "%s"',
    (line, action) => {
      const to = slow(5001, `, ${line}`);
      expect(plannedSteps(to.desired.cluster, meets(to), FULL_DEPLOY).at(-1)?.action).toBe(action);
    },
  );

  it('are not set separately on a node that must restart anyway', () => {
    const both = slow(3000, ', qe_max_connection: 2000');
    const plan = makePlan(both.desired.cluster, meets(both), FULL_DEPLOY);
    expect(
      plan.waves
        .flatMap(wave => wave.steps.map(({ action }) => action))
        .filter(one => one !== 'prepare'),
    ).toEqual(hosts.map(() => 'restart'));
  });

  it('cause a restart if only one FE is selected, because StarRocks would set them on all FEs', () => {
    const only = { ...FULL_DEPLOY, hosts: new Set([first]) };
    expect(told(steps(meets(after), only))).toEqual([
      `restart ${first}: qe_slow_log_ms 5001 → 3000`,
    ]);
  });

  it('cause a restart of a node that has refused to apply them live', () => {
    const digest = cluster.hosts[0]?.fe?.digest ?? '';
    const world = withContainer(meets(after), first, 'starrocks-fe', {
      digest_needing_restart: digest,
    });
    expect(told(steps(world)).filter(one => one.startsWith('restart'))).toEqual([
      expect.stringContaining(first),
    ]);
  });

  it('get their old values back without a restart if a killed run has set them and cluster.yaml changes back', () => {
    const world = hosts.reduce(
      (at, host) =>
        withContainer(at, host, 'starrocks-fe', { settings_being_changed: ['qe_slow_log_ms'] }),
      before.runningAs(before),
    );
    const back = { ...world, ...diffSettingsAgainstMachines(before.desired, world) };
    const plan = makePlan(before.desired.cluster, back, FULL_DEPLOY);
    expect(told(plan.waves.flatMap(wave => wave.steps))).toEqual(
      hosts.map(host => `set ${host}: qe_slow_log_ms = 5001 again`),
    );
    expect(makePlan(before.desired.cluster, plan.worldAfter, FULL_DEPLOY).waves).toEqual([]);
  });

  it('are applied live on BEs only if the deploy user is root', () => {
    const conf = 'defaults: { be_conf: { tablet_max_versions: 900 } }\n';
    const actions = (of: Compiled) => {
      const plan = makePlan(of.desired.cluster, meets(of, new Compiled()), FULL_DEPLOY);
      return new Set(
        plan.waves
          .flatMap(wave => wave.steps.map(({ action }) => action))
          .filter(one => one !== 'prepare'),
      );
    };
    expect(actions(new Compiled(conf))).toEqual(new Set(['set']));
    const { desired } = new Compiled(conf);
    const [plain] = [meets(new Compiled(conf), new Compiled())];
    const ofOther = makePlan({ ...desired.cluster, user: 'deployer' }, plain, FULL_DEPLOY);
    expect(ofOther.waves.flatMap(wave => wave.steps.map(({ action }) => action))).toContain(
      'restart',
    );
  });

  it('cause a restart of a node whose container has changed since the settings were compared', () => {
    const other = withContainer(meets(after), first, 'starrocks-fe', { digest: 'x' });
    expect(told(steps(other)).filter(one => one.startsWith('restart'))).toEqual([
      expect.stringContaining(first),
    ]);
  });

  it('may be set live if a restart was approved, but never the other way round', () => {
    const live = makePlan(cluster, meets(after), FULL_DEPLOY);
    const restarts = makePlan(cluster, { ...meets(after), live_changes_by_node: {} }, FULL_DEPLOY);
    const all = (plan: typeof live) => plan.waves.flatMap(wave => wave.steps);
    expect(unapprovedSteps(approvalForPlan(cluster, restarts), cluster, all(live))).toEqual([]);
    expect(unapprovedSteps(approvalForPlan(cluster, live), cluster, all(restarts)).length).toBe(3);
  });

  it('pass the safety check, which rejects a step that skips the SQL or does not record the change', () => {
    expect(
      exploreStates(cluster, meets(after), FULL_DEPLOY, { maxFaults: 1, maxStates: 10_000 })
        .counterexample,
    ).toBeNull();
    const wave = steps().filter(({ action }) => action === 'set');
    const judged = (change: (step: Step) => Step) =>
      invariantViolations(
        cluster,
        { world: meets(after), downMachinesByAddress: {} },
        wave.slice(0, 1).map(change),
      );
    expect(judged(step => step)).toEqual([]);
    const without = (kind: string) =>
      judged(step => ({ ...step, operations: step.operations.filter(one => one.kind !== kind) }));
    expect(without('sql')).toEqual([
      expect.stringContaining('settings pass for changed that the node was not given'),
    ]);
    expect(without('announce')).toEqual([
      expect.stringContaining('nobody would know of them if the run were killed'),
    ]);
  });
});

it.each(['fe_conf: { qe_slow_log_ms: 3000 }', 'be_conf: { tablet_max_versions: 900 }'])(
  'a node whose restart would be an outage gets its files uploaded for the live change %s',
  line => {
    const alone = (more: string) =>
      new Compiled(`default_replication_num: 1\n${more}`, { hosts: [first] });
    const to = alone(`defaults: { ${line} }\n`);
    const operations = plannedSteps(to.desired.cluster, meets(to, alone(''))).flatMap(
      step => step.operations,
    );
    expect(operations.map(({ kind }) => kind).slice(0, 4)).toEqual([
      'stage',
      'announce',
      'sql',
      'settle',
    ]);
  },
);
