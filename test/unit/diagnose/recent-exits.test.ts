import { expect, it } from 'vitest';
import { describeExit, recentlyExitedNodes } from '#deploy/diagnose/recent-exits.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import { answersWith, desired, FE, type Sickness, worldWith } from './sick.ts';

function warnings(log: string, change: Sickness['container'] = {}): string[] {
  const container = { restarts: 1, started_at: '2026-12-02T08:00:00.123456789Z', ...change };
  const v = readOnlyView(desired, worldWith(FE, { container }));
  return recentlyExitedNodes(v, new Date('2026-12-02T12:00:00Z')).map(node =>
    describeExit(v, node, answersWith(FE, { log })),
  );
}

it('a recent exit is named with its time, the line that shows the cause, and the advice', () => {
  expect(warnings('java.lang.OutOfMemoryError: Java heap space')).toEqual([
    expect.stringMatching(
      /^10\.0\.0\.2\/starrocks-fe exited.* 2026-12-02 08:00 UTC.*Java heap space.*`fe_heap`/,
    ),
  ]);
});

it('an exit without a known cause quotes the last error, and not the state of the new process', () => {
  expect(warnings('fatal: one\nfatal: two\nbye', { health: 'starting' })).toEqual([
    expect.stringMatching(/last error was "fatal: two".*docker logs --until/),
  ]);
});

it.each([{ restarts: 0 }, { started_at: '2026-12-01T11:00:00Z' }, { state: 'exited' }] as const)(
  'no exit is named for a container with %o',
  container => {
    expect(warnings('fatal: one', container)).toEqual([]);
  },
);
