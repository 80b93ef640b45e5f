import type { BucketSettings } from '#compiler/contract/cluster-json.ts';
import {
  endpointPropertyOf,
  PATH_STYLE,
  resolveS3Endpoint,
  volumeEndpointOf,
  withPathStyle,
} from '#compiler/contract/s3-endpoint.ts';
import { sqlName } from '../../../base/sql-name.ts';
import type { StorageVolume } from '../../../planner/world/nodes/status-rows.ts';
import type { SqlConnection } from '../session/client.ts';
import { propertyList, sqlLiteral } from '../session/quoting.ts';
import { SqlFailure } from '../session/sql-failure.ts';
import { describeVolumeStatement, parseStorageVolume } from '../survey-statements.ts';
import { commentAfterChange, compareWithComment, type VolumeValues } from './volume-comment.ts';

/** Where the storage test of this run has written. It is no part of what a volume is compared with. */
export interface TestedStyle {
  readonly isByPath: boolean;
  readonly isByName?: boolean;
}

/** The location of a bucket, with its properties and credentials. */
export interface VolumeSettings
  extends VolumeValues,
    Pick<BucketSettings, 'location'>,
    Partial<TestedStyle> {}

/**
 * Returns a bucket's settings from cluster.yaml with its secrets filled in.
 * @param values the values of environment variables, by name
 */
export function volumeSettings(
  bucket: BucketSettings,
  values: Readonly<Record<string, string>>,
): VolumeSettings {
  const { location, properties, secrets } = bucket;
  const given = Object.entries(secrets).flatMap(([name, variable]) => {
    const value = values[variable];
    return value === undefined ? [] : [[name, value] as const];
  });

  const isComplete = given.length === Object.keys(secrets).length;
  return {
    location,
    properties,
    variables: secrets,
    secrets: isComplete ? Object.fromEntries(given) : null,
  };
}

/** Returns the settings with the endpoint that the cluster uses now. */
export function atEndpointOf(
  { endpoint = '' }: StorageVolume,
  settings: VolumeSettings,
): VolumeSettings {
  const name = endpointPropertyOf(settings.location);
  const secrets =
    settings.secrets &&
    Object.fromEntries(Object.entries(settings.secrets).filter(([key]) => key !== name));

  // The declared style is that of the declared server.
  const { [PATH_STYLE]: _, ...withoutStyle } = settings.properties;
  const declaredEndpoint = volumeEndpointOf({
    ...settings,
    properties: { ...settings.properties, ...settings.secrets },
  });
  const properties = endpoint === declaredEndpoint ? settings.properties : withoutStyle;
  return { ...settings, secrets, properties: { ...properties, [name]: endpoint } };
}

/** The name of a volume that this tool creates. */
const VOLUME_NAME = 'default_volume';

const VOLUME_TYPES: Readonly<Record<string, string>> = {
  s3: 'S3',
  azblob: 'AZBLOB',
  adls2: 'ADLS2',
  gs: 'GS',
};

/** A volume, with the properties that StarRocks shows. */
interface VolumeShown extends StorageVolume {
  readonly comment: string;
  readonly shownProperties: Readonly<Record<string, string>>;
}

/**
 * Returns the default volume. While there is none, returns the one that this tool has created, or else one at the
 * declared location. null: there is no such volume.
 */
export async function readStorageVolume(
  sql: Pick<SqlConnection, 'query'>,
  settings: VolumeSettings,
): Promise<StorageVolume | null> {
  const shown = await findVolume(sql, settings);
  if (shown === null) return null;

  const { shownProperties: _properties, comment: _comment, ...volume } = shown;
  return volume;
}

const volumeNames = async (sql: Pick<SqlConnection, 'query'>): Promise<string[]> =>
  (await sql.query('SHOW STORAGE VOLUMES')).flatMap(row => Object.values(row).slice(0, 1));

/** Returns the storage volume with this name, compared with `settings`; null if there is none. */
export async function readNamedVolume(
  sql: Pick<SqlConnection, 'query'>,
  name: string,
  settings: VolumeSettings,
): Promise<VolumeShown | null> {
  return (await volumeNames(sql)).includes(name) ? describeVolume(sql, name, settings) : null;
}

async function describeVolume(
  sql: Pick<SqlConnection, 'query'>,
  name: string,
  settings: VolumeSettings,
): Promise<VolumeShown> {
  const [row = {}] = await sql.query(describeVolumeStatement(name));
  const { IsDefault: isDefault, Comment: comment = '' } = row;
  const { location, properties: shownProperties } = parseStorageVolume(row);

  const endpoint = volumeEndpointOf({ location, properties: shownProperties });
  const compared = compareWithComment(comment, settings);
  return {
    ...compared,
    ...(endpoint !== '' && { endpoint }),
    comment,
    name,
    location,
    is_default: isDefault === 'true',
    is_up_to_date: compared.is_up_to_date && !ignoresKeys(shownProperties, settings),
    shownProperties,
  };
}

async function findVolume(
  sql: Pick<SqlConnection, 'query'>,
  settings: VolumeSettings,
): Promise<VolumeShown | null> {
  const volumes: VolumeShown[] = [];
  for (const name of await volumeNames(sql)) {
    const volume = await describeVolume(sql, name, settings);
    if (volume.is_default) return volume;
    volumes.push(volume);
  }

  return (
    volumes.find(({ name }) => name === VOLUME_NAME) ??
    volumes.find(({ location }) => location === settings.location) ??
    null
  );
}

