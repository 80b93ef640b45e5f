import { formatBytes } from '#compiler/base/byte-size.ts';
import { abbreviateList, plural } from '#compiler/base/message-text.ts';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { seriesOf } from '#compiler/releases/release-table.ts';
import type { ParallelStepWave } from '../plan/plan.ts';
import { expectedSeconds } from '../plan/timeline.ts';
import { recoveryDangers } from '../rules/recovery/recovery-losses.ts';
import { doubtfulTagWarnings } from '../rules/releases/image-refusals.ts';
import { pendingVersionChange, versionBeingReplaced } from '../rules/releases/release-turns.ts';
import { upgradeWarnings } from '../rules/releases/upgrade.ts';
import { roughDuration } from '../verify/time-span.ts';
import { endpointChangeOf, sqlReconcilers } from '../world/by-sql/reconcilers.ts';
import { runningCanary } from '../world/canary/canary.ts';
import { type ClusterView, readOnlyView, wasNodeNeverDeployed } from '../world/cluster-view.ts';
import { hasNewAddress } from '../world/machines/moved-machines.ts';
import type { ObservedMachine } from '../world/machines/observed-machine.ts';
import { secondClusterDangers } from '../world/nodes/former-frontends.ts';
import { countNodesByNoun, isProxy, isProxyOrMonitoringService } from '../world/nodes/placement.ts';
import { groupDrift } from '../world/settings/setting-drift.ts';
import {
  describeOutages,
  REQUESTED_REASON,
  RESTART_ACTIONS,
  type Step,
  type StepAction,
  stoppedNodes,
} from '../world/step.ts';
import type { World } from '../world/world.ts';
import type { DeploySettingChange } from './config-changes.ts';
import { type HostTableRow, hostTableRows } from './host-rows.ts';
import { openedProxyDangers } from './opened-proxies.ts';
import { outdatedFilterDangers, withoutImpliedFilterSteps } from './packet-filters.ts';
import { releaseClauses } from './release-clauses.ts';
import { replicaDangers } from './replica-dangers.ts';
import { unknownReleaseDangers } from './unknown-release.ts';

const MAX_LISTED_NAMES = 3;

/** The changes of a pull request that no step shows. */
interface ChangesWithoutSteps {
  readonly settings: readonly DeploySettingChange[];
  readonly hostKeyChangeCount: number;
}

/**
 * Returns the one-line summary with which every report begins, such as `adds 192.168.1.13 as FE follower and BE;
 * restarts no node`.
 * @param base the cluster as it runs; null if there is none
 */
export function planHeadline(
  base: ClusterJson | null,
  head: ClusterJson,
  steps: readonly Step[],
  { settings, hostKeyChangeCount }: ChangesWithoutSteps = { settings: [], hostKeyChangeCount: 0 },
): string {
  const hosts = hostTableRows(base, head, steps);
  if (base === null) {
    return `bootstraps the cluster on ${plural(hosts.length, 'machine')}, with ${head.master_host} as its first FE`;
  }

  const recovered = steps.find(({ operations }) =>
    operations.some(({ kind }) => kind === 'writeRecovery'),
  );
  if (recovered !== undefined)
    return `makes the FE on ${recovered.host} the only one, with its metadata`;

  const added = hosts.filter(host => host.change === 'new');
  const removed = hosts.filter(host => host.change === 'gone');
  const { ofNodes, ofTools, besideNoTool } = stepsOfStayingMachines(
    steps,
    new Set(hostsOf([...added, ...removed])),
  );
  const clauses = [
    ...releaseClauses(base, head, steps),
    ...addedTexts(added),
    ...(removed.length === 0 ? [] : [`removes ${listed(hostsOf(removed))}`]),
    ...nodeTexts(ofNodes),
    ...dataMoveClauses(steps),
    ...toolTexts(ofTools),
    ...liveText(steps.filter(({ action }) => action === 'set')),
    ...hostText('registers BEs with the new address', steps, 'readdress'),
    ...sqlTexts(steps),
    ...hostText('changes files on', besideNoTool, 'refresh'),
    ...(added.length + removed.length > 0
      ? []
      : hostText('changes the packet filter on', withoutImpliedFilterSteps(steps), 'filter')),
    ...hostText('reboots', steps, 'reboot'),
    ...settingText(settings),
    ...(hostKeyChangeCount === 0 ? [] : ['changes which host keys are trusted']),
  ];

  const restarts = steps.filter(step => RESTART_ACTIONS.has(step.action));
  if (restarts.length > 0)
    return [
      ...clauses,
      `restarts ${nodesOf(restarts)}${placeOfOnlyNode(restarts)}${reasonOf(restarts)}`,
    ].join('; ');
  if (clauses.length > 0)
    return [...clauses, ...(isTask(steps, ofNodes) ? [] : ['restarts no node'])].join('; ');

  const touched = new Set(steps.flatMap(step => step.host ?? []));
  if (touched.size > 0) return `changes ${plural(touched.size, 'machine')}`;
  return steps.length === 0 ? 'changes nothing on any machine' : 'runs only SQL; restarts no node';
}

