import { abbreviateList, joinWithAnd, plural } from '#compiler/base/message-text.ts';
import {
  type Advice,
  anyOf,
  byHand,
  DEPLOY,
  phrase,
  type RemedyPhrase,
  waiting,
  way,
  worded,
} from '#compiler/base/way-out.ts';
import { hostPort } from '#compiler/contract/address.ts';
import { STATISTICS_DATABASE } from '#compiler/contract/cluster-json.ts';
import { RESTORE_TABLES } from '#compiler/health/cluster-checks.ts';
import type { BeNode, ClusterView } from '../world/cluster-view.ts';
import type { BeData } from '../world/disks/node-data.ts';
import { backendsAcceptingTablets } from '../world/gates/giving-up-replicas.ts';
import { memberEndpoint } from '../world/nodes/member-rows.ts';
import {
  ADD_MACHINE_FOR_DRAIN,
  adviceForDrain,
  reviveLeavingNode,
} from '../world/nodes/node-advice.ts';
import { isServing } from '../world/nodes/node-state.ts';
import type { BackendRow } from '../world/nodes/status-rows.ts';
import {
  COLOCATE_SETTINGS,
  type DrainHold,
  type TableInDatabase,
} from '../world/replicas/drain-facts.ts';
import { qualifiedTableName, tableNameForSql } from '../world/replicas/replica-map.ts';
import type { Deviation } from './deviation.ts';
import { roughDuration } from './time-span.ts';
import { adviceForTransactions, describeTransactions } from './transaction-advice.ts';

/** A hint names at most this many tables. */
const MAX_NAMED_TABLES = 5;

/** A drain that goes on by itself is a warning. It is an error if it never ends, and no health check says so. */
export function drainDeviation(view: ClusterView, node: BeNode, row: BackendRow): Deviation {
  const holds = holdsOf(view, row);
  const facts = view.rows?.drains;

  const isMoving = facts?.known === true && facts.value.is_copying && holds.length === 0;
  const progress = describeProgress(
    row.tablet_num,
    node.machine?.be[node.service.name]?.drain,
    isMoving,
  );
  const heldBy =
    holds.length === 0 ? '' : `, held by ${joinWithAnd(holds.map(({ kind }) => HOLD_NAMES[kind]))}`;
  const isEndless = holds.some(
    hold => hold.kind === 'last-replicas' && hold.tables.some(isInternal),
  );

  return {
    kind: 'draining',
    severity: isEndless ? 'error' : 'warning',
    node: memberEndpoint(row),
    expected: 'no tablet',
    found: `${plural(row.tablet_num, 'tablet')} left${progress}${heldBy}`,
    ...(explainDrain(view, row, phrase`${DEPLOY} again`) ?? adviceForDrain(node)),
  };
}

const HOLD_NAMES: Readonly<Record<DrainHold['kind'], string>> = {
  transactions: 'an open transaction',
  colocated: 'colocated tables',
  expiry: 'the recycle bin',
  'last-replicas': 'last replicas',
  'recycle-bin': 'the recycle bin or a failed CREATE TABLE',
};

const holdsOf = ({ rows }: ClusterView, { id }: BackendRow): readonly DrainHold[] =>
  (rows?.drains?.known === true && rows.drains.value.holds_by_backend_id[id]) || [];

const isInternal = ({ database }: TableInDatabase): boolean => database === STATISTICS_DATABASE;

/** The pace so far says nothing about tablets that wait, so only a drain that is moving gets an estimate. */
function describeProgress(tabletsLeft: number, drain: BeData['drain'], isMoving: boolean): string {
  if (drain === undefined || tabletsLeft === 0 || drain.elapsed_seconds === 0) return '';

  const moved = drain.initial_tablet_count - tabletsLeft;
  const soFar = `, ${moved > 0 ? moved : 'none'} moved away in ${roughDuration(drain.elapsed_seconds)}`;
  if (!isMoving || moved <= 0) return soFar;

  const secondsLeft = (tabletsLeft * drain.elapsed_seconds) / moved;
  return `${soFar}: about ${roughDuration(secondsLeft)} to go`;
}

/**
 * Says what holds the drain of a BE, and what ends that. Returns null if the BE is empty, or this run has not looked.
 * @param finish removes the BE once it is empty: `deploy again`
 */
export function explainDrain(
  view: ClusterView,
  row: BackendRow,
  finish: RemedyPhrase,
): Advice | null {
  const facts = view.rows?.drains;
  if (facts === undefined || row.tablet_num === 0) return null;

  const node = view.leavingBackends.find(backend => backend.row === row);
  const holds = holdsOf(view, row);
  if (holds.length > 0) {
    const { hint, ways_out } = anyOf(...holds.map(hold => adviceForHold(view, row, node, hold)));
    return {
      hint: `${hint} Then ${finish.text}.`,
      ways_out: ways_out.map(remedies => [...remedies, ...finish.remedies]),
    };
  }

  const waitAndFinish = way`${waiting('wait')}, and ${finish}: the BE is removed once it holds no tablet.`;
  if (!facts.known)
    return anyOf(waitAndFinish, `It is unknown whether anything holds the drain: ${facts.reason}.`);

  const { is_copying, clone_error } = facts.value;
  if (is_copying) return waitAndFinish;

  const deadBackendDelay = row.alive ? '' : ', and may wait 15 minutes for a dead BE';
  const whyIdle =
    clone_error === null
      ? `StarRocks copies no tablet now. It begins a minute or more after the start of a drain${deadBackendDelay}.`
      : `Of those that wait, StarRocks' tablet scheduler says: "${clone_error}".`;
  const canBeRevived = node !== undefined && !isServing(node) && node.machine !== null;
  return anyOf(
    waitAndFinish,
    whyIdle,
    canBeRevived
      ? anyOf('Only a working BE can hand over a last replica.', reviveLeavingNode(node))
      : null,
    adviceForTooFewMachines(view),
  );
}

