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
  return project.prepare('deploy', { starrocksPassword: given, ...more });
}

describe('the --service option', () => {
  it('accepts a monitoring tool for `deploy` and `logs`, but not for `restart`', async () => {
    const service = 'starrocks-grafana';
    for (const mode of ['deploy', 'logs'] as const)
      expect((await prepared('false', null, {}, { mode, service })).request.service).toBe(service);
    const refused = prepared('false', null, {}, { mode: 'restart', service, reason: 'test' });
    await expect(refused).rejects.toMatchObject({ problem: { code: 'E_INPUT' } });
  });
});

describe("root's password", () => {
  it('is ignored but still redacted if cluster.yaml says that root has no password', async () => {
    const { password, secrets } = await prepared('false', 'of the whole organisation', {
      STARROCKS_PASSWORD: 'x',
    });
    expect(password).toBe(null);
    expect(secrets).toContain('of the whole organisation');
  });

  it("comes from the run's input, or else from the environment variable that cluster.yaml names", async () => {
    const env = { STARROCKS_PASSWORD: 'of the environment' };
    expect((await prepared('true', 'given', env)).password).toBe('given');
    expect((await prepared('true', null, env)).password).toBe('of the environment');
    await expect(prepared('true', null)).rejects.toMatchObject({
      problem: { code: 'E_PASSWORD_MISSING' },
    });
  });

  it('is not masked by its value if the compiled files have that text anyway', async () => {
    for (const name of ['starrocks-be', '10.0.0.2'])
      expect((await prepared('true', name)).secrets).not.toContain(name);
  });

  it('loses a trailing line break but keeps its spaces', async () => {
    for (const end of ['\n', '\r\n', '\n\n']) {
      const { password, secrets } = await prepared('true', ` of two words ${end}`);
      expect(password).toBe(' of two words ');
      expect(secrets).toContain(' of two words ');
      expect((await prepared('true', null, { STARROCKS_PASSWORD: `word${end}` })).password).toBe(
        'word',
      );
    }
    await expect(prepared('true', '\n')).rejects.toMatchObject({
      problem: { code: 'E_PASSWORD_MISSING' },
    });
  });

  it('is refused when it has several lines, and the error does not quote it', async () => {
    const refused = prepared('true', 'hunter\ntwo');
    await expect(refused).rejects.toMatchObject({ problem: { code: 'E_INPUT' } });
    await expect(refused).rejects.not.toMatchObject({
      problem: { message: expect.stringContaining('hunter') },
    });
  });
});

describe('timeouts given for one run', () => {
  const limits = async (timeouts: string) =>
    (await prepared('false', null, {}, { timeoutOverrides: timeouts })).desired.cluster.timeouts;

  it('override the timeouts of the same name in cluster.yaml', async () => {
    const usual = await limits('');
    expect(await limits(' lock=0, fe_ready=900\n')).toEqual({ ...usual, lock: 0, fe_ready: 900 });
    expect(await limits('lock=10m')).toEqual({ ...usual, lock: 600 });
  });

  it.each([
    '60',
    'lock',
    'lock=',
    'lock=1x',
    'lock=-1',
    'query=0',
    'pull=86401',
    'constructor=5',
    'lock=5;id',
  ])('are refused when one of them is invalid: %s', async limit => {
    await expect(limits(`${limit} fe_ready=5`)).rejects.toMatchObject({
      problem: {
        code: 'E_INPUT',
        message: `timeouts: ${JSON.stringify(limit)} is not a valid limit.`,
      },
    });
  });
});
