import { describe, expect, it } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import type { Plan } from '#deploy/planner/plan/plan.ts';
import { machineOperations } from '#deploy/planner/world/machine-operations.ts';
import { NODE_RECORDS } from '#deploy/planner/world/machines/node-records.ts';
import type { Operation } from '#deploy/planner/world/operation.ts';
import { SQL_STATEMENT_KINDS } from '#deploy/planner/world/sql-operations.ts';
import type { World } from '#deploy/planner/world/world.ts';
import type { FleetOperations } from '#deploy/run/converge-types.ts';
import type { ClusterMachines } from '#deploy/run/machines/cluster-machines.ts';
import {
  hostsWithReplaceableMarker,
  recordCommit,
  recordingCommitFirst,
} from '#deploy/run/records/record-commit.ts';
import type { RunOptions } from '#deploy/run/run-state.ts';

const eventsOf = (...operations: object[]) => eventsInPlan([], operations);

async function eventsInPlan(planned: object[], operations: object[]) {
  const events: string[] = [];
  const machines = { run: async () => void events.push('run') } as unknown as FleetOperations;
  const record = async () => {
    await new Promise(setImmediate);
    events.push('record');
  };
  const fleet = recordingCommitFirst(machines, record, planned as Operation[]);
  await Promise.all(operations.map(operation => fleet.run(operation as Operation, 'more')));
  return events;
}

const PREPARATIONS = ['stage', 'pull', 'askRelease', 'tryVolume'];

it.each(Object.keys(machineOperations).filter(kind => !PREPARATIONS.includes(kind)))(
  'a deploy records its commit before the operation %s',
  async kind => expect(await eventsOf({ kind })).toEqual(['record', 'run']),
);

it.each(SQL_STATEMENT_KINDS)('a deploy records its commit before the statement %s', async kind =>
  expect(await eventsOf({ kind: 'sql', statement: { kind } })).toEqual(['record', 'run']),
);

it('a deploy that has only prepared records no commit', async () =>
  expect(await eventsOf(...PREPARATIONS.map(kind => ({ kind })))).toEqual([
    'run',
    'run',
    'run',
    'run',
  ]));

it('beside an activation, which records the commit itself, only the parts of a restart need no record', async () => {
  const operations: { kind: string; name?: string; statement?: { kind: string } }[] = [
    ...Object.keys(machineOperations).map(kind => ({ kind })),
    ...Object.keys(NODE_RECORDS).map(name => ({ kind: 'writeRecord', name })),
    ...SQL_STATEMENT_KINDS.map(kind => ({ kind: 'sql', statement: { kind } })),
  ];
  const unrecorded: string[] = [];
  for (const operation of operations) {
    const events = await eventsInPlan([{ kind: 'activate' }], [operation]);
    if (!events.includes('record'))
      unrecorded.push(operation.name ?? (operation.statement ?? operation).kind);
  }

  const partsOfRestart = [
    'activate',
    'blacklisted',
    'addToBlacklist',
    'awaitLoads',
    'removeFromBlacklist',
    'transferLeader',
  ];
  expect(unrecorded.sort()).toEqual([...PREPARATIONS, ...partsOfRestart].sort());
});

it('parallel steps wait for one record', async () =>
  expect(await eventsOf({ kind: 'stop' }, { kind: 'stop' })).toEqual(['record', 'run', 'run']));

describe('the markers that a run checks and writes', () => {
  const hosts = [
    { address: 'fe-1', fe: {} },
    { address: 'fe-2', fe: {} },
    { address: 'be-1', fe: null },
    { address: 'be-2', fe: null },
  ];
  const scopeOf = (intent: string, chosen: string | null) =>
    ({
      desired: { cluster: { cluster: 'shop', hosts } },
      request: { intent, hosts: chosen === null ? null : new Set([chosen]) },
    }) as unknown as RunOptions;
  const planOf = (host: string, kind: string) =>
    ({ waves: [{ steps: [{ host, operations: [{ kind }] }] }] }) as unknown as Plan;

  async function recordedHosts(scope: RunOptions, plan: Plan): Promise<string[]> {
    const recorded: string[] = [];
    const machines = {
      lockedHosts: new Set(hosts.map(({ address }) => address)),
      lostLocksError: async () => null,
      open: async ({ address }: { address: string }) => ({
        markDeploy: async () => recorded.push(address),
      }),
    };
    const observed = hosts.map(({ address }) => [
      address,
      knownValue({ last_deploy: { cluster: 'shop' } }),
    ]);
    await recordCommit(
      scope,
      machines as unknown as ClusterMachines,
      { hosts: Object.fromEntries(observed) } as World,
      plan,
    );
    return recorded;
  }

  it('a live change of one BE checks the FE machines, on which it records its commit', async () => {
    const scope = scopeOf('converge', 'be-1');
    const plan = planOf('be-1', 'settle');
    expect([...hostsWithReplaceableMarker(scope, plan)]).toEqual(['be-1', 'fe-1', 'fe-2']);
    expect(await recordedHosts(scope, plan)).toEqual(['fe-1', 'fe-2']);
  });

  it('a step that the plan has not foreseen records the commit only on machines that were checked', async () => {
    const plan = planOf('fe-2', 'activate');
    expect([...hostsWithReplaceableMarker(scopeOf('converge', 'fe-2'), plan)]).toEqual(['fe-2']);
    expect(await recordedHosts(scopeOf('converge', 'fe-2'), plan)).toEqual(['fe-2']);
    expect(await recordedHosts(scopeOf('converge', null), plan)).toEqual(['fe-1', 'fe-2']);
  });

  it('a repair checks only the chosen machine, even if it keeps a note on an FE machine', () =>
    expect([
      ...hostsWithReplaceableMarker(scopeOf('restart', 'be-1'), planOf('fe-1', 'writeLoads')),
    ]).toEqual(['be-1']));

  it('a machine that leaves is checked too', () =>
    expect([
      ...hostsWithReplaceableMarker(scopeOf('converge', null), planOf('be-3', 'retire')),
    ]).toContain('be-3'));
});
