import { expect, it } from 'vitest';
import { noFeOnHostMessage } from '#deploy/cli/commands/look.ts';

const node = (kind: 'fe' | 'be', env: Record<string, string>, name: string | null) => ({
  kind,
  env,
  container: name === null ? null : { name },
});

it('`look` at a machine where no FE answers lists its nodes, suggests another FE, and says how to remove them', () => {
  const fe = node('fe', { MASTER_FE_HOST: '10.0.0.11' }, 'starrocks-fe');
  const be = node('be', { FE_HOST: '10.0.0.13' }, 'starrocks-be');
  expect(noFeOnHostMessage('10.0.0.13', [fe, be])).toEqual({
    message: 'An FE and a BE run on 10.0.0.13, but no FE answers there.',
    hint: 'Look at the cluster from another FE: `npm run look -- 10.0.0.11`. If 10.0.0.13 is not on that page, it has left the cluster: run `docker rm -f starrocks-fe starrocks-be` there.',
  });
});

it('`look` advises stopping a leftover BE by hand if it runs without a container', () => {
  expect(noFeOnHostMessage('10.0.0.13', [node('be', {}, null)])).toEqual({
    message: 'A BE runs on 10.0.0.13, but no FE answers there.',
    hint: 'Look at the cluster from another FE: `npm run look -- ADDRESS`. If 10.0.0.13 is not on that page, it has left the cluster: stop them there.',
  });
});
