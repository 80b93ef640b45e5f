import { DeployError } from '../error.ts';
import type { SetSettingsStatement } from '../world/by-sql/settings.ts';
import { matchesShownValue, toConfSyntax } from '../world/conf-values.ts';
import { isBackendAt } from '../world/world.ts';
import type { SqlConnection } from './client.ts';
import { type SqlAccess, withFeLogin } from './login.ts';
import { ELECTION_RETRY, withRetries } from './patience.ts';
import { parseBackendRows, parseComputeNodeRows, type SqlRow } from './rows.ts';
import { SqlFailure } from './sql-failure.ts';

type SettingMap = ReadonlyMap<string, string>;

export interface SettingAccess extends SqlAccess {
  /** Tries to give settings to this FE alone. Those that it lacks afterwards go by SQL, and reach all FEs. */
  readonly setAlone?: (values: SetSettingsStatement['settings']) => Promise<void>;
}

/** Records the changes to a node so far, also those of a failed attempt, so that they can be undone. */
export interface AppliedSettings {
  /** The values that the node had before. */
  readonly before: Record<string, string>;
  /** Whether any value went by SQL. */
  bySql: boolean;
}

/**
 * Applies settings to a running node, and reads them back there.
 * @param access to the FE itself, or to any FE for a BE
 * @param given is filled with the changes as they are made
 * @throws DeployError E_SETTING if the node needs a restart for a setting, E_SETTING_VALUE if it needs another value
 */
export async function applyLiveSettings(
  access: SettingAccess,
  statement: SetSettingsStatement,
  patience = ELECTION_RETRY,
  given: AppliedSettings = { before: {}, bySql: false },
): Promise<void> {
  const names = Object.keys(statement.settings);
  await withRetries(patience, () =>
    withFeLogin(access, async ({ sql }) => {
      const way = await settingStatementsFor(sql, statement);
      let now = await way.read(names);
      for (const name of differingSettings(now, statement)) {
        const old = now.get(name);
        if (old !== undefined && QUOTABLE.test(old)) given.before[name] ??= toConfSyntax(old);
      }
      if (access.setAlone !== undefined && differingSettings(now, statement).length > 0) {
        await access.setAlone(statement.settings);
        now = await way.read(names);
      }
      for (const name of differingSettings(now, statement)) {
        given.bySql = true;
        await applySetting(sql, way, name, statement);
      }
      now = await way.read(names);
      const [name] = differingSettings(now, statement);
      if (name !== undefined)
        throw settingRefusedError(statement, name, `it still has ${now.get(name) ?? 'no such setting'}`);
    }),
  );
}

/** How settings of one node are read and set. */
interface SettingStatements {
  /** @param names of settings that the node should have */
  readonly read: (names: readonly string[]) => Promise<SettingMap>;
  readonly setting: (name: string, value: string) => string;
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
      setting: (name, value) => `ADMIN SET FRONTEND CONFIG (${quoteSetting(name)} = ${quoteSetting(value)})`,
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
      const found = `SELECT NAME, VALUE FROM information_schema.be_configs WHERE BE_ID = ${id} AND NAME IN (${list})`;
      return valuesOf(await sql.query(found), 'NAME', 'VALUE');
    },
    setting: (name, value) =>
      `UPDATE information_schema.be_configs SET VALUE = ${quoteSetting(value)} WHERE NAME = ${quoteSetting(name)} AND BE_ID = ${id}`,
  };
}

const valuesOf = (rows: readonly SqlRow[], name: string, value: string): SettingMap =>
  new Map(rows.map(row => [row[name] ?? '', row[value] ?? '']));

const differingSettings = (values: SettingMap, { settings }: SetSettingsStatement): string[] =>
  Object.entries(settings).flatMap(([name, value]) => {
    const shown = values.get(name);
    return shown !== undefined && matchesShownValue(shown, value) ? [] : [name];
  });

async function applySetting(
  sql: SqlConnection,
  way: SettingStatements,
  name: string,
  statement: SetSettingsStatement,
): Promise<void> {
  try {
    await sql.query(way.setting(name, statement.settings[name] ?? ''));
  } catch (error) {
    // Another FE is down, but all running FEs have the value. Reading it back from this FE decides.
    if (error instanceof SqlFailure && error.fault === 'partly') return;
    if (!(error instanceof SqlFailure) || !['refused', 'does-not-exist'].includes(error.fault)) throw error;
    throw BAD_VALUE.test(error.message)
      ? badValueError(statement, name, error.message)
      : settingRefusedError(statement, name, error.message);
  }
}

/** A node that starts with such a value ends at once (ConfigBase.java, configbase.cpp). */
const BAD_VALUE = /failed to set config|invalid value of config/i;

const QUOTABLE = /^[^"'\\$`\p{Cc}]*$/u;

/** The planner lets only such names and values through. */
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

const badValueError = ({ service, node, settings }: SetSettingsStatement, name: string, why: string): DeployError =>
  new DeployError({
    code: 'E_SETTING_VALUE',
    host: node.host,
    message: `${service} on ${node.host} refuses ${name} = ${settings[name]}: ${why.replace(/\.$/, '')}.`,
    hint: 'Write another value into cluster.yaml: with this one, the node would not start again. It runs on with the old one.',
  });
