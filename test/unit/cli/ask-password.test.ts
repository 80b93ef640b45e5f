import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import {
  askNewPassword,
  askStarRocksPassword,
  type TestLoginWithPassword,
} from '#deploy/cli/ask-password.ts';
import { Project } from '../../e2e/project.ts';
import { atTerminal } from './terminal.ts';

const terminal = atTerminal({ secret: /: $/ });
let project: Project;

beforeEach(() => {
  project = new Project('');
  project.compile(
    'cluster: analytics\nstarrocks: { version: 4.1.8, password: true }\nmaster_host: 192.0.2.1\nhosts: [192.0.2.1, 192.0.2.2, 192.0.2.3]\n',
  );
  vi.stubEnv('STARROCKS_PASSWORD', undefined);
  vi.stubEnv('STARROCKS_PASSWORD_NEW', undefined);
});
afterEach(() => project.remove());

const options = () => ({ generated: project.generated, knownHosts: 'none' });
const cluster =
  (right: string | null): TestLoginWithPassword =>
  async password =>
    right === null ? 'new' : password === right ? 'right' : 'wrong';
const QUESTION = 'StarRocks password of root on analytics: \n';

describe('a StarRocks password that is not set in the environment', () => {
  it('is asked for, tried against the cluster, asked for again if wrong, and then remembered', async () => {
    terminal.answers = ['a slip', 'a secret'];
    for (const mode of ['status', 'deploy'] as const)
      expect(await askStarRocksPassword(mode, options(), cluster('a secret'))).toBe('a secret');
    expect(terminal.said).toBe(`${QUESTION}StarRocks rejected this password.\n${QUESTION}`);
  });

  it('must be typed twice before a deploy sets it on a new cluster', async () => {
    terminal.answers = ['a slip', 'a secret', 'a secret', 'a secret'];
    expect(await askStarRocksPassword('deploy', options(), cluster(null))).toBe('a secret');
    expect(terminal.said).toContain('The passwords do not match.\n');
    expect(terminal.answers).toEqual([]);
  });

  it('is not asked for in CI or once it is set, and not again after an empty answer', async () => {
    terminal.answers = ['', ''];
    expect(await askStarRocksPassword('status', options(), cluster('x'))).toBeNull();
    expect(terminal.said).toBe(QUESTION);
    vi.stubEnv('STARROCKS_PASSWORD', 'x');
    expect(await askStarRocksPassword('status', options(), cluster('x'))).toBeNull();
    vi.stubEnv('STARROCKS_PASSWORD', undefined);
    vi.stubEnv('CI', 'true');
    expect(await askStarRocksPassword('status', options(), cluster('x'))).toBeNull();
    expect(terminal.said).toBe(QUESTION);
  });

  it('is asked for under the default, unless root logs in without one', async () => {
    project.compile(
      'cluster: analytics\nstarrocks: { version: 4.1.8 }\nmaster_host: 192.0.2.1\nhosts: [192.0.2.1, 192.0.2.2, 192.0.2.3]\n',
    );
    expect([
      await askStarRocksPassword('deploy', options(), async () => 'right'),
      terminal.said,
    ]).toEqual([null, '']);

    terminal.answers = ['a secret', 'a secret'];
    expect(await askStarRocksPassword('deploy', options(), async () => 'unknown')).toBe('a secret');
  });

  it('is not asked for by `password` if the cluster has no password yet', async () => {
    expect(await askStarRocksPassword('password', options(), async () => 'right')).toBeNull();
    expect(terminal.said).toBe('');
  });
});

it('a new StarRocks password is asked for until it is typed twice alike', async () => {
  terminal.answers = ['one', 'two', 'three', 'three'];
  expect(await askNewPassword({ generated: project.generated })).toBe('three');
  expect(terminal.said).toContain('New StarRocks password of root on analytics: ');
});
