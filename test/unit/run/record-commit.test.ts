import { expect, it } from 'vitest';
import { machineOperations } from '#deploy/planner/world/machine-operations.ts';
import type { Operation } from '#deploy/planner/world/operation.ts';
import { SQL_STATEMENT_KINDS } from '#deploy/planner/world/sql-operations.ts';
import type { FleetOperations } from '#deploy/run/converge-types.ts';
import { recordingCommitFirst } from '#deploy/run/record-commit.ts';

async function eventsOf(...operations: object[]) {
  const events: string[] = [];
  const machines = { run: async () => void events.push('run') } as unknown as FleetOperations;
  const fleet = recordingCommitFirst(machines, async () => {
    await new Promise(setImmediate);
    events.push('record');
  });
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

it('parallel steps wait for one record', async () =>
  expect(await eventsOf({ kind: 'stop' }, { kind: 'stop' })).toEqual(['record', 'run', 'run']));
