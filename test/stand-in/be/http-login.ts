import type { IncomingMessage } from 'node:http';
import type { RpcAnswer, RpcQuestion } from '../fe/rpc-server.ts';
import { scaled } from '../process/pace.ts';
import { isAtLeast } from '../process/release.ts';
import { askJsonLines } from '../wire/json-lines.ts';
import { basicLogin } from '../wire/load-request.ts';
import type { BackendProcess } from './heartbeat-server.ts';

/** thrift_rpc_timeout_ms */
const RPC_MS = scaled(5000, 3000);

const failure = (status: number, message: string) => ({
  status,
  body: JSON.stringify({ status: 'FAILED', code: '1', message }),
});

/** Returns the answer to a request that `enable_http_auth` stops; null if it may pass (http_auth_response.cpp). */
export async function refusalOfRequest(
  { heartbeat, host, release }: BackendProcess,
  conf: ReadonlyMap<string, string>,
  request: IncomingMessage,
): Promise<{ readonly status: number; readonly body: string } | null> {
  const isOn = (key: string): boolean => /^(true|1)$/i.test(conf.get(key) ?? '');
  if (!isOn('enable_http_auth') || !isAtLeast(release, '4.1.3')) return null;
  if (request.url === '/api/health' && isOn('allow_anonymous_health_probe')) return null;

  if (request.headers.authorization === undefined)
    return failure(401, 'missing Basic authorization');
  if (heartbeat === null)
    return failure(503, 'auth verification failed: FE master address unknown');

  const login = basicLogin(request);
  const operates = !/^\/(metrics|api\/health)/.test(request.url ?? '');
  const { cluster_id } = heartbeat;
  const question: RpcQuestion = { kind: 'login', cluster_id, login, operates };
  const target = { host: heartbeat.leader, port: heartbeat.rpc_port, from: host };
  const limits = { connectMs: RPC_MS, answerMs: RPC_MS };
  const answer = await askJsonLines<RpcAnswer>(target, question, limits).catch(() => null);
  if (answer === null) return failure(503, 'auth verification failed');
  return 'result' in answer ? null : failure(401, `Access denied for ${login.user}`);
}
