/**
 * Recognises the fe.conf settings that describe object storage, and translates them to `shared_data` of cluster.yaml.
 */

import { joinWithAnd, plural } from '../base/message-text.ts';
import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { type PlainYamlValue, parseScalar, toInlineYaml } from '../forms/clean-value.ts';
import { s3VolumePropertiesOf } from '../releases/known-settings.ts';
import { isRelease } from '../releases/release-table.ts';
import { type ConfLine, type ConfLines, confValueText } from '../schema/settings.ts';
import { type BucketLines, propertyLike, volumePropertyName } from './bucket.ts';
import {
  holdsSecret,
  isSurelySecret,
  plaintextSecretFinding,
  suggestEnvName,
} from './secret-detection.ts';
import { checkStorageVolume } from './storage-volume.ts';
import { setsSharedDataRunMode } from './unvalidated-cluster.ts';

/** Whether this is one of the fe.conf keys from which StarRocks can create a storage volume by itself. */
export const isStorageKey = (key: string): boolean =>
  /^(aws_s3|azure_blob|azure_adls2|gcp_gcs)_|^cloud_native_(storage_type|hdfs_url)$|^enable_load_volume_from_conf$/.test(
    key,
  );

/** Maps each fe.conf key that holds a storage location to the URL scheme of that location. */
const SCHEME_BY_KEY: ReadonlyMap<string, string> = new Map([
  ['aws_s3_path', 's3'],
  ['azure_blob_path', 'azblob'],
  ['azure_adls2_path', 'adls2'],
  ['gcp_gcs_path', 'gs'],
  ['cloud_native_hdfs_url', 'hdfs'],
]);

/** The setting under `shared_data` that is equivalent to a storage line of fe.conf. */
export type SharedDataSetting =
  /** A storage volume has no such property. */
  | { readonly parentKey: null }
  | { readonly parentKey: 'location'; readonly value: string }
  /** Under `secrets`, `value` is the name of an environment variable, not the secret itself. */
  | { readonly parentKey: 'properties' | 'secrets'; readonly name: string; readonly value: string };

interface FeLines {
  readonly fe_conf: ConfLines;
  readonly fe_secrets: ConfLines;
}

/**
 * Translates a storage line of fe.conf to its setting under `shared_data`. Returns undefined if no setting is needed,
 * as for the type of storage, which follows from the location.
 */
export function toSharedDataSetting(
  line: ConfLine,
  host: FeLines,
  release: string,
): SharedDataSetting | undefined {
  const { fe_conf, fe_secrets } = host;
  // Also read `aws_s3_bucket`. StarRocks has no such key, but people write it.
  const bucket = fe_conf.find(({ name }) => name === 'aws_s3_bucket');
  const path = fe_conf.find(({ name }) => name === 'aws_s3_path');
  if (bucket !== undefined && (line === bucket || line === path))
    return line === (path ?? bucket)
      ? { parentKey: 'location', value: bucketLocation(bucket, path) }
      : undefined;

  const value = confValueText(line.value);
  const scheme = SCHEME_BY_KEY.get(line.name);
  const name = propertyFor(line, host);
  if (name === line.name && scheme === undefined) return undefined;
  if (
    scheme === undefined &&
    name.startsWith('aws.s3.') &&
    !s3VolumePropertiesOf(release).includes(name)
  )
    return { parentKey: null };

  // For a secret, suggest a variable name and never copy the written value: it may be the secret itself, and hints end
  // up in logs.
  if (fe_secrets.includes(line) || holdsSecret(name, value))
    return scheme === undefined
      ? { parentKey: 'secrets', name, value: suggestEnvName(name) }
      : undefined;

  if (scheme === undefined) return { parentKey: 'properties', name, value };
  return { parentKey: 'location', value: value.includes('://') ? value : `${scheme}://${value}` };
}

/** Corrects a name such as `aws_s3_use_ssl`, unless another line has the right one. */
function propertyFor({ name }: ConfLine, host: FeLines): string {
  const intended = propertyLike(name);
  const isTaken = storageConfLines(host).some(line => volumePropertyName(line.name) === intended);
  return intended === undefined || isTaken ? volumePropertyName(name) : intended;
}

function bucketLocation(bucket: ConfLine, path: ConfLine | undefined): string {
  const [bucketName = ''] = pathSegments(bucket);
  const folders = path === undefined ? [] : pathSegments(path).filter(segment => segment !== '');

  const segments = folders[0] === bucketName ? folders : [bucketName, ...folders];
  return `s3://${segments.join('/')}`;
}

