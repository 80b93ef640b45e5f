import type { BucketSettings } from '../contract/cluster-json.ts';
import { jsonField } from '../contract/read-cluster-json.ts';
import { lacksScheme } from '../contract/s3-endpoint.ts';
import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { parseScalar, toInlineYaml } from '../forms/clean-value.ts';
import { bePortNames } from '../ports/names.ts';
import { confLinesAsRecord, confValueText } from '../schema/settings.ts';
import { childNode, listItems, textValue, type YamlNode } from '../source/node.ts';
import { hasNoAddressRanges } from './addresses.ts';
import { hasBucketProperty } from './bucket.ts';
import type { ConfPorts } from './ports.ts';
import {
  checkIgnoredObjectStorageConf,
  type SharedDataSetting,
  storageConfLines,
  toSharedDataSetting,
} from './storage-conf.ts';
import { checkStorageVolume } from './storage-volume.ts';
import type { UnvalidatedCluster } from './unvalidated-cluster.ts';

type DraftSharedData = NonNullable<UnvalidatedCluster['shared_data']>;

/** The port at which an FE of a shared-data cluster answers compute nodes, by default. */
export const META_PORT = 6090;

export function sharedDataBucket({
  shared_data: shared,
}: UnvalidatedCluster): BucketSettings | null {
  if (shared === undefined) return null;

  const { location, properties, secrets } = shared;
  return {
    location: location?.value ?? '',
    properties: confLinesAsRecord(properties),
    secrets: confLinesAsRecord(secrets),
  };
}

/**
 * Returns the fe.conf settings of a shared-data cluster. They define no storage volume, because its credentials would
 * then be in fe.conf; the deploy creates the volume by SQL instead.
 */
export const sharedDataConfLines = ({
  shared_data,
}: UnvalidatedCluster): Readonly<Record<string, string>> =>
  shared_data === undefined
    ? {}
    : {
        run_mode: 'shared_data',
        cloud_native_meta_port: `${META_PORT}`,
        enable_load_volume_from_conf: 'false',
      };

export const sharedDataPorts = ({ shared_data, hostsKeyAt }: UnvalidatedCluster): ConfPorts =>
  shared_data === undefined ? {} : { cloud_native_meta_port: { value: META_PORT, at: hostsKeyAt } };

/** @param previous parsed JSON of the previous cluster.json, or undefined */
export function checkSharedData(
  draft: UnvalidatedCluster,
  previous: unknown,
): ClusterYamlFinding[] {
  const { shared_data: shared } = draft;
  const release = draft.starrocks.version?.value ?? '';
  if (shared === undefined)
    return draft.hosts.flatMap(host => checkIgnoredObjectStorageConf(host, release));

  const volumeFindings = checkStorageVolume(shared, draft.starrocks.version?.value);
  const isVolumeRefused = volumeFindings.some(({ code }) => code.startsWith('E_'));
  return [
    ...volumeFindings,
    ...(isVolumeRefused ? [] : checkEndpointScheme(shared, previous)),
    ...checkStorageInConf(draft, shared, release),
    ...refuseBeSettings(draft),
    ...warnOfUnwantedComputeNodes(draft),
    ...refuseBePorts(draft),
    ...refuseReplicas(draft),
    ...checkHasComputeNode(draft),
  ];
}

/**
 * Refuses an endpoint that does not say whether it has TLS. Up to 0.11.0 it meant plain HTTP. A cluster that was
 * compiled with it depends on that meaning, and so only gets a warning while the endpoint stays the same.
 */
function checkEndpointScheme(
  { properties }: DraftSharedData,
  previous: unknown,
): ClusterYamlFinding[] {
  const line = properties.find(({ name }) => name === 'aws.s3.endpoint');
  if (line === undefined || !lacksScheme(confLinesAsRecord(properties))) return [];

  const { at } = line.value;
  const endpoint = confValueText(line.value);
  const hint = `For TLS, write \`aws.s3.endpoint: "https://${endpoint}"\`. For plain HTTP, write \`aws.s3.endpoint: "http://${endpoint}"\`.`;

  if (earlierEndpointWithoutScheme(previous) === endpoint) {
    const message =
      'The endpoint has no scheme, so the tables travel to the bucket in plain HTTP, without encryption.';
    return [{ code: 'W_SHARED_DATA', at, message, hint }];
  }

  const message =
    'The endpoint does not say whether the tables are encrypted on their way to the bucket.';
  return [{ code: 'E_SHARED_DATA', at, message, hint }];
}

function earlierEndpointWithoutScheme(previous: unknown): string | undefined {
  const properties = jsonField(jsonField(previous, 'shared_data'), 'properties');
  const textOf = (name: string): string => String(jsonField(properties, name) ?? '');

  const endpoint = textOf('aws.s3.endpoint');
  return lacksScheme({
    'aws.s3.endpoint': endpoint,
    'aws.s3.enable_ssl': textOf('aws.s3.enable_ssl'),
  })
    ? endpoint
    : undefined;
}

