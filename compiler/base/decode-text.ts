/** Encodings that the first bytes reveal, by a byte order mark or by the zero byte beside an ASCII letter. */
const UTF_16_SIGNATURES: readonly (readonly [name: string, RegExp])[] = [
  ['utf-16le', /^(\u00ff\u00fe|[^\0]\0[^\0]\0)/],
  ['utf-16be', /^(\u00fe\u00ff|\0[^\0]\0[^\0])/],
];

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
