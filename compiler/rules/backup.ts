import { type BackupSettings, SYSTEM_DATABASES } from '../contract/cluster-json.ts';
import { isAwsEndpoint, lacksScheme } from '../contract/s3-endpoint.ts';
import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { FIRST_RELEASE_BY_FEATURE, isAtLeast } from '../releases/release-table.ts';
import { topLevelSchemas } from '../schema/cluster-yaml.ts';
import {
  applyDefaults,
  type ConfLines,
  confLinesAsRecord,
  confValueText,
} from '../schema/settings.ts';
import { booleanValue, childNode } from '../source/node.ts';
import {
  BAD_PATH_SEGMENT_MESSAGE,
  checkBucketSettings,
  hasDotOrEmptyPathSegment,
  hasRegionOrEndpoint,
  hasS3Keys,
  NO_REGION_OR_ENDPOINT,
} from './bucket.ts';
import { checkVolumeProperties } from './storage-volume.ts';
import type { UnvalidatedCluster } from './unvalidated-cluster.ts';

/** `backup: false` compiles to this entry of `accept_warnings` in cluster.json. */
export const NO_BACKUP_CONSENT = 'no-backup';

export const declinesBackups = ({ root }: UnvalidatedCluster): boolean =>
  booleanValue(childNode(root, 'backup'))?.value === false;

export function backupSettingsOf(cluster: UnvalidatedCluster): BackupSettings | null {
  const { backup } = cluster;
  if (backup === undefined || declinesBackups(cluster)) return null;

  const {
    location,
    databases,
    scratch_tables: scratchPatterns,
    pause_loads,
    ...otherSettings
  } = applyDefaults(topLevelSchemas.backup, backup);
  const names = [...new Set(databases.filter(name => name !== null))];
  const scratch_tables = scratchPatterns.filter(pattern => pattern !== null);

  return {
    location: location ?? '',
    ...otherSettings,
    ...(!names.every(meansAllDatabases) && { databases: names }),
    ...(scratch_tables.length > 0 && { scratch_tables }),
    ...(pause_loads && { pause_loads }),
  };
}

const meansAllDatabases = (name: string): boolean => name.toLowerCase() === 'all';

/** Refuses words under `databases` that have the form of a name, but cannot be meant as one. */
export function checkBackupDatabases({ backup }: UnvalidatedCluster): ClusterYamlFinding[] {
  const names = backup?.databases.filter(name => name !== undefined) ?? [];

  return names.flatMap(({ value, at }): ClusterYamlFinding[] => {
    const refuse = (why: string, hint: string): ClusterYamlFinding[] => [
      { code: 'E_BACKUP', at, message: `\`${value}\` ${why}.`, hint },
    ];

    if (meansAllDatabases(value) && names.length > 1)
      return refuse(
        'means every database, but has others beside it',
        'Keep either that word or the names.',
      );

    // As an entry of its own, `or` is a name. Entries that were split from one text share their place.
    const isPartOfText = names.filter(name => name.at.start === at.start).length > 1;
    if (/^(and|or)$/.test(value) && isPartOfText)
      return refuse('is read as the name of a database', 'Put only commas between the names.');

    return SYSTEM_DATABASES.includes(value)
      ? refuse('belongs to StarRocks, and has nothing to back up', 'Take it out.')
      : [];
  });
}