/** Refuses storage lines in `fe_conf` beside `shared_data`, because the two could contradict each other. */
const checkStorageInConf = (
  { hosts }: UnvalidatedCluster,
  shared: DraftSharedData,
  release: string,
): ClusterYamlFinding[] =>
  hosts.flatMap(host =>
    storageConfLines(host).map(line => ({
      code: 'E_SHARED_DATA',
      at: line.key,
      message: `\`${line.name}\` describes the storage a second time.`,
      hint: moveLineHint(shared, toSharedDataSetting(line, host, release)),
    })),
  );

/** Returns the hint for a storage line in `fe_conf`. It says "delete" only if `shared_data` has the same value. */
function moveLineHint(shared: DraftSharedData, line: SharedDataSetting | undefined): string {
  const deleteHint =
    'Delete the line: `location`, `properties` and `secrets` of `shared_data` say it.';
  if (line === undefined) return deleteHint;
  if (line.parentKey === null) return 'Delete the line: a storage volume has no such property.';

  if (line.parentKey === 'location') {
    const isSame = shared.location?.value.replace(/\/+$/, '') === line.value.replace(/\/+$/, '');
    return isSame
      ? deleteHint
      : `\`shared_data.location\` is not ${line.value}. Write the right one there, then delete this line.`;
  }

  const { parentKey, name, value } = line;
  if (!hasBucketProperty(shared, name))
    return `Write \`${name}: ${toInlineYaml(parseScalar(value))}\` under \`shared_data.${parentKey}\`, in place of this line.`;

  const declared = confLinesAsRecord(shared.properties)[name];
  if (parentKey === 'secrets' || declared === undefined || declared === value) return deleteHint;
  return `\`${name}\` of \`shared_data\` has another value. Write the right one there, then delete this line.`;
}

/** Returns the nodes that can hold settings of hosts: `defaults`, and each entry of `hosts`. */
const settingsOf = (root: YamlNode): (YamlNode | undefined)[] => [
  childNode(root, 'defaults'),
  ...listItems(childNode(root, 'hosts')),
];

/** Refuses settings under `be`, because a cluster with `shared_data` has only compute nodes. */
function refuseBeSettings({ root }: UnvalidatedCluster): ClusterYamlFinding[] {
  return settingsOf(root)
    .map(node => childNode(node, 'be'))
    .filter((node): node is YamlNode => node !== undefined && textValue(node)?.value !== 'none')
    .map(node => ({
      code: 'E_SHARED_DATA',
      at: node.at,
      message: 'A cluster with `shared_data` has compute nodes, not BEs.',
      hint: 'Write `mem_limit` under `cn`, the folders for its cache as `cn.cache`, and delete `be`.',
    }));
}

/**
 * Warns if a host of a shared-data cluster has `be: none`. The user may want only an FE there, but the host still gets
 * a compute node.
 */
function warnOfUnwantedComputeNodes({ root }: UnvalidatedCluster): ClusterYamlFinding[] {
  if (childNode(childNode(root, 'defaults'), 'cn') !== undefined) return [];

  return listItems(childNode(root, 'hosts')).flatMap((entry): ClusterYamlFinding[] => {
    const be = textValue(childNode(entry, 'be'));
    if (be?.value !== 'none' || childNode(entry, 'cn') !== undefined) return [];

    const message = 'With `shared_data`, this host gets a compute node although it has `be: none`.';
    const hint = 'Write `cn: none` in its place for a host without one, or `cn: true` to keep it.';
    return [{ code: 'W_SHARED_DATA', at: be.at, message, hint }];
  });
}

/** Refuses ports of BEs, because a compute node would not take them. */
const refuseBePorts = ({ root }: UnvalidatedCluster): ClusterYamlFinding[] =>
  settingsOf(root).flatMap(node =>
    bePortNames.flatMap((name): ClusterYamlFinding[] => {
      const port = childNode(childNode(node, 'ports'), name);
      if (port === undefined) return [];

      const message = `\`${name}\` is here a port of BEs, and a cluster with \`shared_data\` has compute nodes.`;
      return [{ code: 'E_SHARED_DATA', at: port.at, message, hint: 'Write it under `cn.ports`.' }];
    }),
  );

function refuseReplicas({
  default_replication_num: { value, at },
}: UnvalidatedCluster): ClusterYamlFinding[] {
  if (value === 1) return [];

  const message = `\`default_replication_num\` is ${value}, but on object storage StarRocks writes every tablet once.`;
  return [
    {
      code: 'E_SHARED_DATA',
      at,
      message,
      hint: 'Delete the line: the storage keeps its own copies.',
    },
  ];
}

function checkHasComputeNode({ hosts, hostsKeyAt }: UnvalidatedCluster): ClusterYamlFinding[] {
  if (hosts.length === 0 || !hasNoAddressRanges(hosts) || hosts.some(({ be }) => be.length > 0))
    return [];

  const message = 'No host has a compute node, so the cluster cannot store data.';
  return [
    {
      code: 'E_NO_BE',
      at: hostsKeyAt,
      message,
      hint: 'Remove `cn: none` from a host or from `defaults`.',
    },
  ];
}
