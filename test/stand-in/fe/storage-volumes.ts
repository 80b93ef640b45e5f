import { S3_VOLUME_PROPERTIES } from '#compiler/releases/known-settings.ts';
import { now } from '../process/clock.ts';
import type { ClusterState } from './cluster-state.ts';
import { likePattern } from './like-pattern.ts';
import type { Table } from './rows.ts';
import { analyzing, SqlError } from './sql-error.ts';
import type { VolumeStatement } from './volume-statement.ts';

/** A place on object storage, with the keys to it. */
export interface StorageVolume {
  readonly name: string;
  /** `S3` */
  readonly type: string;
  /** `s3://bucket/path` */
  readonly locations: readonly string[];
  readonly params: Readonly<Record<string, string>>;
  readonly enabled: boolean;
  readonly comment: string;
}

const types = ['S3', 'AZBLOB', 'ADLS2', 'GS', 'HDFS'];
/** Tells whether volumes of all types but HDFS have this property (CloudConfigurationConstants.java). */
const isKnown = (key: string): boolean =>
  S3_VOLUME_PROPERTIES.includes(key) || /^(azure\.(blob|adls2)|gcp\.gcs)\.\w+$/.test(key);

const secret = /\.(access_key|secret_key|shared_key|sas_token)$/;

/** Returns the state after a statement about volumes; throws SqlError with StarRocks' text (StorageVolumeMgr.java). */
export function alterVolumes(state: ClusterState, statement: VolumeStatement): ClusterState {
  const { storage_volumes: all } = state;
  const found = all.find(({ name }) => name === statement.volume);
  if (statement.kind === 'createVolume') {
    const created = newVolume(statement);
    if (found === undefined) return { ...state, storage_volumes: [...all, withLogin(created)] };
    if (statement.if_not_exists) return state;
    throw new SqlError(`Storage volume '${statement.volume}' already exists`);
  }
  if (found === undefined) {
    if (statement.kind === 'dropVolume' && statement.if_exists) return state;
    throw new SqlError(`Storage volume '${statement.volume}' does not exist`);
  }
  const isDefault = state.default_volume === found.name;
  switch (statement.kind) {
    case 'alterVolume': {
      const changed = alteredVolume(found, statement);
      if (isDefault && !changed.enabled) throw new SqlError('Default volume can not be disabled');
      return { ...state, storage_volumes: all.map(one => (one === found ? changed : one)) };
    }
    case 'dropVolume':
      if (isDefault) throw new SqlError('default storage volume can not be removed');
      return { ...state, storage_volumes: all.filter(one => one !== found) };
    case 'snapshotsOn':
      if (state.run_mode === 'shared_nothing')
        throw analyzing('Automated snapshot is only available in shared data mode');
      if (state.cluster_snapshot !== undefined)
        throw analyzing('Automated snapshot has been turn on');
      // StarRocks takes minutes for the first one.
      return { ...state, cluster_snapshot: { volume: found.name, made: now() } };
    case 'defaultVolume':
      if (!found.enabled) throw new SqlError(`Storage volume '${found.name}' is disabled`);
      return { ...state, default_volume: found.name };
  }
}

/** Checks everything but its login. */
function newVolume(statement: VolumeStatement & { readonly kind: 'createVolume' }): StorageVolume {
  const { volume: name, type, locations, comment, properties } = statement;
  if (name === 'builtin_storage_volume') throw analyzing(`${name} can not be created by SQL`);
  const { enabled = 'true', ...params } = properties;
  checkKeys(type, params);
  if (!types.includes(type)) throw new SqlError(`Unknown storage volume type: ${type}`);
  const wrong = locations.find(
    location => type !== 'HDFS' && !location.toUpperCase().startsWith(`${type}://`),
  );
  if (wrong !== undefined) throw new SqlError(`Invalid location ${wrong}`);
  return { name, type, locations, params, enabled: isOn(enabled), comment };
}

/** Returns the volume with the new properties and comment; its type and locations stay. */
export function alteredVolume(
  volume: StorageVolume,
  { comment, properties }: VolumeStatement & { readonly kind: 'alterVolume' },
): StorageVolume {
  const { enabled = String(volume.enabled), ...changed } = properties;
  const fixed = Object.keys(changed).find(key => key.endsWith('_partitioned_prefix'));
  if (fixed !== undefined) throw new SqlError(`Storage volume property '${fixed}' is immutable!`);
  checkKeys(volume.type, changed);
  const params = { ...volume.params, ...changed };
  return withLogin({
    ...volume,
    params,
    enabled: isOn(enabled),
    comment: comment || volume.comment,
  });
}

