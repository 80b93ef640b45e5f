import {
  AUXILIARY_SERVICE_DATA_FOLDERS,
  type AuxiliaryService,
  type AuxiliaryServiceName,
  type CompiledHost,
  type ServiceName,
} from '#compiler/contract/cluster-json.ts';
import {
  type ClusterView,
  requestIncludesHost,
  requestIncludesService,
  staleFiles,
} from '../world/cluster-view.ts';
import type { Container, ObservedMachine } from '../world/machines/observed-machine.ts';
import {
  describeContainer,
  isContainerRestarting,
  isRunningOrRestarting,
  wasRestartedOften,
} from '../world/nodes/node-state.ts';
import {
  hasNoNodes,
  isProxy,
  isProxyOrMonitoringService,
  KEEPALIVED,
  servicePlacementsOf,
} from '../world/nodes/placement.ts';
import type { Operation } from '../world/operation.ts';
import type { PlannerDecision, Step } from '../world/step.ts';
import { isNodeResponding, nodeKey } from '../world/world.ts';
import { replaceFilesStep } from './settings/without-restart.ts';
import {
  composeUpOperation,
  nodeStep,
  pullImageOperation,
  removeContainerOperation,
  retireOperation,
  stopOperation,
  uploadFilesOperation,
} from './step-builders.ts';
import { waitUntil } from './wait-limit.ts';

/*
 * These rules manage the "tools" (HAProxy, keepalived, Prometheus, Alertmanager and Grafana), and the files of machines
 * without FE or BE. The cluster works without them, so these steps come last and run one at a time: a failed step then
 * blocks no other.
 */

interface Tool {
  readonly host: CompiledHost;
  readonly service: AuxiliaryService;
  readonly key: string;
  readonly machine: ObservedMachine;
  readonly container: Container | null;
}

const isChosen = ({ request }: ClusterView, address: string, name: ServiceName | null): boolean =>
  requestIncludesHost(request, address) && requestIncludesService(request, name);

/** Returns the declared proxy and monitoring services on the machines that answered. */
function reachedTools(view: ClusterView): Tool[] {
  return servicePlacementsOf(view.desired.hosts).tools.flatMap(({ host, service, key }) => {
    const machine = view.machines.get(host.address);
    if (machine === undefined) return [];

    const container =
      machine.containers.find(candidate => candidate.service === service.name) ?? null;
    return { host, service, key, machine, container };
  });
}

/** Returns the declared proxy and monitoring services that this run may change. */
const chosenTools = (view: ClusterView): Tool[] =>
  reachedTools(view).filter(({ host, service }) => isChosen(view, host.address, service.name));

/** Returns the decision to run the first of these steps that has not failed in this run; null if there is none. */
function firstUnfailedStep(
  { progress }: ClusterView,
  steps: readonly Step[],
): PlannerDecision | null {
  const hasFailed = ({ host, service }: Step) =>
    progress.abandoned_waits_and_tools?.includes(nodeKey(host ?? '', service ?? ''));
  const step = steps.find(candidate => !hasFailed(candidate));
  if (step === undefined) return null;

  const subject = isProxy(step.service ?? '') ? 'client proxy' : 'monitoring';
  const title =
    step.action === 'refresh' ? 'refresh files without a restart' : `${step.action} the ${subject}`;
  return { kind: 'wave', title, steps: [step], optional: true };
}

/**
 * Returns the upload of the host's compiled files, or [] if they are there. Earlier steps upload only for FEs and BEs.
 */
export const uploadIfMissing = (host: CompiledHost, machine: ObservedMachine): Operation[] =>
  machine.staged_digests.includes(host.digest) ? [] : [uploadFilesOperation(host)];

const refreshFilesSteps = (host: CompiledHost, machine: ObservedMachine): Step[] =>
  replaceFilesStep(host, staleFiles(host, machine), false, uploadIfMissing(host, machine));

const runsAsDeclared = (tool: Tool): boolean =>
  isRunningOrRestarting(tool) && tool.container?.digest === tool.service.digest;

/** Whether a proxy on any machine other than `ownAddress` is down, or cannot take the virtual IP. */
const isOtherProxyDown = (view: ClusterView, ownAddress: string): boolean =>
  reachedTools(view).some(
    ({ host, service, key }) =>
      isProxy(service.name) &&
      host.address !== ownAddress &&
      !isNodeResponding(view.world.node_answers, key),
  );

/** Whether clients depend on this proxy. It is replaced only once the proxies of the other machines answer. */
const isNeededByClients = (view: ClusterView, { host, service, key }: Tool): boolean =>
  isProxy(service.name) &&
  isNodeResponding(view.world.node_answers, key) &&
  isOtherProxyDown(view, host.address);

/** Sort key that puts the proxy with the virtual IP last, so that the address moves only once. */
const virtualIpRank = ({ service, machine }: Tool): number =>
  Number(isProxy(service.name) && machine.keepalived?.holds_virtual_ip === true);

/**
 * Returns the steps that add a new keepalived to the configuration of the running ones, so that it does not take the
 * virtual IP too. Covers only machines without FE or BE, because earlier steps have updated the files of the others.
 */
function keepalivedPeerUpdates(view: ClusterView): Step[] {
  const keepaliveds = chosenTools(view).filter(({ service }) => service.kind === 'keepalived');
  const hasNewPeer = keepaliveds.some(({ container }) => container === null);
  if (!hasNewPeer) return [];

  return keepaliveds
    .filter(tool => isRunningOrRestarting(tool) && hasNoNodes(tool.host))
    .flatMap(({ host, machine }) => refreshFilesSteps(host, machine));
}

