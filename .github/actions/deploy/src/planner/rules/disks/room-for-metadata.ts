import { isDeepStrictEqual } from 'node:util';
import { type ClusterNode, type ClusterView, isComputeNode } from '../../world/cluster-view.ts';
import {
  type LoadLimit,
  loadLimitForDisks,
  loadLimitOfStartScript,
  STARROCKS_LOAD_LIMIT,
} from '../../world/disks/load-limit.ts';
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
function wantedLoadLimit({ frontends, backends }: ClusterView): LoadLimit | null {
  const storing = backends.filter(node => !isComputeNode(node));
  if ([...frontends, ...storing].flatMap(diskSizesOf).includes(0)) return null;

  // Bind mounts and subvolumes of one disk have mount points of their own, but its size. Two disks of one size cost only room.
  const sharedDisks = frontends.flatMap(frontend => {
    const neighbours = storing.filter(({ host }) => host.address === frontend.host.address);
    return diskSizesOf(frontend).filter(size => neighbours.flatMap(diskSizesOf).includes(size));
  });
  return loadLimitForDisks(sharedDisks, storing.flatMap(diskSizesOf));
}

/** Gives each FE the limit that fits the disks of all machines, unless it starts with that limit anyway. No FE restarts. */
export function keepRoomForMetadataRule(view: ClusterView): PlannerDecision | null {
  const { desired, request, world } = view;
  const coversCluster = request.hosts === null && request.service === null;
  if (!coversCluster || desired.shared_data !== undefined || world.declares_load_limit) return null;

  const limit = wantedLoadLimit(view);
  if (limit === null) return null;

  const reason =
    limit === STARROCKS_LOAD_LIMIT
      ? 'no small disk holds both metadata and tablets'
      : 'tablets share a small disk with metadata';
  const steps = view.frontends.flatMap((node): Step[] => {
    const [metaDiskBytes = 0] = diskSizesOf(node);
    const limitAtStart = node.machine?.fe.state.load_limit ?? loadLimitOfStartScript(metaDiskBytes);
    if (node.row === null || isDeepStrictEqual(limitAtStart, limit)) return [];

    // The file comes last, so that the next run repeats a step that was cut off.
    return [
      nodeStep(node, 'reserve', reason, [
        { kind: 'sql', statement: { kind: 'setLoadLimit', limit } },
        { kind: 'writeLoadLimit', host: node.host.address, limit },
      ]),
    ];
  });
  return runStepsDecisionOrNull('set the limit for full disks', steps);
}
