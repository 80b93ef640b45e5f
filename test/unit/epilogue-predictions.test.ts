import { expect, it } from 'vitest';
import {
  type MachineLine,
  machineOfAnotherRole,
  meaningOf,
  predictionsOn,
  SURVIVES,
  surprises,
} from '../e2e/epilogue-predictions.ts';

it('the epilogue reads each machine from the screen, also a prediction that takes two lines', () => {
  const screen = `lab is as declared.

MACHINE    FE        BE    RELEASE  DISK  IF IT FAILS
10.0.0.11  leader    1     4.1.8    41 %  2 to 3 s without a
                                          leader
10.0.0.12            1 CN  4.1.8          nothing stops
${SURVIVES} Only new partitions may not.

! A warning.`;
  expect(predictionsOn(screen)).toEqual([
    {
      machine: '10.0.0.11',
      role: 'leader',
      hasBackend: true,
      prediction: '2 to 3 s without a leader',
    },
    { machine: '10.0.0.12', role: '', hasBackend: true, prediction: 'nothing stops' },
  ]);
});

it('the epilogue accepts no screen without a table, and none that contradicts itself', () => {
  expect(() => predictionsOn('No machine answers.')).toThrow('no table');
  const table =
    'MACHINE    FE      BE  IF IT FAILS\n10.0.0.11  leader  1   outage: no other FE can lead';
  expect(predictionsOn(table)).toHaveLength(1);
  expect(() => predictionsOn(`${table}\n${SURVIVES}`)).toThrow('contradicts');
});

it.each([
  '',
  'unknown',
  'not known: tables not seen',
  'it is down already',
  'outage possible: a BE is down',
  'nothing stops, mostly',
])('the epilogue does not understand "%s"', prediction =>
  expect(() => meaningOf(prediction)).toThrow('does not understand'),
);

it.each<[prediction: string, queries: string[], loads: string[], holds: boolean]>([
  ['nothing stops', [], [], true],
  ['new partitions fail', [], ['a.b'], false],
  ['about 60 s without a leader, and new partitions fail', [], [], true],
  ['some new partitions may fail', [], [], true],
  ['nothing stops', ['a.b'], [], false],
  ['nothing stops', [], ['a.b'], false],
  ['2 to 3 s without a leader', [], ['a.b'], false],
  ['loads may fail: a.b', [], ['a.b'], true],
  ['loads may fail: a.b', ['a.b'], ['a.b'], false],
  ['loads may fail: a.b', [], ['a.c'], false],
  ['outage possible: a.b and 1 more', ['a.b', 'a.c'], ['a.b', 'a.c', 'a.d'], true],
  ['outage possible: a.b and 1 more', ['a.c', 'a.d'], [], false],
  ['outage: no other FE can lead', [], ['a.b'], true],
  ['outage: no other FE can lead', [], [], false],
])(
  'the epilogue judges "%s" with failed queries of %j and loads into %j as %s',
  (prediction, queries, loads, holds) => {
    const failed = (tables: string[]) => new Map(tables.map(table => [table, 'an error']));
    const found = surprises(meaningOf(prediction), {
      queries: failed(queries),
      loads: failed(loads),
    });
    expect(found.length === 0).toBe(holds);
  },
);

it('one machine of each role leaves out only those whose FE, BE and prediction another machine has too', () => {
  const lines = predictionsOn(`MACHINE  FE        BE  IF IT FAILS
a        leader    1   about 2 s without a leader
b        follower  1   nothing stops
c        follower  1   nothing stops
d        follower      nothing stops
e                  1   nothing stops
f                  1   nothing stops
g                  1   outage possible: sales.orders`);
  const lost: MachineLine[] = [];
  for (let next = machineOfAnotherRole(lines, lost); next; next = machineOfAnotherRole(lines, lost))
    lost.push(next);
  expect(lost.map(({ machine }) => machine).join('')).toBe('abdeg');
});
