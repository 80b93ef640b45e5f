import { expect, it } from 'vitest';
import { unknownWithCause } from '#compiler/base/known-or-unknown.ts';
import { refusalsOfRun } from '#deploy/planner/rules/refusals.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import { cluster, emptyWorld, withMachine } from '../plan/worlds.ts';

const desired = cluster([{}]);

it.each(['not-installed', 'no-compose'] as const)(
  'a plan that finds Docker %s advises `doctor --fix`, and no page of Docker',
  cause => {
    const world = withMachine(emptyWorld(desired), '10.0.0.1', machine => ({
      ...machine,
      docker: unknownWithCause(cause, 'it is missing'),
    }));

    expect(refusalsOfRun(readOnlyView(desired, world))).toMatchObject([
      {
        code: 'E_DOCKER',
        hint: expect.stringMatching(/^Install [^:]*: `[^`]*doctor[^`]*--fix`\.$/),
      },
    ]);
  },
);
