import { addressOf } from '../process/host-names.ts';
import { listenJsonLines, type Peer } from '../wire/json-lines.ts';
import type { BasicLogin, LoadRequest } from '../wire/load-request.ts';
import type { FrontendProcess } from './frontend-process.ts';
import type { Image } from './metadata.ts';
import { beginLoad } from './open-loads.ts';
import { type Asker, executeForwarded, type Result } from './session.ts';
import { SqlError } from './sql-error.ts';
import { commitLoad, mayLogIn } from './stream-load.ts';

export type RpcQuestion =
  | { readonly kind: 'beginLoad'; readonly cluster_id: string; readonly load: LoadRequest }
  | {
      readonly kind: 'login';
      readonly cluster_id: string;
      readonly login: BasicLogin;
      /** The path needs the privilege OPERATE. Only root has it here. */
      readonly operates: boolean;
    }
  | {
      readonly kind: 'load';
      readonly cluster_id: string;
      readonly load: LoadRequest;
      readonly rows: readonly number[];
    }
  | {
      readonly kind: 'forward';
      readonly cluster_id: string;
      readonly by: Asker;
      readonly sql: string;
    }
  | {
      readonly kind: 'setConfig';
      readonly cluster_id: string;
      readonly key: string;
      readonly value: string;
    }
  | {
      readonly kind: 'image';
      readonly cluster_id: string;
      readonly image: Image;
      readonly folders: readonly string[];
    };

export type RpcAnswer =
  | { readonly result: Result; readonly journal_index: number }
  | { readonly error: { readonly message: string; readonly code: number; readonly state: string } }
  | { readonly refused: true }
  | { readonly notLeader: true };

/** Serves rpc_port: statements that other FEs forward, loads of BEs, and messages of the leader to every FE. */
export async function serveRpc(fe: FrontendProcess): Promise<void> {
  await listenJsonLines(fe.addresses, fe.config.port('rpc_port'), peer => {
    peer.onMessage(message => {
      const question = message as RpcQuestion;
      if (question.kind !== 'beginLoad')
        void answer(fe, peer, question).then(reply => peer.send(reply));
      else if (fe.replication.isLeader) peer.onClose(beginLoad(question.load));
      else peer.close();
    });
  });
}

async function answer(
  fe: FrontendProcess,
  peer: Peer,
  question: Exclude<RpcQuestion, { kind: 'beginLoad' }>,
): Promise<RpcAnswer> {
  const { replication } = fe;
  if (question.kind === 'login')
    return mayLogIn(fe, question.login) && (!question.operates || question.login.user === 'root')
      ? { result: null, journal_index: 0 }
      : { refused: true };

  const isMember =
    replication.state?.frontends.some(other => addressOf(other.host) === peer.address) === true;
  if (question.kind === 'load' && !replication.isLeader) return { notLeader: true };
  if (!(isMember || question.kind === 'load') || question.cluster_id !== fe.me.cluster_id)
    return { refused: true };
  try {
    if (question.kind === 'forward') return await forwarded(fe, question.by, question.sql);
    if (question.kind === 'load') await commitLoad(fe, question.load, question.rows);
    else if (question.kind === 'setConfig') fe.config.set(question.key, question.value);
    else fe.metadata.writeImage(question.image, question.folders);
    return { result: null, journal_index: replication.position.index };
  } catch (error) {
    const { message, code, state } =
      error instanceof SqlError ? error : new SqlError(String(error));
    return { error: { message, code, state } };
  }
}

async function forwarded(fe: FrontendProcess, by: Asker, sql: string): Promise<RpcAnswer> {
  if (!fe.replication.isLeader) return { notLeader: true };
  const result = await executeForwarded(fe, by, sql);
  return { result, journal_index: fe.replication.position.index };
}
