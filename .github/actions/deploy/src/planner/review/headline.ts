import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { abbreviateList, plural } from '#compiler/diagnostics/message-text.ts';
import { seriesOf } from '#compiler/releases/release-table.ts';
import type { ParallelStepWave } from '../plan/plan.ts';
import { expectedSeconds } from '../plan/timeline.ts';
import { recoveryDangers } from '../rules/recovery/recovery-losses.ts';
import { doubtfulTagWarnings } from '../rules/releases/image-refusals.ts';
import { pendingVersionChange } from '../rules/releases/release-turns.ts';
import { upgradeWarnings } from '../rules/releases/upgrade.ts';
import { roughDuration } from '../verify/time-span.ts';
import { endpointChangeOf, sqlReconcilers } from '../world/by-sql/reconcilers.ts';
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
import { replicaDangers } from './replica-dangers.ts';
import { unknownReleaseDangers } from './unknown-release.ts';

const SHOWN = 3;

/**
 * Returns the one-line summary with which every report begins, such as `adds 192.168.1.13 as FE follower and BE;
 * restarts no node`.
 * @param base the cluster as it runs; null if there is none
 */
export function planHeadline(
  base: ClusterJson | null,
  head: ClusterJson,
  hosts: readonly HostTableRow[],
  steps: readonly Step[],
  {
    settings,
    hostKeyChangeCount,
  }: { readonly settings: readonly DeploySettingChange[]; readonly hostKeyChangeCount: number } = {
    settings: [],
    hostKeyChangeCount: 0,
  },
): string {
  if (base === null) {
    return `bootstraps the cluster on ${plural(hosts.length, 'machine')}, with ${head.master_host} as its first FE`;
  }
  const recovered = steps.find(({ operations }) => operations.some(({ kind }) => kind === 'writeRecovery'));
  if (recovered !== undefined) return `makes the FE on ${recovered.host} the only one, with its metadata`;
  const added = hosts.filter(host => host.change === 'new');
  const gone = hosts.filter(host => host.change === 'gone');
  const whole = new Set(hostsOf([...added, ...gone]));
  const watching = steps.filter(({ service }) => service !== null && isProxyOrMonitoringService(service));
  const watchers = new Set(watching.flatMap(({ host }) => (host === null || whole.has(host) ? [] : host)));
  const others = steps.filter(({ host }) => host !== null && !whole.has(host) && !watchers.has(host));
  // The start of its nodes is a part of a machine's reboot.
  const rebooted = new Set(steps.flatMap(({ action, host }) => (action === 'reboot' ? host : [])));
  const ofNodes = steps.filter(
    step => step.host !== null && !whole.has(step.host) && !rebooted.has(step.host) && !watching.includes(step),
  );
  const parts = [
    ...releaseText(base, head, steps),
    ...addedTexts(added),
    ...(gone.length === 0 ? [] : [`removes ${listed(hostsOf(gone))}`]),
    ...nodeTexts(ofNodes),
    ...dataMoveClauses(steps, nodesOf),
    ...toolTexts(watching.filter(({ host }) => host !== null && !whole.has(host))),
    ...liveText(steps.filter(({ action }) => action === 'set')),
    ...hostText('registers BEs with the new address', steps, 'readdress'),
    ...sqlTexts(steps),
    ...hostText('changes files on', others, 'refresh'),
    ...hostText('reboots', steps, 'reboot'),
    ...settingText(settings),
    ...(hostKeyChangeCount === 0 ? [] : ['changes which host keys are trusted']),
  ];
  const restarts = steps.filter(step => RESTART_ACTIONS.has(step.action));
  if (restarts.length > 0)
    return [...parts, `restarts ${nodesOf(restarts)}${placeOfOnlyNode(restarts)}${reasonOf(restarts)}`].join('; ');
  // The headline of a stop, start, reboot or change of role need not add "restarts no node".
  const isTask =
    rebooted.size > 0 ||
    ofNodes.some(({ action }) => ['convert', 'rejoin', 'aside', 'forget'].includes(action)) ||
    stepsOfStayingNodes(ofNodes).some(({ action }) => ['stop', 'start'].includes(action));
  if (parts.length > 0) return [...parts, ...(isTask ? [] : ['restarts no node'])].join('; ');
  const touched = new Set(steps.flatMap(step => step.host ?? []));
  if (touched.size > 0) return `changes ${plural(touched.size, 'machine')}`;
  return steps.length === 0 ? 'changes nothing on any machine' : 'runs only SQL; restarts no node';
}

