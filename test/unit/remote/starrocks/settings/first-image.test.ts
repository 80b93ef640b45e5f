import { crc32 } from 'node:zlib';
import { expect, test } from 'vitest';
import { passwordHash } from '#deploy/base/safe-text/password-hash.ts';
import {
  bootstrapPasswordOf,
  firstImageFiles,
} from '#deploy/remote/starrocks/settings/first-image.ts';

const files = firstImageFiles('sesame');
const file = (path: string): Buffer => files.get(path) ?? expect.unreachable(path);

const HEADER = '\0\0\0\x04\0\0\0\x0a{"beid":0}';
const hashBytes = [...Buffer.from(passwordHash(bootstrapPasswordOf('sesame')))];
const blockWith = (userCount: string): string[] => [
  '{"i":{"i":19},"nj":4}',
  '{"m":{"root":{}}}',
  userCount,
  '{"user":"root","host":"%","isDomain":false}',
  `{"p":[${hashBytes}],"a":"MYSQL_NATIVE_PASSWORD","h":"%","u":"root"}`,
];

test('the first image has the bytes that a real FE of 4.1 has loaded, with their checksum', () => {
  expect(file('v2/image.0').toString('latin1')).toBe(HEADER + blockWith('{"v":1}').join(''));
  expect(file('v2/checksum.0').toString()).toBe(String(crc32(file('v2/image.0'))));
});

test('the format of 3.3.0 has a length before each value, and the checksum of the block after it', () => {
  const block = file('image.0').subarray(HEADER.length);
  const values: string[] = [];
  let start = 0;
  for (let next = 0; next < block.length; next += 4 + block.readInt32BE(next)) {
    start = next;
    values.push(block.toString('utf8', next + 4, next + 4 + block.readInt32BE(next)));
  }
  expect(values).toEqual([...blockWith('1'), `{"c":${crc32(block.subarray(0, start))}}`]);
});
