/**
 * The layout of dist/index.cjs: the launcher, and then one comment line with a checksum and the code of the program.
 * Formatters leave a comment alone, and Node can still start the launcher if that line is damaged or cut off.
 */
import { createHash } from 'node:crypto';

const START_OF_LINE = '\n// program ';
const CHECKSUM_LENGTH = 64;
const SPACE = 0x20;

const checksumOf = (code: string | Buffer): string =>
  createHash('sha256').update(code).digest('hex');

/** @param code one line of ASCII */
export const sealProgram = (launcher: string, code: string): string =>
  `${launcher}${START_OF_LINE}${checksumOf(code)} ${code}\n`;

export interface UnsealedProgram {
  readonly launcher: string;
  readonly code: string;
  /** The checksum that the file states. It reveals accidents, and proves nothing about who wrote the file. */
  readonly checksum: string;
  readonly isIntact: boolean;
}

/** Splits a program file. Returns null if it lacks the line with the code, as all files of 0.8.0 and earlier do. */
export function unsealProgram(file: Buffer): UnsealedProgram | null {
  const lineStart = file.indexOf(START_OF_LINE);
  if (lineStart === -1) return null;

  const start = lineStart + START_OF_LINE.length + CHECKSUM_LENGTH + 1;
  const lineEnd = file.indexOf('\n', start);
  const line = file.subarray(start, lineEnd === -1 ? file.length : lineEnd);
  const code = line.subarray(0, line.findLastIndex(byte => byte > SPACE) + 1);
  const checksum = file.toString('latin1', lineStart + START_OF_LINE.length, start - 1);
  return {
    launcher: file.toString('utf8', 0, lineStart),
    // The text is a copy of megabytes, and `--version` does not need it.
    get code() {
      return code.toString('latin1');
    },
    checksum,
    isIntact: checksum === checksumOf(code),
  };
}
