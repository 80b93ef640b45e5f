import { randomBytes, scryptSync } from 'node:crypto';

/** A cluster recognises so many replaced values of a secret. */
export const REMEMBERED_SECRETS = 10;

export const newSalt = (): string => randomBytes(12).toString('hex');

/** A run compares the same value many times. */
const hashes = new Map<string, string>();

/** Returns a hash by which a later run recognises a secret. It is a slow one, so that its readers cannot guess the secret. */
export function slowHash(secret: string, salt: string): string {
  const key = `${salt} ${secret}`;
  const hash = hashes.get(key) ?? scryptSync(secret, salt, 16).toString('hex');
  hashes.set(key, hash);
  return hash;
}
