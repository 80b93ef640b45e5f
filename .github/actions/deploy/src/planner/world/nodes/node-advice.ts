import { joinWithAnd } from '#compiler/base/message-text.ts';
import {
  type Advice,
  adviceAt,
  anyOf,
  byHand,
  command,
  DEPLOY,
  phrase,
  type RemedyPhrase,
  RUN_AGAIN,
  revertKey,
  way,
  worded,
} from '#compiler/base/way-out.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import {
  allFrontends,
  type BeNode,
  type ClusterNode,
  type ClusterView,
  type FeNode,
  holdsNoTablets,
  isComputeNode,
  isFrontend,
} from '../cluster-view.ts';
import { whyNodeDoesNotCount } from '../health/frontend-failures.ts';
import { isMachineSilent } from '../machines/silent-machine.ts';
import { canRejoin, placeOfNode, rejoinCommand } from '../refusal.ts';
import { blacklistEntriesForBackend } from './blacklists.ts';
import {
  hasEmptyFolders,
  hasMembershipRecord,
  isDown,
  isServing,
  seemsToServe,
  unmountedStorageFolders,
} from './node-state.ts';
import { nodeNounOf, serviceStateFolder } from './placement.ts';

/** Advice about machines and nodes that are away, which refusals, timeouts and diagnoses share. */

/** A deploy that repairs nodes. `limitAdvice` adds their hosts to this command. */
export const RUN_DEPLOY = phrase`run ${command('deploy')}`;

export const MOUNT_IT = byHand('mount', 'mount it');

export const mountAdvice = (node: BeNode): Advice =>
  way`If a disk is not mounted, ${byHand('mount', 'mount it', placeOfNode(node))}, and ${RUN_AGAIN}.`;

/** For a BE whose data is `unmounted`. */
export const describeUnmountedDisks = (node: BeNode): string =>
  `/etc/fstab has a disk for ${unmountedStorageFolders(node).join(' and ')}, and it is not mounted`;

/** No run gives up a disk that /etc/fstab still names. */
export const adviceForUnmountedDisks = (node: BeNode): Advice =>
  anyOf(
    mountAdvice(node),
    way`If the disk is lost, ${byHand('other', 'take it out of /etc/fstab', placeOfNode(node))}, and ${RUN_AGAIN}.`,
  );

export const USE_SUDO = worded(
  { edit: 'set', key: 'ssh.sudo', value: true },
  '`ssh: { sudo: true }`',
);

export const DIAGNOSE = way`Find the cause with ${command('diagnose')} and \`logs\`, fix it, and deploy again.`;

export const dockerStop = (node: ClusterNode): RemedyPhrase =>
  byHand('stop-container', `\`docker stop ${node.service.name}\``, placeOfNode(node));

/** Says where metadata may still be that no run sees. */
export const adviceToFindMetadata = ({ frontends }: Pick<ClusterView, 'frontends'>): Advice =>
  anyOf(
    ...frontends
      .filter(node => hasEmptyFolders(node) && hasMembershipRecord(node))
      .map(
        node =>
          way`If the metadata disk of ${node.host.address} is not mounted, ${byHand('mount', 'mount it', placeOfNode(node))}, and ${DEPLOY}.`,
      ),
    way`If an FE that has left cluster.yaml still has the metadata, ${revertKey('hosts', 'put it back')}, and ${DEPLOY}.`,
  );

/** The last way out. `restore` cannot use the snapshots of a cluster on object storage. */
export const adviceToRestoreCluster = ({ desired }: Pick<ClusterView, 'desired'>): Advice =>
  desired.shared_data === undefined
    ? way`If no FE has the metadata any more, bootstrap a new cluster, and run ${command('restore', {}, { '': 'all' })}. That gives up all changes since the last backup.`
    : way`If no FE has the metadata any more, ${byHand('restore-snapshot', 'start from the snapshot of the cluster')}: see "Lost metadata" in .github/actions/deploy/docs/object-storage.md. That gives up all changes since the snapshot.`;

export const replaceGoneMachine = (host: string): Advice =>
  way`If it is gone for good, ${worded({ edit: 'replace-host', host }, 'replace its address in cluster.yaml with that of a new machine')}, and ${DEPLOY}.`;

/**
 * Returns the ways out for a declared machine that is unreachable or in maintenance.
 * @param view shows whether the machine has answered; not needed for one in maintenance
 */
export function adviceForAbsentMachine(
  { address: host, maintenance }: CompiledHost,
  view?: ClusterView,
): Advice {
  const bringBack = byHand('reconnect', `bring ${host} back`, { host });
  const endMaintenance = worded(
    { edit: 'set', key: 'maintenance', value: false, host },
    'remove its `maintenance: true`',
  );

  return anyOf(
    maintenance
      ? way`${bringBack}, ${endMaintenance}, and ${DEPLOY}.`
      : way`${bringBack}, and ${RUN_AGAIN}.`,
    maintenance || isMachineSilent(view?.world.hosts[host]) ? replaceGoneMachine(host) : null,
  );
}

