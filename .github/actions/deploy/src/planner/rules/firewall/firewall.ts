/*
 * Each machine with nodes has a packet filter. A filter gains members and ports before any node starts, and loses them
 * only at the end of a deploy, so no order of steps can cut members off from each other.
 */

import { isDeepStrictEqual } from 'node:util';
import { abbreviateList } from '#compiler/base/message-text.ts';
import { anyOf, byHand, DEPLOY, way, yamlLine } from '#compiler/base/way-out.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { ADMISSION_KEYS, admissionsOf } from '#compiler/firewall/admissions.ts';
import {
  type ClusterView,
  requestIncludesHost,
  wasNodeNeverDeployed,
} from '../../world/cluster-view.ts';
import { FILTER_OBSTACLES } from '../../world/firewall/filter-advice.ts';
import { isRecordLost, type PacketFilter } from '../../world/firewall/packet-filter.ts';
import {
  admittedMachines,
  faultsOfFilter,
  installedFilters,
  isNewMachine,
  machinesWithStrayFilter,
  machinesWithUnknownAddresses,
  memberDifferenceOf,
  nodesByMachine,
  STRAY_FILTER_TEXT,
  wantedFilterOf,
} from '../../world/firewall/wanted-filters.ts';
import { memoize } from '../../world/memoize.ts';
import { isShownAlive } from '../../world/nodes/member-state.ts';
import { planProblem, type Refusal, startProblem } from '../../world/refusal.ts';
import type { PlannerDecision, Step } from '../../world/step.ts';
import { nodeKey } from '../../world/world.ts';
import { postponeChanges, runStepsDecisionOrNull } from '../rule.ts';
import { machineStep } from '../step-builders.ts';

const listed = (values: readonly (string | number)[]): string =>
  abbreviateList(values.map(String), 8);

const filterStep = (host: string, filter: PacketFilter | null, reason: string): Step =>
  machineStep(host, 'filter', reason, [{ kind: 'writeFilter', host, filter }]);

/** Returns the machines that answered, and whose filter this run has not failed to change. */
const changeableMachines = memoize((view: ClusterView): readonly string[] => {
  const { desired, world, progress, machines } = view;
  const hasFilters = installedFilters(view).size + machinesWithStrayFilter(view).size > 0;
  if (desired.firewall === undefined && !hasFilters) return [];

  const isChangeable = ({ address, maintenance }: CompiledHost): boolean =>
    !maintenance &&
    machines.has(address) &&
    !progress.abandoned_waits_and_tools?.includes(nodeKey(address, ''));
  return [
    ...new Set(
      [...desired.hosts, ...world.leaving_hosts].filter(isChangeable).map(({ address }) => address),
    ),
  ];
});

/** Whether this run gives the machine the filter of cluster.yaml, and does not only keep its old filter working. */
const getsDeclaredFilter = ({ request }: ClusterView, address: string): boolean =>
  request.intent === 'converge' && requestIncludesHost(request, address);

/**
 * Installs and repairs the filters, and lets them admit new machines, before any node starts. A repair command applies
 * nothing of cluster.yaml but its machines.
 */
export function closePortsRule(view: ClusterView): PlannerDecision | null {
  const steps = changeableMachines(view).flatMap(
    address =>
      (getsDeclaredFilter(view, address)
        ? declaredFilterStep(view, address)
        : upkeepStep(view, address)) ?? [],
  );
  if (steps.length === 0) return null;

  // A filter that cannot be written must not hold back the repair of a node. But a new node must not start without it.
  const isNeeded = view.request.intent === 'converge' && newNodesOf(view).length > 0;
  return {
    kind: 'wave',
    title: 'set the packet filters',
    steps,
    ...(!isNeeded && { optional: true }),
  };
}

const newNodesOf = ({ frontends, backends }: ClusterView) =>
  [...frontends, ...backends].filter(node => node.isSelectedForRun && wasNodeNeverDeployed(node));

const hasObstacle = ({ machines }: ClusterView, address: string): boolean =>
  machines.get(address)?.network?.obstacle !== undefined;

/** A machine that is replaced keeps its place until the end of the run, because it may still serve clients. */
const withFormerMachines = (filter: PacketFilter, installed: PacketFilter): PacketFilter => ({
  ...filter,
  machines: { ...installed.machines, ...filter.machines },
});

