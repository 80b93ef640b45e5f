import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { compareReleases, releaseOfImage, seriesOf } from '#compiler/releases/compare.ts';
import type { Operation } from '../world/operation.ts';
import { isProxyOrMonitoringService, servicePlacementsOf } from '../world/placement.ts';
import { type Step, stepTitle } from '../world/step.ts';
import type { Container, ObservedMachine, World } from '../world/world.ts';
import type { SimulatedClusterState } from './fault.ts';

/** Returns one sentence for each way in which these steps break StarRocks' documented order for release changes. */
export function upgradeOrderViolations(
  desired: ClusterJson,
  truth: SimulatedClusterState,
  steps: readonly Step[],
): string[] {
  const left = otherReleaseContainers(desired, truth);
  const activated = steps.flatMap(step =>
    step.operations.flatMap((operation, at) => {
      if (operation.kind !== 'activate') return [];
      const old = left.find(one => isOf(one, operation));
      if (old === undefined) return [];
      const before = step.operations.slice(0, at);
      const wrong = wrongChange(desired, truth, operation, before, old.release, left);
      return wrong.map(what => `${stepTitle(step)}: ${what}`);
    }),
  );
  return [...canaryViolations(desired, left, steps), ...activated];
}

const isOf = ({ host, container }: OtherReleaseContainer, operation: Activation): boolean =>
  host === operation.host && container.service === operation.service;

type Activation = Extract<Operation, { kind: 'activate' }>;

/** Reports several BEs that change their release together while no BE runs the new one yet. One must try it first. */
function canaryViolations(
  desired: ClusterJson,
  left: readonly OtherReleaseContainer[],
  steps: readonly Step[],
): string[] {
  const old = left.filter(({ container }) => container.service.startsWith('starrocks-be'));
  const backends = desired.hosts.flatMap(host => host.be.filter(({ index }) => index !== 'cn')).length;
  const first = steps.filter(step =>
    step.operations.some(operation => operation.kind === 'activate' && old.some(one => isOf(one, operation))),
  );
  return first.length > 1 && old.length === backends
    ? [`${first.length} BEs try ${desired.version} at once, and none has run it yet`]
    : [];
}

interface OtherReleaseContainer {
  readonly host: string;
  readonly container: Container;
  readonly release: string;
}

/** All containers with another release than the declared one, including those on machines that are down. */
function otherReleaseContainers(desired: ClusterJson, { world, away }: SimulatedClusterState): OtherReleaseContainer[] {
  const machines: [string, ObservedMachine][] = [
    ...Object.entries(world.hosts).flatMap(([host, answer]): [string, ObservedMachine][] =>
      answer.known ? [[host, answer.value]] : [],
    ),
    ...Object.entries(away),
  ];
  return machines.flatMap(([host, machine]) =>
    machine.containers.flatMap(container => {
      const release = releaseOfImage(container.image);
      if (release === null || release === desired.version || isProxyOrMonitoringService(container.service)) return [];
      const matters = !isWanted(desired, host, container) && !hasLeft(world, host, container);
      return matters ? [{ host, container, release }] : [];
    }),
  );
}

/** Whether the node has left the cluster, so that the release of its container does not matter. */
function hasLeft({ cluster, leaving }: World, address: string, { service }: Container): boolean {
  if (!cluster.known) return false;
  const { frontends, backends } = cluster.value;
  const { frontendsOf, backendsOf } = servicePlacementsOf(leaving);
  const fe = frontendsOf.get(address)?.find(place => place.service.name === service);
  const be = backendsOf.get(address)?.find(place => place.service.name === service);
  const port = be?.service.ports.heartbeat_service_port;
  return (
    (fe !== undefined && frontends.every(row => row.host !== address)) ||
    (be !== undefined && backends.every(row => row.host !== address || row.heartbeat_port !== port))
  );
}

/** Whether the container has the declared image. That counts as the declared release, whatever the image's tag says. */
function isWanted(desired: ClusterJson, address: string, { service, image }: Container): boolean {
  const { frontendsOf, backendsOf } = servicePlacementsOf(desired.hosts);
  const here = [...(frontendsOf.get(address) ?? []), ...(backendsOf.get(address) ?? [])];
  return here.some(place => place.service.name === service && place.service.image === image);
}

function wrongChange(
  desired: ClusterJson,
  truth: SimulatedClusterState,
  { host, service }: Activation,
  before: readonly Operation[],
  release: string,
  left: readonly OtherReleaseContainer[],
): string[] {
  const up = compareReleases(release, desired.version) < 0;
  const fe = service === 'starrocks-fe';
  const older = (one: OtherReleaseContainer) => compareReleases(one.release, desired.version) < 0;
  const waitingFes = left.filter(one => one.container.service === 'starrocks-fe');
  const waitingBes = left.filter(one => one.container.service !== 'starrocks-fe');
  const { cluster, switches } = truth.world;
  const rows = cluster.known ? cluster.value : null;
  const voters = new Set(rows?.frontends.filter(row => row.role !== 'OBSERVER').map(row => row.host));
  const leads = fe && rows?.leader === host;
  const followersLeft = left.some(
    one => one.container.service === 'starrocks-fe' && one.host !== host && voters.has(one.host),
  );
  const machine = truth.world.hosts[host];
  const knows = fe && machine?.known === true && machine.value.fe.meta === 'whole';
  const balanced = Object.values(switches).some(one => one.tablet_sched_disable_balance !== 'true');
  return [
    ...(fe && up && waitingBes.some(older) ? ['an FE is upgraded before every BE is'] : []),
    ...(!fe && !up && waitingFes.some(one => !older(one)) ? ['a BE is downgraded before every FE is'] : []),
    ...(leads && followersLeft ? ['the leader changes its release before the followers'] : []),
    ...(knows && !before.some(one => one.kind === 'copyMetadata') ? ['its metadata was not copied'] : []),
    ...(knows && !up && !machine.value.fe.state.reads_newer && seriesOf(release) !== seriesOf(desired.version)
      ? ['the older FE would end itself at the first journal entry that it does not know']
      : []),
    ...(balanced && !fe ? ['a BE is away while tablets are balanced'] : []),
  ];
}
