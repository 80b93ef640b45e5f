import { setTimeout as sleep } from 'node:timers/promises';
import { joinWithAnd } from '#compiler/base/message-text.ts';
import { DeployError, nullOnDeployError } from '../../../base/error.ts';
import type { SetSettingsStatement } from '../../../planner/world/by-sql/settings.ts';
import type { ClusterNode } from '../../../planner/world/cluster-view.ts';
import { reportedStartTime } from '../../../planner/world/nodes/member-rows.ts';
import { ROOT_USER } from '../../../planner/world/nodes/placement.ts';
import { isBackendAt } from '../../../planner/world/nodes/status-rows.ts';
import {
  confValueEqualsReportedValue,
  toConfSyntax,
} from '../../../planner/world/settings/conf-values.ts';
import { confirmChangeOver } from '../../ssh/change-guard.ts';
import {
  type MachineRoute,
  type NodeQueryOptions,
  withStreamsToNodePort,
} from '../cluster-state.ts';
import { httpGet } from '../nodes/node-http.ts';
import type { SqlConnection } from '../session/client.ts';
import { type FeConnectionSettings, withFeLogin } from '../session/login.ts';
import { LEADER_ELECTION_RETRY_POLICY, type RetryPolicy, withRetries } from '../session/retry.ts';
import { parseBackendRows, parseComputeNodeRows, type SqlRow } from '../session/rows.ts';
import { writingVariables } from '../session/session-variables.ts';
import { SqlFailure } from '../session/sql-failure.ts';

type SettingMap = ReadonlyMap<string, string>;

interface SettingAccess extends FeConnectionSettings {
  /**
   * Tries to apply settings to this FE alone. Any that it still lacks afterwards are set by SQL, which reaches all FEs.
   */
  readonly setOnThisFeOnly?: (values: SetSettingsStatement['settings']) => Promise<void>;
}

/** Records the changes to a node so far, also those of a failed attempt, so that they can be undone. */
interface AppliedSettings {
  /** The old values of the changed settings, by name. */
  readonly oldValues: Record<string, string>;
  /** Whether any setting was applied by SQL. For an FE, this means that all other FEs received it too. */
  wasSetBySql: boolean;
}

/**
 * Applies settings to a running node, and reads them back there.
 * @param access the FE to ask. An FE's settings need that very FE; a BE's settings can go through any FE.
 * @param applied is filled with the changes as they are made
 * @throws DeployError E_SETTING if the node needs a restart for a setting, E_SETTING_VALUE if it needs another value
 */
export async function applyLiveSettings(
  access: SettingAccess,
  statement: SetSettingsStatement,
  retryPolicy = LEADER_ELECTION_RETRY_POLICY,
  applied: AppliedSettings = { oldValues: {}, wasSetBySql: false },
): Promise<void> {
  const names = Object.keys(statement.settings);
  // A BE gets its settings by UPDATE.
  const session = statement.service === 'starrocks-fe' ? {} : writingVariables(access.timeoutMs);

  await withRetries(retryPolicy, () =>
    withFeLogin({ ...access, session }, async ({ sql }) => {
      const nodeSql = await settingStatementsFor(sql, statement);
      let current = await nodeSql.read(names);
      for (const name of differingSettings(current, statement)) {
        const old = current.get(name);
        if (old !== undefined && QUOTABLE.test(old)) applied.oldValues[name] ??= toConfSyntax(old);
      }

      if (
        access.setOnThisFeOnly !== undefined &&
        differingSettings(current, statement).length > 0
      ) {
        await access.setOnThisFeOnly(statement.settings);
        current = await nodeSql.read(names);
      }

      for (const name of differingSettings(current, statement)) {
        applied.wasSetBySql = true;
        await applySetting(sql, nodeSql, name, statement);
      }

      current = await nodeSql.read(names);
      const [name] = differingSettings(current, statement);
      if (name !== undefined)
        throw settingRefusedError(
          statement,
          name,
          `it still has ${current.get(name) ?? 'no such setting'}`,
        );
    }),
  );
}

/** How settings of one node are read and set. */
interface SettingStatements {
  /** Reads the node's current values of these settings. */
  readonly read: (names: readonly string[]) => Promise<SettingMap>;
  readonly statementToSet: (name: string, value: string) => string;
}