/**
 * Sorts the steps on machines that stay in the cluster by the clause that describes them. `besideNoTool` has the steps
 * of the machines on which no proxy and no monitoring changes.
 */
function stepsOfStayingMachines(
  steps: readonly Step[],
  addedOrRemoved: ReadonlySet<string>,
): Record<'ofNodes' | 'ofTools' | 'besideNoTool', Step[]> {
  const staying = steps.filter(({ host }) => host !== null && !addedOrRemoved.has(host));
  const ofTools = staying.filter(
    ({ service }) => service !== null && isProxyOrMonitoringService(service),
  );
  const toolHosts = new Set(ofTools.map(({ host }) => host));
  // The start of its nodes is a part of a machine's reboot.
  const rebootedHosts = new Set(
    steps.filter(({ action }) => action === 'reboot').map(({ host }) => host),
  );

  return {
    ofNodes: staying.filter(step => !rebootedHosts.has(step.host) && !ofTools.includes(step)),
    ofTools,
    besideNoTool: staying.filter(({ host }) => !toolHosts.has(host)),
  };
}

/** Whether the plan is a stop, start, reboot or change of role, whose headline need not add "restarts no node". */
const isTask = (steps: readonly Step[], ofNodes: readonly Step[]): boolean =>
  steps.some(({ action }) => action === 'reboot') ||
  ofNodes.some(({ action }) => ['convert', 'rejoin', 'aside', 'forget'].includes(action)) ||
  stepsOfStayingNodes(ofNodes).some(({ action }) => ['stop', 'start'].includes(action));

/**
 * For a plan made from the live machines: returns its headline, its irreversible effects, and the release it replaces.
 */
export function summarizeLivePlan(
  desired: ClusterJson,
  world: World,
  steps: readonly Step[],
): {
  readonly headline: string;
  readonly dangers: readonly string[];
  readonly fromVersion: string | undefined;
} {
  const view = readOnlyView(desired, world);
  const nodes = [...view.frontends, ...view.backends];
  const isNew = (address: string): boolean => {
    const ownNodes = nodes.filter(({ host }) => host.address === address);
    if (ownNodes.length > 0) return ownNodes.every(wasNodeNeverDeployed);

    const machine = world.hosts[address];
    return machine?.known === true && machine.value.last_deploy === null;
  };

  const hosts = [
    ...desired.hosts.filter(({ address }) => !isNew(address)),
    ...world.leaving_hosts.filter(
      ({ address }) =>
        desired.hosts.every(host => host.address !== address) &&
        !hasNewAddress(desired.hosts, world, address),
    ),
  ];

  const from = versionBeingReplaced(view) ?? undefined;
  const { canary: _, ...withoutCanary } = desired;
  const canary = runningCanary(view);
  const releases = { version: from ?? desired.version, ...(canary !== null && { canary }) };
  const bootstraps = steps.some(({ action }) => action === 'found');
  const base = bootstraps ? null : { ...withoutCanary, ...releases, hosts };

  const rows = hostTableRows(base, desired, steps);
  const dangers =
    base === null
      ? describeDataFolders(desired.hosts, address => view.machines.get(address))
      : describeRemovedHosts(rows.filter(({ address }) => !hasLeft(view, address)));
  return { headline: planHeadline(base, desired, steps), dangers, fromVersion: from };
}

