import { afterAll, describe, expect, it } from 'vitest';
import type { RunInput } from '#deploy/run/prepare-run.ts';
import { Project } from '../../e2e/project.ts';
import { keyPair } from '../../sandbox/key-pair.ts';

const project = new Project(keyPair().private);
afterAll(() => project.remove());

/** A cluster whose `starrocks.password` says that, and a run to which `given` is given. */
async function prepared(
  declared: string,
  given: string | null,
  env: Record<string, string> = {},
  more: Partial<RunInput> = {},
) {
  project.compile(
    `cluster: test\nstarrocks: { version: 3.3.18, password: ${declared} }\nmaster_host: 10.0.0.1\nmonitoring: { host: 10.0.0.1 }\nhosts: [10.0.0.1, 10.0.0.2, 10.0.0.3]\n`,
  );
  project.env = env;
  return project.prepare('deploy', { password: given, ...more });
}

describe('one service', () => {
  it('may be a tool of the monitoring for a deploy and for its log, but not for a repair of nodes', async () => {
    const service = 'starrocks-grafana';
    for (const mode of ['deploy', 'logs'] as const)
      expect((await prepared('false', null, {}, { mode, service })).request.service).toBe(service);
    const refused = prepared('false', null, {}, { mode: 'restart', service, reason: 'test' });
    await expect(refused).rejects.toMatchObject({ problem: { code: 'E_INPUT' } });
  });
});

describe("root's password", () => {
  it('is not the given one where cluster.yaml says that root has none, and that one is redacted all the same', async () => {
    const { password, secrets } = await prepared('false', 'of the whole organisation', { STARROCKS_PASSWORD: 'x' });
    expect(password).toBe(null);
    expect(secrets).toContain('of the whole organisation');
  });

  it('is the given one, or else that of the environment variable that cluster.yaml names', async () => {
    const env = { STARROCKS_PASSWORD: 'of the environment' };
    expect((await prepared('true', 'given', env)).password).toBe('given');
    expect((await prepared('true', null, env)).password).toBe('of the environment');
    await expect(prepared('true', null)).rejects.toMatchObject({ problem: { code: 'E_PASSWORD_MISSING' } });
  });

  it('is without the line break that a pipe or an editor put at its end, and with every blank', async () => {
    for (const end of ['\n', '\r\n', '\n\n']) {
      const { password, secrets } = await prepared('true', ` of two words ${end}`);
      expect(password).toBe(' of two words ');
      expect(secrets).toContain(' of two words ');
      expect((await prepared('true', null, { STARROCKS_PASSWORD: `word${end}` })).password).toBe('word');
    }
    await expect(prepared('true', '\n')).rejects.toMatchObject({ problem: { code: 'E_PASSWORD_MISSING' } });
  });

  it('is refused when it has several lines, and not repeated', async () => {
    const refused = prepared('true', 'hunter\ntwo');
    await expect(refused).rejects.toMatchObject({ problem: { code: 'E_INPUT' } });
    await expect(refused).rejects.not.toMatchObject({ problem: { message: expect.stringContaining('hunter') } });
  });
});

describe('limits of one run', () => {
  const limits = async (timeouts: string) => (await prepared('false', null, {}, { timeouts })).desired.cluster.timeouts;

  it('take the place of those of cluster.yaml, each by its name', async () => {
    const usual = await limits('');
    expect(await limits(' lock=0, fe_ready=900\n')).toEqual({ ...usual, lock: 0, fe_ready: 900 });
    expect(await limits('lock=10m')).toEqual({ ...usual, lock: 600 });
  });

  it.each(['60', 'lock', 'lock=', 'lock=1x', 'lock=-1', 'query=0', 'pull=86401', 'constructor=5', 'lock=5;id'])(
    'are refused when one is none: %s',
    async limit => {
      await expect(limits(`${limit} fe_ready=5`)).rejects.toMatchObject({
        problem: { code: 'E_INPUT', message: `timeouts: ${JSON.stringify(limit)} is not a valid limit.` },
      });
    },
  );
});
