import { expect, it } from 'vitest';
import {
  cluster,
  deployed,
  meets,
  plannedSteps,
  withBackends,
  withContainer,
} from '../../plan/worlds.ts';

it('a new BE that starts before the FE of its machine gets the list of FEs, because `master_host` may be that FE', () => {
  const desired = cluster([{}, {}, {}, {}], { version: '3.4.10' });
  const before = meets(desired, deployed(cluster([{}, {}, {}])));
  const upgraded = withContainer(before, '10.0.0.1', 'starrocks-be', {
    image: 'starrocks/be-ubuntu:3.4.10',
  });
  const begun = withBackends(upgraded, '10.0.0.1', { version: '3.4.10-abcdef0' });
  const [first] = plannedSteps(desired, begun).filter(
    ({ action }) => action === 'add' || action === 'join',
  );
  expect([first?.service, first?.operations[0]]).toEqual([
    'starrocks-be',
    { kind: 'writeState', host: '10.0.0.4', peers: ['10.0.0.1', '10.0.0.2', '10.0.0.3'] },
  ]);
});
