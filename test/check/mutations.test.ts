import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { patched, patches } from '../mutations/patch.ts';

// Trying all patches takes many minutes. A rule that was reworded shows here within a second.
it('every patch in test/mutations still applies to the sources, and names test files that exist', () => {
  const stale = patches.flatMap(patch => {
    try {
      for (const { file } of patch.missedBy) readFileSync(file);
      return patched(patch).size > 0 && patch.missedBy.length > 0
        ? []
        : `${patch.name}: it names no change, or no test`;
    } catch (error) {
      return `${patch.name}: ${error}`;
    }
  });
  expect(stale).toEqual([]);
});
