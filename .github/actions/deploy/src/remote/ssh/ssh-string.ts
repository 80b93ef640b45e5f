/**
 * Reads a string of the SSH protocol (RFC 4251): its length in four bytes, and the text.
 * @returns null if the bytes end before it does
 */
export function readSshString(bytes: Buffer, offset = 0): Buffer | null {
  if (offset + 4 > bytes.length) return null;

  const end = offset + 4 + bytes.readUInt32BE(offset);
  return end > bytes.length ? null : bytes.subarray(offset + 4, end);
}

/** Reads all strings from the offset to the end; null if the last one is cut off. */
export function readSshStrings(bytes: Buffer, from = 0): Buffer[] | null {
  const strings: Buffer[] = [];

  for (let offset = from; offset < bytes.length;) {
    const next = readSshString(bytes, offset);
    if (next === null) return null;
    strings.push(next);
    offset += 4 + next.length;
  }

  return strings;
}