export const unblacklistStatement = (node: BeNode): RemedyPhrase =>
  byHand(
    'unblacklist',
    `\`DELETE ${isComputeNode(node) ? 'COMPUTE NODE' : 'BACKEND'} BLACKLIST ${node.row?.id}\``,
    placeOfNode(node),
  );

/** Returns the ways out for the first of these members that does not do its work; null if all do. */
export function adviceForUnhealthyMember(
  view: ClusterView,
  nodes: readonly (FeNode | BeNode)[],
): Advice | null {
  for (const node of nodes) {
    const advice = node.row === null ? null : adviceForMember(view, node);
    if (advice !== null) return advice;
  }
  return null;
}

/** For an FE that cannot join until the other followers have a quorum. */
export function adviceForOtherFrontends(view: ClusterView, node: FeNode): Advice {
  const otherFrontends = allFrontends(view).filter(frontend => frontend !== node);
  return adviceForUnhealthyMember(view, otherFrontends) ?? DIAGNOSE;
}

function adviceForMember(view: ClusterView, node: FeNode | BeNode): Advice | null {
  const { address: host } = node.host;
  const stays = [...view.frontends, ...view.backends].includes(node);

  if (!isServing(node)) {
    if (stays) return node.machine === null ? adviceForAbsentMachine(node.host, view) : DIAGNOSE;
    if (!isFrontend(node) && node.row?.system_decommissioned === true) return adviceForDrain(node);
    return anyOf(
      reviveLeavingNode(node),
      way`Or ${worded({ edit: 'add-host' }, 'add a machine')} to take over from it, and ${DEPLOY}.`,
    );
  }

  if (isFrontend(node)) {
    const failure = whyNodeDoesNotCount(view, node);
    return failure && anyOf(failure.message, adviceAt(host, failure.check.advice));
  }

  const isBlacklistedByPerson = blacklistEntriesForBackend(view.world, node).some(
    ({ addedBy }) => addedBy === 'person',
  );
  return isBlacklistedByPerson
    ? way`If ${node.key} may work again, send ${unblacklistStatement(node)} to each FE, and ${RUN_AGAIN}.`
    : null;
}

export function reviveLeavingNode({ key, machine, host: { address: host } }: ClusterNode): Advice {
  return machine === null
    ? way`${byHand('reconnect', `bring ${host} back`, { host })}, and ${RUN_AGAIN}.`
    : way`${worded({ edit: 'revert', host }, `put ${key} back into cluster.yaml until it works`)}, and ${DEPLOY}.`;
}

/** The files `member` must go with the data, because they name the other cluster too. `rejoin` takes care of both. */
export function adviceForForeignData(node: ClusterNode): Advice {
  const { host, service } = node;
  const folders = (...uses: readonly string[]) =>
    service.folders.flatMap(folder => (uses.includes(folder.use) ? folder.host : []));
  const memberFiles = [serviceStateFolder(host, service.name), ...folders('state-copy')].map(
    state => `${state}/member`,
  );
  const paths = joinWithAnd([...folders('meta', 'storage'), ...memberFiles]);

  const stop = isDown(node) ? '' : phrase`${command('stop', placeOfNode(node))}, and then `;
  const check = 'Check that disk and machine are the right ones.';

  return anyOf(
    canRejoin(node)
      ? way`${check} If nobody needs that data, run ${stop}${rejoinCommand(node, 'foreign')}: it moves the data aside.`
      : null,
    way`${canRejoin(node) ? 'Or' : `${check} If nobody needs that data,`} ${byHand('move-data-aside', `stop the container, move ${paths} aside by hand`, placeOfNode(node))}, and ${RUN_DEPLOY}.`,
  );
}

export const ADD_MACHINE_FOR_DRAIN = way`If the other BEs are too few for a table, ${worded({ edit: 'add-host' }, 'add a machine')}.`;

/** For a run that has not examined why the drain is stuck. A run that has examined it uses `explainDrain`. */
export function adviceForDrain(node: BeNode): Advice {
  if (holdsNoTablets(node))
    return way`${DEPLOY} again: that removes the ${nodeNounOf(node.service.name)}.`;

  const works = seemsToServe(node);
  return anyOf(
    {
      hint: 'Deploy again later: the BE is removed once it holds no tablet.',
      ways_out: [[{ wait: true }, { run: 'deploy' }]],
    },
    works || node.machine === null
      ? null
      : anyOf('Only a working BE can hand over a last replica.', reviveLeavingNode(node)),
    works ? ADD_MACHINE_FOR_DRAIN : null,
    way`${command('status')} says what holds the drain.`,
  );
}
