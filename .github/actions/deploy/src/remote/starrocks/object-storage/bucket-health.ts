import { joinWithAnd } from '#compiler/base/message-text.ts';
import type { BucketFacts } from '#compiler/health/health-check.ts';
import { DeployError } from '../../../base/error.ts';
import type { StorageVolume } from '../../../planner/world/nodes/status-rows.ts';
import type { MachineRoute } from '../cluster-state.ts';
import { iamRoleOf } from './object-storage.ts';
import { RunnerLimitError } from './runner-limits.ts';
import { checkServiceAnswers, checkStorage, objectsInStorage } from './storage-check.ts';
import { atEndpointOf, type VolumeSettings } from './storage-volume.ts';

/** Says why a run cannot log in to the storage as these settings do, in a clause; null if it can. */
export function whyRunCannotLogIn(settings: VolumeSettings): string | null {
  const { location, properties, secrets, variables = {} } = settings;
  if (!location.startsWith('s3://')) return 'this program can log in only to S3';
  if (secrets === null) return `this run needs ${joinWithAnd(Object.values(variables))} for that`;

  const hasMachineLogin = Object.entries(properties).some(
    ([name, value]) => name.startsWith('aws.s3.use_') && value !== 'false',
  );
  return hasMachineLogin || iamRoleOf(settings) !== undefined
    ? 'the nodes log in with the credentials of their machines'
    : null;
}

function whyKeysProveNothing(volume: StorageVolume | null | undefined): string | null {
  if (!volume) return 'no leader has told which keys the cluster uses';
  return volume.keys_of_run === undefined
    ? null
    : 'the keys of this run are not those of the last deploy';
}

/** Asks the bucket that the cluster uses now. Other keys than the cluster's prove nothing, so it then asks without any. */
export async function readBucketHealth(
  route: MachineRoute,
  declared: VolumeSettings,
  volume: StorageVolume | null | undefined,
  { access, timeoutMs }: { readonly access: 'read' | 'write'; readonly timeoutMs: number },
): Promise<BucketFacts> {
  const settings = volume
    ? { ...atEndpointOf(volume, declared), location: volume.location }
    : declared;
  const options = { key: 'shared_data', timeoutMs } as const;
  const whyNoLogin = whyRunCannotLogIn(settings) ?? whyKeysProveNothing(volume);

  try {
    if (whyNoLogin !== null) await checkServiceAnswers(route, settings, options);
    else await objectsInStorage(route, settings, options, 1).next();
    if (whyNoLogin === null && access === 'write') await checkStorage(route, settings, options);
  } catch (error) {
    if (!(error instanceof DeployError)) throw error;

    const { problem } = error;
    if (problem.code === 'E_STORAGE' && !(error instanceof RunnerLimitError))
      return { failure: problem, untested: null };
    return {
      failure: null,
      untested: `The bucket was not tested. ${problem.message} ${problem.hint}`,
    };
  }

  return {
    failure: null,
    untested: whyNoLogin && `The cluster's login to its bucket was not tested: ${whyNoLogin}.`,
  };
}
