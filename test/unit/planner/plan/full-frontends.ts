import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { type ErrorAnswer, nodeKey, type World } from '#deploy/planner/world/world.ts';
import { rowsOf } from './worlds.ts';

/** The FE refuses every login, in the words of StarRocks 4.1, and names this role over HTTP. */
export function atConnectionLimit(world: World, address: string, role: ErrorAnswer['role']): World {
  const text = `Reach cluster-wide connection limit, qe_max_connection=50, connectionMap.size=50, node=${address}:9010`;
  const error: ErrorAnswer = {
    kind: 'connection-limit',
    text,
    ...(role !== undefined && { role }),
  };
  return {
    ...world,
    node_answers: {
      ...world.node_answers,
      [nodeKey(address, 'starrocks-fe')]: { known: true, value: true, error },
    },
  };
}

/** Every FE is at its connection limit, so nobody can read the leader's rows. */
export const allFull = (world: World): World => ({
  ...rowsOf(world).frontends.reduce(
    (at, { host, role }) => atConnectionLimit(at, host, role),
    world,
  ),
  cluster: unknownWithReason("no FE returned the leader's rows"),
});