async function settingStatementsFor(
  sql: SqlConnection,
  { service, node }: SetSettingsStatement,
): Promise<SettingStatements> {
  if (service === 'starrocks-fe') {
    return {
      // Only the FE that is asked answers, with its own values.
      read: async names => {
        const rows = await Promise.all(
          names.map(name => sql.query(`ADMIN SHOW FRONTEND CONFIG LIKE ${quoteSetting(name)}`)),
        );
        return valuesOf(rows.flat(), 'Key', 'Value');
      },
      statementToSet: (name, value) =>
        `ADMIN SET FRONTEND CONFIG (${quoteSetting(name)} = ${quoteSetting(value)})`,
    };
  }

  const rows = [
    ...parseBackendRows(await sql.query('SHOW BACKENDS')),
    ...parseComputeNodeRows(await sql.query('SHOW COMPUTE NODES')),
  ];
  const id = Number(rows.find(row => isBackendAt(row, node))?.id ?? -1);
  return {
    read: async names => {
      const list = names.map(quoteSetting).join(', ');
      const select = `SELECT NAME, VALUE FROM information_schema.be_configs WHERE BE_ID = ${id} AND NAME IN (${list})`;
      return valuesOf(await sql.query(select), 'NAME', 'VALUE');
    },
    statementToSet: (name, value) =>
      `UPDATE information_schema.be_configs SET VALUE = ${quoteSetting(value)} WHERE NAME = ${quoteSetting(name)} AND BE_ID = ${id}`,
  };
}

const valuesOf = (rows: readonly SqlRow[], name: string, value: string): SettingMap =>
  new Map(rows.map(row => [row[name] ?? '', row[value] ?? '']));

const differingSettings = (values: SettingMap, { settings }: SetSettingsStatement): string[] =>
  Object.entries(settings).flatMap(([name, value]) => {
    const shown = values.get(name);
    return shown !== undefined && confValueEqualsReportedValue(shown, value) ? [] : [name];
  });

async function applySetting(
  sql: SqlConnection,
  nodeSql: SettingStatements,
  name: string,
  statement: SetSettingsStatement,
): Promise<void> {
  try {
    await sql.query(nodeSql.statementToSet(name, statement.settings[name] ?? ''));
  } catch (error) {
    // Ignore a partial failure: another FE is down, but all running FEs have the value. It is read back afterwards.
    if (error instanceof SqlFailure && error.kind === 'partly') return;
    if (!(error instanceof SqlFailure) || !['refused', 'does-not-exist'].includes(error.kind))
      throw error;
    throw BAD_VALUE.test(error.message)
      ? badValueError(statement, name, error.message)
      : settingRefusedError(statement, name, error.message);
  }
}

/**
 * Matches StarRocks' errors for an invalid value, with which a node would not start (ConfigBase.java, configbase.cpp).
 */
const BAD_VALUE = /failed to set config|invalid value of config/i;

