import { expect, it } from 'vitest';
import { verifyCluster } from '#deploy/planner/verify/verify.ts';
import { becomes, cluster, withBackends, withRows } from '../plan/worlds.ts';

const desired = cluster([{}, {}, {}]);
const draining = withBackends(becomes(desired, cluster([{}, {}, {}, { fe: null }])), '10.0.0.4', {
  system_decommissioned: true,
  tablet_num: 5,
});

it('the finding for a stalled BE decommission quotes the clone error of StarRocks', () => {
  const clone_error = 'consecutive full clone needs to delay';
  const world = withRows(draining, rows => ({ ...rows, clone_error }));
  expect(verifyCluster(desired, null, world, new Set())).toMatchObject([
    { kind: 'draining', hint: expect.stringContaining(`says: "${clone_error}"`) },
  ]);
});
