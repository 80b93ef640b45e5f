import { expect, it } from 'vitest';
import { secretVariablesOf } from '#deploy/remote/repository/secrets.ts';
import { side } from '../../planner/review/sides.ts';

const { json, files } = side(`cluster: lake
starrocks: { version: 4.1.8, user: deployer }
master_host: 10.0.0.1
images: { login: { user: ci, password: REGISTRY_PASSWORD } }
shared_data:
  location: s3://lake/data
  properties: { aws.s3.region: us-east-1 }
  secrets: { aws.s3.access_key: LAKE_ACCESS_KEY, aws.s3.secret_key: LAKE_SECRET_KEY }
backup:
  location: s3://backups/lake
  properties: { aws.s3.region: us-east-1 }
  secrets: { aws.s3.access_key: BACKUP_ACCESS_KEY, aws.s3.secret_key: BACKUP_SECRET_KEY }
defaults:
  fe_secrets: { ssl_keystore_password: KEYSTORE_PASSWORD }
  fe_files: { keystore.p12: /etc/starrocks/keystore.p12 }
hosts:
  - 10.0.0.1
  - 10.0.0.2
  - { address: 10.0.0.3, be_secrets: { AWS_SECRET_ACCESS_KEY: S3_SECRET_KEY } }
`);
const section = files.get('README.md')?.split('\n## Secrets\n')[1]?.split('\n## ')[0] ?? '';

it('generated/README.md lists every secret that a run reads, the files of the nodes, and root beside a deploy user', () => {
  const expected = [...secretVariablesOf(json), '/etc/starrocks/keystore.p12', 'password --root'];
  expect(expected.filter(name => !section.includes(name))).toEqual([]);
  expect(section).toMatchSnapshot();
});
