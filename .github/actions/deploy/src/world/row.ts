import { hostPort } from '#compiler/contract/address.ts';
import type { BackendRow, FrontendRow } from './world.ts';

export const nodeKindOfRow = (row: FrontendRow | BackendRow): string =>
  'edit_log_port' in row ? 'FE' : row.computes === true ? 'compute node' : 'BE';

/** The address and port by which the cluster knows the node. */
export const rowEndpoint = (row: FrontendRow | BackendRow): string =>
  hostPort(row.host, 'edit_log_port' in row ? row.edit_log_port : row.heartbeat_port);

/** A follower that never joined does not count for the majority (seen on a real FE). */
export const isVoter = ({ role, last_heartbeat }: FrontendRow): boolean =>
  role !== 'OBSERVER' && last_heartbeat !== null;

export const leaderRow = (frontends: readonly FrontendRow[]): FrontendRow | undefined =>
  frontends.find(({ role }) => role === 'LEADER');

/** Returns the statement that gives a registered node another address or name. */
export const renameHostSql = (kind: 'FRONTEND' | 'BACKEND', from: string, to: string): string =>
  `ALTER SYSTEM MODIFY ${kind} HOST "${from}" TO "${to}"`;
