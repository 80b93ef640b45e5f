import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { ClusterStatusRows } from '../nodes/status-rows.ts';

type Declaration = Pick<ClusterJson, 'password_env' | 'password_by_default'>;
type RootLogin = Pick<ClusterStatusRows, 'root_lacks_password' | 'root_has_bootstrap_password'>;

/** Whether anybody can log in as root, also the start script of a new node. */
export const isRootOpen = ({ password_env }: Declaration, rows: RootLogin): boolean =>
  password_env === null || (rows.root_lacks_password && rows.root_has_bootstrap_password !== true);

/** Whether root has no password, and cluster.yaml does not say whether it should. No run sets one then. */
export const isRootPasswordUndecided = (desired: Declaration, rows: RootLogin): boolean =>
  desired.password_by_default === true && isRootOpen(desired, rows);
