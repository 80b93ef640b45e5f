import { describe, expect, it } from 'vitest';
import {
  refuseIfReleaseLogsBucketKeys,
  repositoryProperties,
} from '#deploy/features/backup/starrocks/backup-repository.ts';

const secrets = { 'aws.s3.access_key': 'id', 'aws.s3.secret_key': 'geheim' };
const settings = (properties: Readonly<Record<string, string>> = {}) => ({ location: 's3://b/a', properties, secrets });

describe('the keys of the bucket', () => {
  const accepts = (release: string, properties = {}) => {
    try {
      refuseIfReleaseLogsBucketKeys(release, settings(properties));
      return true;
    } catch {
      return false;
    }
  };

  it('are sent only to releases that keep them out of their logs', () => {
    expect(['3.4.10', '3.5.11', '4.0.3-0fee310'].filter(one => accepts(one))).toEqual([]);
    expect(['3.5.12', '3.5.21', '4.0.4', '4.1.0', '4.2.0'].filter(one => !accepts(one))).toEqual([]);
  });

  it('stay with this program where the machines log in by themselves', () => {
    const profile = { 'aws.s3.use_instance_profile': 'true' };
    expect(accepts('3.4.10', profile)).toBe(true);
    expect(repositoryProperties(settings(profile), false)).toEqual(profile);
  });
});

it('a bucket without a host name of its own is found by its path', () => {
  expect(repositoryProperties(settings({ 'aws.s3.endpoint': '10.0.0.9:9000' }), true)).toEqual({
    'aws.s3.endpoint': 'http://10.0.0.9:9000',
    'aws.s3.enable_path_style_access': 'true',
    ...secrets,
  });
  const byName = { 'aws.s3.endpoint': 'https://oss.example.com' };
  expect(repositoryProperties(settings(byName), false)).toEqual({ ...byName, ...secrets });
  const aws = { 'aws.s3.endpoint': 'https://s3.eu-central-1.amazonaws.com' };
  expect(repositoryProperties(settings(aws), true)).toEqual({ ...aws, ...secrets });
});
