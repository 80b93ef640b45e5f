import { isIpv4 } from '../contract/address.ts';
import type { Finding, Reason } from '../diagnostics/finding.ts';
import { type Line, type Lines, linesText, valueText } from '../schema/settings.ts';
import type { Placed } from '../source/span.ts';
import { inGit, isSurelySecret } from './secret-conf.ts';

interface Addressed {
  readonly location: Placed<string> | undefined;
  readonly properties: Lines;
}

export function checkBucketAddress({ location, properties }: Addressed): Finding[] {
  const [, bucket] = /^s3:\/\/([^/]*)/.exec(location?.value ?? '') ?? [];
  const endpoint = urlOf(linesText(properties)['aws.s3.endpoint'] ?? '');
  return [
    ...(location === undefined ? [] : checkLocation(location, bucket, endpoint)),
    ...properties.flatMap(line => {
      if (valueText(line.value) === '' || isSurelySecret(line)) return [];
      if (line.name.endsWith('.endpoint')) return checkEndpoint(line, bucket);
      return line.name === 'aws.s3.region' ? refused(line.value, wrongRegion(valueText(line.value), endpoint)) : [];
    }),
  ];
}

/** Whether the path after the bucket has `.`, `..` or `//`. Extra slashes at its start or end do not count. */
export const hasUnnamedFolder = (location: string): boolean =>
  /\/\.{1,2}(\/|$)|[^/]\/{2,}[^/]/.test(location.replace(/^\w+:\/\/[^/]*/, ''));

export const UNNAMED_FOLDER = 'The location has a folder that is `.`, `..` or without a name.';

const refused = ({ at }: Pick<Finding, 'at'>, reason: Reason | undefined): Finding[] =>
  reason === undefined ? [] : [{ code: 'E_FORMAT', at, ...reason }];

const KEYS_ELSEWHERE = 'Write it without the login, and name the variables with the keys under `secrets`.';

/** StarRocks takes an endpoint with or without its scheme. */
function urlOf(endpoint: string): URL | undefined {
  const text = endpoint.includes('://') ? endpoint : `http://${endpoint}`;
  return URL.canParse(text) ? new URL(text) : undefined;
}

/** @param bucket undefined for another storage than S3 */
function checkLocation(location: Placed<string>, bucket: string | undefined, endpoint: URL | undefined): Finding[] {
  // Do not parse this as a URL: an S3 secret key may contain a slash.
  if (/^\w+:\/\/[^/:@[]*:(?!\d+\/)[^@]*@/.test(location.value)) return [inGit('location', location.at, KEYS_ELSEWHERE)];
  if (/^\w+:\/\/.*\s/.test(location.value))
    return refused(location, { message: 'The location has a blank.', hint: 'Choose a name without blanks.' });
  if (bucket === undefined) return [];
  const isServer =
    /:\d+$|@|\.amazonaws\.com(\.cn)?$/.test(bucket) ||
    isIpv4(bucket) ||
    (bucket.includes('.') && bucket === endpoint?.hostname);
  if (!isServer) return [];
  return refused(location, {
    message: 'The location names a server where its bucket belongs.',
    hint: 'The location is `s3://BUCKET/FOLDER`. The server goes into `aws.s3.endpoint` under `properties`.',
  });
}

function checkEndpoint({ name, key, value }: Line, bucket: string | undefined): Finding[] {
  const text = valueText(value);
  if (/^(\w+:\/\/)?[^/:@]*:(?!\/\/)[^@]*@/.test(text)) return [inGit(name, key, KEYS_ELSEWHERE)];
  const url = urlOf(text);
  const hint = 'Write the server alone, such as `http://minio.internal:9000`.';
  // A URL parser skips some blanks, and reads `http:/minio` as a server named `http`.
  if (url === undefined || /[\s?#,;]/.test(text) || /^https?$/.test(url.hostname) || !/^https?:$/.test(url.protocol)) {
    const what = /^s3[an]?:/i.test(text)
      ? 'is a bucket, which belongs into `location`'
      : 'is not the URL of one server';
    return refused(value, { message: `\`${name}\` ${what}.`, hint });
  }
  const server = name === 'aws.s3.endpoint' ? withoutBucket(url, bucket) : undefined;
  if (server === undefined) return [];
  const scheme = text.includes('://') ? `${url.protocol}//` : '';
  return refused(value, {
    message: `\`${name}\` has the name of the bucket in it, which StarRocks adds from \`location\`.`,
    hint: `Write \`${scheme}${server}\`.`,
  });
}

/** Returns the server of a URL that has a bucket before its name or behind it, or undefined for any other URL. */
function withoutBucket({ host, pathname }: URL, bucket: string | undefined): string | undefined {
  if (pathname.split('/')[1] === bucket) return host;
  const [, first, server] = /^(.+?)\.((?:s3[.-]|oss-|cos\.|obs\.).+\..+)$/.exec(host) ?? [];
  // The endpoints of AWS PrivateLink begin with the word `bucket`.
  return first === bucket && !host.includes('.vpce.') ? server : undefined;
}

const OF_AWS = /\b(?:[a-z]{2}|eusc)(?:-[a-z]+)+-\d+|\baws-global/;

/** Checks the form of a region: strictly for AWS, and loosely for other services, which choose their own names. */
function wrongRegion(region: string, endpoint: URL | undefined): Reason | undefined {
  const [meant] = OF_AWS.exec(region.toLowerCase().replaceAll('_', '-')) ?? [];
  const isAws = endpoint === undefined || /\.amazonaws\.com(\.cn)?$/.test(endpoint.hostname);
  if (isAws ? meant === region : /^[\w.:-]+$/.test(region)) return undefined;
  return {
    message: `\`${region.slice(0, 60)}\` is not the name of a region${isAws ? ' of AWS' : ''}.`,
    hint:
      meant === undefined
        ? 'Write it in the form of `eu-central-1`. Other services than AWS also need `aws.s3.endpoint`.'
        : `Write \`${meant}\`.`,
  };
}
