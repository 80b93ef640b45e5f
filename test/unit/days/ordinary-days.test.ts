import { describe, expect, it } from 'vitest';
import { drawOrdinaryDays, EDIT_KINDS, FEATURES } from '../../days/ordinary-days.ts';

describe('the ordinary days of a seed', () => {
  const offer = { hasNextRelease: true, hasObjectStorage: true };

  it('have every pair of a feature and a kind of edit within four turns, but for those that cannot occur', async () => {
    const days = await drawOrdinaryDays(1, 4 * EDIT_KINDS.length, offer);
    const pairs = new Set(
      days.flatMap(({ features, edits }) =>
        features.flatMap(feature => edits.map(({ kind }) => `${feature}, ${kind}`)),
      ),
    );
    const missing = FEATURES.flatMap(feature =>
      EDIT_KINDS.map(kind => `${feature}, ${kind}`),
    ).filter(pair => !pairs.has(pair));
    expect(missing).toEqual(
      ['replication', 'data-moved', 'location', 'disk-added'].map(
        kind => `object storage, ${kind}`,
      ),
    );
    expect(new Set(days.map(({ hosts }) => hosts.length))).toEqual(new Set([1, 2, 3, 4, 5, 6]));
    expect(new Set(days.map(({ edits }) => edits.length))).toEqual(new Set([1, 2, 3]));
    expect(await drawOrdinaryDays(1, 2, offer)).toEqual(days.slice(0, 2));
  });
});
