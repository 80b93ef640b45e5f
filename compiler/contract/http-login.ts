/** The login of a BE's HTTP port. Stream Load has always had one. With `enable_http_auth`, every other path has one too. */
import { FIRST_RELEASE_BY_FEATURE, isAtLeast } from '../releases/release-table.ts';

export const HTTP_LOGIN_KEY = 'enable_http_auth';

/** `default`: a running cluster waits with it while that would lock a caller out. `declared`: `be_conf` asks for it. */
export type HttpLogin = 'default' | 'declared';

/** Returns undefined for a BE or compute node that has no such login. */
export function httpLoginOf({
  release,
  conf,
}: {
  readonly release: string;
  readonly conf: Readonly<Record<string, string>>;
}): HttpLogin | undefined {
  if (!isAtLeast(release, FIRST_RELEASE_BY_FEATURE.beHttpLogin)) return undefined;

  const written = conf[HTTP_LOGIN_KEY];
  if (written === undefined) return 'default';
  return /^(true|1)$/i.test(written) ? 'declared' : undefined;
}

/** The StarRocks user with which the Prometheus of `monitoring` reads the BEs' metrics. It has no privileges. */
export const METRICS_USER = 'starrocks_ha_metrics';

/** The file with that user's password, beside prometheus.yml. */
export const METRICS_PASSWORD_FILE = 'password';
