import { describe, expect, it } from 'vitest';
import { whyStepMustNotStart } from '#deploy/planner/plan/refuse-step.ts';
import { buildView, initialRunProgress } from '#deploy/planner/world/cluster-view.ts';
import type { Step } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { cluster, deployed, everything, stopped } from './worlds.ts';

const three = [{}, {}, {}];
const host = '10.0.0.2';
const service = 'starrocks-fe';
const restart: Step = {
  action: 'restart',
  host,
  service,
  reason: 'a test',
  operations: [{ kind: 'restart', host, service, expected_digest: 'a digest' }],
  gates: [{ kind: 'quorum-without', node: `${host}/${service}` }],
  outage: null,
};
const statement: Step = {
  ...restart,
  operations: [{ kind: 'sql', statement: { kind: 'setRootPassword' } }],
};

interface Given {
  readonly locked?: readonly string[];
  readonly allow_outage?: boolean;
  readonly world?: (is: World) => World;
}

function refusal(step: Step, { locked = [host], allow_outage = false, world = is => is }: Given) {
  const desired = cluster(three, { allow_outage });
  const seen = world(deployed(desired));
  const problem = whyStepMustNotStart(
    step,
    buildView({ desired, world: seen, request: everything, progress: initialRunProgress(seen) }),
    new Set(locked),
  );
  return problem === null ? null : [problem.code, problem.host, problem.message];
}

const outage = { ...restart, outage: 'the whole cluster' };
const another = (world: World): World => stopped(world, '10.0.0.3', service);

describe('in the last safety check before it runs, a plan step', () => {
  it.each<[what: string, Step, Given, expected: unknown]>([
    ['may start while its gates hold and its machine is locked', restart, {}, null],
    [
      'is refused when a gate no longer holds',
      restart,
      { world: another },
      [
        'E_GATE',
        host,
        expect.stringMatching(/^The step "restart starrocks-fe on 10\.0\.0\.2" was not started: /),
      ],
    ],
    [
      'is refused when it would take an outage that nobody allowed',
      outage,
      {},
      ['E_OUTAGE', host, 'restart starrocks-fe on 10.0.0.2 causes an outage of the whole cluster.'],
    ],
    ['may take an outage that cluster.yaml allows', outage, { allow_outage: true }, null],
    [
      'is refused on a machine whose lock this run does not hold',
      restart,
      { locked: ['10.0.0.1'] },
      ['E_PLAN_CHANGED', host, expect.stringContaining('does not hold the lock of that machine')],
    ],
    ['needs no lock where it only tells the cluster something', statement, { locked: [] }, null],
  ])('%s', (_, step, given, expected) => {
    expect(refusal(step, given)).toEqual(expected);
  });
});
