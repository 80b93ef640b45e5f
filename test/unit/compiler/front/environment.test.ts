import { describe, expect, it } from 'vitest';
import { renderBeEnv, renderFeEnv } from '#compiler/emit/env-files.ts';
import { isReservedEnvName } from '#compiler/rules/environment.ts';
import { be, cluster, fe, host } from '../back/sample.ts';
import { diagnose, saidOf, withHost, withLine } from './diagnose.ts';
import { expectDiagnostics } from './expect-diagnostics.ts';
import { clusterOf } from './reading.ts';

describe('environment variables in fe_env or be_env', () => {
  it('go to their own service, and those of a host are merged with those of `defaults`', () => {
    const hosts = clusterOf(
      `${withHost('be_env: { TZ: UTC, EMPTY: "" }')}defaults: { fe_env: { TZ: Asia/Shanghai }, be_env: { TZ: Asia/Shanghai, AWS_REGION: eu-central-1 } }\n`,
    ).hosts;
    expect(hosts?.[0]?.fe_env).toEqual({ TZ: 'Asia/Shanghai' });
    expect(hosts?.[0]?.be_env).toEqual({ TZ: 'Asia/Shanghai', AWS_REGION: 'eu-central-1' });
    expect(hosts?.[3]?.be_env).toEqual({ TZ: 'UTC', AWS_REGION: 'eu-central-1', EMPTY: '' });
  });

  it('keep special characters and digits exactly as written, but may not contain a line break', () => {
    const text = withLine(
      `defaults: { fe_env: { A: '$x "y" \`z\` \\ #', B: 1.10, C: true, http_proxy: http://p:1 } }`,
    );
    expect(diagnose(text)).toEqual([]);
    expect(clusterOf(text).hosts[0]?.fe_env).toEqual({
      A: '$x "y" `z` \\ #',
      B: '1.10',
      C: 'true',
      http_proxy: 'http://p:1',
    });
    expect(diagnose(withLine('defaults: { fe_env: { A: "x\\ny" } }'))).toEqual([
      expect.stringContaining('E_CHARACTER The text holds a line break'),
    ]);
  });

  it.each([
    'JAVA_OPTS',
    'FE_ENABLE_AUTO_JVM_XMX_DETECT',
    'HTTP_PORT',
    'STARROCKS_HOME',
    'HOST_TYPE',
    'MYSQL_PWD',
    'PATH',
    '"A B"',
  ])('are refused with an explanation if their name is reserved or invalid: %s', name => {
    expectDiagnostics(saidOf(`fe_env: { ${name}: a }`), ['8:23 E_ENVIRONMENT']);
  });

  it("that the compiler writes to env files are all reserved, because they would replace the user's value", () => {
    const of = cluster({ hosts: [host('192.168.1.10', { fe: fe(), be: [be()] })] });
    const [machine] = of.hosts;
    if (machine === undefined) throw new Error('no host');
    const texts = [renderFeEnv(of, machine, fe()), renderBeEnv(of, machine, be())];
    const names = texts.flatMap(text =>
      [...text.matchAll(/^(\w+)=/gm)].map(([, name = '']) => name),
    );
    expect(names.length).toBeGreaterThan(20);
    expect(names.filter(name => !isReservedEnvName(name))).toEqual([]);
  });

  it('with a secret are refused: the file is in git', () => {
    expect(saidOf('be_env: { AWS_SECRET_ACCESS_KEY: a, AWS_ACCESS_KEY_ID: b }')).toEqual([
      expect.stringContaining('E_CONF_SECRET `AWS_SECRET_ACCESS_KEY` holds a secret'),
    ]);
  });
});
