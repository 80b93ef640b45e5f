import { bytesPerUnit } from '#compiler/base/byte-size.ts';
import type { BackendRow } from './nodes/status-rows.ts';

/** Returns how much data the BE has; null if its row does not show that. */
export const backendDataBytes = ({ raw_columns }: BackendRow): number | null =>
  parseStarRocksByteSize(raw_columns['DataUsedCapacity'] ?? '');

/** Reads `76.209 GB` as StarRocks prints it (DebugUtil.getByteUint). */
export function parseStarRocksByteSize(text: string): number | null {
  const [, number, unit = ''] = /^([\d.]+) ?(B|KB|MB|GB|TB|PB)$/.exec(text) ?? [];
  return number === undefined ? null : Number(number) * bytesPerUnit(unit);
}
