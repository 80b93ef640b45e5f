import type { Bucket } from '../contract/cluster-json.ts';
import type { Finding } from '../diagnostics/finding.ts';
import { readKind } from '../forms/kinds.ts';
import { scalarOf, yamlText } from '../forms/yaml-text.ts';
import { bePortNames } from '../ports/names.ts';
import { isAtLeast } from '../releases/order.ts';
import { OF_S3_UNTIL, ofS3 } from '../releases/volume-properties.ts';
import { linesText, valueText } from '../schema/settings.ts';
import { child, items, type Node, text } from '../source/node.ts';
import type { Placed } from '../source/span.ts';
import { areCounted } from './addresses.ts';
import { checkBucketLines, hasKeys, hasLine, isPlaced, NOWHERE } from './bucket.ts';
import { hasUnnamedFolder, UNNAMED_FOLDER } from './bucket-address.ts';
import type { ConfPorts } from './conf-ports.ts';
import type { Draft } from './draft.ts';
import { type StorageLine, storageLine, storageLines, withoutSharedData } from './storage-conf.ts';

export { isStorageKey } from './storage-conf.ts';

type Described = NonNullable<Draft['shared_data']>;

/** The port at which an FE of a shared-data cluster answers compute nodes, by default. */
const META_PORT = 6090;

/** The first releases that know these kinds of storage (documentation of CREATE STORAGE VOLUME). */
const SINCE: Readonly<Record<string, string>> = { adls2: '3.4.1', gs: '3.5.1' };

export function sharedData({ shared_data: shared }: Draft): Bucket | null {
  if (shared === undefined) return null;
  const { location, properties, secrets } = shared;
  return { location: location?.value ?? '', properties: linesText(properties), secrets: linesText(secrets) };
}

/**
 * Returns lines for fe.conf. The deploy creates the storage volume by SQL, because a volume in fe.conf would need its
 * credentials there.
 */
export const sharedDataLines = ({ shared_data }: Draft): Readonly<Record<string, string>> =>
  shared_data === undefined
    ? {}
    : { run_mode: 'shared_data', cloud_native_meta_port: `${META_PORT}`, enable_load_volume_from_conf: 'false' };

export const sharedDataPorts = ({ shared_data, hostsKey }: Draft): ConfPorts =>
  shared_data === undefined ? {} : { cloud_native_meta_port: { value: META_PORT, at: hostsKey } };

export function checkSharedData(draft: Draft): Finding[] {
  const { shared_data: shared } = draft;
  if (shared === undefined) return draft.hosts.flatMap(withoutSharedData);
  return [
    ...checkLocation(shared, draft.starrocks.version),
    ...checkFolders(shared),
    ...checkEnabled(shared),
    ...checkBucketLines(shared, 'A storage volume'),
    ...unknownProperties(shared, draft.starrocks.version),
    ...inConf(draft, shared),
    ...backends(draft),
    ...unwantedComputeNodes(draft),
    ...backendPorts(draft),
    ...replicas(draft),
    ...withoutComputeNodes(draft),
  ];
}

function checkLocation(shared: Described, version: Placed<string> | undefined): Finding[] {
  const { location } = shared;
  if (location === undefined) return [];
  const scheme = location.value.replace(/:.*/s, '');
  const since = SINCE[scheme];
  if (since !== undefined && version !== undefined && !isAtLeast(version.value, since)) {
    const message = `StarRocks ${version.value} cannot store data at \`${scheme}://\`: that came with ${since}.`;
    return [{ code: 'E_SHARED_DATA', at: location.at, message, hint: 'Choose a newer release, or another storage.' }];
  }
  return scheme === 's3' ? checkBucket(location, shared) : [];
}

/**
 * Only warns of an unnamed folder. An FE accepts it, and the location of a running cluster cannot change, so an error
 * would leave that cluster no way out.
 */
function checkFolders({ location }: Described): Finding[] {
  if (location === undefined || !hasUnnamedFolder(location.value)) return [];
  const hint = 'Write the plain path before the first deploy. A cluster that runs with this location must keep it.';
  return [{ code: 'W_SHARED_DATA', at: location.at, message: UNNAMED_FOLDER, hint }];
}

/** StarRocks refuses a bucket without a login, but only when the cluster is founded. */
function checkBucket(location: Placed<string>, shared: Described): Finding[] {
  const has = (name: string): boolean => hasLine(shared, `aws.s3.${name}`);
  const refuse = (message: string, hint: string): Finding[] => [
    { code: 'E_SHARED_DATA', at: location.at, message, hint },
  ];
  if (!isPlaced(shared)) return refuse(...NOWHERE);
  const values = linesText(shared.properties);
  const isOn = (name: string): boolean => has(name) && readKind('truth', values[`aws.s3.${name}`] ?? '') !== 'false';
  if (
    hasKeys(shared) ||
    ['use_instance_profile', 'use_aws_sdk_default_behavior', 'use_web_identity_token_file'].some(isOn)
  )
    return [];
  return refuse(
    'Nothing says how the cluster logs in to the bucket.',
    'Name the variables with its keys: `secrets: { aws.s3.access_key: S3_ACCESS_KEY, aws.s3.secret_key: S3_SECRET_KEY }`.',
  );
}

/**
 * Refuses unknown S3 properties, but only for releases that the list covers. If `checkBucketSettings` recognises a
 * misspelling, its hint wins.
 */
