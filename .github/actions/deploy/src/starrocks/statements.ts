import { hostPort } from '#compiler/contract/address.ts';
import { isAddress } from '#compiler/rules/addresses.ts';
import { DeployError } from '../error.ts';
import type { BlacklistStatement, Statement } from '../world/sql-operations.ts';
import { SWITCHES, type Switches } from '../world/world.ts';

/** Statements about one node. */
export type NodeStatement = Exclude<
  Extract<Statement, { readonly host: string }>,
  { readonly kind: 'moveBackend' } | BlacklistStatement
>;

const label = /^[A-Za-z0-9_.-]+:[A-Za-z0-9_.-]+$/;

function refuse(what: string, value: string): never {
  throw new DeployError({
    code: 'E_SQL_VALUE',
    message: `${JSON.stringify(value)} is not ${what}, so it is not sent to StarRocks.`,
    hint: 'Run `npm run compile` again: generated/ was edited by hand or is damaged.',
  });
}

/** @throws DeployError E_SQL_VALUE for text that could leave the quotes of a statement */
export function checkAddress(text: string): void {
  if (!isAddress(text)) refuse('the address of a machine', text);
}

/** Returns `"address:port"` for ALTER SYSTEM. */
function node({ host, port }: NodeStatement): string {
  checkAddress(host);
  if (!Number.isInteger(port) || port < 1 || port > 65535) refuse('a port', String(port));
  return `"${hostPort(host, port)}"`;
}

/**
 * Returns one statement for each switch, because StarRocks takes only one at a time.
 * @throws DeployError E_SQL_VALUE for a value that is not a number, true or false
 */
export const switchTexts = (switches: Switches): string[] =>
  SWITCHES.map(key => {
    const value = switches[key];
    if (!/^(?:\d{1,9}|true|false)$/.test(value)) refuse('a number, true or false', value);
    return `ADMIN SET FRONTEND CONFIG ("${key}" = "${value}")`;
  });

const COMMANDS: Readonly<Record<Exclude<NodeStatement['kind'], 'setLocation'>, string>> = {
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
 * Returns the SQL text of a statement about one node. A list of nodes would stay half done if one of them failed.
 * @throws DeployError E_SQL_VALUE for an invalid address, port or label
 */
export function statementText(statement: NodeStatement): string {
  const where = node(statement);
  if (statement.kind !== 'setLocation') return `${COMMANDS[statement.kind]} ${where}`;
  const { location } = statement;
  // An empty label takes the old one away.
  if (location !== '' && !label.test(location)) refuse('a location label like rack:r1', location);
  return `ALTER SYSTEM MODIFY BACKEND ${where} SET ("labels.location" = "${location}")`;
}

export const conflict = (what: string) =>
  new DeployError({
    code: 'E_SQL_CONFLICT',
    message: `SHOW disagrees with the plan: ${what}.`,
    hint: 'Run the plan again and check this node. Nothing was dropped.',
  });
