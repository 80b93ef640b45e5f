import { hostPort } from '#compiler/contract/address.ts';
import { addressKind } from '#compiler/rules/addresses.ts';
import { DeployError } from '../error.ts';
import { renameHostSql } from '../world/row.ts';
import type { SqlStatement } from '../world/sql-operations.ts';
import { IPV4_MAPPED_PREFIX } from '../world/world.ts';
import type { SqlConnection } from './client.ts';
import { SqlFailure } from './sql-failure.ts';
import { checkSqlAddress } from './statements.ts';
import type { SqlFault } from './texts.ts';

type MoveBackendStatement = Extract<SqlStatement, { readonly kind: 'moveBackend' }>;

/**
 * Returns the addresses that a BE gets one after the other. StarRocks refuses to change one IPv4 address into another
 * (`Can't change ip to ip`), so the BE first gets the new address in IPv6 form, which StarRocks takes for a host name.
 * @throws DeployError E_SQL_VALUE for an invalid address
 */
export function backendAddressSteps({ host, to }: MoveBackendStatement): readonly string[] {
  for (const one of [host.replace(IPV4_MAPPED_PREFIX, ''), to]) checkSqlAddress(one);
  return addressKind(host) === 'ipv4' && addressKind(to) === 'ipv4'
    ? [host, `${IPV4_MAPPED_PREFIX}${to}`, to]
    : [host, to];
}

/**
 * Gives a BE the new address of its machine. The statement has no port: each call changes one BE of that address.
 * @throws DeployError E_ADDRESS_MOVED, with the statement for a host name, if StarRocks refuses the address
 */
export async function moveBackend(sql: SqlConnection, move: MoveBackendStatement): Promise<void> {
  const addresses = backendAddressSteps(move);
  for (const [at, to] of addresses.slice(1).entries()) {
    const from = addresses[at] ?? '';
    try {
      await sql.query(renameHostSql('BACKEND', from, to));
    } catch (error) {
      if (!(error instanceof SqlFailure)) throw error;
      if (REFUSALS.has(error.fault)) throw backendNotMovedError({ ...move, host: from }, error.message);
      // The step of another BE on this machine, or a killed run, may have changed the address already: SHOW decides.
      if (error.fault !== 'does-not-exist') throw error;
    }
  }
}

const REFUSALS: ReadonlySet<SqlFault> = new Set(['refused', 'already-exists']);

/** @param answer what StarRocks says; absent if it reports no error, and SHOW does not show the change */
export const backendNotMovedError = (
  { host, port, to }: MoveBackendStatement,
  answer = 'SHOW BACKENDS does not show it',
): DeployError =>
  new DeployError({
    code: 'E_ADDRESS_MOVED',
    message: `StarRocks did not take ${to} as the new address of the BE ${hostPort(host, port)}: ${answer.replace(/\.$/, '')}. The BE keeps its tablets.`,
    hint: `Run \`${renameHostSql('BACKEND', host, 'NAME')}\`, with a host name that all machines know for ${to}, and deploy again.`,
  });
