import { VERB_NAMES } from '../../../base/verbs.ts';
import type { ObservedMachine } from '../../../planner/world/machines/observed-machine.ts';
import type { LastLeader, OpenRun, OpenRuns } from '../../../planner/world/runs/open-runs.ts';
import { parseJsonOrNull } from '../session/command-output.ts';

/** Parses state/history/open-runs. A damaged file counts as none, because other machines have copies. */
export function parseOpenRuns(text: string | null): Pick<ObservedMachine, 'open_runs'> {
  const list = parseJsonOrNull<OpenRuns>(text);
  const isList =
    list?.format === 1 &&
    areCounts(list.generation, list.revision) &&
    Array.isArray(list.runs) &&
    areTexts(list.tables_to_raise ?? []);
  return isList ? { open_runs: { ...list, runs: list.runs.filter(isOpenRun) } } : {};
}

const areCounts = (...values: readonly unknown[]): boolean => values.every(Number.isSafeInteger);

const areTexts = (values: unknown): boolean =>
  Array.isArray(values) && values.every(value => typeof value === 'string');

const isLastLeader = (leader: LastLeader | null): boolean =>
  leader?.containers != null && areTexts([leader.node, leader.digest, leader.started_at]);

/** A later version may add fields, and verbs that this one cannot advise. */
function isOpenRun(record: OpenRun | null): boolean {
  if (record?.scope == null || record.stopped_nodes == null || !VERB_NAMES.includes(record.mode))
    return false;

  const { run, actor, commit, started, updated, scope, position } = record;
  const lists = [
    record.planned_hosts,
    record.changed_hosts,
    record.last_steps,
    record.joining_nodes,
  ];

  return (
    [
      [run, actor, commit, started, updated],
      scope.hosts ?? [],
      scope.lost ?? [],
      record.digests_unable_to_lead ?? [],
      ...lists,
    ].every(areTexts) &&
    areCounts(Date.parse(started), Date.parse(updated)) &&
    record.goal !== null &&
    (record.last_leader === undefined || isLastLeader(record.last_leader)) &&
    (position === undefined || areCounts(position?.first, position?.last, position?.total))
  );
}