/**
 * Returns what the restarts of a plan risk, one sentence each: outages, no way back, and lost settings.
 * @param progress once the plan has `begun`, advice on what to do before it is left out
 */
export function rolloutDangers(
  desired: ClusterJson,
  world: World,
  waves: readonly ParallelStepWave[],
  progress: 'planned' | 'begun' = 'planned',
): string[] {
  const steps = waves.flatMap(wave => wave.steps);
  const changesRelease = steps.some(({ action }) => action === 'upgrade' || action === 'downgrade');
  const mayUpgradeFrontend =
    changesRelease || steps.some(({ service }) => service === 'starrocks-fe');
  const noWayBack = mayUpgradeFrontend ? upgradeWarnings(desired, world, progress) : [];
  const view = readOnlyView(desired, world);

  return [
    ...describeOutages(steps),
    ...leaderReplacements(steps),
    ...recoveryDangers(world, steps),
    ...(steps.some(({ action }) => action === 'found') ? secondClusterDangers(world) : []),
    ...(changesRelease && noWayBack.length === 0 && progress === 'planned'
      ? seriesChange(view)
      : noWayBack),
    ...(progress === 'planned'
      ? [...unknownReleaseDangers(view, steps), ...objectStorageDangers(view, steps)]
      : []),
    ...(progress === 'planned' ? doubtfulTagWarnings(view) : []),
    ...lostSettings(view, steps),
    ...replicaDangers(view, steps),
    ...outdatedFilterDangers(view, steps),
    ...openedProxyDangers(view, steps),
  ];
}

/** Only the last two followers have no quorum while the old leader restarts. */
export const leaderReplacements = (steps: readonly Step[]): string[] =>
  steps.flatMap(({ host, operations, gates }) =>
    (gates.some(({ kind }) => kind === 'both-vote') ? operations : []).flatMap(operation =>
      operation.kind === 'sql' && operation.statement.kind === 'replaceLeader'
        ? `The FE on ${host} restarts when ${operation.statement.host} becomes the leader. The cluster does not answer until it is back.`
        : [],
    ),
  );

/** A patch of the same series can always be rolled back, and needs no warning. */
function seriesChange(view: ClusterView): string[] {
  const change = pendingVersionChange(view);
  if (change === null || (change.isOfCanaryOnly && change.direction === 'downgrade')) return [];

  const from = seriesOf(change.fromRelease);
  const to = seriesOf(change.toRelease);
  if (from === to) return [];

  const backupAdvice = view.desired.shared_data === undefined ? ', and back up' : '';
  return [
    `The series changes from ${from} to ${to}: try that on a test cluster first${backupAdvice}.`,
  ];
}

function objectStorageDangers(view: ClusterView, steps: readonly Step[]): string[] {
  if (view.desired.shared_data === undefined) return [];

  const hasStep = (action: StepAction): boolean => steps.some(step => step.action === action);
  const from = versionBeingReplaced(view) ?? view.desired.version;

  const dangers: string[] = [];
  if (hasStep('upgrade') && seriesOf(from) !== seriesOf(view.desired.version))
    dangers.push(
      'The next snapshot replaces the one from before the upgrade. For a way back, stop the cluster, and copy the snapshot and the data first.',
    );
  if (hasStep('volume') && endpointChangeOf(view) !== null)
    dangers.push(
      'All tables will be read from the new endpoint, and a deploy copies no object. If it is another server, stop the cluster, and copy them first.',
    );
  return dangers;
}