/** StarRocks puts the replicas of a tablet on different machines. Returns null if those that stay suffice for all tables. */
function adviceForTooFewMachines(view: ClusterView): Advice | null {
  const { table_replication } = view.world;
  if (!table_replication.known) return ADD_MACHINE_FOR_DRAIN;

  const machineCount = new Set(backendsAcceptingTablets(view, []).map(({ host }) => host.address))
    .size;
  const tables = table_replication.value.filter(
    ({ most_replicas }) => most_replicas > machineCount,
  );
  if (tables.length === 0) return null;

  const names = abbreviateList(tables.map(qualifiedTableName), MAX_NAMED_TABLES);
  return way`Only ${plural(machineCount, 'machine')} can take tablets, which is too few for ${names}: ${worded({ edit: 'add-host' }, 'add a machine')}.`;
}

function adviceForHold(
  view: ClusterView,
  row: BackendRow,
  node: BeNode | undefined,
  hold: DrainHold,
): Advice {
  switch (hold.kind) {
    case 'transactions':
      return anyOf(
        `Tablets wait for ${describeTransactions(hold.transactions)}.`,
        adviceForTransactions(view.desired, view.rows?.leader ?? null, hold.transactions),
      );
    case 'colocated':
      return adviceForColocated(view, hold.tables, hold.quiet_seconds);
    case 'expiry':
      return adviceForExpiry(hold);
    case 'last-replicas':
      return anyOf(
        `This dead BE has the last replica of tablets of ${abbreviateList(hold.tables.map(qualifiedTableName), MAX_NAMED_TABLES)}.`,
        node === undefined
          ? way`${byHand('reconnect', 'start the BE again')}.`
          : reviveLeavingNode(node),
        ...adviceToGiveUp(hold.tables),
      );
    case 'recycle-bin':
      return adviceForRecycleBin(
        row,
        hold.tablet_count,
        holdsOf(view, row).length === 1 ? 'alone' : 'with-others',
      );
  }
}

const SHORT_QUIET_SECONDS = 30;

const feConfLine = (name: string, value: number | boolean): RemedyPhrase =>
  worded({ edit: 'set', key: `fe_conf.${name}`, value }, `\`${name}: ${value}\` under \`fe_conf\``);

function adviceForColocated(
  view: ClusterView,
  tables: readonly string[],
  quietSeconds: number | null,
): Advice {
  const subject = `StarRocks moves the colocated tables (${abbreviateList(tables, MAX_NAMED_TABLES)})`;
  if (quietSeconds === null)
    return way`${subject} only with ${feConfLine(COLOCATE_SETTINGS.isOff, false)}.`;

  const when = `${subject} once no BE has started or stopped for ${roughDuration(quietSeconds)}`;
  return anyOf(
    way`${when}: ${waiting('wait')}.`,
    quietSeconds > SHORT_QUIET_SECONDS
      ? way`Or set ${feConfLine(COLOCATE_SETTINGS.quietSeconds, SHORT_QUIET_SECONDS)} until the drain ends.`
      : adviceForTooFewMachines(view),
  );
}

/** Without this table, each pipe loads all its files again. Only a leader that starts creates it (RepoCreator.java). */
const PIPES_TABLE = 'pipe_file_list';

function adviceToGiveUp(tables: readonly TableInDatabase[]): (Advice | string | null)[] {
  const internal = tables.filter(isInternal);
  const statements = internal.map(table => `DROP TABLE ${tableNameForSql(table)} FORCE;`).join(' ');
  const hasUserTables = internal.length < tables.length;
  const dropUserTables = phrase`check that a backup has your tables, ${byHand('drop-tables', 'remove them with `DROP TABLE … FORCE`')}`;

  return [
    hasUserTables
      ? way`If the BE is gone for good, ${dropUserTables}, and ${RESTORE_TABLES}.`
      : null,
    internal.length > 0
      ? way`If the BE is gone for good, run ${byHand('drop-tables', statements)} StarRocks then creates its own tables again, empty.`
      : null,
    internal.some(({ table }) => table === PIPES_TABLE)
      ? `${PIPES_TABLE} returns only when the leader restarts, and pipes may then load their files again: suspend them first.`
      : null,
  ];
}

function adviceForExpiry({
  kept_seconds: { replaced, dropped },
}: Extract<DrainHold, { kind: 'expiry' }>): Advice {
  return anyOf(
    way`No table has a replica on this BE any more: ${waiting('wait')} until the rest expires from the recycle bin.`,
    replaced === null
      ? null
      : `A partition that INSERT OVERWRITE or a view's refresh has replaced expires after ${roughDuration(replaced)}.`,
    dropped === null
      ? null
      : `A dropped table or partition expires after ${roughDuration(dropped)}.`,
  );
}

/** FORCE skips StarRocks' check for last replicas, so it is advised only if no table has anything left on the BE. */
function adviceForRecycleBin(
  row: BackendRow,
  tablets: number,
  company: 'alone' | 'with-others',
): Advice {
  const explanation = `The BE has ${plural(tablets, 'tablet')} that no table lists. By default, the recycle bin keeps a replaced partition for 30 minutes, and what was dropped for a day`;
  const statement = `ALTER SYSTEM DROP BACKEND "${hostPort(row.registered_host ?? row.host, row.heartbeat_port)}" FORCE`;

  return anyOf(
    way`${explanation}: ${waiting('wait')}.`,
    'Waiting does not remove those of a table that was being created when the BE died.',
    company === 'alone'
      ? way`If nobody will RECOVER them, run ${byHand('other', `\`${statement}\``)}.`
      : null,
  );
}