const isOn = (value: string | undefined): boolean => value?.toLowerCase() === 'true';

function checkKeys(type: string, params: StorageVolume['params']): void {
  const wrong = Object.keys(params).find(key => type !== 'HDFS' && !isKnown(key));
  if (wrong !== undefined) throw new SqlError(`Invalid properties ${wrong}`);
}

function withLogin(volume: StorageVolume): StorageVolume {
  if (volume.type !== 'S3' || loginOf(volume.params) !== null) return volume;
  throw analyzing(`Storage params is not valid ${JSON.stringify(masked(volume.params))}`);
}

/** Returns how a volume on S3 logs in; null if it cannot (AwsCloudCredential.validate). */
function loginOf(params: StorageVolume['params']): 'default' | 'profile' | 'keys' | null {
  if (isOn(params['aws.s3.use_aws_sdk_default_behavior'])) return 'default';
  if (isOn(params['aws.s3.use_instance_profile'])) return 'profile';
  return params['aws.s3.access_key'] && params['aws.s3.secret_key'] ? 'keys' : null;
}

const masked = (params: StorageVolume['params']): StorageVolume['params'] =>
  Object.fromEntries(
    Object.entries(params).map(([key, value]) => [key, secret.test(key) ? '******' : value]),
  );

/** Rows of SHOW STORAGE VOLUMES. */
export const volumeNames = ({ storage_volumes }: ClusterState, pattern: string): Table => ({
  columns: ['Storage Volume'],
  rows: storage_volumes.flatMap(({ name }) => (likePattern(pattern).test(name) ? [[name]] : [])),
});

/** Rows of DESC STORAGE VOLUME: none for an unknown one (StorageVolumeProcNode.java). */
export const volumeRows = (
  { storage_volumes, default_volume }: ClusterState,
  volume: string,
): Table => ({
  columns: ['Name', 'Type', 'IsDefault', 'Location', 'Params', 'Enabled', 'Comment'],
  rows: storage_volumes
    .filter(({ name }) => name === volume)
    .map(({ name, type, locations, params, enabled, comment }) => [
      name,
      type,
      String(name === default_volume),
      locations.join(', '),
      JSON.stringify(masked(type === 'S3' ? shownParams(params) : params)),
      String(enabled),
      comment,
    ]),
});

/** StarManager keeps only some properties, and a few that nobody wrote (StorageVolume.getParamsFromFileStoreInfo). */
function shownParams(params: StorageVolume['params']): StorageVolume['params'] {
  const only = (...keys: readonly string[]): StorageVolume['params'] =>
    Object.fromEntries(
      Object.entries(params).filter(([key]) => keys.includes(key.slice('aws.s3.'.length))),
    );
  const login = loginOf(params);
  return {
    ...(login === 'keys' && only('access_key', 'secret_key')),
    'aws.s3.endpoint': params['aws.s3.endpoint'] ?? '',
    'aws.s3.region': params['aws.s3.region'] ?? '',
    ...(login === 'profile' && only('iam_role_arn', 'external_id')),
    ...only('enable_path_style_access'),
    ...(login !== 'default' && {
      'aws.s3.use_instance_profile': String(login === 'profile'),
      'aws.s3.use_web_identity_token_file': 'false',
    }),
    'aws.s3.use_aws_sdk_default_behavior': String(login === 'default'),
  };
}

/** Rows of information_schema.cluster_snapshots, with two of its columns. */
export const clusterSnapshotRows = ({
  cluster_snapshot: one,
  storage_volumes: volumes,
}: ClusterState): Table => {
  const [location = ''] = volumes.find(({ name }) => name === one?.volume)?.locations ?? [];
  const name = `automated_cluster_snapshot_${one?.made}`;
  return {
    columns: ['found', 'place'],
    rows: one === undefined ? [] : [[name, `${location}/service/meta/image/${name}`]],
  };
};

/** Rows of information_schema.cluster_snapshot_jobs, with three of its columns. No job of the stand-in fails. */
export const clusterSnapshotJobRows = ({ cluster_snapshot: one }: ClusterState): Table => ({
  columns: ['JOB_ID', 'STATE', 'ERROR_MESSAGE'],
  rows: one === undefined ? [] : [['1', 'FINISHED', '']],
});
