import type { ClusterJson, CompiledHost, ServiceName } from '#compiler/contract/cluster-json.ts';
import {
  type RunRequest,
  readOnlyView,
  requestIncludesHost,
  requestIncludesService,
} from '../world/cluster-view.ts';
import { memberEndpoint } from '../world/nodes/member-rows.ts';
import { servicePlacementsOf } from '../world/nodes/placement.ts';
import type { World } from '../world/world.ts';
import type { Deviation } from './deviation.ts';

type PlacedService = {
  readonly host: CompiledHost;
  readonly service: { readonly name: ServiceName };
};

/**
 * Turns errors into warnings if they are about services that the run was not allowed to change. A node that changed
 * during the run stays an error, because the run may be the cause.
 */
export function demoteDeviationsOfServicesLeftOut(
  deviations: readonly Deviation[],
  {
    desired,
    world,
    request,
  }: { readonly desired: ClusterJson; readonly world: World; readonly request: RunRequest },
): readonly Deviation[] {
  const isLeftOut = ({ host, service }: PlacedService): boolean =>
    !requestIncludesHost(request, host.address) || !requestIncludesService(request, service.name);
  const view = readOnlyView(desired, world);
  const nodes = [
    ...view.frontends,
    ...view.backends,
    ...view.leavingFrontends,
    ...view.leavingBackends,
  ].filter(isLeftOut);
  const tools = servicePlacementsOf(desired.hosts).tools.filter(isLeftOut);

  // A deviation names a node that cluster.yaml no longer has by its address and port.
  const leftOutNames = new Set([
    ...[...nodes, ...tools].map(({ key }) => key),
    ...desired.hosts.flatMap(({ address }) =>
      requestIncludesHost(request, address) ? [] : address,
    ),
    ...nodes.flatMap(({ row }) => (row === null ? [] : [memberEndpoint(row)])),
  ]);

  return deviations.map(deviation => {
    const { severity, kind, node } = deviation;
    const isExcused =
      severity === 'error' && kind !== 'changed-although-not-named' && leftOutNames.has(node ?? '');
    return isExcused ? { ...deviation, severity: 'warning', left_out: true } : deviation;
  });
}
