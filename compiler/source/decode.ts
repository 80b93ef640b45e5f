import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { FILE_START } from './node.ts';

const MAX_FILE_BYTES = 1024 * 1024;

/** Encodings that the first bytes reveal, by a byte order mark or by the zero byte beside an ASCII letter. */
const UTF_16_SIGNATURES: readonly (readonly [name: string, RegExp])[] = [
  ['utf-16le', /^(\u00ff\u00fe|[^\0]\0[^\0]\0)/],
  ['utf-16be', /^(\u00fe\u00ff|\0[^\0]\0[^\0])/],
];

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

  const offset = firstBadByte(input, text);
  return { text, findings: offset === undefined ? [] : [notUtf8Error(text, input[offset] ?? 0)] };
}

/**
 * Decodes a file that any program may have saved: as UTF-8, or as UTF-16 like PowerShell.
 * @returns the text without its byte order mark; carriage returns become line feeds if the file has no line feeds
 */
export function decodeText(input: string | Uint8Array): string {
  const text = typeof input === 'string' ? input : new TextDecoder(encodingOf(input)).decode(input);
  const bare = text.replace(/^\ufeff/, '');
  return bare.includes('\n') ? bare : bare.replaceAll('\r', '\n');
}

/** Returns the name of the encoding, for a `TextDecoder`. */
export function encodingOf(bytes: Uint8Array): string {
  const start = String.fromCharCode(...bytes.subarray(0, 4));
  return UTF_16_SIGNATURES.find(([, signature]) => signature.test(start))?.[0] ?? 'utf-8';
}

/** Returns the offset of the first byte that is not UTF-8, or undefined. */
function firstBadByte(bytes: Uint8Array, text: string): number | undefined {
  try {
    new TextDecoder('utf-8', { fatal: true }).decode(bytes);
    return undefined;
  } catch {
    const hasByteOrderMark = bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf;
    const validText = text.slice(0, Math.max(text.indexOf('\ufffd'), 0));
    return (hasByteOrderMark ? 3 : 0) + new TextEncoder().encode(validText).length;
  }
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
