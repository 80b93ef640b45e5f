/**
 * Recognises the fe.conf settings that describe object storage, and translates them to `shared_data` of cluster.yaml.
 */

import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { plural } from '../diagnostics/message-text.ts';
import { type PlainYamlValue, parseScalar, toInlineYaml } from '../forms/clean-value.ts';
import { type ConfLine, type ConfLines, confValueText } from '../schema/settings.ts';
import { holdsSecret, isSurelySecret, plaintextSecretFinding, suggestEnvName } from './secret-detection.ts';
import { setsSharedDataRunMode } from './unvalidated-cluster.ts';

/** Whether this is one of the fe.conf keys from which StarRocks can create a storage volume by itself. */
export const isStorageKey = (key: string): boolean =>
  /^(aws_s3|azure_blob|azure_adls2|gcp_gcs)_|^cloud_native_(storage_type|hdfs_url)$|^enable_load_volume_from_conf$/.test(
    key,
  );

/** Returns `aws.s3.region` for `aws_s3_region`, and every other name as it is. */
export const volumePropertyName = (key: string): string =>
  key.replace(/^(aws|azure|gcp)_(s3|blob|adls2|gcs)_/, '$1.$2.');

/** Maps each fe.conf key that holds a storage location to the URL scheme of that location. */
const schemes: ReadonlyMap<string, string> = new Map([
  ['aws_s3_path', 's3'],
  ['azure_blob_path', 'azblob'],
  ['azure_adls2_path', 'adls2'],
  ['gcp_gcs_path', 'gs'],
  ['cloud_native_hdfs_url', 'hdfs'],
]);

/** The setting under `shared_data` that is equivalent to a storage line of fe.conf. */
export type SharedDataSetting =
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
export function toSharedDataSetting(line: ConfLine, { fe_conf, fe_secrets }: FeLines): SharedDataSetting | undefined {
  // Also read `aws_s3_bucket`. StarRocks has no such key, but people write it.
  const [bucket, path] = ['aws_s3_bucket', 'aws_s3_path'].map(key => fe_conf.find(({ name }) => name === key));
  if (bucket !== undefined && (line === bucket || line === path))
    return line === (path ?? bucket) ? { parentKey: 'location', value: inBucket(bucket, path) } : undefined;
  const value = confValueText(line.value);
  const scheme = schemes.get(line.name);
  const name = volumePropertyName(line.name);
  if (name === line.name && scheme === undefined) return undefined;
  // For a secret, suggest a variable name and never copy the written value: it may be the secret itself, and hints end
  // up in logs.
  if (fe_secrets.includes(line) || holdsSecret(name, value))
    return scheme === undefined ? { parentKey: 'secrets', name, value: suggestEnvName(name) } : undefined;
  if (scheme === undefined) return { parentKey: 'properties', name, value };
  return { parentKey: 'location', value: value.includes('://') ? value : `${scheme}://${value}` };
}

function inBucket(bucket: ConfLine, path: ConfLine | undefined): string {
  const parts = (line: ConfLine | undefined) =>
    line === undefined
      ? []
      : confValueText(line.value)
          .replace(/^s3:\/\//, '')
          .split('/');
  const [[name = ''], folders] = [parts(bucket), parts(path).filter(part => part !== '')];
  return `s3://${(folders[0] === name ? folders : [name, ...folders]).join('/')}`;
}

export const storageConfLines = ({ fe_conf, fe_secrets }: FeLines): ConfLines =>
  [...fe_conf, ...fe_secrets].filter(({ name }) => isStorageKey(name));

/** Says what to write in place of the lines of a host that describe its storage. */
export function hintToMigrateToSharedData(host: FeLines): string {
  const all = storageConfLines(host).flatMap(line => toSharedDataSetting(line, host) ?? []);
  const location = all.find(({ parentKey }) => parentKey === 'location')?.value;
  const under = (key: 'properties' | 'secrets'): Record<string, PlainYamlValue> => {
    const lines = all.flatMap(one => (one.parentKey === key ? [[one.name, parseScalar(one.value)]] : []));
    return lines.length === 0 ? {} : { [key]: Object.fromEntries(lines) };
  };
  if (location === undefined)
    return 'Describe the object storage under `shared_data`, with its `location`, at the top level.';
  return `Write \`shared_data: ${toInlineYaml({ location, ...under('properties'), ...under('secrets') })}\` at the top level.`;
}

/** Warns of lines about object storage in a cluster that has none: its tables would silently be on BEs. */
export function checkIgnoredObjectStorageConf(host: FeLines): ClusterYamlFinding[] {
  const [first, ...others] = storageConfLines(host);
  // Do not warn if `run_mode` asks for shared data: the error about that line already covers the storage lines.
  if (first === undefined || setsSharedDataRunMode(host.fe_conf)) return [];
  const lines = others.length === 0 ? 'describes' : `and ${plural(others.length, 'more line')} describe`;
  return [
    {
      code: 'W_CONF_KEY',
      at: first.key,
      message: `\`${first.name}\` ${lines} object storage, but without \`shared_data\` the cluster keeps its tables on BEs.`,
      hint: `If that is right, delete ${others.length === 0 ? 'the line' : 'these lines'}. If not: ${hintToMigrateToSharedData(host)}`,
    },
  ];
}

/**
 * Refuses plaintext secrets among the storage lines. The hint does not suggest `fe_secrets`, which refuses such keys
 * once the file has `shared_data`.
 */
export const checkStorageSecrets = (host: FeLines): ClusterYamlFinding[] =>
  host.fe_conf.flatMap(line => {
    if (!isStorageKey(line.name) || !isSurelySecret(line)) return [];
    const entry = `${volumePropertyName(line.name)}: ${suggestEnvName(line.name)}`;
    return [
      plaintextSecretFinding(
        line.name,
        line.key,
        `Delete the line. On object storage, \`shared_data.secrets\` takes \`${entry}\`.`,
      ),
    ];
  });
