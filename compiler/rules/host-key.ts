const fingerprint = /(?:^|\s)(SHA256:[A-Za-z0-9+/]{43})=?(?:\s|$)/;
const PUBLIC_KEY = /(?:^|\s)(ssh-ed25519|ssh-rsa|ecdsa-sha2-nistp\d+)\s+([A-Za-z0-9+/][A-Za-z0-9+/=\s]*)/;

/**
 * Returns a host key without the text around it: the comment of a .pub file, the host of a known_hosts line, or the
 * size that `ssh-keygen -l` prints before a fingerprint. A key that was folded over lines is joined.
 * @returns undefined if there is no whole key in the text
 */
export function extractHostKey(written: string): string | undefined {
  const print = fingerprint.exec(written)?.[1];
  if (print !== undefined) return print;
  const [, type, base64 = ''] = PUBLIC_KEY.exec(written) ?? [];
  // A key of 16,384 bits has 45 lines of 64 characters.
  const words = base64.trim().split(/\s+/).slice(0, 64);
  const whole = words.map((_, index) => words.slice(0, index + 1).join('')).find(isCompleteKey);
  return whole === undefined ? undefined : `${type} ${whole}`;
}

export const normalizeHostKey = (written: string): string => extractHostKey(written) ?? written;

/**
 * Whether a key is complete. It consists of strings, each after its length in four bytes (RFC 4253), and the last one
 * must end exactly where the key ends.
 */
function isCompleteKey(base64: string): boolean {
  if (!/^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$/.test(base64)) return false;
  const bytes = Uint8Array.from(atob(base64), character => character.charCodeAt(0));
  const view = new DataView(bytes.buffer);
  let at = 0;
  let strings = 0;
  while (at + 4 <= bytes.length) {
    at += 4 + view.getUint32(at);
    strings += 1;
  }
  return at === bytes.length && strings > 1;
}
