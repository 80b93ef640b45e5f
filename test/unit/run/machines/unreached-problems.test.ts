import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { DeployError } from '#deploy/base/error.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import {
  omitSideEffectsOfUnreachableHosts,
  unreachedMachineProblems,
} from '#deploy/run/machines/unreached-problems.ts';
import { cluster, emptyWorld, everything } from '../../planner/plan/worlds.ts';

const failure = (
  code: 'E_HOST_KEY_UNKNOWN' | 'E_UNREACHABLE',
  host: string,
): [string, DeployError] => [
  host,
  new DeployError({ code, host, message: `${host}: ${code}.`, hint: 'Do this.' }),
];

describe('machines that were not reached', () => {
  it('are reported as one problem that advises `npm run trust` if their host keys are unknown', () => {
    const unreached = new Map([
      failure('E_HOST_KEY_UNKNOWN', '10.0.0.1'),
      failure('E_UNREACHABLE', '10.0.0.2'),
      failure('E_HOST_KEY_UNKNOWN', '10.0.0.3'),
    ]);
    const problems = unreachedMachineProblems(unreached, null);
    expect(problems.map(one => [one.code, one.host])).toEqual([
      ['E_HOST_KEY_UNKNOWN', null],
      ['E_UNREACHABLE', '10.0.0.2'],
    ]);
    expect(problems[0]?.message).toBe(
      'The host keys of 10.0.0.1, 10.0.0.3 are not in known_hosts.',
    );
    expect(problems[0]?.hint).toContain('npm run trust');
  });

  it('are reported only if the run includes them', () => {
    const unreached = new Map([
      failure('E_UNREACHABLE', '10.0.0.1'),
      failure('E_UNREACHABLE', '10.0.0.2'),
    ]);
    expect(unreachedMachineProblems(unreached, new Set(['10.0.0.2'])).map(one => one.host)).toEqual(
      ['10.0.0.2'],
    );
  });

  it('do not cause a false warning about lost data', () => {
    const desired = cluster([{}, {}, {}]);
    const hosts = Object.fromEntries(
      desired.hosts.map(({ address }) => [address, unknownWithReason('its key is not known')]),
    );
    const { problems } = makePlan(desired, { ...emptyWorld(desired), hosts }, everything);
    expect(problems).toHaveLength(1);
    expect(JSON.stringify(problems)).not.toMatch(/data away|recovery/);
    const unreached = unreachedMachineProblems(
      new Map([failure('E_UNREACHABLE', '10.0.0.1')]),
      null,
    );
    expect(omitSideEffectsOfUnreachableHosts(problems, unreached)).toEqual([]);
    expect(omitSideEffectsOfUnreachableHosts(problems, [])).toEqual(problems);
  });
});
