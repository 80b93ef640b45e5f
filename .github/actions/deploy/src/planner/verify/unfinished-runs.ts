/** Says which runs have begun and not finished their work, and which differences from cluster.yaml they explain. */
import { abbreviateList, capitalize, joinWithAnd } from '#compiler/base/message-text.ts';
import {
  type Advice,
  anyOf,
  command,
  DEPLOY,
  type RemedyPlace,
  waiting,
  way,
  worded,
} from '#compiler/base/way-out.ts';
import { compareReleases } from '#compiler/releases/release-table.ts';
import { escapeControlCharacters } from '../../base/safe-text/visible.ts';
import type { Verb } from '../../base/verbs.ts';
import {
  allBackends,
  allFrontends,
  blacklistedBackends,
  type ClusterNode,
  type ClusterView,
} from '../world/cluster-view.ts';
import { memoize } from '../world/memoize.ts';
import { blacklistEntriesForBackend } from '../world/nodes/blacklists.ts';
import { isRunningOrRestarting } from '../world/nodes/node-state.ts';
import { releaseAt } from '../world/releases/running-release.ts';
import type { OpenRun, RolloutPosition, RunScope } from '../world/runs/open-runs.ts';
import { positionText } from '../world/runs/rollout-counter.ts';
import {
  isNewestListSeen,
  isOvertakenByOlderVersion,
  newestOpenRuns,
  takesOverFrom,
} from '../world/runs/succession.ts';
import { allRunNotes, runNotesOf, type World } from '../world/world.ts';
import type { Deviation } from './deviation.ts';

export interface UnfinishedRun
  extends Advice,
    Pick<OpenRun, 'mode' | 'run' | 'actor' | 'commit' | 'started'> {
  readonly state: 'running' | 'stopped';
  /** Such as `The upgrade to 4.1.8 stopped at node 3 of 6.` */
  readonly statement: string;
  /** A sentence that says who began it, when, and from which commit. */
  readonly origin: string;
  /** null if it restarts fewer than two nodes. */
  readonly position: RolloutPosition | null;
}

type Machines = Pick<ClusterView, 'desired'> & { readonly world: Pick<World, 'hosts'> };

/** Returns the open runs, newest first. */
export const openRunsOf = ({ desired, world: { hosts } }: Machines): readonly OpenRun[] =>
  newestOpenRuns(desired.cluster, hosts)?.runs.filter(
    run => !isOvertakenByOlderVersion(run, hosts),
  ) ?? [];

/** Returns the unfinished runs, newest first. Of several attempts at the same work, only the last one counts. */
export const unfinishedRunsOf = memoize((view: Machines): readonly UnfinishedRun[] => {
  const runs = openRunsOf(view);
  return runs.filter(run => lastAttempt(view, run) === run).map(run => describeRun(view, run));
});

function lastAttempt(view: Machines, run: OpenRun): OpenRun {
  const runs = openRunsOf(view);
  const later = runs.slice(0, runs.indexOf(run)).find(newer => {
    const replacesIt =
      newer.has_changed_cluster || !run.has_changed_cluster || isRunAlive(view, newer);
    return replacesIt && takesOverFrom(newer, run);
  });
  return later === undefined ? run : lastAttempt(view, later);
}

/**
 * Whether the run still holds the cluster. One locked machine does not prove that: a machine finishes its operation
 * under the lock of a run that was killed.
 */
export function isRunAlive(
  { desired, world }: Machines,
  { run, started, updated, has_ended }: OpenRun,
): boolean {
  const frontends = desired.hosts.flatMap(
    ({ address, fe }) => (fe && runNotesOf(world.hosts[address])) ?? [],
  );
  const locks = (frontends.length > 0 ? frontends : allRunNotes(world.hosts)).map(
    ({ lock }) => lock,
  );

  // All runs from one terminal have the same name. A later one has taken its locks after the last write of this one.
  const heldCount = locks.filter(
    lock => lock?.run === run && started <= lock.since && lock.since <= updated,
  ).length;
  const freeCount = locks.filter(lock => lock === null).length;
  return has_ended !== true && heldCount > 0 && heldCount >= freeCount;
}

function describeRun(view: Machines, record: OpenRun): UnfinishedRun {
  const { mode, run, actor, commit, started, position = null } = record;
  const isAlive = isRunAlive(view, record);
  const recordedProgress = isAlive
    ? `is ${progressText(record, 'running')}`
    : progressText(record, 'stopped');
  const doubtfulProgress = isAlive ? 'is in progress' : 'may be unfinished';
  const progress = isNewestListSeen(record, view.desired, view.world.hosts)
    ? recordedProgress
    : doubtfulProgress;

  return {
    state: isAlive ? 'running' : 'stopped',
    statement: escapeControlCharacters(`${capitalize(workName(record))} ${progress}.`),
    ...(isAlive ? way`${waiting('wait')} until it ends.` : adviceToFinish(record)),
    origin: escapeControlCharacters(originText(view, record)),
    mode,
    run,
    actor,
    commit,
    started,
    position,
  };
}

