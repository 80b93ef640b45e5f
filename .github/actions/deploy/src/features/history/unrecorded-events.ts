/*
 * Finds the events of a cluster that no run has caused. An event counts as a run's work if it falls between the start
 * and the end of a run that can cause it. The cause of an event before the oldest record is unknown, so it is left out.
 */

import { plural } from '#compiler/base/message-text.ts';
import { SETTINGS_NODES_CHANGE_THEMSELVES } from '#compiler/releases/live-settings.ts';
import { LAST_OPERATION_MS, runThatStopped } from '../../planner/verify/unfinished-runs.ts';
import type { ClusterNode, ClusterView } from '../../planner/world/cluster-view.ts';
import { containerStatePhrase } from '../../planner/world/machines/observed-machine.ts';
import { nodeNounOf } from '../../planner/world/nodes/placement.ts';
import type { ConfTexts } from '../../planner/world/settings/conf-sources.ts';
import { changesByHand } from '../../planner/world/settings/hand-edits.ts';
import { groupDrift } from '../../planner/world/settings/setting-drift.ts';
import { stepTitle } from '../../planner/world/step.ts';
import { BOOT_MS } from '../../remote/machine/nodes/exits.ts';
import { addressRangeText } from '../../report/addresses.ts';
import { isTaskRecord, type StoredRecord } from '../../report/audit-record.ts';
import type { LoggedChange, MachineTraces } from './traces.ts';

export interface UnrecordedEvent {
  /** One clause, such as `10.0.0.4 booted`. */
  readonly text: string;
  /** The time of the event, or the latest possible time if that is not known. Milliseconds since 1970. */
  readonly latestMs: number;
  readonly isTimeKnown: boolean;
  readonly hosts: readonly string[];
}

export interface HistoryFacts {
  readonly view: ClusterView;
  readonly texts: ConfTexts;
  readonly secrets: readonly string[];
  /** Newest first. */
  readonly runs: readonly StoredRecord[];
  readonly tracesByAddress: ReadonlyMap<string, MachineTraces>;
  readonly nowMs: number;
}

/** An event on one machine. HOSTS in its text stands for all machines on which the same has happened at that time. */
interface Sighting {
  readonly text: string;
  readonly host: string;
  readonly atMs: number | null;
  /** Without a time: when it was first seen, if that was before now. */
  readonly seenMs?: number;
}

/** Like events on several machines are one entry if they are less than this apart. */
const TOGETHER_MS = 120_000;

export function findUnrecordedEvents(facts: HistoryFacts): UnrecordedEvent[] {
  const nodes = [...facts.view.frontends, ...facts.view.backends];
  const sightings = [
    ...[...facts.tracesByAddress.keys()].flatMap(host => unrecordedBoot(facts, host) ?? []),
    ...nodes.flatMap(node => [
      ...lastStartOrExit(facts, node),
      ...earlierStarts(facts, node),
      ...handEdits(facts, node),
    ]),
    ...leaderChanges(facts),
    ...settingChanges(facts),
  ];

  const latestOf = ({ atMs, seenMs }: Sighting): number => atMs ?? seenMs ?? facts.nowMs;
  const groups: [Sighting, ...Sighting[]][] = [];
  for (const sighting of sightings.toSorted((a, b) => latestOf(b) - latestOf(a))) {
    const group = groups.find(
      ([first]) =>
        first.text === sighting.text && latestOf(first) - latestOf(sighting) < TOGETHER_MS,
    );
    if (group === undefined) groups.push([sighting]);
    else group.push(sighting);
  }

  return groups.map(group => {
    const hosts = [...new Set(group.map(({ host }) => host))].sort((a, b) =>
      a.localeCompare(b, 'en', { numeric: true }),
    );
    const [newest] = group;
    const text = newest.text.replace('HOSTS', addressRangeText(hosts));
    return { text, latestMs: latestOf(newest), isTimeKnown: newest.atMs !== null, hosts };
  });
}

/** The record of a killed run ends when its last steps begin. Their statements arrive within this time. */
const LAST_STATEMENT_MS = 10_000;

const isDuring = ({ started, ended, progress }: StoredRecord, atMs: number): boolean =>
  Date.parse(started) <= atMs &&
  atMs <= Date.parse(ended) + (progress === undefined ? 0 : LAST_STATEMENT_MS);

const hasStepFor = ({ steps }: StoredRecord, { service, host }: ClusterNode): boolean =>
  steps.some(
    ({ title, started }) =>
      started !== null && `${title} `.includes(` ${service.name} on ${host.address} `),
  );

const hasRebootStep = ({ steps }: StoredRecord, host: string): boolean =>
  steps.some(({ title }) => title === stepTitle({ action: 'reboot', host, service: null }));

