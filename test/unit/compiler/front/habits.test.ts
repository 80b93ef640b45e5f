import { describe, expect, it } from 'vitest';
import { renderForTerminal } from '#compiler/diagnostics/render.ts';
import { diagnose, three, withHost, withHosts, withLine, withVersion } from './diagnose.ts';
import { clusterOf, read } from './reading.ts';

/** Errors only, without their places. */
const errors = (text: string): string[] =>
  diagnose(text).flatMap(line =>
    /^\d+:\d+ [EW]_(?!FOLLOWERS)/.test(line) ? [line.replace(/^\S+ /, '')] : [],
  );

it('conf values such as true, NONE and 0 keep their meaning in the compiled conf', () => {
  const text = withLine(
    'defaults: { fe_conf: { a: true, b: FALSE, c: NONE, d: "true", e: 0 }, be_conf: { f: slru } }',
  );
  expect(clusterOf(text).hosts[0]?.fe?.conf).toEqual({
    a: 'true',
    b: 'false',
    c: 'NONE',
    d: 'true',
    e: '0',
  });
});

describe('the `starrocks.password` key of cluster.yaml', () => {
  it.each([
    'ANALYTICS_ROOT_PASSWORD',
    'MYSQL_PWD',
    'ROOT_PW',
    'DB_PASS',
    'ROOT_SECRET',
    'STARROCKS_PASSWORD2',
  ])('accepts the variable name %s without a warning', name => {
    expect(errors(withVersion(`3.3.18, password: ${name}`))).toEqual([]);
    expect(clusterOf(withVersion(`3.3.18, password: ${name}`)).password_env).toBe(name);
  });

  it.each(['GEHEIM2024', 'WINTER', 'PASSWORD123', 'COMPASS', 'A1B2C3D4'])(
    'warns that %s may be the password itself, and never prints it',
    word => {
      const text = withVersion(`3.3.18, password: ${word}`);
      const { diagnostics } = read(text);
      expect(diagnostics.map(({ code }) => code)).toEqual(['W_PASSWORD_NAME']);
      expect(
        JSON.stringify(diagnostics) + renderForTerminal(diagnostics, text, 'never'),
      ).not.toContain(word);
    },
  );
});

describe('a host key as other programs write it', () => {
  const key = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJShSwMK8ILO23Hj6XntBTsulJH8qGpANzUpeoaXBWbG';
  const print = 'SHA256:2ZRVFwGrqbGm1z1ZqWLTqSvxKpRk0wQSbiD5eLxtdIA';
  it.each([
    ['alone', key, key],
    ['with the comment of a .pub file', `${key} root@db-1`, key],
    ['with a comment of several words', `${key} host key of db-1`, key],
    ['with the host of a known_hosts line', `192.168.1.13 ${key}`, key],
    ['as ssh-keygen -l prints it', `256 ${print} root@db-1 (ED25519)`, print],
  ])('is accepted %s', (_how, written, expected) => {
    const ssh = `ssh: { host_key: "${written}", bastion: { host: gate, host_key: "${written}" } }`;
    const { host_key, bastion } = clusterOf(withHost(ssh)).hosts[3]?.ssh ?? {};
    expect([host_key, bastion?.host_key]).toEqual([expected, expected]);
  });
});

describe('a bastion host or ssh_host', () => {
  it.each([
    ['jump.internal:2222', 'host: jump.internal, port: 2222'],
    ['192.168.1.5:22', 'host: 192.168.1.5, port: 22'],
    ['deploy@jump', 'host: jump, user: deploy'],
    ['ssh://deploy@jump:2222', 'host: jump, port: 2222, user: deploy'],
    ['[fe80::1]:2222', 'host: fe80::1, port: 2222'],
  ])(
    '%s is refused, with a hint to write host, port and user as separate keys',
    (written, keys) => {
      const message = (name: string) =>
        `E_FORMAT \`${name}\` is a host name or an address, without user and port. | Write \`${keys.replace('host', name)}\`.`;
      expect(errors(withLine(`defaults: { ssh: { bastion: { host: "${written}" } } }`))).toEqual([
        message('host'),
      ]);
      expect(errors(withHost(`ssh: { ssh_host: "${written}" }`))).toEqual([message('ssh_host')]);
    },
  );

  it.each(['jump', 'db_1.internal', '10.0.0.1', 'fe80::1', '::1'])('%s is accepted', host => {
    expect(clusterOf(withHost(`ssh: { ssh_host: "${host}" }`)).hosts[3]?.ssh.host).toBe(host);
  });
});