const WORK_NAMES: Readonly<Partial<Record<Verb, string>>> = {
  restart: 'the rolling restart',
  recover: 'the recovery',
  register: 'the registration of nodes',
  drop: 'the drop of nodes',
  adopt: 'the adoption',
  stop: 'the shutdown',
  start: 'the start of nodes',
};

/** Returns a name such as `the upgrade to 4.1.8`. */
export function workName({ mode, goal }: Pick<OpenRun, 'mode' | 'goal'>): string {
  if (goal === undefined) return WORK_NAMES[mode] ?? `the ${mode}`;
  return goal.kind === 'bootstrap' ? 'the first deploy' : `the ${goal.kind} to ${goal.release}`;
}

/** Returns a clause such as `stopped at node 3 of 6`, or `in progress, at node 3 of 6`. */
export function progressText(
  { position, last_steps }: OpenRun,
  state: UnfinishedRun['state'],
): string {
  const verb = state === 'running' ? 'in progress,' : 'stopped';
  if (position !== undefined)
    return `${verb} ${position.last === 0 ? `before its first ${position.noun}` : `at ${positionText(position)}`}`;

  const [step] = last_steps;
  return `${verb} ${step === undefined ? 'before its first step' : `at the step "${step}"`}`;
}

/** Says who has begun the work and, after several attempts, who has made the last one. */
function originText(view: Machines, record: OpenRun): string {
  const isSameWork = (run: OpenRun): boolean =>
    run.mode === record.mode &&
    run.cluster_json === record.cluster_json &&
    lastAttempt(view, run) === record;
  const firstAttempt = openRunsOf(view).findLast(isSameWork) ?? record;

  const beginning = attemptText(firstAttempt, 'began it');
  return firstAttempt === record
    ? `${beginning}.`
    : `${beginning}, and ${attemptText(record, 'tried again')}.`;
}

function attemptText(
  { run, actor, commit, started, uncommitted, mode, why }: OpenRun,
  action: string,
): string {
  // In a terminal, `run` is `user@machine`. On GitHub, it is the URL of the run.
  const isInTerminal = actor === '' || run.startsWith(`${actor}@`);
  const time = `${started.slice(0, 16).replace('T', ' ')} UTC`;
  const changes = uncommitted === true ? ' with uncommitted changes' : '';
  return [
    `${isInTerminal ? run || 'Somebody' : actor} ${action} at ${time}`,
    ...(mode === 'deploy' && commit !== ''
      ? [`, from commit ${commit.slice(0, 12)}${changes}`]
      : []),
    ...(why === undefined ? [] : [`: "${why}"`]),
    isInTerminal ? '' : ` (${run})`,
  ].join('');
}

/** Returns the warning for a rolling restart or reboot that a deploy has closed halfway. */
export function abandonedRunWarning(run: OpenRun): string {
  const statement = `${capitalize(workName(run))} ${progressText(run, 'stopped')}, and this deploy has not finished it.`;
  return escapeControlCharacters(`${statement} ${adviceToRepeat(run).hint}.`);
}

const placeOfScope = ({ hosts, service }: RunScope): RemedyPlace => ({
  ...(hosts !== undefined && { host: hosts.join(',') }),
  ...(service !== undefined && { service }),
});

/** For a rolling restart or a reboot. The hint ends without punctuation. */
function adviceToRepeat({ mode, scope }: OpenRun): Advice {
  const sameCommand = scope.has_command === true ? ' with the same `--before`' : '';
  const place = placeOfScope(scope);
  return mode === 'reboot'
    ? way`Run ${command('reboot', place)}${sameCommand} to finish it`
    : way`Run ${command('restart', place)} to do it again`;
}

/** The advice repeats the run's own selection, so that it changes nothing else. */
function adviceToFinish(run: OpenRun): Advice {
  const { mode, goal, scope } = run;
  const { hosts, service, lost } = scope;
  const place = placeOfScope(scope);
  const isForAll = hosts === undefined && service === undefined;
  const deploy = isForAll ? DEPLOY : command('deploy', place);
  if (run.digests_unable_to_lead !== undefined)
    return way`No FE could lead with its change, so ${worded({ edit: 'revert-commit' }, 'revert that change')}, and ${DEPLOY}.`;

  switch (mode) {
    case 'restart':
    case 'reboot': {
      const again = adviceToRepeat(run);
      return anyOf(
        { ...again, hint: `${again.hint},` },
        way`or ${command('start', place)} to end it here.`,
      );
    }
    case 'stop':
      return anyOf(
        way`Run ${command('start', place)} to undo it,`,
        way`or ${command(mode, place)} to finish it.`,
      );
    case 'recover':
      return way`Run ${command(mode, {}, lost && { lost: lost.join(',') })} to finish it.`;
    case 'rejoin':
      return way`Run ${command(mode, place)} to finish it: that moves the node's data aside, unless the node works again.`;
    case 'start':
    case 'register':
    case 'drop':
    case 'adopt':
      return way`Run ${command(mode, place)} to finish it.`;
    default: {
      const finish = isForAll ? way`${deploy} to finish it` : way`Run ${deploy} to finish it`;
      if (goal?.kind === 'bootstrap') return { ...finish, hint: `${finish.hint}.` };
      const revert = way`or ${worded({ edit: 'revert-commit' }, 'revert')}.`;
      return anyOf({ ...finish, hint: `${finish.hint},` }, revert);
    }
  }
}

