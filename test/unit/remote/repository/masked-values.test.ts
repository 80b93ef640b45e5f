import { expect, it } from 'vitest';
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
