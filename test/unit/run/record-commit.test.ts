import { expect, it } from 'vitest';
import { machineOperations } from '#deploy/planner/world/machine-operations.ts';
import type { Operation } from '#deploy/planner/world/operation.ts';
import { SQL_STATEMENT_KINDS } from '#deploy/planner/world/sql-operations.ts';
import type { FleetOperations } from '#deploy/run/converge-types.ts';
import { recordingCommitFirst } from '#deploy/run/record-commit.ts';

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

const PREPARATIONS = ['stage', 'pull', 'tryVolume'];

it.each(Object.keys(machineOperations).filter(kind => !PREPARATIONS.includes(kind)))(
  'a deploy records its commit before the operation %s',
  async kind => expect(await eventsOf({ kind })).toEqual(['record', 'run']),
);

it.each(SQL_STATEMENT_KINDS)('a deploy records its commit before the statement %s', async kind =>
  expect(await eventsOf({ kind: 'sql', statement: { kind } })).toEqual(['record', 'run']),
);

it('a deploy that has only prepared records no commit', async () =>
  expect(await eventsOf(...PREPARATIONS.map(kind => ({ kind })))).toEqual(['run', 'run', 'run']));

it('beside an activation, which records the commit itself, only the parts of a restart need no record', async () => {
  const operations: { kind: string; statement?: { kind: string } }[] = [
    ...Object.keys(machineOperations).map(kind => ({ kind })),
    ...SQL_STATEMENT_KINDS.map(kind => ({ kind: 'sql', statement: { kind } })),
  ];
  const unrecorded: string[] = [];
  for (const operation of operations) {
    const events = await eventsInPlan([{ kind: 'activate' }], [operation]);
    if (!events.includes('record')) unrecorded.push((operation.statement ?? operation).kind);
  }

  const partsOfRestart = [
    'activate',
    'writeBlacklisted',
    'addToBlacklist',
    'awaitLoads',
    'removeFromBlacklist',
    'transferLeader',
  ];
  expect(unrecorded.sort()).toEqual([...PREPARATIONS, ...partsOfRestart].sort());
});

it('parallel steps wait for one record', async () =>
  expect(await eventsOf({ kind: 'stop' }, { kind: 'stop' })).toEqual(['record', 'run', 'run']));
