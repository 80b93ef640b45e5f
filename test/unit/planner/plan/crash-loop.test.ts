import { expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { Container } from '#deploy/planner/world/machines/observed-machine.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { cluster, deployed, meets, prepared, stopped, story, withContainer } from './worlds.ts';

const HOSTS = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
const three = cluster([{}, {}, {}]);

const crashing = (service: string, container: Partial<Container>): World =>
  HOSTS.reduce(
    (at, host) => withContainer(stopped(at, host, service), host, service, container),
    deployed(three),
  );

const MOMENTS: readonly Partial<Container>[] = [
  { state: 'restarting', health: 'unhealthy', restarts: 9 },
  { state: 'running', health: 'starting', restarts: 9 },
];

it.each(MOMENTS)(
  'BEs in a crash loop are all started at once with the corrected be.conf (container state %j)',
  container => {
    const corrected = cluster(HOSTS.map(() => ({ be_conf: 'x' })));
    expect(story(corrected, meets(corrected, crashing('starrocks-be', container)))).toEqual([
      prepared(1, 2, 3),
      HOSTS.map(host => `start starrocks-be on ${host}`),
    ]);
  },
);

it.each(MOMENTS)(
  'FEs in a crash loop are all started at once with the corrected fe.conf (container state %j)',
  container => {
    const corrected = cluster(HOSTS.map(() => ({ fe_conf: 'x' })));
    const dark = {
      ...crashing('starrocks-fe', container),
      cluster: unknownWithReason('no FE answers'),
    };
    expect(story(corrected, meets(corrected, dark))).toEqual([
      prepared(1, 2, 3),
      HOSTS.map(host => `start starrocks-fe on ${host}`),
    ]);
  },
);
