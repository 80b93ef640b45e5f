/** Says which list of open runs counts, and which runs a later one has replaced. */

import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { Verb } from '../../../base/verbs.ts';
import { keepsOpenRuns } from '../../../stored/machine-records.ts';
import { majority } from '../nodes/member-rows.ts';
import { allRunNotes, runNotesOf, type World } from '../world.ts';
import type { OpenRun, OpenRuns } from './open-runs.ts';

/** Returns the newest list that a machine has; null if none has one. */
export function newestOpenRuns(cluster: string, hosts: World['hosts']): OpenRuns | null {
  const copies = allRunNotes(hosts).flatMap(({ open_runs }) =>
    open_runs?.cluster === cluster ? open_runs : [],
  );
  return (
    copies.toSorted((a, b) => b.generation - a.generation || b.revision - a.revision)[0] ?? null
  );
}

/**
 * Whether the machines that have answered must have the newest list. Each run writes to a majority of the FE machines,
 * so an older list can hide its end only if such a majority is silent.
 */
export function isNewestListSeen(
  { scope }: OpenRun,
  desired: ClusterJson,
  hosts: World['hosts'],
): boolean {
  // A recovery does without the machines that are gone.
  const frontendHosts = desired.hosts.filter(
    ({ address, fe }) => fe !== null && !scope.lost?.includes(address),
  );
  const silent = frontendHosts.filter(({ address }) => runNotesOf(hosts[address]) === undefined);
  return silent.length < majority(frontendHosts.length);
}

/**
 * Whether a version of this program that keeps no list has deployed after the run. It may have finished the work, so
 * the run's position is no longer known.
 */
export const isOvertakenByOlderVersion = ({ updated }: OpenRun, hosts: World['hosts']): boolean =>
  allRunNotes(hosts).some(
    ({ last_deploy: marker }) =>
      marker !== null && !keepsOpenRuns(marker) && Date.parse(marker.time) > Date.parse(updated),
  );

/** For the work of a verb, the other verbs that undo it, or bring back the nodes that it has left down. */
const ENDED_BY: Readonly<Partial<Record<Verb, readonly Verb[]>>> = {
  start: ['stop', 'restart'],
  stop: ['start', 'restart'],
  restart: ['start'],
  reboot: ['start'],
};

/** Whether the later run leaves nothing of the earlier one if it succeeds: it finishes that work, or reverts it. */
export function takesOverFrom(later: Pick<OpenRun, 'mode' | 'scope'>, earlier: OpenRun): boolean {
  const doesSuchWork = ['deploy', earlier.mode, ...(ENDED_BY[earlier.mode] ?? [])].includes(
    later.mode,
  );
  const { hosts, service } = later.scope;

  const includesAll = (addresses: readonly string[] = []): boolean =>
    addresses.length > 0 && addresses.every(address => hosts?.includes(address));
  const coversHosts =
    hosts === undefined || includesAll(earlier.scope.hosts) || includesAll(earlier.planned_hosts);
  return (
    doesSuchWork && coversHosts && (service === undefined || service === earlier.scope.service)
  );
}
