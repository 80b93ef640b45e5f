import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import released from '#deploy/features/install/released-files.json' with { type: 'json' };
import { planUpdate } from '#deploy/features/install/repository-update.ts';
import { hasRelease } from '../../../old-release.ts';

describe.skipIf(!hasRelease('0.4.0'))('a workflow file that is still from an earlier release of this tool', () => {
  const path = '.github/workflows/repair.yml';
  const today = readFileSync(path, 'utf8');
  const release = { version: '9.9.9', changelog: '', action: {}, workflows: { [path]: today } };
  const earlier = () => execFileSync('git', ['show', `${released.releases['0.4.0']}:${path}`], { encoding: 'utf8' });

  it('is replaced by `update` in a terminal, even if the tool itself is already up to date', () => {
    expect(planUpdate(release, release, new Map([[path, earlier()]]), true).filesToWrite.get(path)).toBe(today);
  });

  it('is not overwritten by `update` if its owner has changed it', () => {
    expect(planUpdate(release, release, new Map([[path, `${earlier()}# ours\n`]]), true).filesToWrite.size).toBe(0);
  });
});