function pathSegments(line: ConfLine): string[] {
  const path = confValueText(line.value).replace(/^s3:\/\//, '');
  return path.split('/');
}

export const storageConfLines = ({ fe_conf, fe_secrets }: FeLines): ConfLines =>
  [...fe_conf, ...fe_secrets].filter(({ name }) => isStorageKey(name));

/** Translates the storage lines of a host to the keys under `shared_data`, each at the place of its line. */
function toStorageVolume(host: FeLines, release: string): BucketLines {
  const translated = storageConfLines(host).map(line => ({
    line,
    setting: toSharedDataSetting(line, host, release),
  }));
  const [location] = translated.flatMap(({ line, setting }) =>
    setting?.parentKey === 'location' ? { value: setting.value, at: line.value.at } : [],
  );

  const linesUnder = (key: 'properties' | 'secrets'): ConfLines =>
    translated.flatMap(({ line, setting }): ConfLines => {
      if (setting?.parentKey !== key) return [];
      const { name, value } = setting;
      return [
        { ...line, name, value: { kind: 'scalar', at: line.value.at, value, sourceText: value } },
      ];
    });

  return { location, properties: linesUnder('properties'), secrets: linesUnder('secrets') };
}

/**
 * Says what to write in place of the lines of a host that describe its storage. The proposal goes through the checks of
 * `shared_data` first: it leaves out the lines that these refuse, and the hint names what is still to do.
 */
export function hintToMigrateToSharedData(host: FeLines, release: string): string {
  const volume = toStorageVolume(host, release);
  if (volume.location === undefined)
    return 'Describe the object storage under `shared_data`, with its `location`, at the top level.';

  const faults = checkStorageVolume(volume, isRelease(release) ? release : undefined);
  const lineOf = ({ at }: ClusterYamlFinding): ConfLine | undefined =>
    [...volume.properties, ...volume.secrets].find(
      ({ key, value }) => at === key || at === value.at,
    );
  const refused = new Set(faults.map(lineOf));

  const acceptedUnder = (key: 'properties' | 'secrets'): Record<string, PlainYamlValue> => {
    const lines = volume[key]
      .filter(line => !refused.has(line))
      .map(({ name, value }) => [name, parseScalar(confValueText(value))]);
    return lines.length === 0 ? {} : { [key]: Object.fromEntries(lines) };
  };

  const proposal = toInlineYaml({
    location: volume.location.value,
    ...acceptedUnder('properties'),
    ...acceptedUnder('secrets'),
  });

  const unsupportedKeys = storageConfLines(host).flatMap(line =>
    toSharedDataSetting(line, host, release)?.parentKey === null ? `\`${line.name}\`` : [],
  );

  return [
    `Write \`shared_data: ${proposal}\` at the top level.`,
    ...(unsupportedKeys.length === 0
      ? []
      : [`A storage volume has no property for ${joinWithAnd(unsupportedKeys)}.`]),
    ...faults.map(fault => {
      const name = lineOf(fault)?.name;
      return `${name === undefined ? 'Then fix this' : `Add a corrected \`${name}\``}: ${fault.message} ${fault.hint}`;
    }),
  ].join(' ');
}

/** Warns of lines about object storage in a cluster that has none: its tables would silently be on BEs. */
export function checkIgnoredObjectStorageConf(
  host: FeLines,
  release: string,
): ClusterYamlFinding[] {
  const [first, ...otherLines] = storageConfLines(host);
  // Do not warn if `run_mode` asks for shared data: the error about that line already covers the storage lines.
  if (first === undefined || setsSharedDataRunMode(host.fe_conf)) return [];

  const predicate =
    otherLines.length === 0
      ? 'describes'
      : `and ${plural(otherLines.length, 'more line')} describe`;
  return [
    {
      code: 'W_CONF_KEY',
      at: first.key,
      message: `\`${first.name}\` ${predicate} object storage, but without \`shared_data\` the cluster keeps its tables on BEs.`,
      hint: `If that is right, delete ${otherLines.length === 0 ? 'the line' : 'these lines'}. If not: ${hintToMigrateToSharedData(host, release)}`,
    },
  ];
}

/**
 * Refuses plaintext secrets among the storage lines. The hint does not suggest `fe_secrets`, which refuses such keys
 * once the file has `shared_data`.
 */
export const checkStorageSecrets = (host: FeLines, release: string): ClusterYamlFinding[] =>
  host.fe_conf.flatMap(line => {
    if (!isStorageKey(line.name) || !isSurelySecret(line)) return [];

    const setting = toSharedDataSetting(line, host, release);
    const alternative =
      setting?.parentKey === 'secrets'
        ? ` On object storage, \`shared_data.secrets\` takes \`${setting.name}: ${setting.value}\`.`
        : '';
    return [plaintextSecretFinding(line.name, line.key, `Delete the line.${alternative}`)];
  });