/** Returns the killed runs whose last steps may have had an effect at this time. */
const runsKilledShortlyBefore = ({ runs }: HistoryFacts, atMs: number): StoredRecord[] =>
  runs.filter(
    ({ progress, ended }) =>
      progress !== undefined &&
      Date.parse(ended) <= atMs &&
      atMs <= Date.parse(ended) + LAST_OPERATION_MS,
  );

/** The runs of the planner. No other run starts or stops a node. */
const rollouts = ({ runs }: HistoryFacts): StoredRecord[] => runs.filter(run => !isTaskRecord(run));

const rolloutsOn = (facts: HistoryFacts, host: string): StoredRecord[] =>
  rollouts(facts).filter(({ hosts }) => hosts.includes(host));

/** Whether this time is after the oldest of these runs and in none of them. A run that holds a lock has not ended yet. */
function isBetweenRuns(
  { view }: HistoryFacts,
  runs: readonly StoredRecord[],
  atMs: number,
): boolean {
  const isAfterOldestRun = runs.some(({ ended }) => Date.parse(ended) < atMs);
  if (!isAfterOldestRun || runs.some(run => isDuring(run, atMs))) return false;

  const isDuringUnfinishedRun = [...view.machines.values()].some(
    ({ lock }) => lock !== null && Date.parse(lock.since) <= atMs,
  );
  return !isDuringUnfinishedRun;
}

function unrecordedBoot(
  facts: HistoryFacts,
  host: string,
): (Sighting & { readonly atMs: number }) | null {
  const atMs = facts.tracesByAddress.get(host)?.bootMs ?? null;
  if (atMs === null || !isBetweenRuns(facts, rolloutsOn(facts, host), atMs)) return null;

  return runsKilledShortlyBefore(facts, atMs).some(run => hasRebootStep(run, host))
    ? null
    : { text: 'HOSTS booted', host, atMs };
}

const startMsOf = ({ container, machine }: ClusterNode): number =>
  Date.parse(container?.started_at ?? '') - (machine?.clock_skew_ms ?? 0);

/** Reads a time of SHOW FRONTENDS or SHOW BACKENDS; NaN if there is none. */
const rowTimeMs = (text: string | null | undefined): number =>
  Date.parse(`${text?.replace(' ', 'T')}Z`);

/** A start that follows a boot is a part of that event. */
function unrecordedStart(facts: HistoryFacts, node: ClusterNode, atMs: number): Sighting[] {
  const { service } = node;
  const { address } = node.host;
  const boot = unrecordedBoot(facts, address);
  const followsBoot = boot !== null && boot.atMs <= atMs && atMs < boot.atMs + BOOT_MS;
  const isByKilledRun = runsKilledShortlyBefore(facts, atMs).some(
    run => hasStepFor(run, node) || hasRebootStep(run, address),
  );
  if (followsBoot || isByKilledRun) return [];

  const text = `${service.name} on HOSTS restarted`;
  return isBetweenRuns(facts, rolloutsOn(facts, address), atMs)
    ? [{ text, host: address, atMs }]
    : [];
}

function lastStartOrExit(facts: HistoryFacts, node: ClusterNode): Sighting[] {
  const { container, machine, service, row } = node;
  const host = node.host.address;
  if (container === null || container.state === 'created') return [];

  const atMs = startMsOf(node);
  // A start by a person or a run resets Docker's count.
  const isRestartedByDocker =
    container.restarts > 0 && (container.state === 'running' || container.state === 'restarting');
  if (isRestartedByDocker) {
    const cause = machine?.recent_exits?.[service.name]?.kernel_line
      ? 'ran out of memory'
      : 'crashed or was killed';
    const restartCount = plural(container.restarts, 'restart');
    return [{ text: `${service.name} on HOSTS ${cause} (${restartCount} by Docker)`, host, atMs }];
  }

  if (container.state === 'running') return unrecordedStart(facts, node, atMs);

  const mayHaveStoppedIt = (run: StoredRecord): boolean =>
    Date.parse(run.ended) > atMs &&
    (run.mode === 'stop' || run.mode === 'recover' || run.outcome === 'failed') &&
    hasStepFor(run, node);
  const isStoppedByRun =
    runThatStopped(facts.view, node.key) !== null || rolloutsOn(facts, host).some(mayHaveStoppedIt);
  if (machine?.lock != null || isStoppedByRun) return [];

  const text = `${service.name} on HOSTS is down: its container ${containerStatePhrase(container)}`;
  return [{ text, host, atMs: rowTimeMs(row?.last_heartbeat) || null }];
}

