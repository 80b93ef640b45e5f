import type { Located } from '../source/node.ts';

export const mebibyte = 2 ** 20;
export const gibibyte = 2 ** 30;

const BYTES_PER_UNIT: Readonly<Record<string, number>> = { M: mebibyte, G: gibibyte, T: 2 ** 40 };

/** Returns the bytes of `512M`, `50G` or `4T`, or undefined for any other text. The JVM writes `50g`. */
export function parseSize(text: string): number | undefined {
  const match = /^([1-9]\d{0,8})([MGT])$/i.exec(text);
  const unit = BYTES_PER_UNIT[match?.[2]?.toUpperCase() ?? ''];
  return match === null || unit === undefined ? undefined : Number(match[1]) * unit;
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
