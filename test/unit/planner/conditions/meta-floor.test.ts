import { expect, it } from 'vitest';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { cluster, emptyWorld, everything, withMachine } from '../plan/worlds.ts';

it.each([
  [5.3e9, ['E_DISK_FULL']],
  [5.4e9, []],
])(
  'an FE may start only if its metadata disk has at least 5 GiB free (%d bytes free)',
  (free, codes) => {
    const desired = cluster([{}]);
    const disk = {
      path: '/opt/starrocks-ha/data/fe/meta',
      free_bytes: free,
      total_bytes: 100e9,
      access: 'writable' as const,
    };
    const world = withMachine(emptyWorld(desired), '10.0.0.1', machine => ({
      ...machine,
      disks: [disk],
    }));
    expect(makePlan(desired, world, everything).problems.map(problem => problem.code)).toEqual(
      codes,
    );
  },
);
