import { afterEach, describe, expect, it } from 'vitest';
import {
  CONTAINER_CHANGES,
  type ReleaseChangeNeedingNewContainer,
} from '#compiler/emit/kept-digests.ts';
import { type BaseAndHeadConfigs, reviewChange } from '#deploy/planner/review/review.ts';
import { sides, three, yaml } from './sides.ts';

const changes = CONTAINER_CHANGES as ReleaseChangeNeedingNewContainer[];
const real = [...CONTAINER_CHANGES];
afterEach(() => void changes.splice(0, changes.length, ...real));

/** An update of the program, from a release that knew no change but `knew`. */
function updated(
  knew: string,
  ...added: readonly ReleaseChangeNeedingNewContainer[]
): BaseAndHeadConfigs {
  const before = sides(null, yaml(three));
  const older = [...before.headTextsByPath].map(([path, text]): [string, string] => [
    path,
    text
      .replace(/(with the changes of starrocks-ha ).*/, `$1${knew}`)
      .replace('sys_log_roll_num = 10', 'sys_log_roll_num = 9'),
  ]);
  changes.unshift(...added);
  const after = sides(null, yaml(three));
  return { ...after, base: before.head, baseTextsByPath: new Map(older) };
}

describe('after an update of the program, a review', () => {
  it('says which improvements nodes pick up at their next restart', () => {
    const benefit = 'better JVM options';
    const { headline } = reviewChange(
      updated(real[0]?.release ?? '', { release: '0.9.0', kind: 'fe', benefit }),
    );
    expect(headline).toBe(
      `changes nothing on any machine; 3 FEs take over ${benefit} at their next restart`,
    );
  });

  it('reports no change for improvements from releases that were already installed', () => {
    expect(reviewChange(updated(real[0]?.release ?? '')).headline).toBe(
      'changes nothing on any machine',
    );
  });

  it('says why nodes must restart if the release forces a restart', () => {
    const forcedRestartReason = 'they leak passwords into their logs';
    const { headline, waves } = reviewChange(
      updated(real[0]?.release ?? '', {
        release: '0.9.0',
        kind: 'fe',
        benefit: 'safe logs',
        forcedRestartReason,
      }),
    );
    expect(headline).toBe(`restarts 3 FEs (${forcedRestartReason})`);
    expect(
      waves.flatMap(({ steps }) => steps).filter(({ action }) => action === 'restart'),
    ).toHaveLength(3);
  });
});

it.each([
  ['0.8.0 with a deploy user', 'deployer', '/other.', 1],
  ['0.9.0 with a deploy user', 'deployer', '/started.', 0],
  ['0.8.0 without one', undefined, '/other.', 0],
])(
  "the review of an update warns of root's password only where it may be set: %s",
  (_, user, copy, count) => {
    const now = sides(null, yaml(three));
    const head = { ...now.head, ...(user && { user, password_env: 'STARROCKS_PASSWORD' }) };
    const baseTextsByPath = new Map(
      [...now.headTextsByPath].map(([path, text]) => [path, text.replaceAll('/started.', copy)]),
    );
    const { dangers } = reviewChange({ ...now, base: head, head, baseTextsByPath });
    expect(dangers.filter(text => text.startsWith('If root has no password'))).toHaveLength(count);
  },
);
