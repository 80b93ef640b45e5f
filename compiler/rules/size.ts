import { bytesPerUnit, gibibyte, mebibyte } from '../base/byte-size.ts';
import type { Located } from '../source/node.ts';

/** Returns the bytes of `512M`, `50G` or `4T`, or undefined for any other text. The JVM writes `50g`. */
export function parseSize(text: string): number | undefined {
  const [, amount, unit = ''] = /^([1-9]\d{0,8})([MGT])$/i.exec(text) ?? [];
  return amount === undefined ? undefined : Number(amount) * bytesPerUnit(unit);
}

/** Returns the bytes of a value of cluster.yaml, or undefined if it is not written or has another form. */
export function parseSizeWithSourceSpan(
  written: Located<string> | undefined,
): Located<number> | undefined {
  const value = parseSize(written?.value ?? '');
  return written === undefined || value === undefined ? undefined : { value, at: written.at };
}

/** Returns 80 for `80%`, or undefined for any text but a whole percentage from 1 to 100. */
export function parsePercentage(text: string): number | undefined {
  const match = /^(\d{1,3})%$/.exec(text);
  const percent = Number(match?.[1]);
  return match !== null && percent >= 1 && percent <= 100 ? percent : undefined;
}

/** Renders bytes in the form that StarRocks parses, rounded down: `50G`, or `900M` below 1 GiB. */
export function renderSize(bytes: number): string {
  return bytes >= gibibyte
    ? `${Math.floor(bytes / gibibyte)}G`
    : `${Math.floor(bytes / mebibyte)}M`;
}
