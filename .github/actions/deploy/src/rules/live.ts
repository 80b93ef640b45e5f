import { APP_ENV } from '#compiler/contract/app-env.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { takesSettings } from '../world/by-sql/settings.ts';
import { memoize } from '../world/memoize.ts';
import type { Operation } from '../world/operation.ts';
import { isIdle } from '../world/place.ts';
import { sharedDrift } from '../world/setting-drift.ts';
import type { Node, View } from '../world/situation.ts';
import { chosenMachines, current, peersFor, reachable, roleDiffers, staleFiles } from '../world/situation.ts';
import type { Next, Step } from '../world/step.ts';
import type { HostWorld } from '../world/world.ts';
import { later, machineStep, refusal, step, wave } from './rule.ts';

/** Postpones the drift of declared settings that this run can neither set back live nor fix with a planned restart. */
export function leaveDrift(v: View): Next | null {
  if (v.world.setting_drift === undefined) return null;
  const left = sharedDrift(
    v,
    ({ declared, live }, node) =>
      declared && reachable(node) && current(node) && (live === undefined || !takesSettings(v, node)),
  );
  const problems = left.map(({ name, running, expected, nodes, where, toKeep }) =>
    refusal(
      'E_SETTING_DRIFT',
      nodes.length === 1 ? (nodes[0]?.host.address ?? null) : null,
      `${name} is ${running} instead of ${expected} on ${where}, and this run cannot set it back without a restart.`,
      `A restart takes it back: \`npm run repair -- restart\`. ${toKeep}`,
    ),
  );
  return problems.length === 0 ? null : later(problems);
}

/** Replaces files whose change needs no restart, such as identity keys and app.env. */
export function refreshFiles(v: View): Next | null {
  const steps = chosenMachines(v).flatMap(({ host, machine }): Step[] => {
    // `refreshIdle` uploads the files of a machine without nodes first.
    if (isIdle(host)) return [];
    return refreshStep(host, staleUnderNobody(v, host, machine), unready(v).has(host.address));
  });
  return wave('refresh files without a restart', steps);
}

/**
 * Returns the step that replaces files of one machine; none if there are none.
 * @param partly whether its other files must stay as they are
 * @param before operations that must come first
 */
export function refreshStep(
  host: CompiledHost,
  paths: readonly string[],
  partly: boolean,
  before: readonly Operation[] = [],
): Step[] {
  if (paths.length === 0) return [];
  const which = paths.length > 4 ? `${paths.length} files` : paths.join(', ');
  const refresh: Operation = {
    ...{ kind: 'refresh', host: host.address, digest: host.digest },
    ...(partly && { only: paths }),
  };
  return [machineStep(host.address, 'refresh', `${which} differ`, [...before, refresh])];
}

/** Services that do not run as declared yet, by the address of their machine. */
const unready = memoize((v: View): ReadonlyMap<string, ReadonlySet<string>> => {
  const frontends = v.frontends.filter(node => !current(node) || roleDiffers(node));
  const found = new Map<string, Set<string>>();
  for (const { host, service } of [...frontends, ...v.backends.filter(node => !current(node))])
    found.set(host.address, (found.get(host.address) ?? new Set()).add(service.name));
  return found;
});

/**
 * Returns the differing files that no outdated service reads. Docker restarts such a service with the files on disk, so
 * those must stay as its old definition had them.
 */
export function staleUnderNobody(v: View, host: CompiledHost, machine: HostWorld): readonly string[] {
  const stale = staleFiles(host, machine);
  const waiting = unready(v).get(host.address);
  if (stale.length === 0 || waiting === undefined) return stale;
  const free = host.files.filter(({ path, service }) => (service === null ? path === APP_ENV : !waiting.has(service)));
  const paths = new Set(free.map(({ path }) => path));
  return stale.filter(path => paths.has(path));
}

/** An FE that loses its metadata needs this list to find the others while the founding host is down. */
export function rememberPeers(v: View): Next | null {
  const steps = v.frontends.filter(reachable).flatMap((node): Step[] => {
    const peers = peersFor(v, node.host.address);
    const { missing, gone } = peersDiffer(v, node, peers);
    if (missing.length + gone.length === 0) return [];
    const reasons = [
      ...(missing.length > 0 ? [`it does not know ${missing.join(', ')} yet`] : []),
      ...(gone.length > 0 ? [`${gone.join(', ')} left the cluster`] : []),
    ];
    return [step(node, 'remember', reasons.join(', '), [{ kind: 'writeState', host: node.host.address, peers }])];
  });
  return wave('save the list of FEs', steps);
}

/** An FE that left must be removed from the list, because another cluster may answer at its address one day. */
export function peersDiffer(
  v: View,
  { machine }: Node,
  peers: readonly string[],
): { missing: string[]; gone: string[] } {
  const remembered = machine?.fe.state.peers ?? [];
  const members = new Set(v.rows?.frontends.map(row => row.host));
  return {
    missing: peers.filter(peer => !remembered.includes(peer)),
    gone: remembered.filter(peer => !members.has(peer)),
  };
}
