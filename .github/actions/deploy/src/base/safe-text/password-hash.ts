import { createHash } from 'node:crypto';

/** Hashes a password as StarRocks stores it and as PASSWORD() returns it: the format of mysql_native_password. */
export function passwordHash(password: string): string {
  const once = createHash('sha1').update(password).digest();
  return `*${createHash('sha1').update(once).digest('hex').toUpperCase()}`;
}