export function startProxiesAndMonitoringRule(view: ClusterView): PlannerDecision | null {
  const due = chosenTools(view).filter(
    tool => !runsAsDeclared(tool) && !isNeededByClients(view, tool),
  );
  const steps = due.toSorted((a, b) => virtualIpRank(a) - virtualIpRank(b)).map(startOrReplaceStep);

  return firstUnfailedStep(view, [...keepalivedPeerUpdates(view), ...steps]);
}

function startOrReplaceStep(tool: Tool): Step {
  const { host, machine, container } = tool;
  const { image } = tool.service;
  const pull = machine.image_ids_by_reference[image] ? [] : [pullImageOperation(host, image)];
  const operations = [...uploadIfMissing(host, machine), ...pull, composeUpOperation(tool)];

  if (container === null) return nodeStep(tool, 'start', 'it is new there', operations);
  if (!isRunningOrRestarting(tool))
    return nodeStep(tool, 'start', describeContainer(tool), operations);

  const reason =
    container.image === image ? 'its definition differs' : `its image is to be ${image}`;
  return nodeStep(tool, 'replace', reason, operations);
}

/**
 * Waits for proxy and monitoring services that are still starting. The final verification reports those that stay down.
 */
export const awaitProxiesAndMonitoringRule = (view: ClusterView): PlannerDecision | null =>
  awaitProxiesRule(view) ?? awaitMonitoring(view);

export function awaitProxiesRule(view: ClusterView): PlannerDecision | null {
  const proxies = chosenTools(view).filter(({ service }) => isProxy(service.name));
  return awaitTools(view, 'the client proxy answers', proxies);
}

function awaitMonitoring(view: ClusterView): PlannerDecision | null {
  const monitoring = chosenTools(view).filter(({ service }) => !isProxy(service.name));
  return awaitTools(view, 'the monitoring answers', monitoring);
}

function awaitTools(
  view: ClusterView,
  reason: string,
  tools: readonly Tool[],
): PlannerDecision | null {
  const starting = tools.filter(({ key, container }) => {
    const keepsCrashing = isContainerRestarting({ container }) && wasRestartedOften({ container });
    return container !== null && !keepsCrashing && !isNodeResponding(view.world.node_answers, key);
  });

  const hasGivenUpWaiting = view.progress.abandoned_waits_and_tools?.includes(reason);
  if (starting.length === 0 || hasGivenUpWaiting) return null;

  return { ...waitUntil(view, 'be_ready', reason, starting), optional: true };
}

/**
 * Removes proxy and monitoring services that cluster.yaml no longer names, after the new ones have started. Their data
 * stays. A proxy is removed only while the proxies on the other machines answer.
 */
export function removeUndeclaredProxiesAndMonitoringRule(
  view: ClusterView,
): PlannerDecision | null {
  const declaredKeys = new Set(servicePlacementsOf(view.desired.hosts).tools.map(({ key }) => key));

  const steps: Step[] = [];
  for (const host of [...view.desired.hosts, ...view.world.leaving_hosts]) {
    for (const container of view.machines.get(host.address)?.containers ?? []) {
      const name = container.service;
      if (!isProxyOrMonitoringService(name) || declaredKeys.has(nodeKey(host.address, name)))
        continue;
      if (!isChosen(view, host.address, name)) continue;
      if (isProxy(name) && isOtherProxyDown(view, host.address)) continue;

      steps.push(removeToolStep(host, name, container));
    }
  }

  // Remove keepalived last: HAProxy must close its connections while the virtual IP exists, or clients do not notice.
  const orderedSteps = steps.toSorted(
    (a, b) => Number(a.service === KEEPALIVED) - Number(b.service === KEEPALIVED),
  );
  return firstUnfailedStep(view, orderedSteps);
}

function removeToolStep(
  host: CompiledHost,
  name: AuxiliaryServiceName,
  container: Container,
): Step {
  const tool = { host, service: { name, digest: container.digest }, container };
  const dataFolder =
    container.mount_sources_by_target[AUXILIARY_SERVICE_DATA_FOLDERS[kindOfTool(name)]];

  const reason =
    dataFolder === undefined
      ? 'it is no longer in cluster.yaml'
      : `its data stays in ${dataFolder}`;
  const retire = retireOperation(tool, dataFolder === undefined ? [] : [dataFolder]);
  return nodeStep(tool, 'remove', reason, [
    stopOperation(tool),
    removeContainerOperation(tool),
    retire,
  ]);
}

const kindOfTool = (name: AuxiliaryServiceName) =>
  name.replace('starrocks-', '') as AuxiliaryService['kind'];

/** Replaces files on machines without nodes whose change needs no restart, such as the targets of Prometheus. */
export function updateFilesOnNodelessMachinesRule(view: ClusterView): PlannerDecision | null {
  // Skip machines whose proxy waits to be replaced. The replacement brings its files, and an earlier refresh would be a
  // step that the approved plan does not have.
  const isProxyStarting = awaitProxiesRule(view) !== null;
  const waitingProxies = isProxyStarting
    ? chosenTools(view).filter(tool => !runsAsDeclared(tool) && isNeededByClients(view, tool))
    : [];

  const steps = view.desired.hosts.flatMap((host): Step[] => {
    const machine = view.machines.get(host.address);
    if (machine === undefined || !hasNoNodes(host) || !isChosen(view, host.address, null))
      return [];
    if (waitingProxies.some(proxy => proxy.host === host)) return [];

    return refreshFilesSteps(host, machine);
  });
  return firstUnfailedStep(view, steps);
}
