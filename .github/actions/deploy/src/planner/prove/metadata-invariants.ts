/**
 * Every FE can load the newest image and the journal after it, with the release that it has or is about to get.
 *
 * StarRocks also writes images by its own schedule, at any time after a run has been killed. So a step is already
 * wrong if it merely allows a newer FE to write an image under an older leader.
 */

import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import {
  DOWNGRADE_LIMITS,
  FIRST_RELEASE_BY_FEATURE,
  isAtLeast,
  seriesOf,
} from '#compiler/releases/release-table.ts';
import { worldAfterHeartbeats } from '../world/cluster-model.ts';
import { isVoter, majority } from '../world/nodes/member-rows.ts';
import type { FrontendRow } from '../world/nodes/status-rows.ts';
import { type Operation, worldAfterOperation, writesRecord } from '../world/operation.ts';
import { releaseInVersion } from '../world/releases/image-releases.ts';
import {
  findNodeContainer,
  findReachedMachine,
  isNodeResponding,
  nodeKey,
  type World,
} from '../world/world.ts';

/** Returns one sentence for each way in which the operation could leave an FE with metadata that it cannot load. */
export function metadataViolations(
  desired: ClusterJson,
  world: World,
  operation: Operation,
): string[] {
  if (!world.cluster.known || !concernsWriters(operation)) return [];

  const isImageRequest = operation.kind === 'sql' && operation.statement.kind === 'createImage';
  if (isImageRequest) {
    const { leader } = world.cluster.value;
    const isExposed = leader !== null && exposedFrontends(world, 'now').includes(leader);
    return isExposed ? ['a newer FE may write the image that an older leader asks for'] : [];
  }

  const exposed = newlyExposedFrontends(desired, world, operation);
  return [
    ...unloadableStartViolations(desired, world, operation),
    ...(exposed.length > 0
      ? [`a newer FE may write an image whenever ${exposed.join(' or ')} leads`]
      : []),
  ];
}

function newlyExposedFrontends(desired: ClusterJson, world: World, operation: Operation): string[] {
  const staysAtOneRelease = rowsOf(world)
    .flatMap(releaseIn)
    .every(release => release === desired.version);
  if (staysAtOneRelease || lacksQuorum(world) || exposedFrontends(world, 'ever').length > 0)
    return [];

  return exposedFrontends(
    worldAfterHeartbeats(desired, worldAfterOperation(operation, desired, world)),
    'ever',
  );
}

function concernsWriters(operation: Operation): boolean {
  if (operation.kind === 'sql')
    return ['createImage', 'setImageWriter'].includes(operation.statement.kind);

  const startsFrontend =
    (operation.kind === 'activate' || operation.kind === 'restart') &&
    operation.service === 'starrocks-fe';
  return startsFrontend || writesRecord(operation, 'image-guard');
}

const rowsOf = ({ cluster }: World): readonly FrontendRow[] =>
  cluster.known ? cluster.value.frontends : [];

/** Without a quorum, no setting can be changed for sure, and an FE must start before anything else can happen. */
function lacksQuorum(world: World): boolean {
  const voters = rowsOf(world).filter(isVoter);
  const answering = voters.filter(({ host }) =>
    isNodeResponding(world.node_answers, nodeKey(host, 'starrocks-fe')),
  );
  return answering.length < majority(voters.length);
}

/** Returns [] for an FE that has reported no version yet, or the name of a branch. */
const releaseIn = ({ version }: FrontendRow): string[] =>
  [releaseInVersion(version ?? '') ?? []].flat();

/**
 * Returns the addresses of the living followers that, as the leader, would let a living FE of a newer release write.
 * @param when `ever` also counts a follower that would do so after its next start
 */
function exposedFrontends(world: World, when: 'now' | 'ever'): string[] {
  const livingRows = rowsOf(world).filter(row => row.alive);
  const livingReleases = livingRows.flatMap(releaseIn);

  const isExposed = (row: FrontendRow): boolean => {
    const [release] = releaseIn(row);
    if (release === undefined || !isAtLeast(release, FIRST_RELEASE_BY_FEATURE.followerWritesImage))
      return false;
    if (livingReleases.every(livingRelease => isAtLeast(release, livingRelease))) return false;

    const machine = findReachedMachine(world.hosts, row.host);
    const isGuardedNow = world.leader_writes_images_by_fe?.[row.host] === true;
    const isGuardedAtStart = machine === undefined || machine.fe.state.image_guard !== undefined;
    return !isGuardedNow || (when === 'ever' && !isGuardedAtStart);
  };

  return livingRows.filter(row => row.role !== 'OBSERVER' && isExposed(row)).map(row => row.host);
}

/** Reports a new FE container, or the restart of a working one, whose release cannot load the cluster's metadata. */
function unloadableStartViolations(
  desired: ClusterJson,
  world: World,
  operation: Operation,
): string[] {
  if (operation.kind !== 'activate' && operation.kind !== 'restart') return [];

  const key = nodeKey(operation.host, 'starrocks-fe');
  const row = rowsOf(world).find(({ host }) => host === operation.host);
  const works =
    findNodeContainer(world.hosts, key)?.state === 'running' &&
    isNodeResponding(world.node_answers, key);
  const runningReleases = row !== undefined && works ? releaseIn(row) : [];
  const [reader] = operation.kind === 'activate' ? [desired.version] : runningReleases;
  if (reader === undefined) return [];

  const leaderReleases = rowsOf(world).flatMap(frontend =>
    frontend.role === 'LEADER' ? releaseIn(frontend) : [],
  );
  const writers: string[] = [...Object.values(world.simulated_writers ?? {}), ...leaderReleases];
  const writer = writers.find(release => !canLoad(reader, release));
  return writer === undefined
    ? []
    : [`an FE of ${reader} starts, and cannot load what ${writer} has written`];
}

const canLoad = (reader: string, writer: string): boolean =>
  DOWNGRADE_LIMITS.every(
    ({ sinceRelease, targetSeries, lowestRelease }) =>
      !isAtLeast(writer, sinceRelease) ||
      isAtLeast(reader, lowestRelease) ||
      // A limit between two patches says nothing about the series before.
      (seriesOf(sinceRelease) === targetSeries && seriesOf(reader) !== targetSeries),
  );
