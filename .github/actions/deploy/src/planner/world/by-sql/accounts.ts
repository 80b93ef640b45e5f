import { updateClusterRows } from '../build-world.ts';
import type { SqlConfigDeviation, SqlConfigReconciler } from './entry.ts';

const ROOT_WITHOUT_PASSWORD: SqlConfigDeviation = {
  kind: 'root-open',
  expected: 'root with the configured password',
  found: 'root logs in with no password',
  hint: 'Deploy again: it sets the password while root has none.',
};

/** Sets the password of StarRocks' root user to the configured one, if root has no password yet. */
export const rootPasswordReconciler: SqlConfigReconciler<{ readonly kind: 'setRootPassword' }> = {
  kind: 'setRootPassword',
  title: "set root's password",
  text: "setting root's password",
  differences({ rows, desired }) {
    if (rows?.root_open !== true) return [];
    return [
      {
        wave: rootPasswordReconciler.title,
        at: null,
        reason: 'root has no password yet',
        statement: { kind: 'setRootPassword' },
        ...(desired.password_env !== null && { finding: ROOT_WITHOUT_PASSWORD }),
      },
    ];
  },
  after: world => updateClusterRows(world, () => ({ root_open: false })),
  founded: ({ password_env }) => ({ root_open: password_env !== null }),
  reviewed: (world, base, head) =>
    updateClusterRows(world, () => ({ root_open: base.password_env === null && head.password_env !== null })),
  proofKey: (_, { root_open }) => String(root_open),
};

/**
 * Creates the StarRocks user that cluster.yaml names, with the rights that a deploy needs. The run does this as root.
 */
export const deployUserReconciler: SqlConfigReconciler<{ readonly kind: 'createUser' }> = {
  kind: 'createUser',
  title: 'create the StarRocks user for deploys',
  text: 'creating the user',
  differences({ rows, desired }) {
    if (rows?.user_missing !== true) return [];
    const reason = `${desired.user} does not exist yet, and gets root's password`;
    return [{ wave: deployUserReconciler.title, at: null, reason, statement: { kind: 'createUser' } }];
  },
  after: world => updateClusterRows(world, () => ({ user_missing: false })),
  founded: desired => ({ user_missing: desired.user !== undefined }),
  reviewed: (world, base, head) =>
    updateClusterRows(world, () => ({ user_missing: head.user !== undefined && head.user !== base.user })),
  proofKey: (_, { user_missing }) => String(user_missing === true),
};