/** Docker knows only a container's last start. Each record has the start that its run has found. */
function earlierStarts(facts: HistoryFacts, node: ClusterNode): Sighting[] {
  const { service, host } = node;
  const earlierRuns = rollouts(facts).filter(
    ({ started }) => Date.parse(started) < startMsOf(node),
  );
  const rowsOfNode = earlierRuns
    .flatMap(({ before }) =>
      service.kind === 'fe'
        ? before.frontends
        : before.backends.filter(
            row => row['HeartbeatPort'] === String(service.ports.heartbeat_service_port),
          ),
    )
    .filter(row => row['IP'] === host.address);
  const skewMs = node.machine?.clock_skew_ms ?? 0;
  const starts = rowsOfNode.map(
    row => rowTimeMs(row['StartTime'] ?? row['LastStartTime']) - skewMs,
  );

  // The rows have whole seconds, so a start in a run's first second seems to be before that run.
  return [...new Set(starts)].flatMap(atMs =>
    unrecordedStart(facts, node, atMs + 999).length > 0 ? unrecordedStart(facts, node, atMs) : [],
  );
}

const handEdits = (
  { texts, secrets, tracesByAddress }: HistoryFacts,
  node: ClusterNode,
): Sighting[] =>
  changesByHand(node, texts, secrets).map(({ path, changes }) => ({
    text: `${path} on HOSTS was edited by hand: ${changes}`,
    host: node.host.address,
    atMs: tracesByAddress.get(node.host.address)?.writtenMsByPath.get(path) ?? null,
  }));

/** The FEs' logs have the times of elections. Without such a line, a leader that the last run did not leave shows one. */
function leaderChanges(facts: HistoryFacts): Sighting[] {
  const runs = rollouts(facts);
  const elected = (host: string) => ({ text: `the FE on ${host} became the leader`, host });
  const followsKilledStep = (atMs: number): boolean =>
    runsKilledShortlyBefore(facts, atMs).some(run =>
      facts.view.frontends.some(node => hasStepFor(run, node)),
    );
  const logged = [...facts.tracesByAddress].flatMap(([host, { electionsMs }]) =>
    electionsMs
      .filter(atMs => isBetweenRuns(facts, runs, atMs) && !followsKilledStep(atMs))
      .map(atMs => ({ ...elected(host), atMs })),
  );

  const leaderIn = (rows: StoredRecord['before']['frontends'] = []) =>
    rows.find(row => row['Role'] === 'LEADER')?.['IP'];
  const rowsNow = isBetweenRuns(facts, runs, facts.nowMs)
    ? facts.view.rows?.frontends.map(row => row.raw_columns)
    : [];
  const inferred = runs.flatMap((run, index) => {
    const nextRun = runs[index - 1];
    const leaderLeft = leaderIn(run.after.frontends);
    const leaderFound = leaderIn(nextRun?.before.frontends ?? rowsNow);
    if (leaderLeft === undefined || leaderFound === undefined || leaderLeft === leaderFound)
      return [];

    const seenMs = nextRun === undefined ? facts.nowMs : Date.parse(nextRun.started) - 1;
    const isLogged = logged.some(
      ({ host, atMs }) => host === leaderFound && Date.parse(run.ended) < atMs && atMs <= seenMs,
    );
    return isLogged ? [] : { ...elected(leaderFound), atMs: null, seenMs };
  });

  return [...logged, ...inferred];
}

/** The running nodes tell which values differ from cluster.yaml. The logs add the times, and changes that are undone. */
function settingChanges(facts: HistoryFacts): Sighting[] {
  const runs = facts.runs.filter(run => !isTaskRecord(run) || run.mode === 'restore');
  const logged = [...facts.tracesByAddress].flatMap(([host, { changes }]) =>
    changes
      .filter(
        ({ name, atMs }) =>
          !SETTINGS_NODES_CHANGE_THEMSELVES.fe.has(name) && isBetweenRuns(facts, runs, atMs),
      )
      .map(change => ({ ...change, host })),
  );
  const changesByNode = Map.groupBy(logged, ({ kind, host, name }) => `${kind} ${host} ${name}`);

  const drifts = groupDrift(
    facts.view,
    ({ is_hand_edit, may_be_default }) => !is_hand_edit && !may_be_default,
  ).flatMap(({ nodes, name, expected_value, running_value }) =>
    nodes.map(({ host: { address }, service: { kind, name: service } }) => ({
      text: `${name} ${expected_value} → ${running_value}, set by SQL or HTTP in the ${nodeNounOf(service)} on HOSTS`,
      host: address,
      line: kind === 'fe' ? changesByNode.get(`config ${address} ${name}`)?.[0] : undefined,
    })),
  );

  const changesWithoutDrift = logged.filter(change => drifts.every(({ line }) => line !== change));
  return [
    ...drifts.map(({ line, ...drift }) => ({ ...drift, atMs: line?.atMs ?? null })),
    ...changesWithoutDrift.map(change => ({ ...change, text: loggedText(change) })),
  ];
}

function loggedText({ kind, name, value, user }: LoggedChange): string {
  const assignment = `${name} = ${value ?? '…'}`;
  if (kind === 'config') return `${assignment}, set by SQL or HTTP in the FE on HOSTS`;
  return `SET GLOBAL ${assignment}${user === undefined ? '' : `, by ${user}`}`;
}
