import { describe, expect, it } from 'vitest';
import { decideNext } from '#deploy/planner/plan/next.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { needsWriteRules } from '#deploy/planner/plan/replica-needs.ts';
import { replicaDangers } from '#deploy/planner/review/replica-dangers.ts';
import { buildView, initialRunProgress, readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import {
  UNSEEN_WRITE_RULES,
  type WriteQuorum,
} from '#deploy/planner/world/replicas/write-rules.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  becomes,
  cluster,
  deployed,
  everything,
  plannedSteps,
  silent,
  stopped,
  tableWith,
  withTables,
} from '../../plan/worlds.ts';

const three = cluster([{}, {}, {}]);
const changed = cluster([{ be_conf: 'x', fe_conf: 'x' }, { be_conf: 'x' }, {}]);
const due = becomes(changed, three);

const withLedger = (world: World, replicas: number, quorum: WriteQuorum): World => ({
  ...withTables(world, tableWith('shop.ledger', replicas)),
  write_rules: { ...UNSEEN_WRITE_RULES, quorum_by_table: { 'shop.ledger': quorum } },
});

const withFailedQuery = (world: World): World => ({
  ...withTables(world, tableWith('shop.ledger', 3)),
  write_rules: { ...UNSEEN_WRITE_RULES, are_quorums_unread: true },
});

const restartsIn = (world: World, desired = changed) =>
  plannedSteps(desired, world).flatMap(({ action, service }) =>
    action === 'restart' ? service : [],
  );

const EVERY_RESTART = ['starrocks-be', 'starrocks-be', 'starrocks-fe'];

describe('the restart of a BE', () => {
  it.each([
    ['a table has `write_quorum` ALL', withLedger(due, 3, 'ALL'), 'shop.ledger'],
    ['a table needs both of its two replicas', withLedger(due, 2, 'MAJORITY'), 'shop.ledger'],
    ['the query for the quorums has failed', withFailedQuery(due), 'has failed'],
  ])('waits for `allow_outage` if %s', (_, world, named) => {
    const outage = { code: 'E_OUTAGE', message: expect.stringContaining(named) };

    expect(restartsIn(world)).toEqual(['starrocks-fe']);
    expect(makePlan(changed, world, everything).postponed).toMatchObject([outage, outage]);
    expect(restartsIn(world, { ...changed, allow_outage: true })).toEqual(EVERY_RESTART);
  });

  it.each([
    [3, 'MAJORITY'],
    [2, 'ONE'],
  ] as const)('goes on beside a table with %i replicas and the quorum %s', (replicas, quorum) => {
    expect(restartsIn(withLedger(due, replicas, quorum))).toEqual(EVERY_RESTART);
  });

  it('names the tables whose quorum StarRocks has not shown', () => {
    const world = { ...withLedger(due, 3, 'ALL'), write_rules: UNSEEN_WRITE_RULES };
    expect(replicaDangers(readOnlyView(changed, world), plannedSteps(changed, world))).toEqual([
      expect.stringContaining('did not show the `write_quorum` of shop.ledger.'),
    ]);
  });

  it('names the table in a plan that allows the outage', () => {
    const [allowing, world] = [{ ...changed, allow_outage: true }, withLedger(due, 3, 'ALL')];
    expect(replicaDangers(readOnlyView(allowing, world), plannedSteps(allowing, world))).toEqual([
      expect.stringMatching(/`write_quorum` ALL .*shop\.ledger/),
    ]);
  });
});

it.each(['restart', 'reboot'] as const)(
  '`%s` stops no BE of a table with `write_quorum` ALL',
  intent => {
    const world = withLedger(deployed(three), 3, 'ALL');
    const { waves, problems } = makePlan(three, world, { ...everything, intent });
    const operations = waves.flatMap(({ steps }) => steps).flatMap(step => step.operations);

    expect(problems.map(({ code }) => code)).toContain('E_OUTAGE');
    expect(operations.filter(one => 'service' in one && one.service === 'starrocks-be')).toEqual(
      [],
    );
  },
);

it('a run asks for the quorums until it has them, and not beside a BE that has just failed', () => {
  const unasked = withTables(deployed(three), tableWith('shop.ledger', 3));
  const hung: World = {
    ...unasked,
    node_answers: stopped(unasked, '10.0.0.2', 'starrocks-be').node_answers,
  };
  const worlds = [unasked, withFailedQuery(unasked), withLedger(unasked, 3, 'ALL'), hung];

  expect(worlds.map(world => needsWriteRules(readOnlyView(three, world)))).toEqual([
    true,
    true,
    false,
    false,
  ]);
});

it('a run asks for the quorums beside a silent compute node, which holds no restart of a BE back', () => {
  const desired = cluster([{}, {}, {}, { fe: null, be: 0, cn: 'x' }]);
  const world = silent(
    withTables(deployed(desired), tableWith('shop.ledger', 3)),
    '10.0.0.4/starrocks-cn',
  );
  const request = { ...everything, intent: 'restart', service: 'starrocks-be' } as const;
  const view = buildView({ desired, world, request, progress: initialRunProgress(world) });

  expect(decideNext(view)).toMatchObject({ kind: 'wave', title: 'restart BEs' });
  expect(needsWriteRules(view)).toBe(true);
});
