/*
 * How root has a password from the first moment of a cluster
 *
 * StarRocks has no setting for root's first password, and an FE listens on all addresses. But before it opens a port, an
 * FE loads `image.0` if that file exists, and keeps its defaults for each block that the image lacks
 * (GlobalStateMgr.loadImage). So the first FE starts with an image that holds nothing but root and a password hash.
 *
 * Other FEs never copy `image.0`, and would have an open root. They do replay the journal. So the image holds only a
 * bootstrap password, and the step "set root's password" writes the real one into the journal before another FE joins.
 * A run that still logs in with the bootstrap password knows that this step is open.
 */
import { createHmac } from 'node:crypto';
import { crc32 } from 'node:zlib';
import { passwordHash } from '../../../base/safe-text/password-hash.ts';
import { ROOT_USER } from '../../../planner/world/nodes/placement.ts';

/** Derives the bootstrap password from the real one, so that the run after a killed one knows it too. */
export const bootstrapPasswordOf = (password: string): string =>
  createHmac('sha256', password).update('starrocks-ha bootstrap').digest('hex');

/** StarRocksFEMetaVersion.VERSION_CURRENT, from 3.3 to 4.2. */
const META_VERSION = 4;
/** SRMetaBlockID.AUTHENTICATION_MGR */
const AUTHENTICATION_BLOCK = 19;

function int32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(value);
  return bytes;
}

const json = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));

const withLength = (bytes: Buffer): Buffer => Buffer.concat([int32(bytes.length), bytes]);

/** Returns the JSON values of the block, after its header (AuthenticationMgr.saveV2). */
function authenticationBlock(hash: string, userCount: unknown): Buffer[] {
  const values = [
    { m: { [ROOT_USER]: {} } },
    userCount,
    { user: ROOT_USER, host: '%', isDomain: false },
    { p: [...Buffer.from(hash)], a: 'MYSQL_NATIVE_PASSWORD', h: '%', u: ROOT_USER },
  ];
  return [{ i: { i: AUTHENTICATION_BLOCK }, nj: values.length }, ...values].map(json);
}

/**
 * Returns the files of the first image, by their path below `meta/image`. It has both formats: the first releases of 3.3
 * read only `image.0`, and later ones only `v2/image.0` (ImageLoader).
 */
export function firstImageFiles(password: string): ReadonlyMap<string, Buffer> {
  const hash = passwordHash(bootstrapPasswordOf(password));
  // `beid` is the last id that is in use. An FE ignores one below its own first id.
  const header = Buffer.concat([int32(META_VERSION), withLength(json({ beid: 0 }))]);

  const blockV1 = Buffer.concat(authenticationBlock(hash, 1).map(withLength));
  const imageV2 = Buffer.concat([header, ...authenticationBlock(hash, { v: 1 })]);
  return new Map([
    ['image.0', Buffer.concat([header, blockV1, withLength(json({ c: crc32(blockV1) }))])],
    ['v2/image.0', imageV2],
    ['v2/checksum.0', Buffer.from(String(crc32(imageV2)))],
  ]);
}

/** Returns the first image as fe-entrypoint.sh reads it: for each file, a line with its path and its bytes in base64. */
export const firstImageText = (password: string): string =>
  [...firstImageFiles(password)]
    .map(([path, bytes]) => `${path} ${bytes.toString('base64')}`)
    .join('\n');
