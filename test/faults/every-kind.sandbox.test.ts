import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { killAtEveryKind } from './every-kind.ts';
import { type Change, changeNamed } from './scenarios.ts';
import { Stage } from './stage.ts';

/**
 * One cluster through its life, with every run killed at the first operation of a kind that was not yet cut in that
 * way. `npm run faults` tries every single position instead.
 */
let stage: Stage;
const covered = new Set<string>();

beforeAll(async () => {
  stage = await Stage.open(4, '127.0.61');
});

afterAll(async () => {
  await stage?.close();
});

const LIFE: readonly Change[] = [changeNamed('first bootstrap'), changeNamed('grow by a machine')];

/** These changes always do these. Registering an FE is missing, because the run or the FE's own script may be first. */
const KINDS = ['activate', 'lock', 'pull', 'stage', 'writeState'];

describe('killing deploys at every kind of operation', () => {
  it.each(LIFE.map(change => [change.name, change] as const))(
    'leaves a cluster that the next deploy brings to its declared state: %s',
    { timeout: 600_000 },
    async (_title, change) => {
      const { failures, samples, kills } = await killAtEveryKind(stage, change, covered);
      expect(failures).toEqual([]);
      expect(kills.length).toBeGreaterThan(0);
      expect(samples).toBeGreaterThan(kills.length);
    },
  );

  it.each(KINDS)('covers a kill before, during and after the operation %s', kind => {
    const cuts = ['before', 'during', 'after'].filter(cut => covered.has(`${kind}: ${cut}`));
    expect(cuts).toEqual(['before', 'during', 'after']);
  });

  it('covers a kill in the middle of an upload', () => {
    expect(covered).toContain('stage: half');
  });
});
