import { randomBytes } from 'node:crypto';
import { METRICS_USER } from '#compiler/contract/http-login.ts';
import { passwordHash } from '../../../base/safe-text/password-hash.ts';
import type { SqlConnection } from '../session/client.ts';

/** The password that this run gives to Prometheus, if that needs one. Only its machine keeps it. */
export const NEW_METRICS_PASSWORD: string = randomBytes(24).toString('hex');

/** The user may be left from another machine's Prometheus, or from a run that was cut off. */
export async function createMetricsUser(sql: SqlConnection): Promise<void> {
  const account = `'${METRICS_USER}' IDENTIFIED WITH mysql_native_password AS '${passwordHash(NEW_METRICS_PASSWORD)}'`;
  await sql.query(`CREATE USER IF NOT EXISTS ${account}`);
  await sql.query(`ALTER USER ${account}`);
}
