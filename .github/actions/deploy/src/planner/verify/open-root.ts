import { abbreviateList } from '#compiler/base/message-text.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { isRootPasswordUndecided } from '../world/by-sql/root-password.ts';
import type { ClusterStatusRows } from '../world/nodes/status-rows.ts';
import type { Deviation } from './deviation.ts';

const CLIENTS_SHOWN = 10;

/** Asks for a decision if root has no password, and cluster.yaml does not say whether it should have one. */
export function undecidedPasswordDeviations(
  desired: ClusterJson,
  rows: ClusterStatusRows,
): Deviation[] {
  if (!isRootPasswordUndecided(desired, rows)) return [];

  const { root_clients = [] } = rows;
  const clients =
    root_clients.length === 0
      ? ''
      : ` root is logged in from ${abbreviateList(root_clients, CLIENTS_SHOWN)}.`;
  return [
    {
      kind: 'password-undecided',
      severity: 'warning',
      needs_decision: true,
      node: null,
      expected: '`password` in cluster.yaml',
      found: 'root logs in with no password',
      message: `root has no password, so anyone who reaches an FE can log in as root.${clients}`,
      hint: `Write one of two lines under \`starrocks\` in cluster.yaml, and deploy. \`password: true\` gives root the password in ${desired.password_env}, and locks out the clients that log in as root without it. \`password: false\` keeps root open.`,
    },
  ];
}
