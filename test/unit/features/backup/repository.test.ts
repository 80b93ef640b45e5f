import { describe, expect, it } from 'vitest';
import {
  refuseIfReleaseLogsBucketKeys,
  repositoryProperties,
} from '#deploy/features/backup/starrocks/backup-repository.ts';

const secrets = { 'aws.s3.access_key': 'id', 'aws.s3.secret_key': 'geheim' };
const settings = (properties: Readonly<Record<string, string>> = {}) => ({
  location: 's3://b/a',
  properties,
  secrets,
});

describe('the keys of the bucket', () => {
  const accepts = (release: string, properties = {}) => {
    try {
      refuseIfReleaseLogsBucketKeys(release, settings(properties));
      return true;
    } catch {
      return false;
    }
  };

  it('are sent only to StarRocks releases that keep them out of their logs', () => {
    expect(['3.4.10', '3.5.11', '4.0.3-0fee310'].filter(one => accepts(one))).toEqual([]);
    expect(['3.5.12', '3.5.21', '4.0.4', '4.1.0', '4.2.0'].filter(one => !accepts(one))).toEqual(
      [],
    );
  });

  it('are not sent to StarRocks if the machines log in by instance profile', () => {
    const profile = { 'aws.s3.use_instance_profile': 'true' };
    expect(accepts('3.4.10', profile)).toBe(true);
    expect(repositoryProperties(settings(profile), false)).toEqual(profile);
  });
});

it('path-style S3 access is switched on for a bucket that has no host name of its own', () => {
  expect(
    repositoryProperties(settings({ 'aws.s3.endpoint': 'http://10.0.0.9:9000' }), true),
  ).toEqual({
    'aws.s3.endpoint': 'http://10.0.0.9:9000',
    'aws.s3.enable_path_style_access': 'true',
    ...secrets,
  });
  const byName = { 'aws.s3.endpoint': 'https://oss.example.com' };
  expect(repositoryProperties(settings(byName), false)).toEqual({ ...byName, ...secrets });
  const aws = { 'aws.s3.endpoint': 'https://s3.eu-central-1.amazonaws.com' };
  expect(repositoryProperties(settings(aws), true)).toEqual({
    ...aws,
    'aws.s3.region': 'eu-central-1',
    ...secrets,
  });
  const balancer = { 'aws.s3.endpoint': 'https://minio-1.eu-central-1.elb.amazonaws.com' };
  expect(repositoryProperties(settings(balancer), true)).toEqual({
    ...balancer,
    'aws.s3.enable_path_style_access': 'true',
    ...secrets,
  });
});

it.each([
  ['minio:9000', {}, 'https://minio:9000'],
  ['s3.eu-central-1.amazonaws.com', {}, 'https://s3.eu-central-1.amazonaws.com'],
  ['minio:9000', { 'aws.s3.enable_ssl': 'no thanks' }, 'https://minio:9000'],
  ['minio:9000', { 'aws.s3.enable_ssl': 'false' }, 'http://minio:9000'],
  ['http://minio:9000', {}, 'http://minio:9000'],
])(
  'StarRocks sends a backup in plain HTTP only if cluster.yaml says so: %s %j',
  (endpoint, more, told) => {
    const properties = repositoryProperties(
      settings({ 'aws.s3.endpoint': endpoint, ...more }),
      false,
    );
    expect(properties['aws.s3.endpoint']).toBe(told);
  },
);

it.each([
  ['s3.eu-central-1.amazonaws.com', 'eu-central-1'],
  ['https://S3.EU-WEST-2.AMAZONAWS.COM:443/', 'eu-west-2'],
  ['s3-ap-southeast-2.amazonaws.com', 'ap-southeast-2'],
  ['s3.dualstack.us-west-2.amazonaws.com', 'us-west-2'],
  ['s3-fips.dualstack.ca-central-1.amazonaws.com', 'ca-central-1'],
  ['s3-fips-us-gov-west-1.amazonaws.com', 'us-gov-west-1'],
  ['https://bucket.vpce-0a1b2c3d-4e5f-us-east-2a.s3.us-east-2.vpce.amazonaws.com', 'us-east-2'],
  ['s3.cn-northwest-1.amazonaws.com.cn', 'cn-northwest-1'],
  ['s3.eusc-de-east-1.amazonaws.eu', 'eusc-de-east-1'],
  ['s3.amazonaws.com', undefined],
  ['s3-external-1.amazonaws.com', undefined],
  ['http://ec2-192-0-2-1.eu-west-1.compute.amazonaws.com:9000', undefined],
  ['http://s3-store-1.eu-west-1.elb.amazonaws.com', undefined],
  ['https://s3.eu-west-1.amazonaws.com.example.com', undefined],
])('the endpoint %s gives the region %s', (endpoint, region) => {
  expect(
    repositoryProperties(settings({ 'aws.s3.endpoint': endpoint }), false)['aws.s3.region'],
  ).toBe(region);
});

it('a region that cluster.yaml names is kept', () => {
  const named = {
    'aws.s3.endpoint': 'https://s3.eu-central-1.amazonaws.com',
    'aws.s3.region': 'eu-west-1',
  };
  expect(repositoryProperties(settings(named), false)).toEqual({ ...named, ...secrets });
});
