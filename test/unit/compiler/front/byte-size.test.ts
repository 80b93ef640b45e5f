import { expect, it } from 'vitest';
import { bytesPerUnit, formatBytes, gibibyte } from '#compiler/base/byte-size.ts';

it.each([
  [0, '0 B'],
  [1023, '1023 B'],
  [1536, '1.5 KiB'],
  [gibibyte - 1, '1023.9 MiB'],
  [5 * gibibyte - 1, '4.9 GiB'],
  [5 * gibibyte, '5 GiB'],
  [2048 * gibibyte, '2 TiB'],
])('formats %d bytes as %s', (bytes, text) => {
  expect(formatBytes(bytes)).toBe(text);
});

it('gives every spelling of a unit the same value, and other words none', () => {
  expect(['G', 'g', 'GB', 'GiB'].map(bytesPerUnit)).toEqual(Array(4).fill(2 ** 30));
  expect(['', 'B'].map(bytesPerUnit)).toEqual([1, 1]);
  expect(['%', 'GG'].map(bytesPerUnit)).toEqual([Number.NaN, Number.NaN]);
});
