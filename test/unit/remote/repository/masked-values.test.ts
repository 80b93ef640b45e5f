import { expect, it } from 'vitest';
import { createLogMasker } from '#deploy/base/safe-text/mask-logs.ts';
import { passwordHash } from '#deploy/base/safe-text/password-hash.ts';
import { secretValuesToMask } from '#deploy/remote/repository/secrets.ts';
import { cluster } from '../../planner/plan/worlds.ts';

it('secrets in conf files are masked, except values that are ordinary words', () => {
  const conf = `http_port = 8030
aws_s3_secret_key = abcd/EFGH+1234=
ssl_keystore_password = changeit
JAVA_OPTS = "-Xmx8g -Djavax.net.ssl.trustStorePassword=Trust-me-1"
`;
  const files = new Map([
    [
      '10.0.0.1',
      new Map([
        ['conf/fe/fe.conf', Buffer.from(conf)],
        ['.env', Buffer.from('A_PASSWORD=12345678')],
      ]),
    ],
  ]);
  expect(secretValuesToMask({ cluster: cluster([{}]), filesByHost: files }, {})).toEqual([
    'abcd/EFGH+1234=',
    'Trust-me-1',
  ]);
});

it('a secret that is also one of our names leaves that name whole, but its hash is masked', () => {
  const desired = { cluster: cluster([{}]), filesByHost: new Map() };
  const mask = createLogMasker(secretValuesToMask(desired, {}, ['starrocks']));

  expect(mask(`/opt/starrocks/fe has ${passwordHash('starrocks')}`)).toBe(
    '/opt/starrocks/fe has ***',
  );
  expect(mask("IDENTIFIED BY 'starrocks'")).toBe("IDENTIFIED BY '***'");
});
