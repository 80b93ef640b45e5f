/** Lets the harmless things of a life happen on its machines. */

import { expect, vi } from 'vitest';
import { must } from '../lab/hardship.ts';
import type { LabHost } from '../lab/lab.ts';
import { patience } from '../lab/real-images.ts';
import { shell } from '../lab/shell.ts';
import { DEPLOY_DIR } from './declaration.ts';
import type { Transition } from './life.ts';
import type { LifeMachines } from './life-machines.ts';

const FOLDERS = [DEPLOY_DIR, '/data1', '/data2'];
const PATIENCE = { timeout: patience(90_000), interval: patience(1000) };

/** Both kinds of node read this setting only at their start. */
const HAND_EDIT = 'sys_log_roll_num = 7';

/** Plays the mishap of a commit, unless it happens during the deploy. Resolves when the cluster has noticed it. */
export async function playMishap(
  { commit: { mishap }, was, now }: Transition,
  machines: LifeMachines,
): Promise<void> {
  if (mishap === undefined || mishap.kind === 'broken connection') return;
  const host = machines.lab.host(mishap.machine);
  const node = 'node' in mishap ? mishap.node : 'be';
  const { members } = machines.shapeOf(was);
  const hasLiving = (count: number) =>
    vi.waitFor(async () => expect((await machines.look()).members).toHaveLength(count), PATIENCE);
  const stop = async (): Promise<void> => {
    const followers = members.filter(member => member.endsWith(' follower'));
    const isOnlyFollower =
      node === 'fe' && followers.join() === `${machines.addresses[mishap.machine]} follower`;
    await must(host, `docker stop starrocks-${node}`);
    await hasLiving(isOnlyFollower ? 0 : members.length - 1);
  };
  const edit = () => must(host, `echo '${HAND_EDIT}' >>${DEPLOY_DIR}/conf/${node}/${node}.conf`);
  const clone = () => copyDisks(host, machines.lab.host(now.hosts.length - 1));
  const steps = {
    'hand edit': [edit],
    'loaded hand edit': [
      edit,
      stop,
      () => must(host, `docker start starrocks-${node}`),
      () => hasLiving(members.length),
    ],
    'pruned container': [stop, () => must(host, 'docker container prune --force')],
    clone: [clone],
    'clone of a stopped BE': [stop, clone],
  };
  for (const step of steps[mishap.kind]) await step();
}

/** tar ends with 1 if a running node has changed a file meanwhile. */
async function copyDisks(from: LabHost, to: LabHost): Promise<void> {
  const folders = FOLDERS.map(folder => folder.slice(1));
  await shell`{ tar -c --sparse --ignore-failed-read -C ${from.root} ${folders} || [ $? = 1 ]; } | tar -x -C ${to.root}`;
}

export const emptyDisks = (host: LabHost): Promise<string> =>
  must(host, `docker ps -aq | xargs -r docker rm -f && rm -rf ${FOLDERS.join(' ')}`);

/** Ends the server's side of the SSH connection to a machine. Returns false if there is none. */
export async function breakConnection(host: LabHost): Promise<boolean> {
  const sockets = await must(host, 'ss -Htnp state established sport = :22');
  const ids = sockets.split('\n')[0]?.match(/(?<=pid=)\d+/g) ?? [];
  if (ids.length > 0) await host.run(`kill -KILL ${ids.join(' ')}`);
  return ids.length > 0;
}
