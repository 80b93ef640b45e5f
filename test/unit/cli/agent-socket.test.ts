import { afterEach, expect, it, vi } from 'vitest';
import { defaultAgentSocket } from '#deploy/cli/agent-socket.ts';

const { platform } = process;
afterEach(() => {
  Object.defineProperty(process, 'platform', { value: platform });
  vi.unstubAllEnvs();
});

it.each([
  ['win32', undefined, '\\\\.\\pipe\\openssh-ssh-agent'],
  ['win32', '\\\\.\\pipe\\other', '\\\\.\\pipe\\other'],
  ['darwin', undefined, undefined],
])('on %s with SSH_AUTH_SOCK=%s, the agent is at %s', (value, variable, expected) => {
  Object.defineProperty(process, 'platform', { value });
  vi.stubEnv('SSH_AUTH_SOCK', variable);
  expect(defaultAgentSocket()).toBe(expected);
});
