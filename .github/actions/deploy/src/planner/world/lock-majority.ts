import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { joinWithAnd } from '#compiler/diagnostics/message-text.ts';
import type { Problem } from '../../base/error.ts';
import { majority } from './member-rows.ts';
import type { World } from './world.ts';

/** A run that changes anything locks a majority of the declared FE hosts. Returns null if it reaches that many. */
export function whyClusterCannotBeLocked({ hosts }: ClusterJson, world: World): Problem | null {
  const frontends = hosts.filter(host => host.fe !== null);
  const reached = frontends.filter(host => world.hosts[host.address]?.known === true);
  if (reached.length >= majority(frontends.length)) return null;
  const resting = frontends.filter(host => host.maintenance).map(host => host.address);
  return {
    code: 'E_NO_MAJORITY',
    host: null,
    step: 'lock',
    message: `${reached.length} of ${frontends.length} FE hosts can be reached, but a run that changes anything must lock a majority of them.`,
    hint:
      resting.length === 0
        ? 'Start more FE hosts, or check why they do not answer.'
        : `Bring ${joinWithAnd(resting)} back first, and remove \`maintenance: true\` there.`,
  };
}
