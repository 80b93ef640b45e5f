import { isDeepStrictEqual } from 'node:util';
import {
  type ClusterNode,
  type ClusterView,
  type FeNode,
  isComputeNode,
} from '../../world/cluster-view.ts';
import {
  type LoadLimit,
  loadLimitForDisks,
  loadLimitOfStartScript,
  refusesDiskWithRoom,
  SMALL_DISK_LIMIT,
  STARROCKS_LOAD_LIMIT,
} from '../../world/disks/load-limit.ts';
import { dataDisksOf } from '../../world/health/health-facts.ts';
import { dataPathsOf } from '../../world/nodes/placement.ts';
import type { PlannerDecision, Step } from '../../world/step.ts';
import { runStepsDecisionOrNull } from '../rule.ts';
import { nodeStep } from '../step-builders.ts';

/** Returns the size of the disk of each data folder; 0 if it is unknown. */
const diskSizesOf = (node: ClusterNode): number[] =>
  dataPathsOf(node).map(
    folder => node.machine?.disks.find(({ path }) => path === folder)?.total_bytes ?? 0,
  );

/** Returns null while a disk is unseen, because that one may be the smallest. */
function wantedLoadLimit(view: ClusterView): LoadLimit | null {
  const { frontends, backends } = view;
  const storing = backends.filter(node => !isComputeNode(node));
  if ([...frontends, ...storing].flatMap(diskSizesOf).includes(0)) return null;

  // Bind mounts and subvolumes of one disk have mount points of their own, but its size. Two disks of one size cost only room.
  const sharedDisks = frontends.flatMap(frontend => {
    const neighbours = storing.filter(({ host }) => host.address === frontend.host.address);
    return diskSizesOf(frontend).filter(size => neighbours.flatMap(diskSizesOf).includes(size));
  });
  const fitted = loadLimitForDisks(sharedDisks, storing.flatMap(diskSizesOf));

  // The fitted limit may keep more room on a large disk than that disk needs. A deploy must stop no load for this.
  const tabletDisks = storing.map(dataDisksOf).flatMap(disks => (disks.known ? disks.value : []));
  const isNew = frontendsWithout(view, fitted).length > 0;
  const stopsLoads = isNew && tabletDisks.some(disk => refusesDiskWithRoom(fitted, disk));
  return stopsLoads ? SMALL_DISK_LIMIT : fitted;
}

/** Whether the FE shows StarRocks' own percentage, as it does until its start script or a deploy has set a limit. */
const runsWithDefaultLimit = ({ world }: ClusterView, { key }: FeNode): boolean =>
  world.vitals_by_node?.[key]?.settings?.['storage_usage_hard_limit_percent'] ===
  String(STARROCKS_LOAD_LIMIT.percent);

/** Returns the limits that an FE has now and at its next start, if `fe_conf` had none. */
function limitsOf(view: ClusterView, node: FeNode): LoadLimit[] {
  const [metaDiskBytes = 0] = diskSizesOf(node);
  if (node.row === null || metaDiskBytes === 0) return [];

  const saved = node.machine?.fe.state.load_limit;
  if (saved !== undefined) return [saved];

  const atStart = loadLimitOfStartScript(metaDiskBytes);
  return runsWithDefaultLimit(view, node) ? [STARROCKS_LOAD_LIMIT, atStart] : [atStart];
}

const frontendsWithout = (view: ClusterView, limit: LoadLimit): FeNode[] =>
  view.frontends.filter(node => limitsOf(view, node).some(own => !isDeepStrictEqual(own, limit)));

/**
 * The running FEs get StarRocks' default when a line of `fe_conf` is deleted. The machines save that default in advance,
 * so that the deploy of the deletion sees that it does not fit.
 */
const stepsBesideDeclaredLimit = (view: ClusterView): Step[] =>
  frontendsWithout(view, STARROCKS_LOAD_LIMIT).map(node =>
    nodeStep(node, 'reserve', 'the limit in `fe_conf` holds', [
      {
        kind: 'writeRecord',
        name: 'load-limit',
        host: node.host.address,
        value: STARROCKS_LOAD_LIMIT,
      },
    ]),
  );

function stepsToFitLimit(view: ClusterView): Step[] {
  const limit = wantedLoadLimit(view);
  if (limit === null) return [];

  const reason =
    limit === STARROCKS_LOAD_LIMIT
      ? 'no small disk holds both metadata and tablets'
      : 'tablets share a small disk with metadata';
  // The file comes last, so that the next run repeats a step that was cut off.
  return frontendsWithout(view, limit).map(node =>
    nodeStep(node, 'reserve', reason, [
      { kind: 'sql', statement: { kind: 'setLoadLimit', limit } },
      { kind: 'writeRecord', name: 'load-limit', host: node.host.address, value: limit },
    ]),
  );
}

/** Gives each FE the limit that fits the disks of all machines, unless it has that limit anyway. No FE restarts. */
export function keepRoomForMetadataRule(view: ClusterView): PlannerDecision | null {
  const { desired, request, world } = view;
  const coversCluster = request.hosts === null && request.service === null;
  if (!coversCluster || desired.shared_data !== undefined) return null;

  const steps = world.declares_load_limit ? stepsBesideDeclaredLimit(view) : stepsToFitLimit(view);
  return runStepsDecisionOrNull('set the limit for full disks', steps);
}