/** Warns of running values that are not in cluster.yaml, because a restart loses them. */
function lostSettings(view: ClusterView, steps: readonly Step[]): string[] {
  const stopped = stoppedNodes(steps.flatMap(step => step.operations));
  return groupDrift(
    view,
    ({ is_hand_edit }, { key }) => is_hand_edit !== true && stopped.has(key),
  ).map(
    ({ name, running_value, nodesText, howToKeepValue }) =>
      `${name} = ${running_value} is not in cluster.yaml, and is lost with the restart of ${nodesText}. ${howToKeepValue}`,
  );
}

/** Whether all nodes of this removed machine have already been dropped from the cluster. */
function hasLeft(
  { rows, leavingFrontends, leavingBackends }: ClusterView,
  address: string,
): boolean {
  const nodes = [...leavingFrontends, ...leavingBackends].filter(
    ({ host }) => host.address === address,
  );
  return rows !== null && nodes.length > 0 && nodes.every(({ row }) => row === null);
}

export function describeRemovedHosts(hosts: readonly HostTableRow[]): string[] {
  const removed = hosts.filter(host => host.change === 'gone' && !host.hasNoNodes);
  if (removed.length === 0) return [];

  const hasBackends = removed.some(({ rolesText }) => rolesText.includes('BE'));
  const drains = hasBackends ? ' BEs are drained first, which may take days.' : '';
  const isSingle = removed.length === 1;
  return [
    `${listed(hostsOf(removed))} ${isSingle ? 'leaves' : 'leave'} the cluster.${drains} Data stays on the machine${isSingle ? '' : 's'}.`,
  ];
}

const hostsOf = (rows: readonly HostTableRow[]): string[] => rows.map(({ address }) => address);

const addedTexts = (added: readonly HostTableRow[]): string[] =>
  [...new Set(added.map(({ rolesText }) => rolesText))].map(role => {
    const addresses = hostsOf(added.filter(host => host.rolesText === role));
    return `adds ${listed(addresses)} as ${role.replaceAll(', ', ' and ')}`;
  });

/** Longer values, such as host keys, appear only in the table of settings. */
const LONGEST_VALUES = 30;

/** Returns `changes maintenance false → true on 192.168.1.12`. Of several keys, it returns only the names. */
function settingText(settings: readonly DeploySettingChange[]): string[] {
  const [first] = settings;
  if (first === undefined) return [];
  if (settings.some(({ name }) => name !== first.name))
    return [`changes ${listed(settings.map(({ name }) => name))}`];

  const values = ` ${first.oldValue} → ${first.newValue}`;
  const hosts = settings.flatMap(setting => setting.hosts);
  const where = hosts.length === 0 ? '' : ` on ${listed(hosts)}`;
  const showsValues = settings.length === 1 && values.length <= LONGEST_VALUES;
  return [`changes ${first.name}${showsValues ? values : ''}${where}`];
}

function toolTexts(steps: readonly Step[]): string[] {
  const proxies = steps.filter(({ service }) => isProxy(service ?? ''));
  const monitors = steps.filter(step => !proxies.includes(step));
  const hostsText = (group: readonly Step[]): string =>
    listed(group.flatMap(({ host }) => host ?? []));

  return [
    ...(monitors.length > 0 ? [`changes the monitoring on ${hostsText(monitors)}`] : []),
    ...(proxies.length > 0 ? [`changes the client proxy on ${hostsText(proxies)}`] : []),
  ];
}

/** Leaves out the nodes that are removed or change their role: their stop is a part of that. */
function stepsOfStayingNodes(steps: readonly Step[]): Step[] {
  const leaving = steps.filter(
    ({ action }) => action === 'convert' || action === 'remove' || action === 'drop',
  );
  return steps.filter(
    step => !leaving.some(({ host, service }) => host === step.host && service === step.service),
  );
}

