import { expect, it } from 'vitest';
import { diagnose } from '../front/diagnose.ts';

it.each([
  ['use_web_identity_token_file', '3.5.21', 1],
  ['use_web_identity_token_file', '4.0.16', 0],
  ['use_something_new', '4.1.8', 1],
  ['use_something_new', '4.1.99', 0],
])(
  'a storage volume with the property aws.s3.%s on StarRocks %s compiles with %i errors',
  (name, version, errors) => {
    const found = diagnose(`cluster: lake
starrocks: { version: ${version} }
master_host: 192.168.1.20
hosts: [192.168.1.20, 192.168.1.21, 192.168.1.22]
shared_data:
  location: s3://lake/a
  properties: { aws.s3.region: eu-central-1, aws.s3.use_instance_profile: true, aws.s3.${name}: true }
`);
    expect(found).toEqual(Array(errors).fill(expect.stringContaining('E_UNKNOWN_KEY')));
  },
);
