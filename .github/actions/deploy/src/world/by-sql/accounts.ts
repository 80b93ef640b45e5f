import { withRows } from '../change-world.ts';
import type { DeclaredBySql, SqlFinding } from './entry.ts';

const OPEN: SqlFinding = {
  kind: 'root-open',
  expected: 'root with the configured password',
  found: 'root logs in with no password',
  hint: 'Deploy again: it sets the password while root has none.',
};

/** Root gets the configured password while it has none. */
export const rootPassword: DeclaredBySql<{ readonly kind: 'setRootPassword' }> = {
  kind: 'setRootPassword',
  title: "set root's password",
  text: "setting root's password",
  differences({ rows, desired }) {
    if (rows?.root_open !== true) return [];
    return [
      {
        wave: rootPassword.title,
        at: null,
        reason: 'root has no password yet',
        statement: { kind: 'setRootPassword' },
        ...(desired.password_env !== null && { finding: OPEN }),
      },
    ];
  },
  after: world => withRows(world, () => ({ root_open: false })),
  founded: ({ password_env }) => ({ root_open: password_env !== null }),
  reviewed: (world, base, head) =>
    withRows(world, () => ({ root_open: base.password_env === null && head.password_env !== null })),
  proofKey: (_, { root_open }) => String(root_open),
};

/** The user of cluster.yaml is created with the rights that a deploy needs, while the run can log in as root. */
export const user: DeclaredBySql<{ readonly kind: 'createUser' }> = {
  kind: 'createUser',
  title: 'create the StarRocks user for deploys',
  text: 'creating the user',
  differences({ rows, desired }) {
    if (rows?.user_missing !== true) return [];
    const reason = `${desired.user} does not exist yet, and gets root's password`;
    return [{ wave: user.title, at: null, reason, statement: { kind: 'createUser' } }];
  },
  after: world => withRows(world, () => ({ user_missing: false })),
  founded: desired => ({ user_missing: desired.user !== undefined }),
  reviewed: (world, base, head) =>
    withRows(world, () => ({ user_missing: head.user !== undefined && head.user !== base.user })),
  proofKey: (_, { user_missing }) => String(user_missing === true),
};
