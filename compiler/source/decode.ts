import { isUtf8 } from 'node:buffer';
import { decodeText, encodingOf } from '../base/decode-text.ts';
import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { FILE_START } from './node.ts';

const MAX_FILE_BYTES = 1024 * 1024;

/**
 * Decodes cluster.yaml, and reports a file that is too large or in another encoding than UTF-8.
 * @returns the text without its byte order mark; '' if the file is too large
 */
export function decodeClusterFile(input: string | Uint8Array): {
  text: string;
  findings: ClusterYamlFinding[];
} {
  if (input.length > MAX_FILE_BYTES) return { text: '', findings: [tooLargeError(input.length)] };

  const text = decodeText(input);
  if (typeof input === 'string') return { text, findings: [] };
  if (encodingOf(input) !== 'utf-8') return { text, findings: [UTF_16_WARNING] };

  return { text, findings: isUtf8(input) ? [] : [notUtf8Error(text, firstBadByte(input, text))] };
}

/** Returns the byte at which the text has its first replacement character. */
function firstBadByte(bytes: Uint8Array, text: string): number {
  const hasByteOrderMark = bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf;
  const validText = text.slice(0, Math.max(text.indexOf('\ufffd'), 0));
  return bytes[(hasByteOrderMark ? 3 : 0) + Buffer.byteLength(validText)] ?? 0;
}

function tooLargeError(size: number): ClusterYamlFinding {
  return {
    code: 'E_FILE_SIZE',
    at: FILE_START,
    message: `The file has ${size} bytes, but cluster.yaml may have at most 1 MiB (1048576 bytes).`,
    hint: 'A thousand addresses need 20 kB: check what else is in the file.',
  };
}

const UTF_16_WARNING: ClusterYamlFinding = {
  code: 'W_FILE_ENCODING',
  at: FILE_START,
  message: 'The file is saved as UTF-16, and git and GitHub cannot show changes of such a file.',
  hint: 'Save it as UTF-8; in PowerShell, write it with `Set-Content -Encoding utf8`.',
};

function notUtf8Error(text: string, byte: number): ClusterYamlFinding {
  const start = Math.max(text.indexOf('\ufffd'), 0);
  return {
    code: 'E_FILE_ENCODING',
    at: { start, end: start + 1 },
    message: `The file is not UTF-8: the byte 0x${byte.toString(16).toUpperCase()} is not valid here.`,
    hint: 'Save the file as UTF-8, or delete the character, which comes from another encoding such as Windows-1252.',
  };
}