export function checkBackupSettings({
  backup,
  shared_data,
  starrocks,
  root,
}: UnvalidatedCluster): ClusterYamlFinding[] {
  const flag = booleanValue(childNode(root, 'backup'));
  if (flag?.value === true)
    return [
      {
        code: 'E_BACKUP',
        at: flag.at,
        message: '`backup: true` names no bucket.',
        hint: 'Write `location`, `properties` and `secrets` under `backup`, or `backup: false`.',
      },
    ];
  if (backup?.location === undefined) return [];

  const { at, value } = backup.location;
  const refuse = (message: string, hint: string): ClusterYamlFinding[] => [
    { code: 'E_BACKUP', at, message, hint },
  ];

  const release = starrocks.version?.value;
  const { clusterSnapshots } = FIRST_RELEASE_BY_FEATURE;
  if (shared_data !== undefined && release !== undefined && !isAtLeast(release, clusterSnapshots))
    return refuse(
      `With \`shared_data\`, a backup is a cluster snapshot, which StarRocks has only from ${clusterSnapshots} on.`,
      'Delete `backup` until you have upgraded.',
    );

  const [, s3Scheme] = /^(oss|cosn?|obs|tos|ks3):\/\//.exec(value) ?? [];
  if (s3Scheme !== undefined)
    return refuse(
      `A backup does not take \`${s3Scheme}://\`, but such a bucket works as s3://.`,
      `Write \`${value.replace(s3Scheme, 's3')}\`, and the address of the service as \`aws.s3.endpoint\` below \`properties\`.`,
    );

  if (!value.startsWith('s3://'))
    return refuse(
      'Backups go only into an S3 bucket, and not into a folder or another storage.',
      'Write `location: s3://BUCKET/FOLDER`. Without a cloud, run an S3 server on another machine, and name it in `aws.s3.endpoint` under `properties`.',
    );

  // Refuse `?`, `[`, `{` and `:` in the path, which StarRocks reads as a pattern, a query or a scheme. With most of
  // them the backup succeeds, but a restore cannot find it.
  const [character] = /[?[{:]/.exec(value.replace(/^s3:\/\/[^/]*/, '')) ?? [];
  if (character !== undefined)
    return refuse(
      `StarRocks cannot restore from a folder with \`${character}\` in its name.`,
      'Choose a name without `?`, `[`, `{` and `:`.',
    );

  // URLs drop `.`, `..` and empty folders, but buckets keep them, so the backup would be looked for in the wrong place.
  if (hasDotOrEmptyPathSegment(value))
    return refuse(BAD_PATH_SEGMENT_MESSAGE, 'Write the plain path in the bucket.');

  // Look for the bucket's keys only under `secrets`: a backup reads them from the environment, never from `properties`.
  const withoutProperties = { ...backup, properties: [] };
  const malformed = checkBucketSettings(backup, 'A backup');
  return [
    // The hint of `checkScheme` quotes the endpoint, so it must be well-formed and hold no login.
    ...(malformed.length > 0 ? malformed : checkScheme(backup.properties)),
    ...(shared_data === undefined ? [] : checkVolumeProperties(backup, 'E_BACKUP')),
    ...(hasRegionOrEndpoint(backup) ? [] : refuse(...NO_REGION_OR_ENDPOINT)),
    ...(hasS3Keys(withoutProperties)
      ? []
      : refuse(
          'A backup needs the keys of its bucket, because this program writes there too.',
          'Name the variables with the keys: `secrets: { aws.s3.access_key: BACKUP_ACCESS_KEY, aws.s3.secret_key: BACKUP_SECRET_KEY }`.',
        )),
  ];
}

/**
 * Refuses an endpoint that does not say whether backups are encrypted on their way. Up to 0.4.0 it meant plain HTTP,
 * and now it means TLS, so a server without TLS would stop getting backups. AWS always has TLS.
 */
function checkScheme(properties: ConfLines): ClusterYamlFinding[] {
  const line = properties.find(({ name }) => name === 'aws.s3.endpoint');
  if (line === undefined || !lacksScheme(confLinesAsRecord(properties))) return [];

  const endpoint = confValueText(line.value);
  if (isAwsEndpoint(endpoint)) return [];

  const message =
    'The endpoint does not say whether backups are encrypted on their way to the bucket.';
  const hint = `Write \`aws.s3.endpoint: "https://${endpoint}"\`. For a server without TLS, write \`aws.s3.endpoint: "http://${endpoint}"\`.`;
  return [{ code: 'E_BACKUP', at: line.value.at, message, hint }];
}
