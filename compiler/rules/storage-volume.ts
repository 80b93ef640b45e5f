import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { normalizeValueOfKind } from '../forms/value-kinds.ts';
import { mayHaveMoreS3Properties, s3VolumePropertiesOf } from '../releases/known-settings.ts';
import { isAtLeast } from '../releases/release-table.ts';
import { confLinesAsRecord, confValueText } from '../schema/settings.ts';
import type { Located } from '../source/node.ts';
import {
  BAD_PATH_SEGMENT_MESSAGE,
  type BucketLines,
  checkBucketSettings,
  hasBucketProperty,
  hasDotOrEmptyPathSegment,
  hasRegionOrEndpoint,
  hasS3Keys,
  NO_REGION_OR_ENDPOINT,
} from './bucket.ts';

/** The first releases that know these kinds of storage (documentation of CREATE STORAGE VOLUME). */
const FIRST_RELEASE_BY_SCHEME: Readonly<Record<string, string>> = { adls2: '3.4.1', gs: '3.5.1' };

/** Checks the keys under `shared_data`: those that cluster.yaml has, and those that a hint is about to propose. */
export const checkStorageVolume = (
  shared: BucketLines,
  version: string | undefined,
): ClusterYamlFinding[] => [
  ...checkLocation(shared, version),
  ...checkFolders(shared),
  ...checkEnabled(shared),
  ...checkVolumeProperties(shared, 'E_SHARED_DATA'),
  ...checkBucketSettings(shared, 'A storage volume'),
  ...refuseUnknownProperties(shared, version),
];

function checkLocation(shared: BucketLines, version: string | undefined): ClusterYamlFinding[] {
  const { location } = shared;
  if (location === undefined) return [];

  const scheme = location.value.replace(/:.*/s, '');
  const since = FIRST_RELEASE_BY_SCHEME[scheme];
  if (since !== undefined && version !== undefined && !isAtLeast(version, since)) {
    const message = `StarRocks ${version} cannot store data at \`${scheme}://\`: that came with ${since}.`;
    return [
      {
        code: 'E_SHARED_DATA',
        at: location.at,
        message,
        hint: 'Choose a newer release, or another storage.',
      },
    ];
  }

  return scheme === 's3' ? checkBucket(location, shared) : [];
}

/**
 * Warns of `.`, `..` or `//` in the path of the storage location. This is not an error, because an FE accepts such a
 * path, and a running cluster cannot change its location to fix it.
 */
function checkFolders({ location }: BucketLines): ClusterYamlFinding[] {
  if (location === undefined || !hasDotOrEmptyPathSegment(location.value)) return [];

  const hint =
    'Write the plain path before the first deploy. A cluster that runs with this location must keep it.';
  return [{ code: 'W_SHARED_DATA', at: location.at, message: BAD_PATH_SEGMENT_MESSAGE, hint }];
}

/**
 * Checks that a bucket has a region or an endpoint, and credentials. StarRocks would report their absence only later,
 * while the cluster is being created.
 */
function checkBucket(location: Located<string>, shared: BucketLines): ClusterYamlFinding[] {
  const hasProperty = (name: string): boolean => hasBucketProperty(shared, `aws.s3.${name}`);
  const refuse = (message: string, hint: string): ClusterYamlFinding[] => [
    { code: 'E_SHARED_DATA', at: location.at, message, hint },
  ];
  if (!hasRegionOrEndpoint(shared)) return refuse(...NO_REGION_OR_ENDPOINT);

  const values = confLinesAsRecord(shared.properties);
  const isOn = (name: string): boolean =>
    hasProperty(name) && normalizeValueOfKind('truth', values[`aws.s3.${name}`] ?? '') !== 'false';
  const otherLogins = [
    'use_instance_profile',
    'use_aws_sdk_default_behavior',
    'use_web_identity_token_file',
  ];
  if (hasS3Keys(shared) || otherLogins.some(isOn)) return [];

  return refuse(
    'Nothing says how the cluster logs in to the bucket.',
    'Name the variables with its keys: `secrets: { aws.s3.access_key: S3_ACCESS_KEY, aws.s3.secret_key: S3_SECRET_KEY }`.',
  );
}

/**
 * Refuses S3 properties that are not in `S3_VOLUME_PROPERTIES`, unless the release is newer than that list. For a
 * misspelt property, the more specific error of `checkBucketSettings` is shown instead.
 */
function refuseUnknownProperties(
  { properties, secrets }: BucketLines,
  version: string | undefined,
): ClusterYamlFinding[] {
  if (version === undefined || mayHaveMoreS3Properties(version)) return [];

  return [...properties, ...secrets]
    .filter(
      ({ name }) => name.startsWith('aws.s3.') && !s3VolumePropertiesOf(version).includes(name),
    )
    .map(({ name, key }) => ({
      code: 'E_UNKNOWN_KEY',
      at: key,
      message: `A storage volume has no property \`${name}\`.`,
      hint: 'Delete the line: an FE refuses a volume with it.',
    }));
}

/** Refuses a storage volume that is switched off, because it would leave the cluster without storage. */
const checkEnabled = ({ properties }: BucketLines): ClusterYamlFinding[] =>
  properties.flatMap(({ name, value }): ClusterYamlFinding[] => {
    if (name !== 'enabled' || confValueText(value) === 'true') return [];

    const message = 'A cluster cannot use a storage volume that is not enabled.';
    return [{ code: 'E_SHARED_DATA', at: value.at, message, hint: 'Delete the line.' }];
  });

/**
 * Refuses properties that a storage volume forgets (AwsCloudCredential.toFileStoreInfo), or that an FE refuses only after
 * the bootstrap. With `shared_data`, `backup` becomes a volume too.
 */
export function checkVolumeProperties(
  bucket: BucketLines,
  code: 'E_SHARED_DATA' | 'E_BACKUP',
): ClusterYamlFinding[] {
  const values = confLinesAsRecord(bucket.properties);
  const isOn = (name: string): boolean =>
    normalizeValueOfKind('truth', values[name] ?? 'false') === 'true';
  const usesKeys =
    hasS3Keys(bucket) &&
    !Object.keys(values).some(name => name.startsWith('aws.s3.use_') && isOn(name));
  const hasFolder = /^s3:\/\/[^/]+\/+[^/]/.test(bucket.location?.value ?? '');

  return [...bucket.properties, ...bucket.secrets].flatMap(
    ({ name, key }): ClusterYamlFinding[] => {
      const refuse = (message: string, hint: string): ClusterYamlFinding[] => [
        { code, at: key, message, hint },
      ];
      if (values[name] === '') return [];

      if (name === 'aws.s3.session_token' && usesKeys)
        return refuse(
          `A storage volume does not keep \`${name}\`, so the nodes would get only the keys.`,
          'Delete it, and use keys that need no token.',
        );
      if (name === 'aws.s3.iam_role_arn' && usesKeys)
        return refuse(
          `A storage volume does not keep \`${name}\` beside keys, so the nodes would not assume the role.`,
          'Delete it, or let the machines assume the role with `aws.s3.use_instance_profile: true`.',
        );
      if (name === 'aws.s3.enable_partitioned_prefix' && isOn(name) && hasFolder)
        return refuse(
          `An FE refuses \`${name}\` for a location with a folder.`,
          'Delete it, or name only the bucket under `location`.',
        );
      return [];
    },
  );
}
