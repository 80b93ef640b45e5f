import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { withDeadline } from '../base/deadline.ts';
import { DeployError } from '../base/error.ts';
import { reachedMachines, type World } from '../planner/world/world.ts';
import { findRemovedHosts } from '../remote/repository/removed-hosts.ts';
import { execOnce } from '../remote/ssh/connection-pool.ts';
import type { RunOptions } from './run-state.ts';

/**
 * The phrase by which an audit record notes that a machine was removed from the cluster while it was unreachable.
 * observe.sh searches the records for this exact text.
 */
export const OFFLINE_HOST_REMOVAL_MARKER = 'leaves the cluster unseen';

/** The timeout for contacting a machine that was removed while unreachable. It is short, as most never come back. */
const LIMIT_MS = 4000;
const LIST_CONTAINERS = "docker ps -a --no-trunc --format '{{json .}}'";

/**
 * Finds machines that were removed from the cluster while unreachable, and whose containers run again now that they are
 * back on. Neither StarRocks nor cluster.yaml knows them any more.
 */
export async function findRemovedHostsRunningAgain(options: RunOptions, { hosts }: World): Promise<CompiledHost[]> {
  const unseen = new Set([...reachedMachines(hosts).values()].flatMap(({ left_unseen = [] }) => left_unseen));
  if (unseen.size === 0) return [];
  const removed = await findRemovedHosts(options.generated, options.desired.cluster);
  const found = await Promise.all(
    removed
      .filter(({ address }) => unseen.has(address))
      .map(async host =>
        (await withDeadline(hasRunningContainers(host, options), { ms: LIMIT_MS, late: timeoutError }).catch(
          () => false,
        ))
          ? [host]
          : [],
      ),
  );
  return found.flat();
}

async function hasRunningContainers(
  { address, ssh }: CompiledHost,
  { desired, connection }: RunOptions,
): Promise<boolean> {
  const { stdout } = await execOnce({ ...ssh, address }, `${ssh.sudo ? 'sudo -n ' : ''}${LIST_CONTAINERS}`, {
    ...connection,
    limitSeconds: LIMIT_MS / 1000,
    timeoutMs: LIMIT_MS,
    maxBytes: 2 ** 20,
  });
  const label = `starrocks-ha.cluster=${desired.cluster.cluster}`;
  return stdout.split('\n').some(line => line.includes(label) && /"State":"(running|restarting)"/.test(line));
}

const timeoutError = (): DeployError =>
  new DeployError({ code: 'E_SSH_TIMEOUT', message: 'It does not answer.', hint: '' });