function unknownProperties({ properties, secrets }: Described, version: Placed<string> | undefined): Finding[] {
  if (version === undefined || isAtLeast(version.value, OF_S3_UNTIL)) return [];
  return [...properties, ...secrets]
    .filter(({ name }) => name.startsWith('aws.s3.') && !ofS3.includes(name))
    .map(({ name, key }) => ({
      code: 'E_UNKNOWN_KEY',
      at: key,
      message: `A storage volume has no property \`${name}\`.`,
      hint: 'Delete the line: an FE refuses a volume with it.',
    }));
}

/** A volume that is switched off would leave the cluster without storage. */
const checkEnabled = ({ properties }: Described): Finding[] =>
  properties.flatMap(({ name, value }): Finding[] => {
    if (name !== 'enabled' || valueText(value) === 'true') return [];
    const message = 'A cluster cannot use a storage volume that is not enabled.';
    return [{ code: 'E_SHARED_DATA', at: value.at, message, hint: 'Delete the line.' }];
  });

/** Two descriptions of the storage could contradict each other. */
const inConf = ({ hosts }: Draft, shared: Described): Finding[] =>
  hosts.flatMap(host =>
    storageLines(host).map(line => ({
      code: 'E_SHARED_DATA',
      at: line.key,
      message: `\`${line.name}\` describes the storage a second time.`,
      hint: moveInto(shared, storageLine(line, host)),
    })),
  );

/** Returns the hint for a storage line in `fe_conf`. It says "delete" only if `shared_data` has the same value. */
function moveInto(shared: Described, line: StorageLine | undefined): string {
  const said = 'Delete the line: `location`, `properties` and `secrets` of `shared_data` say it.';
  if (line === undefined) return said;
  if (line.under === 'location') {
    const isSame = shared.location?.value.replace(/\/+$/, '') === line.value.replace(/\/+$/, '');
    return isSame
      ? said
      : `\`shared_data.location\` is not ${line.value}. Write the right one there, then delete this line.`;
  }
  const { under, name, value } = line;
  if (!hasLine(shared, name))
    return `Write \`${name}: ${yamlText(scalarOf(value))}\` under \`shared_data.${under}\`, in place of this line.`;
  const there = linesText(shared.properties)[name];
  if (under === 'secrets' || there === undefined || there === value) return said;
  return `\`${name}\` of \`shared_data\` has another value. Write the right one there, then delete this line.`;
}

/** Returns the nodes that can hold settings of hosts: `defaults`, and each entry of `hosts`. */
const settingsOf = (root: Node): (Node | undefined)[] => [child(root, 'defaults'), ...items(child(root, 'hosts'))];

/** Refuses settings under `be`, because a cluster with `shared_data` has only compute nodes. */
function backends({ root }: Draft): Finding[] {
  return settingsOf(root)
    .map(node => child(node, 'be'))
    .filter((node): node is Node => node !== undefined && text(node)?.value !== 'none')
    .map(node => ({
      code: 'E_SHARED_DATA',
      at: node.at,
      message: 'A cluster with `shared_data` has compute nodes, not BEs.',
      hint: 'Write `mem_limit` under `cn`, the folders for its cache as `cn.cache`, and delete `be`.',
    }));
}

/** Warns of `be: none` at a host that gets a compute node all the same: its writer may want an FE alone. */
function unwantedComputeNodes({ root }: Draft): Finding[] {
  if (child(child(root, 'defaults'), 'cn') !== undefined) return [];
  return items(child(root, 'hosts')).flatMap((entry): Finding[] => {
    const be = text(child(entry, 'be'));
    if (be?.value !== 'none' || child(entry, 'cn') !== undefined) return [];
    const message = 'With `shared_data`, this host gets a compute node although it has `be: none`.';
    const hint = 'Write `cn: none` in its place for a host without one, or `cn: true` to keep it.';
    return [{ code: 'W_SHARED_DATA', at: be.at, message, hint }];
  });
}

/** Refuses ports of BEs, because a compute node would not take them. */
const backendPorts = ({ root }: Draft): Finding[] =>
  settingsOf(root).flatMap(node =>
    bePortNames.flatMap((name): Finding[] => {
      const port = child(child(node, 'ports'), name);
      if (port === undefined) return [];
      const message = `\`${name}\` is here a port of BEs, and a cluster with \`shared_data\` has compute nodes.`;
      return [{ code: 'E_SHARED_DATA', at: port.at, message, hint: 'Write it under `cn.ports`.' }];
    }),
  );

function replicas({ default_replication_num: { value, at } }: Draft): Finding[] {
  if (value === 1) return [];
  const message = `\`default_replication_num\` is ${value}, but on object storage StarRocks writes every tablet once.`;
  return [{ code: 'E_SHARED_DATA', at, message, hint: 'Delete the line: the storage keeps its own copies.' }];
}

function withoutComputeNodes({ hosts, hostsKey }: Draft): Finding[] {
  if (hosts.length === 0 || !areCounted(hosts) || hosts.some(({ be }) => be.length > 0)) return [];
  const message = 'No host has a compute node, so the cluster cannot store data.';
  return [{ code: 'E_NO_BE', at: hostsKey, message, hint: 'Remove `cn: none` from a host or from `defaults`.' }];
}