/**
 * For a plan made from the live machines: returns its headline, its irreversible effects, and the release it replaces.
 */
export function summarizeLivePlan(
  desired: ClusterJson,
  world: World,
  steps: readonly Step[],
): { readonly headline: string; readonly dangers: readonly string[]; readonly fromVersion: string | undefined } {
  const v = readOnlyView(desired, world);
  const nodes = [...v.frontends, ...v.backends];
  const isNew = (address: string): boolean => {
    const there = nodes.filter(({ host }) => host.address === address);
    const machine = world.hosts[address];
    return there.length === 0
      ? machine?.known === true && machine.value.last_deploy === null
      : there.every(wasNodeNeverDeployed);
  };
  const hosts = [
    ...desired.hosts.filter(({ address }) => !isNew(address)),
    ...world.leaving_hosts.filter(
      ({ address }) =>
        desired.hosts.every(host => host.address !== address) && !hasNewAddress(desired.hosts, world, address),
    ),
  ];
  const from = pendingVersionChange(v)?.fromRelease;
  const base = steps.some(({ action }) => action === 'found')
    ? null
    : { ...desired, version: from ?? desired.version, hosts };
  const rows = hostTableRows(base, desired, steps);
  const dangers =
    base === null
      ? describeDataFolders(desired.hosts, address => v.machines.get(address))
      : describeRemovedHosts(rows.filter(({ address }) => !hasLeft(v, address)));
  return { headline: planHeadline(base, desired, rows, steps), dangers, fromVersion: from };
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
  const mayUpgradeFrontend = changesRelease || steps.some(({ service }) => service === 'starrocks-fe');
  const noWayBack = mayUpgradeFrontend ? upgradeWarnings(desired, world, progress) : [];
  const v = readOnlyView(desired, world);
  return [
    ...describeOutages(steps),
    ...leaderReplacements(steps),
    ...recoveryDangers(world, steps),
    ...(steps.some(({ action }) => action === 'found') ? secondClusterDangers(world) : []),
    ...(changesRelease && noWayBack.length === 0 && progress === 'planned' ? seriesChange(v) : noWayBack),
    ...(progress === 'planned' ? [...unknownReleaseDangers(v, steps), ...objectStorageDangers(v, steps)] : []),
    ...(progress === 'planned' ? doubtfulTagWarnings(v) : []),
    ...lostSettings(v, steps),
    ...replicaDangers(v, steps),
  ];
}

/** Only the last two followers have no quorum while the old leader restarts. */
export const leaderReplacements = (steps: readonly Step[]): string[] =>
  steps.flatMap(({ host, operations, gates }) =>
    (gates.some(({ kind }) => kind === 'both-vote') ? operations : []).flatMap(one =>
      one.kind === 'sql' && one.statement.kind === 'replaceLeader'
        ? `The FE on ${host} restarts when ${one.statement.host} becomes the leader. The cluster does not answer until it is back.`
        : [],
    ),
  );

/** A patch of the same series can always be rolled back, and needs no warning. */
function seriesChange(v: ClusterView): string[] {
  const [from, to] = [seriesOf(pendingVersionChange(v)?.fromRelease ?? v.desired.version), seriesOf(v.desired.version)];
  return from === to
    ? []
    : [
        `The series changes from ${from} to ${to}: try that on a test cluster first${v.desired.shared_data === undefined ? ', and back up' : ''}.`,
      ];
}

function objectStorageDangers(v: ClusterView, steps: readonly Step[]): string[] {
  if (v.desired.shared_data === undefined) return [];

  const has = (wanted: StepAction): boolean => steps.some(({ action }) => action === wanted);
  const from = pendingVersionChange(v)?.fromRelease ?? v.desired.version;
  const dangers: string[] = [];
  if (has('upgrade') && seriesOf(from) !== seriesOf(v.desired.version))
    dangers.push(
      'The next snapshot replaces the one from before the upgrade. For a way back, stop the cluster, and copy the snapshot and the data first.',
    );
  if (has('volume') && endpointChangeOf(v) !== null)
    dangers.push(
      'All tables will be read from the new endpoint, and a deploy copies no object. If it is another server, stop the cluster, and copy them first.',
    );
  return dangers;
}

