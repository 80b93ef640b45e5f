/** Says why an object storage has refused a request or was not reached, and what to do about it. */

import type { BucketKey } from '#compiler/contract/s3-endpoint.ts';
import { redactText } from '../../../base/safe-text/redact.ts';

/** The answer of an object storage to a request. */
export interface StorageAnswer {
  /** Where the request went. */
  readonly url: URL;
  readonly status: number;
  readonly body: string;
  /** The values that the service may repeat in an error, and that no output may show. */
  readonly secrets?: readonly string[];
}

const ENTITIES: Readonly<Record<string, string>> = {
  amp: '&',
  lt: '<',
  gt: '>',
  quot: '"',
  apos: "'",
};

export const unescapeXml = (xml: string): string =>
  xml.replace(/&(?:#(x?[\da-f]+)|(\w+));/gi, (entity, code?: string, name = '') =>
    code === undefined ? (ENTITIES[name] ?? entity) : String.fromCodePoint(Number(`0${code}`)),
  );

/** Masks before it cuts, because a part of a secret cannot be recognised. */
function fieldOf({ body }: StorageAnswer, name: string, secrets: readonly string[] = []): string {
  const text = unescapeXml(new RegExp(`<${name}>([^<]+)`).exec(body)?.[1] ?? '');
  return redactText(text, secrets).slice(0, 300);
}

/** Returns the code of an S3 error, such as `NoSuchBucket`; '' if the answer has none. */
export const storageErrorCode = (answer: StorageAnswer): string => fieldOf(answer, 'Code');

/**
 * Returns the code and message of an S3 error, such as `NoSuchBucket: The specified bucket does not exist`. The rest of
 * the response is left out, because it quotes the request with the access key's id.
 */
export const storageErrorText = (answer: StorageAnswer): string =>
  [storageErrorCode(answer), fieldOf(answer, 'Message', answer.secrets)]
    .filter(part => part !== '')
    .join(': ')
    .replace(/\.$/, '') || 'no reason given';

/** Returns true if a retry may succeed: the service is busy, or has an internal error. */
export const isTransientResponse = (answer: StorageAnswer): boolean =>
  [408, 429, 500, 502, 503, 504].includes(answer.status) ||
  (answer.status >= 400 &&
    /^(RequestTimeout|Throttling|OperationAborted)$/.test(storageErrorCode(answer)));

/** Names the place of a setting. A restore from another cluster can take it from a variable instead of cluster.yaml. */
const placeOf = (key: BucketKey, property: 'properties' | 'secrets', variable: string): string =>
  `under \`${key}.${property}\`${key === 'backup' ? ` (for the backups of another cluster: ${variable})` : ''}`;

const NEEDED_RIGHTS: Readonly<Record<BucketKey, string>> = {
  backup: 'A backup needs to list, read, write and delete there; a restore to list and read.',
  shared_data: 'The cluster needs to list, read, write and delete there.',
};

/** Garage speaks of the scope of the signature, which has the region in it. */
const WRONG_REGION =
  /^(AuthorizationHeaderMalformed: .*(region|unexpected scope)|PermanentRedirect|IllegalLocationConstraint)/;

/** Returns what to do about a refused request. It names the keys only if the answer is about them. */
export function storageRefusalHint(answer: StorageAnswer, key: BucketKey): string {
  const { url, status, body } = answer;
  const code = storageErrorCode(answer);
  const isPlain = url.protocol === 'http:';
  const useTls = `write \`https://\` before the endpoint ${placeOf(key, 'properties', 'RESTORE_ENDPOINT')}`;

  if (isTransientResponse(answer))
    return 'It was asked several times. Run this again when the service works.';
  if (isPlain && /HTTP request.* HTTPS (server|port)/.test(body))
    return `This port takes only TLS: ${useTls}.`;
  if (code === 'NoSuchBucket') return `Create the bucket, or correct \`${key}.location\`.`;

  if (WRONG_REGION.test(storageErrorText(answer))) {
    const region = /^[\w-]+$/.exec(fieldOf(answer, 'Region'))?.[0] ?? 'REGION';
    return `The bucket is in another region. Write \`aws.s3.region: ${region}\` ${placeOf(key, 'properties', 'RESTORE_REGION')}. An endpoint must be of that region too.`;
  }

  if (code === 'RequestTimeTooSkewed')
    return 'Set the clock of the machine that runs this command, or that of the object storage.';
  if (code === 'InvalidObjectState')
    return 'The object is archived. Bring it back, and remove the lifecycle rule that archives objects.';
  if (/Quota|StorageFull/.test(code))
    return 'Free space in the object storage, or raise the quota of the bucket.';

  if (/^(InvalidAccessKeyId|SignatureDoesNotMatch|ExpiredToken|InvalidToken(Id)?)$/.test(code))
    return `Check the keys ${placeOf(key, 'secrets', 'RESTORE_ACCESS_KEY and RESTORE_SECRET_KEY')}.`;

  const isDenied = code === 'AccessDenied' || (code === '' && [401, 403].includes(status));
  if (isDenied)
    return `Check the permissions of the keys, and the policy of the bucket. ${NEEDED_RIGHTS[key]}${isPlain ? ` If the policy demands TLS, ${useTls}.` : ''}`;

  return code === ''
    ? `Check that ${url.origin} is the address of an S3 service, and not of its console or another server.`
    : 'Fix what the object storage reports, and run this again.';
}

/** Returns why no answer came from `endpoint`, as a clause, and what to do about it. */
export function describeConnectionFailure(
  error: unknown,
  endpoint: URL,
  key: BucketKey,
): { readonly reason: string; readonly hint: string } {
  const { code = '', message } = error as NodeJS.ErrnoException;
  const reason = message.replace(/[.:\s]+$/, '');
  const place = placeOf(key, 'properties', 'RESTORE_ENDPOINT');

  // OpenSSL says this when the answer to its greeting is not TLS.
  if (/wrong version number|packet length too long/.test(message))
    return {
      reason: 'the server does not speak TLS on this port',
      hint: `Give it a certificate. Or let the data travel unencrypted: write \`aws.s3.endpoint: http://${endpoint.host}\` ${place}.`,
    };
  if (/CERT/.test(code))
    return { reason, hint: `Renew its certificate, or correct the endpoint ${place}.` };

  const otherScheme = {
    'http:': ' If it takes only TLS, write `https://` before it.',
    'https:': ' If it has no TLS, write `http://` before it.',
  }[endpoint.protocol];
  return {
    reason,
    hint: `Check the endpoint ${place}, and that this machine may connect there.${otherScheme ?? ''}`,
  };
}
