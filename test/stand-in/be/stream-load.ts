import type { RpcAnswer, RpcQuestion } from '../fe/rpc-server.ts';
import { scaled } from '../process/pace.ts';
import { askJsonLines, codeOf } from '../wire/json-lines.ts';
import type { LoadRequest } from '../wire/load-request.ts';
import type { BackendProcess } from './heartbeat-server.ts';

/** thrift_rpc_timeout_ms */
const RPC_MS = scaled(5000, 3000);

/** Returns the answer to a Stream Load of one number in each line. Its HTTP status is 200 also if it fails. */
export async function streamLoad(
  be: BackendProcess,
  load: LoadRequest,
  body: string,
): Promise<string> {
  const failure = await commit(be, load, body.split('\n').filter(Boolean).map(Number));
  be.work[failure === null ? 'commit' : 'rollback'] += 1;
  const verdict =
    failure === null ? { Status: 'Success', Message: 'OK' } : { Status: 'Fail', Message: failure };
  return JSON.stringify({ Db: load.database, Table: load.table, ...verdict }, null, 4);
}

/** Asks the leader of the last heartbeat. Returns why that failed; null if it did not. */
async function commit(
  { exit, heartbeat, host }: BackendProcess,
  load: LoadRequest,
  rows: readonly number[],
) {
  if (exit.hasBegun) return 'Service is shutting down, please retry later!';
  if (heartbeat === null) return "Couldn't open transport for :0";
  const question: RpcQuestion = { kind: 'load', cluster_id: heartbeat.cluster_id, load, rows };
  try {
    const target = { host: heartbeat.leader, port: heartbeat.rpc_port, from: host };
    const answer = await askJsonLines<RpcAnswer>(target, question, {
      connectMs: RPC_MS,
      answerMs: RPC_MS,
    });
    return 'result' in answer
      ? null
      : 'error' in answer
        ? answer.error.message
        : 'current fe is not master';
  } catch (error) {
    return `Couldn't open transport for ${heartbeat.leader}:${heartbeat.rpc_port} (${codeOf(error)})`;
  }
}
