import { DeployError } from '../error.ts';
import {
  isTransientResponse,
  type StorageKeys,
  type StorageResponse,
  type StorageService,
  storageErrorText,
  storageKeysOf,
} from './object-storage.ts';
import { MACHINE_LOGIN_PROPERTIES, type VolumeSettings } from './storage-volume.ts';

const allProperties = ({ properties, secrets }: VolumeSettings): Readonly<Record<string, string>> => ({
  ...properties,
  ...secrets,
});

export const iamRoleOf = (settings: VolumeSettings): string | undefined =>
  allProperties(settings)['aws.s3.iam_role_arn'] || undefined;

/**
 * Returns true if StarRocks uses the machines' own credentials. Only this program then uses the keys of cluster.yaml.
 */
export const usesMachineCredentials = ({ properties }: VolumeSettings): boolean =>
  Object.keys(MACHINE_LOGIN_PROPERTIES).some(name => properties[name] === 'true');

/** The keys of a role last an hour. */
const RENEWED_AFTER_MS = 30 * 60_000;

/** Logs in to a bucket as StarRocks does with the same keys: directly, or by assuming a role with them. */
export class BucketLogin {
  readonly #settings: VolumeSettings;
  #taken: { readonly keys: StorageKeys; readonly at: number } | null = null;

  constructor(settings: VolumeSettings) {
    this.#settings = settings;
  }

  /**
   * Returns the keys that sign the next request; null if the run has none.
   * @throws DeployError E_STORAGE if the role is refused; Error if another try may succeed
   */
  async keys(service: StorageService): Promise<StorageKeys | null> {
    const own = storageKeysOf(this.#settings);
    const role = iamRoleOf(this.#settings);
    if (own === null || role === undefined || usesMachineCredentials(this.#settings)) return own;
    if (this.#taken === null || Date.now() - this.#taken.at > RENEWED_AFTER_MS)
      this.#taken = { keys: await assumeRole(service, role, own, allProperties(this.#settings)), at: Date.now() };
    return this.#taken.keys;
  }
}

/** AssumeRole of AWS STS, with the properties that StarRocks reads for it (AwsCloudCredential.java). */
async function assumeRole(
  service: StorageService,
  role: string,
  own: StorageKeys,
  properties: Readonly<Record<string, string>>,
): Promise<StorageKeys> {
  const { 'aws.s3.sts.endpoint': named, 'aws.s3.external_id': external } = properties;
  const region = properties['aws.s3.sts.region'] || own.region;
  const endpoint = named || `sts.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`;
  const form = new URLSearchParams({
    Action: 'AssumeRole',
    Version: '2011-06-15',
    RoleArn: role,
    RoleSessionName: 'starrocks-ha',
    ...(external && { ExternalId: external }),
  });
  const answer: StorageResponse = await service.send({
    method: 'POST',
    service: 'sts',
    body: form.toString(),
    keys: { ...own, region },
    url: new URL(endpoint.replace(/^(?!https?:\/\/)/i, 'https://')),
  });
  const [accessKeyId, secretAccessKey, sessionToken] = ['AccessKeyId', 'SecretAccessKey', 'SessionToken'].map(
    name => new RegExp(`<${name}>([^<]+)<`).exec(answer.body)?.[1],
  );
  if (accessKeyId && secretAccessKey && sessionToken)
    return { accessKeyId, secretAccessKey, sessionToken, region: own.region };
  const said = `${endpoint} answers ${answer.status} (${storageErrorText(answer)})`;
  if (isTransientResponse(answer)) throw new Error(said);
  throw new RoleRefusedError({
    code: 'E_STORAGE',
    message: `The keys of the bucket cannot take the role ${role}: ${said}.`,
    hint: 'Check that the role trusts the owner of these keys, and `aws.s3.external_id`.',
  });
}

/** STS refuses the role, and a retry would not help. */
export class RoleRefusedError extends DeployError {}
