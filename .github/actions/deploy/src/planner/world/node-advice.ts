import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import {
  type Advice,
  adviceAt,
  anyOf,
  byHand,
  command,
  DEPLOY,
  type RemedyPhrase,
  RUN_AGAIN,
  way,
  worded,
} from '#compiler/health/way-out.ts';
import { blacklistEntriesForBackend } from './blacklists.ts';
import {
  type BeNode,
  type ClusterNode,
  type ClusterView,
  type FeNode,
  isComputeNode,
  isFrontend,
  isNodeUp,
} from './cluster-view.ts';
import { whyNodeDoesNotCount } from './health/cluster-health.ts';
import { placeOfNode } from './refusal.ts';

/** Advice about machines and nodes that are away, which refusals, timeouts and diagnoses share. */

export const MOUNT_IT = byHand('mount', 'mount it');

export const USE_SUDO = worded({ edit: 'set', key: 'ssh.sudo', value: true }, '`ssh: { sudo: true }`');

export const DIAGNOSE = way`Find the cause with ${command('diagnose')} and \`logs\`, fix it, and deploy again.`;

export const rejoinCommand = (node: ClusterNode, reason: string): RemedyPhrase =>
  command('rejoin', placeOfNode(node), { reason });

export const dockerStop = (node: ClusterNode): RemedyPhrase =>
  byHand('stop-container', `\`docker stop ${node.service.name}\``, placeOfNode(node));

export const replaceGoneMachine = (host: string): Advice =>
  way`If it is gone for good, ${worded({ edit: 'replace-host', host }, 'replace its address in cluster.yaml with that of a new machine')}, and ${DEPLOY}.`;

/** Returns the ways out for a declared machine that is unreachable or in maintenance. */
export function adviceForAbsentMachine({ address: host, maintenance }: CompiledHost): Advice {
  const bringBack = byHand('reconnect', `bring ${host} back`, { host });
  const endMaintenance = worded(
    { edit: 'set', key: 'maintenance', value: false, host },
    'remove its `maintenance: true`',
  );
  return anyOf(
    maintenance ? way`${bringBack}, ${endMaintenance}, and ${DEPLOY}.` : way`${bringBack}, and ${RUN_AGAIN}.`,
    replaceGoneMachine(host),
  );
}

export const unblacklistStatement = (node: BeNode): RemedyPhrase =>
  byHand(
    'unblacklist',
    `\`DELETE ${isComputeNode(node) ? 'COMPUTE NODE' : 'BACKEND'} BLACKLIST ${node.row?.id}\``,
    placeOfNode(node),
  );

/** Returns the ways out for the first of these members that does not do its work; null if all do. */
export function adviceForUnhealthyMember(v: ClusterView, nodes: readonly (FeNode | BeNode)[]): Advice | null {
  for (const node of nodes) {
    const advice = node.row === null ? null : adviceForMember(v, node);
    if (advice !== null) return advice;
  }
  return null;
}

function adviceForMember(v: ClusterView, node: FeNode | BeNode): Advice | null {
  const { address: host } = node.host;
  const stays = [...v.frontends, ...v.backends].includes(node);
  if (!isNodeUp(node, v.progress)) {
    if (stays) return node.machine === null ? adviceForAbsentMachine(node.host) : DIAGNOSE;
    const keep = worded({ edit: 'revert', host }, `put ${node.key} back into cluster.yaml until it works`);
    return anyOf(
      node.machine === null
        ? way`${byHand('reconnect', `bring ${host} back`, { host })}, and ${RUN_AGAIN}.`
        : way`${keep}, and ${DEPLOY}.`,
      way`Or ${worded({ edit: 'add-host' }, 'add a machine')} to take over from it, and ${DEPLOY}.`,
    );
  }
  if (isFrontend(node)) {
    const failed = whyNodeDoesNotCount(v, node);
    return failed && anyOf(failed.message, adviceAt(host, failed.check.advice));
  }
  return blacklistEntriesForBackend(v.world, node).some(({ addedBy }) => addedBy === 'person')
    ? way`If ${node.key} may work again, send ${unblacklistStatement(node)} to each FE, and ${RUN_AGAIN}.`
    : null;
}
