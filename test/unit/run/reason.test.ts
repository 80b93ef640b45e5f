import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Verb } from '#deploy/base/verbs.ts';
import { encodeApproval } from '#deploy/run/approval.ts';
import type { RunInput } from '#deploy/run/prepare-run.ts';
import { Project } from '../../e2e/project.ts';
import { keyPair } from '../../sandbox/key-pair.ts';
import { three, yaml } from '../planner/review/sides.ts';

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

describe('the reason of a run', () => {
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
  ])('%s is refused without one, and looks without one', async mode => {
    expect(await whyOf(mode, {})).toBe('E_NO_REASON');
    expect(await whyOf(mode, { dryRun: true })).toBeNull();
    expect(await whyOf(mode, { reason: ' it felt slow ' })).toBe('it felt slow');
  });

  it('is asked of a deploy that a workflow is started for by hand, and that nobody approved', async () => {
    expect(await whyOf('deploy', {}, 'workflow_dispatch')).toBe('E_NO_REASON');
    expect(await whyOf('deploy', { dryRun: true }, 'workflow_dispatch')).toBeNull();
    expect(await whyOf('deploy', { reason: 'a new disk' }, 'workflow_dispatch')).toBe('a new disk');
  });

  it('is not asked of a deploy of main, nor of one in a terminal, where it may be given', async () => {
    expect(await whyOf('deploy', { approved }, 'workflow_dispatch')).toBeNull();
    expect(await whyOf('deploy', { approved }, 'push')).toBeNull();
    expect(await whyOf('deploy', {})).toBeNull();
    expect(await whyOf('deploy', { reason: 'a new disk' })).toBe('a new disk');
  });
});