/** Matches the storage volume properties that ALTER must not name: StarRocks refuses them even with the same value. */
const IMMUTABLE_PROPERTY = /_partitioned_prefix$/;

/**
 * The S3 properties that make StarRocks use a machine's own AWS credentials, each set to off. If one is on, it
 * overrides the access keys (AwsCloudCredential.java).
 */
export const S3_INSTANCE_CREDENTIALS_OFF = {
  'aws.s3.use_instance_profile': 'false',
  'aws.s3.use_aws_sdk_default_behavior': 'false',
};

/**
 * Matches the storage volume properties that are never reset to an empty value. Hadoop treats an empty value as a real
 * one, and without path-style access StarRocks finds no bucket at an IP address.
 */
const NEVER_CLEARED = /^(?:dfs|fs|hadoop|io|ipc)\.|\.enable_path_style_access$/;

/**
 * Returns an empty or `false` value for each property that a storage volume has now. This is the only way to clear
 * them, because no statement removes a property.
 */
const clearedProperties = (shown: VolumeShown['shownProperties']): Record<string, string> =>
  Object.fromEntries(
    Object.entries(shown)
      .filter(([key, value]) => value !== '' && value !== 'false' && !NEVER_CLEARED.test(key))
      .map(([key, value]) => [key, value === 'true' ? 'false' : '']),
  );

/**
 * Whether the volume still uses the instance profile although cluster.yaml gives access keys. StarRocks shows keys only
 * while it uses them. Up to version 0.2.0, this tool set keys but left the profile on, which overrides them.
 */
const ignoresKeys = (
  shown: VolumeShown['shownProperties'],
  { properties, secrets }: VolumeSettings,
): boolean =>
  'aws.s3.use_instance_profile' in shown &&
  !('aws.s3.access_key' in shown) &&
  'aws.s3.access_key' in (secrets ?? {}) &&
  !Object.entries(properties).some(
    ([key, value]) => key.startsWith('aws.s3.use_') && value !== 'false',
  );

/**
 * Creates the volume of the tables, or gives it other properties, and makes it the default.
 * @throws SqlFailure without the secrets
 */
export async function createOrUpdateStorageVolume(
  sql: SqlConnection,
  settings: VolumeSettings,
): Promise<void> {
  const { properties, secrets, isByPath, isByName } = settings;
  const existing = await findVolume(sql, settings);
  const name = existing?.name ?? VOLUME_NAME;

  // From 4.1.2 on, the FE writes a test file at these statements, and by default asks BUCKET.HOST for it.
  const addressed = resolveS3Endpoint(
    isByPath ? withPathStyle(properties) : properties,
    'shared_data',
  );
  // The volume may have kept the path style of an earlier server.
  const undoneStyle = isByName &&
    existing?.shownProperties[PATH_STYLE] === 'true' && { [PATH_STYLE]: 'false' };
  if (existing?.is_up_to_date !== true)
    await writeStorageVolume(sql, { name, existing }, settings, {
      ...undoneStyle,
      ...addressed,
      ...secrets,
    });
  if (existing?.is_default !== true)
    await sql.query(`SET ${sqlName(name)} AS DEFAULT STORAGE VOLUME`);
}

/**
 * Creates or changes a storage volume, and records its keys in its comment. Every volume is written here. It gets all
 * values of the run, or keeps all of its own if an earlier run has replaced these keys.
 * @param properties as StarRocks gets them, with the keys
 * @throws SqlFailure without the secrets, which StarRocks may quote in an error
 */
export async function writeStorageVolume(
  sql: Pick<SqlConnection, 'query'>,
  { name, existing }: { readonly name: string; readonly existing: VolumeShown | null },
  settings: VolumeSettings,
  properties: Readonly<Record<string, string>>,
): Promise<void> {
  if (existing?.keys_of_run === 'outdated') return;

  const { location, secrets } = settings;
  const type = VOLUME_TYPES[location.replace(/:.*/s, '')] ?? 'HDFS';
  const comment = sqlLiteral(commentAfterChange(existing?.comment ?? '', settings));
  const allProperties = {
    enabled: 'true',
    ...clearedProperties(existing?.shownProperties ?? {}),
    ...(type === 'S3' && S3_INSTANCE_CREDENTIALS_OFF),
    ...properties,
  };
  const changeable = Object.fromEntries(
    Object.entries(allProperties).filter(([key]) => !IMMUTABLE_PROPERTY.test(key)),
  );

  const statement =
    existing === null
      ? `CREATE STORAGE VOLUME ${sqlName(name)} TYPE = ${type} LOCATIONS = (${sqlLiteral(location)}) COMMENT ${comment} PROPERTIES (${propertyList(allProperties)})`
      : `ALTER STORAGE VOLUME ${sqlName(name)} COMMENT = ${comment}, SET (${propertyList(changeable)})`;
  try {
    await sql.query(statement);
  } catch (error) {
    throw error instanceof SqlFailure ? error.without(Object.values(secrets ?? {})) : error;
  }
}
