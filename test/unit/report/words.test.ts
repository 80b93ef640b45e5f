import fc from 'fast-check';
import { expect, it } from 'vitest';
import { SEED } from '../../seed.ts';
import { loadPlayer } from '../../worlds/words/bundle.ts';
import { scenes } from '../../worlds/words/scene.ts';
import { complaintsIn, describeComplaint, shrink } from '../../worlds/words/search.ts';

it('in random worlds, no command says more than is true, omits that clients fail, or disagrees with another', {
  timeout: 600_000,
}, async () => {
  const player = await loadPlayer();
  for (const scene of fc.sample(scenes('all'), { seed: SEED, numRuns: 20, unbiased: true })) {
    const [complaint] = await complaintsIn(player, scene);
    expect(complaint && describeComplaint(...(await shrink(player, scene, complaint)))).toBeUndefined();
  }
});
