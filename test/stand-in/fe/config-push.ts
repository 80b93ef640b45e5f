import { scaled } from '../process/pace.ts';
import { isAtLeast } from '../process/release.ts';
import { askJsonLines, codeOf } from '../wire/json-lines.ts';
import { BadValue } from './fe-config.ts';
import { javaText } from './forward.ts';
import type { FrontendProcess } from './frontend-process.ts';
import type { RpcAnswer, RpcQuestion } from './rpc-server.ts';
import { SqlError } from './sql-error.ts';

const limits = { connectMs: scaled(5000, 1500), answerMs: scaled(5000, 1500) };

/**
 * Runs ADMIN SET FRONTEND CONFIG: the leader sets its own value, then that of every other FE. If one FE is down, the
 * statement fails but still changes all the others (NodeMgr.setConfig). From 3.5.2 on, the leader leaves out FEs that it
 * knows to be dead (ConfigBase.setConfig).
 */
export async function pushConfig(fe: FrontendProcess, key: string, value: string): Promise<void> {
  if (!setOwn(fe, key, value))
    throw new SqlError(`Config '${key}' does not exist or is not mutable`);
  const question: RpcQuestion = { kind: 'setConfig', cluster_id: fe.me.cluster_id, key, value };
  const all = othersOf(fe);
  const dead = (fe.replication.state?.frontends ?? [])
    .filter(({ alive }) => !alive)
    .map(({ host }) => host);
  const asked = isAtLeast(fe.release, '3.5.2') ? all.filter(host => !dead.includes(host)) : all;
  const failures = (await tell(fe, asked, question)).flatMap(({ host, code }) =>
    code === null
      ? []
      : [`set config for fe[${host}] failed: ${javaText(code).replace(/: .*/, '')}`],
  );
  if (failures.length > 0)
    throw new SqlError(`set config failed: ${failures.join('; ')}`, 5076, '42000');
}

function setOwn(fe: FrontendProcess, key: string, value: string): boolean {
  try {
    return fe.config.set(key, value);
  } catch (error) {
    if (error instanceof BadValue)
      throw new SqlError(`Failed to set config '${key}'. err: ${error.message}`);
    throw error;
  }
}

/** Hosts of all other FEs. */
export const othersOf = (fe: FrontendProcess): readonly string[] =>
  (fe.replication.state?.frontends ?? [])
    .filter(other => other.name !== fe.me.name)
    .map(other => other.host);

/** Sends a question to the FEs on these hosts; `code` is null if it arrived. */
export async function tell(
  fe: FrontendProcess,
  hosts: readonly string[],
  question: RpcQuestion,
): Promise<readonly { readonly host: string; readonly code: string | null }[]> {
  return Promise.all(
    hosts.map(async host => {
      try {
        const target = { host, port: fe.config.port('rpc_port'), from: fe.me.host };
        await askJsonLines<RpcAnswer>(target, question, limits);
        return { host, code: null };
      } catch (error) {
        return { host, code: codeOf(error) };
      }
    }),
  );
}