/** Warns of running values that are not in cluster.yaml, because a restart loses them. */
function lostSettings(v: ClusterView, steps: readonly Step[]): string[] {
  const stopped = stoppedNodes(steps.flatMap(step => step.operations));
  return groupDrift(v, ({ is_hand_edit }, { key }) => is_hand_edit !== true && stopped.has(key)).map(
    ({ name, running_value, nodesText, howToKeepValue }) =>
      `${name} = ${running_value} is not in cluster.yaml, and is lost with the restart of ${nodesText}. ${howToKeepValue}`,
  );
}

/** Whether all nodes of this removed machine have already been dropped from the cluster. */
function hasLeft({ rows, leavingFrontends, leavingBackends }: ClusterView, address: string): boolean {
  const nodes = [...leavingFrontends, ...leavingBackends].filter(({ host }) => host.address === address);
  return rows !== null && nodes.length > 0 && nodes.every(({ row }) => row === null);
}

export function describeRemovedHosts(hosts: readonly HostTableRow[]): string[] {
  const gone = hosts.filter(host => host.change === 'gone' && !host.hasNoNodes);
  const drains = gone.some(({ rolesText }) => rolesText.includes('BE'))
    ? ' BEs are drained first, which may take days.'
    : '';
  return gone.length === 0
    ? []
    : [
        `${listed(hostsOf(gone))} ${gone.length === 1 ? 'leaves' : 'leave'} the cluster.${drains} Data stays on the machine${gone.length === 1 ? '' : 's'}.`,
      ];
}

const hostsOf = (rows: readonly HostTableRow[]): string[] => rows.map(({ address }) => address);

function releaseText(base: ClusterJson, head: ClusterJson, steps: readonly Step[]): string[] {
  const verb = (['upgrade', 'downgrade'] as const).find(one => steps.some(step => step.action === one));
  return verb === undefined ? [] : [`${verb}s StarRocks from ${base.version} to ${head.version}`];
}

const addedTexts = (added: readonly HostTableRow[]): string[] =>
  [...new Set(added.map(({ rolesText }) => rolesText))].map(role => {
    const alike = hostsOf(added.filter(host => host.rolesText === role));
    return `adds ${listed(alike)} as ${role.replaceAll(', ', ' and ')}`;
  });

/** Longer values, such as host keys, appear only in the table of settings. */
const LONGEST_VALUES = 30;

/** Returns `changes maintenance false → true on 192.168.1.12`. Of several keys, it returns only the names. */
function settingText(settings: readonly DeploySettingChange[]): string[] {
  const [first] = settings;
  if (first === undefined) return [];
  if (settings.some(({ name }) => name !== first.name)) return [`changes ${listed(settings.map(({ name }) => name))}`];
  const values = ` ${first.oldValue} → ${first.newValue}`;
  const hosts = settings.flatMap(one => one.hosts);
  const where = hosts.length === 0 ? '' : ` on ${listed(hosts)}`;
  return [`changes ${first.name}${settings.length === 1 && values.length <= LONGEST_VALUES ? values : ''}${where}`];
}

function toolTexts(steps: readonly Step[]): string[] {
  const [proxies, monitors] = [true, false].map(are => steps.filter(({ service }) => isProxy(service ?? '') === are));
  const hosts = (some: readonly Step[] = []): string => listed(some.flatMap(({ host }) => host ?? []));
  return [
    ...(monitors?.length ? [`changes the monitoring on ${hosts(monitors)}`] : []),
    ...(proxies?.length ? [`changes the client proxy on ${hosts(proxies)}`] : []),
  ];
}

/** Leaves out the nodes that are removed or change their role: their stop is a part of that. */
function stepsOfStayingNodes(steps: readonly Step[]): Step[] {
  const leaving = steps.filter(({ action }) => action === 'convert' || action === 'remove' || action === 'drop');
  return steps.filter(step => !leaving.some(({ host, service }) => host === step.host && service === step.service));
}

