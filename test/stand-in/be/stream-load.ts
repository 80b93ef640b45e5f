import type { RpcAnswer, RpcQuestion } from '../fe/rpc-server.ts';
import { scaled } from '../process/pace.ts';
import { askJsonLines, codeOf, connectJsonLines, type Peer } from '../wire/json-lines.ts';
import type { LoadRequest } from '../wire/load-request.ts';
import type { BackendProcess } from './heartbeat-server.ts';

/** thrift_rpc_timeout_ms */
const RPC_MS = scaled(5000, 3000);

/**
 * Returns the answer to a Stream Load of one number in each line. Its HTTP status is 200 also if it fails. The transaction
 * begins before the rows arrive.
 */
export async function streamLoad(
  be: BackendProcess,
  load: LoadRequest,
  body: Promise<string>,
): Promise<string> {
  const transaction = await begin(be, load);
  const rows = (await body).split('\n').filter(Boolean).map(Number);
  const failure = await commit(be, load, rows, transaction);
  transaction?.peer.close();

  be.work[failure === null ? 'commit' : 'rollback'] += 1;
  const verdict =
    failure === null ? { Status: 'Success', Message: 'OK' } : { Status: 'Fail', Message: failure };
  return JSON.stringify({ Db: load.database, Table: load.table, ...verdict }, null, 4);
}

/** The leader keeps a transaction for as long as this connection lasts. */
interface Transaction {
  readonly peer: Peer;
  readonly leader: string;
  isLost: boolean;
}

/** Returns null if the leader of the last heartbeat cannot be reached. */
async function begin(
  { heartbeat, host }: BackendProcess,
  load: LoadRequest,
): Promise<Transaction | null> {
  if (heartbeat === null) return null;
  const { leader, rpc_port: port, cluster_id } = heartbeat;
  const peer = await connectJsonLines({ host: leader, port, from: host }, RPC_MS).catch(() => null);
  if (peer === null) return null;

  const transaction = { peer, leader, isLost: false };
  peer.onClose(() => {
    transaction.isLost = true;
  });
  peer.send({ kind: 'beginLoad', cluster_id, load } satisfies RpcQuestion);
  return transaction;
}

/** Asks the leader of the last heartbeat. Returns why that failed; null if it did not. */
async function commit(
  { exit, heartbeat, host }: BackendProcess,
  load: LoadRequest,
  rows: readonly number[],
  transaction: Transaction | null,
) {
  if (exit.hasBegun) return 'Service is shutting down, please retry later!';
  if (heartbeat === null) return "Couldn't open transport for :0";

  const unreachable = (code: string) =>
    `Couldn't open transport for ${heartbeat.leader}:${heartbeat.rpc_port} (${code})`;
  if (transaction === null) return unreachable('ECONNREFUSED');
  if (transaction.isLost || transaction.leader !== heartbeat.leader) return 'transaction not found';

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
    return unreachable(codeOf(error));
  }
}
