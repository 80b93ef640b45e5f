import { secretsIn } from '#compiler/rules/secret-conf.ts';
import type { Env } from '../github/client.ts';
import { parseCompiledConf } from '../world/conf-values.ts';
import type { DesiredState } from './desired.ts';
import { secretValue } from './secret-value.ts';
import { secretVariablesByUse } from './service-secrets.ts';

/** Masking a short value or an ordinary word, such as Java's `changeit`, would make reports and logs unreadable. */
const CAN_BE_MASKED = /^(?=.*[^a-z]).{8,}$/;

/**
 * Returns the values to mask in reports and logs: the secrets in `env` that cluster.yaml names, and those in conf
 * files.
 */
export function maskedValues(desired: DesiredState, env: Env): string[] {
  const { cluster } = desired;
  const names = new Set([cluster.password_env ?? [], ...Object.values(secretVariablesByUse(cluster))].flat());
  const values = [...names].map(name => secretValue(env[name])).filter(value => value !== '');
  return [...values, ...confSecrets(desired)];
}

function confSecrets({ files }: DesiredState): string[] {
  const values = [...files.values()].flatMap(host =>
    [...host].flatMap(([path, bytes]) => (path.endsWith('.conf') ? secretsOfFile(bytes.toString('utf8')) : [])),
  );
  return [...new Set(values)].filter(value => CAN_BE_MASKED.test(value));
}

const secretsOfFile = (conf: string): string[] =>
  [...parseCompiledConf(conf, {})].flatMap(setting => secretsIn(...setting));