/** Nodes that are added, removed, converted, stopped or started on machines that stay. */
function nodeTexts(steps: readonly Step[]): string[] {
  const nodes = (...actions: StepAction[]): string[] =>
    steps.filter(step => actions.includes(step.action)).map(step => `${step.service} on ${step.host}`);
  const [converted, removed] = [nodes('convert'), nodes('remove', 'drop')];
  const others = (names: readonly string[]): string[] => names.filter(name => !converted.includes(name));
  const clause = (verb: string, names: readonly string[], after = ''): string[] =>
    names.length === 0 ? [] : [`${verb} ${listed(names)}${after}`];
  const counts = (verb: string, action: StepAction, after = ''): string[] => {
    const all = stepsOfStayingNodes(steps).filter(step => step.action === action);
    return all.length === 0 ? [] : [`${verb} ${nodesOf(all)}${after}`];
  };
  return [
    ...clause('stops', converted, ` to change ${converted.length === 1 ? 'its role' : 'their roles'}`),
    ...clause('adds', others(nodes('join', 'add', 'register'))),
    ...clause('takes', others(removed), ' out'),
    ...clause('keeps', nodes('undrain')),
    ...clause('moves the data of', nodes('rejoin'), ' aside, and lets it copy everything from the others'),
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

const sqlTexts = (all: readonly Step[]): string[] =>
  sqlReconcilers.flatMap(([action, entry]) => {
    const steps = all.filter(step => step.action === action);
    if (steps.length === 0) return [];
    const reasons = steps.map(({ reason }) => reason).join(', ');
    return entry.headline?.({ reasonsText: reasons, hostsText: listed(steps.flatMap(({ host }) => host ?? [])) }) ?? [];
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
  others.every(({ host, service }) => host === first?.host && service === first.service) ? ` on ${first?.host}` : '';

/** The reasons of several restarts may take so many characters of the headline together. */
const LONGEST_REASONS = 100;

/** Returns the reasons of the restarts in brackets, if they are one change or a few short ones; otherwise ''. */
function reasonOf(steps: readonly Step[]): string {
  const frontendsFirst = steps.toSorted(
    (a, b) => Number(b.service === 'starrocks-fe') - Number(a.service === 'starrocks-fe'),
  );
  const reasons = [...new Set(frontendsFirst.map(step => step.reason))];
  const isChange = steps.every(({ action }) => action === 'restart') && !reasons.includes(REQUESTED_REASON);
  const text = reasons.join(', ');
  return isChange && (reasons.length === 1 || text.length <= LONGEST_REASONS) ? ` (${text})` : '';
}

const listed = (names: readonly string[]): string => abbreviateList([...new Set(names)], SHOWN);

/**
 * Returns `moves the data of 3 BEs to /data1/be, one at a time, about 40 min`; [] if no data moves.
 * @param nodesOf counts the nodes of steps: `3 BEs`
 */
function dataMoveClauses(steps: readonly Step[], nodesOf: (steps: readonly Step[]) => string): string[] {
  const moves = steps.flatMap(step =>
    step.operations.flatMap(one => (one.kind === 'moveData' ? [{ step, folders: one.folders }] : [])),
  );
  if (moves.length === 0) return [];
  const moving = moves.map(({ step }) => step);
  const seconds = [...steps.filter(({ action }) => action === 'copy'), ...moving]
    .map(expectedSeconds)
    .reduce((sum, one) => sum + one, 0);
  const [folder, ...others] = new Set(moves.flatMap(({ folders }) => folders.map(({ newFolder }) => newFolder)));
  const where = others.length === 0 ? folder : `${folder} and ${others.length} more`;
  // Without the size of the data, nobody knows how long its copy takes.
  const isKnown = steps.some(step => step.operations.some(one => one.kind === 'copyData' && (one.bytes ?? 0) > 0));
  return [
    `moves the data of ${nodesOf(moving)} to ${where}${moves.length === 1 ? '' : ', one at a time'}${isKnown ? `, about ${roughDuration(seconds)}` : ''}`,
  ];
}

const SHOWN_FOLDERS = 3;
const GB = 1e9;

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
    return machine?.unmounted_folders?.includes(path) ? [] : (machine?.disks.find(disk => disk.path === path) ?? []);
  });
  const folders = [...new Set(storing.map(({ folder }) => folder))];
  const mounts = new Set(disks.flatMap(({ mount_point }) => mount_point ?? []));
  const where = [...mounts].map(mount => (mount === '/' ? 'the root disk' : `the disk of ${mount}`));
  const on = where.length === 0 ? '' : `, on ${abbreviateList(where, SHOWN_FOLDERS)}`;
  const room =
    disks.length === 0
      ? ''
      : ` (${Math.floor(Math.min(...disks.map(({ free_bytes }) => free_bytes)) / GB)} GB free, or more)`;
  return [
    `Data goes to ${abbreviateList(folders, SHOWN_FOLDERS)}${on}${room}. Moving it later means copying all of it.`,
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
