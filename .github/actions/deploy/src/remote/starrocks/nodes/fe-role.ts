import type { FrontendRow } from '../../../planner/world/nodes/status-rows.ts';
import { type MachineRoute, withStreamsToNodePort } from '../cluster-state.ts';
import { httpGet } from './node-http.ts';

const ROLE_PATH = '/api/show_meta_info?action=SHOW_HA';
const ANSWER_BYTES = 64 * 1024;
const ROLES: readonly FrontendRow['role'][] = ['LEADER', 'FOLLOWER', 'OBSERVER'];

/**
 * Asks an FE for its own role over HTTP, which needs neither a login nor a free SQL connection. Returns null if the FE
 * gives no answer in time, or has no role because it has lost touch with the leader.
 */
export async function readOwnRole(
  fe: MachineRoute,
  options: { readonly http_port: number; readonly timeoutMs: number },
): Promise<FrontendRow['role'] | null> {
  const target = { host: fe.address, port: options.http_port, path: ROLE_PATH };
  const answer = await withStreamsToNodePort(fe, target.port, options, async connect =>
    httpGet(await connect(), target, ANSWER_BYTES),
  ).catch(() => null);
  if (answer?.status !== 200) return null;

  return ROLES.find(role => answer.body.includes(`"role":"${role}"`)) ?? null;
}