describe('a key in the wrong place or by the wrong name', () => {
  const plain = three.replace(/hosts:[\s\S]*/, '');
  it.each([
    [three.replace('hosts:', 'host:'), 'hosts: [192.168.1.10, 192.168.1.11, 192.168.1.12]'],
    [three.replace('hosts:', 'nodes:'), 'hosts: [192.168.1.10, 192.168.1.11, 192.168.1.12]'],
    [three.replace('master_host', 'masterHost'), 'master_host: 192.168.1.10'],
    [three.replace('master_host', 'master-host'), 'master_host: 192.168.1.10'],
    [three.replace('cluster:', 'Cluster:'), 'cluster: analytics'],
    [
      three.replace('starrocks: { version: 3.3.18 }', 'version: 3.3.18'),
      'starrocks: { version: 3.3.18 }',
    ],
    [
      withHosts('host: 192.168.1.10', 'host: 192.168.1.11', 'host: 192.168.1.12'),
      'address: 192.168.1.10',
    ],
    [withHosts('ip: 192.168.1.10', '192.168.1.11', '192.168.1.12'), 'address: 192.168.1.10'],
    [withLine('ports: { http_port: 18030 }'), 'defaults: { ports: { http_port: 18030 } }'],
    [withLine('http_port: 18030'), 'defaults: { ports: { http_port: 18030 } }'],
    [withLine('ssh: { user: deploy }'), 'defaults: { ssh: { user: deploy } }'],
    [withHost('memory: 64G'), 'resources: { memory: 64G }'],
    [withHost('port: 2222'), 'ssh: { port: 2222 }'],
    [withHost('location: "rack:r1"'), 'labels: { location: rack:r1 }'],
    [`${plain}hosts:\n  192.168.1.10:\n  192.168.1.11:\n`, '[192.168.1.10, 192.168.1.11]'],
  ])('causes one error that shows what to write (%#)', (text, right) => {
    const [first, ...others] = errors(text).filter(line => !line.includes('E_PASSWORD'));
    expect(first).toContain(` | Write \`${right}\``);
    expect(others).toEqual([]);
  });

  it('is reported without printing its value if that is a password', () => {
    expect(errors(withLine('password: hunter2'))).toEqual([
      'E_UNKNOWN_KEY The file has no key `password`. | Write `password: true` under `starrocks`.',
      expect.stringMatching(/^E_PASSWORD (?!.*hunter2)/),
    ]);
  });

  it('gets a hint to move it under the existing parent mapping', () => {
    expect(
      errors(`${withLine('defaults: { deploy_dir: /srv/sr }')}ports: { http_port: 18030 }\n`),
    ).toEqual([
      'E_UNKNOWN_KEY The file has no key `ports`. | Write `ports: { http_port: 18030 }` under `defaults`.',
    ]);
  });
});

describe('an entry of `hosts`', () => {
  it.each([
    '192.168.1.10-12',
    '192.168.1.10 - 192.168.1.12',
    '192.168.1.[10-12]',
    '192.168.1.[10:12]',
    '192.168.1.{10..12}',
    '192.168.1.10~12',
    '192.168.1.10,11,12',
    '192.168.1.10, 192.168.1.11, 192.168.1.12',
    '192.168.1.10 192.168.1.11 192.168.1.12',
  ])('%s is refused as three addresses in one entry, with the three lines to write', several => {
    expect(errors(withHosts(several))).toEqual([
      `E_ADDRESS \`${several}\` is 3 addresses, but each machine needs its own entry. | Write \`- 192.168.1.10\`, \`- 192.168.1.11\`, \`- 192.168.1.12\`, each on a line: \`npm run format\` does it.`,
    ]);
  });

  it.each([
    ['192.168.1.1O', 'has letters that look like digits'],
    ['l92.168.1.10', 'has letters that look like digits'],
    ['192,168,1,10', 'has a comma instead of a dot'],
    ['192.168..1.10', 'has an extra dot'],
    ['192.168.1.10# founding', 'is followed by a comment that lacks its space or its `#`'],
  ])('%s is refused as a typo, with the intended address as the hint', (written, slip) => {
    expect(errors(withHosts(written, '192.168.1.11', '192.168.1.12'))).toEqual([
      `E_ADDRESS \`${written.replaceAll('"', '')}\` ${slip}. | Write 192.168.1.10.`,
    ]);
  });
});
