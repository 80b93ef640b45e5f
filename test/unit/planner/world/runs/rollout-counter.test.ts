import { expect, it } from 'vitest';
import { RolloutCounter } from '#deploy/planner/world/runs/rollout-counter.ts';
import type { StepAction } from '#deploy/planner/world/step.ts';

const onBe = (action: StepAction, host: string) => ({
  action,
  host,
  service: 'starrocks-be' as const,
});

it('counts each node once, a wave as a range, and no step that restarts nothing', () => {
  const waves = [
    [onBe('claim', 'a')],
    [onBe('upgrade', 'a')],
    [onBe('upgrade', 'a')],
    [onBe('upgrade', 'b'), onBe('upgrade', 'c')],
    [{ action: 'upgrade', host: 'a', service: 'starrocks-fe' } as const],
  ];
  const counter = new RolloutCounter(waves.flat());
  expect(waves.map(steps => counter.begin(steps))).toEqual([
    null,
    'node 1 of 4',
    null,
    'nodes 2–3 of 4',
    'node 4 of 4',
  ]);
});

it('says nothing of a single node, and raises the total if the run finds more to do', () => {
  const counter = new RolloutCounter([onBe('restart', 'a')]);
  expect(['a', 'b'].map(host => counter.begin([onBe('restart', host)]))).toEqual([
    null,
    'node 2 of 2',
  ]);
});

it('counts machines in a reboot', () => {
  const reboot = (host: string) => ({ action: 'reboot', host, service: null }) as const;
  const counter = new RolloutCounter([reboot('a'), onBe('restart', 'a'), reboot('b')]);
  expect([counter.begin([reboot('a')]), counter.begin([onBe('restart', 'a')])]).toEqual([
    'machine 1 of 2',
    null,
  ]);
});
