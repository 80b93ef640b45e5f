import { describe, expect, it } from 'vitest';
import { compile } from '#compiler/compile.ts';
import { readServiceSecrets } from '#deploy/remote/repository/secrets.ts';

const { clusterJson } = compile({
  file: 'cluster.yaml',
  text: `cluster: a
starrocks: { version: 4.1.8 }
master_host: 10.0.0.1
defaults: { fe_secrets: { ssl_keystore_password: KEYSTORE }, be_secrets: { object_storage_secret_access_key: S3 } }
hosts: [10.0.0.1, 10.0.0.2, 10.0.0.3]
`,
  previous: null,
});
if (clusterJson === null) throw new Error('the sample does not compile');

const deploy = { mode: 'deploy', dryRun: false } as const;

describe('secrets of conf files', () => {
  it("are read from the run's environment, without a trailing line break", () => {
    const env = { KEYSTORE: ' a b \n', S3: 'c', OTHER: 'd' };
    expect(readServiceSecrets(clusterJson, deploy, env)).toEqual({ KEYSTORE: ' a b ', S3: 'c' });
  });

  it('are required by a run that starts services, and the error names the missing variables', () => {
    expect(() => readServiceSecrets(clusterJson, deploy, { S3: 'c', KEYSTORE: '' })).toThrow(
      'cluster.yaml reads secrets from KEYSTORE, but this run has no such environment variable.',
    );
    for (const mode of ['restart', 'reboot', 'start'] as const)
      expect(() => readServiceSecrets(clusterJson, { mode, dryRun: false }, {})).toThrow(
        'KEYSTORE, S3',
      );
    for (const run of [{ ...deploy, dryRun: true }, { mode: 'plan', dryRun: false } as const])
      expect(readServiceSecrets(clusterJson, run, {})).toEqual({});
  });

  it('for a storage volume may have several lines, and are required by a deploy but optional for a plan', () => {
    const volume = {
      location: 'gs://lake/a',
      properties: {},
      secrets: { key: 'GS_KEY', id: 'GS_ID' },
    };
    const lake = { ...clusterJson, hosts: [], shared_data: volume };
    const env = { GS_KEY: 'one\ntwo\n', GS_ID: 'x' };
    expect(readServiceSecrets(lake, deploy, env)).toEqual({ GS_KEY: 'one\ntwo', GS_ID: 'x' });
    expect(() => readServiceSecrets(lake, deploy, { GS_ID: 'x' })).toThrow(
      'reads secrets from GS_KEY',
    );
    expect(readServiceSecrets(lake, { mode: 'plan', dryRun: false }, { GS_ID: 'x' })).toEqual({
      GS_ID: 'x',
    });
  });

  it('for a registry login are required by a deploy, but not by a plan', () => {
    const registry_login = { registry: 'docker.io', user: 'ci', password_env: 'TOKEN' };
    const mirrored = { ...clusterJson, hosts: [], registry_login };
    expect(readServiceSecrets(mirrored, deploy, { TOKEN: 'a\n' })).toEqual({ TOKEN: 'a' });
    expect(() => readServiceSecrets(mirrored, deploy, {})).toThrow('reads secrets from TOKEN');
    expect(readServiceSecrets(mirrored, { mode: 'plan', dryRun: false }, {})).toEqual({});
  });

  it('are refused if they have several lines, and the error does not show the value', () => {
    const refused = () =>
      readServiceSecrets(clusterJson, deploy, { KEYSTORE: 'hunter\ntwo', S3: 'c' });
    expect(refused).toThrow('The secret in KEYSTORE has more than one line');
    expect(refused).not.toThrow('hunter');
  });
});