function declaredFilterStep(view: ClusterView, address: string): Step | null {
  const installed = installedFilters(view).get(address);
  const wanted = wantedFilterOf(view, address);
  if (wanted === null && machinesWithStrayFilter(view).has(address))
    return filterStep(address, null, STRAY_FILTER_TEXT);

  if (view.desired.firewall === undefined) {
    // The filters that are left tell the next run that a new machine must still wait.
    if (installed === undefined || mustNewMachinesWait(view)) return null;
    return filterStep(address, null, 'cluster.yaml has `firewall: false`');
  }

  if (wanted === null) return null;

  if (installed === undefined) {
    if (hasObstacle(view, address) || machinesWithUnknownAddresses(view).length > 0) return null;
    return filterStep(address, wanted, `it closes ${listed(wanted.closed)} to outsiders`);
  }

  const reasons = [
    ...changesOfDeclaration(installed.filter, wanted),
    ...faultsOfFilter(view, installed),
  ];
  if (reasons.length === 0) return null;

  return filterStep(address, withFormerMachines(wanted, installed.filter), reasons.join(', '));
}

function changesOfDeclaration(installed: PacketFilter, wanted: PacketFilter): string[] {
  const newlyClosed = wanted.closed.filter(port => !installed.closed.includes(port));
  const newlyWatched = wanted.watched.filter(port => !installed.watched.includes(port));

  const admissionChanges = ADMISSION_KEYS.flatMap(key => {
    const added = wanted[key].filter(range => !installed[key].includes(range));
    const removed = installed[key].filter(range => !wanted[key].includes(range));
    return [
      ...(added.length > 0 ? [`\`${key}\` gains ${listed(added)}`] : []),
      ...(removed.length > 0 ? [`\`${key}\` loses ${listed(removed)}`] : []),
    ];
  });

  const keptBy = ({ kept = [] }: PacketFilter) => new Set(kept.map(({ address }) => address));
  const keptBefore = keptBy(installed);
  const keptNow = keptBy(wanted);
  const newlyKept = [...keptNow.difference(keptBefore)];
  const noLongerKept = [...keptBefore.difference(keptNow)].filter(
    address => !wanted.trusted.includes(address),
  );

  return [
    ...(newlyClosed.length > 0 ? [`it closes ${listed(newlyClosed)} to outsiders`] : []),
    ...(newlyWatched.length > 0 ? [`it watches ${listed(newlyWatched)}`] : []),
    ...(installed.allow_opens_all_ports ? ['an earlier version has written it'] : []),
    ...admissionChanges,
    ...(newlyKept.length > 0 ? [`it keeps all ports open to ${listed(newlyKept)}`] : []),
    ...(noLongerKept.length > 0
      ? [`it no longer keeps all ports open to ${listed(noLongerKept)}`]
      : []),
  ];
}

/**
 * Loads the machine's own filter again, with the members that it lacks. A machine that the run leaves out gets that only
 * if it would refuse a machine of this run.
 */
function upkeepStep(view: ClusterView, address: string): Step | null {
  const installed = installedFilters(view).get(address);
  if (installed === undefined || isRecordLost(installed.filter))
    return lostFilterStep(view, address);

  const { filter } = installed;
  const { refusedMachines } = memberDifferenceOf(view, filter);
  const concernsRun = [address, ...refusedMachines].some(machine =>
    requestIncludesHost(view.request, machine),
  );
  const faults = concernsRun ? faultsOfFilter(view, installed) : [];
  if (faults.length === 0) return null;

  const withAllMembers = withFormerMachines(
    { ...filter, machines: admittedMachines(view) },
    filter,
  );
  return filterStep(address, withAllMembers, faults.join(', '));
}

/** Gives a machine that has lost its filter one like those of the others. Their admissions were deployed, and so reviewed. */
function lostFilterStep(view: ClusterView, address: string): Step | null {
  if (!requestIncludesHost(view.request, address) || hasObstacle(view, address)) return null;

  const wanted = wantedFilterOf(view, address);
  if (wanted === null || isNewMachine(view, address)) return null;

  const model = [...installedFilters(view).values()].find(
    ({ filter }) => !isRecordLost(filter),
  )?.filter;
  if (model === undefined || model.is_undecided !== wanted.is_undecided) return null;

  const { kept: _, ...ports } = wanted;
  const filter = {
    ...ports,
    ...admissionsOf(model),
    ...(model.kept && { kept: model.kept }),
    ...(model.allow_opens_all_ports && { allow_opens_all_ports: model.allow_opens_all_ports }),
  };
  return filterStep(address, filter, 'it is missing or was changed');
}

