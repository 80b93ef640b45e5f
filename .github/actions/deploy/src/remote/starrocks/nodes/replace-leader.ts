/*
 * Moves the leader role without SQL. The FEs keep their journal in Berkeley DB JE, whose master is the leader. JE hands
 * that role over on request, once the successor has the whole journal. The request is that of JE's own tool,
 * `DbGroupAdmin -transferMaster`, at the leader's edit_log_port.
 *
 * Restarting the leader would not do: of two FEs with the same journal, JE always elects the one with the higher
 * address (RankingProposer.java).
 */

import { once } from 'node:events';
import type { Duplex } from 'node:stream';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { DEPLOY, way } from '#compiler/base/way-out.ts';
import { DeployError } from '../../../base/error.ts';
import { leaderRow } from '../../../planner/world/nodes/member-rows.ts';
import type { FrontendRow } from '../../../planner/world/nodes/status-rows.ts';
import { confirmChangeOver } from '../../ssh/change-guard.ts';
import {
  type FeQueryOptions,
  type MachineRoute,
  queryFeOrNull,
  withStreamsToNodePort,
} from '../cluster-state.ts';
import { parseFrontendRows } from '../session/rows.ts';
import { errorMessageWithoutPeriod } from '../session/sql-failure.ts';

interface Frontend {
  readonly row: Pick<FrontendRow, 'name' | 'edit_log_port'>;
  readonly route: MachineRoute;
}

interface Options extends FeQueryOptions {
  /** The time that the old leader may take to start again. */
  readonly limitMs: number;
  readonly signal?: AbortSignal | undefined;
  readonly pauseMs?: number;
}

/** The old leader goes on answering for a moment before its process ends, so one answer proves nothing. */
const AGREEMENTS = 4;
/** Each request that JE accepts costs a restart. */
const MOST_REQUESTS = 3;

/**
 * Makes `successor` the leader, and waits until both FEs work again.
 * @throws DeployError E_LEADER if they do not agree on the new leader in time; E_LOCK_LOST
 */
export async function replaceLeader(
  leader: Frontend,
  successor: Frontend,
  options: Options,
): Promise<void> {
  const { limitMs, signal, pauseMs = 1000 } = options;
  const deadlineMs = performance.now() + limitMs;
  let requests = 0;
  let agreements = 0;
  let refusal: string | null = null;

  while (performance.now() < deadlineMs && signal?.aborted !== true) {
    const shown = await Promise.all([leader, successor].map(fe => leaderShownBy(fe, options)));
    agreements = shown.every(name => name === successor.row.name) ? agreements + 1 : 0;
    if (agreements === AGREEMENTS) return;

    if (agreements === 0 && shown.every(name => name === leader.row.name)) {
      if (requests === MOST_REQUESTS) break;
      requests += 1;
      refusal = await requestTransfer(leader, successor.row.name, options).catch(asRefusal);
    }

    await sleep(pauseMs);
  }

  const why = refusal ?? `the two FEs did not agree on that within ${limitMs / 1000} s`;
  throw new DeployError({
    code: 'E_LEADER',
    message: `${successor.route.address} did not take the leader role over from ${leader.route.address}: ${why}.`,
    ...way`Both FEs are still members. When both run, ${DEPLOY} again.`,
  });
}

function asRefusal(error: unknown): string {
  if (error instanceof DeployError && error.problem.code === 'E_LOCK_LOST') throw error;
  return errorMessageWithoutPeriod(error);
}

const leaderShownBy = (
  { route }: Frontend,
  options: FeQueryOptions,
): Promise<string | null | undefined> =>
  queryFeOrNull(
    route,
    options,
    async sql => leaderRow(parseFrontendRows(await sql.query('SHOW FRONTENDS')))?.name,
  );

/** Selects JE's group service: the prefix, the length of the service's name, and that name. JE accepts with a zero byte. */
const HANDSHAKE = 'Service:\x05Group';
/** The version of the protocol, the name of StarRocks' group, and the id of a sender that is no member. */
const HEADER = '4|PALO_JOURNAL_GROUP|-2147483648';

/** @returns the reason if JE refuses; otherwise null */
function requestTransfer(
  { route, row }: Frontend,
  name: string,
  options: FeQueryOptions,
): Promise<string | null> {
  return withStreamsToNodePort(route, row.edit_log_port, options, async connect => {
    const stream = await connect();
    await confirmChangeOver(stream);

    stream.write(HANDSHAKE);
    if ((await firstByte(stream)) !== 0)
      return `port ${row.edit_log_port} does not take the request`;

    stream.write(`${HEADER}|TMASTER|${name}|${Math.round(options.timeoutMs / 2)}|false\n`);
    const [, , , result, message] = (await text(stream)).trim().split('|');
    // The leader's process may end before it has answered.
    return result === undefined || result === 'TMRESP' ? null : (message ?? result);
  });
}

async function firstByte(stream: Duplex): Promise<number | undefined> {
  await once(stream, 'readable');
  return (stream.read(1) as Buffer | null)?.[0];
}
