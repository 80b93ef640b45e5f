import { plural } from '#compiler/base/message-text.ts';
import { shellQuote } from '#compiler/base/shell-words.ts';
import { type Advice, anyOf, byHand, waiting, way } from '#compiler/base/way-out.ts';
import { hostPort } from '#compiler/contract/address.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { BE_STOP_SECONDS } from '#compiler/emit/conf.ts';
import { ROOT_USER } from '../world/nodes/placement.ts';
import type { OpenTransaction } from '../world/replicas/drain-facts.ts';
import type { World } from '../world/world.ts';
import { roughDuration } from './time-span.ts';

type Transactions = readonly [oldest: OpenTransaction, ...OpenTransaction[]];

/** Names the oldest transaction, and counts the others: `the transaction job-7 in the database live, open for 9 min`. */
export function describeTransactions([
  { label, database, age_seconds },
  ...others
]: Transactions): string {
  const more = others.length === 0 ? '' : `, and ${plural(others.length, 'newer one')}`;
  return `the transaction ${label} in the database ${database.name}, open for ${roughDuration(age_seconds)}${more}`;
}

/**
 * Says what ends the oldest transaction. The rollback comes last: a job such as Flink's may already count the rows of a
 * prepared transaction as written, and commits it when it resumes from its checkpoint.
 * @param leader its address; null if it is unknown
 */
export function adviceForTransactions(
  desired: ClusterJson,
  leader: string | null,
  [oldest, ...others]: Transactions,
): Advice {
  const { is_prepared, seconds_until_timeout, database } = oldest;
  const timeout =
    seconds_until_timeout === null
      ? 'at its timeout'
      : `in ${roughDuration(seconds_until_timeout)}`;

  return anyOf(
    is_prepared
      ? anyOf(
          way`It waits for its commit, and StarRocks aborts it ${timeout}. ${byHand('other', 'resume the job that wrote it')}.`,
          way`If no job will commit it, discard its rows with ${byHand('other', `\`${rollbackCommand(desired, leader, oldest)}\``)}.`,
        )
      : way`${waiting('wait')} for its load to end. StarRocks aborts it ${timeout}.`,
    others.length === 0
      ? null
      : `\`SHOW PROC '/transactions/${database.id}/running'\` lists those of that database.`,
  );
}

/** Returns a note about the loads that outlasted the wait before a BE stopped; [] if there are none. */
export function overdueLoadNotes(
  desired: ClusterJson,
  { cluster }: World,
  [oldest, ...others]: readonly OpenTransaction[],
): string[] {
  if (oldest === undefined) return [];

  const transactions: Transactions = [oldest, ...others];
  const leader = cluster.known ? cluster.value.leader : null;

  const sentences = [
    `The run waited ${BE_STOP_SECONDS} s for ${describeTransactions(transactions)}, and went on.`,
  ];
  if (oldest.is_prepared) sentences.push(adviceForTransactions(desired, leader, transactions).hint);
  if (transactions.some(({ is_prepared }) => !is_prepared))
    sentences.push('A load may have failed with its BE.');
  return [sentences.join(' ')];
}

/** No statement of SQL ends a prepared transaction. Another FE redirects to the leader, and curl asks for the password. */
function rollbackCommand(
  { hosts, fe_ports, user = ROOT_USER }: ClusterJson,
  leader: string | null,
  { database, label }: OpenTransaction,
): string {
  const address = leader ?? hosts.find(({ fe }) => fe !== null)?.address ?? '';
  const url = shellQuote(
    `http://${hostPort(address, fe_ports.http_port)}/api/transaction/rollback`,
  );
  const headers = [`db: ${database.name}`, `label: ${label}`].map(
    header => `-H ${shellQuote(header)}`,
  );
  return `curl --location-trusted -u ${shellQuote(user)} -X POST ${headers.join(' ')} ${url}`;
}
