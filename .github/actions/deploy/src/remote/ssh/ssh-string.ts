/**
 * Reads a string of the SSH protocol (RFC 4251): its length in four bytes, and the text.
 * @returns null if the bytes end before it does
 */
export function readSshString(bytes: Buffer, at = 0): Buffer | null {
  if (at + 4 > bytes.length) return null;
  const end = at + 4 + bytes.readUInt32BE(at);
  return end > bytes.length ? null : bytes.subarray(at + 4, end);
}

/** Reads all strings from the offset to the end; null if the last one is cut off. */
export function readSshStrings(bytes: Buffer, from = 0): Buffer[] | null {
  const found: Buffer[] = [];
  for (let at = from; at < bytes.length; ) {
    const next = readSshString(bytes, at);
    if (next === null) return null;
    found.push(next);
    at += 4 + next.length;
  }
  return found;
}