/** Takes the machines and the ports that the cluster no longer has out of the filters. */
export function narrowFiltersRule(view: ClusterView): PlannerDecision | null {
  if (view.desired.firewall === undefined) return null;

  const steps = changeableMachines(view).flatMap(address => {
    const installed = installedFilters(view).get(address)?.filter;
    if (installed === undefined || !getsDeclaredFilter(view, address)) return [];

    const wanted = wantedFilterOf(view, address);
    if (wanted === null) return filterStep(address, null, 'the machine has no nodes any more');

    const { formerAddresses } = memberDifferenceOf(view, installed);
    if (formerAddresses.length > 0)
      return filterStep(address, wanted, `it no longer admits ${listed(formerAddresses)}`);

    const stateOf = (filter: PacketFilter) => [
      filter.closed,
      filter.watched,
      filter.loader_ports,
      filter.reader_ports,
      filter.is_undecided,
    ];
    const isCurrent = isDeepStrictEqual(stateOf(installed), stateOf(wanted));
    return isCurrent
      ? []
      : filterStep(address, wanted, `its ports are ${listed(wanted.closed)} now`);
  });

  return runStepsDecisionOrNull('set the packet filters', steps);
}

const OPEN_ALL_PORTS = yamlLine('firewall', false);

/** Names the machines that keep the cluster from getting its filters. */
export function postponeOpenPortsRule(view: ClusterView): PlannerDecision | null {
  if (view.desired.firewall === undefined) return null;

  const problems = unfilteredMachineProblems(view);
  return problems.length === 0 ? null : postponeChanges(problems);
}

function unfilteredMachineProblems(view: ClusterView): Refusal[] {
  const silentMachines = machinesWithUnknownAddresses(view).filter(
    address => !view.machines.has(address),
  );
  const waitsForSilentMachines = planProblem(
    'E_FIREWALL_WAITS',
    null,
    `The ports without a login stay open, because a first packet filter must know all addresses of ${listed(silentMachines)}.`,
    way`${byHand('reconnect', 'bring that machine back')} or remove it from cluster.yaml, and ${DEPLOY}.`,
  );

  const obstacleProblems = changeableMachines(view).flatMap(address => {
    const obstacle = view.machines.get(address)?.network?.obstacle;
    if (obstacle === undefined || wantedFilterOf(view, address) === null) return [];

    const { fault, todo } = FILTER_OBSTACLES[obstacle];
    const advice = anyOf(
      way`${byHand('other', todo)}, and ${DEPLOY}.`,
      way`Or write ${OPEN_ALL_PORTS} in cluster.yaml, which leaves the ports open.`,
    );
    return planProblem('E_FIREWALL', address, `${address} ${fault}.`, advice);
  });

  return [...(silentMachines.length > 0 ? [waitsForSilentMachines] : []), ...obstacleProblems];
}

const runningUnreachedMachines = (view: ClusterView): string[] =>
  [...nodesByMachine(view)].flatMap(([address, nodes]) =>
    !view.machines.has(address) && nodes.some(({ row }) => isShownAlive(row)) ? address : [],
  );

const mustNewMachinesWait = memoize(
  (view: ClusterView): boolean =>
    installedFilters(view).size > 0 &&
    runningUnreachedMachines(view).length > 0 &&
    [...nodesByMachine(view).keys()].some(address => isNewMachine(view, address)),
);

/** Holds back the nodes of a new machine while nodes run behind a filter that this run cannot change. */
export function unadmittedMachineProblems(view: ClusterView): Refusal[] {
  if (!mustNewMachinesWait(view)) return [];

  const unreached = listed(runningUnreachedMachines(view));
  const advice = way`End its maintenance or ${byHand('reconnect', 'make it reachable over SSH')}, and ${DEPLOY}. A machine that is switched off holds nothing back.`;
  return newNodesOf(view)
    .filter(({ host }) => isNewMachine(view, host.address))
    .map(node => {
      const message = `${node.service.name} on ${node.host.address} does not join yet: nodes run on ${unreached}, whose packet filter would refuse it.`;
      return startProblem(node, 'E_FIREWALL_WAITS', message, advice);
    });
}
