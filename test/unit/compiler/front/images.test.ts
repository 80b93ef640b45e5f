import { describe, expect, it } from 'vitest';
import { diagnose, withLine } from './diagnose.ts';
import { expectDiagnostics } from './expect-diagnostics.ts';
import { compiledQuietly } from './reading.ts';

const imagesOf = (images: string) => {
  const text = withLine(`images: ${images}\nmonitoring: { host: 192.168.1.10 }`);
  const { clusterJson } = compiledQuietly(text);
  const [host] = clusterJson.hosts;
  const names = [host?.fe, ...(host?.be ?? []), ...(host?.tools ?? [])].map(
    one => one?.image ?? '',
  );
  return { names, login: clusterJson.registry_login };
};

describe('images.registry', () => {
  it('is put in front of every default image name, but not of an image that is set explicitly', () => {
    const { names, login } = imagesOf(
      '{ registry: "harbor.internal/hub", be: "other:5000/be:3.3.18" }',
    );
    expect(names.map(name => name.replace(/:[^:/]*$/, ''))).toEqual([
      'harbor.internal/hub/starrocks/fe-ubuntu',
      'other:5000/be',
      ...['prom/prometheus', 'prom/alertmanager', 'grafana/grafana'].map(
        name => `harbor.internal/hub/${name}`,
      ),
    ]);
    expect(login).toBeUndefined();
  });

  it('may have an IPv6 address, in brackets', () => {
    const { names } = imagesOf('{ registry: "[fd00::5]:5000", be: "[fd00::6]/be:3.3.18" }');
    expect(names.slice(0, 2)).toEqual([
      '[fd00::5]:5000/starrocks/fe-ubuntu:3.3.18',
      '[fd00::6]/be:3.3.18',
    ]);
    expect(diagnose(withLine('images: { registry: "[fd00:5]:5000" }'))).toEqual([
      expect.stringContaining('neither'),
    ]);
  });

  it('is the target of images.login, which defaults to Docker Hub and takes its password from a variable', () => {
    const login = 'login: { user: ci, password: REGISTRY_TOKEN }';
    const wanted = { user: 'ci', password_env: 'REGISTRY_TOKEN' };
    expect(imagesOf(`{ ${login} }`).login).toEqual({ registry: 'docker.io', ...wanted });
    expect(imagesOf(`{ registry: "mirror:5000/a", ${login} }`).login).toEqual({
      registry: 'mirror:5000',
      ...wanted,
    });
    const both = diagnose(withLine(`images: { over_ssh: true, ${login} }`));
    expectDiagnostics(both, ['8:42 E_IMAGE']);
  });
});

it('in an image name, digits after a colon are a tag, or a port if a path follows', () => {
  expect(imagesOf('{ fe: k:2, be: mirror:5000/k:2 }').names.slice(0, 2)).toEqual([
    'k:2',
    'mirror:5000/k:2',
  ]);
  expectDiagnostics(diagnose(withLine('images: { fe: mirror:5000/k }')), ['8:15 E_IMAGE']);
  expect(diagnose(withLine('images: { fe: k:2:3 }'))).toEqual([
    expect.stringContaining('is not an image reference'),
  ]);
});
