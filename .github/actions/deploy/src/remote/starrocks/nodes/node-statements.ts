import { quoteCommand } from '#compiler/base/command-text.ts';
import { hostPort } from '#compiler/contract/address.ts';
import { isMachineAddress } from '#compiler/rules/addresses.ts';
import { DeployError } from '../../../base/error.ts';
import {
  type SettingsOverriddenForUpgrade,
  UPGRADE_SETTING_NAMES,
} from '../../../planner/world/releases/upgrade-overrides.ts';
import type { BlacklistStatement, SqlStatement } from '../../../planner/world/sql-operations.ts';

/** Statements about one node. */
export type NodeStatement = Exclude<
  Extract<SqlStatement, { readonly host: string }>,
  { readonly kind: 'moveBackend' | 'replaceLeader' } | BlacklistStatement
>;

const LOCATION_LABEL = /^[A-Za-z0-9_.-]+:[A-Za-z0-9_.-]+$/;

function refuseValue(what: string, value: string): never {
  throw new DeployError({
    code: 'E_SQL_VALUE',
    message: `${JSON.stringify(value)} is not ${what}, so it is not sent to StarRocks.`,
    hint: `Run ${quoteCommand('compile')} again: generated/ was edited by hand or is damaged.`,
  });
}

/**
 * Checks that a text is a machine address, so that it can be put into a statement without SQL injection.
 * @throws DeployError E_SQL_VALUE
 */
export function checkSqlAddress(text: string): void {
  if (!isMachineAddress(text)) refuseValue('the address of a machine', text);
}

/** Returns `"address:port"` for ALTER SYSTEM. */
function quotedNode({ host, port }: NodeStatement): string {
  checkSqlAddress(host);
  if (!Number.isInteger(port) || port < 1 || port > 65535) refuseValue('a port', String(port));
  return `"${hostPort(host, port)}"`;
}

/**
 * Returns the statements that set the FE settings of an upgrade, such as tablet balancing. There is one for each
 * setting, because StarRocks takes only one at a time.
 * @throws DeployError E_SQL_VALUE for a value that is not a number, true or false
 */
export const sqlToSetUpgradeSettings = (switches: SettingsOverriddenForUpgrade): string[] =>
  UPGRADE_SETTING_NAMES.map(key => {
    const value = switches[key];
    if (!/^(?:\d{1,9}|true|false)$/.test(value)) refuseValue('a number, true or false', value);
    return `ADMIN SET FRONTEND CONFIG ("${key}" = "${value}")`;
  });

const COMMANDS: Readonly<
  Record<Exclude<NodeStatement['kind'], 'setLocation' | 'abandonBackend'>, string>
> = {
  addFollower: 'ALTER SYSTEM ADD FOLLOWER',
  addObserver: 'ALTER SYSTEM ADD OBSERVER',
  addBackend: 'ALTER SYSTEM ADD BACKEND',
  addComputeNode: 'ALTER SYSTEM ADD COMPUTE NODE',
  dropFollower: 'ALTER SYSTEM DROP FOLLOWER',
  dropObserver: 'ALTER SYSTEM DROP OBSERVER',
  dropBackend: 'ALTER SYSTEM DROP BACKEND',
  dropComputeNode: 'ALTER SYSTEM DROP COMPUTE NODE',
  decommissionBackend: 'ALTER SYSTEM DECOMMISSION BACKEND',
  cancelDecommission: 'CANCEL DECOMMISSION BACKEND',
  transferLeader: 'ALTER SYSTEM TRANSFER LEADER TO',
};

/**
 * Returns the SQL text of a statement about one node. StarRocks also accepts lists of nodes, but would leave such a
 * statement half done if one node failed.
 * @throws DeployError E_SQL_VALUE for an invalid address, port or label
 */
export function nodeStatementText(statement: NodeStatement): string {
  const node = quotedNode(statement);
  if (statement.kind === 'abandonBackend') return `${COMMANDS.dropBackend} ${node} FORCE`;
  if (statement.kind !== 'setLocation') return `${COMMANDS[statement.kind]} ${node}`;

  const { location } = statement;
  // An empty label takes the old one away.
  if (location !== '' && !LOCATION_LABEL.test(location))
    refuseValue('a location label like rack:r1', location);
  return `ALTER SYSTEM MODIFY BACKEND ${node} SET ("labels.location" = "${location}")`;
}

export const sqlConflictError = (what: string) =>
  new DeployError({
    code: 'E_SQL_CONFLICT',
    message: `SHOW disagrees with the plan: ${what}.`,
    hint: 'Run the plan again and check this node. Nothing was dropped.',
  });
