import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../../base/error.ts';
import type { ProcessEnvironment } from '../github/client.ts';
import { readClusterSecret } from './secrets.ts';

/** The location and the keys of another cluster's backups. */
export interface ExternalBackupSource {
  /** `backup.location` and `cluster` of its cluster.yaml. */
  readonly location: string;
  readonly cluster: string;
  /** The name of one backup to restore; '' for the newest. */
  readonly backupName: string;
  readonly properties: Readonly<Record<string, string>>;
  /** The access key and secret key of the bucket, by StarRocks property name. */
  readonly secrets: Readonly<Record<string, string>>;
}

/** Matches the properties that locate a bucket, as opposed to those for logging in. */
const LOCATION_PROPERTY = /^aws\.s3\.(endpoint|region|enable_ssl|enable_path_style_access)$/;

/**
 * Parses `s3://BUCKET/FOLDER/CLUSTER[/NAME]`, and reads its keys from the environment. Uses the storage service of this
 * cluster's backups, unless the environment names another.
 * @returns null if `from` is only the name of a backup
 * @throws DeployError E_INPUT, E_SECRET_MISSING
 */
export function parseExternalBackupSource(
  from: string,
  target: ClusterJson,
  env: ProcessEnvironment,
): ExternalBackupSource | null {
  if (!from.includes('/')) return null;

  const [, location, cluster, name = ''] =
    /^(s3:\/\/[^/]+.*?)\/([a-z0-9_-]+)(?:\/(\d{8}T\d{6}Z))?\/*$/.exec(from) ?? [];
  if (location === undefined || cluster === undefined) {
    throw new DeployError({
      code: 'E_INPUT',
      message: `${JSON.stringify(from)} is neither the name of a backup nor the folder of a cluster's backups.`,
      hint: 'Write `backup.location` of the other cluster, a slash and its name: s3://backups/starrocks/production.',
    });
  }

  const properties = bucketLocationProperties(target, env);
  if (!properties['aws.s3.endpoint'] && !properties['aws.s3.region']) {
    throw new DeployError({
      code: 'E_INPUT',
      message: `This run does not know which service has ${location}.`,
      hint: 'Set RESTORE_REGION for AWS, or RESTORE_ENDPOINT for another service.',
    });
  }

  const accessKey = readClusterSecret('RESTORE_ACCESS_KEY', target, env);
  const secretKey = readClusterSecret('RESTORE_SECRET_KEY', target, env);
  if (accessKey === '' || secretKey === '') {
    throw new DeployError({
      code: 'E_SECRET_MISSING',
      message: `This run has no keys for the backups of ${cluster}.`,
      hint: 'Set RESTORE_ACCESS_KEY and RESTORE_SECRET_KEY. The keys only need to list and read.',
    });
  }

  return {
    location,
    cluster,
    backupName: name,
    properties,
    secrets: { 'aws.s3.access_key': accessKey, 'aws.s3.secret_key': secretKey },
  };
}

function bucketLocationProperties(
  target: ClusterJson,
  env: ProcessEnvironment,
): Record<string, string> {
  const { RESTORE_ENDPOINT: endpoint, RESTORE_REGION: region } = env;
  if (endpoint || region) {
    return {
      ...(endpoint && { 'aws.s3.endpoint': endpoint }),
      ...(region && { 'aws.s3.region': region }),
    };
  }

  const ownProperties = Object.entries(target.backup?.properties ?? {});
  return Object.fromEntries(ownProperties.filter(([key]) => LOCATION_PROPERTY.test(key)));
}
