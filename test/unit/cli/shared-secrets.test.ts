import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import type { Verb } from '#deploy/base/verbs.ts';
import { confirmAndRun } from '#deploy/cli/run-in-terminal.ts';
import { confirmSharedPassword, nameSharedSecrets } from '#deploy/cli/shared-secrets.ts';
import { loadUserSshKeys } from '#deploy/cli/user-keys.ts';
import type { StepAction } from '#deploy/planner/world/step.ts';
import { publicKeyOf } from '#deploy/remote/ssh/login-key.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { Project } from '../../e2e/project.ts';
import { keyPair } from '../../sandbox/key-pair.ts';
import { problemOf } from '../problem-of.ts';
import { report } from '../report/sample.ts';
import { atTerminal } from './terminal.ts';

const terminal = atTerminal({ question: /\[y\/N\] $/ });
const key = keyPair().private;
let project: Project;

function declare(name: string, network: string, password = 'true'): void {
  project.compile(`cluster: ${name}
starrocks: { version: 4.1.8, password: ${password} }
master_host: ${network}.1
defaults: { fe_secrets: { ssl_keystore_password: KEYSTORE_PASSWORD } }
hosts: [${network}.1, ${network}.2, ${network}.3]
`);
}

/** Moves the cluster that is declared into `clusters/`, and declares staging at the top. */
function addProduction(password?: string): void {
  declare('production', '198.51.100');
  for (const name of ['cluster.yaml', 'generated'])
    cpSync(join(project.folder, name), join(project.folder, 'clusters/production', name), {
      recursive: true,
    });
  declare('eu-staging', '192.0.2', password);
}

beforeEach(() => {
  project = new Project(key);
  declare('eu-staging', '192.0.2');
  vi.stubEnv('STARROCKS_PASSWORD', 'of-production');
});

afterEach(() => project.remove());

describe("a cluster's own variables", () => {
  const shared = {
    STARROCKS_PASSWORD: 'of-production',
    KEYSTORE_PASSWORD: 'keystore-of-production',
  };

  it('win over the shared ones, and are masked', async () => {
    project.env = {
      ...shared,
      STARROCKS_PASSWORD__EU_STAGING: 'own-password',
      KEYSTORE_PASSWORD__EU_STAGING: 'own-keystore',
    };
    expect(await project.prepare('deploy')).toMatchObject({
      password: 'own-password',
      service_secrets: { KEYSTORE_PASSWORD: 'own-keystore' },
      secrets: expect.arrayContaining(['own-password', 'own-keystore']),
    });
  });

  it('are not read by another cluster', async () => {
    project.env = { ...shared, STARROCKS_PASSWORD__STAGING: 'of-another' };
    expect((await project.prepare('deploy')).password).toBe('of-production');
  });

  it('do not fall back to the shared one when they are empty', async () => {
    project.env = { ...shared, STARROCKS_PASSWORD__EU_STAGING: '' };
    expect(await problemOf(project.prepare('deploy'))).toMatchObject({
      code: 'E_PASSWORD_MISSING',
      message: expect.stringContaining('STARROCKS_PASSWORD__EU_STAGING'),
    });
  });

  it('include the SSH key, also when one command visits several clusters', async () => {
    const other = keyPair().private;
    vi.stubEnv('SSH_PRIVATE_KEY__EU_STAGING', key);
    vi.stubEnv('SSH_PRIVATE_KEY__PRODUCTION', other);
    const rings = [
      await loadUserSshKeys(undefined, 'eu-staging'),
      await loadUserSshKeys(undefined, 'production'),
    ];
    expect(rings.map(({ keys }) => keys[0]?.publicKey)).toEqual([key, other].map(publicKeyOf));
  });
});

describe('a password in a variable that several clusters share', () => {
  function plan(action: StepAction, mode: Verb = 'deploy'): RunReport {
    const step = { action, host: null, service: null, reason: '', title: action, seconds: 1 };
    return report({
      mode,
      cluster: 'eu-staging',
      outcome: 'differs',
      waves: [{ title: action, steps: [step], impact: null }],
    });
  }

  it('ends a deploy in a terminal before it begins, if the person says no', async () => {
    addProduction();
    vi.spyOn(process.stdout, 'write').mockReturnValue(true);
    const { folder, generated } = project;
    const options = {
      cluster: join(folder, 'cluster.yaml'),
      generated,
      knownHosts: 'none',
      identity: project.keepKey(),
    };
    terminal.answers = ['n', 'n'];
    await confirmAndRun('deploy', options, { plan: async () => plan('password') });
    expect(terminal.said).toMatch(
      /uses STARROCKS_PASSWORD.*Use it\? \[y\/N\].*Nothing was changed/s,
    );
    expect(terminal.answers).toEqual(['n']);
  });

  it.each(['password', 'user'] as const)(
    'is set by the step `%s` only after a yes, and a no names the way out',
    async action => {
      addProduction();
      terminal.answers = ['', 'y'];
      expect([
        await confirmSharedPassword(plan(action), project),
        await confirmSharedPassword(plan(action), project),
      ]).toEqual([false, true]);
      expect(terminal.said).toContain('STARROCKS_PASSWORD__EU_STAGING');
    },
  );

  it('is asked about by `password` if the new one is shared', async () => {
    addProduction();
    expect(await confirmSharedPassword(plan('password', 'password'), project)).toBe(true);
    vi.stubEnv('STARROCKS_PASSWORD_NEW', 'next-of-production');
    terminal.answers = ['n'];
    expect(await confirmSharedPassword(plan('password', 'password'), project)).toBe(false);
    expect(terminal.said).toContain('STARROCKS_PASSWORD_NEW__EU_STAGING');
  });

  it('is named with the other shared secrets before a change, and nobody is asked', () => {
    addProduction();
    vi.stubEnv('KEYSTORE_PASSWORD', 'keystore-of-production');
    nameSharedSecrets('status', project);
    expect(terminal.said).toBe('');
    nameSharedSecrets('deploy', project);
    expect(terminal.said.replaceAll(/\s+/g, ' ')).toMatchSnapshot();
  });

  it('needs no question for a plan that sets none', async () => {
    addProduction();
    expect([await confirmSharedPassword(plan('restart'), project), terminal.said]).toEqual([
      true,
      '',
    ]);
  });

  it.each<[string, () => void]>([
    ['there is one cluster', () => undefined],
    [
      'the cluster has its own variable',
      () => [addProduction(), vi.stubEnv('STARROCKS_PASSWORD__EU_STAGING', 'own')],
    ],
    [
      'cluster.yaml names another variable',
      () => [addProduction('STAGING_PASSWORD'), vi.stubEnv('STAGING_PASSWORD', 'own')],
    ],
    ['the password is typed', () => [addProduction(), vi.stubEnv('STARROCKS_PASSWORD', undefined)]],
  ])('is not mentioned if %s', async (_, arrange) => {
    arrange();
    nameSharedSecrets('deploy', project);
    expect([await confirmSharedPassword(plan('password'), project), terminal.said]).toEqual([
      true,
      '',
    ]);
  });
});
