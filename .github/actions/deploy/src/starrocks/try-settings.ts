import { setTimeout as sleep } from 'node:timers/promises';
import { DeployError, nullOnDeployError } from '../error.ts';
import type { SetSettingsStatement } from '../world/by-sql/settings.ts';
import { type ClusterNode, rowStartTime } from '../world/situation.ts';
import type { SqlAccess } from './login.ts';
import { ELECTION_RETRY, type RetryPolicy } from './patience.ts';
import { type AppliedSettings, applyLiveSettings, type SettingAccess } from './set-live.ts';

export type NodeHealth = Pick<ClusterNode, 'row' | 'answers'>;

export interface SettingsTrial {
  readonly access: SettingAccess;
  /** The other FEs, which get the values too if these are sent to an FE by SQL. */
  readonly otherFes: readonly SqlAccess[];
  readonly look: () => Promise<NodeHealth>;
  /** Limits the wait for the heartbeats, and that for a node that has failed. */
  readonly patience: RetryPolicy;
  readonly progress?: ((text: string) => void) | undefined;
}

/** Heartbeats for which a node must stay healthy. The leader sends one every 5 s. */
const HEARTBEATS = 3;

const NO_RETRY: RetryPolicy = { limitMs: 0, pauseMs: 0 };

/**
 * Applies settings to one node, and returns when the node has stayed healthy for some heartbeats. Otherwise restores
 * the old values. The conf file still has these, so a node that crashes restarts with them.
 * @throws DeployError E_SETTING_HARMS, or that of `applyLiveSettings`
 */
export async function applySettingsOnTrial(statement: SetSettingsStatement, trial: SettingsTrial): Promise<void> {
  const first = await trial.look();
  const given: AppliedSettings = { before: {}, bySql: false };
  const isGiven = await applyOnce(statement, trial, given);
  let harm = await watchForHarm(first, trial);
  if (harm === null && !isGiven) {
    await applyLiveSettings(trial.access, statement, ELECTION_RETRY, given);
    harm = await watchForHarm(first, trial);
  }
  if (harm === null) return;
  trial.progress?.(`it ${harm}, and gets the old values back`);
  const back = { ...statement, settings: given.before };
  if (given.bySql)
    await Promise.all(trial.otherFes.map(access => nullOnDeployError(applyLiveSettings(access, back, NO_RETRY))));
  throw harmError(statement, harm, await restoreOldValues(back, trial));
}

/** A value may crash the node before it answers. That must lead neither to a retry nor to a restart with that value. */
async function applyOnce(
  statement: SetSettingsStatement,
  { access }: SettingsTrial,
  given: AppliedSettings,
): Promise<boolean> {
  try {
    await applyLiveSettings(access, statement, NO_RETRY, given);
    return true;
  } catch (error) {
    if (!(error instanceof DeployError) || error.problem.code === 'E_SETTING_VALUE') throw error;
    return false;
  }
}

/** Polls the node until the time limit. The timer does not keep a cancelled run alive. */
async function* pollHealth({ look, patience }: SettingsTrial): AsyncGenerator<NodeHealth> {
  const end = performance.now() + patience.limitMs;
  do {
    yield await look();
    await sleep(patience.pauseMs, undefined, { ref: false });
  } while (performance.now() < end);
}

/** Returns a phrase such as `stopped answering`; null if the node has stayed healthy. */
async function watchForHarm(first: NodeHealth, trial: SettingsTrial): Promise<string | null> {
  const heard = new Set<string | null>();
  let started = first.row && rowStartTime(first.row);
  for await (const { row, answers } of pollHealth(trial)) {
    if (answers === false) return 'stopped answering';
    if (row === null) continue;
    if (!row.alive) return 'missed its heartbeats';
    started ??= rowStartTime(row);
    if (rowStartTime(row) !== started) return 'ended and started again';
    if (answers !== true) continue;
    // The first heartbeat that a row shows may be older than the values.
    if (heard.add(row.last_heartbeat).size > HEARTBEATS) return null;
    trial.progress?.(`well for ${heard.size - 1} of ${HEARTBEATS} heartbeats`);
  }
  return `was not seen well for ${HEARTBEATS} heartbeats within ${trial.patience.limitMs / 1000} s`;
}

/** Returns whether the node works with its old values again. */
async function restoreOldValues(back: SetSettingsStatement, trial: SettingsTrial): Promise<boolean> {
  const heard = new Set<string | null>();
  let hasOldValues = false;
  for await (const { row, answers } of pollHealth(trial)) {
    if (answers !== true) continue;
    hasOldValues ||= (await nullOnDeployError(applyLiveSettings(trial.access, back, NO_RETRY))) !== null;
    // A row stays alive for some time after its node has ended, so only a new heartbeat counts.
    if (hasOldValues && row?.alive === true && heard.add(row.last_heartbeat).size > 1) return true;
  }
  return false;
}

function harmError({ service, node, settings }: SetSettingsStatement, harm: string, isBack: boolean): DeployError {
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
