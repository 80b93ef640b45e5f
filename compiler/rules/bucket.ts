import { isIpv4 } from '../contract/address.ts';
import { AWS_REGION, isAwsEndpoint } from '../contract/s3-endpoint.ts';
import type { ClusterYamlFinding, MessageAndHint } from '../diagnostics/diagnostic.ts';
import { nearestMatch } from '../diagnostics/nearest.ts';
import { S3_VOLUME_PROPERTIES } from '../releases/known-settings.ts';
import {
  type ConfLine,
  type ConfLines,
  confLinesAsRecord,
  confValueText,
} from '../schema/settings.ts';
import type { Located } from '../source/node.ts';
import { isSurelySecret, plaintextSecretFinding, suggestEnvName } from './secret-detection.ts';
import { checkSecretReferences } from './secret-variables.ts';

/** The settings for object storage under `shared_data` or `backup`, with StarRocks' property names. */
export interface BucketLines {
  readonly location: Located<string> | undefined;
  readonly properties: ConfLines;
  readonly secrets: ConfLines;
}

export const hasBucketProperty = ({ properties, secrets }: BucketLines, name: string): boolean =>
  [...properties, ...secrets].some(line => line.name === name);

export const hasRegionOrEndpoint = (bucket: BucketLines): boolean =>
  hasBucketProperty(bucket, 'aws.s3.region') || hasBucketProperty(bucket, 'aws.s3.endpoint');

export const hasS3Keys = (bucket: BucketLines): boolean =>
  hasBucketProperty(bucket, 'aws.s3.access_key') && hasBucketProperty(bucket, 'aws.s3.secret_key');

export const NO_REGION_OR_ENDPOINT = [
  'The bucket has neither a region nor an endpoint.',
  'Write `aws.s3.region` under `properties`, and outside AWS also `aws.s3.endpoint`.',
] as const;

/**
 * Checks the location, properties and secrets of a bucket under `shared_data` or `backup`.
 * @param owner names the bucket at the start of messages, such as `A storage volume`
 */
export const checkBucketSettings = (bucket: BucketLines, owner: string): ClusterYamlFinding[] => [
  ...bucket.properties
    .filter(isSurelySecret)
    .map(({ name, key }) =>
      plaintextSecretFinding(
        name,
        key,
        `Write \`secrets: { ${name}: ${suggestEnvName(name)} }\` instead.`,
      ),
    ),
  ...checkBucketAddress(bucket),
  ...checkPropertyNames(bucket, owner),
  ...checkSecretReferences(bucket.secrets, bucket.properties, 'properties'),
];

/** Reports misspelt properties now. An FE would refuse them only after the cluster is already running. */
const checkPropertyNames = (bucket: BucketLines, owner: string): ClusterYamlFinding[] =>
  [...bucket.properties, ...bucket.secrets].flatMap(({ name, key }): ClusterYamlFinding[] => {
    const intended = S3_VOLUME_PROPERTIES.includes(name) ? undefined : propertyLike(name);
    const refuse = (hint: string): ClusterYamlFinding[] => [
      { code: 'E_UNKNOWN_KEY', at: key, message: `${owner} has no property \`${name}\`.`, hint },
    ];

    if (/^(aws[._]s3[._])?(bucket(_name)?|path)$/.test(name))
      return refuse('The bucket and its folder belong in `location`: `s3://BUCKET/FOLDER`.');
    if (intended === undefined) return [];

    return refuse(
      hasBucketProperty(bucket, intended)
        ? `Delete the line: \`${intended}\` is there too.`
        : `Write \`${intended}\`.`,
    );
  });

/** Returns `aws.s3.region` for `aws_s3_region`, and every other name as it is. */
export const volumePropertyName = (key: string): string =>
  key.replace(/^(aws|azure|gcp)_(s3|blob|adls2|gcs)_/, '$1.$2.');

/** Finds the property that is meant by `aws_s3_region` (its name in fe.conf), `aws.s3.use_ssl` or `aws.s3.regoin`. */
export function propertyLike(name: string): string | undefined {
  const dotted = volumePropertyName(name);
  if (!dotted.startsWith('aws.s3.')) return dotted === name ? undefined : dotted;
  if (S3_VOLUME_PROPERTIES.includes(dotted)) return dotted;

  const switchName = dotted.replace(/^aws\.s3\.((use|enable)_)?/, '');
  return (
    S3_VOLUME_PROPERTIES.find(property => property.endsWith(`.enable_${switchName}`)) ??
    nearestMatch(dotted, S3_VOLUME_PROPERTIES, 2)
  );
}

interface BucketAddressLines {
  readonly location: Located<string> | undefined;
  readonly properties: ConfLines;
}

function checkBucketAddress({ location, properties }: BucketAddressLines): ClusterYamlFinding[] {
  const [, bucket] = /^s3:\/\/([^/]*)/.exec(location?.value ?? '') ?? [];
  const endpoint = parseEndpoint(confLinesAsRecord(properties)['aws.s3.endpoint'] ?? '');

  return [
    ...(location === undefined ? [] : checkLocation(location, bucket, endpoint)),
    ...properties.flatMap(line => {
      if (confValueText(line.value) === '' || isSurelySecret(line)) return [];
      if (line.name.endsWith('.endpoint')) return checkEndpoint(line, bucket);
      if (line.name !== 'aws.s3.region') return [];
      return formatError(line.value, whyRegionIsWrong(confValueText(line.value), endpoint));
    }),
  ];
}

/** Whether the path after the bucket has `.`, `..` or `//`. Extra slashes at its start or end do not count. */
export const hasDotOrEmptyPathSegment = (location: string): boolean =>
  /\/\.{1,2}(\/|$)|[^/]\/{2,}[^/]/.test(location.replace(/^\w+:\/\/[^/]*/, ''));