/** Returns clauses about the nodes that are added, removed, converted, stopped or started on machines that stay. */
function nodeTexts(steps: readonly Step[]): string[] {
  const nodes = (...actions: StepAction[]): string[] =>
    steps
      .filter(step => actions.includes(step.action))
      .map(step => `${step.service} on ${step.host}`);
  const converted = nodes('convert');
  const unconverted = (names: readonly string[]): string[] =>
    names.filter(name => !converted.includes(name));

  const clause = (verb: string, names: readonly string[], after = ''): string[] =>
    names.length === 0 ? [] : [`${verb} ${listed(names)}${after}`];
  const counts = (verb: string, action: StepAction, after = ''): string[] => {
    const matching = stepsOfStayingNodes(steps).filter(step => step.action === action);
    return matching.length === 0 ? [] : [`${verb} ${nodesOf(matching)}${after}`];
  };

  return [
    ...clause(
      'stops',
      converted,
      ` to change ${converted.length === 1 ? 'its role' : 'their roles'}`,
    ),
    ...clause('adds', unconverted(nodes('join', 'add', 'register'))),
    ...clause('takes', unconverted(nodes('remove', 'drop')), ' out'),
    ...clause('keeps', nodes('undrain')),
    ...clause(
      'moves the data of',
      nodes('rejoin'),
      ' aside, and lets it copy everything from the others',
    ),
    ...clause('moves the data of', nodes('aside', 'clear'), ' aside'),
    ...clause('gives up the lost data of', nodes('forget')),
    ...counts('takes over', 'adopt', ' without a restart'),
    ...counts('stops', 'stop'),
    ...counts('starts', 'start'),
  ];
}

/** Returns `sets qe_slow_log_ms 5000 → 3000 live on 3 FEs` for each change that some nodes have in common. */
const liveText = (steps: readonly Step[]): string[] =>
  [...new Set(steps.map(({ reason }) => reason))].map(
    reason => `sets ${reason} live on ${nodesOf(steps.filter(step => step.reason === reason))}`,
  );

const sqlTexts = (allSteps: readonly Step[]): string[] =>
  sqlReconcilers.flatMap(([action, entry]) => {
    const steps = allSteps.filter(step => step.action === action);
    if (steps.length === 0) return [];

    const reasons = steps.map(({ reason }) => reason).join(', ');
    return (
      entry.headline?.({
        reasonsText: reasons,
        hostsText: listed(steps.flatMap(({ host }) => host ?? [])),
      }) ?? []
    );
  });

function hostText(verb: string, steps: readonly Step[], action: StepAction): string[] {
  const where = steps.filter(step => step.action === action).flatMap(step => step.host ?? []);
  return where.length === 0 ? [] : [`${verb} ${listed(where)}`];
}

/** Returns `3 FEs and 1 BE`, with nodes that have several steps counted once. */
function nodesOf(steps: readonly Step[]): string {
  const serviceByNode = new Map(steps.map(({ host, service }) => [`${host}/${service}`, service]));
  return countNodesByNoun([...serviceByNode.values()]);
}

/** Returns ` on 10.0.0.2` if all steps are about one node; otherwise ''. */
const placeOfOnlyNode = ([first, ...others]: readonly Step[]): string =>
  others.every(({ host, service }) => host === first?.host && service === first.service)
    ? ` on ${first?.host}`
    : '';

/** The reasons of several restarts may take so many characters of the headline together. */
const LONGEST_REASONS = 100;

/** The comma before the next change of a reason, such as `a = 1` or `b 2 → 3`. A value may have commas too. */
const BETWEEN_CHANGES = /, (?=[\w.]+ (?:= |[^,]*→ )|a change to )/;

