import { hostPort } from '#compiler/contract/address.ts';
import { releaseWithoutBuild } from '#compiler/releases/compare.ts';
import type { BackendRow, FrontendRow, World } from './world.ts';

export const nodeKindOfMember = (row: FrontendRow | BackendRow): string =>
  'edit_log_port' in row ? 'FE' : row.computes === true ? 'compute node' : 'BE';

/** The address and port by which the cluster knows the node. */
export const memberEndpoint = (row: FrontendRow | BackendRow): string =>
  hostPort(row.host, 'edit_log_port' in row ? row.edit_log_port : row.heartbeat_port);

/** Whether the FE counts for the majority. A follower that never joined does not (seen on a real FE). */
export const isVoter = ({ role, last_heartbeat }: FrontendRow): boolean =>
  role !== 'OBSERVER' && last_heartbeat !== null;

export const leaderRow = (frontends: readonly FrontendRow[]): FrontendRow | undefined =>
  frontends.find(({ role }) => role === 'LEADER');

/** Returns the statement that gives a registered node another address or name. */
export const renameHostSql = (kind: 'FRONTEND' | 'BACKEND', from: string, to: string): string =>
  `ALTER SYSTEM MODIFY ${kind} HOST "${from}" TO "${to}"`;

/** A row of SHOW FRONTENDS or SHOW BACKENDS that a plan adds, changes or drops. */
export interface MemberChange {
  /** `FE 10.0.0.1:9010` or `BE 10.0.0.1:9050`: the port is part of the node's identity. */
  readonly row: string;
  /** Role, release and location, and whether the BE is drained; null if there is no row. */
  readonly before: string | null;
  readonly after: string | null;
}

export interface ExpectedMemberChanges {
  readonly changes: readonly MemberChange[];
  /** Number of rows that stay as they were. A restart does not count as a change. */
  readonly unchanged: number;
}

/** Compares the cluster's rows before a plan with those after all its steps have succeeded. */
export function expectedMemberChanges(before: World, after: World): ExpectedMemberChanges {
  const [was, is] = [rowsOf(before), rowsOf(after)];
  const changes = [...new Set([...was.keys(), ...is.keys()])]
    .map((row): MemberChange => ({ row, before: was.get(row) ?? null, after: is.get(row) ?? null }))
    .filter(change => change.before !== change.after);
  return { changes, unchanged: [...is].filter(([row, text]) => was.get(row) === text).length };
}

const rowsOf = ({ cluster }: World): ReadonlyMap<string, string> =>
  new Map(
    cluster.known
      ? [
          ...cluster.value.frontends.map(row => [`FE ${memberEndpoint(row)}`, describeFrontendRow(row)] as const),
          ...cluster.value.backends.map(row => [`BE ${memberEndpoint(row)}`, describeBackendRow(row)] as const),
        ]
      : [],
  );

/**
 * Returns an FE's role and release as text. A leader is shown as a follower, because an election can happen any time.
 */
const describeFrontendRow = ({ role, version }: FrontendRow): string =>
  listed([role === 'OBSERVER' ? 'observer' : 'follower', release(version)]);

const describeBackendRow = ({ version, location, system_decommissioned }: BackendRow): string =>
  listed(['backend', release(version), location, system_decommissioned ? 'drained' : null]);

/** Strips the build's commit from the version that StarRocks shows, because a plan knows only the release. */
const release = (version: string | null): string | null => (version === null ? null : releaseWithoutBuild(version));

const listed = (parts: readonly (string | null)[]): string =>
  parts.filter(part => part !== null && part !== '').join(', ');