export const BAD_PATH_SEGMENT_MESSAGE =
  'The location has a folder that is `.`, `..` or without a name.';

const formatError = (
  { at }: Pick<ClusterYamlFinding, 'at'>,
  reason: MessageAndHint | undefined,
): ClusterYamlFinding[] => (reason === undefined ? [] : [{ code: 'E_FORMAT', at, ...reason }]);

const LOGIN_IN_URL_HINT =
  'Write it without the login, and name the variables with the keys under `secrets`.';

/** Parses an S3 endpoint as a URL. The scheme is optional, as it is for StarRocks. */
function parseEndpoint(endpoint: string): URL | undefined {
  const text = endpoint.includes('://') ? endpoint : `http://${endpoint}`;
  return URL.canParse(text) ? new URL(text) : undefined;
}

/**
 * Checks the location of a bucket or storage volume.
 * @param bucket undefined for another storage than S3
 */
function checkLocation(
  location: Located<string>,
  bucket: string | undefined,
  endpoint: URL | undefined,
): ClusterYamlFinding[] {
  // Do not parse this as a URL: an S3 secret key may contain a slash.
  if (/^\w+:\/\/[^/:@[]*:(?!\d+\/)[^@]*@/.test(location.value))
    return [plaintextSecretFinding('location', location.at, LOGIN_IN_URL_HINT)];
  if (/^\w+:\/\/.*\s/.test(location.value))
    return formatError(location, {
      message: 'The location has a space.',
      hint: 'Choose a name without spaces.',
    });

  const [placeholder] = /<[^>]*>/.exec(location.value) ?? [];
  if (placeholder !== undefined)
    return formatError(location, {
      message: `\`${placeholder.slice(0, 60)}\` is a placeholder.`,
      hint: 'Write your own name in its place.',
    });

  if (bucket === undefined) return [];
  const isServer =
    /:\d+$|@|\.amazonaws\.com(\.cn)?$/.test(bucket) ||
    isIpv4(bucket) ||
    (bucket.includes('.') && bucket === endpoint?.hostname);
  if (!isServer) return [];

  return formatError(location, {
    message: 'The location names a server where its bucket belongs.',
    hint: 'The location is `s3://BUCKET/FOLDER`. The server goes into `aws.s3.endpoint` under `properties`.',
  });
}

function checkEndpoint(
  { name, key, value }: ConfLine,
  bucket: string | undefined,
): ClusterYamlFinding[] {
  const text = confValueText(value);
  if (/^(\w+:\/\/)?[^/:@]*:(?!\/\/)[^@]*@/.test(text))
    return [plaintextSecretFinding(name, key, LOGIN_IN_URL_HINT)];

  const url = parseEndpoint(text);
  const hint = 'Write the server alone, such as `http://minio.internal:9000`.';
  // A URL parser skips some blanks, and reads `http:/minio` as a server named `http`.
  const isServerUrl =
    url !== undefined &&
    !/[\s?#,;]/.test(text) &&
    !/^https?$/.test(url.hostname) &&
    /^https?:$/.test(url.protocol);
  if (!isServerUrl) {
    const why = /^s3[an]?:/i.test(text)
      ? 'is a bucket, which belongs in `location`'
      : 'is not the URL of one server';
    return formatError(value, { message: `\`${name}\` ${why}.`, hint });
  }

  const server = name === 'aws.s3.endpoint' ? serverWithoutBucket(url, bucket) : undefined;
  const isConsolePage =
    server === undefined && /^\/(browser|login|buckets)(\/|$)/.test(url.pathname);
  if (isConsolePage)
    return formatError(value, {
      message: `\`${name}\` is a page of the console of a storage server, not its API.`,
      hint: 'Write the address of the API, without a path. MinIO has it on port 9000, and the console on 9001.',
    });
  if (server === undefined) return [];

  const scheme = text.includes('://') ? `${url.protocol}//` : '';
  return formatError(value, {
    message: `\`${name}\` has the name of the bucket in it, which StarRocks adds from \`location\`.`,
    hint: `Write \`${scheme}${server}\`.`,
  });
}

/**
 * If an endpoint URL contains the bucket's name, as a subdomain or as the first folder, returns the server without it.
 * Otherwise returns undefined.
 */
function serverWithoutBucket(
  { host, pathname }: URL,
  bucket: string | undefined,
): string | undefined {
  if (pathname.split('/')[1] === bucket) return host;

  const [, subdomain, server] = /^(.+?)\.((?:s3[.-]|oss-|cos\.|obs\.).+\..+)$/.exec(host) ?? [];
  // Exempt AWS PrivateLink endpoints (`.vpce.`): they begin with the literal word `bucket`, not with a bucket's name.
  return subdomain === bucket && !host.includes('.vpce.') ? server : undefined;
}

/** Checks the form of a region: strictly for AWS, and loosely for other services, which choose their own names. */
function whyRegionIsWrong(region: string, endpoint: URL | undefined): MessageAndHint | undefined {
  const [awsRegion] = AWS_REGION.exec(region.toLowerCase().replaceAll('_', '-')) ?? [];
  const isAws = endpoint === undefined || isAwsEndpoint(endpoint.hostname);
  const isValid = isAws ? awsRegion === region : /^[\w.:-]+$/.test(region);
  if (isValid) return undefined;

  return {
    message: `\`${region.slice(0, 60)}\` is not the name of a region${isAws ? ' of AWS' : ''}.`,
    hint:
      awsRegion === undefined
        ? 'Write it in the form of `eu-central-1`. Providers other than AWS also need `aws.s3.endpoint`.'
        : `Write \`${awsRegion}\`.`,
  };
}