/** Returns the reasons of the restarts in brackets, if they are one change or a few short ones; otherwise ''. */
function reasonOf(steps: readonly Step[]): string {
  const frontendsFirst = steps.toSorted(
    (a, b) => Number(b.service === 'starrocks-fe') - Number(a.service === 'starrocks-fe'),
  );
  const reasons = [...new Set(frontendsFirst.map(step => step.reason))];
  const isChange =
    steps.every(({ action }) => action === 'restart') && !reasons.includes(REQUESTED_REASON);
  const text = [...new Set(reasons.flatMap(reason => reason.split(BETWEEN_CHANGES)))].join(', ');
  return isChange && (reasons.length === 1 || text.length <= LONGEST_REASONS) ? ` (${text})` : '';
}

const listed = (names: readonly string[]): string =>
  abbreviateList([...new Set(names)], MAX_LISTED_NAMES);

/** Returns `moves the data of 3 BEs to /data1/be, one at a time, about 40 min`; [] if no data moves. */
function dataMoveClauses(steps: readonly Step[]): string[] {
  const moves = steps.flatMap(step =>
    step.operations.flatMap(operation =>
      operation.kind === 'moveData' ? [{ step, folders: operation.folders }] : [],
    ),
  );
  if (moves.length === 0) return [];

  const moving = moves.map(({ step }) => step);
  const seconds = [...steps.filter(({ action }) => action === 'copy'), ...moving]
    .map(expectedSeconds)
    .reduce((sum, estimate) => sum + estimate, 0);

  const [folder, ...others] = new Set(
    moves.flatMap(({ folders }) => folders.map(({ newFolder }) => newFolder)),
  );
  const where = others.length === 0 ? folder : `${folder} and ${others.length} more`;
  // Without the size of the data, nobody knows how long its copy takes.
  const isSizeKnown = steps
    .flatMap(({ operations }) => operations)
    .some(operation => operation.kind === 'copyData' && (operation.bytes ?? 0) > 0);
  const duration = isSizeKnown ? `, about ${roughDuration(seconds)}` : '';
  const pace = moves.length === 1 ? '' : ', one at a time';

  return [`moves the data of ${nodesOf(moving)} to ${where}${pace}${duration}`];
}

const SHOWN_FOLDERS = 3;

/** Describes the data folders, their disks, and the least free space; [] if there are only compute nodes. */
export function describeDataFolders(
  hosts: readonly CompiledHost[],
  machineAt: (address: string) => ObservedMachine | undefined,
): string[] {
  const storing = hosts.flatMap(storageOf);
  if (storing.length === 0) return [];

  const disks = storing.flatMap(({ address, path }) => {
    const machine = machineAt(address);
    // The data does not go to the disk that is there while its own is not mounted.
    return machine?.unmounted_folders?.includes(path)
      ? []
      : (machine?.disks.find(disk => disk.path === path) ?? []);
  });

  const folders = [...new Set(storing.map(({ folder }) => folder))];
  const mounts = new Set(disks.flatMap(({ mount_point }) => mount_point ?? []));
  const diskNames = [...mounts].map(mount =>
    mount === '/' ? 'the root disk' : `the disk of ${mount}`,
  );
  const onDisks = diskNames.length === 0 ? '' : `, on ${abbreviateList(diskNames, SHOWN_FOLDERS)}`;
  const leastFreeBytes = Math.min(...disks.map(({ free_bytes }) => free_bytes));
  const room = disks.length === 0 ? '' : ` (${formatBytes(leastFreeBytes)} free, or more)`;

  return [
    `Data goes to ${abbreviateList(folders, SHOWN_FOLDERS)}${onDisks}${room}. Moving it later means copying all of it.`,
  ];
}

const storageOf = ({ address, deploy_dir, be }: CompiledHost) =>
  be
    .flatMap(({ index, folders }) => (index === 'cn' ? [] : folders))
    .filter(({ use }) => use === 'storage')
    .map(({ host: path }) => ({
      address,
      path,
      folder: path.startsWith(`${deploy_dir}/`) ? `${deploy_dir}/data` : path,
    }));