const QUOTABLE = /^[^"'\\$`\p{Cc}]*$/u;

/** Quotes a setting's name or value. Throws if it needs escaping, which the planner has already ruled out. */
function quoteSetting(value: string): string {
  if (!QUOTABLE.test(value)) throw new Error('a setting with quotes or escapes was to be set live');
  return `"${value}"`;
}

const settingRefusedError = (
  { service, node, settings }: SetSettingsStatement,
  name: string,
  why: string,
): DeployError =>
  new DeployError({
    code: 'E_SETTING',
    host: node.host,
    message: `${service} on ${node.host} does not take ${name} = ${settings[name]} while it runs: ${why.replace(/\.$/, '')}.`,
    hint: 'Deploy again: the node restarts then.',
  });

const badValueError = (
  { service, node, settings }: SetSettingsStatement,
  name: string,
  why: string,
): DeployError =>
  new DeployError({
    code: 'E_SETTING_VALUE',
    host: node.host,
    message: `${service} on ${node.host} refuses ${name} = ${settings[name]}: ${why.replace(/\.$/, '')}.`,
    hint: 'Write another value into cluster.yaml: with this one, the node would not start again. It keeps running with the old one.',
  });

const ANSWER_BYTES = 64 * 1024;

/**
 * Applies settings to this FE alone, over HTTP, because the SQL statement always reaches all FEs. Does nothing for
 * users other than root (SetConfigAction.java), or on an FE without plain HTTP. The caller reads the values back.
 * @throws SqlFailure if the FE does not answer in time
 */
export async function applySettingsToOneFe(
  route: MachineRoute,
  values: Readonly<Record<string, string>>,
  { http_port: port, ...options }: NodeQueryOptions & { readonly http_port: number },
): Promise<void> {
  if (options.user !== ROOT_USER) return;

  const path = `/api/_set_config?${new URLSearchParams(values)}`;
  const place = { host: route.address, port, path, auth: `${ROOT_USER}:${options.password ?? ''}` };
  try {
    await withStreamsToNodePort(route, port, options, async connect => {
      const stream = await connect();
      await confirmChangeOver(stream);
      return httpGet(stream, place, ANSWER_BYTES);
    });
  } catch (error) {
    if (error instanceof SqlFailure && error.kind === 'timeout') throw error;
  }
}

export type NodeHealth = Pick<ClusterNode, 'row' | 'answersRequests'>;

export interface SettingsRollbackOptions {
  readonly access: SettingAccess;
  /** The other FEs. An FE setting that is applied by SQL reaches them too, so a rollback must include them. */
  readonly otherFes: readonly FeConnectionSettings[];
  readonly readHealth: () => Promise<NodeHealth>;
  /** How long to watch the node's heartbeats after the change, and how long to wait for a failed node to recover. */
  readonly watchPolicy: RetryPolicy;
  readonly onProgress?: ((text: string) => void) | undefined;
}

/** For how many heartbeats a node must stay healthy after a change of settings. The leader sends one every 5 s. */
const HEARTBEATS = 3;

const NO_RETRY: RetryPolicy = { limitMs: 0, pauseMs: 0 };

/**
 * Applies settings to one node, and returns when the node has stayed healthy for some heartbeats. Otherwise restores
 * the old values. The conf file still has these, so a node that crashes restarts with them.
 * @throws DeployError E_SETTING_HARMS, or that of `applyLiveSettings`
 */
export async function applySettingsWithRollback(
  statement: SetSettingsStatement,
  trial: SettingsRollbackOptions,
): Promise<void> {
  const healthBefore = await trial.readHealth();
  const applied: AppliedSettings = { oldValues: {}, wasSetBySql: false };

  const wasApplied = await applyOnce(statement, trial, applied);
  let harm = await watchForHarm(healthBefore, trial);
  if (harm === null && !wasApplied) {
    await applyLiveSettings(trial.access, statement, LEADER_ELECTION_RETRY_POLICY, applied);
    harm = await watchForHarm(healthBefore, trial);
  }
  if (harm === null) return;

  trial.onProgress?.(`it ${harm}, and gets the old values back`);
  const rollback = { ...statement, settings: valuesToRestore(statement, applied) };
  // If the FE had a value already, a killed run has sent it, perhaps to all FEs.
  const hadValueAlready = Object.keys(rollback.settings).some(
    name => applied.oldValues[name] === undefined,
  );
  if (applied.wasSetBySql || hadValueAlready)
    await Promise.all(
      trial.otherFes.map(access =>
        nullOnDeployError(applyLiveSettings(access, rollback, NO_RETRY)),
      ),
    );

  const hasRecovered = await restoreOldValues(rollback, trial);
  const unrevertedSettingNames = Object.keys(statement.settings).filter(
    name => rollback.settings[name] === undefined,
  );
  throw harmError(statement, harm, { hasRecovered, unrevertedSettingNames });
}

/**
 * Returns the values that undo a trial. Those of the conf file come first, because a running value may be that of a
 * killed trial. Where the conf file has the new value too, the trial has replaced one that was set by hand.
 */
function valuesToRestore(
  { settings, rollback_values = {} }: SetSettingsStatement,
  { oldValues }: AppliedSettings,
): SetSettingsStatement['settings'] {
  const changed = Object.entries(rollback_values).filter(
    ([name, value]) => value !== settings[name],
  );
  return { ...rollback_values, ...oldValues, ...Object.fromEntries(changed) };
}

/**
 * Applies settings to a node in a single attempt, and returns whether that worked. A bad value may crash the node
 * before it answers, and must then neither be sent again nor be applied by a restart.
 */
async function applyOnce(
  statement: SetSettingsStatement,
  { access }: SettingsRollbackOptions,
  applied: AppliedSettings,
): Promise<boolean> {
  try {
    await applyLiveSettings(access, statement, NO_RETRY, applied);
    return true;
  } catch (error) {
    if (!(error instanceof DeployError) || error.problem.code === 'E_SETTING_VALUE') throw error;
    return false;
  }
}

/** Polls the node until the time limit. The timer does not keep a cancelled run alive. */
async function* pollHealth({
  readHealth,
  watchPolicy,
}: SettingsRollbackOptions): AsyncGenerator<NodeHealth> {
  const deadlineMs = performance.now() + watchPolicy.limitMs;
  do {
    yield await readHealth();
    await sleep(watchPolicy.pauseMs, undefined, { ref: false });
  } while (performance.now() < deadlineMs);
}

/**
 * Watches a node after a change of settings. Returns what went wrong, as a phrase such as `stopped answering`; null if
 * the node has stayed healthy.
 */
async function watchForHarm(
  before: NodeHealth,
  trial: SettingsRollbackOptions,
): Promise<string | null> {
  const heartbeats = new Set<string | null>();
  let startTime = before.row && reportedStartTime(before.row);

  for await (const { row, answersRequests } of pollHealth(trial)) {
    if (answersRequests === false) return 'stopped answering';
    if (row === null) continue;
    if (!row.alive) return 'missed its heartbeats';

    startTime ??= reportedStartTime(row);
    if (reportedStartTime(row) !== startTime) return 'crashed and restarted';
    if (answersRequests !== true) continue;

    // Do not count the first heartbeat that is seen, because it may date from before the settings changed.
    if (heartbeats.add(row.last_heartbeat).size > HEARTBEATS) return null;
    trial.onProgress?.(`well for ${heartbeats.size - 1} of ${HEARTBEATS} heartbeats`);
  }

  return `was not seen well for ${HEARTBEATS} heartbeats within ${trial.watchPolicy.limitMs / 1000} s (\`timeouts.fe_ready\` or \`be_ready\`)`;
}

/** Gives a node its old settings back as soon as it responds, and returns whether it is healthy again. */
async function restoreOldValues(
  rollback: SetSettingsStatement,
  trial: SettingsRollbackOptions,
): Promise<boolean> {
  const heartbeats = new Set<string | null>();
  let hasOldValues = false;

  for await (const { row, answersRequests } of pollHealth(trial)) {
    if (answersRequests !== true) continue;
    hasOldValues ||=
      (await nullOnDeployError(applyLiveSettings(trial.access, rollback, NO_RETRY))) !== null;
    // Wait for a new heartbeat, because the leader shows a node as alive for some time after it has died.
    if (hasOldValues && row?.alive === true && heartbeats.add(row.last_heartbeat).size > 1)
      return true;
  }
  return false;
}

interface RollbackResult {
  readonly hasRecovered: boolean;
  /** The settings whose old value is not known, so that they were not set back. */
  readonly unrevertedSettingNames: readonly string[];
}

function harmError(
  { service, node, settings }: SetSettingsStatement,
  harm: string,
  { hasRecovered, unrevertedSettingNames }: RollbackResult,
): DeployError {
  const values = Object.entries(settings).map(([name, value]) => `${name} = ${value}`);
  const isReverted = unrevertedSettingNames.length === 0;
  const works = isReverted
    ? 'It works with its old settings again'
    : `It works again, but this run could not set ${joinWithAnd(unrevertedSettingNames)} back`;
  const state = hasRecovered ? works : 'It has not recovered yet';
  const restart =
    hasRecovered && isReverted
      ? ''
      : ' Then restart the node if it still fails: its conf file has the old settings.';

  return new DeployError({
    code: 'E_SETTING_HARMS',
    host: node.host,
    message: `${service} on ${node.host} ${harm} after it got ${values.join(', ')}. ${state}, and no conf file was changed.`,
    hint: `Take that change out of cluster.yaml, or deploy again if the node's log shows another cause.${restart}`,
  });
}