/** Returns the unfinished run that has stopped this node and not started it again; null if there is none. */
export function runThatStopped(view: ClusterView, key: string): UnfinishedRun | null {
  const node = [...allFrontends(view), ...allBackends(view)].find(
    candidate => candidate.key === key,
  );
  if (node?.machine == null || isRunningOrRestarting(node) || node.container?.has_failed_to_start)
    return null;

  const record = openRunsOf(view).find(
    run => run.stopped_nodes[key] !== undefined && !wasStartedSince(node, run),
  );
  return record === undefined ? null : describeRun(view, lastAttempt(view, record));
}

/** A machine finishes the operation of a killed run, and a node may take minutes to stop. */
export const LAST_OPERATION_MS = 900_000;

/** Whether the node has run again after the run stopped it. Somebody else has stopped it then. */
function wasStartedSince(
  { key, container, machine, service }: ClusterNode,
  { stopped_nodes, updated }: OpenRun,
): boolean {
  if (
    container === null ||
    container.state === 'created' ||
    container.started_at === stopped_nodes[key]
  )
    return false;

  // An FE first exits by itself, and Docker restarts it in the middle of the stop. A person's start resets that count.
  const startedMs = Date.parse(container.started_at) - (machine?.clock_skew_ms ?? 0);
  const isPartOfStop =
    service.kind === 'fe' &&
    container.restarts > 0 &&
    startedMs <= Date.parse(updated) + LAST_OPERATION_MS;
  return !isPartOfStop;
}

/** The BEs that a run has put on blacklists, as `address/service`. */
const backendsBlacklistedByRun = (view: ClusterView): string[] =>
  blacklistedBackends(view)
    .filter(node =>
      blacklistEntriesForBackend(view.world, node).some(({ addedBy }) => addedBy === 'run'),
    )
    .map(({ key }) => key);

const changesRelease = ({ goal }: OpenRun): boolean =>
  goal !== undefined && goal.kind !== 'bootstrap';

/** Whether an unfinished run has left the cluster in this state. Finishing or reverting that run ends the deviation. */
export function isLeftover(view: ClusterView, { kind, node, severity }: Deviation): boolean {
  const runs = openRunsOf(view);
  if (runs.length === 0) return false;
  if (kind === 'balance-held' || kind === 'wrong-version') return runs.some(changesRelease);
  if (node === null) return false;

  switch (kind) {
    case 'blacklisted':
      // The entries of a person and of StarRocks are warnings.
      return severity === 'error' && backendsBlacklistedByRun(view).includes(node);
    case 'dead':
    case 'silent':
      return runThatStopped(view, node) !== null;
    case 'missing':
      return runs.some(({ joining_nodes }) => joining_nodes.includes(node));
    default:
      return false;
  }
}

/** Returns one sentence about what the unfinished runs have left; null if there are none, or if they left nothing. */
export function leftoversText(view: ClusterView): string | null {
  const runs = openRunsOf(view);
  if (runs.length === 0) return null;

  const nodes = [...view.frontends, ...view.backends];
  const stopped = nodes.map(({ key }) => key).filter(key => runThatStopped(view, key) !== null);
  const releases = runs.some(changesRelease) ? nodes.flatMap(node => releaseAt(node) ?? []) : [];
  const distinctReleases = [...new Set(releases)].sort(compareReleases);
  const isBalancingOff = view.frontends.some(
    ({ machine }) => machine?.fe.state.settings_before_upgrade != null,
  );

  const clauses = [
    ...nodesClause(stopped, 'stopped'),
    ...nodesClause(backendsBlacklistedByRun(view), 'on the blacklist'),
    ...(distinctReleases.length > 1 ? [`the nodes have ${joinWithAnd(distinctReleases)}`] : []),
    ...(isBalancingOff && runs.some(changesRelease) ? ['tablet balancing may be off'] : []),
  ];
  if (clauses.length === 0) return null;
  return `Meanwhile, ${clauses.slice(0, -1).join(', ')}${clauses.length > 1 ? ', and ' : ''}${clauses.at(-1)}.`;
}

function nodesClause(keys: readonly string[], state: string): string[] {
  const names = keys.map(key => key.split('/').reverse().join(' on '));
  return names.length === 0
    ? []
    : [`${abbreviateList(names, 3)} ${names.length === 1 ? 'is' : 'are'} ${state}`];
}
