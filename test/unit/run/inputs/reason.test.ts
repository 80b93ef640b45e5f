import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Verb } from '#deploy/base/verbs.ts';
import { encodeApproval } from '#deploy/run/inputs/approval.ts';
import type { RunInput } from '#deploy/run/prepare-run.ts';
import { Project } from '../../../e2e/project.ts';
import { keyPair } from '../../../sandbox/key-pair.ts';
import { three, yaml } from '../../planner/review/sides.ts';

let project: Project;
const { private: privateKey } = keyPair();

beforeAll(() => {
  project = new Project(privateKey);
  project.compile(yaml(three));
});
afterAll(() => project.remove());

function whyOf(mode: Verb, changes: Partial<RunInput>, event?: string): Promise<string | null> {
  project.env = event === undefined ? {} : { GITHUB_EVENT_NAME: event };
  return project.prepare(mode, { reason: ' ', ...changes }).then(
    options => options.reason,
    error => error.problem.code,
  );
}

describe('the reason that an operator gives for a run', () => {
  const approved = encodeApproval({ format: 1, tree: '', digest: '', steps: [] });

  it.each<[Verb]>([
    ['restart'],
    ['reboot'],
    ['rejoin'],
    ['register'],
    ['drop'],
    ['stop'],
    ['start'],
    ['adopt'],
    ['unlock'],
  ])('is required for %s, except in a dry run', async mode => {
    expect(await whyOf(mode, {})).toBe('E_NO_REASON');
    expect(await whyOf(mode, { dryRun: true })).toBeNull();
    expect(await whyOf(mode, { reason: ' it felt slow ' })).toBe('it felt slow');
  });

  it('is required for a manually dispatched deploy that has no approval', async () => {
    expect(await whyOf('deploy', {}, 'workflow_dispatch')).toBe('E_NO_REASON');
    expect(await whyOf('deploy', { dryRun: true }, 'workflow_dispatch')).toBeNull();
    expect(await whyOf('deploy', { reason: 'a new disk' }, 'workflow_dispatch')).toBe('a new disk');
  });

  it('is optional for an approved deploy and for a deploy from a terminal', async () => {
    expect(await whyOf('deploy', { encodedApproval: approved }, 'workflow_dispatch')).toBeNull();
    expect(await whyOf('deploy', { encodedApproval: approved }, 'push')).toBeNull();
    expect(await whyOf('deploy', {})).toBeNull();
    expect(await whyOf('deploy', { reason: 'a new disk' })).toBe('a new disk');
  });
});
