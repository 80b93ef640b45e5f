/** Interprets the endpoint of a bucket, for the compiler and for the requests of a run. */

/** StarRocks' properties of a bucket, by name. */
type Properties = Readonly<Record<string, string>>;

/** The key of cluster.yaml that describes a bucket. */
export type BucketKey = 'shared_data' | 'backup';

/** Matches the name of a region of AWS, anywhere in a text. */
export const AWS_REGION = /\b(?:[a-z]{2}|eusc)(?:-[a-z]+)+-\d+|\baws-global/;

/** Matches a host of S3, and captures its part from `s3` on. A load balancer (`elb`) may have any name. */
const AWS_S3_HOST =
  /(?:^|[./])(s3(?:[.-][a-z0-9.-]+)?)(?<!\.elb(?:\.[a-z0-9-]+)?)\.amazonaws\.(?:com|com\.cn|eu)(?::\d+)?(?:\/|$)/;

/** Returns the domain of AWS' services in a region. China and the European Sovereign Cloud have their own. */
export function awsDomainOf(region: string): string {
  if (region.startsWith('cn-')) return `${region}.amazonaws.com.cn`;
  if (region.startsWith('eusc-')) return `${region}.amazonaws.eu`;
  return `${region}.amazonaws.com`;
}

/** Whether an endpoint, with or without a scheme, is AWS' own S3. */
export const isAwsEndpoint = (endpoint: string): boolean =>
  AWS_S3_HOST.test(endpoint.toLowerCase());

/** With `true`, StarRocks names the bucket in the path of a request, and with `false` in the host name. */
export const PATH_STYLE = 'aws.s3.enable_path_style_access';

/**
 * Returns the properties for a bucket that has answered at a path-style address, and may have no host name of its own.
 * AWS requires the bucket's name in the host name, and a style that the properties name stays.
 */
export function withPathStyle(properties: Properties): Properties {
  const endpoint = properties['aws.s3.endpoint'];
  if (!endpoint || isAwsEndpoint(endpoint)) return properties;

  return { [PATH_STYLE]: 'true', ...properties };
}

/**
 * Returns the region that the properties name, or else the one in an endpoint of AWS. Returns undefined for a global
 * endpoint such as `s3.amazonaws.com`, and for another service.
 */
export function s3RegionOf({
  'aws.s3.region': region,
  'aws.s3.endpoint': endpoint = '',
}: Properties): string | undefined {
  if (region) return region;

  const s3Host = AWS_S3_HOST.exec(endpoint.toLowerCase())?.[1] ?? '';
  return AWS_REGION.exec(s3Host)?.[0];
}

/** Returns the scheme that the endpoint or `aws.s3.enable_ssl` names; undefined if neither does. */
function declaredScheme(properties: Properties): string | undefined {
  const written = /^(https?):\/\//i.exec(properties['aws.s3.endpoint'] ?? '')?.[1]?.toLowerCase();
  if (written !== undefined) return written;

  const ssl = properties['aws.s3.enable_ssl']?.toLowerCase();
  if (ssl === 'true') return 'https';
  return ssl === 'false' ? 'http' : undefined;
}

/** Whether the properties name an endpoint, and leave open whether it has TLS. */
export const lacksScheme = (properties: Properties): boolean =>
  Boolean(properties['aws.s3.endpoint']) && declaredScheme(properties) === undefined;

/**
 * A backup is encrypted unless cluster.yaml says otherwise. Under `shared_data`, only a cluster that has had its
 * endpoint since 0.11.0 or earlier may lack the scheme, and its nodes use HTTP.
 */
const DEFAULT_SCHEME: Readonly<Record<BucketKey, string>> = {
  backup: 'https',
  shared_data: 'http',
};

/**
 * Returns the properties as StarRocks and this program use them.
 * - The endpoint has a scheme. Without one, FEs (Hadoop's S3A) and the other nodes would choose different ones.
 * - An endpoint of AWS gives the region if none is named. StarRocks would sign for us-east-1, which AWS refuses.
 */
export function resolveS3Endpoint(properties: Properties, key: BucketKey): Properties {
  const endpoint = properties['aws.s3.endpoint'];
  if (!endpoint) return properties;

  const region = s3RegionOf(properties);
  const scheme = declaredScheme(properties) ?? DEFAULT_SCHEME[key];
  return {
    ...properties,
    'aws.s3.endpoint': endpoint.replace(/^(?!https?:\/\/)/i, `${scheme}://`),
    ...(region && { 'aws.s3.region': region }),
  };
}

/** The property that names the server, by the scheme of a location. */
export const ENDPOINT_PROPERTIES: Properties = {
  s3: 'aws.s3.endpoint',
  azblob: 'azure.blob.endpoint',
  adls2: 'azure.adls2.endpoint',
  gs: 'gcp.gcs.endpoint',
};

export const endpointPropertyOf = (location: string): string =>
  ENDPOINT_PROPERTIES[location.replace(/:.*/s, '')] ?? '';

/** Returns the endpoint as a storage volume gets it; '' for the provider's default. */
export const volumeEndpointOf = ({
  location,
  properties,
}: {
  readonly location: string;
  readonly properties: Properties;
}): string => resolveS3Endpoint(properties, 'shared_data')[endpointPropertyOf(location)] ?? '';
