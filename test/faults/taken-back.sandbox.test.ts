import { afterAll, beforeAll, expect, it } from 'vitest';
import { differences } from './differences.ts';
import type { Position } from './position.ts';
import { takeSample } from './sample.ts';
import { changeNamed } from './scenarios.ts';
import { Stage } from './stage.ts';

let stage: Stage;
const before = changeNamed('settings without a restart');
const after = changeNamed('settings without a restart, back');

beforeAll(async () => {
  stage = await Stage.open(3, '127.0.63');
  stage.declare(before);
  expect((await stage.project.run('deploy')).outcome).toBe('changed');
}, 300_000);
afterAll(() => stage?.close());

const starts = async () =>
  (await takeSample(stage.sandbox)).nodes.map(({ start }) => start).toSorted();

/** StarRocks has the new values then, and no file says so. */
const unsaved = ({ kind }: Position) => (kind === 'settle' ? 'before' : null);

it('reverting cluster.yaml undoes the settings that a killed deploy applied, without a restart', {
  timeout: 300_000,
}, async () => {
  const nodes = await starts();
  stage.declare(after);
  stage.cutter.arm(unsaved);
  await stage.project.run('deploy');
  expect(stage.cutter.killed).not.toBeNull();
  stage.mend();
  const declared = stage.declare(before);
  expect(await differences(stage.sandbox, declared)).toContainEqual(
    expect.stringMatching(/^qe_slow_log_ms of the fe on .* is 4000 instead of 3000$/),
  );
  stage.cutter.arm(() => null);
  const { headline, problems } = await stage.project.run('deploy');
  expect([problems, headline]).toEqual([
    [],
    expect.stringMatching(/^sets qe_slow_log_ms 4000 → 3000 live on /),
  ]);
  expect(await differences(stage.sandbox, declared)).toEqual([]);
  expect(await starts()).toEqual(nodes);
});
