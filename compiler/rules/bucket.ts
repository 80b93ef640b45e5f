import type { Finding } from '../diagnostics/finding.ts';
import { nearest } from '../diagnostics/nearest.ts';
import { ofS3 } from '../releases/volume-properties.ts';
import type { Lines } from '../schema/settings.ts';
import type { Placed } from '../source/span.ts';
import { checkBucketAddress } from './bucket-address.ts';
import { checkSecrets } from './conf-secrets.ts';
import { inGit, isSurelySecret, variableFor } from './secret-conf.ts';
import { propertyOf } from './storage-conf.ts';

/** The settings for object storage under `shared_data` or `backup`, with StarRocks' property names. */
interface BucketLines {
  readonly location: Placed<string> | undefined;
  readonly properties: Lines;
  readonly secrets: Lines;
}

export const hasLine = ({ properties, secrets }: BucketLines, name: string): boolean =>
  [...properties, ...secrets].some(line => line.name === name);

export const isPlaced = (bucket: BucketLines): boolean =>
  hasLine(bucket, 'aws.s3.region') || hasLine(bucket, 'aws.s3.endpoint');

export const hasKeys = (bucket: BucketLines): boolean =>
  hasLine(bucket, 'aws.s3.access_key') && hasLine(bucket, 'aws.s3.secret_key');

export const NOWHERE = [
  'The bucket has neither a region nor an endpoint.',
  'Write `aws.s3.region` under `properties`, and for other services than AWS also `aws.s3.endpoint`.',
] as const;

/** @param owner the subject of messages, such as `A storage volume` */
export const checkBucketLines = (bucket: BucketLines, owner: string): Finding[] => [
  ...bucket.properties
    .filter(isSurelySecret)
    .map(({ name, key }) => inGit(name, key, `Write \`secrets: { ${name}: ${variableFor(name)} }\` instead.`)),
  ...checkBucketAddress(bucket),
  ...misspelt(bucket, owner),
  ...checkSecrets(bucket.secrets, bucket.properties, 'properties'),
];

/** Reports misspelt properties now. An FE would refuse them only after the cluster is already running. */
const misspelt = (bucket: BucketLines, owner: string): Finding[] =>
  [...bucket.properties, ...bucket.secrets].flatMap(({ name, key }): Finding[] => {
    const meant = ofS3.includes(name) ? undefined : propertyLike(name);
    const refuse = (hint: string): Finding[] => [
      { code: 'E_UNKNOWN_KEY', at: key, message: `${owner} has no property \`${name}\`.`, hint },
    ];
    if (/^(aws[._]s3[._])?(bucket(_name)?|path)$/.test(name))
      return refuse('The bucket and its folder belong into `location`: `s3://BUCKET/FOLDER`.');
    if (meant === undefined) return [];
    return refuse(hasLine(bucket, meant) ? `Delete the line: \`${meant}\` is there too.` : `Write \`${meant}\`.`);
  });

/** Finds the property that is meant by `aws_s3_region` (its name in fe.conf), `aws.s3.use_ssl` or `aws.s3.regoin`. */
function propertyLike(name: string): string | undefined {
  const dotted = propertyOf(name);
  if (!dotted.startsWith('aws.s3.')) return dotted === name ? undefined : dotted;
  if (ofS3.includes(dotted)) return dotted;
  const switched = dotted.replace(/^aws\.s3\.((use|enable)_)?/, '');
  return ofS3.find(one => one.endsWith(`.enable_${switched}`)) ?? nearest(dotted, ofS3, 2);
}
