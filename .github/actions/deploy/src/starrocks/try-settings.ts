import { setTimeout as sleep } from 'node:timers/promises';
import { DeployError, orNull } from '../error.ts';
import type { SetSettings } from '../world/by-sql/settings.ts';
import { type Node, startTime } from '../world/situation.ts';
import type { SqlAccess } from './login.ts';
import { ELECTION, type Patience } from './patience.ts';
import { type Given, type SettingAccess, setLive } from './set-live.ts';

export type NodeHealth = Pick<Node, 'row' | 'answers'>;

export interface Trial {
  readonly access: SettingAccess;
  /** The other FEs, which get the values too if these are sent to an FE by SQL. */
  readonly otherFes: readonly SqlAccess[];
  readonly look: () => Promise<NodeHealth>;
  /** Limits the wait for the heartbeats, and that for a node that has failed. */
  readonly patience: Patience;
  readonly progress?: ((text: string) => void) | undefined;
}

/** Heartbeats for which a node must stay healthy. The leader sends one every 5 s. */
const HEARTBEATS = 3;

const ONCE: Patience = { limitMs: 0, pauseMs: 0 };

/**
 * Applies settings to one node, and returns when the node has stayed healthy for some heartbeats. Otherwise restores
 * the old values. The conf file still has these, so a node that crashes restarts with them.
 * @throws DeployError E_SETTING_HARMS, or that of `applyLiveSettings`
 */
export async function trySettings(statement: SetSettings, trial: Trial): Promise<void> {
  const first = await trial.look();
  const given: Given = { before: {}, bySql: false };
  const isGiven = await giveOnce(statement, trial, given);
  let harm = await watch(first, trial);
  if (harm === null && !isGiven) {
    await setLive(trial.access, statement, ELECTION, given);
    harm = await watch(first, trial);
  }
  if (harm === null) return;
  trial.progress?.(`it ${harm}, and gets the old values back`);
  const back = { ...statement, settings: given.before };
  if (given.bySql) await Promise.all(trial.otherFes.map(access => orNull(setLive(access, back, ONCE))));
  throw harms(statement, harm, await takeBack(back, trial));
}

/** A value may crash the node before it answers. That must lead neither to a retry nor to a restart with that value. */
async function giveOnce(statement: SetSettings, { access }: Trial, given: Given): Promise<boolean> {
  try {
    await setLive(access, statement, ONCE, given);
    return true;
  } catch (error) {
    if (!(error instanceof DeployError) || error.problem.code === 'E_SETTING_VALUE') throw error;
    return false;
  }
}

/** Polls the node until the time limit. The timer does not keep a cancelled run alive. */
async function* looks({ look, patience }: Trial): AsyncGenerator<NodeHealth> {
  const end = performance.now() + patience.limitMs;
  do {
    yield await look();
    await sleep(patience.pauseMs, undefined, { ref: false });
  } while (performance.now() < end);
}

/** Returns a phrase such as `stopped answering`; null if the node has stayed healthy. */
async function watch(first: NodeHealth, trial: Trial): Promise<string | null> {
  const heard = new Set<string | null>();
  let started = first.row && startTime(first.row);
  for await (const { row, answers } of looks(trial)) {
    if (answers === false) return 'stopped answering';
    if (row === null) continue;
    if (!row.alive) return 'missed its heartbeats';
    started ??= startTime(row);
    if (startTime(row) !== started) return 'ended and started again';
    if (answers !== true) continue;
    // The first heartbeat that a row shows may be older than the values.
    if (heard.add(row.last_heartbeat).size > HEARTBEATS) return null;
    trial.progress?.(`well for ${heard.size - 1} of ${HEARTBEATS} heartbeats`);
  }
  return `was not seen well for ${HEARTBEATS} heartbeats within ${trial.patience.limitMs / 1000} s`;
}

/** Returns whether the node works with its old values again. */
async function takeBack(back: SetSettings, trial: Trial): Promise<boolean> {
  const heard = new Set<string | null>();
  let hasOldValues = false;
  for await (const { row, answers } of looks(trial)) {
    if (answers !== true) continue;
    hasOldValues ||= (await orNull(setLive(trial.access, back, ONCE))) !== null;
    // A row stays alive for some time after its node has ended, so only a new heartbeat counts.
    if (hasOldValues && row?.alive === true && heard.add(row.last_heartbeat).size > 1) return true;
  }
  return false;
}

function harms({ service, node, settings }: SetSettings, harm: string, isBack: boolean): DeployError {
  const values = Object.entries(settings).map(([name, value]) => `${name} = ${value}`);
  const now = isBack ? 'It works with its old settings again' : 'It has not recovered yet';
  const restart = isBack ? '' : ' Then restart the node if it still fails: its conf file has the old settings.';
  return new DeployError({
    code: 'E_SETTING_HARMS',
    host: node.host,
    message: `${service} on ${node.host} ${harm} after it got ${values.join(', ')}. ${now}, and no conf file was changed.`,
    hint: `Take that change out of cluster.yaml, or deploy again if the node's log shows another cause.${restart}`,
  });
}
