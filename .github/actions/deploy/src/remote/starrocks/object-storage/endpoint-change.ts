/** A new endpoint moves no object, and StarRocks accepts one whose bucket is empty. */
import { lacksScheme, volumeEndpointOf } from '#compiler/contract/s3-endpoint.ts';
import { DeployError, nullOnDeployError } from '../../../base/error.ts';
import type { StorageVolume } from '../../../planner/world/nodes/status-rows.ts';
import type { MachineRoute } from '../cluster-state.ts';
import { whyRunCannotLogIn } from './bucket-health.ts';
import { isSameStorage, objectsInStorage } from './storage-check.ts';
import { atEndpointOf, type VolumeSettings } from './storage-volume.ts';

interface RunningCluster {
  readonly volume: StorageVolume;
  /** True also if that is unknown. */
  readonly mayHaveTables: () => Promise<boolean>;
}

/**
 * Refuses to begin with plain HTTP at an endpoint that does not ask for it. The compiler sees no endpoint under
 * `secrets`, and does not know whether an earlier compile was ever deployed.
 * @param endpointInUse that of the cluster's storage volume; undefined if it has none yet
 * @returns a warning if the cluster already uses this endpoint
 * @throws DeployError E_STORAGE
 */
export function checkEndpointHasScheme(
  declared: VolumeSettings,
  endpointInUse: string | undefined,
): string[] {
  const properties = { ...declared.properties, ...declared.secrets };
  if (!lacksScheme(properties)) return [];

  const hint =
    'Begin `aws.s3.endpoint` with `https://`, or with `http://` for a server without TLS.';
  if (volumeEndpointOf({ ...declared, properties }) === endpointInUse)
    return [
      `The endpoint of ${declared.location} has no scheme, so the tables travel in plain HTTP. ${hint}`,
    ];

  const message = `The endpoint of ${declared.location} does not say whether the tables are encrypted on their way there.`;
  throw new DeployError({ code: 'E_STORAGE', message, hint });
}

/**
 * Checks that the cluster's data is at the declared endpoint, if that is a new one. The old server may be gone, or may
 * have other keys, and that must not block the move.
 * @returns warnings about what could not be checked
 * @throws DeployError E_STORAGE
 */
export async function checkDataIsAtEndpoint(
  route: MachineRoute,
  declared: VolumeSettings,
  { volume, mayHaveTables }: RunningCluster,
  timeoutMs: number,
): Promise<string[]> {
  const endpoint = volumeEndpointOf({
    ...declared,
    properties: { ...declared.properties, ...declared.secrets },
  });
  if (endpoint === (volume.endpoint ?? '')) return [];

  const whyNoLogin = whyRunCannotLogIn(declared);
  if (whyNoLogin !== null)
    return [`The deploy did not check that the data is at the new endpoint: ${whyNoLogin}.`];

  const options = { key: 'shared_data', timeoutMs } as const;
  const old = atEndpointOf(volume, declared);
  const isSame = await nullOnDeployError(isSameStorage(route, declared, old, options));
  if (isSame === true) return [];

  const copied = dataObjects(objectsInStorage(route, declared, options));
  if (isSame === false) {
    const missing = await firstMissing(dataObjects(objectsInStorage(route, old, options)), copied);
    if (missing === null) return [];
    throw notCopiedError(declared, `lacks objects that the old one has, such as ${missing}`);
  }

  const hasObjects = (await copied.next()).done !== true;
  if (hasObjects)
    return [
      'The new endpoint has objects, but the deploy could not list the old one, and so did not check that the copy is complete.',
    ];
  if (await mayHaveTables())
    throw notCopiedError(declared, 'has no object there, although the cluster may have tables');
  return [];
}

/** Leaves out our own test objects, and the markers of folders, which tools for copying skip. */
async function* dataObjects(names: AsyncIterable<string>): AsyncGenerator<string, void> {
  for await (const name of names) if (!/\/$|(?:^|\/)\.starrocks-ha-/.test(name)) yield name;
}

/** Two servers may sort differently. So this keeps the names of the copy that come early, until their originals follow. */
async function firstMissing(
  originals: AsyncIterable<string>,
  copies: AsyncIterator<string, void>,
): Promise<string | null> {
  const early = new Set<string>();
  for await (const name of originals) {
    while (!early.delete(name)) {
      const copy = await copies.next();
      if (copy.done === true || early.size > MAX_EARLY_NAMES) return name;
      early.add(copy.value);
    }
  }
  return null;
}

/** Bounds the memory. With so many further objects in between, the original counts as missing. */
const MAX_EARLY_NAMES = 1_000_000;

const notCopiedError = ({ location }: VolumeSettings, why: string): DeployError =>
  new DeployError({
    code: 'E_STORAGE',
    message: `The endpoint of ${location} was not changed: the new one ${why}.`,
    hint: 'Stop the cluster, copy all objects, and deploy again. Or put the old endpoint back into cluster.yaml.',
  });
