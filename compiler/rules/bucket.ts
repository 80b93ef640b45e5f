import type { SourceFinding } from '../diagnostics/finding.ts';
import { nearestMatch } from '../diagnostics/nearest.ts';
import { S3_VOLUME_PROPERTIES } from '../releases/volume-properties.ts';
import type { ConfLines } from '../schema/settings.ts';
import type { Located } from '../source/span.ts';
import { checkBucketAddress } from './bucket-address.ts';
import { checkSecretReferences } from './conf-secrets.ts';
import { isSurelySecret, secretInGitFinding, suggestEnvName } from './secret-conf.ts';
import { volumePropertyName } from './storage-conf.ts';

/** The settings for object storage under `shared_data` or `backup`, with StarRocks' property names. */
interface BucketLines {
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
  'Write `aws.s3.region` under `properties`, and for other services than AWS also `aws.s3.endpoint`.',
] as const;

/** @param owner the subject of messages, such as `A storage volume` */
export const checkBucketSettings = (bucket: BucketLines, owner: string): SourceFinding[] => [
  ...bucket.properties
    .filter(isSurelySecret)
    .map(({ name, key }) =>
      secretInGitFinding(name, key, `Write \`secrets: { ${name}: ${suggestEnvName(name)} }\` instead.`),
    ),
  ...checkBucketAddress(bucket),
  ...checkPropertyNames(bucket, owner),
  ...checkSecretReferences(bucket.secrets, bucket.properties, 'properties'),
];

/** Reports misspelt properties now. An FE would refuse them only after the cluster is already running. */
const checkPropertyNames = (bucket: BucketLines, owner: string): SourceFinding[] =>
  [...bucket.properties, ...bucket.secrets].flatMap(({ name, key }): SourceFinding[] => {
    const meant = S3_VOLUME_PROPERTIES.includes(name) ? undefined : propertyLike(name);
    const refuse = (hint: string): SourceFinding[] => [
      { code: 'E_UNKNOWN_KEY', at: key, message: `${owner} has no property \`${name}\`.`, hint },
    ];
    if (/^(aws[._]s3[._])?(bucket(_name)?|path)$/.test(name))
      return refuse('The bucket and its folder belong into `location`: `s3://BUCKET/FOLDER`.');
    if (meant === undefined) return [];
    return refuse(
      hasBucketProperty(bucket, meant) ? `Delete the line: \`${meant}\` is there too.` : `Write \`${meant}\`.`,
    );
  });

/** Finds the property that is meant by `aws_s3_region` (its name in fe.conf), `aws.s3.use_ssl` or `aws.s3.regoin`. */
function propertyLike(name: string): string | undefined {
  const dotted = volumePropertyName(name);
  if (!dotted.startsWith('aws.s3.')) return dotted === name ? undefined : dotted;
  if (S3_VOLUME_PROPERTIES.includes(dotted)) return dotted;
  const switched = dotted.replace(/^aws\.s3\.((use|enable)_)?/, '');
  return (
    S3_VOLUME_PROPERTIES.find(one => one.endsWith(`.enable_${switched}`)) ??
    nearestMatch(dotted, S3_VOLUME_PROPERTIES, 2)
  );
}
