import { isIpv4 } from '../contract/address.ts';
import type { MessageAndHint, SourceFinding } from '../diagnostics/finding.ts';
import { type ConfLine, type ConfLines, confLinesAsRecord, confValueText } from '../schema/settings.ts';
import type { Located } from '../source/span.ts';
import { isSurelySecret, secretInGitFinding } from './secret-conf.ts';

interface Addressed {
  readonly location: Located<string> | undefined;
  readonly properties: ConfLines;
}

export function checkBucketAddress({ location, properties }: Addressed): SourceFinding[] {
  const [, bucket] = /^s3:\/\/([^/]*)/.exec(location?.value ?? '') ?? [];
  const endpoint = urlOf(confLinesAsRecord(properties)['aws.s3.endpoint'] ?? '');
  return [
    ...(location === undefined ? [] : checkLocation(location, bucket, endpoint)),
    ...properties.flatMap(line => {
      if (confValueText(line.value) === '' || isSurelySecret(line)) return [];
      if (line.name.endsWith('.endpoint')) return checkEndpoint(line, bucket);
      return line.name === 'aws.s3.region'
        ? formatError(line.value, wrongRegion(confValueText(line.value), endpoint))
        : [];
    }),
  ];
}

/** Whether the path after the bucket has `.`, `..` or `//`. Extra slashes at its start or end do not count. */
export const hasUnnamedFolder = (location: string): boolean =>
  /\/\.{1,2}(\/|$)|[^/]\/{2,}[^/]/.test(location.replace(/^\w+:\/\/[^/]*/, ''));

export const UNNAMED_FOLDER_MESSAGE = 'The location has a folder that is `.`, `..` or without a name.';

const formatError = ({ at }: Pick<SourceFinding, 'at'>, reason: MessageAndHint | undefined): SourceFinding[] =>
  reason === undefined ? [] : [{ code: 'E_FORMAT', at, ...reason }];

const LOGIN_IN_URL_HINT = 'Write it without the login, and name the variables with the keys under `secrets`.';

/** StarRocks takes an endpoint with or without its scheme. */
function urlOf(endpoint: string): URL | undefined {
  const text = endpoint.includes('://') ? endpoint : `http://${endpoint}`;
  return URL.canParse(text) ? new URL(text) : undefined;
}

/** @param bucket undefined for another storage than S3 */
function checkLocation(
  location: Located<string>,
  bucket: string | undefined,
  endpoint: URL | undefined,
): SourceFinding[] {
  // Do not parse this as a URL: an S3 secret key may contain a slash.
  if (/^\w+:\/\/[^/:@[]*:(?!\d+\/)[^@]*@/.test(location.value))
    return [secretInGitFinding('location', location.at, LOGIN_IN_URL_HINT)];
  if (/^\w+:\/\/.*\s/.test(location.value))
    return formatError(location, { message: 'The location has a blank.', hint: 'Choose a name without blanks.' });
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

function checkEndpoint({ name, key, value }: ConfLine, bucket: string | undefined): SourceFinding[] {
  const text = confValueText(value);
  if (/^(\w+:\/\/)?[^/:@]*:(?!\/\/)[^@]*@/.test(text)) return [secretInGitFinding(name, key, LOGIN_IN_URL_HINT)];
  const url = urlOf(text);
  const hint = 'Write the server alone, such as `http://minio.internal:9000`.';
  // A URL parser skips some blanks, and reads `http:/minio` as a server named `http`.
  if (url === undefined || /[\s?#,;]/.test(text) || /^https?$/.test(url.hostname) || !/^https?:$/.test(url.protocol)) {
    const what = /^s3[an]?:/i.test(text)
      ? 'is a bucket, which belongs into `location`'
      : 'is not the URL of one server';
    return formatError(value, { message: `\`${name}\` ${what}.`, hint });
  }
  const server = name === 'aws.s3.endpoint' ? withoutBucket(url, bucket) : undefined;
  if (server === undefined) return [];
  const scheme = text.includes('://') ? `${url.protocol}//` : '';
  return formatError(value, {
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

const AWS_REGION = /\b(?:[a-z]{2}|eusc)(?:-[a-z]+)+-\d+|\baws-global/;

/** Checks the form of a region: strictly for AWS, and loosely for other services, which choose their own names. */
function wrongRegion(region: string, endpoint: URL | undefined): MessageAndHint | undefined {
  const [meant] = AWS_REGION.exec(region.toLowerCase().replaceAll('_', '-')) ?? [];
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
