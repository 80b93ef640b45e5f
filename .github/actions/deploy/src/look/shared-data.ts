import { holdsSecret, suggestEnvName } from '#compiler/rules/secret-conf.ts';
import type { WrittenHost, WrittenSharedData } from '#compiler/schema/written.ts';
import type { ClusterSurvey } from '../starrocks/cluster-seen.ts';

/** StarRocks shows the secrets that it knows of as asterisks. */
const isSecret = ([name, value]: readonly [string, string]): boolean => /^\*+$/.test(value) || holdsSecret(name, value);

/** Describes the storage volume of a cluster on object storage; null if BEs hold the data. */
export function sharedDataEntry({ volume }: ClusterSurvey, note: (text: string) => void): WrittenSharedData | null {
  if (volume?.known !== true || volume.value === null) return null;
  const { location, properties } = volume.value;
  // StarRocks also shows what is switched off.
  const set = Object.entries(properties).filter(([, value]) => value !== '' && value !== 'false');
  const secrets = set.filter(isSecret).map(([name]) => [name, suggestEnvName(name)] as const);
  const open = set.filter(property => !isSecret(property));
  if (secrets.length > 0)
    note(`give the run the secrets of the storage volume as ${secrets.map(([, name]) => name).join(' and ')}`);
  return {
    location,
    ...(open.length === 0 ? {} : { properties: Object.fromEntries(open) }),
    ...(secrets.length === 0 ? {} : { secrets: Object.fromEntries(secrets) }),
  };
}

/** Leaves out the defaults of a cluster on object storage, where a machine has a compute node and no BE. */
export function asSharedDataHost({ be: _, cn = 'none', ...entry }: WrittenHost): WrittenHost {
  return cn === true ? entry : { ...entry, cn };
}
